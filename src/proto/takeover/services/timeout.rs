//! The timeout of an agent call, and the escalation from `SIGTERM` to `SIGKILL`.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::How;

/// Time from `SIGTERM` to `SIGKILL`, and from `SIGKILL` until a process in uninterruptible sleep is abandoned.
const GRACE: Duration = Duration::from_secs(1);

/// The timeout of one call.
#[derive(Clone, Debug)]
pub(crate) struct CallTimeout {
    //=> deadline
    until: Instant,
    /// The last signal sent to the agent.
    signal: Option<How>,
}

impl CallTimeout {
    pub(crate) fn new(until: Instant) -> Self {
        Self { until, signal: None }
    }

    /// Returns when [`Self::enforce`] is due.
    //=> deadline
    pub(crate) fn until(&self) -> Instant {
        self.until
    }

    /// Whether the agent was sent a signal, so that its exit status is meaningless.
    //=> was_signalled
    pub(crate) fn has_ended(&self) -> bool {
        self.signal.is_some()
    }

    /// Signals the agent through `send`.
    //=> signal
    pub(crate) fn end(&mut self, now: Instant, how: How, send: impl FnOnce(How)) {
        self.signal = Some(how);
        self.until = now + GRACE;
        send(how);
    }

    /// Sends the next signal if it is due. Returns whether the call is to be abandoned.
    //=> enforce
    pub(crate) fn is_over(&mut self, now: Instant, send: impl FnOnce(How)) -> bool {
        if now < self.until {
            return false;
        }
        let how = match self.signal {
            None => How::Politely,
            Some(How::Politely) => How::ByForce,
            Some(How::ByForce) => return true,
        };
        self.end(now, how, send);
        false
    }
}
