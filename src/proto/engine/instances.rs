//! The instances of this node with their timers and receive sockets.

use std::cmp::Reverse;
use std::ops;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use vrrpd_model::config::{Authentication, InstanceKey, Transport, VrrpInstance};
use vrrpd_model::units::{Instant, Vrid};

use super::action::{Action, Listen, ListenTo};
use super::former_names::FormerNames;
use super::index::Index;
use super::instance_ref::InstanceRef;
use super::schedule::Schedule;
use crate::packet::Datagram;
use crate::track::Interfaces;
use crate::vrrp::{Instance, InstanceId, Path, Slot, State};

/// Maximum number of adverts sent in one wake-up by instances that became MASTER together. Batching saves wake-ups. But
/// a batch of thousands would delay its last advert, and no packet would be read meanwhile.
const ADVERT_BATCH: usize = 64;

/// Delay before another attempt to open a receive socket.
const LISTEN_RETRY: Duration = Duration::from_secs(1);

/// All VRRP instances in configuration order, with their timers and receive sockets.
#[derive(Debug, Default)]
pub(super) struct Instances {
    list: Vec<Entry>,
    timers: Schedule,
    /// The number of instances that use each open receive socket.
    listeners: FxHashMap<Listen, usize>,
    next_id: u32,
    former: FormerNames,
    /// Whether a state or a receive socket has changed since [`Self::take_changed`].
    has_changed: bool,
}

/// An instance and the engine's bookkeeping for it.
#[derive(Debug)]
struct Entry {
    id: InstanceId,
    instance: Instance,
    /// When the instance entered its state.
    since: Instant,
    listen: Option<Listen>,
    /// When to retry a receive socket that could not be opened.
    listen_retry_at: Option<Instant>,
    pending: Option<PendingChange>,
}

/// The change that a reload in progress has not applied to an instance yet. Until the change is applied, the
/// instance's priority and faults are not recomputed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PendingChange {
    Start,
    Reconfigure,
}

/// The instance that a received packet is for.
pub(super) enum Recipient {
    Slot(Slot),
    /// The packet is ignored, because its instance listens on another socket and receives a copy there.
    OtherSocket,
    None,
}

/// How well a unicast packet matches an instance, in ascending order. The best match receives the packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    /// The weakest match between a unicast packet and an instance: it is neither from a configured peer nor to the
    /// instance's source address, but its sender is on-link. The sender may be a peer that uses another address.
    /// Accepting the packet adds no risk, because any on-link host could also send to the instance's source address.
    Neighbour,
    /// The packet came from a configured peer, but is not addressed to the instance's source address.
    Peer,
    /// The packet is addressed to the instance's source address, but did not come from a configured peer.
    ToSource,
    /// The packet came from a configured peer, and is addressed to the instance's source address.
    PeerToSource,
}

/// An instance that a reload has removed, with the receive socket that it still uses.
pub(super) type Removed = (InstanceId, Instance, Option<Listen>);

impl Entry {
    #[inline]
    fn deadline(&self) -> Option<Instant> {
        let Self { instance, listen_retry_at, .. } = self;
        Instant::earliest(&[instance.deadline(), instance.conflict_deadline(), *listen_retry_at])
    }
}

impl Instances {
    pub(super) fn len(&self) -> usize {
        self.list.len()
    }

    pub(super) fn slots(&self) -> impl Iterator<Item = Slot> + Clone + use<> {
        Slot::all(self.len())
    }

    pub(super) fn id(&self, slot: Slot) -> InstanceId {
        self.list[slot].id
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = InstanceId> {
        self.list.iter().map(|entry| entry.id)
    }

    /// Returns the slots of the instances with the given IDs, in ascending order. Instances that a reload
    /// has removed are skipped.
    pub(super) fn slots_of(&self, ids: &[InstanceId]) -> Vec<Slot> {
        self.slots().filter(|slot| ids.contains(&self.id(*slot))).collect()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Instance> {
        self.list.iter().map(|entry| &entry.instance)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Instance> {
        self.list.iter_mut().map(|entry| &mut entry.instance)
    }

    /// Returns when the instance entered its state.
    pub(super) fn since(&self, slot: Slot) -> Instant {
        self.list[slot].since
    }

    pub(super) fn record_transition(&mut self, slot: Slot, now: Instant) {
        self.list[slot].since = now;
        self.has_changed = true;
    }

    /// Returns whether an instance has changed its state or its receive socket, or been removed, since the last call.
    pub(super) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
    }

    pub(super) fn pending(&self, slot: Slot) -> Option<PendingChange> {
        self.list[slot].pending
    }

    pub(super) fn clear_pending(&mut self, slot: Slot) {
        self.list[slot].pending = None;
    }

    /// Returns the ID for a new instance or sync group: that of a removed one with this name, or else an unused one.
    pub(super) fn new_id(&mut self, name: &str) -> InstanceId {
        self.former.take_id(name).unwrap_or_else(|| {
            self.next_id += 1;
            InstanceId(self.next_id - 1)
        })
    }

    /// Keeps the ID of a removed sync group for [`Self::new_id`].
    pub(super) fn release_id(&mut self, name: &str, id: InstanceId) {
        self.former.record_id(name, id);
    }

    /// Reorders the instances to match the configuration `wanted`, creates new instances, and returns those
    /// that are no longer configured.
    ///
    /// The list is sorted in place, because a second list would take megabytes.
    pub(super) fn configure(
        &mut self,
        now: Instant,
        wanted: &[Arc<VrrpInstance>],
        create: impl Fn(Arc<VrrpInstance>) -> Instance,
    ) -> Vec<Removed> {
        let has_same_key = |(entry, settings): &(&Entry, &Arc<VrrpInstance>)| {
            let before = entry.instance.settings();
            Arc::ptr_eq(before, settings) || before.key() == settings.key()
        };
        let unmoved = self.list.iter().zip(wanted).take_while(has_same_key).count();
        // Reversed, so that `pop` returns the first of several instances with one key.
        let mut by_key: FxHashMap<InstanceKey, Vec<usize>> = FxHashMap::default();
        for (index, entry) in self.list.iter().enumerate().skip(unmoved).rev() {
            by_key.entry(entry.instance.settings().key()).or_default().push(index);
        }
        self.list.reserve_exact(wanted.len().saturating_sub(self.list.len()));
        let mut slots = FxHashMap::default();
        for (slot, settings) in wanted.iter().enumerate().skip(unmoved) {
            let index = by_key.get_mut(&settings.key()).and_then(Vec::pop).unwrap_or_else(|| {
                let (id, instance) = (self.new_id(&settings.name), create(settings.clone()));
                let pending = Some(PendingChange::Start);
                self.list.push(Entry {
                    id,
                    instance,
                    since: now,
                    listen: None,
                    listen_retry_at: None,
                    pending,
                });
                self.list.len() - 1
            });
            slots.insert(self.list[index].id, slot);
        }
        self.list[unmoved..].sort_by_cached_key(|entry| slots.get(&entry.id).copied().unwrap_or(usize::MAX));
        let removed = self.list.split_off(wanted.len());
        self.list.shrink_to_fit();
        self.has_changed |= !removed.is_empty();
        self.former.limit();
        self.pass_on_ids(&removed);
        for (entry, settings) in self.list.iter_mut().zip(wanted) {
            let before = entry.instance.settings();
            if !Arc::ptr_eq(before, settings) && before != settings {
                entry.pending = Some(PendingChange::Reconfigure);
            }
        }
        self.correct_reused_names(wanted, &removed);
        self.timers = Schedule::new(self.list.iter().map(Entry::deadline));
        removed.into_iter().map(|entry| (entry.id, entry.instance, entry.listen)).collect()
    }

    /// Gives each instance that a reload recreates the ID of the one that it replaces.
    fn pass_on_ids(&mut self, removed: &[Entry]) {
        if removed.is_empty() {
            return;
        }
        let mut added: Vec<_> =
            self.list.iter_mut().filter(|entry| entry.pending == Some(PendingChange::Start)).collect();
        let old: Vec<_> = removed.iter().map(|entry| InstanceRef::of(entry.instance.settings())).collect();
        let new: Vec<_> = added.iter().map(|entry| InstanceRef::of(entry.instance.settings())).collect();
        for (entry, successor) in removed.iter().zip(InstanceRef::successors(&old, &new)) {
            match successor {
                Some(index) => added[index].id = entry.id,
                None => self.former.record_id(&entry.instance.settings().name, entry.id),
            }
        }
    }

    /// Makes a renamed instance notify its state if another state was last notified under its new name.
    fn correct_reused_names(&mut self, wanted: &[Arc<VrrpInstance>], removed: &[Entry]) {
        let changed = self.list.iter_mut().zip(wanted).filter(|(entry, _)| entry.pending.is_some());
        let renamed: Vec<_> =
            changed.filter(|(entry, new)| entry.instance.settings().name != new.name).collect();
        for entry in removed {
            self.former.record_state(&entry.instance.settings().name, State::Init);
        }
        for (Entry { instance, .. }, _) in &renamed {
            self.former.record_state(&instance.settings().name, instance.notifier().notified_state());
        }
        for (entry, new) in renamed {
            let notified = entry.instance.notifier().notified_state();
            if self.former.take_state(&new.name).is_some_and(|state| state != notified) {
                entry.instance.renotify();
            }
        }
    }

    /// Returns the earliest deadline of any instance.
    #[inline]
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.timers.first().map(|(_, at)| at)
    }

    /// Returns the [`crate::vrrp::Election::pause_check`] of the instance with the earliest timer.
    pub(super) fn pause_check(&self) -> Option<Instant> {
        self.timers.first().and_then(|(index, _)| self[Slot::new(index)].election().pause_check())
    }

    /// Returns the instance with the earliest timer, if that timer has expired.
    #[inline]
    pub(super) fn due(&self, now: Instant) -> Option<Slot> {
        self.timers.due(now).map(Slot::new)
    }

    #[inline]
    pub(super) fn reschedule(&mut self, slot: Slot) {
        self.timers.set(slot.index(), self.list[slot].deadline());
    }

    /// The fast path for timers: sends the periodic adverts that are due. Returns `false` if anything else is due.
    #[inline]
    pub(super) fn advertise_fast(&mut self, now: Instant, out: &mut Vec<Action>) -> bool {
        while let Some(slot) = self.due(now) {
            let Entry { id, instance, listen_retry_at: None, .. } = &mut self.list[slot] else {
                return false;
            };
            let batches = self.timers.batches_behind_first(ADVERT_BATCH);
            let emit = |action| out.push(Action::Vrrp(*id, action));
            let Some(next) = instance.advertise_fast(now, batches, emit) else { return false };
            self.timers.set(slot.index(), Some(next));
        }
        true
    }

    /// Finds the instance for a packet that arrived on the socket `listen`.
    pub(super) fn recipient(
        &self,
        listen: Listen,
        vrid: Vrid,
        datagram: &Datagram<'_>,
        index: &Index,
        interfaces: &Interfaces,
    ) -> Recipient {
        let slots = index.with_vrid(vrid).iter().copied();
        let uses_socket = |slot: &Slot| self.list[*slot].listen == Some(listen);
        if let ListenTo::Group(_) = listen.to {
            return slots.into_iter().find(uses_socket).map_or(Recipient::None, Recipient::Slot);
        }
        if datagram.destination.is_multicast() {
            return Recipient::OtherSocket;
        }
        // Instances may share a VRID, and a socket for all interfaces also receives the packets of a socket
        // bound to one interface.
        let is_similar = |other: Listen| Listen { interface: listen.interface, ..other } == listen;
        let candidates = slots.filter(|slot| self.list[*slot].listen.is_some_and(is_similar));
        let matches = candidates.filter_map(|slot| {
            let quality = unicast_match(&self[slot], datagram, index, interfaces)?;
            Some((quality, uses_socket(&slot), Reverse(slot)))
        });
        match matches.max() {
            Some((_, true, Reverse(slot))) => Recipient::Slot(slot),
            Some((_, false, _)) => Recipient::OtherSocket,
            None => Recipient::None,
        }
    }

    /// Returns the receive socket that the instance uses.
    pub(super) fn socket(&self, slot: Slot) -> Option<Listen> {
        self.list[slot].listen
    }

    /// Identifies the receive socket that an instance needs on the interface in `path`.
    pub(super) fn socket_for(&self, slot: Slot, path: &Path) -> Listen {
        let settings = self[slot].settings();
        let to = match settings.transport {
            Transport::Multicast { group } => ListenTo::Group(group),
            Transport::Unicast(_) => ListenTo::Unicast,
        };
        let uses_ah = matches!(settings.authentication, Authentication::Ah(_));
        Listen { family: settings.family, uses_ah, interface: path.interface, to }
    }

    /// Returns when to retry the instance's receive socket, or `None` if it has not failed.
    pub(super) fn socket_retry_at(&self, slot: Slot) -> Option<Instant> {
        self.list[slot].listen_retry_at
    }

    /// Detaches the instance from its failed receive socket, and schedules the next attempt to open it.
    pub(super) fn schedule_socket_retry(&mut self, slot: Slot, now: Instant) {
        self.list[slot].listen = None;
        self.list[slot].listen_retry_at = Some(now + LISTEN_RETRY);
    }

    pub(super) fn cancel_socket_retry(&mut self, slot: Slot) {
        self.list[slot].listen_retry_at = None;
    }

    /// Records that a socket is open, so that the next instance to need it does not open it again.
    pub(super) fn record_open_socket(&mut self, listen: Listen) {
        self.listeners.entry(listen).or_insert(0);
    }

    pub(super) fn record_failed_socket(&mut self, listen: Listen) {
        self.listeners.remove(&listen);
    }

    /// Moves an instance to the receive socket for the interface in `path`. A socket stays open while any instance uses
    /// it.
    pub(super) fn update_socket(&mut self, slot: Slot, path: Option<&Path>, out: &mut Vec<Action>) {
        let wanted =
            path.filter(|_| self.socket_retry_at(slot).is_none()).map(|path| self.socket_for(slot, path));
        let before = std::mem::replace(&mut self.list[slot].listen, wanted);
        if before == wanted {
            return;
        }
        self.has_changed = true;
        if let Some(listen) = wanted {
            let users = self.listeners.entry(listen).or_insert_with(|| {
                out.push(Action::Listen(listen));
                0
            });
            *users += 1;
        }
        self.release_socket(before, out);
        self.resize_receive_buffer(slot, out);
    }

    /// Sets the buffer size of the instance's receive socket to the sum of the sizes configured by the
    /// instances that share it.
    pub(super) fn resize_receive_buffer(&self, slot: Slot, out: &mut Vec<Action>) {
        let size = |entry: &Entry| entry.instance.settings().receive_buffer;
        if let (Some(listen), Some(_)) = (self.socket(slot), size(&self.list[slot])) {
            let users = self.list.iter().filter(|entry| entry.listen == Some(listen));
            out.push(Action::ReceiveBuffer(listen, users.filter_map(size).fold(0, u32::saturating_add)));
        }
    }

    /// Gives up one instance's use of a receive socket, and closes the socket if no other instance uses it.
    pub(super) fn release_socket(&mut self, listen: Option<Listen>, out: &mut Vec<Action>) {
        if let Some(listen) = listen
            && let Some(users) = self.listeners.get_mut(&listen)
        {
            *users -= 1;
            self.close_if_unused(listen, out);
        }
    }

    pub(super) fn close_if_unused(&mut self, listen: Listen, out: &mut Vec<Action>) {
        if self.listeners.get(&listen) == Some(&0) {
            self.listeners.remove(&listen);
            out.push(Action::Unlisten(listen));
        }
    }
}

impl ops::Index<Slot> for Instances {
    type Output = Instance;

    #[inline]
    fn index(&self, slot: Slot) -> &Instance {
        &self.list[slot].instance
    }
}

/// Mutable access to an instance by slot. Call [`Instances::reschedule`] afterwards if its deadline may have changed.
impl ops::IndexMut<Slot> for Instances {
    #[inline]
    fn index_mut(&mut self, slot: Slot) -> &mut Instance {
        &mut self.list[slot].instance
    }
}

/// Returns how well a packet matches a unicast instance, or `None` if the instance must not receive it.
fn unicast_match(
    instance: &Instance,
    datagram: &Datagram<'_>,
    index: &Index,
    interfaces: &Interfaces,
) -> Option<Match> {
    let Transport::Unicast(unicast) = &instance.settings().transport else { return None };
    let is_peer = unicast.peers.iter().any(|peer| peer.address == datagram.source);
    if instance.election().source() == Some(datagram.destination) {
        return Some(if is_peer { Match::PeerToSource } else { Match::ToSource });
    }
    if index.is_vip(datagram.destination) || interfaces.holding(datagram.source).is_some() {
        None
    } else if is_peer {
        Some(Match::Peer)
    } else {
        (!unicast.check_source && datagram.is_from_the_link()).then_some(Match::Neighbour)
    }
}
