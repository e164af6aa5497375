//! Checks periodically that the fence agent configured for this node reports it as powered on. With a wrong
//! `fence` block, peers would fence another machine or none.

use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::FenceNode;
use vrrpd_model::units::Instant;

use super::call::{Call, CallResult, RETRY_INTERVAL};
use super::{AgentAction, FenceCommand, FenceProblem};
use crate::takeover::services::CallId;
use crate::track::Outcome;

/// Time between checks of this node's own fence device.
const INTERVAL: Duration = Duration::from_secs(60);
/// For how long before that check no check of a peer's device starts. The nodes may share a device that allows only one
/// login.
const RESERVED_TIME: Duration = Duration::from_secs(30);

/// The periodic `status` check of this node's own fence device.
#[derive(Clone, Debug, Default)]
pub(super) struct SelfCheck {
    call: Option<Call>,
    next_check_at: Instant,
    problem: Option<FenceProblem>,
}

impl SelfCheck {
    /// Schedules a check of the fence device at once, because its `fence` block has changed.
    pub(super) fn check_now(&mut self) {
        self.next_check_at = Instant::ZERO;
    }

    pub(super) fn deadline(&self) -> Instant {
        self.call.as_ref().map_or(self.next_check_at, Call::deadline)
    }

    /// Returns the fence agent's `status` call in progress, if any.
    pub(super) fn call(&self) -> Option<&Call> {
        self.call.as_ref()
    }

    /// Whether the check is running, or due so soon that another agent call could overlap with it.
    pub(super) fn needs_device(&self, now: Instant) -> bool {
        self.call.is_some() || self.next_check_at < now + RESERVED_TIME
    }

    pub(super) fn problem(&self) -> Option<&FenceProblem> {
        self.problem.as_ref()
    }

    pub(super) fn poll(
        &mut self,
        now: Instant,
        takeover: &str,
        node: &Arc<FenceNode>,
        next: &mut u32,
        out: &mut Vec<FenceCommand>,
    ) {
        if self.call.as_mut().is_some_and(|call| call.enforce_timeout(now, out)) {
            self.call = None;
            self.record_result(now, takeover, node, CallResult::TimedOut);
        }
        if self.call.is_none() && self.next_check_at <= now {
            self.next_check_at = now + INTERVAL;
            self.call = Some(Call::begin(node, AgentAction::Status, now + node.timeout, next, out));
        }
    }

    /// Handles the exit of a fence agent. Returns whether it was the one that checks this node's own fence device.
    pub(super) fn handle_exit(
        &mut self,
        now: Instant,
        takeover: &str,
        node: &FenceNode,
        id: CallId,
        outcome: Outcome,
    ) -> bool {
        let Some(call) = self.call.take_if(|call| call.is(id)) else { return false };
        self.record_result(now, takeover, node, call.result(outcome));
        true
    }

    /// Schedules another check of this node's fence device, because the fence agent could not be started. The previous
    /// result stays valid. Returns `false` if `id` is not the agent call in progress.
    pub(super) fn postpone(&mut self, now: Instant, id: CallId) -> bool {
        let is_current = self.call.take_if(|call| call.is(id)).is_some();
        if is_current {
            self.next_check_at = now + RETRY_INTERVAL;
        }
        is_current
    }

    fn record_result(&mut self, now: Instant, takeover: &str, node: &FenceNode, result: CallResult) {
        let detail = match result {
            CallResult::Succeeded => None,
            CallResult::Off => Some(
                "the fence agent reports this node as powered off, so its parameters address another machine",
            ),
            CallResult::Failed => Some("the fence agent failed to report this node's power status"),
            CallResult::TimedOut => Some("the fence agent timed out reporting this node's power status"),
        };
        let name = &node.name;
        match (detail, &mut self.problem) {
            (None, None) => {}
            (None, problem) => {
                info!("({takeover}) fence {name}: the fence agent works again");
                *problem = None;
            }
            (Some(detail), Some(previous)) if previous.detail == detail => {}
            (Some(detail), problem) => {
                warn!("({takeover}) fence {name}: {detail}; other nodes may be unable to take over");
                let since = problem.as_ref().map_or(now, |previous| previous.since);
                *problem = Some(FenceProblem { since, node: name.clone(), detail: detail.to_owned() });
            }
        }
    }
}
