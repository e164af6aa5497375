//! One service: what is known of it, and the call of its agent that is under way.

use std::ops::RangeInclusive;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{CallId, How, Order, Patience, Task};
use crate::config::model::{Agent, VrrpService};
use crate::track::Outcome;
use crate::units::Instant;

/// Exit status of a monitor: the service runs, though not as well as it should.
const DEGRADED: i32 = 190;
/// Those by which it says that the service cannot run on this node: wrong parameters, a lacking program or permission.
const HOPELESS: RangeInclusive<i32> = 2..=6;

/// What is known of a service on this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// Nothing: an earlier run of the daemon may have left it anyhow.
    #[default]
    Unknown,
    /// It does not run.
    Stopped,
    /// It was started, and nothing has been heard against it since.
    Running,
    /// It has failed, or was started in part: it must be stopped before it can start.
    Broken,
    /// It could not be stopped, so it may still run.
    Unclean,
}

/// A service with its place in the list.
#[derive(Clone, Debug)]
pub(super) struct Service {
    pub(super) settings: Arc<VrrpService>,
    pub(super) condition: Condition,
    pub(super) call: Option<Call>,
    /// When to ask next whether it runs.
    pub(super) monitor_at: Option<Instant>,
}

/// A call of its agent.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) id: CallId,
    pub(super) task: Task,
    pub(super) since: Instant,
    pub(super) patience: Patience,
    /// It was ended because nobody wanted it any more, which is no failure.
    pub(super) is_unwanted: bool,
}

/// How a call came out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Done,
    Failed,
    /// The same, and another start would not help.
    Hopeless,
    /// It was ended because nobody wanted it any more.
    Unwanted,
}

impl Service {
    pub(super) fn new(settings: Arc<VrrpService>, condition: Condition) -> Self {
        Self { settings, condition, call: None, monitor_at: None }
    }

    /// Whether it must be stopped before the node is free of it. One that cannot be stopped is left for people.
    pub(super) fn is_to_stop(&self) -> bool {
        matches!(self.condition, Condition::Unknown | Condition::Running | Condition::Broken)
    }

    /// Whether it runs, or might, or soon will.
    pub(super) fn may_run(&self) -> bool {
        self.condition != Condition::Stopped || self.call.is_some()
    }

    /// Whether it must be stopped before it can serve.
    pub(super) fn is_in_the_way(&self) -> bool {
        matches!(self.condition, Condition::Broken | Condition::Unclean)
    }

    pub(super) fn begin(&mut self, now: Instant, id: CallId, task: Task, out: &mut Vec<Order>) {
        let patience = match task {
            Task::Start => self.settings.start_timeout,
            Task::Stop => self.settings.stop_timeout,
            Task::Monitor => self.settings.timeout,
        };
        self.monitor_at = None;
        let patience = Patience::new(now + patience);
        self.call = Some(Call { id, task, since: now, patience, is_unwanted: false });
        out.push(Order::Call(id, self.settings.clone(), task));
    }

    /// Asks whether it runs when it is time to.
    pub(super) fn watch(&mut self, now: Instant, next: &mut u32, out: &mut Vec<Order>) {
        let interval = self.settings.interval;
        if self.condition != Condition::Running || self.call.is_some() || interval.is_zero() {
            return;
        }
        // One that a predecessor started has yet to be asked.
        if *self.monitor_at.get_or_insert(now + interval) <= now {
            self.begin(now, CallId::fresh(next), Task::Monitor, out);
        }
    }

    /// Nobody wants what its agent does at the moment.
    pub(super) fn interrupt(&mut self, now: Instant, out: &mut Vec<Order>) {
        if let Some(call) = self.call.as_mut().filter(|call| !call.patience.has_ended()) {
            call.is_unwanted = true;
            // A question changes nothing, so it need not tidy up.
            let how = if call.task == Task::Monitor { How::ByForce } else { How::Politely };
            call.patience.end(now, how, |how| out.push(Order::End(call.id, how)));
        }
    }

    /// Looks at the deadline of a call; answers what it came to when nobody waits for it any more.
    pub(super) fn look(&mut self, now: Instant, out: &mut Vec<Order>) -> Option<(Task, Ending)> {
        let call = self.call.as_mut()?;
        let is_over = call.patience.is_over(now, |how| out.push(Order::End(call.id, how)));
        let call = self.call.take_if(|_| is_over)?;
        Some((call.task, call.result(None)))
    }

    /// The agent has ended.
    pub(super) fn ended(&mut self, outcome: Outcome) -> Option<(Task, Ending)> {
        let call = self.call.take()?;
        // systemd says 3 of any unit that does not run.
        let is_ocf = !matches!(self.settings.agent, Agent::Systemd(_));
        let is_hopeless = matches!(outcome, Outcome::Exited(status) if is_ocf && HOPELESS.contains(&status));
        Some(match call.result(Some(outcome)) {
            Ending::Failed if is_hopeless && !call.patience.has_ended() => (call.task, Ending::Hopeless),
            ending => (call.task, ending),
        })
    }
}

impl Call {
    fn result(&self, outcome: Option<Outcome>) -> Ending {
        let is_done = match outcome {
            Some(Outcome::Exited(0)) => true,
            Some(Outcome::Exited(DEGRADED)) => self.task == Task::Monitor,
            Some(Outcome::Exited(_) | Outcome::Killed(_) | Outcome::NotStarted | Outcome::Refused) | None => {
                false
            }
        };
        match is_done && !self.patience.has_ended() {
            _ if self.is_unwanted => Ending::Unwanted,
            true => Ending::Done,
            false => Ending::Failed,
        }
    }
}
