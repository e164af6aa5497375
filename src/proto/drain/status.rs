//! The state of a drain, for status output and for a restarted VRRP process.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{Instant, MacAddr};

/// What an instance does for the connections that began before the last move of its VIPs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DrainStatus {
    /// This node was MASTER, and still serves its connections.
    Draining {
        until: Instant,
        /// If this is not set, `until` is only the end of a lease.
        has_limit: bool,
        /// `None` until the connections have been counted.
        connections: Option<u64>,
        /// Whether a query of the successor has arrived.
        is_confirmed: bool,
    },
    /// This node is MASTER, and forwards the segments of its predecessor's connections.
    Forwarding {
        until: Instant,
        has_limit: bool,
        /// `None` after a restart of the VRRP process.
        predecessor: Option<IpAddr>,
    },
}

/// A VIP that a previous VRRP process was draining or forwarding. It is read from the kernel, so no file stores it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SavedDrain {
    pub vip: IpAddr,
    pub until: Instant,
    /// The predecessor's MAC address; `None` if the VIP was being drained.
    pub forwards_to: Option<MacAddr>,
}

/// What the next VRRP process needs to continue a drain, and cannot read from the kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DrainProgress {
    pub kind: DrainKind,
    pub notice: NoticeProgress,
}

/// Why a node drains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DrainKind {
    /// A switchover, maintenance, a stop or a lower priority in a reload has given the drain a time limit.
    Commanded,
    /// Another node has preempted a healthy one, or has taken over in an automatic switchover.
    Preempted,
    /// The node has failed or was stalled.
    AfterFailure,
}

/// What the `notify_drain` script of a drain waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoticeProgress {
    AwaitingSuccessor,
    AwaitingProbe,
    /// Nothing, because it has been run.
    Done,
}
