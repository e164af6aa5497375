//! Cleans up the etcd leases and the fencing that a reload has removed.

use std::sync::Arc;

use vrrpd_model::units::Instant;

use super::entry::TakeoverEntry;
use super::session::EtcdSession;
use super::view::Context;
use crate::takeover::fence::FenceCommand;
use crate::takeover::lease::{Intent, QueryReply};

/// Pending cleanup for the etcd leases and fencing settings that a reload has removed.
#[derive(Debug, Default)]
pub(super) struct Removed {
    leases: Vec<RemovedLease>,
    /// Commands that kill the fence agents that were running.
    fence_commands: Vec<FenceCommand>,
    confirmations: Vec<PendingConfirmation>,
}

/// An etcd lease that has yet to be released.
#[derive(Debug)]
struct RemovedLease {
    session: EtcdSession,
    /// Whether the services have stopped. If they have not, this node stays recorded in etcd as needing to be fenced.
    is_clean: bool,
}

/// A `vrrpd fenced` command that was in progress for a `vrrp_takeover` block.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PendingConfirmation {
    pub(super) command_id: u32,
    pub(super) takeover: Arc<str>,
}

impl Removed {
    pub(super) fn add_lease(&mut self, entry: &mut TakeoverEntry) {
        let is_clean = entry.services().is_clean();
        if let Some(session) = entry.take_session() {
            self.leases.push(RemovedLease { session, is_clean });
        }
    }

    pub(super) fn add_fencing(&mut self, entry: &mut TakeoverEntry) {
        let Some(mut fencing) = entry.take_fencing() else { return };
        fencing.stop(&mut self.fence_commands);
        for command_id in fencing.command_ids() {
            self.confirmations.push(PendingConfirmation { command_id, takeover: entry.name().into() });
        }
    }

    #[inline]
    pub(super) fn has_leases(&self) -> bool {
        !self.leases.is_empty()
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.leases.iter().filter_map(|removed| removed.session.lease().deadline()).min()
    }

    /// Continues to release the leases, and forgets those that are gone.
    pub(super) fn release_leases(&mut self, next_query: &mut u32, cx: &mut Context<'_>) {
        self.leases.retain_mut(|removed| {
            removed.session.advance_lease(Intent::Release, "", removed.is_clean, next_query, cx);
            removed.session.lease().resume_state().is_some()
        });
    }

    pub(super) fn handle_response(&mut self, now: Instant, response: &QueryReply) {
        for removed in &mut self.leases {
            removed.session.lease_mut().handle_reply(now, response.clone());
        }
    }

    pub(super) fn abandon_queries(&mut self, now: Instant) {
        for removed in &mut self.leases {
            removed.session.lease_mut().abandon_query(now);
        }
    }

    pub(super) fn take_fence_commands(&mut self) -> Vec<FenceCommand> {
        std::mem::take(&mut self.fence_commands)
    }

    /// Takes the pending confirmations, one for each `vrrpd fenced` command.
    pub(super) fn take_confirmations(&mut self) -> Vec<PendingConfirmation> {
        let mut confirmations = std::mem::take(&mut self.confirmations);
        confirmations.sort_unstable();
        confirmations.dedup_by_key(|confirmation| confirmation.command_id);
        confirmations
    }
}
