//! One call of a service's resource agent: its timeout, and what its exit status means.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Agent, VrrpService};
use vrrpd_model::text::Secret;
use vrrpd_model::units::Instant;

use super::ocf;
use super::{AgentSignal, CallId, CallResult, CallTimeout, Failure, FailureCause, ServiceCommand, Task};
use crate::track::Outcome;

/// Delay before retrying a resource agent that could not be started for lack of resources.
const RELAUNCH_INTERVAL: Duration = Duration::from_secs(1);

/// A resource agent call in progress.
#[derive(Clone, Debug)]
pub(super) struct Call {
    id: CallId,
    task: Task,
    since: Instant,
    timeout: CallTimeout,
    /// When to retry starting the resource agent; set while the host lacks the resources to start it.
    relaunch_at: Option<Instant>,
    is_cancelled: bool,
}

/// What the result of an agent call implies for its service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CallOutcome {
    Success,
    /// A probe found the service cleanly stopped.
    NotRunning,
    Failed(Failure),
    /// The service cannot run on this node, so a restart would not help. OCF calls this a hard or fatal error.
    FailedHard(Failure),
    /// The resource agent has exited, but its exit status is lost.
    Unknown,
    Cancelled,
}

impl Call {
    pub(super) fn new(id: CallId, task: Task, since: Instant, service: &VrrpService) -> Self {
        let timeout = CallTimeout::new(since + task.timeout(service));
        Self { id, task, since, timeout, relaunch_at: None, is_cancelled: false }
    }

    pub(super) fn id(&self) -> CallId {
        self.id
    }

    pub(super) fn task(&self) -> Task {
        self.task
    }

    pub(super) fn since(&self) -> Instant {
        self.since
    }

    /// Whether the agent could not be started for lack of resources and is waiting for a retry.
    pub(super) fn is_postponed(&self) -> bool {
        self.relaunch_at.is_some()
    }

    /// Returns when [`Self::poll`] must next enforce the resource agent's timeout or retry starting the agent.
    pub(super) fn deadline(&self) -> Instant {
        self.relaunch_at.unwrap_or(self.timeout.deadline())
    }

    /// Kills a resource agent whose `monitor` result is no longer needed. Monitoring changes nothing, so the
    /// agent needs no time to clean up.
    pub(super) fn cancel_monitor(&mut self, now: Instant, out: &mut Vec<ServiceCommand>) {
        if self.task == Task::Monitor && !self.timeout.was_signalled() {
            self.is_cancelled = true;
            self.timeout.signal(now, AgentSignal::Kill, |how| out.push(ServiceCommand::Signal(self.id, how)));
        }
    }

    /// Enforces the resource agent's timeout, and retries an agent that could not be started. Returns an outcome only
    /// when vrrpd gives up waiting for the agent to exit.
    pub(super) fn poll(
        &mut self,
        now: Instant,
        service: &Arc<VrrpService>,
        is_active: bool,
        out: &mut Vec<ServiceCommand>,
    ) -> Option<CallOutcome> {
        let Some(relaunch_at) = self.relaunch_at else {
            let is_abandoned =
                self.timeout.enforce(now, |how| out.push(ServiceCommand::Signal(self.id, how)));
            return is_abandoned.then(|| self.interrupted(now, None));
        };
        if now < relaunch_at {
            return None;
        }
        // A shutdown or a FAULT waits for these calls, so they cannot be postponed without a limit.
        if (self.task == Task::Stop || !is_active) && now.since(self.since) >= self.task.timeout(service) {
            return Some(self.failed(now, FailureCause::NotStarted, None));
        }
        self.relaunch_at = None;
        self.timeout = CallTimeout::new(now + self.task.timeout(service));
        out.push(ServiceCommand::Call(self.id, service.clone(), self.task));
        None
    }

    /// Interprets the result of the agent. Returns `None` if the agent could not be started and will be
    /// retried.
    pub(super) fn finish(&mut self, now: Instant, agent: &Agent, result: CallResult) -> Option<CallOutcome> {
        Some(match result {
            CallResult::Ended(_, reason) if self.timeout.was_signalled() => self.interrupted(now, reason),
            _ if self.timeout.was_signalled() => self.interrupted(now, None),
            CallResult::Ended(Outcome::Exited(status), reason) => self.exited(now, agent, status, reason),
            CallResult::Ended(Outcome::Killed(signal), reason) => {
                self.failed(now, FailureCause::Signal(signal), reason)
            }
            CallResult::Ended(Outcome::NotStarted | Outcome::Refused | Outcome::CommandNotFound, reason) => {
                self.failed(now, FailureCause::NotStarted, reason)
            }
            CallResult::Unknown => CallOutcome::Unknown,
            CallResult::Postponed => {
                self.relaunch_at = Some(now + RELAUNCH_INTERVAL);
                return None;
            }
        })
    }

    fn exited(&self, now: Instant, agent: &Agent, status: i32, exit_reason: Option<Secret>) -> CallOutcome {
        let failure =
            Failure { task: self.task, cause: FailureCause::ExitStatus(status), exit_reason, at: now };
        match (self.task, agent, u8::try_from(status).unwrap_or(ocf::ERR_GENERIC)) {
            (_, _, ocf::SUCCESS) | (Task::Monitor | Task::Probe, _, ocf::DEGRADED) => CallOutcome::Success,
            // As in Pacemaker, a probe treats these errors as "not running": what the agent lacks is often
            // provided by a service earlier in the list. Non-OCF programs exit with 2 for an unknown action.
            (Task::Probe, _, ocf::NOT_RUNNING | ocf::ERR_INSTALLED)
            | (Task::Probe, Agent::Ocf { .. }, ocf::ERR_ARGS) => CallOutcome::NotRunning,
            (_, _, ocf::ERR_ARGS..=ocf::ERR_CONFIGURED) => CallOutcome::FailedHard(failure),
            _ => CallOutcome::Failed(failure),
        }
    }

    /// Returns the result for a resource agent that was sent a signal: cancelled or timed out, whatever its
    /// exit status.
    fn interrupted(&self, now: Instant, reason: Option<Secret>) -> CallOutcome {
        if self.is_cancelled {
            CallOutcome::Cancelled
        } else {
            self.failed(now, FailureCause::Timeout, reason)
        }
    }

    fn failed(&self, at: Instant, cause: FailureCause, exit_reason: Option<Secret>) -> CallOutcome {
        CallOutcome::Failed(Failure { task: self.task, cause, exit_reason, at })
    }
}
