//! The timeout of an agent call, and the escalation from `SIGTERM` to `SIGKILL`.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::AgentSignal;

/// Time from `SIGTERM` to `SIGKILL` for an agent, and from `SIGKILL` until an agent in uninterruptible sleep
/// is no longer waited for.
const GRACE: Duration = Duration::from_secs(1);

/// The timeout of one resource agent or fence agent call.
#[derive(Clone, Debug)]
pub(crate) struct CallTimeout {
    deadline: Instant,
    /// The last signal sent to the agent.
    signal: Option<AgentSignal>,
}

impl CallTimeout {
    pub(crate) fn new(until: Instant) -> Self {
        Self { deadline: until, signal: None }
    }

    /// Returns when the agent call times out or its next signal is due. [`Self::enforce`] must be called then.
    pub(crate) fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Whether the agent was sent a signal, so that its exit status is meaningless.
    pub(crate) fn was_signalled(&self) -> bool {
        self.signal.is_some()
    }

    /// Signals a resource or fence agent by calling `send(how)`, and starts the grace period for its exit.
    pub(crate) fn signal(&mut self, now: Instant, how: AgentSignal, send: impl FnOnce(AgentSignal)) {
        self.signal = Some(how);
        self.deadline = now + GRACE;
        send(how);
    }

    /// Sends `SIGTERM` to an agent that has timed out, and later `SIGKILL`. Returns `true` once the agent has
    /// survived both and is no longer waited for.
    pub(crate) fn enforce(&mut self, now: Instant, send: impl FnOnce(AgentSignal)) -> bool {
        if now < self.deadline {
            return false;
        }
        let how = match self.signal {
            None => AgentSignal::Term,
            Some(AgentSignal::Term) => AgentSignal::Kill,
            Some(AgentSignal::Kill) => return true,
        };
        self.signal(now, how, send);
        false
    }
}
