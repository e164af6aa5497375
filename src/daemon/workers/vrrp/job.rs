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

use super::drains::DrainStep;

/// Number of addresses, routes or rules that are added or removed in one batch. Each takes about 0.1 ms.
pub(super) const CHANGES_PER_SLICE: usize = 16;
/// Number of gratuitous ARP or neighbour advertisement packets sent in one batch. Each takes a few µs.
const ANNOUNCEMENTS_PER_SLICE: usize = 64;

/// One queued address, route, firewall or notification change of the VRRP process.
#[derive(Debug)]
pub(super) struct Job {
    /// The number that this job got when it was queued, which preserves the original order of jobs.
    pub(super) sequence: u64,
    /// The VRRP instance that this queued change belongs to; `None` if it belongs to no instance.
    pub(super) owner: Option<InstanceId>,
    pub(super) work: Work,
}

/// The kernel change or notification that a queued job performs.
#[derive(Debug)]
pub(super) enum Work {
    /// A queued change that is always executed in one batch.
    Single(Slice),
    /// Adds IP addresses, and sends their first gratuitous ARPs or NAs if those were queued directly afterwards.
    Add {
        addresses: Batches<InterfaceAddress>,
        first_round: Option<FirstRound>,
    },
    Remove(Batches<InterfaceAddress>),
    AddRouting(Batches<Routing>),
    /// Removes routes and rules in reverse order.
    RemoveRouting(Batches<Routing>),
    Announce {
        addresses: Batches<Announcement>,
        rounds: u32,
    },
}

/// A list that is processed in batches.
#[derive(Debug)]
pub(super) struct Batches<T> {
    items: Arc<[T]>,
    /// Number of items that have been processed.
    done: usize,
}

impl<T: Clone> Batches<T> {
    pub(super) fn new(items: Arc<[T]>) -> Self {
        Self { items, done: 0 }
    }

    pub(super) fn items(&self) -> &[T] {
        &self.items
    }

    /// Returns the indexes of the next batch of at most `max` items, and counts them as processed.
    fn advance(&mut self, max: usize) -> Range<usize> {
        let from = self.done;
        self.done = self.items.len().min(from + max);
        from..self.done
    }

    fn is_finished(&self) -> bool {
        self.done >= self.items.len()
    }

    /// Keeps only the items for which `stays` returns true. It is called once for each index and item, in order.
    fn retain(&mut self, mut stays: impl FnMut(usize, &T) -> bool) {
        let mut kept = Vec::new();
        let mut done = 0;
        for (index, item) in self.items.iter().enumerate() {
            if stays(index, item) {
                kept.push(item);
                if index < self.done {
                    done += 1;
                }
            }
        }

        if kept.len() < self.items.len() {
            self.items = kept.into_iter().cloned().collect();
            self.done = done;
        }
    }
}

/// The next slice of a job.
pub(super) struct Step {
    pub(super) slice: Slice,
    /// Whether the slice completes the job.
    pub(super) is_last: bool,
}

impl Work {
    pub(super) fn addition(addresses: Arc<[InterfaceAddress]>) -> Self {
        Self::Add { addresses: Batches::new(addresses), first_round: None }
    }

    /// Takes the next slice of a job of `owner`. Returns `None` for [`Self::Single`], which is not divided.
    pub(super) fn step_if_batched(&mut self, owner: OwnerId) -> Option<Step> {
        let step = match self {
            Self::Single(_) => return None,
            Self::Add { addresses, first_round } => {
                let slice = announce_or_add(owner, addresses, first_round.as_mut());
                let is_announced = first_round.as_ref().is_none_or(FirstRound::is_complete);
                Step { slice, is_last: addresses.is_finished() && is_announced }
            }
            Self::Remove(addresses) => {
                let range = addresses.advance(CHANGES_PER_SLICE);
                let slice = Slice::Remove(owner, addresses.items.clone(), range);
                Step { slice, is_last: addresses.is_finished() }
            }
            Self::AddRouting(routing) => {
                let range = routing.advance(CHANGES_PER_SLICE);
                let slice = Slice::AddRouting(owner, routing.items.clone(), range);
                Step { slice, is_last: routing.is_finished() }
            }
            Self::RemoveRouting(routing) => {
                let range = routing.advance(CHANGES_PER_SLICE);
                let from_the_end = routing.items.len() - range.end..routing.items.len() - range.start;
                let slice = Slice::RemoveRouting(owner, routing.items.clone(), from_the_end);
                Step { slice, is_last: routing.is_finished() }
            }
            Self::Announce { addresses, rounds } => {
                let range = addresses.advance(ANNOUNCEMENTS_PER_SLICE);
                let is_round_over = addresses.is_finished();
                if is_round_over {
                    *rounds = rounds.saturating_sub(1);
                    addresses.done = 0;
                }
                let slice = Slice::Announce(addresses.items.clone(), range);
                Step { slice, is_last: is_round_over && *rounds == 0 }
            }
        };
        Some(step)
    }

    /// Returns the notification for notify scripts and FIFOs, if this queued job delivers one.
    pub(super) fn notice(&self) -> Option<&Notice> {
        if let Self::Single(Slice::Notify(_, notice)) = self { Some(notice) } else { None }
    }

    pub(super) fn is_group_notice(&self) -> bool {
        self.notice().is_some_and(|notice| notice.subject == Subject::Group)
    }
}

/// Returns the announcements that are due for the addresses added so far, or else the next addresses to add.
fn announce_or_add(
    owner: OwnerId,
    addresses: &mut Batches<InterfaceAddress>,
    first_round: Option<&mut FirstRound>,
) -> Slice {
    if let Some(round) = first_round {
        let due = round.next(&addresses.items, addresses.done);
        if !due.is_empty() {
            return Slice::Announce(round.announcements.clone(), due);
        }
    }

    let range = addresses.advance(CHANGES_PER_SLICE);
    Slice::Add(owner, addresses.items.clone(), range)
}

/// The first round of gratuitous ARPs or neighbour advertisements, which is sent in batches as the addresses
/// are added.
#[derive(Debug)]
pub(super) struct FirstRound {
    announcements: Arc<[Announcement]>,
    /// Number of gratuitous ARPs or neighbour advertisements sent so far.
    sent: usize,
    /// Number of added addresses whose gratuitous ARP or neighbour advertisement has already been looked up.
    matched: usize,
}

impl FirstRound {
    pub(super) fn new(announcements: Arc<[Announcement]>) -> Self {
        Self { announcements, sent: 0, matched: 0 }
    }

    /// Returns the index range of the gratuitous ARPs or NAs to send now that the first `done` of `addresses` are
    /// added. Announcements are in the order of the addresses, but some addresses have none.
    fn next(&mut self, addresses: &[InterfaceAddress], done: usize) -> Range<usize> {
        let from = self.sent;
        for placed in addresses.get(self.matched..done).unwrap_or_default() {
            if let Some(next) = self.announcements.get(self.sent)
                && key_of(next) == placed.key()
            {
                self.sent += 1;
            }
        }
        self.matched = done;
        if done >= addresses.len() {
            self.sent = self.announcements.len().min(from + ANNOUNCEMENTS_PER_SLICE);
        }
        from..self.sent
    }

    fn is_complete(&self) -> bool {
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
    /// Install firewall rules that drop the refusals of connections to these addresses. Nothing waits for them.
    DropRefusals(InstanceId, Arc<[InterfaceAddress]>),
    StopDroppingRefusals(InstanceId),
    /// A step of `drain_connections`.
    Drain(InstanceId, DrainStep),
    /// Remove the firewall tables that a previous vrrpd process left and that are no longer used.
    SweepFirewall,
    /// Remove the addresses, routes and rules of the drains that this process does not continue.
    SweepDrains,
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
    /// Run the notify scripts of an event, after the address changes that precede it.
    Notify(InstanceId, Notice),
}

/// Identifies an address on an interface; see [`InterfaceAddress::key`].
type AddressKey = (IfIndex, IpAddr);

fn key_of(announcement: &Announcement) -> AddressKey {
    (announcement.interface, announcement.address)
}

/// The addresses, or the routes and rules, that an instance is releasing.
pub(super) enum Released<'a> {
    Addresses(HashSet<AddressKey>),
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
            (Self::Addresses(released), Work::Add { addresses, first_round }) => {
                cancel_additions(released, addresses, first_round.as_mut())
            }
            (Self::Addresses(released), Work::Announce { addresses, .. }) => {
                // `retain` allocates, and most queued announcements are for other addresses.
                if addresses.items.iter().any(|announcement| released.contains(&key_of(announcement))) {
                    addresses.retain(|_, announcement| !released.contains(&key_of(announcement)));
                }
                !addresses.items.is_empty()
            }
            (Self::Routing(released), Work::AddRouting(routing)) => {
                let mut released = released.iter().peekable();
                routing.retain(|_, entry| released.next_if_eq(&entry).is_none());
                !routing.items.is_empty()
            }
            _ => true,
        }
    }
}

/// Cancels the addition and the first announcement of the `released` addresses. Returns whether any work is left.
fn cancel_additions(
    released: &HashSet<AddressKey>,
    addresses: &mut Batches<InterfaceAddress>,
    first_round: Option<&mut FirstRound>,
) -> bool {
    let announced = match &first_round {
        Some(round) => round.matched,
        None => addresses.done,
    };
    if !addresses.items[announced..].iter().any(|address| released.contains(&address.key())) {
        return true;
    }

    addresses.retain(|index, address| index >= announced && !released.contains(&address.key()));
    if let Some(round) = first_round {
        let unsent = round.announcements[round.sent..].iter().copied();
        let remaining = unsent.filter(|announcement| !released.contains(&key_of(announcement)));
        *round = FirstRound::new(remaining.collect());
    }
    !addresses.items.is_empty()
}
