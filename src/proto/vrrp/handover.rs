//! `fast_handover`: the period in which a master has stopped advertising, but keeps its VIPs for the clients that have
//! not moved to the successor yet.
//!
//! The overlap, in which both nodes have the VIPs, is as short as possible. This node's kernel still answers ARP and
//! sends from the virtual MAC address, which can attract new clients and the switch.

use std::net::IpAddr;
use std::time::Duration;

use tracing::info;
use vrrpd_model::config::GlobalDefs;
use vrrpd_model::units::{AdvertInterval, Instant, Priority, WirePriority, skew};

use super::election::{Effects, Election};
use super::state::Peer;
use super::switchover_role::SwitchoverRole;
use crate::packet::ReceivedAdvert;

/// The time after the successor's announcement in which requests that were already under way are answered.
const DRAIN_TIME: Duration = Duration::from_millis(5);

/// How long after the end of its skew time a successor's first advert may arrive.
const SUCCESSOR_DELAY: Duration = Duration::from_millis(50);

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

    /// Whether the instance is a master that can keep its VIPs until a successor has them. One that was stalled may have
    /// been replaced already.
    pub fn is_possible(election: &Election, now: Instant) -> bool {
        election.settings().fast_handover && election.is_master() && !election.is_stalled(now)
    }

    /// Returns how long after a priority 0 advert the first advert of any backup can take.
    pub fn time_to_successor(election: &Election) -> Duration {
        skew(Priority::clamped(1), election.settings().advert_interval) + SUCCESSOR_DELAY
    }

    /// Makes a master send priority 0, and keep its VIPs while it waits until `deadline` for a successor.
    pub fn offer(election: &mut Election, now: Instant, deadline: Instant, out: &mut dyn Effects) {
        if let Some(handover) = election.handover_mut() {
            handover.end_by(deadline);
        } else if election.is_master() {
            election.send_resignation(now, out);
            info!(instance = %election.name(), "keeping the VIPs until another node takes over");
            let offer = Self {
                is_offer: true,
                progress: Progress::Waiting,
                successor: None,
                has_successor_resigned: false,
                deadline,
            };
            election.begin_handover(offer, out);
        }
    }

    /// Begins a master's overlap, because another member of its sync group has a successor.
    pub fn join_overlap(election: &mut Election, now: Instant, out: &mut dyn Effects) {
        if let Some(handover) = election.handover_mut() {
            handover.begin_overlap(now);
        } else if election.is_master() {
            election.begin_handover(Self::preemption(now, None), out);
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
    fn begin_overlap(&mut self, now: Instant) {
        if self.progress == Progress::Waiting {
            self.progress = Progress::Advertised;
            self.deadline = now + Self::MAX_OVERLAP;
        }
    }

    /// Records the first acceptable advert, and whether its sender resigns again. No advert is answered.
    pub(super) fn receive(
        &mut self,
        election: &mut Election,
        now: Instant,
        from: IpAddr,
        advert: &ReceivedAdvert<'_>,
    ) {
        if self.successor.is_some() {
            self.has_successor_resigned = advert.priority == WirePriority::Release;
            return;
        }

        let WirePriority::Is(priority) = advert.priority else { return };
        let peer = Peer { address: from, priority };
        if election.switchover_role().refuses(priority) {
            election.set_switchover_role(SwitchoverRole::Refused(from, priority));
        } else if self.is_offer || election.peer_wins(peer) {
            info!(instance = %election.name(), "{from} is taking over with priority {priority}");
            self.successor = Some(Successor { peer, interval: advert.interval });
            self.begin_overlap(now);
        }
    }

    /// Implements `higher_prio_send_advert` at the end of an overlap: an advert that loses to the successor makes it
    /// announce the VIPs again. A successor that has resigned would mistake that advert for a new master's.
    pub(super) fn send_last_advert(self, election: &Election, now: Instant, out: &mut dyn Effects) {
        let Some(successor) = self.successor else { return };
        if !election.settings().higher_prio_send_advert || self.has_successor_resigned {
            return;
        }

        let lowest = Priority::clamped(1);
        if election.peer_wins(successor.peer) {
            election.send(now, WirePriority::Is(election.priority()), out);
        } else if successor.peer.priority > lowest {
            election.send(now, WirePriority::Is(lowest), out);
        }
    }

    /// Records the successor's announcement of the last VIP. It begins the overlap if the successor's advert was lost.
    pub(super) fn record_announcement(&mut self, now: Instant) {
        self.begin_overlap(now);
        self.progress = Progress::Announced;
    }

    /// Shortens the overlap, because the successor has announced all VIPs of the instance and its sync group.
    pub fn drain(&mut self, now: Instant) {
        self.end_by(now + DRAIN_TIME);
    }

    fn end_by(&mut self, deadline: Instant) {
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
