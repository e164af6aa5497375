//! The part that an instance plays in a `switchover` or `maintenance` command in progress.

use std::net::IpAddr;

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{Priority, Rank, WirePriority};

use crate::packet::ReceivedAdvert;

/// What an instance does for an operator command that moves its VIPs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SwitchoverRole {
    /// No command is moving the VIPs.
    #[default]
    Idle,
    /// The VIPs are moving to a peer.
    Leaving {
        purpose: MovePurpose,
        /// The command has `--release`.
        is_release: bool,
        /// The instance does not yield to a peer with one of these priorities.
        refuses: DegradedPriorities,
        /// The instance does not yield to a peer below this priority whose advert lacks one of the VIPs.
        needs_all_vips_below: Option<Priority>,
    },
    /// The instance stayed MASTER when the peer with this address and priority tried to take over.
    Refused(IpAddr, Priority),
    /// The instance is taking its VIPs back. It preempts without delay, even with `nopreempt`.
    Reclaiming {
        /// The instance advertises priority 255 meanwhile, because it may not outrank the peer.
        overrules: bool,
    },
}

/// Why the VIPs are moving to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MovePurpose {
    Switchover,
    Maintenance,
    /// A client probe with `failover` gets no answer from this node.
    Failover,
}

impl SwitchoverRole {
    pub(super) fn is_reclaiming(self) -> bool {
        matches!(self, Self::Reclaiming { .. })
    }

    pub(crate) fn overrules(self) -> bool {
        self == Self::Reclaiming { overrules: true }
    }

    /// Returns why the VIPs are moving to a peer, if they are.
    pub(crate) fn purpose(self) -> Option<MovePurpose> {
        if let Self::Leaving { purpose, .. } = self { Some(purpose) } else { None }
    }

    /// Whether the VIPs are moving, and the sender of `advert` must not get them.
    pub(super) fn refuses(self, settings: &VrrpInstance, advert: &ReceivedAdvert<'_>) -> bool {
        let Self::Leaving { refuses, needs_all_vips_below, .. } = self else { return false };
        let WirePriority::Is(priority) = advert.priority else { return false };

        let needs_all_vips = needs_all_vips_below.is_some_and(|limit| priority < limit);
        let is_listed = |vip| advert.listing.iter().any(|listed| listed == vip);
        refuses.contains(priority) || needs_all_vips && !settings.advertised_vips().all(is_listed)
    }
}

/// The priorities which suggest that a peer's weighted checks are failing, if it has the same checks as this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DegradedPriorities {
    /// The priority that this node would have if all its weighted checks failed.
    floor: u8,
    /// The sum of the checks' absolute weights.
    weights: u8,
    /// The highest degraded priority.
    highest: u8,
}

impl DegradedPriorities {
    /// Creates the range for a node with the priority `configured`.
    ///
    /// A peer at the floor is ambiguous. It counts as degraded if the floor is the configured priority, because nodes
    /// with positive weights often share that. Otherwise it may be a healthy node that is one weight below this one.
    pub fn new(configured: Priority, floor: Priority, weights: u8) -> Self {
        let is_ambiguous = floor != configured || weights == 0;
        Self { floor: floor.get(), weights, highest: floor.get() - u8::from(is_ambiguous) }
    }

    /// Creates the range of the ranks in which a node does not serve clients.
    pub fn of_ranks() -> Self {
        let slow = Rank::Slow.priority().map_or(0, Priority::get);
        Self { floor: slow, weights: slow, highest: slow }
    }

    /// Whether no priority counts as degraded, because there are no weighted checks.
    pub fn is_empty(self) -> bool {
        self.weights == 0
    }

    /// Whether `priority` does not exceed this node's priority with all checks failing, but would with the checks'
    /// weights added. A healthy backup must outrank a failed master, or its checks would be useless.
    pub fn contains(self, priority: Priority) -> bool {
        !self.is_below(priority) && priority.get().saturating_add(self.weights) > self.floor
    }

    /// Whether a node with `priority` outranks every degraded peer.
    pub fn is_below(self, priority: Priority) -> bool {
        self.highest < priority.get()
    }

    /// Returns the priority that this node would have if all its weighted checks failed.
    pub fn floor(self) -> u8 {
        self.floor
    }
}
