//! Rate limit for gratuitous ARP and neighbour advertisements (`vrrp_garp_interval`, `vrrp_gna_interval`,
//! `garp_group`).
//!
//! On a link with such an interval, one address is announced at a time and the others wait in a queue. An
//! address is queued once with its remaining rounds, and goes to the back of the queue after each round.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{AnnounceLimits, GarpGroup};
use vrrpd_model::units::{Family, IfIndex, Instant, MacAddr};

use super::{Action, InstanceId};
use crate::track::Interfaces;
use crate::vrrp::{self, Announcement, InterfaceAddress};

/// The queued announcements of all interfaces.
#[derive(Debug, Default)]
pub(super) struct Pacing {
    limits: AnnounceLimits,
    queues: BTreeMap<(Family, Scope), Queue>,
}

/// The interfaces that share one rate limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    /// A single interface.
    Interface(IfIndex),
    /// The interfaces of the `garp_group` with this index.
    Group(usize),
}

/// The queue of the announcements of one address family that share a rate limit.
#[derive(Debug)]
struct Queue {
    gap: Duration,
    /// The earliest time for the next announcement.
    free_at: Instant,
    order: VecDeque<Address>,
    waiting: HashMap<Address, Waiting>,
}

/// An address that an instance announces on an interface.
type Address = (InstanceId, IfIndex, IpAddr);

/// The remaining announcements of a queued address.
#[derive(Clone, Copy, Debug)]
struct Waiting {
    mac: MacAddr,
    rounds: u32,
}

impl Pacing {
    /// Applies new announcement intervals, also to the announcements that are already queued.
    pub(super) fn set(
        &mut self,
        now: Instant,
        limits: &AnnounceLimits,
        interfaces: &Interfaces,
        out: &mut Vec<Action>,
    ) {
        if self.limits == *limits {
            return;
        }
        self.limits = limits.clone();
        for row in std::mem::take(&mut self.queues).into_values() {
            for address in &row.order {
                if let Some(waiting) = row.waiting.get(address) {
                    let announcement = announcement(*address, *waiting);
                    self.announce(now, address.0, Arc::new([announcement]), waiting.rounds, interfaces, out);
                }
            }
        }
    }

    /// Returns when to call [`Self::due`]; `None` means never.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.queues.values().filter(|row| !row.order.is_empty()).map(|row| row.free_at).min()
    }

    /// Emits the announcements that the rate limit allows now, and queues the rest.
    pub(super) fn announce(
        &mut self,
        now: Instant,
        id: InstanceId,
        addresses: Arc<[Announcement]>,
        repeat: u32,
        interfaces: &Interfaces,
        out: &mut Vec<Action>,
    ) {
        let action = |addresses, repeat| Action::Vrrp(id, vrrp::Action::Announce { addresses, repeat });
        if self.limits.are_none() {
            out.push(action(addresses, repeat));
            return;
        }
        let mut bursts = Bursts::default();
        for announcement in addresses.iter() {
            match self.queue_for(now, announcement, interfaces) {
                None => bursts.free.push(*announcement),
                Some(row) if row.order.is_empty() && row.free_at <= now => {
                    row.free_at = now + row.gap;
                    bursts.first.push(*announcement);
                }
                Some(row) => row.add(id, announcement, repeat),
            }
        }
        // Queued last, so that every other address is announced once before this one is repeated.
        for announcement in bursts.first.iter().filter(|_| repeat > 1) {
            if let Some(row) = self.queue_for(now, announcement, interfaces) {
                row.add(id, announcement, repeat - 1);
            }
        }
        out.extend((!bursts.first.is_empty()).then(|| action(bursts.first.into(), 1)));
        out.extend((!bursts.free.is_empty()).then(|| action(bursts.free.into(), repeat)));
    }

    /// Emits the queued announcements that are due. Those of a stalled instance are dropped, because it
    /// announces everything again when it resumes.
    pub(super) fn due(
        &mut self,
        now: Instant,
        may_announce: impl Fn(InstanceId) -> bool,
        out: &mut Vec<Action>,
    ) {
        for row in self.queues.values_mut().filter(|row| row.free_at <= now) {
            row.forget(|(id, ..)| !may_announce(*id));
            if let Some((address, waiting)) = row.next() {
                row.free_at = now + row.gap;
                let addresses = Arc::new([announcement(address, waiting)]);
                out.push(Action::Vrrp(address.0, vrrp::Action::Announce { addresses, repeat: 1 }));
            }
        }
        self.queues.retain(|_, row| !row.order.is_empty() || row.free_at > now);
    }

    /// Drops the queued announcements for VIPs that the instance has removed.
    pub(super) fn forget(&mut self, id: InstanceId, gone: &[InterfaceAddress]) {
        if self.queues.is_empty() {
            return;
        }
        let gone: HashSet<Address> =
            gone.iter().map(|placed| (id, placed.interface, placed.address.prefix.address())).collect();
        self.queues.values_mut().for_each(|row| row.forget(|address| gone.contains(address)));
    }

    /// Drops the queued announcements for a deleted interface.
    pub(super) fn forget_interface(&mut self, gone: IfIndex) {
        self.queues.values_mut().for_each(|row| row.forget(|(_, interface, _)| *interface == gone));
    }

    /// Returns the queue for an announcement; `None` if it has no rate limit.
    fn queue_for(
        &mut self,
        now: Instant,
        announcement: &Announcement,
        interfaces: &Interfaces,
    ) -> Option<&mut Queue> {
        let link = interfaces.by_index(announcement.interface);
        // Packets from a VMAC use its parent's link.
        let parent = link.and_then(|link| link.stacking?.parent);
        let below = parent.and_then(|parent| interfaces.by_index(parent));
        let in_it = |group: &GarpGroup| {
            link.into_iter().chain(below).any(|link| group.interfaces.contains(&link.name))
        };
        let (shared, gaps) = match self.limits.groups.iter().position(in_it) {
            Some(group) => (Scope::Group(group), self.limits.groups[group].gaps),
            None => (Scope::Interface(parent.unwrap_or(announcement.interface)), self.limits.alone),
        };
        let (family, gap) = match announcement.address {
            IpAddr::V4(_) => (Family::V4, gaps.arp),
            IpAddr::V6(_) => (Family::V6, gaps.na),
        };

        (!gap.is_zero()).then(|| self.queues.entry((family, shared)).or_insert_with(|| Queue::new(gap, now)))
    }
}

/// The addresses of an announcement burst that need not wait in a queue.
#[derive(Default)]
struct Bursts {
    /// Rate-limited addresses whose first announcement may be sent now.
    first: Vec<Announcement>,
    /// Addresses without a rate limit.
    free: Vec<Announcement>,
}

impl Queue {
    fn new(gap: Duration, free_at: Instant) -> Self {
        Self { gap, free_at, order: VecDeque::new(), waiting: HashMap::new() }
    }

    /// Queues `rounds` announcements of an address. If it is already queued, it keeps its position and the
    /// larger count applies.
    fn add(&mut self, id: InstanceId, announcement: &Announcement, rounds: u32) {
        let Announcement { interface, mac, address } = *announcement;
        let address = (id, interface, address);
        match self.waiting.get_mut(&address) {
            Some(waiting) => *waiting = Waiting { mac, rounds: waiting.rounds.max(rounds) },
            None => {
                self.order.push_back(address);
                self.waiting.insert(address, Waiting { mac, rounds });
            }
        }
    }

    /// Takes the first queued address, and moves it to the back if it must be announced again.
    fn next(&mut self) -> Option<(Address, Waiting)> {
        let address = self.order.pop_front()?;
        let waiting = self.waiting.get_mut(&address)?;
        waiting.rounds = waiting.rounds.saturating_sub(1);
        let left = *waiting;
        if left.rounds > 0 {
            self.order.push_back(address);
        } else {
            self.waiting.remove(&address);
        }
        Some((address, left))
    }

    fn forget(&mut self, gone: impl Fn(&Address) -> bool) {
        let before = self.waiting.len();
        self.waiting.retain(|address, _| !gone(address));
        if self.waiting.len() < before {
            self.order.retain(|address| self.waiting.contains_key(address));
        }
    }
}

fn announcement((_, interface, address): Address, waiting: Waiting) -> Announcement {
    Announcement { interface, mac: waiting.mac, address }
}

#[cfg(test)]
#[path = "pacing_tests.rs"]
mod tests;
