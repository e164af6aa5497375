//! Agents that switch simulated hosts off, or do not, whatever they say.

use std::time::Duration;

use vrrpd_proto::takeover::fence::{Order, Task};
use vrrpd_proto::takeover::services::{CallId, How};
use vrrpd_proto::track::Outcome;

use super::host::Fact;
use super::lan::Coming;
use super::services::Habit;
use super::{Host, Lan, Life, Witness};

/// How long an agent takes that works.
const CALL: Duration = Duration::from_millis(500);
/// How long a host takes to boot.
const BOOT: Duration = Duration::from_secs(4);
/// Exit status of an agent that is asked how a host is which is off.
const IS_OFF: i32 = 2;

/// A call that is under way.
#[derive(Clone, Debug)]
pub(super) struct FenceCall {
    id: CallId,
    node: String,
    task: Task,
}

impl<W: Witness> Lan<W> {
    pub(super) fn perform_fence(&mut self, host: usize, order: &Order) {
        let habit = self.fence_agents;
        let Host { worker, fence_calls, .. } = &mut self.hosts[host];
        let worker = *worker;
        match order {
            Order::Call(id, node, task) => {
                fence_calls.push(FenceCall { id: *id, node: node.name.clone(), task: *task });
                if habit != Habit::Hangs {
                    self.push(self.now + CALL, host, Coming::Fence(worker, *id));
                }
            }
            Order::End(_, How::Politely) | Order::Late(_) if habit == Habit::Hangs => {}
            Order::End(id, _) | Order::Late(id) => {
                fence_calls.retain(|call| call.id != *id);
                // One that was ended is killed.
                let ended = Fact::FenceEnded(worker, *id, Outcome::Killed(9));
                self.push(self.now, host, Coming::Fact(ended));
            }
        }
    }

    /// An agent does what it does, also while the daemon that called it is dead or stopped.
    pub(super) fn fence_agent_ends(&mut self, host: usize, worker: u32, id: CallId) {
        let Host { life, fence_calls, worker: current, .. } = &mut self.hosts[host];
        let Some(at) = fence_calls.iter().position(|call| call.id == id) else { return };
        if matches!(life, Life::Off | Life::Suspended) || *current != worker {
            return;
        }
        let FenceCall { node, task, .. } = fence_calls.remove(at);
        let is_it = |host: &Host| {
            host.model.takeovers.iter().any(|one| one.fence.as_ref().is_some_and(|fences| fences.own == node))
        };
        let target = self.hosts.iter().position(is_it);
        let status = match (self.fence_agents, target, task) {
            (Habit::Fails, ..) | (_, None, _) => 1,
            (Habit::Lies, _, Task::Status) => IS_OFF,
            (Habit::Lies, ..) => 0,
            (_, Some(target), Task::Status) if self.hosts[target].life == Life::Off => IS_OFF,
            (_, Some(_), Task::Status) => 0,
            (_, Some(target), task) => {
                self.shots += 1;
                // It exists.
                let _ = self.crash(target);
                if task == Task::Reboot {
                    self.push(self.now + BOOT, target, Coming::Power);
                }
                0
            }
        };
        self.happen(host, Fact::FenceEnded(worker, id, Outcome::Exited(status)));
    }

    /// A host that was switched off is switched on, if nobody has done that before.
    pub(super) fn power_comes(&mut self, host: usize) {
        if self.hosts[host].life == Life::Off {
            // It can be.
            let _ = self.start(host);
        }
    }
}
