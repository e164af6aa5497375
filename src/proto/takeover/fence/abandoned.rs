//! The fence agent of an attempt whose result is no longer needed.
//!
//! An agent reboots a machine by switching it off and then on, so interrupting it can leave the machine off. A reboot
//! therefore finishes while this node holds the lease. Without the lease it must end, because its target could become
//! the next master. The agent's `on` action then follows.

use std::sync::Arc;

use tracing::{info, warn};
use vrrpd_model::config::FenceNode;
use vrrpd_model::units::Instant;

use super::call::{Call, CallResult};
use super::{AgentAction, FenceCommand};
use crate::takeover::services::CallId;
use crate::track::Outcome;

#[derive(Clone, Debug, Default)]
pub(super) struct Abandoned {
    /// The agent of the abandoned attempt, until it exits.
    call: Option<Call>,
    /// The node whose reboot was interrupted. It is switched on when that agent has exited.
    interrupted: Option<Arc<FenceNode>>,
    /// The agent that switches that node on.
    power_on: Option<Call>,
}

impl Abandoned {
    /// Whether the agent of an abandoned attempt is running, and may yet cut the power.
    pub(super) fn is_running(&self) -> bool {
        self.call.is_some()
    }

    /// Whether a node would be left powered off if the daemon exited now.
    pub(super) fn is_restoring_power(&self) -> bool {
        self.call.as_ref().is_some_and(|call| call.action == AgentAction::Reboot)
            || self.interrupted.is_some()
            || self.power_on.is_some()
    }

    /// Takes over the agent of an attempt, if there is one, and terminates the agent unless it may finish a reboot.
    pub(super) fn adopt(
        &mut self,
        now: Instant,
        call: Option<Call>,
        has_lease: bool,
        out: &mut Vec<FenceCommand>,
    ) {
        if call.is_some() {
            self.call = call;
        }
        let Some(call) = &mut self.call else { return };
        if call.action == AgentAction::Reboot {
            if has_lease {
                return;
            }
            self.interrupted = Some(call.node().clone());
        }
        call.cancel(now, out);
    }

    /// Stops switching `node` on, because a new attempt fences it. Some devices allow only one login.
    pub(super) fn leave_to_attempt(&mut self, now: Instant, node: &str, out: &mut Vec<FenceCommand>) {
        if let Some(call) = &mut self.power_on
            && call.node().name == node
        {
            call.cancel(now, out);
        }
    }

    pub(super) fn poll(
        &mut self,
        now: Instant,
        takeover: &str,
        next_call: &mut u32,
        out: &mut Vec<FenceCommand>,
    ) {
        self.call.take_if(|call| call.enforce_timeout(now, out));
        self.power_on.take_if(|call| call.enforce_timeout(now, out));
        if self.call.is_none()
            && self.power_on.is_none()
            && let Some(node) = self.interrupted.take()
        {
            info!("({takeover}) switching {} on, because its reboot was interrupted", node.name);
            self.power_on = Some(Call::begin(&node, AgentAction::On, now + node.timeout, next_call, out));
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.calls().map(Call::deadline).min()
    }

    pub(super) fn calls(&self) -> impl Iterator<Item = &Call> {
        self.call.iter().chain(&self.power_on)
    }

    /// Processes the exit of a fence agent, and returns whether it is one of these. `outcome` is `None` for an agent
    /// that could not be started.
    pub(super) fn handle_exit(&mut self, takeover: &str, id: CallId, outcome: Option<Outcome>) -> bool {
        let Some(call) = self.power_on.take_if(|call| call.is(id)) else {
            return self.call.take_if(|call| call.is(id)).is_some();
        };
        if outcome.is_none_or(|outcome| call.result(outcome) != CallResult::Succeeded) {
            let name = &call.node().name;
            warn!(
                "({takeover}) the fence agent did not switch {name} on; check whether {name} is powered off"
            );
        }
        true
    }
}
