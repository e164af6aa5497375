//! One invocation of a fence agent, with its timeout.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::FenceNode;
use vrrpd_model::units::Instant;

use super::{AgentAction, FenceCommand};
use crate::takeover::services::{AgentSignal, CallId, CallTimeout};
use crate::track::Outcome;

/// Delay before retrying a fence agent that could not be started for lack of resources.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A running invocation of a fence agent.
#[derive(Clone, Debug)]
pub(super) struct Call {
    id: CallId,
    node: Arc<FenceNode>,
    pub(super) action: AgentAction,
    timeout: CallTimeout,
}

/// The result of a fence agent invocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallResult {
    /// The fence agent's action succeeded. For `status` this means that the node is powered on.
    Succeeded,
    /// The fence agent's `status` action reported that the node is powered off.
    Off,
    /// The fence agent failed or could not be run.
    Failed,
    /// The fence agent timed out or was cancelled.
    TimedOut,
}

impl Call {
    pub(super) fn begin(
        node: &Arc<FenceNode>,
        action: AgentAction,
        until: Instant,
        next: &mut u32,
        out: &mut Vec<FenceCommand>,
    ) -> Self {
        let id = CallId::allocate(next);
        out.push(FenceCommand::Call(id, node.clone(), action));
        Self { id, node: node.clone(), action, timeout: CallTimeout::new(until) }
    }

    /// Returns when the fence agent's timeout next needs handling by [`Self::enforce_timeout`].
    pub(super) fn deadline(&self) -> Instant {
        self.timeout.deadline()
    }

    pub(super) fn node(&self) -> &Arc<FenceNode> {
        &self.node
    }

    pub(super) fn is(&self, id: CallId) -> bool {
        self.id == id
    }

    /// Terminates the fence agent because its result is no longer needed.
    pub(super) fn cancel(&mut self, now: Instant, out: &mut Vec<FenceCommand>) {
        if !self.timeout.was_signalled() {
            self.timeout.signal(now, AgentSignal::Term, |how| out.push(FenceCommand::Signal(self.id, how)));
        }
    }

    /// Kills the fence agent without waiting for its exit.
    pub(super) fn kill(&self, out: &mut Vec<FenceCommand>) {
        out.push(FenceCommand::Signal(self.id, AgentSignal::Kill));
    }

    /// Signals a fence agent that has timed out. Returns `true` once it has survived `SIGKILL` and is no
    /// longer waited for.
    pub(super) fn enforce_timeout(&mut self, now: Instant, out: &mut Vec<FenceCommand>) -> bool {
        self.timeout.enforce(now, |signal| match signal {
            AgentSignal::Term => out.push(FenceCommand::TimedOut(self.id)),
            AgentSignal::Kill => out.push(FenceCommand::Signal(self.id, signal)),
        })
    }

    /// Interprets the fence agent's exit status.
    pub(super) fn result(&self, outcome: Outcome) -> CallResult {
        match outcome {
            _ if self.timeout.was_signalled() => CallResult::TimedOut,
            Outcome::Exited(0) => CallResult::Succeeded,
            Outcome::Exited(2) if self.action == AgentAction::Status => CallResult::Off,
            _ => CallResult::Failed,
        }
    }
}
