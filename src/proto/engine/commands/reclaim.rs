//! Takes the VIPs back after a handover to a peer whose checks are probably failing, or that answers no client.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::message::{AdminOverride, DegradedPeer, TargetOutcome};
use super::view::{CommandEffect, Unit};
use crate::takeover::coordinator::TIE_BREAK_DELAY;
use crate::vrrp::SwitchoverRole;

/// Time for the peer to receive this node's advert and remove the VIPs, before the command returns.
const SETTLE_TIME: Duration = Duration::from_millis(250);

/// Time for this node's advert to reach the peer and be handled there.
const TRANSIT_TIME: Duration = Duration::from_millis(20);

/// The last stage of a switchover that is being undone.
#[derive(Debug)]
pub(super) struct Reclaim {
    /// Set if the peer's priority is the reason.
    degraded: Option<DegradedPeer>,
    phase: Phase,
    /// When the current phase ends.
    until: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The peer is removing the VIPs.
    Settling,
    /// The peer may be running services, and no lease keeps this node from starting them too. They stay stopped here
    /// until the peer's stop timeouts have expired.
    AwaitingStop,
    /// This node is acquiring the lease or starting its services.
    Starting,
}

impl Reclaim {
    /// Begins to take the VIPs back from a peer that has been MASTER for at most `tenure`.
    pub(super) fn begin(
        now: Instant,
        degraded: Option<DegradedPeer>,
        tenure: Duration,
        unit: Unit<'_>,
        out: &mut Vec<CommandEffect>,
    ) -> Self {
        out.push(unit.set_state(AdminOverride::default()));
        out.extend(unit.set_switchover_role(|_| SwitchoverRole::Reclaiming));
        out.push(CommandEffect::Reclaim(unit.slots().to_vec()));
        let takeovers = unit.takeovers();
        // A new master starts no service during the tie break.
        let may_run_twice =
            !unit.moves_services_by_lease() && tenure.saturating_add(TRANSIT_TIME) > TIE_BREAK_DELAY;
        if may_run_twice {
            Self { degraded, phase: Phase::AwaitingStop, until: now + takeovers.time_to_stop() }
        } else {
            Self { degraded, phase: Phase::Settling, until: now + SETTLE_TIME }
        }
    }

    pub(super) fn deadline(&self) -> Instant {
        self.until
    }

    /// Whether the services must not start on this node yet.
    pub(super) fn keeps_services_stopped(&self) -> bool {
        self.phase == Phase::AwaitingStop
    }

    /// Returns the command's outcome once this node holds the VIPs again, or has failed to take them back.
    pub(super) fn advance(&mut self, now: Instant, unit: Unit<'_>) -> Option<TargetOutcome> {
        let takeovers = unit.takeovers();
        if self.phase != Phase::Starting {
            if now < self.until {
                return None;
            }
            self.phase = Phase::Starting;
            self.until =
                now + unit.return_timeout() + takeovers.time_to_restart() + takeovers.time_to_fence();
        }
        let is_back = unit.is_fully_up();
        let has_failed = if unit.is_master() { takeovers.is_start_stalled() } else { !unit.needs_lease() };
        (is_back || has_failed || now >= self.until).then(|| match self.degraded {
            Some(peer) => TargetOutcome::PeerDegraded { peer, is_back },
            None if is_back => TargetOutcome::IsMaster,
            None => unit.stays_backup(now),
        })
    }
}
