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
    fifo: VecDeque<Address>,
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
        for queue in std::mem::take(&mut self.queues).into_values() {
            for address in &queue.fifo {
                if let Some(waiting) = queue.waiting.get(address) {
                    let announcement = announcement(*address, *waiting);
                    self.announce(now, address.0, Arc::new([announcement]), waiting.rounds, interfaces, out);
                }
            }
        }
    }

    /// Returns when the next queued VIP announcement may be sent; `None` if none is queued.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.queues.values().filter(|queue| !queue.fifo.is_empty()).map(|queue| queue.free_at).min()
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
            return out.push(action(addresses, repeat));
        }
        // Addresses without a rate limit, and rate-limited ones whose first announcement may be sent now.
        let (mut unlimited, mut first) = (Vec::new(), Vec::new());
        for announcement in addresses.iter() {
            match self.queue_for(now, announcement, interfaces) {
                None => unlimited.push(*announcement),
                Some(queue) if queue.fifo.is_empty() && queue.free_at <= now => {
                    queue.free_at = now + queue.gap;
                    first.push(*announcement);
                }
                Some(queue) => queue.add(id, announcement, repeat),
            }
        }
        // Queued last, so that every other address is announced once before this one is repeated.
        for announcement in first.iter().filter(|_| repeat > 1) {
            if let Some(queue) = self.queue_for(now, announcement, interfaces) {
                queue.add(id, announcement, repeat - 1);
            }
        }
        out.extend((!first.is_empty()).then(|| action(first.into(), 1)));
        out.extend((!unlimited.is_empty()).then(|| action(unlimited.into(), repeat)));
    }

    /// Emits the queued gratuitous ARP and neighbour advertisements that are due. Those of a stalled master
    /// are dropped, because that master announces all its VIPs again when it resumes.
    pub(super) fn due(
        &mut self,
        now: Instant,
        may_announce: impl Fn(InstanceId) -> bool,
        out: &mut Vec<Action>,
    ) {
        for queue in self.queues.values_mut().filter(|queue| queue.free_at <= now) {
            queue.forget(|(id, ..)| !may_announce(*id));
            if let Some((address, waiting)) = queue.next() {
                queue.free_at = now + queue.gap;
                let addresses = Arc::new([announcement(address, waiting)]);
                out.push(Action::Vrrp(address.0, vrrp::Action::Announce { addresses, repeat: 1 }));
            }
        }
        self.queues.retain(|_, queue| !queue.fifo.is_empty() || queue.free_at > now);
    }

    /// Drops the queued announcements for VIPs that the instance has removed.
    pub(super) fn forget(&mut self, id: InstanceId, gone: &[InterfaceAddress]) {
        if self.queues.is_empty() {
            return;
        }
        let gone: HashSet<_> = gone.iter().map(InterfaceAddress::key).collect();
        for queue in self.queues.values_mut() {
            queue.forget(|&(owner, interface, address)| owner == id && gone.contains(&(interface, address)));
        }
    }

    /// Drops the queued announcements for a deleted interface.
    pub(super) fn forget_interface(&mut self, gone: IfIndex) {
        for queue in self.queues.values_mut() {
            queue.forget(|(_, interface, _)| *interface == gone);
        }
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
        let links = [link, parent.and_then(|parent| interfaces.by_index(parent))];
        let is_listed =
            |group: &GarpGroup| links.iter().flatten().any(|link| group.interfaces.contains(&link.name));
        let (scope, gaps) = match self.limits.groups.iter().position(is_listed) {
            Some(group) => (Scope::Group(group), self.limits.groups[group].gaps),
            None => (Scope::Interface(parent.unwrap_or(announcement.interface)), self.limits.alone),
        };
        let (family, gap) = match announcement.address {
            IpAddr::V4(_) => (Family::V4, gaps.arp),
            IpAddr::V6(_) => (Family::V6, gaps.na),
        };

        (!gap.is_zero()).then(|| self.queues.entry((family, scope)).or_insert_with(|| Queue::new(gap, now)))
    }
}

impl Queue {
    fn new(gap: Duration, free_at: Instant) -> Self {
        Self { gap, free_at, fifo: VecDeque::new(), waiting: HashMap::new() }
    }

    /// Queues `rounds` announcements of an address. If it is already queued, it keeps its position and the
    /// larger count applies.
    fn add(&mut self, id: InstanceId, announcement: &Announcement, rounds: u32) {
        let Announcement { interface, mac, address } = *announcement;
        let address = (id, interface, address);
        let waiting = self.waiting.entry(address).or_insert_with(|| {
            self.fifo.push_back(address);
            Waiting { mac, rounds }
        });
        *waiting = Waiting { mac, rounds: waiting.rounds.max(rounds) };
    }

    /// Takes the next address to announce from the queue. It is queued again if it has announcements left.
    fn next(&mut self) -> Option<(Address, Waiting)> {
        let address = self.fifo.pop_front()?;
        let waiting = self.waiting.get_mut(&address)?;
        waiting.rounds = waiting.rounds.saturating_sub(1);
        let left = *waiting;
        if left.rounds > 0 {
            self.fifo.push_back(address);
        } else {
            self.waiting.remove(&address);
        }
        Some((address, left))
    }

    fn forget(&mut self, gone: impl Fn(&Address) -> bool) {
        let before = self.waiting.len();
        self.waiting.retain(|address, _| !gone(address));
        if self.waiting.len() < before {
            self.fifo.retain(|address| self.waiting.contains_key(address));
        }
    }
}

fn announcement((_, interface, address): Address, waiting: Waiting) -> Announcement {
    Announcement { interface, mac: waiting.mac, address }
}

#[cfg(test)]
mod tests;
