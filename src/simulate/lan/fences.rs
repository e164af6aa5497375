//! Simulated fence agents, which may work, fail, hang or report a false success.

use std::time::Duration;

use vrrpd_proto::takeover::fence::{Order, Task};
use vrrpd_proto::takeover::services::{CallId, How};
use vrrpd_proto::track::Outcome;

use super::host::Fact;
use super::lan::Coming;
use super::services::Habit;
use super::{Host, Lan, Life, Witness};

/// Duration of a fence agent call that does not hang.
const CALL: Duration = Duration::from_millis(500);
/// Time from a reboot by a fence agent until the daemon starts.
const BOOT: Duration = Duration::from_secs(4);
/// Exit status of a fence agent's `status` action for a host that is powered off.
const IS_OFF: i32 = 2;

/// A fence agent call in progress.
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
                // A call that is cancelled or times out is killed.
                let ended = Fact::FenceEnded(worker, *id, Outcome::Killed(9));
                self.push(self.now, host, Coming::Fact(ended));
            }
        }
    }

    /// Applies the effect of a fence agent call. It takes effect even if the calling daemon is paused or
    /// dead.
    //=> finish_fence_call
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
                // Cannot fail, because `target` is a valid index.
                let _ = self.crash(target);
                if task == Task::Reboot {
                    self.push(self.now + BOOT, target, Coming::Power);
                }
                0
            }
        };
        self.happen(host, Fact::FenceEnded(worker, id, Outcome::Exited(status)));
    }

    /// Powers a fenced host on, unless it has been started in the meantime.
    //=> power_on
    pub(super) fn power_comes(&mut self, host: usize) {
        if self.hosts[host].life == Life::Off {
            // Cannot fail, because a host that is off can always be started.
            let _ = self.start(host);
        }
    }
}
