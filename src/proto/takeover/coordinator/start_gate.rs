//! Decides when a new master may start its services: only after every other master has resigned or fallen silent.
//!
//! A preempted master advertises until its services have stopped, and then sends priority 0. That side is in
//! [`super::advert_preemption`].

use std::time::Duration;

use tracing::info;
use vrrpd_model::config::VrrpTakeover;
use vrrpd_model::units::Instant;

use crate::vrrp::{AwaitedMaster, Election, Peer};

/// How long a new master without an etcd lease waits before it starts a service. Two backups with equal priorities
/// become MASTER at the same time, and an address owner becomes MASTER without having listened. Both need the time to
/// receive the other master's advert.
const TIE_BREAK_DELAY: Duration = Duration::from_millis(100);

/// Whether the services of one `vrrp_takeover` block may start.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum StartGate {
    #[default]
    NotMaster,
    Closed(Wait),
    /// The services may start for as long as this node stays MASTER.
    Open,
}

/// The wait of a new master.
#[derive(Clone, Copy, Debug)]
pub(super) struct Wait {
    since: Instant,
    /// The earliest start, even if no other master advertises.
    not_before: Instant,
    /// When to examine the other masters again, unless an advert arrives first.
    deadline: Option<Instant>,
    awaited: Option<AwaitedMaster>,
}

impl StartGate {
    /// Returns the gate of a master that starts no service before `not_before`.
    pub(super) fn closed_until(now: Instant, not_before: Instant) -> Self {
        Self::Closed(Wait { since: now, not_before, deadline: Some(not_before), awaited: None })
    }

    pub(super) fn is_open(&self) -> bool {
        matches!(self, Self::Open)
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        if let Self::Closed(wait) = self { wait.deadline } else { None }
    }

    /// Returns the other master that must stop its services first.
    pub(super) fn awaited_master(&self) -> Option<AwaitedMaster> {
        if let Self::Closed(wait) = self { wait.awaited } else { None }
    }

    /// Follows the elections of the block's instances. `has_lease` means that etcd has granted the lease, which rules
    /// out a tie.
    pub(super) fn update(
        &mut self,
        now: Instant,
        members: &[&Election],
        has_lease: bool,
        settings: &VrrpTakeover,
    ) {
        if !members.iter().any(|member| member.is_master()) {
            *self = Self::NotMaster;
            return;
        }

        let delay = if has_lease { Duration::ZERO } else { TIE_BREAK_DELAY };
        if let Self::NotMaster = self {
            *self = Self::closed_until(now, now + delay);
        }
        let Self::Closed(wait) = self else { return };

        // A stalled master has missed adverts, so it breaks the tie again once it advertises.
        if members.iter().any(|member| member.is_stalled(now)) {
            wait.deadline = None;
            return;
        }
        for term in members.iter().filter_map(|member| member.term()) {
            wait.not_before = wait.not_before.max(term.since + delay);
        }

        if let Some((peer, silent_at)) = members.iter().find_map(|member| member.other_master(now)) {
            wait.await_stop(now, peer, settings);
            wait.deadline = Some(silent_at);
        } else if now < wait.not_before {
            wait.awaited = None;
            wait.deadline = Some(wait.not_before);
        } else {
            *self = Self::Open;
        }
    }
}

impl Wait {
    fn await_stop(&mut self, now: Instant, peer: Peer, settings: &VrrpTakeover) {
        if self.awaited.is_none() {
            info!("({}) waiting for {} to stop its services", settings.name, peer.address);
        }
        let is_overdue = now.since(self.since) > settings.longest_stop();
        self.awaited = Some(AwaitedMaster { peer, is_overdue });
    }
}
