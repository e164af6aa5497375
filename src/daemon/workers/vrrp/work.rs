//! What an instance orders of addresses, routes and rules, how far that has come, and the parts in which it is done.

use std::ops::Range;
use std::sync::Arc;

use vrrpd_model::config::OwnInterface;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::vrrp::{Announcement, InterfaceAddress, Notice, Routing};
use vrrpd_sys::kernel::Holder;

/// Announcements in a slice: a few µs each.
pub(super) const ANNOUNCEMENTS: usize = 64;

/// What is to be done.
#[derive(Debug)]
pub(in crate::daemon) struct Order {
    /// Its place among all that were ever given.
    pub(in crate::daemon) number: u64,
    /// For whom; `None` for what concerns all.
    pub(in crate::daemon) of: Option<InstanceId>,
    pub(in crate::daemon) work: Work,
}

/// An order and how far it has come.
#[derive(Debug)]
pub(in crate::daemon) enum Work {
    Block(Arc<[InterfaceAddress]>),
    Unblock(Arc<[InterfaceAddress]>),
    SweepFirewall,
    /// With the first round of announcements, if nothing comes between.
    Add(Arc<[InterfaceAddress]>, usize, Option<News>),
    Remove(Arc<[InterfaceAddress]>, usize),
    AddRouting(Arc<[Routing]>, usize),
    /// Counts from the last one.
    RemoveRouting(Arc<[Routing]>, usize),
    Announce {
        addresses: Arc<[Announcement]>,
        rounds: u32,
        done: usize,
    },
    RemoveInterface(Arc<OwnInterface>),
    Notify(Notice),
}

/// A round of announcements that keeps step with the addresses.
#[derive(Debug)]
pub(in crate::daemon) struct News {
    pub(in crate::daemon) of: Arc<[Announcement]>,
    /// How many of them have been made.
    pub(in crate::daemon) told: usize,
    /// How many of the addresses have been looked at.
    pub(in crate::daemon) seen: usize,
}

impl News {
    /// The announcements of the addresses up to `done` that have not been made. Both lists have the same order; not every
    /// address can be announced.
    pub(super) fn next(&mut self, addresses: &[InterfaceAddress], done: usize) -> Range<usize> {
        let from = self.told;
        for placed in addresses.get(self.seen..done).unwrap_or_default() {
            let is_next = |next: &Announcement| {
                next.interface == placed.interface && next.address == placed.address.prefix.address()
            };
            self.told += usize::from(self.of.get(self.told).is_some_and(is_next));
        }
        self.seen = done;
        if done >= addresses.len() {
            self.told = self.of.len().min(from + ANNOUNCEMENTS);
        }
        from..self.told
    }

    pub(super) fn is_told(&self) -> bool {
        self.told >= self.of.len()
    }
}

/// A part of an order, small enough to be done at once.
#[derive(Debug, PartialEq)]
pub(in crate::daemon) enum Slice {
    /// Block packets to these, and tell [`Backlog::hold_up`].
    Block(InstanceId, Arc<[InterfaceAddress]>),
    /// Take that back.
    Unblock(InstanceId, Arc<[InterfaceAddress]>),
    /// Look for firewall tables that nobody wants.
    SweepFirewall,
    /// Add these.
    Add(Holder, Arc<[InterfaceAddress]>, Range<usize>),
    /// Remove these.
    Remove(Holder, Arc<[InterfaceAddress]>, Range<usize>),
    /// Put these in place.
    AddRouting(Holder, Arc<[Routing]>, Range<usize>),
    /// Take these away, the last first; [`Backlog::routing_to_come`] has what may take their place.
    RemoveRouting(Holder, Arc<[Routing]>, Range<usize>),
    /// Announce each of these once.
    Announce(Arc<[Announcement]>, Range<usize>),
    /// Remove it; the addresses on it are gone.
    RemoveInterface(Arc<OwnInterface>),
    /// Tell the hooks, whose addresses are in place now.
    Notify(InstanceId, Notice),
}

/// Work that has no parts.
pub(super) fn whole(id: Option<InstanceId>, work: Work) -> Option<Slice> {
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
