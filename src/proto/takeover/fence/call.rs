//! A call of a fence agent with its deadline.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::FenceNode;
use vrrpd_model::units::Instant;

use super::{Order, Task};
use crate::takeover::services::{CallId, CallTimeout, How};
use crate::track::Outcome;

/// Delay before a call that could not be started for lack of resources is repeated.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// One that is under way.
#[derive(Clone, Debug)]
pub(super) struct Call {
    id: CallId,
    pub(super) task: Task,
    timeout: CallTimeout,
}

/// What an agent said.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// It is done; of a status: the node is on.
    Done,
    /// Of a status: the node is off.
    Off,
    /// It failed, or cannot be believed.
    Failed,
    /// It did not end in time.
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

    /// When something is to be done about it.
    pub(super) fn until(&self) -> Instant {
        self.timeout.until()
    }

    pub(super) fn is(&self, id: CallId) -> bool {
        self.id == id
    }

    /// It is of no use any more, or late.
    pub(super) fn end(&mut self, now: Instant, out: &mut Vec<Order>) {
        if !self.timeout.has_ended() {
            self.timeout.end(now, How::Politely, |how| out.push(Order::End(self.id, how)));
        }
    }

    /// Nobody will look after it any more.
    pub(super) fn kill(&self, out: &mut Vec<Order>) {
        out.push(Order::End(self.id, How::ByForce));
    }

    /// Looks at the deadline; whether nobody waits for it any more.
    pub(super) fn is_given_up(&mut self, now: Instant, out: &mut Vec<Order>) -> bool {
        self.timeout.is_over(now, |how| {
            out.push(if how == How::Politely { Order::Late(self.id) } else { Order::End(self.id, how) });
        })
    }

    /// The agent has ended so.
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
