//! Decides the order in which notify scripts start.
//!
//! The scripts of one state change start together. Those of the instance's next state change wait for them
//! until they have exited or run for [`InstanceQueue::WAIT_TIMEOUT`]. At shutdown the limit is
//! [`InstanceQueue::STOP_WAIT_TIMEOUT`]. Instances do not wait for each other.

use std::collections::{BTreeSet, HashMap, HashSet};

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::InstanceId;

use super::instance_queue::{InstanceQueue, StartReason};

/// Identifies a started notify script; never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct RunId(pub(super) u64);

/// An action that results from ordering notify scripts, and that the caller of the queue executes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step<H> {
    /// Start this script, and report its exit to [`Queue::ended`].
    Start(RunId, InstanceId, StartReason, H),
    /// Log that the queued notify scripts of this many state changes were dropped.
    Dropped(usize),
}

/// The instance and state change that a running notify script belongs to.
#[derive(Clone, Copy, Debug)]
struct Running {
    instance: InstanceId,
    state: u64,
}

/// The queued and running notify scripts of all instances.
#[derive(Debug)]
pub(super) struct Queue<H> {
    instances: HashMap<InstanceId, InstanceQueue<H>>,
    due: BTreeSet<(Instant, InstanceId)>,
    running: HashMap<RunId, Running>,
    last: u64,
    /// The running `notify_master_rx_lower_pri` script of each instance.
    lower_priority_scripts: HashMap<InstanceId, RunId>,
    /// Running notify scripts that started after the shutdown began.
    stops: HashSet<RunId>,
    steps: Vec<Step<H>>,
    /// The changes for [`Self::take_waits`].
    waits: HashMap<InstanceId, Option<Instant>>,
}

impl<H> Default for Queue<H> {
    fn default() -> Self {
        Self {
            instances: HashMap::new(),
            due: BTreeSet::new(),
            running: HashMap::new(),
            last: 0,
            lower_priority_scripts: HashMap::new(),
            stops: HashSet::new(),
            steps: Vec::new(),
            waits: HashMap::new(),
        }
    }
}

impl<H> Queue<H> {
    /// Queues the scripts for a new state of an instance.
    pub(super) fn state(&mut self, now: Instant, instance: InstanceId, scripts: Vec<H>) {
        if !scripts.is_empty() {
            let dropped = self.instances.entry(instance).or_default().push(scripts);
            if dropped > 0 {
                self.steps.push(Step::Dropped(dropped));
            }
            self.advance(now, instance);
        }
    }

    /// Queues the stop scripts of an instance. They and all other queued scripts start soon, in order.
    pub(super) fn stop(&mut self, now: Instant, instance: InstanceId, scripts: Vec<H>) {
        self.instances.entry(instance).or_default().stop(now);
        self.state(now, instance, scripts);
        self.advance(now, instance);
    }

    /// At shutdown, shortens the time for which notify scripts wait for earlier ones. Covers every queue,
    /// including those of alert scripts and of deleted instances, which get no stop event.
    pub(super) fn stop_all(&mut self, now: Instant) {
        let instances: Vec<InstanceId> = self.instances.keys().copied().collect();
        for instance in instances {
            self.stop(now, instance, Vec::new());
        }
    }

    /// Whether any notify script is waiting for an earlier one to exit.
    pub(super) fn has_waiting(&self) -> bool {
        self.instances.values().any(InstanceQueue::has_waiting)
    }

    /// Starts `notify_master_rx_lower_pri` alongside the scripts of the current state. Since a peer can
    /// trigger this script at will, it is skipped while its previous run continues or other scripts are
    /// queued.
    pub(super) fn lower_priority_advert(&mut self, instance: InstanceId, script: H) {
        if self.lower_priority_scripts.contains_key(&instance) {
            return;
        }
        let queue = self.instances.entry(instance).or_default();
        if queue.join() {
            let state = queue.state();
            let id = self.start(instance, state);
            self.lower_priority_scripts.insert(instance, id);
            self.steps.push(Step::Start(id, instance, StartReason::Due, script));
        }
    }

    /// Makes later scripts of an instance wait for one that a previous process has `started`. Its exit must be reported
    /// to [`Self::ended`].
    pub(super) fn adopt(&mut self, instance: InstanceId, started: Instant) -> RunId {
        let queue = self.instances.entry(instance).or_default();
        queue.adopt(started);
        self.waits.insert(instance, queue.blocked_until());
        let state = queue.state();
        self.start(instance, state)
    }

    /// Records that a script has exited or could not be started.
    pub(super) fn ended(&mut self, now: Instant, id: RunId) {
        let Some(Running { instance, state }) = self.running.remove(&id) else { return };
        self.stops.remove(&id);
        if self.lower_priority_scripts.get(&instance) == Some(&id) {
            self.lower_priority_scripts.remove(&instance);
        }
        if let Some(queue) = self.instances.get_mut(&instance) {
            queue.ended(state);
        }
        self.advance(now, instance);
    }

    /// When a queued notify script next stops waiting for earlier ones; `None` if only the exit of a script
    /// can let another start.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.due.first().map(|(due, _)| *due)
    }

    /// Starts the queued notify scripts whose wait for earlier scripts has timed out.
    pub(super) fn due(&mut self, now: Instant) {
        while let Some((due, instance)) = self.due.first().copied() {
            if due > now {
                return;
            }
            self.advance(now, instance);
        }
    }

    /// Whether scripts that the shutdown must wait for are queued or running.
    pub(super) fn is_stopping(&self) -> bool {
        !self.stops.is_empty()
            || self.instances.values().any(|queue| queue.is_stopping() && queue.has_waiting())
    }

    /// Whether a script is still running although those of a later state change have started.
    pub(super) fn is_overtaken(&self, id: RunId) -> bool {
        self.running.get(&id).is_some_and(|Running { instance, state }| {
            self.instances.get(instance).is_some_and(|queue| queue.state() != *state)
        })
    }

    /// Returns the instance of a script that has not exited.
    pub(super) fn owner(&self, id: RunId) -> Option<InstanceId> {
        self.running.get(&id).map(|running| running.instance)
    }

    /// Whether notify scripts of this instance are queued.
    pub(super) fn has_queued(&self, instance: InstanceId) -> bool {
        self.instances.get(&instance).is_some_and(InstanceQueue::has_waiting)
    }

    /// Returns the instances with queued scripts that start at a known time at the latest.
    pub(super) fn scheduled(&self) -> impl Iterator<Item = InstanceId> {
        self.due.iter().map(|(_, instance)| *instance)
    }

    /// Whether scripts of this instance are queued or running.
    pub(super) fn has_scripts(&self, instance: InstanceId) -> bool {
        self.instances.contains_key(&instance)
    }

    /// Takes the actions that the notify script queue has produced since the last call.
    pub(super) fn take_steps(&mut self) -> Vec<Step<H>> {
        std::mem::take(&mut self.steps)
    }

    /// Takes the [`InstanceQueue::blocked_until`] of each instance whose scripts have changed since the last call.
    pub(super) fn take_waits(&mut self) -> HashMap<InstanceId, Option<Instant>> {
        std::mem::take(&mut self.waits)
    }

    /// Whether no notify script of any instance is queued or running.
    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.instances.is_empty()
    }

    fn advance(&mut self, now: Instant, instance: InstanceId) {
        self.unschedule(instance);
        let stopping = self.instances.get(&instance).is_some_and(InstanceQueue::is_stopping);
        while let Some((state, reason, scripts)) =
            self.instances.get_mut(&instance).and_then(|queue| queue.next(now))
        {
            for script in scripts {
                let id = self.start(instance, state);
                if stopping {
                    self.stops.insert(id);
                }
                self.steps.push(Step::Start(id, instance, reason, script));
            }
        }
        self.schedule(instance);
    }

    fn start(&mut self, instance: InstanceId, state: u64) -> RunId {
        self.last += 1;
        let id = RunId(self.last);
        self.running.insert(id, Running { instance, state });
        id
    }

    fn unschedule(&mut self, instance: InstanceId) {
        if let Some(due) = self.instances.get_mut(&instance).and_then(|queue| queue.scheduled.take()) {
            self.due.remove(&(due, instance));
        }
    }

    fn schedule(&mut self, instance: InstanceId) {
        let Some(queue) = self.instances.get_mut(&instance) else { return };
        self.waits.insert(instance, queue.blocked_until());
        if queue.is_empty() {
            self.instances.remove(&instance);
            return;
        }
        queue.scheduled = queue.due();
        self.due.extend(queue.scheduled.map(|due| (due, instance)));
    }
}

#[cfg(test)]
#[path = "queue_tests.rs"]
mod tests;
