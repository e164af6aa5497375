//! The list of one takeover: whoever stands in it runs only while everything above it does.

use std::sync::Arc;

use tracing::{error, info, warn};

use super::failures::Failures;
use super::service::{Ending, Service};
use super::{CallId, Condition, Order, Pending, Task};
use crate::config::model::{VrrpService, VrrpTakeover};
use crate::track::Outcome;
use crate::units::Instant;

/// What a node is to come to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aim {
    /// To serve: it is master.
    Serve,
    /// The same as soon as it is sure that nothing runs elsewhere: until then nothing starts.
    Hold,
    /// To stop everything, from the bottom up, while its adverts keep others away.
    Leave,
    /// The same for one that is master no longer: its addresses are gone already.
    Rest,
}

/// The services of an instance or a sync group.
#[derive(Clone, Debug)]
pub struct Takeover {
    settings: VrrpTakeover,
    services: Vec<Service>,
    /// Services of earlier settings that may still run.
    former: Vec<Former>,
    /// Numbers of those that could not be stopped, which counts until the same one is configured again and stops.
    left_running: Vec<u64>,
    /// The addresses are there, if the node is master.
    is_open: bool,
    failures: Failures,
    /// It stops everything because too much has failed here.
    gives_up: bool,
    aim: Aim,
}

/// A service of earlier settings.
#[derive(Clone, Debug)]
struct Former {
    service: Service,
    /// It stood above the addresses.
    is_above: bool,
}

impl Takeover {
    /// One that begins; `known` says how a predecessor left a service, by its name.
    pub fn new(settings: VrrpTakeover, is_open: bool, known: impl Fn(&str) -> Condition) -> Self {
        let service = |service: &Arc<VrrpService>| Service::new(service.clone(), known(&service.name));
        let services = settings.services().map(service).collect();
        let (former, failures) = (Vec::new(), Failures::default());
        let (left_running, gives_up, aim) = (Vec::new(), false, Aim::Rest);
        Self { settings, services, former, left_running, is_open, failures, gives_up, aim }
    }

    /// Its part of the configuration.
    pub fn settings(&self) -> &VrrpTakeover {
        &self.settings
    }

    /// Goes on with other settings. A service that is the same runs on; one that is not wanted any more is stopped, and what
    /// was started after it starts again.
    pub fn reconfigure(&mut self, settings: VrrpTakeover) {
        if settings == self.settings {
            return;
        }
        let (mut is_above, mut before) = (self.settings.above.len(), Vec::new());
        let mut restarts = false;
        for mut old in std::mem::take(&mut self.services) {
            let stays = settings.services().any(|new| new.is_same(&old.settings));
            let runs = old.condition == Condition::Running;
            if stays && restarts && runs {
                old.condition = Condition::Broken;
            }
            if let Some(call) = old.call.as_mut().filter(|call| stays && restarts && call.task == Task::Start)
            {
                call.is_unwanted = true;
            }
            restarts |= !stays && old.is_to_stop();
            if stays {
                before.push(old);
            } else {
                self.former.push(Former { service: old, is_above: is_above > 0 });
            }
            is_above = is_above.saturating_sub(1);
        }
        for new in settings.services() {
            let known = before.iter().position(|old| new.is_same(&old.settings));
            self.services.push(match known.map(|at| before.swap_remove(at)) {
                Some(old) => Service { settings: new.clone(), monitor_at: None, ..old },
                None => Service::new(new.clone(), Condition::Unknown),
            });
        }
        self.settings = settings;
    }

    /// Whether the addresses may be there.
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// Whether nothing runs here any more that could be stopped.
    pub fn is_at_rest(&self) -> bool {
        let is_idle = |service: &Service| !service.is_to_stop() && service.call.is_none();
        (!self.is_open || self.is_empty()) && self.all().all(is_idle)
    }

    /// Whether nothing of it runs here: not even something that could not be stopped.
    pub fn is_clean(&self) -> bool {
        self.is_at_rest() && !self.is_littered()
    }

    /// Whether a service could not be stopped.
    pub fn is_littered(&self) -> bool {
        !self.left_running.is_empty() || self.all().any(|service| service.condition == Condition::Unclean)
    }

    /// Numbers of services of earlier settings that may still run, for a successor. It does not stop them, so one that is being
    /// stopped is among them until it has.
    pub fn left_running(&self) -> impl Iterator<Item = u64> {
        let former = self.former.iter().map(|former| &former.service).filter(|service| service.may_run());
        self.left_running.iter().copied().chain(former.map(|service| service.settings.number()))
    }

    /// A predecessor could not stop these.
    pub fn assume_left_running(&mut self, services: Vec<u64>) {
        self.left_running = services;
    }

    /// Whether there is nothing that its addresses could wait for.
    fn is_empty(&self) -> bool {
        self.services.is_empty() && self.former.is_empty()
    }

    /// Whether it stops everything because too much has failed here.
    pub fn gives_up(&self) -> bool {
        self.gives_up
    }

    /// It has, and others may serve.
    pub fn has_given_up(&mut self) {
        self.gives_up = false;
    }

    /// Whether this node is to serve only where nobody else would.
    pub fn is_unfit(&self) -> bool {
        self.failures.unfit_until().is_some() && !self.gives_up
    }

    fn all(&self) -> impl Iterator<Item = &Service> {
        self.former.iter().map(|former| &former.service).chain(&self.services)
    }

    /// What it waits for.
    pub fn pending(&self) -> Option<Pending> {
        self.all()
            .filter_map(|service| service.call.as_ref().map(|call| (service, call)))
            .find(|(_, call)| call.task != Task::Monitor)
            .map(|(service, call)| Pending {
                service: service.settings.name.clone(),
                task: call.task,
                since: call.since,
                until: call.patience.until(),
            })
    }

    /// What is known of each service, for a successor.
    pub fn conditions(&self) -> impl Iterator<Item = (&str, Condition)> {
        self.services.iter().map(|service| {
            let changes = service.call.as_ref().is_some_and(|call| call.task != Task::Monitor);
            let condition = if changes { Condition::Unknown } else { service.condition };
            (service.settings.name.as_str(), condition)
        })
    }

    /// When to call [`Self::go_on`] again.
    pub fn deadline(&self) -> Option<Instant> {
        let calls = self.all().filter_map(|service| service.call.as_ref());
        let monitors = self.services.iter().filter(|service| service.condition == Condition::Running);
        let monitors = monitors.filter_map(|service| service.monitor_at).filter(|_| self.serves());
        calls.map(|call| call.patience.until()).chain(monitors).chain(self.failures.unfit_until()).min()
    }

    /// The agent of a call has ended; whether it was one of ours. [`Self::go_on`] is to follow.
    pub fn ended(&mut self, now: Instant, id: CallId, outcome: Outcome) -> bool {
        let is_it = |service: &Service| service.call.as_ref().is_some_and(|call| call.id == id);
        if let Some(at) = self.former.iter().position(|former| is_it(&former.service)) {
            if let Some((task, result)) = self.former[at].service.ended(outcome) {
                self.former_ended(at, task, result);
            }
            return true;
        }
        let Some(at) = self.services.iter().position(is_it) else { return false };
        if let Some((task, result)) = self.services[at].ended(outcome) {
            self.take_note(now, at, task, result);
        }
        true
    }

    /// Takes the next steps towards `aim`. `next` is the number of the next call.
    pub fn go_on(&mut self, now: Instant, aim: Aim, next: &mut u32, out: &mut Vec<Order>) {
        self.aim = aim;
        self.failures.forget(now);
        if self.is_empty() {
            if !std::mem::replace(&mut self.is_open, true) {
                out.push(Order::Release);
            }
            return;
        }
        for at in 0..self.services.len() {
            if let Some((task, result)) = self.services[at].look(now, out) {
                self.take_note(now, at, task, result);
            }
        }
        for at in (0..self.former.len()).rev() {
            if let Some((task, result)) = self.former[at].service.look(now, out) {
                self.former_ended(at, task, result);
            }
        }
        if self.is_open && aim == Aim::Rest {
            self.is_open = false;
            out.push(Order::Withhold);
        }
        while self.step(now, next, out) {}
        if self.serves() {
            self.services.iter_mut().for_each(|service| service.watch(now, next, out));
        }
    }

    /// Whether everything is to run.
    fn serves(&self) -> bool {
        matches!(self.aim, Aim::Serve | Aim::Hold) && !self.gives_up
    }

    /// One step; whether the next one need not wait.
    fn step(&mut self, now: Instant, next: &mut u32, out: &mut Vec<Order>) -> bool {
        let serves = self.serves();
        let changes =
            |service: &&mut Service| service.call.as_ref().is_some_and(|call| call.task != Task::Monitor);
        let former = self.former.iter_mut().map(|former| &mut former.service);
        if let Some(busy) = former.chain(&mut self.services).find(changes) {
            if !serves && busy.call.as_ref().is_some_and(|call| call.task == Task::Start) {
                busy.interrupt(now, out);
            }
            return false;
        }
        let broken = self.services.iter().position(Service::is_in_the_way).filter(|_| serves);
        let all = self.services.len();
        // What stands above this runs and stays.
        let keep = if serves { broken.unwrap_or(all) } else { 0 };
        let address = self.settings.above.len();
        let is_up = |service: &Service| {
            if serves {
                !matches!(service.condition, Condition::Stopped | Condition::Unknown)
            } else {
                service.is_to_stop()
            }
        };
        if let Some(at) = (keep..all).rev().find(|at| is_up(&self.services[*at])) {
            if at < address && self.is_open {
                return self.withhold(out);
            }
            return stop(&mut self.services[at], now, next, out);
        }
        if self.is_open && (!serves || self.former.iter().any(|former| former.is_above)) {
            return self.withhold(out);
        }
        if let Some(last) = self.former.last_mut().map(|former| &mut former.service) {
            if last.is_to_stop() {
                return stop(last, now, next, out);
            }
            self.left_running.extend((last.condition == Condition::Unclean).then(|| last.settings.number()));
            return self.former.pop().is_some();
        }
        if !serves || self.aim == Aim::Hold {
            return false;
        }
        let runs = |service: &Service| service.condition == Condition::Running;
        let first = self.services.iter().position(|service| !runs(service));
        match first {
            Some(at) if at < address || self.is_open => {
                self.services[at].begin(now, CallId::fresh(next), Task::Start, out);
                false
            }
            _ if !self.is_open => {
                self.is_open = true;
                out.push(Order::Release);
                true
            }
            _ => false,
        }
    }

    fn withhold(&mut self, out: &mut Vec<Order>) -> bool {
        self.is_open = false;
        out.push(Order::Withhold);
        true
    }

    fn take_note(&mut self, now: Instant, at: usize, task: Task, result: Ending) {
        let (serves, takeover) = (self.serves(), &self.settings.name);
        let service = &mut self.services[at];
        let name = &service.settings.name;
        let interval = service.settings.interval;
        let monitor_at = (!interval.is_zero()).then(|| now + interval);
        match (task, result) {
            (Task::Start, Ending::Done) => {
                info!("({takeover}) service {name} runs");
                (service.condition, service.monitor_at) = (Condition::Running, monitor_at);
            }
            (Task::Start, Ending::Unwanted) => service.condition = Condition::Broken,
            (Task::Start, Ending::Failed | Ending::Hopeless) => {
                error!("({takeover}) service {name} does not start");
                service.condition = Condition::Broken;
                self.give_up(now);
            }
            (Task::Stop, Ending::Done | Ending::Unwanted) => {
                info!("({takeover}) service {name} has stopped");
                service.condition = Condition::Stopped;
                self.left_running.retain(|left| *left != service.settings.number());
            }
            (Task::Stop, Ending::Failed | Ending::Hopeless) => {
                error!("({takeover}) service {name} does not stop: it may still run here");
                service.condition = Condition::Unclean;
                if serves {
                    self.give_up(now);
                }
            }
            (Task::Monitor, Ending::Done) => service.monitor_at = monitor_at,
            (Task::Monitor, Ending::Unwanted) => {}
            (Task::Monitor, Ending::Failed | Ending::Hopeless) => {
                warn!("({takeover}) service {name} has failed");
                service.condition = Condition::Broken;
                let (limit, time) = (self.settings.fail_limit, self.settings.fail_time);
                if self.failures.add(now, limit, time) || result == Ending::Hopeless {
                    self.give_up(now);
                }
            }
        }
    }

    fn former_ended(&mut self, at: usize, task: Task, result: Ending) {
        let service = &mut self.former[at].service;
        service.condition = match (task, result) {
            (Task::Stop, Ending::Done | Ending::Unwanted) => Condition::Stopped,
            (Task::Stop, Ending::Failed | Ending::Hopeless) => {
                error!(
                    "({}) service {} does not stop: it may still run here",
                    self.settings.name, service.settings.name
                );
                Condition::Unclean
            }
            (Task::Start | Task::Monitor, _) => Condition::Broken,
        };
    }

    fn give_up(&mut self, now: Instant) {
        let time = self.settings.fail_time;
        let name = &self.settings.name;
        error!(
            "({name}) its services fail here: another node is to serve, for {} s at least",
            time.as_secs()
        );
        self.failures.give_up(now, time);
        self.gives_up = true;
    }
}

/// Stops a service, after the end of whoever asks whether it runs. Never goes on at once.
fn stop(service: &mut Service, now: Instant, next: &mut u32, out: &mut Vec<Order>) -> bool {
    if service.call.is_some() {
        service.interrupt(now, out);
    } else {
        service.begin(now, CallId::fresh(next), Task::Stop, out);
    }
    false
}

#[cfg(test)]
#[path = "takeover_tests.rs"]
mod tests;
