//! Compares an instance with another master (RFC 9568 §6.4.3), and logs the result.

use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{Instant, Priority};

use super::conditions::InstanceConditions;
use super::state::Peer;

/// How long the holder of the etcd lease ignores another master's adverts. After that the other master is
/// assumed not to use etcd, and the ordinary election decides.
const LEASELESS_MASTER_TIMEOUT: Duration = Duration::from_secs(10);

/// This instance's side of an election between two masters.
#[derive(Clone, Copy)]
pub(super) struct Contest<'a> {
    name: &'a str,
    conditions: &'a InstanceConditions,
}

impl<'a> Contest<'a> {
    pub(super) fn new(settings: &'a VrrpInstance, conditions: &'a InstanceConditions) -> Self {
        Self { name: &settings.name, conditions }
    }

    pub(super) fn is_won_by(self, peer: Peer) -> bool {
        let ours = self.conditions.priority;
        if peer.priority != ours {
            return peer.priority > ours;
        }
        // A master whose services cannot stop advertises the highest priority, and must keep them from an owner too.
        if ours.is_owner() && self.conditions.awaited_master.is_some() {
            return true;
        }
        self.conditions.source().is_some_and(|source| peer.address > source)
    }

    /// Whether `peer` has this instance's priority and address, so that neither can win.
    pub(super) fn is_tied_with(self, peer: Peer) -> bool {
        peer.priority == self.conditions.priority && self.conditions.source() == Some(peer.address)
    }

    pub(super) fn is_between_owners(self, peer: Peer) -> bool {
        peer.priority.is_owner() && self.conditions.priority.is_owner()
    }

    /// Returns a priority whose advert loses to `winner`, if there is one. That is the instance's own, or else the lowest.
    pub(super) fn losing_priority(self, winner: Option<Peer>) -> Option<Priority> {
        let lowest = Priority::clamped(1);
        match winner {
            Some(winner) if self.is_won_by(winner) => Some(self.conditions.priority),
            Some(winner) if winner.priority == lowest => None,
            Some(_) | None => Some(lowest),
        }
    }

    /// Whether the holder of the lease still ignores `peer`, which has been a second master `since` that time.
    pub(super) fn is_decided_by_lease(self, now: Instant, peer: Peer, since: Option<Instant>) -> bool {
        let has_timed_out = since.is_some_and(|since| now.since(since) >= LEASELESS_MASTER_TIMEOUT);
        if has_timed_out {
            let from = peer.address;
            warn!(instance = %self.name, "{from} keeps advertising without the lease; falling back to the VRRP election");
        }
        !has_timed_out
    }

    pub(super) fn log_win_by_lease(self, Peer { address: from, priority }: Peer) {
        info!(
            instance = %self.name,
            "{from} advertises with priority {priority}; staying MASTER, because this node holds the lease"
        );
    }

    pub(super) fn log_win(self, Peer { address: from, priority }: Peer) {
        let ours = self.conditions.priority;
        let relation = if priority == ours { "same" } else { "lower" };
        info!(
            instance = %self.name,
            "Received advert from {from} with {relation} priority {priority}, ours {ours}, forcing new election"
        );
    }

    pub(super) fn log_loss(self, Peer { address: from, priority }: Peer) {
        let ours = self.conditions.priority;
        let why = if priority > ours {
            format!("higher priority {priority}, ours {ours}")
        } else {
            format!("same priority {priority} but higher IP address than ours")
        };
        info!(instance = %self.name, "Master received advert from {from} with {why}");
    }

    pub(super) fn log_successor(self, Peer { address: from, priority }: Peer) {
        info!(instance = %self.name, "{from} is taking over with priority {priority}");
    }

    pub(super) fn log_tie(self, Peer { address: from, .. }: Peer) {
        warn!(
            instance = %self.name, %from,
            "WARNING - equal priority advert received from remote host with our IP address."
        );
    }

    pub(super) fn log_two_owners(self, Peer { address: from, .. }: Peer) {
        warn!(
            instance = %self.name,
            "CONFIGURATION ERROR: local instance and {from} are both configured as address owner, please resolve"
        );
    }
}
