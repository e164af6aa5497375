//! Time limits of a health check.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::error::ProbeError;

/// The time at which one step, or a whole check, times out.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deadline {
    at: Instant,
    /// The health check's configured timeout, which is quoted in the error message when it expires.
    after: Duration,
}

impl Deadline {
    pub(super) fn after(after: Duration) -> Self {
        Self { at: Instant::now() + after, after }
    }

    /// The configured timeout from which this deadline was computed.
    pub(super) fn timeout(self) -> Duration {
        self.after
    }

    /// Runs `work` until the deadline; `None` if it times out.
    pub(super) async fn limit<T>(self, work: impl Future<Output = T>) -> Option<T> {
        timeout_at(self.at, work).await.ok()
    }

    /// The timeout error of a health check. `missing` names what did not arrive, as in "no answer in 5 s".
    pub(super) fn timeout_error(self, missing: &str) -> ProbeError {
        ProbeError::Server(format!("no {missing} in {} s", self.after.as_secs_f64()))
    }
}
