//! Takes the VIPs back after a move to a peer whose checks are probably failing, that lacks a VIP, or that answers
//! no client.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::message::{AdminOverride, DegradedPeer, IncompletePeer, TargetOutcome};
use super::view::{CommandEffect, ElectionGroup};
use crate::vrrp::SwitchoverRole;

/// Time for the peer to receive this node's advert and remove the VIPs, before the command returns.
const SETTLE_TIME: Duration = Duration::from_millis(250);
/// The same time for a peer that this node does not outrank. A later advert of that peer would win the election.
const OVERRULING_SETTLE_TIME: Duration = Duration::from_secs(1);

/// The last stage of a switchover that is being undone.
#[derive(Debug)]
pub(super) struct Reclaim {
    cause: ReclaimCause,
    phase: Phase,
    /// When the current phase ends.
    until: Instant,
}

/// Why the VIPs are taken back.
#[derive(Debug)]
pub(super) enum ReclaimCause {
    /// The supervisor undoes a move.
    Undo,
    Degraded(DegradedPeer),
    Incomplete(IncompletePeer),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The peer is removing the VIPs.
    Settling,
    /// This node is acquiring the lease, waiting for the peer to stop its services, or starting its own.
    Starting,
}

impl Reclaim {
    /// Begins to take the VIPs back from a peer. With `overrules`, that succeeds even if this node does not outrank it.
    pub(super) fn begin(
        now: Instant,
        cause: ReclaimCause,
        overrules: bool,
        group: ElectionGroup<'_>,
        out: &mut Vec<CommandEffect>,
    ) -> Self {
        out.push(group.set_state(AdminOverride::default()));
        out.extend(group.set_switchover_role(|_| SwitchoverRole::Reclaiming { overrules }));
        out.push(CommandEffect::Reclaim(group.slots().to_vec()));

        let settle_time = if overrules { OVERRULING_SETTLE_TIME } else { SETTLE_TIME };
        Self { cause, phase: Phase::Settling, until: now + settle_time }
    }

    /// Ends the command without an attempt to take the VIPs back, because the peer would preempt this node again.
    pub(super) fn futile(
        now: Instant,
        cause: ReclaimCause,
        group: ElectionGroup<'_>,
        out: &mut Vec<CommandEffect>,
    ) -> Self {
        out.push(group.set_state(AdminOverride::default()));
        Self { cause, phase: Phase::Starting, until: now }
    }

    pub(super) fn deadline(&self) -> Instant {
        self.until
    }

    /// Returns the command's outcome once this node holds the VIPs again, or has failed to take them back.
    pub(super) fn advance(&mut self, now: Instant, group: ElectionGroup<'_>) -> Option<TargetOutcome> {
        let takeovers = group.takeovers();
        if self.phase == Phase::Settling {
            if now < self.until {
                return None;
            }
            self.phase = Phase::Starting;
            self.until = now + group.return_timeout() + takeovers.time_to_take_over();
        }
        let is_back = group.is_fully_up();
        let has_failed = if group.is_master() { takeovers.is_start_stalled() } else { !group.needs_lease() };
        (is_back || has_failed || now >= self.until).then(|| match &self.cause {
            ReclaimCause::Degraded(peer) => TargetOutcome::PeerDegraded { peer: *peer, is_back },
            ReclaimCause::Incomplete(peer) => TargetOutcome::PeerLacksVips { peer: peer.clone(), is_back },
            ReclaimCause::Undo if is_back => TargetOutcome::IsMaster,
            ReclaimCause::Undo => group.stays_backup(now),
        })
    }
}
