//! The queued address, route and notification jobs, their progress, and the batches (slices) in which they
//! are executed.

use std::ops::Range;
use std::sync::Arc;

use vrrpd_model::config::OwnInterface;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::{Announcement, InterfaceAddress, Notice, Routing};
use vrrpd_sys::kernel::Holder;

/// Number of gratuitous ARP or neighbour advertisement packets sent in one batch. Each takes a few µs.
pub(super) const ANNOUNCEMENTS_PER_SLICE: usize = 64;

/// One entry of the backlog.
#[derive(Debug)]
pub(super) struct Job {
    /// Sequence number, which gives the original position in the queue.
    pub(super) sequence: u64,
    /// The instance that the job belongs to; `None` for a global job.
    pub(super) owner: Option<InstanceId>,
    pub(super) work: Work,
}

/// What a job does. Each `usize` counts the items that are already done.
#[derive(Debug)]
pub(super) enum Work {
    Block(Arc<[InterfaceAddress]>),
    Unblock(Arc<[InterfaceAddress]>),
    SweepFirewall,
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
    RemoveInterface(Arc<OwnInterface>),
    Notify(Notice),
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
            let is_next = |next: &Announcement| {
                next.interface == placed.interface && next.address == placed.address.prefix.address()
            };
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
    Add(Holder, Arc<[InterfaceAddress]>, Range<usize>),
    /// Remove this range of the addresses.
    Remove(Holder, Arc<[InterfaceAddress]>, Range<usize>),
    /// Add this range of the routes and rules.
    AddRouting(Holder, Arc<[Routing]>, Range<usize>),
    /// Remove this range of the routes and rules, in reverse order. A queued addition may replace one of them
    /// instead.
    RemoveRouting(Holder, Arc<[Routing]>, Range<usize>),
    /// Send one gratuitous ARP or neighbour advertisement for each address in the range.
    Announce(Arc<[Announcement]>, Range<usize>),
    /// Remove a VMAC or ipvlan interface whose addresses have been removed.
    RemoveInterface(Arc<OwnInterface>),
    /// Run the notify scripts of a state change whose address changes are complete.
    Notify(InstanceId, Notice),
}

/// Converts a job that is never split into a single batch of work. Returns `None` for other jobs.
pub(super) fn single_slice(id: Option<InstanceId>, work: Work) -> Option<Slice> {
    match work {
        Work::Block(addresses) => id.map(|id| Slice::Block(id, addresses)),
        Work::Unblock(addresses) => id.map(|id| Slice::Unblock(id, addresses)),
        Work::Notify(notice) => id.map(|id| Slice::Notify(id, notice)),
        Work::SweepFirewall => Some(Slice::SweepFirewall),
        Work::RemoveInterface(own) => Some(Slice::RemoveInterface(own)),
        Work::Add(..)
        | Work::Remove(..)
        | Work::AddRouting(..)
        | Work::RemoveRouting(..)
        | Work::Announce { .. } => None,
    }
}
