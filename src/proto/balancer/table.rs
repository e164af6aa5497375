//! A model of the kernel's IPVS table: its current entries, the desired entries, and the changes that turn
//! the former into the latter.

use std::net::IpAddr;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::units::{Backoff, Instant};

use super::rejections::{Entry, Rejections};
use super::{Action, Change, DestinationId, DestinationSettings, ServiceId, ServiceSettings, TableEntry};

/// The current and the desired IPVS table. Several servers can request the same entry: virtual servers may
/// share it, and a real server may also be the sorry server.
#[derive(Debug, Default)]
pub(super) struct Table {
    services: FxHashMap<ServiceId, Service>,
    /// IPVS entries whose state in the kernel may differ from the desired state.
    dirty: Vec<Entry>,
    /// Whether some IPVS entries may have to be removed because no virtual or real server needs them any more.
    has_removals: bool,
    /// Rejected IPVS entries to send to the kernel again at `retry_at`.
    to_retry: Vec<Entry>,
    rejections: Rejections,
    retry_at: Option<Instant>,
    backoff: Backoff,
    rejected_at: Instant,
}

/// Virtual IPs that cannot be load balanced because the kernel rejects all of their IPVS services.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The kernel's error message for one of the rejected IPVS services.
    pub reason: String,
    /// The affected virtual IPs, sorted. `None` means all addresses: no IPVS service works, and some match by
    /// firewall mark.
    pub addresses: Option<Vec<IpAddr>>,
}

/// The capacity that the list of changed IPVS entries keeps after each update, to avoid reallocation.
const DIRTY_CAPACITY: usize = 64;

#[derive(Debug, Default)]
struct Service {
    slot: Slot<ServiceSettings>,
    destinations: FxHashMap<DestinationId, Slot<DestinationSettings>>,
}

impl Service {
    /// Whether the service should accept connections, but none of its destinations has a weight in the kernel.
    fn is_emptied(&self) -> bool {
        let has_weight = |settings: Option<&DestinationSettings>| settings.is_some_and(|one| one.weight > 0);
        let slots = || self.destinations.values();
        self.slot.presence != Presence::Absent
            && !slots().any(|slot| slot.presence == Presence::Unknown || has_weight(slot.settings()))
            && slots().any(|slot| has_weight(slot.heaviest()))
    }
}

#[derive(Debug)]
struct Slot<S> {
    presence: Presence<S>,
    claims: Claims<S>,
}

#[derive(Debug, PartialEq)]
enum Presence<S> {
    Absent,
    Present(S),
    /// The IPVS entry exists, but its settings are unknown because the kernel rejected a change or removal.
    Unknown,
}

impl<S> Default for Slot<S> {
    fn default() -> Self {
        Self { presence: Presence::Absent, claims: Claims::default() }
    }
}

impl<S: Clone + PartialEq> Slot<S> {
    fn present(settings: &S) -> Self {
        Self { presence: Presence::Present(settings.clone()), claims: Claims::default() }
    }

    fn is_left_over(&self) -> bool {
        self.claims.is_empty() && self.presence != Presence::Absent
    }

    fn settings(&self) -> Option<&S> {
        match &self.presence {
            Presence::Present(settings) => Some(settings),
            Presence::Absent | Presence::Unknown => None,
        }
    }

    /// Records the settings that the kernel reports; `None` if the entry is absent.
    fn observe(&mut self, settings: Option<&S>) {
        self.presence = settings.cloned().map_or(Presence::Absent, Presence::Present);
    }

    /// Whether the kernel's IPVS entry differs from `wanted`; `None` means that it should be absent.
    fn differs_from(&self, wanted: Option<&S>) -> bool {
        self.presence == Presence::Unknown || self.settings() != wanted
    }
}

impl Slot<DestinationSettings> {
    /// Returns the desired settings of an IPVS destination. If several virtual servers use it, the highest
    /// weight wins.
    fn heaviest(&self) -> Option<&DestinationSettings> {
        self.claims.iter().reduce(|one, other| if other.weight > one.weight { other } else { one })
    }
}

impl Table {
    /// Creates the model of the IPVS table from the entries that the kernel currently has.
    pub(super) fn new(entries: &[TableEntry]) -> Self {
        let services = entries.iter().map(|entry| {
            let destinations = entry.destinations.iter().map(|(id, settings)| (*id, Slot::present(settings)));
            (entry.id, Service { slot: Slot::present(&entry.settings), destinations: destinations.collect() })
        });
        Self { services: services.collect(), ..Self::default() }
    }

    /// Whether the kernel has the IPVS service.
    pub(super) fn has(&self, service: &ServiceId) -> bool {
        self.services.get(service).is_some_and(|service| service.slot.presence != Presence::Absent)
    }

    /// Whether the IPVS service exists and should accept connections, but has no destination with a weight.
    pub(super) fn is_emptied(&self, service: &ServiceId) -> bool {
        self.services.get(service).is_some_and(Service::is_emptied)
    }

    /// The settings that a service has in the kernel; `None` if it is absent.
    pub(super) fn service(&self, service: &ServiceId) -> Option<&ServiceSettings> {
        self.services.get(service)?.slot.settings()
    }

    /// The settings that a destination has in the kernel; `None` if it is absent.
    pub(super) fn destination(&self, service: &ServiceId, id: DestinationId) -> Option<&DestinationSettings> {
        self.services.get(service)?.destinations.get(&id)?.settings()
    }

    /// Reserves capacity for `count` destinations in an IPVS service.
    pub(super) fn reserve(&mut self, service: &ServiceId, count: usize) {
        let destinations = &mut self.services.entry(*service).or_default().destinations;
        destinations.reserve(count.saturating_sub(destinations.len()));
    }

    /// Sets the settings that a virtual server requests for an IPVS service; `None` withdraws its request.
    /// Destinations in the service that no server requests will be removed.
    pub(super) fn claim_service(&mut self, by: Claimant, id: &ServiceId, settings: Option<ServiceSettings>) {
        let service = self.services.entry(*id).or_default();
        service.slot.claims.set(by, settings.map(|settings| settings.normalized(id.family)));
        let left_over = service.destinations.iter().filter(|(_, slot)| slot.is_left_over());
        let before = self.dirty.len();
        self.dirty.extend(left_over.map(|(destination, _)| (*id, Some(*destination))));
        self.has_removals |= self.dirty.len() > before;
        self.dirty.push((*id, None));
    }

    /// Sets the settings that a real or sorry server requests for an IPVS destination; `None` withdraws its
    /// request.
    pub(super) fn claim_destination(
        &mut self,
        by: Claimant,
        service: &ServiceId,
        destination: DestinationId,
        settings: Option<DestinationSettings>,
    ) {
        self.has_removals |= settings.is_none();
        let model = self.services.entry(*service).or_default();
        model.destinations.entry(destination).or_default().claims.set(by, settings);
        self.dirty.push((*service, Some(destination)));
    }

    /// Emits the changes that bring the kernel's IPVS table to the desired state, removals first. Entries
    /// that stay keep their connections.
    pub(super) fn emit_changes(&mut self, out: &mut Vec<Action>) {
        let mut dirty = std::mem::take(&mut self.dirty);
        self.rejections.begin_retries(&dirty);

        if std::mem::take(&mut self.has_removals) {
            for (service, id) in destinations_among(&dirty) {
                out.extend(self.remove_destination(service, id).map(Action::Change));
            }
        }
        for service in services_among(&dirty) {
            out.extend(self.remove_service(service).map(Action::Change));
        }

        for service in services_among(&dirty) {
            out.extend(self.put_service(service).map(Action::Change));
        }
        for (service, id) in destinations_among(&dirty) {
            out.extend(self.put_destination(service, id).map(Action::Change));
        }

        // Keep the allocation for the next virtual server.
        dirty.clear();
        dirty.shrink_to(DIRTY_CAPACITY);
        self.dirty = dirty;
    }

    /// Forgets an IPVS service that no server requests, and returns its removal if the kernel has it.
    fn remove_service(&mut self, id: ServiceId) -> Option<Change> {
        self.services.get(&id).filter(|service| service.slot.claims.is_empty())?;
        (self.services.remove(&id)?.slot.presence != Presence::Absent).then_some(Change::RemoveService(id))
    }

    /// Forgets an IPVS destination that no server requests, and returns its removal if the kernel has it.
    fn remove_destination(&mut self, service: ServiceId, id: DestinationId) -> Option<Change> {
        let slots = &mut self.services.get_mut(&service)?.destinations;
        slots.get(&id).filter(|slot| slot.claims.is_empty())?;
        (slots.remove(&id)?.presence != Presence::Absent).then_some(Change::RemoveDestination(service, id))
    }

    fn put_service(&mut self, id: ServiceId) -> Option<Change> {
        let slot = &mut self.services.get_mut(&id)?.slot;
        let wanted = slot.claims.iter().next()?.clone();
        match std::mem::replace(&mut slot.presence, Presence::Present(wanted.clone())) {
            Presence::Absent => Some(Change::AddService(id, wanted)),
            Presence::Present(settings) if settings == wanted => None,
            Presence::Present(_) | Presence::Unknown => Some(Change::SetService(id, wanted)),
        }
    }

    fn put_destination(&mut self, service: ServiceId, id: DestinationId) -> Option<Change> {
        let slot = self.services.get_mut(&service)?.destinations.get_mut(&id)?;
        let wanted = *slot.heaviest()?;
        match std::mem::replace(&mut slot.presence, Presence::Present(wanted)) {
            Presence::Absent => Some(Change::AddDestination(service, id, wanted)),
            Presence::Present(settings) if settings == wanted => None,
            Presence::Present(_) | Presence::Unknown => Some(Change::SetDestination(service, id, wanted)),
        }
    }

    /// Records that the kernel rejected `change`, and schedules a retry. Rejections must arrive in the order of the changes.
    pub(super) fn record_rejection(&mut self, now: Instant, change: &Change, reason: &str) {
        let Some(entry_id) = self.revert(change) else { return };
        // The destinations of a rejected service fail too, with an error that would hide the cause.
        if entry_id.1.is_none() || !self.is_rejected(&entry_id.0) {
            self.rejections.record(now, entry_id, reason);
        }
        self.to_retry.push(entry_id);
        if now.since(std::mem::replace(&mut self.rejected_at, now)) > 2 * self.backoff.pause() {
            self.backoff.reset();
        }
        if self.retry_at.is_none() {
            self.retry_at = Some(now + self.backoff.next_pause());
        }
    }

    fn revert(&mut self, change: &Change) -> Option<Entry> {
        let (service, destination) = match change {
            Change::AddService(id, _) | Change::SetService(id, _) | Change::RemoveService(id) => (id, None),
            Change::AddDestination(service, id, _)
            | Change::SetDestination(service, id, _)
            | Change::RemoveDestination(service, id) => (service, Some(*id)),
            Change::Flush => return None,
        };
        let is_new = matches!(change, Change::AddService(..) | Change::AddDestination(..));
        let model = self.services.entry(*service).or_default();
        match destination {
            Some(id) => {
                let slot = model.destinations.entry(id).or_default();
                slot.presence = if is_new { Presence::Absent } else { Presence::Unknown };
            }
            None => model.slot.presence = if is_new { Presence::Absent } else { Presence::Unknown },
        }
        Some((*service, destination))
    }

    pub(super) fn rejections(&self) -> &Rejections {
        &self.rejections
    }

    pub(super) fn rejections_mut(&mut self) -> &mut Rejections {
        &mut self.rejections
    }

    /// Whether an IPVS service is absent because the kernel rejected it.
    fn is_rejected(&self, service: &ServiceId) -> bool {
        !self.has(service) && self.rejections.reason(&(*service, None)).is_some()
    }

    /// Returns the IPVS services of the configuration, as opposed to those that other programs have added.
    fn configured(&self) -> impl Iterator<Item = (&ServiceId, &Service)> {
        self.services.iter().filter(|(_, service)| !service.slot.claims.is_empty())
    }

    /// Returns the virtual IPs that have no usable IPVS service. A firewall mark may match any address, so a
    /// single usable fwmark service means that there is no outage.
    pub(super) fn outage(&self) -> Option<Outage> {
        let mut rejected: FxHashMap<&ServiceId, &str> =
            self.rejections.confirmed_services().filter(|(service, _)| !self.has(service)).collect();
        if rejected.is_empty() {
            return None;
        }

        // A rejected service is no outage while another service works on its address.
        let working = self.working_addresses(&rejected)?;
        rejected.retain(|service, _| match service.address() {
            Some(address) => !working.contains(&address),
            None => working.is_empty(),
        });

        let reason = rejected.values().copied().min()?.to_owned();
        let mut addresses: Option<Vec<IpAddr>> = rejected.keys().map(|service| service.address()).collect();
        if let Some(addresses) = &mut addresses {
            addresses.sort_unstable();
            addresses.dedup();
        }
        Some(Outage { reason, addresses })
    }

    /// Returns the addresses of the configured IPVS services that are not `rejected`. Returns `None` if one of them
    /// matches by firewall mark, and thus may work for any address.
    fn working_addresses(&self, rejected: &FxHashMap<&ServiceId, &str>) -> Option<FxHashSet<IpAddr>> {
        let mut addresses = FxHashSet::default();
        for (service, _) in self.configured() {
            if !rejected.contains_key(service) {
                addresses.insert(service.address()?);
            }
        }
        Some(addresses)
    }

    /// Returns a configured IPVS service whose absence would suggest that the table was flushed. Prefers a
    /// service that was present when the table was last read.
    pub(super) fn any_service(&self) -> Option<ServiceId> {
        let configured = || self.configured().map(|(id, _)| *id);
        configured().find(|id| self.has(id)).or_else(|| configured().find(|id| !self.is_rejected(id)))
    }

    /// Whether the kernel has every IPVS service and destination that the configuration needs, and no service is emptied.
    pub(super) fn is_complete(&self) -> bool {
        let is_present =
            |slot: &Slot<DestinationSettings>| slot.claims.is_empty() || slot.settings().is_some();
        self.configured().all(|(_, service)| {
            service.slot.presence != Presence::Absent
                && service.destinations.values().all(is_present)
                && !service.is_emptied()
        })
    }

    /// Whether the kernel has none of the configured IPVS services.
    pub(super) fn is_flushed(&self) -> bool {
        self.configured().all(|(id, _)| !self.has(id))
    }

    /// Records the kernel's state of the known IPVS entries and of the configured destinations in `members`,
    /// including those that should be absent. Other entries belong to other programs and are ignored.
    pub(super) fn observe(
        &mut self,
        entries: &[TableEntry],
        members: impl Iterator<Item = (ServiceId, DestinationId)>,
    ) {
        for (service, destination) in members {
            self.services.entry(service).or_default().destinations.entry(destination).or_default();
        }
        let entries: FxHashMap<_, _> = entries.iter().map(|entry| (entry.id, entry)).collect();
        for (id, service) in &mut self.services {
            let entry = entries.get(id);
            service.slot.observe(entry.map(|entry| &entry.settings));
            let found: FxHashMap<_, _> =
                entry.into_iter().flat_map(|entry| entry.destinations.iter().copied()).collect();
            service.destinations.retain(|id, destination| {
                destination.observe(found.get(id));
                !destination.claims.is_empty() || destination.presence != Presence::Absent
            });
        }
    }

    /// Makes the next [`Self::emit_changes`] correct every IPVS entry that differs from the configuration.
    /// Returns how many differ, not counting those that the kernel has rejected.
    pub(super) fn restore(&mut self) -> usize {
        let mut differing = Vec::new();
        for (id, service) in self.configured() {
            if service.slot.differs_from(service.slot.claims.iter().next()) {
                differing.push((*id, None));
            }
            let destinations = service.destinations.iter();
            let destinations = destinations.filter(|(_, slot)| slot.differs_from(slot.heaviest()));
            differing.extend(destinations.map(|(destination, _)| (*id, Some(*destination))));
        }
        let is_explained =
            |entry: &Entry| self.is_rejected(&entry.0) || self.rejections.reason(entry).is_some();
        let count = differing.iter().filter(|entry| !is_explained(entry)).count();
        self.dirty.append(&mut differing);
        self.has_removals = true;
        count
    }

    /// Returns when the IPVS changes that the kernel rejected are due to be retried.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.retry_at
    }

    /// Resends the IPVS changes that the kernel rejected, if their retry is due.
    pub(super) fn retry(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.retry_at.is_some_and(|at| at <= now) {
            self.retry_at = None;
            self.dirty.append(&mut self.to_retry);
            self.has_removals = true;
            self.emit_changes(out);
        }
    }

    /// The expected contents of the kernel's table, given the changes sent and rejected so far.
    pub(super) fn expected_entries(&self) -> Vec<TableEntry> {
        let entry = |(id, service): (&ServiceId, &Service)| {
            let slots = service.destinations.iter();
            let destinations = slots.filter_map(|(id, slot)| Some((*id, *slot.settings()?))).collect();
            Some(TableEntry { id: *id, settings: service.slot.settings()?.clone(), destinations })
        };
        self.services.iter().filter_map(entry).collect()
    }
}

/// Returns the entries that are IPVS services.
fn services_among(entries: &[Entry]) -> impl Iterator<Item = ServiceId> {
    entries.iter().filter(|(_, destination)| destination.is_none()).map(|(service, _)| *service)
}

/// Returns the entries that are IPVS destinations, each with its service.
fn destinations_among(entries: &[Entry]) -> impl Iterator<Item = (ServiceId, DestinationId)> {
    entries.iter().filter_map(|&(service, destination)| Some((service, destination?)))
}

/// Identifies a server that needs an IPVS entry: the index of a virtual server, and of a real server within
/// it.
pub(super) type Claimant = (usize, usize);

/// The settings that each virtual or real server requests for one IPVS entry. The first request is stored
/// inline to save memory, since few entries have a second.
#[derive(Debug)]
struct Claims<S> {
    first: Option<(Claimant, S)>,
    others: Vec<(Claimant, S)>,
}

impl<S> Default for Claims<S> {
    fn default() -> Self {
        Self { first: None, others: Vec::new() }
    }
}

impl<S> Claims<S> {
    /// Sets the settings that one virtual or real server requests for the IPVS entry. `None` withdraws its
    /// request.
    fn set(&mut self, claimant: Claimant, settings: Option<S>) {
        let Some(settings) = settings else { return self.remove(claimant) };
        let mut all = self.first.iter_mut().chain(&mut self.others);
        if let Some((_, before)) = all.find(|(other, _)| *other == claimant) {
            *before = settings;
        } else if self.first.is_none() {
            self.first = Some((claimant, settings));
        } else {
            self.others.push((claimant, settings));
        }
    }

    fn remove(&mut self, claimant: Claimant) {
        self.others.retain(|(other, _)| *other != claimant);
        if self.first.as_ref().is_some_and(|(other, _)| *other == claimant) {
            self.first = (!self.others.is_empty()).then(|| self.others.remove(0));
        }
    }

    fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    /// Iterates over the requested settings of this IPVS entry, oldest request first.
    fn iter(&self) -> impl Iterator<Item = &S> {
        self.first.iter().chain(&self.others).map(|(_, settings)| settings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_claim_stays_first_until_it_is_withdrawn() {
        let mut claims = Claims::default();
        let all = |claims: &Claims<char>| claims.iter().collect::<String>();
        let steps = [
            ((0, 1), Some('a'), "a"),
            ((0, 2), Some('b'), "ab"),
            ((1, 0), Some('c'), "abc"),
            ((0, 1), Some('d'), "dbc"),
            ((0, 1), None, "bc"),
            ((7, 7), None, "bc"),
            ((1, 0), None, "b"),
            ((0, 2), None, ""),
        ];
        for (claimant, settings, want) in steps {
            claims.set(claimant, settings);
            assert_eq!((all(&claims).as_str(), claims.is_empty()), (want, want.is_empty()), "{claimant:?}");
        }
    }
}
