//! Checks periodically that this node's own `fence` block reports it as powered on. With a wrong block, peers
//! would fence another machine or none.

use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::FenceNode;
use vrrpd_model::units::Instant;

use super::call::{Answer, Call, RETRY_INTERVAL};
use super::{Order, Remark, Task};
use crate::takeover::services::CallId;
use crate::track::Outcome;

/// Time between checks of this node's own fence device.
const INTERVAL: Duration = Duration::from_secs(60);

/// The periodic `status` check of this node's own fence device.
#[derive(Clone, Debug)]
//=> SelfCheck
pub(super) struct Own {
    call: Option<Call>,
    //=> next_check_at
    look_at: Instant,
    //=> problem
    trouble: Option<Remark>,
}

impl Own {
    pub(super) fn new() -> Self {
        Self { call: None, look_at: Instant::ZERO, trouble: None }
    }

    /// Schedules a check at once, because the `fence` block has changed.
    //=> check_now
    pub(super) fn look_again(&mut self) {
        self.look_at = Instant::ZERO;
    }

    pub(super) fn deadline(&self) -> Instant {
        self.call.as_ref().map_or(self.look_at, |call| call.until())
    }

    /// Returns the running `status` call, if any.
    pub(super) fn call(&self) -> Option<&Call> {
        self.call.as_ref()
    }

    //=> problem
    pub(super) fn trouble(&self) -> Option<&Remark> {
        self.trouble.as_ref()
    }

    //=> poll
    pub(super) fn go_on(
        &mut self,
        now: Instant,
        takeover: &str,
        node: &Arc<FenceNode>,
        next: &mut u32,
        out: &mut Vec<Order>,
    ) {
        if self.call.as_mut().is_some_and(|call| call.is_given_up(now, out)) {
            self.call = None;
            self.note(now, takeover, node, Answer::Late);
        }
        if self.call.is_none() && self.look_at <= now {
            self.look_at = now + INTERVAL;
            self.call = Some(Call::begin(node, Task::Status, now + node.timeout, next, out));
        }
    }

    /// Processes the exit of a fence agent. Returns whether it was this check's call.
    //=> handle_exit
    pub(super) fn ended(
        &mut self,
        now: Instant,
        takeover: &str,
        node: &FenceNode,
        id: CallId,
        outcome: Outcome,
    ) -> bool {
        let Some(call) = self.call.take_if(|call| call.is(id)) else { return false };
        self.note(now, takeover, node, call.answer(outcome));
        true
    }

    /// Repeats call `id` later and keeps the last result. Returns `false` if it is not the current call.
    pub(super) fn postpone(&mut self, now: Instant, id: CallId) -> bool {
        let is_current = self.call.take_if(|call| call.is(id)).is_some();
        if is_current {
            self.look_at = now + RETRY_INTERVAL;
        }
        is_current
    }

    //=> record_result
    fn note(&mut self, now: Instant, takeover: &str, node: &FenceNode, answer: Answer) {
        let detail = match answer {
            Answer::Done => None,
            Answer::Off => Some("its agent says that this node is off, so it looks at another one"),
            Answer::Failed => Some("its agent cannot tell whether this node is on"),
            Answer::Late => Some("its agent does not say in time whether this node is on"),
        };
        let name = &node.name;
        match (detail, &mut self.trouble) {
            (None, None) => {}
            (None, trouble) => {
                info!("({takeover}) fence {name}: others can switch this node off again");
                *trouble = None;
            }
            (Some(detail), Some(known)) if known.detail == detail => {}
            (Some(detail), trouble) => {
                warn!("({takeover}) fence {name}: {detail}; others may not be able to take over");
                let since = trouble.as_ref().map_or(now, |known| known.since);
                *trouble = Some(Remark { since, node: name.clone(), detail: detail.to_owned() });
            }
        }
    }
}
