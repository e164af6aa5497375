//! What an instance knows about the last master that it has accepted.

use vrrpd_model::units::{AdvertInterval, Priority};

use super::state::Peer;

/// The accepted master, and what remains known of it when it is gone.
#[derive(Clone, Copy, Debug)]
pub(super) struct KnownMaster {
    current: Option<Peer>,
    /// The priority of the last master, however long ago it advertised.
    last_priority: Option<Priority>,
    /// The advert interval of the last master (VRRPv3 adopts it), or the instance's own if there was none.
    interval: AdvertInterval,
}

impl KnownMaster {
    pub(super) fn none(own_interval: AdvertInterval) -> Self {
        Self { current: None, last_priority: None, interval: own_interval }
    }

    /// Accepts a peer as master, and adopts its advert interval.
    pub(super) fn accept(&mut self, peer: Peer, interval: AdvertInterval) {
        *self = Self { current: Some(peer), last_priority: Some(peer.priority), interval };
    }

    /// Records that no peer is accepted any longer.
    pub(super) fn forget(&mut self) {
        self.current = None;
    }

    pub(super) fn use_own_interval(&mut self, interval: AdvertInterval) {
        self.interval = interval;
    }

    #[inline]
    pub(super) fn current(&self) -> Option<Peer> {
        self.current
    }

    pub(super) fn last_priority(&self) -> Option<Priority> {
        self.last_priority
    }

    #[inline]
    pub(super) fn interval(&self) -> AdvertInterval {
        self.interval
    }

    /// Whether an advert shows that the accepted master has just dropped its priority to 1.
    pub(super) fn has_dropped_to_lowest(&self, sender: Peer) -> bool {
        let lowest = Priority::clamped(1);
        sender.priority == lowest
            && self.current.is_some_and(|master| master.address == sender.address && master.priority > lowest)
    }
}
