//! The queued address, route and notification jobs, their progress, and the batches (slices) in which they
//! are executed. A release of addresses or routes cancels the jobs that would add or announce them.

use std::collections::HashSet;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;

use vrrpd_model::config::OwnInterface;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::{Announcement, InterfaceAddress, Notice, Routing, Subject};
use vrrpd_sys::kernel::OwnerId;

/// Number of gratuitous ARP or neighbour advertisement packets sent in one batch. Each takes a few µs.
pub(super) const ANNOUNCEMENTS_PER_SLICE: usize = 64;

/// One queued address, route, firewall or notification change of the VRRP process.
#[derive(Debug)]
pub(super) struct Job {
    /// Sequence number, which gives the original position in the queue.
    pub(super) sequence: u64,
    /// The instance that the job belongs to; `None` for a global job.
    pub(super) owner: Option<InstanceId>,
    pub(super) work: Work,
}

/// The kernel change or notification that a queued job performs. Each `usize` counts the addresses or routes
/// that are already done.
#[derive(Debug)]
pub(super) enum Work {
    /// A job that is never split into several batches.
    Single(Slice),
    /// Adds addresses. Includes their first round of announcements if that was queued directly afterwards.
    Add(Arc<[InterfaceAddress]>, usize, Option<FirstRound>),
    Remove(Arc<[InterfaceAddress]>, usize),
    AddRouting(Arc<[Routing]>, usize),
    /// Removes routes and rules in reverse order.
    RemoveRouting(Arc<[Routing]>, usize),
    Announce {
        addresses: Arc<[Announcement]>,
        rounds: u32,
        done: usize,
    },
}

impl Work {
    /// Returns the notification that the job delivers, if any.
    pub(super) fn notice(&self) -> Option<&Notice> {
        if let Self::Single(Slice::Notify(_, notice)) = self { Some(notice) } else { None }
    }

    pub(super) fn is_group_notice(&self) -> bool {
        self.notice().is_some_and(|notice| notice.subject == Subject::Group)
    }
}

/// The first round of gratuitous ARPs or neighbour advertisements, which is sent in batches as the addresses
/// are added.
#[derive(Debug)]
pub(super) struct FirstRound {
    pub(super) announcements: Arc<[Announcement]>,
    /// Number of announcements sent.
    pub(super) sent: usize,
    /// Number of added addresses that have been matched against the announcements.
    pub(super) matched: usize,
}

impl FirstRound {
    /// Returns the unsent announcements for the first `done` addresses. Both lists are in the same order, but
    /// some addresses have no announcement.
    pub(super) fn next(&mut self, addresses: &[InterfaceAddress], done: usize) -> Range<usize> {
        let from = self.sent;
        for placed in addresses.get(self.matched..done).unwrap_or_default() {
            let is_next = |next: &Announcement| (next.interface, next.address) == address_key(placed);
            self.sent += usize::from(self.announcements.get(self.sent).is_some_and(is_next));
        }
        self.matched = done;
        if done >= addresses.len() {
            self.sent = self.announcements.len().min(from + ANNOUNCEMENTS_PER_SLICE);
        }
        from..self.sent
    }

    pub(super) fn is_complete(&self) -> bool {
        self.sent >= self.announcements.len()
    }
}

/// A part of a job that is small enough to execute without delaying adverts.
#[derive(Debug, PartialEq)]
pub(super) enum Slice {
    /// Install firewall rules that drop packets to these addresses. The caller must suspend the instance
    /// until they are in place.
    Block(InstanceId, Arc<[InterfaceAddress]>),
    /// Remove the firewall rules for these addresses.
    Unblock(InstanceId, Arc<[InterfaceAddress]>),
    /// Remove unused firewall tables of a previous process.
    SweepFirewall,
    /// Add this range of the addresses.
    Add(OwnerId, Arc<[InterfaceAddress]>, Range<usize>),
    /// Remove this range of the addresses.
    Remove(OwnerId, Arc<[InterfaceAddress]>, Range<usize>),
    /// Add this range of the routes and rules.
    AddRouting(OwnerId, Arc<[Routing]>, Range<usize>),
    /// Remove this range of the routes and rules, in reverse order. A queued addition may replace one of them
    /// instead.
    RemoveRouting(OwnerId, Arc<[Routing]>, Range<usize>),
    /// Send one gratuitous ARP or neighbour advertisement for each address in the range.
    Announce(Arc<[Announcement]>, Range<usize>),
    /// Remove a VMAC or ipvlan interface whose addresses have been removed.
    RemoveInterface(Arc<OwnInterface>),
    /// Run the notify scripts of a state change whose address changes are complete.
    Notify(InstanceId, Notice),
}

/// The addresses, or the routes and rules, that an instance is releasing.
pub(super) enum Released<'a> {
    Addresses(HashSet<(IfIndex, IpAddr)>),
    /// Routes and rules, in the order in which they were added.
    Routing(&'a [Routing]),
}

impl<'a> Released<'a> {
    pub(super) fn addresses(released: &[InterfaceAddress]) -> Self {
        Self::Addresses(released.iter().map(address_key).collect())
    }

    /// Removes the additions and announcements of the released items from `work`. Returns whether any work is
    /// left.
    pub(super) fn cancel_in(&self, work: &mut Work) -> bool {
        match (self, work) {
            (Self::Addresses(released), Work::Add(addresses, done, first_round)) => {
                let announced = first_round.as_ref().map_or(*done, |first_round| first_round.matched);
                if !addresses[announced..].iter().any(|one| released.contains(&address_key(one))) {
                    return true;
                }
                let stays = |one: &&InterfaceAddress| !released.contains(&address_key(one));
                let before = addresses[announced..*done].iter().filter(stays).count();
                *addresses = addresses[announced..].iter().filter(stays).cloned().collect();
                *done = before;
                if let Some(round) = first_round {
                    let unsent = round.announcements[round.sent..].iter().copied();
                    let announcements =
                        unsent.filter(|one| !released.contains(&(one.interface, one.address))).collect();
                    *round = FirstRound { announcements, sent: 0, matched: 0 };
                }
                !addresses.is_empty()
            }
            (Self::Addresses(released), Work::Announce { addresses, done, .. }) => {
                let stays = |one: &&Announcement| !released.contains(&(one.interface, one.address));
                if !addresses.iter().all(|one| stays(&one)) {
                    *done = addresses[..*done].iter().filter(stays).count();
                    *addresses = addresses.iter().filter(stays).copied().collect();
                }
                !addresses.is_empty()
            }
            (Self::Routing(released), Work::AddRouting(routing, done)) => {
                let mut released = released.iter().peekable();
                let stays: Vec<bool> =
                    routing.iter().map(|one| released.next_if_eq(&one).is_none()).collect();
                if stays.contains(&false) {
                    let left = routing.iter().zip(&stays).filter(|(_, stays)| **stays);
                    *routing = left.map(|(one, _)| one.clone()).collect();
                    *done = stays[..*done].iter().filter(|stays| **stays).count();
                }
                !routing.is_empty()
            }
            _ => true,
        }
    }
}

/// The identity of an address in the backlog: its interface and its IP address.
pub(super) fn address_key(placed: &InterfaceAddress) -> (IfIndex, IpAddr) {
    (placed.interface, placed.address.prefix.address())
}
