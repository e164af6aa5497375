//! Fences one node, with two tries that each have the configured timeout.

use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::FenceNode;
use vrrpd_model::units::Instant;

use super::call::{Answer, Call, RETRY_INTERVAL};
use super::{Order, Task};
use crate::takeover::lease::LeaseId;
use crate::takeover::services::CallId;
use crate::track::Outcome;

/// Number of tries before fencing is left to another node.
const TRIES: u32 = 2;
/// Time between `status` calls that verify a power-off.
//=> STATUS_INTERVAL
const PAUSE: Duration = Duration::from_secs(1);

/// The fencing of one node.
#[derive(Clone, Debug)]
//=> Attempt
pub(super) struct Shot {
    node: Arc<FenceNode>,
    /// The lease ID in the fencing record of the target node.
    pub(super) lease: LeaseId,
    failures: u32,
    /// When the current try times out.
    //=> deadline
    until: Instant,
    step: Step,
}

#[derive(Clone, Debug)]
enum Step {
    /// The next try is due.
    Ready,
    Calling(Call),
    /// The agent has reported a power-off, which a `status` call verifies at this time.
    //=> Verifying
    Looking(Instant),
    /// The agent could not be started for lack of resources, and is called again at this time.
    Postponed(Instant, Task),
    Over(Ending),
}

/// The final result of fencing a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
//=> AttemptResult
pub(super) enum Ending {
    /// The node is fenced.
    //=> Fenced
    Off,
    /// Every try has failed, so the node may still be running.
    Failed,
}

impl Shot {
    pub(super) fn new(node: Arc<FenceNode>, lease: LeaseId) -> Self {
        Self { node, lease, failures: 0, until: Instant::ZERO, step: Step::Ready }
    }

    //=> result
    pub(super) fn ending(&self) -> Option<Ending> {
        if let Step::Over(ending) = self.step { Some(ending) } else { None }
    }

    /// Abandons the attempt and returns its running call, if any.
    pub(super) fn into_call(self) -> Option<Call> {
        if let Step::Calling(call) = self.step { Some(call) } else { None }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        match &self.step {
            Step::Ready => Some(Instant::ZERO),
            Step::Calling(call) => Some(call.until()),
            Step::Looking(at) | Step::Postponed(at, _) => Some(*at),
            Step::Over(_) => None,
        }
    }

    //=> poll
    pub(super) fn go_on(&mut self, now: Instant, takeover: &str, next: &mut u32, out: &mut Vec<Order>) {
        if let Step::Calling(call) = &mut self.step
            && call.is_given_up(now, out)
        {
            self.note(now, takeover, Answer::Late, None);
        }
        let task = match self.step {
            Step::Ready => {
                self.until = now + self.node.timeout;
                let task = Task::from(self.node.action);
                info!("({takeover}) fencing {}: {task}", self.node.name);
                task
            }
            Step::Looking(at) if at <= now => Task::Status,
            Step::Postponed(at, task) if at <= now => {
                self.until = now + self.node.timeout;
                task
            }
            Step::Looking(_) | Step::Postponed(..) | Step::Calling(_) | Step::Over(_) => return,
        };
        self.step = Step::Calling(Call::begin(&self.node, task, self.until, next, out));
    }

    /// Processes the exit of a fence agent. Returns whether it was this attempt's call.
    //=> handle_exit
    pub(super) fn ended(&mut self, now: Instant, takeover: &str, id: CallId, outcome: Outcome) -> bool {
        let Step::Calling(call) = &self.step else { return false };
        if !call.is(id) {
            return false;
        }
        let (task, answer) = (call.task, call.answer(outcome));
        self.note(now, takeover, answer, Some(task));
        true
    }

    /// Repeats call `id` later without counting a failed attempt. Returns `false` if it is not the current call.
    pub(super) fn postpone(&mut self, now: Instant, id: CallId) -> bool {
        match &self.step {
            Step::Calling(call) if call.is(id) => {
                self.step = Step::Postponed(now + RETRY_INTERVAL, call.task)
            }
            _ => return false,
        }
        true
    }

    //=> record_result
    fn note(&mut self, now: Instant, takeover: &str, answer: Answer, task: Option<Task>) {
        let name = &self.node.name;
        self.step = match (task, answer) {
            // An agent may report success too early, or for a node that it does not know.
            (Some(Task::Off), Answer::Done) => Step::Looking(now),
            (Some(Task::Status), Answer::Done | Answer::Failed) if now + PAUSE < self.until => {
                Step::Looking(now + PAUSE)
            }
            (Some(Task::Reboot), Answer::Done) | (Some(Task::Status), Answer::Off) => {
                info!("({takeover}) {name} is fenced");
                Step::Over(Ending::Off)
            }
            _ => {
                self.failures += 1;
                let reason = match (task, answer) {
                    (_, Answer::Late) => "its agent did not end in time",
                    (Some(Task::Status), Answer::Done) => "its agent says that it is still on",
                    _ => "its agent failed",
                };
                warn!("({takeover}) {name} could not be fenced: {reason}");
                if self.failures < TRIES { Step::Ready } else { Step::Over(Ending::Failed) }
            }
        };
    }
}
