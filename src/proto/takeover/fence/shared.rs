//! Merges identical fence agent calls from several `vrrp_takeover` blocks. A machine should be fenced only
//! once, and some PDUs allow only one login.

use std::sync::Arc;

use vrrpd_model::config::FenceNode;

use super::{AgentAction, FenceCommand};
use crate::takeover::services::{AgentSignal, CallId};
use crate::track::Outcome;

/// The result reported for a fence agent that was cancelled: killed by `SIGTERM`.
const TERMINATED: Outcome = Outcome::Killed(15);

/// The running fence agents of all `vrrp_takeover` blocks.
#[derive(Debug, Default)]
pub struct SharedCalls(Vec<SharedCall>);

#[derive(Debug)]
struct SharedCall {
    node: Arc<FenceNode>,
    action: AgentAction,
    /// The requests that share one fence agent process. The process runs under the ID of the first.
    callers: Vec<Caller>,
}

#[derive(Debug)]
struct Caller {
    id: CallId,
    /// The signal that the caller has requested for the agent; `None` while it waits for the result.
    signal: Option<AgentSignal>,
}

impl Caller {
    fn is_waiting(&self) -> bool {
        self.signal.is_none()
    }
}

impl SharedCall {
    fn runs_as(&self, id: CallId) -> bool {
        self.callers.first().is_some_and(|first| first.id == id)
    }

    fn has_caller(&self, id: CallId) -> bool {
        self.callers.iter().any(|caller| caller.id == id)
    }
}

impl SharedCalls {
    /// Returns the fence agent commands that must be executed. Duplicates of a running call are dropped, as
    /// are signals to an agent that another caller still needs.
    pub fn merge(&mut self, commands: Vec<FenceCommand>) -> impl Iterator<Item = FenceCommand> {
        commands.into_iter().filter_map(|command| self.take(command))
    }

    /// Whether a fence agent of any `vrrp_takeover` block is switching a node off or on.
    pub fn is_switching_power(&self) -> bool {
        self.0.iter().any(|call| call.action != AgentAction::Status)
    }

    fn take(&mut self, command: FenceCommand) -> Option<FenceCommand> {
        match command {
            FenceCommand::Call(id, node, action) => self.join_or_start(id, node, action),
            FenceCommand::Signal(id, signal) => self.request_signal(id, signal),
            FenceCommand::TimedOut(id) => self.time_out(id),
        }
    }

    fn join_or_start(
        &mut self,
        id: CallId,
        node: Arc<FenceNode>,
        action: AgentAction,
    ) -> Option<FenceCommand> {
        let caller = Caller { id, signal: None };
        for call in &mut self.0 {
            // An agent that a caller has given up on may be hung, so no new caller joins it.
            if call.action == action && call.node == node && call.callers.iter().all(Caller::is_waiting) {
                call.callers.push(caller);
                return None;
            }
        }

        self.0.push(SharedCall { node: node.clone(), action, callers: vec![caller] });
        Some(FenceCommand::Call(id, node, action))
    }

    fn request_signal(&mut self, id: CallId, signal: AgentSignal) -> Option<FenceCommand> {
        let call = self.0.iter_mut().find(|call| call.has_caller(id))?;
        for caller in &mut call.callers {
            if caller.id == id {
                caller.signal = Some(signal);
            }
        }
        if call.callers.iter().any(Caller::is_waiting) {
            return None;
        }

        let is_forced = call.callers.iter().all(|caller| caller.signal == Some(AgentSignal::Kill));
        let agreed = if is_forced { AgentSignal::Kill } else { AgentSignal::Term };
        Some(FenceCommand::Signal(call.callers.first()?.id, agreed))
    }

    fn time_out(&mut self, id: CallId) -> Option<FenceCommand> {
        let Some(call) = self.0.iter_mut().find(|call| call.runs_as(id)) else {
            // A caller that joined later may have had less time left than the agent needs.
            return self.request_signal(id, AgentSignal::Term);
        };

        // The agent is hung for all callers. If any caller kept waiting, the agent would still run
        // during the next attempt.
        for caller in &mut call.callers {
            caller.signal = Some(AgentSignal::Kill);
        }
        Some(FenceCommand::TimedOut(id))
    }

    /// Returns the result of an exited fence agent for each request that shared its process. An agent can
    /// exit with 0 after a signal, so a signalled agent is reported as killed.
    pub fn handle_exit(&mut self, id: CallId, outcome: Outcome) -> Vec<(CallId, Outcome)> {
        let mut results = Vec::new();
        for caller in self.remove(id) {
            let result = if caller.is_waiting() { outcome } else { TERMINATED };
            results.push((caller.id, result));
        }
        results
    }

    /// Forgets a fence agent that could not be started for lack of resources. Returns the IDs of the requests
    /// that shared its process.
    pub fn postponed(&mut self, id: CallId) -> Vec<CallId> {
        self.remove(id).into_iter().map(|caller| caller.id).collect()
    }

    fn remove(&mut self, id: CallId) -> Vec<Caller> {
        let index = self.0.iter().position(|call| call.runs_as(id));
        index.map(|index| self.0.swap_remove(index).callers).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vrrpd_model::config::FenceAction;

    use super::*;

    const DONE: Outcome = Outcome::Exited(0);

    fn node(name: &str) -> Arc<FenceNode> {
        let (agent, timeout) = ("/agent".to_owned(), Duration::from_secs(10));
        Arc::new(FenceNode {
            name: name.to_owned(),
            agent,
            action: FenceAction::Off,
            params: Vec::new(),
            timeout,
        })
    }

    #[test]
    fn identical_calls_share_one_agent() {
        let mut calls = SharedCalls::default();
        let call = |id, name, action| FenceCommand::Call(CallId(id), node(name), action);
        for (command, is_new) in [
            (call(1, "a", AgentAction::Off), true),
            (call(2, "a", AgentAction::Off), false),
            (call(3, "b", AgentAction::Off), true),
            (call(4, "a", AgentAction::Status), true),
        ] {
            assert_eq!(calls.take(command.clone()), is_new.then_some(command));
        }
        assert_eq!(calls.handle_exit(CallId(1), DONE), [(CallId(1), DONE), (CallId(2), DONE)]);
        assert_eq!(calls.handle_exit(CallId(1), DONE), []);
        assert_eq!(
            calls.take(call(5, "a", AgentAction::Off)),
            Some(call(5, "a", AgentAction::Off)),
            "that one is over"
        );
    }

    #[test]
    fn an_agent_is_signalled_when_its_last_caller_leaves_and_is_not_joined_after_a_cancel() {
        let mut calls = SharedCalls::default();
        let call = |id| FenceCommand::Call(CallId(id), node("a"), AgentAction::Off);
        let end = |id, how| FenceCommand::Signal(CallId(id), how);
        assert_eq!((calls.take(call(1)), calls.take(call(2))), (Some(call(1)), None));
        assert_eq!(calls.take(end(1, AgentSignal::Term)), None);
        assert_eq!(calls.take(call(3)), Some(call(3)));
        assert_eq!(calls.take(end(1, AgentSignal::Kill)), None);
        assert_eq!(calls.take(end(2, AgentSignal::Term)), Some(end(1, AgentSignal::Term)));
        assert_eq!(calls.take(end(2, AgentSignal::Kill)), Some(end(1, AgentSignal::Kill)));
        assert_eq!(calls.handle_exit(CallId(1), DONE), [(CallId(1), TERMINATED), (CallId(2), TERMINATED)]);
        assert_eq!(calls.take(end(3, AgentSignal::Kill)), Some(end(3, AgentSignal::Kill)));
    }

    #[test]
    fn the_first_caller_s_timeout_ends_the_agent_for_all() {
        let mut calls = SharedCalls::default();
        let call = |id| FenceCommand::Call(CallId(id), node("a"), AgentAction::Off);
        let (late, kill) = (
            |id| FenceCommand::TimedOut(CallId(id)),
            |id| FenceCommand::Signal(CallId(id), AgentSignal::Kill),
        );
        assert_eq!((calls.take(call(1)), calls.take(call(2))), (Some(call(1)), None));
        assert_eq!(calls.take(call(4)), None);
        assert_eq!(calls.take(late(2)), None);
        assert_eq!(calls.take(late(1)), Some(late(1)));
        assert_eq!(calls.take(kill(1)), Some(kill(1)));
        assert_eq!(calls.take(call(3)), Some(call(3)), "a hung agent is not joined");
        let result = [1, 2, 4].map(|id| (CallId(id), TERMINATED));
        assert_eq!(calls.handle_exit(CallId(1), DONE), result, "whatever it says then");
    }
}
