//! Runs the notify scripts of VRRP instances and sync groups as processes.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};
use std::pin::pin;
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tracing::warn;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::InstanceId;
use vrrpd_proto::notify::{Call, calls};
use vrrpd_proto::vrrp::{Notice, NoticeKind};

use super::instance_queue::{InstanceQueue, StartReason};
use super::queue::{HookId, Queue, Step};
use crate::script::{Group, ScriptPermissions, Starter};

/// Runs the notify scripts of all instances.
///
/// A script is never killed for running long; only [`Self::kill_all`] ends it.
#[derive(Debug)]
pub struct Hooks {
    permissions: ScriptPermissions,
    queue: Queue<Call>,
    steps: Vec<Step<Call>>,
    /// Notify scripts that are ready to start, each with the time at which it became ready.
    ready: VecDeque<(Instant, HookId, Call)>,
    /// The number of scripts in `ready` for each instance.
    ready_of: HashMap<InstanceId, usize>,
    groups: HashMap<HookId, (Group, Call)>,
    starter: Starter,
    /// Scripts that started a moment ago and may still be using the CPU.
    starting: HashSet<HookId>,
    settled: (UnboundedSender<HookId>, UnboundedReceiver<HookId>),
    ended: JoinSet<HookId>,
}

/// Event that a notify script has exited, or has run long enough for another to start. Pass it to
/// [`Hooks::ended`].
#[derive(Debug)]
pub struct HookEvent(EventKind);

#[derive(Debug)]
enum EventKind {
    /// The script is still running, but is assumed to be waiting rather than using the CPU.
    Settled(HookId),
    Ended(HookId),
}

impl Default for Hooks {
    fn default() -> Self {
        Self::new(ScriptPermissions::default())
    }
}

impl Hooks {
    /// Maximum number of notify scripts that are starting at once, so that a thousand instances that become
    /// MASTER still have the CPU time to send adverts. The limit also bounds the scripts lost in a worker
    /// crash, since the next worker assumes that they ran.
    const MAX_STARTING: usize = 4;
    /// A notify script that runs longer than this is assumed to be blocked rather than using the CPU, so
    /// another may start.
    const BUSY_TIME: Duration = Duration::from_millis(5);
    /// A spawn that takes longer than this, as on a dead file server, no longer delays other scripts.
    const SPAWN_TIMEOUT: Duration = Duration::from_secs(1);
    /// Number of scripts spawned in one step, so that adverts can be sent between steps.
    const BURST: usize = 2;
    /// Minimum time that a notify script gets at shutdown. keepalived allows this much even with
    /// `child_wait_time 0`.
    pub const MIN_TIME_AT_STOP: Duration = Duration::from_secs(1);

    /// Creates a runner for the scripts that `permissions` allows.
    pub fn new(permissions: ScriptPermissions) -> Self {
        Self {
            permissions,
            queue: Queue::default(),
            steps: Vec::new(),
            ready: VecDeque::new(),
            ready_of: HashMap::new(),
            groups: HashMap::new(),
            starter: Starter::default(),
            starting: HashSet::new(),
            settled: unbounded_channel(),
            ended: JoinSet::new(),
        }
    }

    /// Applies the script permissions of a new configuration. Running scripts continue.
    pub fn set_permissions(&mut self, permissions: ScriptPermissions) {
        self.permissions = permissions;
    }

    /// Queues the notify scripts for an event of an instance, with `variable` in their environment. They
    /// start in a later call of [`Self::due`].
    pub fn notice(
        &mut self,
        now: Instant,
        instance: InstanceId,
        notice: &Notice,
        variable: Option<(String, String)>,
    ) {
        let mut calls = calls(notice);
        calls.iter_mut().for_each(|call| call.variables.extend(variable.clone()));
        calls.retain(|call| self.permissions.get(&call.command).is_ok());
        match notice.kind {
            NoticeKind::Entered(_) | NoticeKind::Deleted => {
                self.queue.state(now, instance, calls, &mut self.steps);
            }
            NoticeKind::Stopped => self.queue.stop(now, instance, calls, &mut self.steps),
            NoticeKind::HeardLowerPriority => {
                if let Some(call) = calls.pop() {
                    self.queue.lower_priority_advert(instance, call, &mut self.steps);
                }
            }
            NoticeKind::Conflict { .. } | NoticeKind::Trouble { .. } => {
                self.queue.state(now, alerts_of(instance), calls, &mut self.steps);
            }
            NoticeKind::PriorityChanged(_) | NoticeKind::Kept(_) => {}
        }
        self.take_steps(now, &notice.name);
    }

    /// Whether scripts of this instance are queued or running.
    pub fn has_scripts(&self, instance: InstanceId) -> bool {
        self.queue.has_scripts(instance)
    }

    /// When to call [`Self::due`]; in the past while scripts are ready to start.
    pub fn deadline(&self) -> Option<Instant> {
        let ready = self.ready.front().map(|(since, ..)| *since).filter(|_| self.has_room());
        ready.or_else(|| self.queue.deadline())
    }

    /// Starts a few of the scripts that are ready. Calls `on_last` just before the last queued script of an
    /// instance starts.
    ///
    /// Must be called within a tokio runtime.
    pub fn due(&mut self, now: Instant, mut on_last: impl FnMut(InstanceId)) {
        self.queue.due(now, &mut self.steps);
        self.take_steps(now, "");
        for _ in 0..Self::BURST {
            if !self.has_room() {
                return;
            }
            let Some((_, id, call)) = self.ready.pop_front() else { return };
            if let Some(instance) = self.queue.instance(id) {
                self.decrement_ready(instance);
            }
            if let Some(instance) = self.queue.instance(id).filter(|instance| !self.has_unstarted(*instance))
            {
                on_last(instance);
            }
            if !self.start(id, call) {
                self.ended(now, HookEvent(EventKind::Ended(id)));
            }
        }
    }

    fn has_room(&self) -> bool {
        self.starting.len() < Self::MAX_STARTING
    }

    /// Waits until a notify script exits, or has run long enough for another to start; forever while none
    /// runs. Cancel-safe.
    pub async fn next(&mut self) -> HookEvent {
        loop {
            tokio::select! {
                biased;
                Some(id) = self.settled.1.recv() => return HookEvent(EventKind::Settled(id)),
                Some(ended) = self.ended.join_next() => {
                    // These tasks neither panic nor get cancelled.
                    let Ok(id) = ended else { continue };
                    return HookEvent(EventKind::Ended(id));
                }
            }
        }
    }

    /// Handles an event from [`Self::next`], which may make queued scripts ready.
    pub fn ended(&mut self, now: Instant, ended: HookEvent) {
        let id = match ended.0 {
            EventKind::Settled(id) => {
                self.starting.remove(&id);
                return;
            }
            EventKind::Ended(id) => id,
        };
        self.starting.remove(&id);
        self.groups.remove(&id);
        self.queue.ended(now, id, &mut self.steps);
        self.take_steps(now, "");
    }

    /// The longest shutdown wait that [`Self::stop`] can return.
    pub fn longest_stop(child_wait_time: Duration) -> Duration {
        child_wait_time.max(Self::MIN_TIME_AT_STOP) + InstanceQueue::<Call>::STOP_WAIT_TIMEOUT
    }

    /// Begins the shutdown. Returns how long to wait for notify scripts, so that a script that starts late
    /// also gets `child_wait_time`.
    pub fn stop(&mut self, now: Instant, child_wait_time: Duration) -> Duration {
        self.queue.stop_all(now, &mut self.steps);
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
        self.queue.is_stopping() || !self.ready.is_empty() || !self.starting.is_empty()
    }

    /// Whether scripts of an instance have yet to be started.
    pub fn has_unstarted(&self, instance: InstanceId) -> bool {
        self.queue.has_queued(instance) || self.ready_of.contains_key(&instance)
    }

    /// Whether no script is queued or running.
    #[cfg(test)]
    pub fn is_idle(&self) -> bool {
        self.queue.is_empty()
    }

    /// Kills every running script with its children, and logs each script that is killed or was never started.
    pub fn kill_all(&self) {
        for (group, call) in self.groups.values() {
            let script = call.command.argv.join(" ");
            warn!(instance = &*call.instance, "Script {script} still runs after child_wait_time; killing it");
            group.end(Signal::SIGKILL);
        }
        for (.., call) in &self.ready {
            let script = call.command.argv.join(" ");
            warn!(
                instance = &*call.instance,
                "Script {script} could not start within child_wait_time - not run"
            );
        }
    }

    /// Processes the output of the script queue: marks scripts as ready, and logs dropped state changes under
    /// the instance name `name`.
    fn take_steps(&mut self, now: Instant, name: &str) {
        for step in self.steps.drain(..) {
            match step {
                Step::Start(id, turn, call) => {
                    if turn == StartReason::Overlapping {
                        let script = call.command.argv.join(" ");
                        warn!(
                            instance = &*call.instance,
                            "Script {script} starts beside hooks that still run"
                        );
                    }
                    if let Some(instance) = self.queue.instance(id) {
                        *self.ready_of.entry(instance).or_default() += 1;
                    }
                    self.ready.push_back((now, id, call));
                }
                Step::Dropped(states) => warn!(
                    instance = name,
                    "Hooks run too long: not telling the oldest state of those that wait ({states})"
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
    fn start(&mut self, id: HookId, call: Call) -> bool {
        let Ok(permission) = self.permissions.get(&call.command) else { return false };
        let configured = call.command.argv.iter().skip(1);
        let args = configured.chain(&call.appended).cloned().collect();
        let (group, permission, starter) = (Group::default(), permission.clone(), self.starter.clone());
        let (script, instance, variables) =
            (call.command.argv.join(" "), call.instance.clone(), call.variables.clone());
        self.groups.insert(id, (group.clone(), call));
        self.starting.insert(id);
        let settled = self.settled.0.clone();
        self.ended.spawn(async move {
            // An error means that the receiver has been dropped.
            let settle = || {
                let _ = settled.send(id);
            };
            let mut starts = pin!(starter.start_retrying(group, permission, args, variables));
            let started = match timeout(Self::SPAWN_TIMEOUT, &mut starts).await {
                Ok(started) => started,
                Err(_) => {
                    settle();
                    starts.await
                }
            };
            match started {
                Ok(mut leader) => {
                    if timeout(Self::BUSY_TIME, leader.ended()).await.is_err() {
                        settle();
                        // The exit status of a notify script is ignored.
                        drop(leader.ended().await);
                    }
                }
                Err(error) => warn!(instance = &*instance, "Script {script} cannot be started: {error}"),
            }
            id
        });
        true
    }
}

/// The queue ID for the alert scripts of an instance, so that they wait for each other but never delay the
/// scripts for state changes. Real instance IDs count up from 0.
fn alerts_of(instance: InstanceId) -> InstanceId {
    InstanceId(!instance.0)
}

#[cfg(test)]
#[path = "hooks_tests.rs"]
mod tests;
