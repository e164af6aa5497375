//! One invocation of a fence agent, with its timeout.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::FenceNode;
use vrrpd_model::units::Instant;

use super::{Order, Task};
use crate::takeover::services::{CallId, CallTimeout, How};
use crate::track::Outcome;

/// Delay before a call that could not be started for lack of resources is repeated.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A running invocation of a fence agent.
#[derive(Clone, Debug)]
pub(super) struct Call {
    id: CallId,
    pub(super) task: Task,
    timeout: CallTimeout,
}

/// The result of a fence agent invocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
//=> CallResult
pub(super) enum Answer {
    /// The action succeeded. For `status` this means that the node is powered on.
    //=> Succeeded
    Done,
    /// `status` reported that the node is powered off.
    Off,
    /// The agent failed or could not be run.
    Failed,
    /// The agent timed out or was cancelled.
    //=> TimedOut
    Late,
}

impl Call {
    pub(super) fn begin(
        node: &Arc<FenceNode>,
        task: Task,
        until: Instant,
        next: &mut u32,
        out: &mut Vec<Order>,
    ) -> Self {
        let id = CallId::fresh(next);
        out.push(Order::Call(id, node.clone(), task));
        Self { id, task, timeout: CallTimeout::new(until) }
    }

    /// Returns when the invocation must be terminated, killed or abandoned next.
    //=> deadline
    pub(super) fn until(&self) -> Instant {
        self.timeout.until()
    }

    pub(super) fn is(&self, id: CallId) -> bool {
        self.id == id
    }

    /// Terminates the agent because its result is no longer needed.
    //=> cancel
    pub(super) fn end(&mut self, now: Instant, out: &mut Vec<Order>) {
        if !self.timeout.has_ended() {
            self.timeout.end(now, How::Politely, |how| out.push(Order::End(self.id, how)));
        }
    }

    /// Kills the agent without waiting for its exit.
    pub(super) fn kill(&self, out: &mut Vec<Order>) {
        out.push(Order::End(self.id, How::ByForce));
    }

    /// Enforces the timeout. Returns true once the invocation is abandoned.
    //=> enforce_timeout
    pub(super) fn is_given_up(&mut self, now: Instant, out: &mut Vec<Order>) -> bool {
        self.timeout.is_over(now, |how| {
            out.push(if how == How::Politely { Order::Late(self.id) } else { Order::End(self.id, how) });
        })
    }

    /// Interprets the agent's exit status.
    //=> result
    pub(super) fn answer(&self, outcome: Outcome) -> Answer {
        match outcome {
            _ if self.timeout.has_ended() => Answer::Late,
            Outcome::Exited(0) => Answer::Done,
            Outcome::Exited(2) if self.task == Task::Status => Answer::Off,
            Outcome::Exited(_) | Outcome::Killed(_) | Outcome::NotStarted | Outcome::Refused => {
                Answer::Failed
            }
        }
    }
}
