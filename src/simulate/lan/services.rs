//! The services of a simulated host and their resource agents. This is their actual state, which may differ
//! from what the engine has recorded.

use std::collections::BTreeMap;
use std::time::Duration;

use vrrpd_proto::takeover::services::{AgentSignal, CallId, CallResult, Task};
use vrrpd_proto::track::Outcome;

/// Duration of an ordinary resource agent call.
pub(super) const CALL: Duration = Duration::from_millis(200);
/// Duration of a call with [`AgentBehavior::Sluggish`].
const LONG_CALL: Duration = Duration::from_secs(2);
/// The resource agent exit status `OCF_ERR_GENERIC`.
const FAILED: i32 = 1;
/// The resource agent exit status `OCF_NOT_RUNNING`.
const NOT_RUNNING: i32 = 7;

/// How a simulated resource agent or fence agent behaves when it is called.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AgentBehavior {
    /// The agent performs the action in 200 ms.
    #[default]
    Works,
    /// The simulated agent exits with status 1. If the action is `start`, the service is left partly started.
    Fails,
    /// The agent ignores `SIGTERM` and never exits by itself.
    Hangs,
    /// The agent exits with status 0 without completing the action.
    FalseSuccess,
    /// The agent performs the action in 2 s.
    Sluggish,
    /// The agent performs the action in the given time. A fence agent reboots in two such steps, off and on.
    Slow(Duration),
    /// The agent delegates the action to another daemon, such as systemd. The action completes after the
    /// given time even if the agent has been killed, and is invisible to other agent calls until then.
    Delegates(Duration),
    /// The agent exits with status 1 if the service is not running, as the OCF `Route` agent does for `stop`.
    /// Otherwise it works.
    FailsIfStopped,
}

impl AgentBehavior {
    /// Returns how long an agent call takes, or `None` if it never ends.
    fn duration(self) -> Option<Duration> {
        match self {
            Self::Works | Self::Fails | Self::FalseSuccess | Self::FailsIfStopped => Some(CALL),
            Self::Sluggish => Some(LONG_CALL),
            Self::Slow(duration) | Self::Delegates(duration) => Some(duration),
            Self::Hangs => None,
        }
    }
}

/// State of a service that is not stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Activity {
    /// The service is partly started: its `start` action has begun but not succeeded. It may already use its resources.
    Partial,
    Running,
}

/// A resource agent call, from its start until its work is finished or aborted.
#[derive(Clone, Debug)]
struct Job {
    service: String,
    task: Task,
    behavior: AgentBehavior,
    /// Identifies the caller of this agent: the restart generation of the VRRP process, and its ID for the call. `None`
    /// once the agent has been killed.
    caller: Option<(u32, CallId)>,
    /// Whether the agent's exit status is unavailable: a restarted VRRP process adopted the agent, and Linux
    /// before 6.15 reports the status only to the parent.
    is_status_lost: bool,
}

#[derive(Debug, Default)]
pub(super) struct Services {
    active: BTreeMap<String, Activity>,
    behaviors: BTreeMap<(String, Task), AgentBehavior>,
    /// The resource agent calls in progress, keyed by a job number that is never reused on this host.
    jobs: BTreeMap<u64, Job>,
    next_job: u64,
    /// For each service, how many attempts to stop it have failed or timed out.
    failed_stops: BTreeMap<String, u32>,
}

impl Services {
    /// Returns the state after a power loss: no service runs. Agents keep permanent traits such as `Slow`,
    /// and lose injected faults such as `Hangs`.
    pub(super) fn after_power_loss(mut self) -> Self {
        use AgentBehavior::{Delegates, FailsIfStopped, Slow};
        self.behaviors.retain(|_, behavior| matches!(behavior, Slow(_) | Delegates(_) | FailsIfStopped));
        Self { behaviors: self.behaviors, next_job: self.next_job, ..Self::default() }
    }

    /// Names of the services that are running or partly started.
    pub(super) fn active(&self) -> impl Iterator<Item = &str> {
        self.active.keys().map(String::as_str)
    }

    pub(super) fn is_running(&self, service: &str) -> bool {
        self.active.get(service) == Some(&Activity::Running)
    }

    pub(super) fn failed_stops(&self, service: &str) -> u32 {
        self.failed_stops.get(service).copied().unwrap_or_default()
    }

    /// Returns the resource agent actions in progress, including those that another daemon continues after
    /// the agent was killed.
    pub(super) fn actions(&self) -> impl Iterator<Item = (&str, Task)> {
        self.jobs.values().map(|job| (job.service.as_str(), job.task))
    }

    /// Kills the resource agents that were monitoring or probing services for a VRRP process that has died.
    pub(super) fn kill_monitors(&mut self) {
        self.jobs.retain(|_, job| matches!(job.task, Task::Start | Task::Stop));
    }

    /// Hands the agent call `id` over to the restarted VRRP process, whose generation is `worker`. Returns
    /// whether the agent is still running.
    pub(super) fn adopt(&mut self, worker: u32, id: CallId, is_status_lost: bool) -> bool {
        let Some(job) = self.jobs.values_mut().find(|job| job.caller == Some((worker - 1, id))) else {
            return false;
        };
        job.caller = Some((worker, id));
        job.is_status_lost = is_status_lost;
        true
    }

    /// Starts a resource agent call. Returns its job number and its duration.
    pub(super) fn spawn(
        &mut self,
        caller: (u32, CallId),
        service: &str,
        task: Task,
    ) -> (u64, Option<Duration>) {
        let behavior = self.behaviors.get(&(service.to_owned(), task)).copied().unwrap_or_default();
        if task == Task::Start && !matches!(behavior, AgentBehavior::Delegates(_)) {
            self.active.entry(service.to_owned()).or_insert(Activity::Partial);
        }
        self.next_job += 1;
        let job =
            Job { service: service.to_owned(), task, behavior, caller: Some(caller), is_status_lost: false };
        self.jobs.insert(self.next_job, job);
        (self.next_job, behavior.duration())
    }

    /// Sends a signal to a running resource agent. Returns whether the signal terminates the agent.
    pub(super) fn signal(&mut self, caller: (u32, CallId), how: AgentSignal) -> bool {
        let Some((&number, job)) = self.jobs.iter_mut().find(|(_, job)| job.caller == Some(caller)) else {
            return false;
        };
        let terminates = job.behavior != AgentBehavior::Hangs || how == AgentSignal::Kill;
        if terminates {
            if job.task == Task::Stop {
                *self.failed_stops.entry(job.service.clone()).or_default() += 1;
            }
            if matches!(job.behavior, AgentBehavior::Delegates(_)) {
                job.caller = None;
            } else {
                self.jobs.remove(&number);
            }
        }
        terminates
    }

    pub(super) fn set_behavior(&mut self, service: &str, task: Task, behavior: AgentBehavior) {
        self.behaviors.insert((service.to_owned(), task), behavior);
    }

    /// Marks a simulated service as stopped without calling its resource agent, as if it had crashed.
    pub(super) fn end(&mut self, service: &str) {
        self.active.remove(service);
    }

    /// Completes a resource agent call. Returns the generation of the VRRP process that waits for it, the
    /// call ID and the result.
    pub(super) fn finish(&mut self, number: u64) -> Option<(u32, CallId, CallResult)> {
        let job = self.jobs.remove(&number)?;
        let outcome = Outcome::Exited(self.apply(&job));
        if job.task == Task::Stop && outcome != Outcome::Exited(0) {
            *self.failed_stops.entry(job.service).or_default() += 1;
        }
        let (worker, id) = job.caller?;
        Some((worker, id, if job.is_status_lost { CallResult::Unknown } else { outcome.into() }))
    }

    /// Applies the effect of a finished resource agent call to its service, and returns the agent's exit
    /// status.
    fn apply(&mut self, job: &Job) -> i32 {
        let activity = self.active.get(&job.service).copied();
        match (job.behavior, job.task) {
            (AgentBehavior::FalseSuccess, _) => 0,
            (AgentBehavior::Fails | AgentBehavior::Hangs, _) => FAILED,
            (AgentBehavior::FailsIfStopped, _) if activity.is_none() => FAILED,
            (_, Task::Start) => {
                self.active.insert(job.service.clone(), Activity::Running);
                0
            }
            (_, Task::Stop) => {
                self.end(&job.service);
                0
            }
            (_, Task::Monitor | Task::Probe) => match activity {
                Some(Activity::Running) => 0,
                Some(Activity::Partial) => FAILED,
                None => NOT_RUNNING,
            },
        }
    }
}
