//! Exponential backoff for retries.

use std::time::Duration;

/// A retry delay that doubles after each failure, up to a maximum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    /// The most recent retry delay, or zero before the first failure.
    pause: Duration,
}

impl Backoff {
    /// The default retry delays after the kernel or a server rejects an operation: 1, 2, 4 s and so on, up to 60 s.
    pub const RETRY: Self = Self::new(Duration::from_secs(1), Duration::from_secs(60));

    /// Creates a backoff with the given initial and maximum delay.
    #[must_use]
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, pause: Duration::ZERO }
    }

    /// Records a failure and returns the delay before the next attempt.
    pub fn next_pause(&mut self) -> Duration {
        self.pause = self.pause.saturating_mul(2).clamp(self.first, self.longest);
        self.pause
    }

    /// Returns the most recent retry delay, or zero before the first failure.
    #[must_use]
    pub const fn pause(&self) -> Duration {
        self.pause
    }

    /// Whether no failure has been recorded since creation or the last [`Self::reset`].
    #[must_use]
    pub const fn is_fresh(&self) -> bool {
        self.pause.is_zero()
    }

    /// Whether the retry delay has reached its maximum.
    #[must_use]
    pub fn is_longest(&self) -> bool {
        self.pause == self.longest
    }

    /// Resets the retry delay after a success, so that the next failure gets the initial delay.
    pub const fn reset(&mut self) {
        self.pause = Duration::ZERO;
    }
}

impl Default for Backoff {
    fn default() -> Self {
        Self::RETRY
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_doubles_up_to_the_maximum_and_resets_after_a_success() {
        let mut backoff = Backoff::RETRY;
        assert!(backoff.is_fresh());
        let pauses: Vec<u64> = (0..9).map(|_| backoff.next_pause().as_secs()).collect();
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 60, 60, 60]);
        assert!(backoff.is_longest() && !backoff.is_fresh());
        backoff.reset();
        assert_eq!((backoff.is_fresh(), backoff.next_pause()), (true, Duration::from_secs(1)));
    }
}
