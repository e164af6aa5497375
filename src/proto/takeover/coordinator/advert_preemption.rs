//! Preemption without an etcd lease: a master that has lost the election to another master (the challenger) keeps
//! advertising while it stops its services, and then sends priority 0.
//!
//! The challenger starts no service until then; see [`super::start_gate`]. If a service fails to stop, this node
//! advertises the highest priority instead, which returns the challenger to BACKUP.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::Instant;

use crate::takeover::services::Takeover;
use crate::vrrp::Peer;

/// The state of a master that another master may preempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum AdvertPreemption {
    #[default]
    Idle,
    /// The services are stopping for this challenger.
    Stopping(Peer),
    /// A service has failed to stop. Each attempt interrupts the services, so preemption is refused until
    /// `vrrpd service NAME cleanup`.
    Refusing {
        /// Since when another master has been winning even against the highest priority.
        outranked_since: Option<Instant>,
    },
    /// That other master has not yielded, so it runs the services too, as after a split brain. Only the VIPs can still
    /// be kept to one node.
    Overruled(Peer),
}

/// What decides the next state of an [`AdvertPreemption`].
pub(super) struct Contest<'a> {
    /// The other master that wins the election against this node.
    pub(super) challenger: Option<Peer>,
    pub(super) services: &'a Takeover,
    /// Whether this node leaves MASTER even if a service fails to stop, because it can be fenced or has to leave.
    pub(super) ignores_failed_stops: bool,
    pub(super) master_down: Duration,
}

impl AdvertPreemption {
    /// Returns the node for which the services must stop.
    pub(super) fn challenger(self) -> Option<Peer> {
        match self {
            Self::Stopping(challenger) | Self::Overruled(challenger) => Some(challenger),
            Self::Idle | Self::Refusing { .. } => None,
        }
    }

    /// Whether another master is winning the election against this node.
    pub(super) fn is_challenged(self) -> bool {
        !matches!(self, Self::Idle | Self::Refusing { outranked_since: None })
    }

    /// Whether this node advertises the highest priority, so that no other node starts the services.
    pub(super) fn is_refusing(self) -> bool {
        matches!(self, Self::Refusing { .. })
    }

    /// Returns the node to which this node must now yield. `has_stopped` means that nothing else keeps it MASTER.
    pub(super) fn successor(self, has_stopped: bool) -> Option<Peer> {
        match self {
            Self::Stopping(challenger) if has_stopped => Some(challenger),
            Self::Overruled(challenger) => Some(challenger),
            Self::Idle | Self::Stopping(_) | Self::Refusing { .. } => None,
        }
    }

    /// Begins, continues or ends the preemption of this node, which is MASTER.
    pub(super) fn update(&mut self, now: Instant, contest: &Contest<'_>) {
        *self = match (*self, contest.challenger) {
            (Self::Idle, None) => Self::Idle,
            (Self::Idle, Some(challenger)) => begin(challenger, contest),
            (Self::Stopping(former), None) => {
                info!("({}) {} no longer preempts this node; staying MASTER", contest.name(), former.address);
                Self::Idle
            }
            (Self::Stopping(_), Some(challenger)) => {
                if contest.services.cannot_stop() && !contest.ignores_failed_stops {
                    refuse(challenger, contest)
                } else {
                    Self::Stopping(challenger)
                }
            }
            (Self::Refusing { .. }, _) if !contest.services.awaits_cleanup() => Self::Idle,
            (Self::Refusing { .. }, None) => Self::Refusing { outranked_since: None },
            (Self::Refusing { outranked_since }, Some(challenger)) => {
                keep_refusing(now, outranked_since.unwrap_or(now), challenger, contest)
            }
            (Self::Overruled(challenger), _) => Self::Overruled(challenger),
        };
    }
}

impl Contest<'_> {
    fn name(&self) -> &str {
        &self.services.settings().name
    }
}

fn begin(challenger: Peer, contest: &Contest<'_>) -> AdvertPreemption {
    if contest.services.has_failed_stop() && !contest.ignores_failed_stops {
        return refuse(challenger, contest);
    }

    if !contest.services.is_stopped() {
        let Peer { address, priority } = challenger;
        info!(
            "({}) {address} preempts this node with priority {priority}; stopping the services",
            contest.name()
        );
    }
    AdvertPreemption::Stopping(challenger)
}

fn refuse(challenger: Peer, contest: &Contest<'_>) -> AdvertPreemption {
    warn!(
        "({}) refusing preemption by {}: a service failed to stop; staying MASTER with the highest priority until \
         `vrrpd service NAME cleanup` or a switchover",
        contest.name(),
        challenger.address
    );
    AdvertPreemption::Refusing { outranked_since: None }
}

fn keep_refusing(now: Instant, since: Instant, challenger: Peer, contest: &Contest<'_>) -> AdvertPreemption {
    if now.since(since) <= contest.master_down {
        return AdvertPreemption::Refusing { outranked_since: Some(since) };
    }

    warn!(
        "({}) {} stays MASTER with the highest priority; releasing the VIPs",
        contest.name(),
        challenger.address
    );
    AdvertPreemption::Overruled(challenger)
}
