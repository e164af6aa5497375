//! How long to wait before something that failed is tried again: twice as long each time.

use std::time::Duration;

/// Pauses between attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    /// The last one; zero before the first.
    pause: Duration,
}

impl Backoff {
    /// For what the kernel or a server refuses: after 1, 2, 4 s and so on, then once a minute.
    pub const RETRY: Self = Self::new(Duration::from_secs(1), Duration::from_secs(60));

    /// The first pause, and the one that it stays at.
    #[must_use]
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, pause: Duration::ZERO }
    }

    /// The pause before the next attempt, which is taken to fail as well.
    pub fn next_pause(&mut self) -> Duration {
        self.pause = self.pause.saturating_mul(2).clamp(self.first, self.longest);
        self.pause
    }

    /// The last pause; zero before the first.
    #[must_use]
    pub const fn pause(&self) -> Duration {
        self.pause
    }

    /// Whether nothing has failed yet, or not since [`Self::reset`]: what fails now is news.
    #[must_use]
    pub const fn is_fresh(&self) -> bool {
        self.pause.is_zero()
    }

    /// Whether pauses grow no more.
    #[must_use]
    pub fn is_longest(&self) -> bool {
        self.pause == self.longest
    }

    /// It worked: the next failure is the first one again.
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
    fn pauses_double_up_to_the_longest_and_begin_anew_after_a_success() {
        let mut backoff = Backoff::RETRY;
        assert!(backoff.is_fresh());
        let pauses: Vec<u64> = (0..9).map(|_| backoff.next_pause().as_secs()).collect();
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 60, 60, 60]);
        assert!(backoff.is_longest() && !backoff.is_fresh());
        backoff.reset();
        assert_eq!((backoff.is_fresh(), backoff.next_pause()), (true, Duration::from_secs(1)));
    }
}
