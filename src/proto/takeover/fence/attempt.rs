//! Fences one node, with two tries that each have the configured timeout.

use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::FenceNode;
use vrrpd_model::units::Instant;

use super::call::{Call, CallResult, RETRY_INTERVAL};
use super::{AgentAction, FenceCommand};
use crate::takeover::lease::LeaseId;
use crate::takeover::services::CallId;
use crate::track::Outcome;

/// How many times this node tries to fence a peer before it leaves fencing to another node.
const TRIES: u32 = 2;
/// Time between the fence agent's `status` calls that verify a power-off.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);

/// An attempt to fence one node, including its retry.
#[derive(Clone, Debug)]
pub(super) struct Attempt {
    node: Arc<FenceNode>,
    /// The ID of the etcd lease that the node to be fenced last held.
    pub(super) lease: LeaseId,
    failures: u32,
    /// When the current try to fence the node times out.
    deadline: Instant,
    step: Step,
}

#[derive(Clone, Debug)]
enum Step {
    /// The fence agent is due to be started.
    Ready,
    Calling(Call),
    /// The fence agent has reported a power-off, which its `status` action verifies at this time.
    Verifying(Instant),
    /// The fence agent could not be started for lack of resources, and is retried at this time.
    Postponed(Instant, AgentAction),
    Over(AttemptResult),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AttemptResult {
    Fenced,
    /// Every try to fence the node has failed, so the node may still be running.
    Failed,
}

impl Attempt {
    pub(super) fn new(node: Arc<FenceNode>, lease: LeaseId) -> Self {
        Self { node, lease, failures: 0, deadline: Instant::ZERO, step: Step::Ready }
    }

    pub(super) fn result(&self) -> Option<AttemptResult> {
        if let Step::Over(result) = self.step { Some(result) } else { None }
    }

    pub(super) fn is_rebooting(&self) -> bool {
        matches!(&self.step, Step::Calling(call) if call.action == AgentAction::Reboot)
    }

    /// Abandons the fencing attempt and returns the fence agent call in progress, if any.
    pub(super) fn into_call(self) -> Option<Call> {
        if let Step::Calling(call) = self.step { Some(call) } else { None }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        match &self.step {
            Step::Ready => Some(Instant::ZERO),
            Step::Calling(call) => Some(call.deadline()),
            Step::Verifying(at) | Step::Postponed(at, _) => Some(*at),
            Step::Over(_) => None,
        }
    }

    pub(super) fn poll(&mut self, now: Instant, takeover: &str, next: &mut u32, out: &mut Vec<FenceCommand>) {
        if let Step::Calling(call) = &mut self.step
            && call.enforce_timeout(now, out)
        {
            let action = call.action;
            self.record_result(now, takeover, CallResult::TimedOut, action);
        }
        let action = match self.step {
            Step::Ready => {
                self.deadline = now + self.node.timeout;
                let action = AgentAction::from(self.node.action);
                info!("({takeover}) fencing {}: {action}", self.node.name);
                action
            }
            Step::Verifying(at) if at <= now => AgentAction::Status,
            Step::Postponed(at, action) if at <= now => {
                self.deadline = now + self.node.timeout;
                action
            }
            Step::Verifying(_) | Step::Postponed(..) | Step::Calling(_) | Step::Over(_) => return,
        };
        self.step = Step::Calling(Call::begin(&self.node, action, self.deadline, next, out));
    }

    /// Processes the exit of a fence agent. Returns whether this fencing attempt had started the agent.
    pub(super) fn handle_exit(&mut self, now: Instant, takeover: &str, id: CallId, outcome: Outcome) -> bool {
        let Some(call) = self.call(id) else { return false };
        self.record_result(now, takeover, call.result(outcome), call.action);
        true
    }

    fn call(&self, id: CallId) -> Option<&Call> {
        if let Step::Calling(call) = &self.step { call.is(id).then_some(call) } else { None }
    }

    /// Schedules a retry of a fence agent that could not be started, without counting a failure. Returns
    /// `false` if `id` is not the agent call in progress.
    pub(super) fn postpone(&mut self, now: Instant, id: CallId) -> bool {
        let Some(call) = self.call(id) else { return false };
        self.step = Step::Postponed(now + RETRY_INTERVAL, call.action);
        true
    }

    fn record_result(&mut self, now: Instant, takeover: &str, result: CallResult, action: AgentAction) {
        let name = &self.node.name;
        self.step = match (action, result) {
            // An agent may report success too early, or for a node that it does not know.
            (AgentAction::Off, CallResult::Succeeded) => Step::Verifying(now),
            (AgentAction::Status, CallResult::Succeeded | CallResult::Failed)
                if now + STATUS_INTERVAL < self.deadline =>
            {
                Step::Verifying(now + STATUS_INTERVAL)
            }
            (AgentAction::Reboot, CallResult::Succeeded) | (AgentAction::Status, CallResult::Off) => {
                info!("({takeover}) {name} is fenced");
                Step::Over(AttemptResult::Fenced)
            }
            _ => {
                self.failures += 1;
                let reason = match (action, result) {
                    (_, CallResult::TimedOut) => "the fence agent timed out",
                    (AgentAction::Status, CallResult::Succeeded) => {
                        "the fence agent reports that the node is still powered on"
                    }
                    _ => "the fence agent failed",
                };
                warn!("({takeover}) {name} could not be fenced: {reason}");
                if self.failures < TRIES { Step::Ready } else { Step::Over(AttemptResult::Failed) }
            }
        };
    }
}
