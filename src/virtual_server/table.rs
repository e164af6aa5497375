//! The kernel's table: what it holds, what everybody wants in it, and the changes between the two.

use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use tracing::warn;

use super::wanted::{Holder, Wanted};
use super::{Change, DestinationId, DestinationSettings, ServiceId, ServiceSettings, TableEntry};
use crate::units::{Backoff, Instant, LogLimit};

/// Where a thing stands that may have been refused.
type Place = (ServiceId, Option<DestinationId>);

/// Places that the room for them is kept for.
const MOST_KEPT: usize = 64;

/// The table. Several virtual servers may want the same thing in it, and a real server may be the sorry server too.
#[derive(Debug)]
pub(super) struct Table {
    services: FxHashMap<ServiceId, Service>,
    /// What may have to change.
    touched: Vec<Place>,
    /// Nobody may want some of that.
    leaves: bool,
    refused: Vec<Place>,
    /// What the kernel last said of services that it did not take.
    reasons: FxHashMap<ServiceId, Reason>,
    retry_at: Option<Instant>,
    pauses: Backoff,
    refused_at: Instant,
    told: LogLimit<Place>,
}

/// Why the kernel does not take a service.
#[derive(Debug, Default)]
struct Reason {
    why: String,
    /// It was tried more than once: an answer may be lost.
    again: bool,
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
            reasons: FxHashMap::default(),
            retry_at: None,
            pauses: Backoff::RETRY,
            refused_at: Instant::ZERO,
            told: LogLimit::new(Duration::from_secs(60)),
        }
    }

    /// Whether the kernel has the service.
    pub(super) fn has(&self, service: &ServiceId) -> bool {
        self.services.get(service).is_some_and(|service| service.itself.there != There::No)
    }

    /// The weight that a server has in the table; `None` when it is not there.
    pub(super) fn weight(&self, service: &ServiceId, destination: &DestinationId) -> Option<u32> {
        match self.services.get(service)?.destinations.get(destination)?.there {
            There::With(settings) => Some(settings.weight),
            There::No | There::Somehow => None,
        }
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
        known.itself.wanted.set(holder, settings);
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
        // Of two who want the same server the one counts that gives it more.
        let heavier = |one: DestinationSettings, other: DestinationSettings| {
            if other.weight > one.weight { other } else { one }
        };
        let wanted = thing.wanted.iter().copied().reduce(heavier)?;
        Some(match thing.step_to(wanted)? {
            Step::Add(settings) => Change::AddDestination(*id, *destination, settings),
            Step::Set(settings) => Change::SetDestination(*id, *destination, settings),
        })
    }

    /// The kernel did not take a change, in the words of keepalived's log; it is tried again.
    pub(super) fn refused(&mut self, now: Instant, change: &Change, why: &str) {
        let Some(place) = self.take_back(change) else { return };
        if let Some(left_out) = self.told.admit(now, &place) {
            warn!("{why}{left_out}");
        }
        if let Change::AddService(service, _) = change {
            let reason = self.reasons.entry(*service).or_default();
            *reason = Reason { why: why.to_owned(), again: !reason.why.is_empty() };
        }
        self.refused.push(place);
        if now.since(std::mem::replace(&mut self.refused_at, now)) > 2 * self.pauses.pause() {
            self.pauses.reset();
        }
        if self.retry_at.is_none() {
            self.retry_at = Some(now + self.pauses.next_pause());
        }
    }

    fn take_back(&mut self, change: &Change) -> Option<Place> {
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

    /// Services that somebody wants and the kernel does not take, with its reasons; unless `at_once`, only when it was asked again.
    pub(super) fn unserved(&mut self, at_once: bool) -> Vec<(ServiceId, &str)> {
        let services = &self.services;
        let is_missing =
            |service: &Service| !service.itself.wanted.is_empty() && service.itself.there == There::No;
        self.reasons.retain(|id, _| services.get(id).is_some_and(is_missing));
        let lasting = self.reasons.iter().filter(|(_, reason)| reason.again || at_once);
        lasting.map(|(id, reason)| (*id, &*reason.why)).collect()
    }

    /// One of those that should be there.
    pub(super) fn any_service(&self) -> Option<ServiceId> {
        let is_own =
            |service: &Service| !service.itself.wanted.is_empty() && service.itself.there != There::No;
        self.services.iter().find(|(_, service)| is_own(service)).map(|(id, _)| *id)
    }

    /// Notes what is missing in the kernel's table, which is this. When nothing is left everything is put back; somebody who
    /// took out less had a reason.
    pub(super) fn compare(&mut self, entries: &[TableEntry]) {
        let mut found: FxHashSet<Place> = entries.iter().map(|entry| (entry.id, None)).collect();
        for entry in entries {
            found.extend(entry.destinations.iter().map(|(id, _)| (entry.id, Some(*id))));
        }
        let (mut missing, mut is_empty) = (Vec::new(), true);
        for (id, service) in &mut self.services {
            if !found.contains(&(*id, None)) {
                service.itself.there = There::No;
                missing.push((*id, None));
            } else if !service.itself.wanted.is_empty() {
                is_empty = false;
            }
            for (destination, thing) in &mut service.destinations {
                let place = (*id, Some(*destination));
                if !found.contains(&place) {
                    thing.there = There::No;
                    missing.push(place);
                }
            }
        }
        if is_empty {
            warn!("somebody has emptied the kernel's table of virtual servers; they are put back");
            self.touched.append(&mut missing);
        }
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
        fn settings<S: Clone>(thing: &Thing<S>) -> Option<S> {
            match &thing.there {
                There::With(settings) => Some(settings.clone()),
                There::No | There::Somehow => None,
            }
        }
        let entry = |(id, service): (&ServiceId, &Service)| {
            let things = service.destinations.iter();
            let destinations = things.filter_map(|(id, thing)| Some((*id, settings(thing)?))).collect();
            Some(TableEntry { id: *id, settings: settings(&service.itself)?, destinations })
        };
        self.services.iter().filter_map(entry).collect()
    }
}
