//! One question that a move asks the control process, which polls the other nodes for the answer.

use std::time::Duration;

use vrrpd_model::units::Instant;

use crate::nodes::SwitchoverAnswer;

/// Timeout for a poll of the other nodes. It may have to wait for an earlier poll, and each for a silent node.
pub const POLL_TIMEOUT: Duration = Duration::from_secs(8);
/// Pause between the queries for an incomplete takeover or for failing checks.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(super) enum PeerQuery {
    /// The query must be sent at this time.
    Unsent(Instant),
    /// The wait for the answer ends at this time.
    Sent(Instant),
    Answered(SwitchoverAnswer),
}

impl PeerQuery {
    pub(super) fn retry(now: Instant) -> Self {
        Self::Unsent(now + RETRY_INTERVAL)
    }

    pub(super) fn deadline(&self) -> Instant {
        match self {
            Self::Unsent(at) | Self::Sent(at) => *at,
            Self::Answered(_) => Instant::ZERO,
        }
    }

    pub(super) fn record(&mut self, answer: SwitchoverAnswer) {
        if !matches!(self, Self::Unsent(_)) {
            *self = Self::Answered(answer);
        }
    }

    /// Returns `None` if the control process has not answered.
    pub(super) fn into_answer(self) -> Option<SwitchoverAnswer> {
        if let Self::Answered(answer) = self { Some(answer) } else { None }
    }
}
