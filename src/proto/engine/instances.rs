//! The instances of this node with their timers and receive sockets.

use std::cmp::Reverse;
use std::collections::BTreeSet;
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
pub(super) struct InstanceTable {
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

/// An instance that could receive a unicast packet. The greatest one does, comparing the fields in this order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    quality: Match,
    /// Whether the packet arrived on the instance's own socket.
    uses_socket: bool,
    slot: Reverse<Slot>,
}

/// An instance that a reload has removed, with the receive socket that it still uses.
#[derive(Debug)]
pub(super) struct Removed {
    pub(super) id: InstanceId,
    pub(super) instance: Instance,
    pub(super) listen: Option<Listen>,
}

impl Entry {
    fn new(now: Instant, id: InstanceId, instance: Instance) -> Self {
        let pending = Some(PendingChange::Start);
        Self { id, instance, since: now, listen: None, listen_retry_at: None, pending }
    }

    fn into_removed(self) -> Removed {
        Removed { id: self.id, instance: self.instance, listen: self.listen }
    }

    fn name(&self) -> &str {
        &self.instance.settings().name
    }

    fn has_key_of(&self, settings: &Arc<VrrpInstance>) -> bool {
        let own = self.instance.settings();
        Arc::ptr_eq(own, settings) || own.key() == settings.key()
    }

    fn has_settings(&self, settings: &Arc<VrrpInstance>) -> bool {
        let own = self.instance.settings();
        Arc::ptr_eq(own, settings) || own == settings
    }

    /// Whether the reload in progress, which applies `settings`, changes the instance's name.
    fn is_renamed_by(&self, settings: &VrrpInstance) -> bool {
        self.pending.is_some() && self.name() != settings.name
    }

    #[inline]
    fn deadline(&self) -> Option<Instant> {
        let Self { instance, listen_retry_at, .. } = self;
        Instant::earliest(&[
            instance.deadline(),
            instance.conflict_deadline(),
            instance.election().backup().inquiry_deadline(),
            *listen_retry_at,
        ])
    }
}

impl InstanceTable {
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
        if ids.is_empty() {
            return Vec::new();
        }
        let ids: BTreeSet<&InstanceId> = ids.iter().collect();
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
        if let Some(id) = self.former.take_id(name) {
            return id;
        }

        let id = InstanceId(self.next_id);
        self.next_id += 1;
        id
    }

    /// Keeps the ID of a removed sync group for [`Self::new_id`].
    pub(super) fn release_id(&mut self, name: &str, id: InstanceId) {
        self.former.record_id(name, id);
    }

    /// Reorders the instances to match the configuration `wanted`, creates new instances, and returns those
    /// that are no longer configured.
    pub(super) fn configure(
        &mut self,
        now: Instant,
        wanted: &[Arc<VrrpInstance>],
        create: impl Fn(Arc<VrrpInstance>) -> Instance,
    ) -> Vec<Removed> {
        self.create_and_sort(now, wanted, create);
        let removed = self.list.split_off(wanted.len());
        self.list.shrink_to_fit();
        self.has_changed |= !removed.is_empty();

        self.former.limit();
        self.pass_on_ids(&removed);

        for (entry, settings) in self.list.iter_mut().zip(wanted) {
            if !entry.has_settings(settings) {
                entry.pending = Some(PendingChange::Reconfigure);
            }
        }
        self.correct_reused_names(wanted, &removed);

        self.timers = Schedule::new(self.list.iter().map(Entry::deadline));
        removed.into_iter().map(Entry::into_removed).collect()
    }

    /// Creates the missing instances, and sorts the list like `wanted`. Instances that are not wanted go to the end.
    ///
    /// The list is sorted in place, because a second list would take megabytes.
    fn create_and_sort(
        &mut self,
        now: Instant,
        wanted: &[Arc<VrrpInstance>],
        create: impl Fn(Arc<VrrpInstance>) -> Instance,
    ) {
        let pairs = self.list.iter().zip(wanted);
        let unmoved = pairs.take_while(|(entry, settings)| entry.has_key_of(settings)).count();

        // Reversed, so that `pop` returns the first of several instances with one key.
        let mut by_key: FxHashMap<InstanceKey, Vec<InstanceId>> = FxHashMap::default();
        for entry in self.list[unmoved..].iter().rev() {
            by_key.entry(entry.instance.settings().key()).or_default().push(entry.id);
        }

        self.list.reserve_exact(wanted.len().saturating_sub(self.list.len()));
        let mut slots = FxHashMap::default();
        for (slot, settings) in Slot::enumerate(wanted).skip(unmoved) {
            if let Some(id) = by_key.get_mut(&settings.key()).and_then(Vec::pop) {
                slots.insert(id, slot);
            } else {
                let id = self.new_id(&settings.name);
                self.list.push(Entry::new(now, id, create(settings.clone())));
                slots.insert(id, slot);
            }
        }

        let end = Slot::new(wanted.len());
        self.list[unmoved..].sort_by_cached_key(|entry| slots.get(&entry.id).copied().unwrap_or(end));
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
                None => self.former.record_id(entry.name(), entry.id),
            }
        }
    }

    /// Makes a renamed instance notify its state if another state was last notified under its new name.
    fn correct_reused_names(&mut self, wanted: &[Arc<VrrpInstance>], removed: &[Entry]) {
        for entry in removed {
            self.former.record_state(entry.name(), State::Init);
        }
        for (entry, new) in self.list.iter().zip(wanted) {
            if entry.is_renamed_by(new) {
                self.former.record_state(entry.name(), entry.instance.notifier().notified_state());
            }
        }

        for (entry, new) in self.list.iter_mut().zip(wanted) {
            if !entry.is_renamed_by(new) {
                continue;
            }
            let notified = entry.instance.notifier().notified_state();
            if self.former.take_state(&new.name).is_some_and(|state| state != notified) {
                entry.instance.renotify();
            }
        }
    }

    /// Returns the earliest deadline of any instance.
    #[inline]
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.timers.deadline()
    }

    /// Returns the [`crate::vrrp::Backup::pause_check`] of the instance with the earliest timer.
    pub(super) fn pause_check(&self) -> Option<Instant> {
        let slot = Slot::new(self.timers.first()?.index);
        self[slot].election().backup().pause_check()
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
        let slots = index.with_vrid(vrid);
        if let ListenTo::Group(_) = listen.to {
            let listener = slots.iter().copied().find(|slot| self.socket(*slot) == Some(listen));
            return listener.map_or(Recipient::None, Recipient::Slot);
        }
        if datagram.destination.is_multicast() {
            return Recipient::OtherSocket;
        }

        let mut best = None;
        for &slot in slots {
            let Some(socket) = self.socket(slot) else { continue };
            // Instances may share a VRID, and a socket for all interfaces also receives the packets of a socket
            // bound to one interface.
            let is_similar = Listen { interface: listen.interface, ..socket } == listen;
            if is_similar && let Some(quality) = unicast_match(&self[slot], datagram, index, interfaces) {
                let candidate = Candidate { quality, uses_socket: socket == listen, slot: Reverse(slot) };
                best = best.max(Some(candidate));
            }
        }

        match best {
            Some(Candidate { uses_socket: true, slot: Reverse(slot), .. }) => Recipient::Slot(slot),
            Some(_) => Recipient::OtherSocket,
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
        let wanted = match path {
            Some(path) if self.socket_retry_at(slot).is_none() => Some(self.socket_for(slot, path)),
            _ => None,
        };
        let before = std::mem::replace(&mut self.list[slot].listen, wanted);
        if before == wanted {
            return;
        }

        self.has_changed = true;
        if let Some(listen) = wanted {
            if !self.listeners.contains_key(&listen) {
                out.push(Action::Listen(listen));
            }
            *self.listeners.entry(listen).or_default() += 1;
        }
        self.release_socket(before, out);
        self.resize_receive_buffer(slot, out);
    }

    /// Sets the buffer size of the instance's receive socket to the sum of the sizes configured by the
    /// instances that share it.
    pub(super) fn resize_receive_buffer(&self, slot: Slot, out: &mut Vec<Action>) {
        let Some(listen) = self.socket(slot) else { return };
        if self[slot].settings().receive_buffer.is_none() {
            return;
        }

        let mut total: u32 = 0;
        for entry in &self.list {
            if entry.listen == Some(listen)
                && let Some(size) = entry.instance.settings().receive_buffer
            {
                total = total.saturating_add(size);
            }
        }
        out.push(Action::ReceiveBuffer(listen, total));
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

impl ops::Index<Slot> for InstanceTable {
    type Output = Instance;

    #[inline]
    fn index(&self, slot: Slot) -> &Instance {
        &self.list[slot].instance
    }
}

/// Mutable access to an instance by slot. Call [`InstanceTable::reschedule`] afterwards if its deadline may have changed.
impl ops::IndexMut<Slot> for InstanceTable {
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
    } else if !unicast.check_source && datagram.is_from_the_link() {
        Some(Match::Neighbour)
    } else {
        None
    }
}
