//! `fast_handover`: the period in which a master has stopped advertising, but keeps its VIPs for the clients that have
//! not moved to the successor yet.
//!
//! The overlap, in which both nodes have the VIPs, is as short as possible. This node's kernel still answers ARP and
//! sends from the virtual MAC address, which can attract new clients and the switch.

use std::time::Duration;

use vrrpd_model::config::GlobalDefs;
use vrrpd_model::units::{AdvertInterval, Instant, WirePriority};

use super::state::Peer;

/// The time after the successor's announcement in which requests that were already under way are answered.
const OVERLAP_AFTER_ANNOUNCEMENT: Duration = Duration::from_millis(5);

/// How many priority 0 adverts a master sends when it resigns. A backup that receives none waits for three intervals.
pub(super) const ADVERTS_PER_RESIGNATION: usize = 3;

/// The first advert of the router that takes over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Successor {
    pub(super) peer: Peer,
    pub(super) interval: AdvertInterval,
}

/// The progress of one master's handover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handover {
    /// Whether this node has sent priority 0, so that a router with any priority may succeed it.
    is_offer: bool,
    progress: Progress,
    /// `None` in an overlap if only another member of the sync group has received an advert.
    successor: Option<Successor>,
    /// Whether the latest advert since the successor's first one had priority 0.
    has_successor_resigned: bool,
    /// The end of the wait for a successor, or of the overlap.
    deadline: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    /// No other router has advertised.
    Waiting,
    /// The successor has advertised, and is adding the VIPs.
    Advertised,
    /// The successor has announced the VIPs.
    Announced,
}

impl Handover {
    /// The length of an overlap in which no announcement arrives, as in most cloud networks.
    pub const MAX_OVERLAP: Duration = Duration::from_millis(50);
    /// The longest wait for a successor at shutdown. It leaves time for the overlap and the removal of the VIPs.
    pub const MAX_WAIT_AT_STOP: Duration =
        GlobalDefs::MAX_HANDOVER_AT_STOP.saturating_sub(Duration::from_millis(150));

    /// Begins the wait of a master that has sent priority 0.
    pub(super) fn offer(deadline: Instant) -> Self {
        Self {
            is_offer: true,
            progress: Progress::Waiting,
            successor: None,
            has_successor_resigned: false,
            deadline,
        }
    }

    /// Begins the overlap of a master that has lost an election.
    pub(super) fn preemption(now: Instant, successor: Option<Successor>) -> Self {
        Self {
            is_offer: false,
            progress: Progress::Advertised,
            successor,
            has_successor_resigned: false,
            deadline: now + Self::MAX_OVERLAP,
        }
    }

    /// Ends the wait for a successor. An overlap that has begun is not extended.
    pub(super) fn begin_overlap(&mut self, now: Instant) {
        if self.progress == Progress::Waiting {
            self.progress = Progress::Advertised;
            self.deadline = now + Self::MAX_OVERLAP;
        }
    }

    /// Records the first acceptable advert.
    pub(super) fn accept_successor(&mut self, now: Instant, successor: Successor) {
        self.successor = Some(successor);
        self.begin_overlap(now);
    }

    /// Records an advert that follows the successor's first one.
    pub(super) fn record_later_advert(&mut self, priority: WirePriority) {
        self.has_successor_resigned = priority == WirePriority::Release;
    }

    /// Records the successor's announcement of the last VIP. It begins the overlap if the successor's advert was lost.
    pub(super) fn record_announcement(&mut self, now: Instant) {
        self.begin_overlap(now);
        self.progress = Progress::Announced;
    }

    /// Shortens the overlap, because the successor has announced all VIPs of the instance and its sync group.
    pub fn shorten_overlap(&mut self, now: Instant) {
        self.end_by(now + OVERLAP_AFTER_ANNOUNCEMENT);
    }

    pub(super) fn end_by(&mut self, deadline: Instant) {
        self.deadline = self.deadline.min(deadline);
    }

    pub(super) fn is_offer(self) -> bool {
        self.is_offer
    }

    pub fn is_overlapping(self) -> bool {
        self.progress != Progress::Waiting
    }

    pub fn is_announced(self) -> bool {
        self.progress == Progress::Announced
    }

    pub(super) fn successor(self) -> Option<Successor> {
        self.successor
    }

    pub(super) fn has_successor_resigned(self) -> bool {
        self.has_successor_resigned
    }

    pub fn deadline(self) -> Instant {
        self.deadline
    }
}
