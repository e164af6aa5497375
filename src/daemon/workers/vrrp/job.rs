//! The queued address, route and notification jobs, their progress, and the batches (slices) in which they
//! are executed. A release of addresses or routes cancels the jobs that would add or announce them.

use std::collections::HashSet;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;

use vrrpd_model::config::OwnInterface;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::{AddressProbe, Announcement, InterfaceAddress, Notice, Routing, Subject};
use vrrpd_sys::kernel::OwnerId;

/// Number of gratuitous ARP or neighbour advertisement packets sent in one batch. Each takes a few µs.
pub(super) const ANNOUNCEMENTS_PER_SLICE: usize = 64;

/// One queued address, route, firewall or notification change of the VRRP process.
#[derive(Debug)]
pub(super) struct Job {
    /// The number that this job got when it was queued, which preserves the original order of jobs.
    pub(super) sequence: u64,
    /// The VRRP instance that this queued change belongs to; `None` if it belongs to no instance.
    pub(super) owner: Option<InstanceId>,
    pub(super) work: Work,
}

/// The kernel change or notification that a queued job performs. Each `usize` counts the addresses or routes
/// that are already done.
#[derive(Debug)]
pub(super) enum Work {
    /// A queued change that is always executed in one batch.
    Single(Slice),
    /// Adds IP addresses, and sends their first gratuitous ARPs or NAs if those were queued directly afterwards.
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
    /// Returns the notification for notify scripts and FIFOs, if this queued job delivers one.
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
    /// Number of gratuitous ARPs or neighbour advertisements sent so far.
    pub(super) sent: usize,
    /// Number of added addresses whose gratuitous ARP or neighbour advertisement has already been looked up.
    pub(super) matched: usize,
}

impl FirstRound {
    /// Returns the index range of the gratuitous ARPs or NAs to send now that the first `done` of `addresses` are
    /// added. Announcements are in the order of the addresses, but some addresses have none.
    pub(super) fn next(&mut self, addresses: &[InterfaceAddress], done: usize) -> Range<usize> {
        let from = self.sent;
        for placed in addresses.get(self.matched..done).unwrap_or_default() {
            let is_next = |next: &Announcement| (next.interface, next.address) == placed.key();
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

/// A batch of queued kernel changes or notifications that is small enough to execute without delaying adverts.
#[derive(Debug, PartialEq)]
pub(super) enum Slice {
    /// Install firewall rules that drop packets to these addresses. The caller must hold back the VRRP instance's later
    /// changes until the rules are in place.
    Block(InstanceId, Arc<[InterfaceAddress]>),
    /// Remove the firewall rules that drop packets to these addresses.
    Unblock(InstanceId, Arc<[InterfaceAddress]>),
    /// Remove the firewall tables that a previous vrrpd process left and that are no longer used.
    SweepFirewall,
    /// Add the listed IP addresses whose indexes are in the range to their interfaces.
    Add(OwnerId, Arc<[InterfaceAddress]>, Range<usize>),
    /// Remove the listed IP addresses whose indexes are in the range from their interfaces.
    Remove(OwnerId, Arc<[InterfaceAddress]>, Range<usize>),
    /// Add the listed routes and rules whose indexes are in the range.
    AddRouting(OwnerId, Arc<[Routing]>, Range<usize>),
    /// Remove this range of the listed routes and rules, in reverse order. An entry may be left for a queued addition
    /// to replace.
    RemoveRouting(OwnerId, Arc<[Routing]>, Range<usize>),
    /// Send a gratuitous ARP or neighbour advertisement for each listed address whose index is in the range.
    Announce(Arc<[Announcement]>, Range<usize>),
    /// Send a duplicate address probe.
    Probe(AddressProbe),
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
        Self::Addresses(released.iter().map(InterfaceAddress::key).collect())
    }

    /// Cancels the parts of the queued `work` that would add or announce the addresses or routes being released.
    /// Returns whether any work is left.
    pub(super) fn cancel_in(&self, work: &mut Work) -> bool {
        match (self, work) {
            (Self::Addresses(released), Work::Add(addresses, done, first_round)) => {
                let announced = first_round.as_ref().map_or(*done, |first_round| first_round.matched);
                if !addresses[announced..].iter().any(|one| released.contains(&one.key())) {
                    return true;
                }
                let stays = |one: &&InterfaceAddress| !released.contains(&one.key());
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
