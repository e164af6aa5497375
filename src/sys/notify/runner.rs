//! Runs the notify scripts of VRRP instances and sync groups as processes.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};
use std::pin::pin;
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::time::timeout;
use tracing::{info, warn};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::notify::{Call, ScriptFailure, calls};
use vrrpd_proto::track::RunResult;
use vrrpd_proto::vrrp::{Notice, NoticeKind};

use super::failures::{Failures, Period};
use super::instance_queue::{FOREGROUND_AGE, RunId, STOP_WAIT_TIMEOUT, StartReason};
use super::queue::{Queue, Step};
use crate::script::{Group, NotifyRun, ScriptPermissions, Starter, TaskEvent, Tasks};

/// Runs the notify scripts of all instances.
///
/// A script is never killed for running long; only a shutdown ends it.
#[derive(Debug, Default)]
pub struct NotifyRunner {
    permissions: ScriptPermissions,
    /// The value of `notify_wait`.
    wait: Duration,
    is_shutting_down: bool,
    queue: Queue<Job>,
    /// Notify scripts that are ready to start, each with the time at which it became ready.
    ready: VecDeque<(Instant, RunId, InstanceId, Job)>,
    /// For each instance, the number of its notify scripts that are ready to start.
    ready_of: HashMap<InstanceId, usize>,
    groups: HashMap<RunId, (Group, Job)>,
    /// The PIDs of the scripts that were adopted or have run for [`Self::BUSY_TIME`].
    pids: HashMap<RunId, i32>,
    /// The instances whose [`Self::running`] scripts may have changed.
    changed: HashSet<InstanceId>,
    /// When a script of each instance last ended.
    last_exits: HashMap<InstanceId, Instant>,
    failures: Failures,
    starter: Starter,
    /// The notify scripts that have just been started and may still be using the CPU.
    starting: HashSet<RunId>,
    /// One task per running notify script. It reports when the script has exited or has run long enough for another to
    /// start.
    tasks: Tasks<Settled, Exited>,
}

/// A notify script that is queued or running.
#[derive(Clone, Debug)]
struct Job {
    call: Call,
    period: Period,
    /// Whether a peer can trigger the script at will, so that its failures must not flood the log.
    is_triggered_by_peer: bool,
    /// Whether the script has already run for the current state.
    is_repetition: bool,
    /// For `notify_drain`, from when the end of a shutdown terminates the script.
    terminable_from: Option<Instant>,
}

/// A notify script that has ended. It has no result if it was adopted or never started.
type Exited = (RunId, Option<RunResult>);

/// A notify script that has run long enough for another to start.
#[derive(Debug)]
struct Settled {
    id: RunId,
    /// `None` while the spawn of the script hangs.
    pid: Option<i32>,
}

/// Reports that a notify script has exited, or has run long enough for another to start. Pass it to
/// [`NotifyRunner::ended`].
#[derive(Debug)]
pub struct NotifyRunEvent(TaskEvent<Settled, Exited>);

/// The process of a notify script.
#[derive(Clone, Copy, Debug)]
pub struct RunningScript {
    pub pid: i32,
    /// Whether the scripts of a later state change have started.
    pub is_overtaken: bool,
}

impl NotifyRunner {
    /// The age after which a notify script has no effect on any other.
    pub const FOREGROUND_AGE: Duration = FOREGROUND_AGE;
    /// How long a `notify_alert` script may wait for the previous one. No client depends on these scripts, and a
    /// repetition would raise the alert twice, so they keep their order by waiting longer.
    const ALERT_WAIT: Duration = Duration::from_secs(10);
    /// Maximum number of notify scripts that are starting at once, so that adverts stay on time when a
    /// thousand instances become MASTER. It also limits how many scripts a worker crash can lose, since the
    /// next worker assumes that they ran.
    const MAX_STARTING: usize = 4;
    /// A notify script that runs longer than this is assumed to be blocked rather than using the CPU, so
    /// another may start.
    const BUSY_TIME: Duration = Duration::from_millis(5);
    /// How long other notify scripts wait for one whose spawn hangs, as it may on a dead file server.
    const SPAWN_TIMEOUT: Duration = Duration::from_secs(1);
    /// Maximum number of notify scripts spawned in a row, so that adverts can be sent in between.
    const BURST: usize = 2;
    /// Minimum time that a notify script gets at shutdown. keepalived allows this much even with
    /// `child_wait_time 0`.
    pub const MIN_TIME_AT_STOP: Duration = Duration::from_secs(1);

    /// Creates a runner for the notify scripts that passed validation in `permissions`. `wait` is `notify_wait`.
    pub fn new(permissions: ScriptPermissions, wait: Duration) -> Self {
        Self { permissions, wait, ..Self::default() }
    }

    /// Applies a new configuration, and forgets earlier failures. Running scripts continue.
    pub fn reconfigure(&mut self, permissions: ScriptPermissions, wait: Duration) {
        self.permissions = permissions;
        self.wait = wait;
        self.failures.clear();
        if !self.may_repeat() {
            self.queue.cancel_repetitions();
        }
    }

    /// Ends all repetitions. The stop scripts are queued only when the services and VIPs have been removed.
    pub fn begin_shutdown(&mut self) {
        self.is_shutting_down = true;
        self.queue.cancel_repetitions();
    }

    fn may_repeat(&self) -> bool {
        !self.wait.is_zero() && !self.is_shutting_down
    }

    /// Returns the first script of an instance or sync group that has failed since its last state change or reload.
    pub fn failure(&self, instance: InstanceId) -> Option<&ScriptFailure> {
        self.failures.get(instance)
    }

    /// Queues the notify scripts for an event of an instance, with the optional environment `variable`. They
    /// start in a later call of [`Self::due`].
    pub fn notice(
        &mut self,
        now: Instant,
        instance: InstanceId,
        notice: &Notice,
        variable: Option<(String, String)>,
    ) {
        if matches!(notice.kind, NoticeKind::Entered(_)) {
            self.failures.end_period(instance);
        }
        let mut jobs = self.jobs(instance, notice, variable);
        match notice.kind {
            NoticeKind::Entered(_) => self.queue_state(now, instance, jobs),
            NoticeKind::Deleted => {
                self.failures.end_period(instance);
                self.queue_state(now, instance, jobs);
            }
            NoticeKind::Stopped => self.queue.stop(now, instance, jobs, self.wait),
            NoticeKind::LowerPriorityAdvert => {
                if let Some(job) = jobs.pop() {
                    self.queue.lower_priority_advert(now, instance, job);
                }
            }
            NoticeKind::Conflict { .. } | NoticeKind::Alert { .. } | NoticeKind::NodeAlert { .. } => {
                self.queue.state(now, alerts_of(instance), jobs, Self::ALERT_WAIT);
            }
            NoticeKind::Draining => {
                if let Some(job) = jobs.pop() {
                    let terminable_from = Some(now + Self::MIN_TIME_AT_STOP);
                    self.queue.start_independent(instance, Job { terminable_from, ..job });
                }
            }
            NoticeKind::PriorityChanged(_) | NoticeKind::Kept(_) => {}
        }
        self.take_steps(now, &notice.name);
    }

    fn jobs(
        &mut self,
        instance: InstanceId,
        notice: &Notice,
        variable: Option<(String, String)>,
    ) -> Vec<Job> {
        let is_triggered_by_peer = notice.kind == NoticeKind::LowerPriorityAdvert;
        let mut jobs = Vec::new();
        for mut call in calls(notice).into_iter().filter(|call| self.permissions.get(&call.command).is_ok()) {
            call.variables.extend(variable.clone());
            let period = self.failures.period(instance);
            jobs.push(Job {
                call,
                period,
                is_triggered_by_peer,
                is_repetition: false,
                terminable_from: None,
            });
        }
        jobs
    }

    fn queue_state(&mut self, now: Instant, instance: InstanceId, jobs: Vec<Job>) {
        self.queue.state(now, instance, jobs.clone(), self.wait);
        if self.may_repeat() {
            self.queue.set_repeatable(instance, jobs);
        }
    }

    /// Records `notice` as the state that was notified last, without running its scripts. If a script of an earlier
    /// state is still running, the scripts for `notice` run when that script has finished, because it may have undone
    /// their work.
    pub fn set_repeatable(
        &mut self,
        instance: InstanceId,
        notice: &Notice,
        variable: Option<(String, String)>,
    ) {
        if self.may_repeat() && self.has_scripts(instance) {
            let jobs = self.jobs(instance, notice, variable);
            self.queue.set_repeatable(instance, jobs);
        }
    }

    /// Treats a script that a previous VRRP process has `started` as running until `exit` completes. Must precede
    /// [`Self::notice`], and needs a tokio runtime.
    pub fn adopt(
        &mut self,
        instance: InstanceId,
        script: RunningScript,
        started: Instant,
        exit: impl Future + Send + 'static,
    ) {
        let id = self.queue.adopt(instance, started, script.is_overtaken);
        self.pids.insert(id, script.pid);
        self.tasks.spawn(async move {
            exit.await;
            (id, None)
        });
    }

    /// Whether no script is queued or running.
    pub fn is_idle(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether scripts of this instance are queued or running.
    pub fn has_scripts(&self, instance: InstanceId) -> bool {
        self.queue.has_scripts(instance)
    }

    /// Returns when a script of this instance last ended.
    pub fn last_exit(&self, instance: InstanceId) -> Option<Instant> {
        self.last_exits.get(&instance).copied()
    }

    /// Returns the scripts of an instance that a replacement VRRP process would have to adopt, oldest first.
    pub fn running(&self, instance: InstanceId) -> impl Iterator<Item = RunningScript> {
        self.queue.running(instance).filter_map(|id| {
            Some(RunningScript { pid: *self.pids.get(&id)?, is_overtaken: self.queue.is_overtaken(id) })
        })
    }

    /// Takes the instances whose [`Self::running`] scripts may have changed since the last call.
    pub fn take_changed(&mut self) -> HashSet<InstanceId> {
        std::mem::take(&mut self.changed)
    }

    /// When notify scripts are next due to be started by [`Self::due`]; in the past while some are ready.
    pub fn deadline(&self) -> Option<Instant> {
        let ready = self.ready.front().map(|(since, ..)| *since).filter(|_| self.has_room());
        ready.or_else(|| self.queue.deadline())
    }

    /// Starts a few of the scripts that are ready. Calls `on_last` just before the last queued script of an
    /// instance starts.
    ///
    /// Must be called within a tokio runtime.
    pub fn due(&mut self, now: Instant, mut on_last: impl FnMut(InstanceId)) {
        self.queue.due(now);
        self.take_steps(now, "");
        for _ in 0..Self::BURST {
            if !self.has_room() {
                return;
            }
            let Some((_, id, instance, job)) = self.ready.pop_front() else { return };
            self.decrement_ready(instance);
            if !self.has_unstarted(instance) {
                on_last(instance);
            }
            if !self.start(id, job) {
                self.ended(now, NotifyRunEvent(TaskEvent::Finished((id, None))));
            }
        }
    }

    fn has_room(&self) -> bool {
        self.starting.len() < Self::MAX_STARTING
    }

    /// Waits until a notify script exits, or has run long enough for another to start; forever while none
    /// runs. Cancel-safe.
    pub async fn next(&mut self) -> NotifyRunEvent {
        NotifyRunEvent(self.tasks.next().await)
    }

    /// Records that a notify script has exited or has run for a while, which may allow queued scripts to start.
    pub fn ended(&mut self, now: Instant, ended: NotifyRunEvent) {
        let (TaskEvent::Progress(Settled { id, .. }) | TaskEvent::Finished((id, _))) = ended.0;
        self.starting.remove(&id);
        self.changed.extend(self.queue.owner(id));
        match ended.0 {
            TaskEvent::Progress(Settled { pid, .. }) => self.pids.extend(pid.map(|pid| (id, pid))),
            TaskEvent::Finished((_, result)) => {
                self.pids.remove(&id);
                if let Some(((_, job), result)) = self.groups.remove(&id).zip(result) {
                    self.record_result(&job, &result);
                }
                self.last_exits.extend(self.queue.owner(id).map(|instance| (instance, now)));
                self.queue.ended(now, id);
                self.take_steps(now, "");
            }
        }
    }

    fn record_result(&mut self, job: &Job, result: &RunResult) {
        let Job { call, period, is_triggered_by_peer, is_repetition, .. } = job;
        let Some(failure) = ScriptFailure::of(&call.command, result.clone()) else { return };
        // A second `mount` or `ip route add` fails because the first one has succeeded, which is no problem.
        let is_first_failure = !is_repetition && self.failures.record(*period, failure);
        if is_first_failure || !is_triggered_by_peer {
            warn!(instance = &*call.instance, "{call} {}", result.describe().reveal());
        }
    }

    /// Returns the longest time that a shutdown may wait for notify scripts.
    pub fn longest_stop(child_wait_time: Duration) -> Duration {
        child_wait_time.max(Self::MIN_TIME_AT_STOP) + STOP_WAIT_TIMEOUT
    }

    /// Begins the shutdown and returns how long to wait for notify scripts. That is longer if some are still queued, so
    /// that they also get their full `child_wait_time`.
    pub fn stop(&mut self, now: Instant, child_wait_time: Duration) -> Duration {
        self.queue.stop_all(now);
        self.take_steps(now, "");
        if self.queue.has_waiting() {
            Self::longest_stop(child_wait_time)
        } else {
            child_wait_time.max(Self::MIN_TIME_AT_STOP)
        }
    }

    /// Whether a notify script has yet to be started, or a script that started during the shutdown is still
    /// running.
    pub fn is_stopping(&self) -> bool {
        self.queue.is_stopping() || self.is_starting()
    }

    /// Whether a notify script is ready to start or is being spawned.
    pub fn is_starting(&self) -> bool {
        !self.ready.is_empty() || !self.starting.is_empty()
    }

    /// Returns the instances with scripts that are being spawned, or will be within a limited time.
    pub fn upcoming(&self) -> impl Iterator<Item = InstanceId> {
        let starting = self.starting.iter().filter_map(|id| self.queue.owner(*id));
        self.queue.with_queued().chain(self.ready_of.keys().copied()).chain(starting)
    }

    pub fn has_unstarted(&self, instance: InstanceId) -> bool {
        self.queue.has_queued(instance) || self.ready_of.contains_key(&instance)
    }

    /// At the end of a shutdown, terminates the scripts of earlier states, so that they cannot undo the stop scripts, and
    /// any `notify_drain` script that hangs. As in keepalived, the processes that they have started continue.
    pub fn terminate_outdated(&self, now: Instant) {
        for (id, (group, Job { call, terminable_from, .. })) in &self.groups {
            let instance = &*call.instance;
            if self.queue.is_overtaken(*id) {
                warn!(instance, "{call} of an earlier state is still running; terminating it");
                group.terminate_leader();
            } else if terminable_from.is_some_and(|from| from <= now) {
                warn!(instance, "{call} is still running after the drain has ended; terminating it");
                group.terminate_leader();
            }
        }
    }

    /// Kills every running script with its children, and logs each script that is killed or was never started.
    pub fn kill_all(&self) {
        for (group, Job { call, .. }) in self.groups.values() {
            warn!(instance = &*call.instance, "{call} is still running after child_wait_time; killing it");
            group.end(Signal::SIGKILL);
        }
        for (.., Job { call, .. }) in &self.ready {
            warn!(instance = &*call.instance, "{call} could not start within child_wait_time - not run");
        }
    }

    /// Marks the notify scripts that the queue has released as ready to start, and logs any state changes that the
    /// queue dropped. `name` is the instance name for that message.
    fn take_steps(&mut self, now: Instant, name: &str) {
        for step in self.queue.take_steps() {
            match step {
                Step::Start(id, instance, reason, job) => {
                    log_start(reason, &job.call);
                    self.changed.insert(instance);
                    *self.ready_of.entry(instance).or_default() += 1;
                    let job = Job { is_repetition: reason == StartReason::Repetition, ..job };
                    self.ready.push_back((now, id, instance, job));
                }
                Step::Dropped(states) => warn!(
                    instance = name,
                    "Notify scripts are too slow: skipping the oldest of the queued state changes ({states})"
                ),
            }
        }
    }

    fn decrement_ready(&mut self, instance: InstanceId) {
        if let Entry::Occupied(mut count) = self.ready_of.entry(instance) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }

    /// Spawns a script in the background. Returns `false` if it is not permitted to run.
    fn start(&mut self, id: RunId, job: Job) -> bool {
        let call = &job.call;
        let Ok(permission) = self.permissions.get(&call.command) else { return false };
        let configured = call.command.argv.iter().skip(1);
        let args = configured.chain(&call.appended).cloned().collect();
        let (group, permission, starter) = (Group::default(), permission.clone(), self.starter.clone());
        let (script, instance, variables) = (call.to_string(), call.instance.clone(), call.variables.clone());
        self.groups.insert(id, (group.clone(), job));
        self.starting.insert(id);
        let settle = self.tasks.reporter();
        self.tasks.spawn(async move {
            let mut starts = pin!(NotifyRun::start(&starter, group, permission, args, variables));
            let started = match timeout(Self::SPAWN_TIMEOUT, &mut starts).await {
                Ok(started) => started,
                Err(_) => {
                    settle(Settled { id, pid: None });
                    starts.await
                }
            };
            let run = match started {
                Ok(run) => run,
                Err(error) => {
                    warn!(instance = &*instance, "{script} cannot be started: {error}");
                    return (id, None);
                }
            };
            let pid = Some(run.pid());
            let mut ends = pin!(run.ended());
            if let Ok(result) = timeout(Self::BUSY_TIME, &mut ends).await {
                return (id, Some(result));
            }
            settle(Settled { id, pid });
            (id, Some(ends.await))
        });
        true
    }
}

fn log_start(reason: StartReason, call: &Call) {
    let instance = &*call.instance;
    match reason {
        StartReason::Due => {}
        StartReason::Overlapping => {
            info!(instance, "{call} starts while earlier notify scripts are still running");
        }
        StartReason::Repetition => warn!(
            instance,
            "Running {call} again, because a script of an earlier state finished after it; \
             `notify_wait 0` in `global_defs` disables this repetition"
        ),
    }
}

/// Returns the queue key for an instance's alert scripts: the bitwise complement of its ID, which cannot collide
/// because IDs count up from 0. Alerts get their own queue so that they do not delay the scripts for state changes.
fn alerts_of(instance: InstanceId) -> InstanceId {
    InstanceId(!instance.0)
}

#[cfg(test)]
mod tests;
