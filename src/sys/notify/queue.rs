//! Schedules the notify scripts of all instances and sync groups. Each has an [`InstanceQueue`] and waits for no other.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::InstanceId;

use super::instance_queue::{InstanceQueue, RunId, StartReason};

/// An action that results from ordering notify scripts, and that the caller of the queue executes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step<H> {
    /// Start this script, and report its exit to [`Queue::ended`].
    Start(RunId, InstanceId, StartReason, H),
    /// Log that the queued notify scripts of this many state changes were dropped.
    Dropped(usize),
}

/// The queued and running notify scripts of all instances.
#[derive(Debug)]
pub(super) struct Queue<H> {
    /// The queues that are not empty.
    instances: HashMap<InstanceId, InstanceQueue<H>>,
    /// The deadline of each queue that has one.
    deadlines: BTreeSet<(Instant, InstanceId)>,
    /// The instance of each running script.
    owners: HashMap<RunId, InstanceId>,
    last_id: u64,
    /// Running notify scripts that started after the shutdown began.
    stops: HashSet<RunId>,
    steps: Vec<Step<H>>,
}

impl<H> Default for Queue<H> {
    fn default() -> Self {
        Self {
            instances: HashMap::new(),
            deadlines: BTreeSet::new(),
            owners: HashMap::new(),
            last_id: 0,
            stops: HashSet::new(),
            steps: Vec::new(),
        }
    }
}

impl<H> Queue<H> {
    /// Queues the scripts for a new state of an instance. They wait at most `wait` for earlier ones.
    pub(super) fn state(&mut self, now: Instant, instance: InstanceId, scripts: Vec<H>, wait: Duration) {
        let mut queue = self.take_queue(instance);
        let dropped = queue.push(now, scripts, wait);
        if dropped > 0 {
            self.steps.push(Step::Dropped(dropped));
        }
        self.advance(now, instance, queue);
    }

    /// Sets the scripts that run if one of an earlier state exits after those of the instance's current state.
    pub(super) fn set_repeatable(&mut self, instance: InstanceId, scripts: Vec<H>) {
        let mut queue = self.take_queue(instance);
        queue.set_repeatable(scripts);
        self.store_queue(instance, queue);
    }

    pub(super) fn cancel_repetitions(&mut self) {
        for instance in self.instance_ids() {
            self.set_repeatable(instance, Vec::new());
        }
    }

    /// Queues the stop scripts of an instance. They and all other queued scripts start soon, in order.
    pub(super) fn stop(&mut self, now: Instant, instance: InstanceId, scripts: Vec<H>, wait: Duration) {
        let mut queue = self.take_queue(instance);
        queue.stop(now);
        self.instances.insert(instance, queue);
        self.state(now, instance, scripts, wait);
    }

    /// At shutdown, shortens the time for which notify scripts wait for earlier ones. Covers every queue,
    /// including those of alert scripts and of deleted instances, which get no stop event.
    pub(super) fn stop_all(&mut self, now: Instant) {
        for instance in self.instance_ids() {
            let mut queue = self.take_queue(instance);
            queue.stop(now);
            self.advance(now, instance, queue);
        }
    }

    /// Whether any notify script is waiting for an earlier one to exit.
    pub(super) fn has_waiting(&self) -> bool {
        self.instances.values().any(InstanceQueue::has_waiting)
    }

    /// Starts `notify_master_rx_lower_pri` alongside the scripts of the current state, or skips it.
    pub(super) fn lower_priority_advert(&mut self, now: Instant, instance: InstanceId, script: H) {
        let mut queue = self.take_queue(instance);
        if queue.admits_lower_priority_script() {
            let id = self.new_run(instance);
            queue.record_lower_priority_start(id, now);
            self.steps.push(Step::Start(id, instance, StartReason::Due, script));
        }
        self.store_queue(instance, queue);
    }

    /// Starts a script that waits for no other, and that neither delays another nor causes its repetition.
    pub(super) fn start_independent(&mut self, instance: InstanceId, script: H) {
        let id = self.new_run(instance);
        self.steps.push(Step::Start(id, instance, StartReason::Due, script));
    }

    /// Records a script that a previous process has `started`. Its exit must be reported to [`Self::ended`].
    pub(super) fn adopt(&mut self, instance: InstanceId, started: Instant, is_overtaken: bool) -> RunId {
        let id = self.new_run(instance);
        let mut queue = self.take_queue(instance);
        queue.adopt(id, started, is_overtaken);
        self.store_queue(instance, queue);
        id
    }

    /// Records that a script has exited or could not be started.
    pub(super) fn ended(&mut self, now: Instant, id: RunId) {
        let Some(instance) = self.owners.remove(&id) else { return };
        self.stops.remove(&id);
        let mut queue = self.take_queue(instance);
        queue.record_exit(id, now);
        self.advance(now, instance, queue);
    }

    /// When a notify script next stops waiting for earlier ones.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// Starts the notify scripts whose wait for earlier scripts has timed out.
    pub(super) fn due(&mut self, now: Instant) {
        while let Some((deadline, instance)) = self.deadlines.first().copied()
            && deadline <= now
        {
            let queue = self.take_queue(instance);
            self.advance(now, instance, queue);
        }
    }

    /// Whether scripts that the shutdown must wait for are queued or running.
    pub(super) fn is_stopping(&self) -> bool {
        !self.stops.is_empty()
            || self.instances.values().any(|queue| queue.is_stopping() && queue.has_waiting())
    }

    /// Whether a script is still running although those of a later state change have started.
    pub(super) fn is_overtaken(&self, id: RunId) -> bool {
        let queue = self.owners.get(&id).and_then(|instance| self.instances.get(instance));
        queue.is_some_and(|queue| queue.is_overtaken(id))
    }

    /// Returns the instance of a script that has not exited.
    pub(super) fn owner(&self, id: RunId) -> Option<InstanceId> {
        self.owners.get(&id).copied()
    }

    /// Returns the scripts of an instance that have not exited, oldest first.
    pub(super) fn running(&self, instance: InstanceId) -> impl Iterator<Item = RunId> {
        self.instances.get(&instance).into_iter().flat_map(InstanceQueue::running)
    }

    /// Whether notify scripts of this instance are queued.
    pub(super) fn has_queued(&self, instance: InstanceId) -> bool {
        self.instances.get(&instance).is_some_and(InstanceQueue::has_waiting)
    }

    /// Returns the instances with queued scripts.
    pub(super) fn with_queued(&self) -> impl Iterator<Item = InstanceId> {
        self.deadlines.iter().map(|(_, instance)| *instance).filter(|instance| self.has_queued(*instance))
    }

    /// Whether scripts of this instance are queued or running.
    pub(super) fn has_scripts(&self, instance: InstanceId) -> bool {
        self.instances.contains_key(&instance)
    }

    /// Takes the actions that the notify script queue has produced since the last call.
    pub(super) fn take_steps(&mut self) -> Vec<Step<H>> {
        std::mem::take(&mut self.steps)
    }

    /// Whether no notify script of any instance is queued or running.
    pub(super) fn is_empty(&self) -> bool {
        self.instances.is_empty()
    }

    fn instance_ids(&self) -> Vec<InstanceId> {
        self.instances.keys().copied().collect()
    }

    /// Starts the scripts of `queue` that are due, and stores it.
    fn advance(&mut self, now: Instant, instance: InstanceId, mut queue: InstanceQueue<H>) {
        while let Some((reason, scripts)) = queue.take_due(now) {
            for script in scripts {
                let id = self.new_run(instance);
                queue.record_start(id, now);
                if queue.is_stopping() {
                    self.stops.insert(id);
                }
                self.steps.push(Step::Start(id, instance, reason, script));
            }
        }
        self.store_queue(instance, queue);
    }

    fn new_run(&mut self, instance: InstanceId) -> RunId {
        self.last_id += 1;
        let id = RunId(self.last_id);
        self.owners.insert(id, instance);
        id
    }

    /// Removes the queue of an instance and its deadline, so that a change to the queue leaves no stale deadline.
    fn take_queue(&mut self, instance: InstanceId) -> InstanceQueue<H> {
        let queue = self.instances.remove(&instance).unwrap_or_default();
        if let Some(deadline) = queue.deadline() {
            self.deadlines.remove(&(deadline, instance));
        }
        queue
    }

    fn store_queue(&mut self, instance: InstanceId, queue: InstanceQueue<H>) {
        if queue.is_empty() {
            return;
        }
        if let Some(deadline) = queue.deadline() {
            self.deadlines.insert((deadline, instance));
        }
        self.instances.insert(instance, queue);
    }
}

#[cfg(test)]
mod tests;
