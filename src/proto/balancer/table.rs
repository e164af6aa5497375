//! The kernel's table: what it holds, what everybody wants in it, and the changes between the two.

use std::net::IpAddr;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::units::{Backoff, Instant};

use super::rejections::{Entry, Rejections};
use super::wanted::{Holder, Wanted};
use super::{Change, DestinationId, DestinationSettings, ServiceId, ServiceSettings, TableEntry};

/// Places that the room for them is kept for.
const MOST_KEPT: usize = 64;

/// The table. Several virtual servers may want the same thing in it, and a real server may be the sorry server too.
#[derive(Debug)]
pub(super) struct Table {
    services: FxHashMap<ServiceId, Service>,
    /// What may have to change.
    touched: Vec<Entry>,
    /// Nobody may want some of that.
    leaves: bool,
    /// Entries to send again at `retry_at`.
    refused: Vec<Entry>,
    rejections: Rejections,
    retry_at: Option<Instant>,
    pauses: Backoff,
    refused_at: Instant,
}

/// Virtual IPs that cannot be served because the kernel rejects all of their services.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The kernel's reason for one of the services.
    pub reason: String,
    /// The virtual IPs, sorted. `None` means all: no service works, and some match by firewall mark.
    pub addresses: Option<Vec<IpAddr>>,
}

#[derive(Debug, Default)]
struct Service {
    itself: Thing<ServiceSettings>,
    destinations: FxHashMap<DestinationId, Thing<DestinationSettings>>,
}

#[derive(Debug)]
struct Thing<S> {
    there: There<S>,
    wanted: Wanted<S>,
}

#[derive(Debug, PartialEq)]
enum There<S> {
    No,
    With(S),
    /// The kernel refused to change or to remove it.
    Somehow,
}

impl<S> Default for Thing<S> {
    fn default() -> Self {
        Self { there: There::No, wanted: Wanted::default() }
    }
}

/// What must happen to a thing.
enum Step<S> {
    Add(S),
    Set(S),
}

impl<S: Clone + PartialEq> Thing<S> {
    fn is_left_over(&self) -> bool {
        self.wanted.is_empty() && self.there != There::No
    }

    fn settings(&self) -> Option<&S> {
        match &self.there {
            There::With(settings) => Some(settings),
            There::No | There::Somehow => None,
        }
    }

    /// Records the settings that the kernel reports; `None` if the entry is absent.
    fn observe(&mut self, settings: Option<&S>) {
        self.there = settings.cloned().map_or(There::No, There::With);
    }

    /// Whether the kernel's entry is different from `wanted`; `None` means that it should be absent.
    fn differs_from(&self, wanted: Option<&S>) -> bool {
        self.there == There::Somehow || self.settings() != wanted
    }

    /// Takes the step to `wanted`, if one is needed.
    fn step_to(&mut self, wanted: S) -> Option<Step<S>> {
        let before = std::mem::replace(&mut self.there, There::With(wanted.clone()));
        match before {
            There::No => Some(Step::Add(wanted)),
            There::With(settings) if settings == wanted => None,
            There::With(_) | There::Somehow => Some(Step::Set(wanted)),
        }
    }
}

impl Thing<DestinationSettings> {
    /// The settings to apply. If several virtual servers use the destination, the highest weight wins.
    fn heaviest(&self) -> Option<&DestinationSettings> {
        self.wanted.iter().reduce(|one, other| if other.weight > one.weight { other } else { one })
    }
}

impl Table {
    /// The table as the kernel has it.
    pub(super) fn new(entries: &[TableEntry]) -> Self {
        let service = |entry: &TableEntry| {
            let there = |(id, settings): &(DestinationId, DestinationSettings)| {
                (*id, Thing { there: There::With(*settings), wanted: Wanted::default() })
            };
            let itself = Thing { there: There::With(entry.settings.clone()), wanted: Wanted::default() };
            (entry.id, Service { itself, destinations: entry.destinations.iter().map(there).collect() })
        };
        Self {
            services: entries.iter().map(service).collect(),
            touched: Vec::new(),
            leaves: false,
            refused: Vec::new(),
            rejections: Rejections::default(),
            retry_at: None,
            pauses: Backoff::RETRY,
            refused_at: Instant::ZERO,
        }
    }

    /// Whether the kernel has the service.
    pub(super) fn has(&self, service: &ServiceId) -> bool {
        self.services.get(service).is_some_and(|service| service.itself.there != There::No)
    }

    /// The weight that a server has in the table; `None` when it is not there.
    pub(super) fn weight(&self, service: &ServiceId, destination: &DestinationId) -> Option<u32> {
        self.destination(service, destination).map(|settings| settings.weight)
    }

    /// The settings that a service has in the kernel; `None` if it is absent.
    pub(super) fn service(&self, service: &ServiceId) -> Option<&ServiceSettings> {
        self.services.get(service)?.itself.settings()
    }

    /// The settings that a destination has in the kernel; `None` if it is absent.
    pub(super) fn destination(
        &self,
        service: &ServiceId,
        id: &DestinationId,
    ) -> Option<&DestinationSettings> {
        self.services.get(service)?.destinations.get(id)?.settings()
    }

    /// So many servers will be wanted in a service.
    pub(super) fn make_room(&mut self, service: &ServiceId, count: usize) {
        let destinations = &mut self.services.entry(*service).or_default().destinations;
        destinations.reserve(count.saturating_sub(destinations.len()));
    }

    /// Whoever looks after a service answers for all that is in it, also for what nobody wants.
    pub(super) fn look_after(
        &mut self,
        holder: Holder,
        service: &ServiceId,
        settings: Option<ServiceSettings>,
    ) {
        let known = self.services.entry(*service).or_default();
        known.itself.wanted.set(holder, settings.map(|settings| settings.normalized(service.family)));
        let left_over = known.destinations.iter().filter(|(_, thing)| thing.is_left_over());
        let before = self.touched.len();
        self.touched.extend(left_over.map(|(id, _)| (*service, Some(*id))));
        self.leaves |= self.touched.len() > before;
        self.touched.push((*service, None));
    }

    /// From now on `holder` wants this of a server, or nothing.
    pub(super) fn want(
        &mut self,
        holder: Holder,
        service: &ServiceId,
        destination: DestinationId,
        settings: Option<DestinationSettings>,
    ) {
        self.leaves |= settings.is_none();
        let service_things = self.services.entry(*service).or_default();
        service_things.destinations.entry(destination).or_default().wanted.set(holder, settings);
        self.touched.push((*service, Some(destination)));
    }

    /// Orders what is needed for everybody to have what he wants. What leaves goes first; who stays keeps its connections.
    pub(super) fn settle(&mut self, order: &mut dyn FnMut(Change)) {
        let mut touched = std::mem::take(&mut self.touched);
        self.rejections.begin_retries(&touched);
        if std::mem::take(&mut self.leaves) {
            for (service, destination) in &touched {
                self.remove_destination(service, destination.as_ref(), order);
            }
        }
        let services = || touched.iter().filter(|(_, destination)| destination.is_none());
        for (id, _) in services() {
            if let Some(service) =
                self.services.get_mut(id).filter(|service| service.itself.wanted.is_empty())
            {
                if service.itself.there != There::No {
                    order(Change::RemoveService(*id));
                }
                self.services.remove(id);
            }
        }
        for (id, _) in services() {
            let Some(service) = self.services.get_mut(id) else { continue };
            let Some(wanted) = service.itself.wanted.iter().next().cloned() else { continue };
            let step = service.itself.step_to(wanted).map(|step| match step {
                Step::Add(settings) => Change::AddService(*id, settings),
                Step::Set(settings) => Change::SetService(*id, settings),
            });
            step.into_iter().for_each(&mut *order);
        }
        for (service, destination) in &touched {
            let Some(destination) = destination else { continue };
            self.put_destination(service, destination).into_iter().for_each(&mut *order);
        }
        // The next virtual server touches as much.
        touched.clear();
        touched.shrink_to(MOST_KEPT);
        self.touched = touched;
    }

    fn remove_destination(
        &mut self,
        id: &ServiceId,
        destination: Option<&DestinationId>,
        order: &mut dyn FnMut(Change),
    ) {
        let (Some(service), Some(destination)) = (self.services.get_mut(id), destination) else { return };
        let unwanted = |thing: &&Thing<DestinationSettings>| thing.wanted.is_empty();
        if let Some(thing) = service.destinations.get(destination).filter(unwanted) {
            if thing.there != There::No {
                order(Change::RemoveDestination(*id, *destination));
            }
            service.destinations.remove(destination);
        }
    }

    fn put_destination(&mut self, id: &ServiceId, destination: &DestinationId) -> Option<Change> {
        let thing = self.services.get_mut(id)?.destinations.get_mut(destination)?;
        let wanted = *thing.heaviest()?;
        Some(match thing.step_to(wanted)? {
            Step::Add(settings) => Change::AddDestination(*id, *destination, settings),
            Step::Set(settings) => Change::SetDestination(*id, *destination, settings),
        })
    }

    /// Records that the kernel rejected `change`, and schedules a retry. Rejections must arrive in the order of the changes.
    pub(super) fn refused(&mut self, now: Instant, change: &Change, why: &str) {
        let Some(place) = self.take_back(change) else { return };
        // The destinations of a rejected service fail too, with an error that would hide the cause.
        if place.1.is_none() || !self.is_rejected(&place.0) {
            self.rejections.record(place, why);
        }
        self.refused.push(place);
        if now.since(std::mem::replace(&mut self.refused_at, now)) > 2 * self.pauses.pause() {
            self.pauses.reset();
        }
        if self.retry_at.is_none() {
            self.retry_at = Some(now + self.pauses.next_pause());
        }
    }

    fn take_back(&mut self, change: &Change) -> Option<Entry> {
        let (service, destination) = match change {
            Change::AddService(service, _)
            | Change::SetService(service, _)
            | Change::RemoveService(service) => (service, None),
            Change::AddDestination(service, id, _)
            | Change::SetDestination(service, id, _)
            | Change::RemoveDestination(service, id) => (service, Some(*id)),
            Change::Flush => return None,
        };
        let is_new = matches!(change, Change::AddService(..) | Change::AddDestination(..));
        let known = self.services.entry(*service).or_default();
        match destination {
            Some(id) => {
                let thing = known.destinations.entry(id).or_default();
                thing.there = if is_new { There::No } else { There::Somehow };
            }
            None => known.itself.there = if is_new { There::No } else { There::Somehow },
        }
        Some((*service, destination))
    }

    /// The changes that the kernel has rejected.
    pub(super) fn rejections(&self) -> &Rejections {
        &self.rejections
    }

    /// Mutable access to [`Self::rejections`].
    pub(super) fn rejections_mut(&mut self) -> &mut Rejections {
        &mut self.rejections
    }

    /// Whether the service is absent because the kernel rejected it.
    fn is_rejected(&self, service: &ServiceId) -> bool {
        !self.has(service) && self.rejections.reason(&(*service, None)).is_some()
    }

    /// The services of the configuration, as opposed to those that other programs have added.
    fn configured(&self) -> impl Iterator<Item = (&ServiceId, &Service)> {
        self.services.iter().filter(|(_, service)| !service.itself.wanted.is_empty())
    }

    /// The virtual IPs that have no usable service. A firewall mark may match any address, so one usable service with a
    /// mark means that there is no outage.
    pub(super) fn outage(&self) -> Option<Outage> {
        let rejected: FxHashMap<_, _> =
            self.rejections.confirmed_services().filter(|(service, _)| !self.has(service)).collect();
        if rejected.is_empty() {
            return None;
        }
        let usable = self.configured().filter(|(id, _)| !rejected.contains_key(id));
        let served: FxHashSet<IpAddr> = usable.map(|(id, _)| id.address()).collect::<Option<_>>()?;
        let is_lost = |address: &IpAddr| !served.contains(address);
        let lost =
            || rejected.iter().filter(|(id, _)| id.address().as_ref().map_or(served.is_empty(), is_lost));
        let reason = lost().map(|(_, reason)| *reason).min()?.to_owned();
        let mut addresses: Option<Vec<IpAddr>> = lost().map(|(id, _)| id.address()).collect();
        if let Some(addresses) = &mut addresses {
            addresses.sort_unstable();
            addresses.dedup();
        }
        Some(Outage { reason, addresses })
    }

    /// A configured service whose absence suggests that the table was flushed. It is one that was present at the last
    /// observation, if there is any.
    pub(super) fn any_service(&self) -> Option<ServiceId> {
        let configured = || self.configured().map(|(id, _)| *id);
        configured().find(|id| self.has(id)).or_else(|| configured().find(|id| !self.is_rejected(id)))
    }

    /// Whether the kernel has none of the configured services.
    pub(super) fn is_flushed(&self) -> bool {
        self.configured().all(|(id, _)| !self.has(id))
    }

    /// Records the kernel's state of the known entries and of `members`, the configured destinations, which include those
    /// that should be absent. Other entries belong to other programs and are ignored.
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
            service.itself.observe(entry.map(|entry| &entry.settings));
            let found: FxHashMap<_, _> =
                entry.into_iter().flat_map(|entry| entry.destinations.iter().copied()).collect();
            service.destinations.retain(|id, destination| {
                destination.observe(found.get(id));
                !destination.wanted.is_empty() || destination.there != There::No
            });
        }
    }

    /// Makes the next [`Self::settle`] correct every entry that differs from the configuration. Returns how many differ
    /// for another reason than a rejection.
    pub(super) fn restore(&mut self) -> usize {
        let mut differing = Vec::new();
        for (id, service) in self.configured() {
            if service.itself.differs_from(service.itself.wanted.iter().next()) {
                differing.push((*id, None));
            }
            let destinations = service.destinations.iter();
            let destinations = destinations.filter(|(_, thing)| thing.differs_from(thing.heaviest()));
            differing.extend(destinations.map(|(destination, _)| (*id, Some(*destination))));
        }
        let is_explained =
            |entry: &Entry| self.is_rejected(&entry.0) || self.rejections.reason(entry).is_some();
        let count = differing.iter().filter(|entry| !is_explained(entry)).count();
        self.touched.append(&mut differing);
        self.leaves = true;
        count
    }

    /// When to call [`Self::retry`].
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.retry_at
    }

    /// Tries again what was refused, when it is time.
    pub(super) fn retry(&mut self, now: Instant, order: &mut dyn FnMut(Change)) {
        if self.retry_at.is_some_and(|at| at <= now) {
            self.retry_at = None;
            self.touched.append(&mut self.refused);
            self.leaves = true;
            self.settle(order);
        }
    }

    /// What the kernel holds by all that was ordered and refused.
    pub(super) fn believed(&self) -> Vec<TableEntry> {
        let entry = |(id, service): (&ServiceId, &Service)| {
            let things = service.destinations.iter();
            let destinations = things.filter_map(|(id, thing)| Some((*id, *thing.settings()?))).collect();
            Some(TableEntry { id: *id, settings: service.itself.settings()?.clone(), destinations })
        };
        self.services.iter().filter_map(entry).collect()
    }
}
