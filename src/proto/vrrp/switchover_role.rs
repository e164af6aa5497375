//! The part that an instance plays in a `switchover` or `maintenance` command in progress.

use std::net::IpAddr;

use vrrpd_model::units::Priority;

use super::reason::Reason;

/// What an instance does for an operator command that moves its VIPs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SwitchoverRole {
    /// No command is moving the VIPs.
    #[default]
    Idle,
    /// The VIPs are moving to a peer.
    Leaving {
        is_maintenance: bool,
        /// The instance does not yield to a peer with one of these priorities.
        refuses: DegradedPriorities,
    },
    /// The instance stayed MASTER when the peer with this address and priority tried to take over.
    Refused(IpAddr, Priority),
    /// The instance is taking its VIPs back. It preempts without delay, even with `nopreempt`.
    Reclaiming,
}

impl SwitchoverRole {
    /// Returns the reason for leaving MASTER. `peer` is the new master, if it has advertised.
    pub(super) fn reason(self, peer: Option<(IpAddr, Priority)>) -> Reason {
        match self {
            Self::Leaving { is_maintenance: true, .. } => peer
                .map_or(Reason::Maintenance, |(from, priority)| Reason::MaintenanceHandover(from, priority)),
            _ => Reason::Switchover(peer),
        }
    }
}

/// The priorities which suggest that a peer's weighted checks are failing, if it has the same checks as this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DegradedPriorities {
    /// The priority that this node would have if all its weighted checks failed.
    floor: u8,
    /// The sum of the checks' absolute weights.
    weights: u8,
}

impl DegradedPriorities {
    pub fn new(floor: Priority, weights: u8) -> Self {
        Self { floor: floor.get(), weights }
    }

    /// Whether no priority counts as degraded, because there are no weighted checks.
    pub fn is_empty(self) -> bool {
        self.weights == 0
    }

    /// Whether `priority` is below this node's priority with all checks failing, and would be above it with the
    /// checks' weights added. A healthy backup must outrank a failed master, or its checks would be useless.
    pub fn contains(self, priority: Priority) -> bool {
        priority.get() < self.floor && priority.get().saturating_add(self.weights) > self.floor
    }

    /// Returns the priority that this node would have if all its weighted checks failed.
    pub fn floor(self) -> u8 {
        self.floor
    }
}
