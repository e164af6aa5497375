//! Backoff for restoring kernel state that another process has removed or changed: immediately at first, then
//! less often if it keeps happening.

use std::time::Duration;

use vrrpd_model::units::{Backoff, Instant};

/// The backoff is reset once no other process has changed the kernel state for this long.
const QUIET: Duration = Duration::from_secs(120);

/// Schedules the next attempt to restore kernel state.
#[derive(Debug, Default)]
pub(super) struct Retry {
    backoff: Backoff,
    last: Option<Instant>,
    at: Option<Instant>,
}

impl Retry {
    /// Records that another process changed the kernel state, and schedules a repair. Returns whether this is
    /// the first such change after a quiet period.
    pub(super) fn lost(&mut self, now: Instant) -> bool {
        let is_first = self.last.is_none_or(|last| now >= last + self.backoff.pause() + QUIET);
        if is_first {
            self.backoff.reset();
        }
        self.at = Some(self.last.map_or(now, |last| now.max(last + self.backoff.pause())));
        is_first
    }

    /// Schedules another attempt to restore kernel state, after the kernel rejected the last one.
    pub(super) fn refused(&mut self, now: Instant) {
        let pause = if self.backoff.is_fresh() { self.backoff.next_pause() } else { self.backoff.pause() };
        self.at = Some(now + pause);
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.at
    }

    /// Records that an attempt to restore kernel state starts at `now`, which lengthens the backoff.
    pub(super) fn begin(&mut self, now: Instant) {
        self.at = None;
        self.last = Some(now);
        self.backoff.next_pause();
    }

    /// Cancels the scheduled attempt to restore kernel state, because the state turned out to be correct.
    pub(super) fn cancel(&mut self) {
        self.at = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn repeated_interference_backs_off_until_a_quiet_period() {
        let (mut retry, mut now) = (Retry::default(), Instant::ZERO);
        for (pause, expect_first) in [(0, true), (1, false), (2, false), (4, false), (8, false)] {
            assert_eq!(retry.lost(now), expect_first);
            assert_eq!(retry.deadline(), Some(now + secs(pause)));
            now = now + secs(pause);
            retry.begin(now);
            assert_eq!(retry.deadline(), None);
        }
        now = now + secs(200);
        assert!(retry.lost(now));
        assert_eq!(retry.deadline(), Some(now));
    }

    #[test]
    fn rejected_repair_backs_off_to_one_minute() {
        let (mut retry, mut now) = (Retry::default(), Instant::ZERO);
        for pause in [1, 2, 4, 8, 16, 32, 60, 60] {
            retry.refused(now);
            assert_eq!(retry.deadline(), Some(now + secs(pause)));
            now = now + secs(pause);
            retry.begin(now);
        }
    }
}
