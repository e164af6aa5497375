//! What an instance knows about the last master that it has accepted.

use std::net::IpAddr;

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{AdvertInterval, Instant, Priority, Version};

use super::predecessor::Predecessor;
use super::state::Peer;

/// The accepted master, and what remains known of it when it is gone.
#[derive(Clone, Copy, Debug)]
pub struct KnownMaster {
    current: Option<Peer>,
    /// The priority of the last master, however long ago it advertised.
    last_priority: Option<Priority>,
    /// The advert interval of the last master (VRRPv3 adopts it), or the instance's own if there was none.
    interval: AdvertInterval,
    /// The last advert since the instance was MASTER, also of a master that it is preempting.
    last_advert: Option<LastAdvert>,
}

#[derive(Clone, Copy, Debug)]
struct LastAdvert {
    sender: IpAddr,
    arrived: Instant,
    /// Whether the sender has been asked why no other advert has followed.
    is_inquired: bool,
}

impl KnownMaster {
    pub(super) fn none(own_interval: AdvertInterval) -> Self {
        Self { current: None, last_priority: None, interval: own_interval, last_advert: None }
    }

    /// Accepts a peer as master, and adopts its advert interval.
    pub(super) fn accept(&mut self, peer: Peer, interval: AdvertInterval) {
        self.current = Some(peer);
        self.last_priority = Some(peer.priority);
        self.interval = interval;
    }

    #[inline]
    pub(super) fn record_advert(&mut self, sender: IpAddr, arrived: Instant) {
        self.last_advert = Some(LastAdvert { sender, arrived, is_inquired: false });
    }

    /// Records that the instance has become MASTER itself.
    pub(super) fn record_takeover(&mut self) {
        self.current = None;
        self.last_advert = None;
    }

    /// Returns the sender of the last advert as the predecessor in a takeover after silence.
    pub(super) fn silent(&self) -> Option<Predecessor> {
        self.last_advert.map(|last| Predecessor::Silent { address: last.sender, last_advert: last.arrived })
    }

    /// Returns when the sender of the last advert has missed two, unless it has been asked about that.
    #[inline]
    pub(super) fn overdue_at(&self) -> Option<Instant> {
        let last = self.last_advert.filter(|last| !last.is_inquired)?;
        Some(last.arrived + self.interval.duration() * 2)
    }

    /// Returns the sender of the last advert, and records that it is being asked.
    pub(super) fn take_inquiry(&mut self) -> Option<IpAddr> {
        let last = self.last_advert.as_mut()?;
        last.is_inquired = true;
        Some(last.sender)
    }

    /// Records that no peer is accepted any longer.
    pub(super) fn forget(&mut self) {
        self.current = None;
    }

    /// Switches from the settings `before` a reload to those `after` it. Only VRRPv3 learns the interval from a master.
    pub(super) fn reconfigure(&mut self, before: &VrrpInstance, after: &VrrpInstance, is_backup: bool) {
        let stays_v3 = before.version() == Version::V3 && after.version() == Version::V3;
        let keeps_learned_interval = stays_v3 && is_backup && self.current.is_some();
        if !keeps_learned_interval {
            self.use_own_interval(after.advert_interval);
        }
    }

    pub(super) fn use_own_interval(&mut self, interval: AdvertInterval) {
        self.interval = interval;
    }

    #[inline]
    pub(super) fn current(&self) -> Option<Peer> {
        self.current
    }

    /// Returns the priority of the last master, even if that master is gone.
    pub fn last_priority(&self) -> Option<Priority> {
        self.last_priority
    }

    /// Returns the interval on which the master-down timer is based.
    #[inline]
    pub fn interval(&self) -> AdvertInterval {
        self.interval
    }

    /// Whether an advert shows that the accepted master has just dropped its priority to 1.
    pub(super) fn has_dropped_to_lowest(&self, sender: Peer) -> bool {
        let lowest = Priority::clamped(1);
        sender.priority == lowest
            && self.current.is_some_and(|master| master.address == sender.address && master.priority > lowest)
    }
}
