//! `fast_handover`: the period in which a master has stopped advertising, but keeps its VIPs for the clients that have
//! not moved to the successor yet.
//!
//! The overlap, in which both nodes have the VIPs, is as short as possible. This node's kernel still answers ARP and
//! sends from the virtual MAC address, which can attract new clients and the switch.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::{DrainScope, GlobalDefs, VrrpInstance};
use vrrpd_model::units::{AdvertInterval, Instant, WirePriority};

use super::contest::Contest;
use super::state::Peer;
use crate::packet::ReceivedAdvert;

/// The time in which a successor adds and announces the VIPs after its advert.
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_millis(50);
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
    longest_overlap: Duration,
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
    /// The longest wait for a successor at shutdown. It leaves time for the overlap and the removal of the VIPs.
    pub const MAX_WAIT_AT_STOP: Duration =
        GlobalDefs::MAX_HANDOVER_AT_STOP.saturating_sub(Duration::from_millis(150));

    /// Returns the length of an overlap in which no announcement arrives, as in most cloud networks. With
    /// `drain_connections`, the successor first installs its rules, which takes longer on a busy host.
    pub fn longest_overlap(settings: &VrrpInstance) -> Duration {
        match settings.drain_connections {
            Some(_) => ANNOUNCEMENT_TIMEOUT + DrainScope::MAX_WAIT_FOR_RULES,
            None => ANNOUNCEMENT_TIMEOUT,
        }
    }

    /// Begins the wait of a master that has sent priority 0.
    pub(super) fn offer(settings: &VrrpInstance, deadline: Instant) -> Self {
        Self {
            is_offer: true,
            progress: Progress::Waiting,
            successor: None,
            has_successor_resigned: false,
            deadline,
            longest_overlap: Self::longest_overlap(settings),
        }
    }

    /// Begins the overlap of a master that has lost an election.
    pub(super) fn preemption(settings: &VrrpInstance, now: Instant, successor: Option<Successor>) -> Self {
        let longest_overlap = Self::longest_overlap(settings);
        Self {
            is_offer: false,
            progress: Progress::Advertised,
            successor,
            has_successor_resigned: false,
            deadline: now + longest_overlap,
            longest_overlap,
        }
    }

    /// Ends the wait for a successor. An overlap that has begun is not extended.
    pub(super) fn begin_overlap(&mut self, now: Instant) {
        if self.progress == Progress::Waiting {
            self.progress = Progress::Advertised;
            self.deadline = now + self.longest_overlap;
        }
    }

    /// Records the first acceptable advert, and whether its sender resigns again.
    pub(super) fn record_advert(
        &mut self,
        now: Instant,
        from: IpAddr,
        advert: &ReceivedAdvert<'_>,
        contest: Contest<'_>,
    ) {
        if self.successor.is_some() {
            self.has_successor_resigned = advert.priority == WirePriority::Release;
            return;
        }

        let WirePriority::Is(priority) = advert.priority else { return };
        let peer = Peer { address: from, priority };
        if self.is_offer || contest.is_won_by(peer) {
            contest.log_successor(peer);
            self.successor = Some(Successor { peer, interval: advert.interval });
            self.begin_overlap(now);
        }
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
