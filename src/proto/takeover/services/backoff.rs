//! Exponential backoff between attempts that keep failing.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

/// Delay before the retry after a service's first failure.
const MIN_DELAY: Duration = Duration::from_secs(1);
/// Upper limit of the delay before a failed service is retried. It bounds how long recovery takes once the
/// cause is gone.
const MAX_DELAY: Duration = Duration::from_secs(60);
/// The backoff returns to its minimum if no failure occurs for this long after the previous delay ended.
const RESET_AFTER: Duration = Duration::from_secs(300);

/// Exponential backoff with delays of 1, 2, 4 ... 60 s.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Backoff {
    /// When the last failure happened, and the delay that followed it.
    last: Option<(Instant, Duration)>,
}

impl Backoff {
    /// Records a failure and returns the time of the next attempt.
    pub(super) fn record_failure(&mut self, now: Instant) -> Instant {
        let delay = match self.last {
            Some((at, delay)) if now.since(at) < delay.saturating_add(RESET_AFTER) => {
                delay.saturating_mul(2).min(MAX_DELAY)
            }
            _ => MIN_DELAY,
        };
        self.last = Some((now, delay));
        now + delay
    }

    pub(super) fn reset(&mut self) {
        self.last = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_doubles_up_to_a_minute_and_starts_over_after_a_quiet_period() {
        let mut backoff = Backoff::default();
        let mut now = Instant::ZERO;
        for want in [1, 2, 4, 8, 16, 32, 60, 60] {
            let retry_at = backoff.record_failure(now);
            assert_eq!(retry_at.since(now).as_secs(), want);
            now = retry_at;
        }
        let later = now + RESET_AFTER;
        assert_eq!(backoff.record_failure(later), later + MIN_DELAY);
    }
}
