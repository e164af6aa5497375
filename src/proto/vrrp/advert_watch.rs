//! What received adverts show about the master. It is only reported, and never affects an election.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{Instant, Priority};

use super::state::Peer;

/// Whether another router is advertising as MASTER.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Adverts {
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

    pub(super) fn at(self, now: Instant) -> Adverts {
        match self.sender {
            _ if now >= self.until => Adverts::Absent,
            Some(Peer { address, priority }) => Adverts::From(address, priority),
            None => Adverts::Unknown,
        }
    }
}
