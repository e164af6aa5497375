//! `drain_connections`: the last advert of a master that has lost an election.
//!
//! The winner may have been MASTER all the time, or may have given this node up as failed. It forwards connections only to
//! a router that has advertised. The advert has a priority that loses, and leaves through the parent of a VMAC, so that it
//! shows the MAC address to forward to.

use vrrpd_model::units::{Instant, Priority};

use super::election::{Effects, Election};
use super::state::{AdminState, Peer};

/// Sends the advert of a master that is about to yield. `winner` is `None` if only another member of its sync group has
/// lost. The successor in a switchover needs no such advert.
pub(crate) fn send(election: &mut Election, now: Instant, winner: Option<Peer>, out: &mut dyn Effects) {
    let is_commanded =
        election.conditions().admin_state == AdminState::Yielding || election.is_handing_over();
    if election.settings().drain_connections.is_some() && election.is_master() && !is_commanded {
        send_losing_advert(election, now, winner, out);
    }
}

/// Repeats the advert for the master that a backup follows, which has not received it.
pub(crate) fn repeat(election: &mut Election, now: Instant, out: &mut dyn Effects) {
    if let Some(winner) = election.active_master() {
        send_losing_advert(election, now, Some(winner), out);
    }
}

fn send_losing_advert(election: &mut Election, now: Instant, winner: Option<Peer>, out: &mut dyn Effects) {
    if let Some(priority) = losing_priority(election, winner) {
        election.send_bypassing_vmac(now, priority, out);
    }
}

/// Returns a priority whose advert loses to `winner`, if there is one. That is the router's own, or else the lowest.
pub(super) fn losing_priority(election: &Election, winner: Option<Peer>) -> Option<Priority> {
    let lowest = Priority::clamped(1);
    match winner {
        Some(winner) if election.peer_wins(winner) => Some(election.priority()),
        Some(winner) if winner.priority == lowest => None,
        Some(_) | None => Some(lowest),
    }
}

/// Whether an advert is the last one of a master that this one has just preempted. That is no split brain, and the VIPs
/// have just been announced.
pub(super) fn is_expected(election: &Election, now: Instant, sender: Peer) -> bool {
    let settings = election.settings();
    settings.drain_connections.is_some()
        && !settings.higher_prio_send_advert
        && election.has_just_preempted(now, sender.address)
}
