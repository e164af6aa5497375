//! What received adverts show about the master. It is only reported, and never affects an election.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{AdvertInterval, Instant, Priority, WirePriority, master_down};

use super::state::Peer;
use crate::packet::ReceivedAdvert;

/// Whether another router is advertising as MASTER.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdvertStatus {
    /// The source address and priority of the master.
    From(IpAddr, Priority),
    /// None has arrived for a master down interval, or this node has won the election.
    Absent,
    /// The instance cannot receive or accept adverts, or has not been listening for long enough.
    #[default]
    Unknown,
}

/// The sender of the last advert, if any, and when the next one is overdue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AdvertWatch {
    sender: Option<Peer>,
    until: Instant,
}

impl AdvertWatch {
    pub(super) fn new(sender: Option<Peer>, until: Instant) -> Self {
        Self { sender, until }
    }

    pub(super) fn at(self, now: Instant) -> AdvertStatus {
        match self.sender {
            _ if now >= self.until => AdvertStatus::Absent,
            Some(Peer { address, priority }) => AdvertStatus::From(address, priority),
            None => AdvertStatus::Unknown,
        }
    }
}

/// When one instance considers the next advert overdue.
#[derive(Clone, Copy)]
pub(super) struct WatchRules<'a> {
    settings: &'a VrrpInstance,
    /// End of `vrrp_startup_delay`.
    quiet_until: Instant,
}

impl<'a> WatchRules<'a> {
    pub(super) fn new(settings: &'a VrrpInstance, quiet_until: Instant) -> Self {
        Self { settings, quiet_until }
    }

    /// The timeout is that of the lowest priority, so that every backup has had the time to take over.
    pub(super) fn watch(self, sender: Option<Peer>, since: Instant, interval: AdvertInterval) -> AdvertWatch {
        let timeout = master_down(Priority::clamped(1), interval, self.settings.down_timer_adverts);
        AdvertWatch::new(sender, since.max(self.quiet_until) + timeout)
    }

    /// Watches the sender of an advert that arrives while the instance is outside the election.
    pub(super) fn watch_sender(self, now: Instant, from: IpAddr, advert: &ReceivedAdvert<'_>) -> AdvertWatch {
        let sender = match advert.priority {
            WirePriority::Is(priority) => Some(Peer { address: from, priority }),
            WirePriority::Release => None,
        };
        self.watch(sender, now, advert.interval)
    }
}
