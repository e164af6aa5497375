//! When the wall clock is set or the machine was suspended: the rules count by the monotonic clock and must hear of it.

use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_sys::kernel;

/// A difference that is worth telling: stamps are compared by the second.
const WORTH_TELLING: Duration = Duration::from_millis(10);

/// What the rules know of the wall clock.
#[derive(Debug, Default)]
pub(in crate::daemon) struct WallClock {
    told: Option<Duration>,
    /// For how long the machine had been suspended by then.
    asleep: Option<Duration>,
}

/// What the rules do not know yet.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::daemon) struct News {
    /// The time of the wall clock at [`Instant::ZERO`].
    pub(in crate::daemon) unix_at_zero: Duration,
    /// The machine was suspended for so long, if it was.
    pub(in crate::daemon) slept: Option<Duration>,
}

impl WallClock {
    /// What is different from what was told last.
    pub(in crate::daemon) fn news(&mut self) -> Option<News> {
        let unix_at_zero = self.compare(kernel::unix_time(), kernel::now())?;
        // A sleep moves the wall clock too; only then is a third clock asked, for which old kernels want a system call.
        Some(News { unix_at_zero, slept: self.slept(kernel::time_asleep()) })
    }

    /// Whether there is something different at `now`, which it is.
    #[inline]
    pub(in crate::daemon) fn has_news(&self, now: Instant) -> bool {
        self.news_at(kernel::unix_time(), now).is_some()
    }

    fn slept(&mut self, asleep: Duration) -> Option<Duration> {
        let slept = asleep.saturating_sub(self.asleep.replace(asleep)?);
        (slept >= WORTH_TELLING).then_some(slept)
    }

    fn compare(&mut self, unix: Duration, now: Instant) -> Option<Duration> {
        self.told = Some(self.news_at(unix, now)?);
        self.told
    }

    #[inline]
    fn news_at(&self, unix: Duration, now: Instant) -> Option<Duration> {
        // A wall clock before 1970 plus the time since boot says nothing to anybody.
        let at_zero = unix.saturating_sub(now.since(Instant::ZERO));
        self.told.is_none_or(|told| told.abs_diff(at_zero) >= WORTH_TELLING).then_some(at_zero)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_was_set_is_told_once() {
        let ms = Duration::from_millis;
        let now = |milliseconds| Instant::ZERO + ms(milliseconds);
        let mut clock = WallClock::default();
        assert_eq!(clock.compare(ms(1_000_500), now(500)), Some(ms(1_000_000)));
        assert_eq!(clock.compare(ms(1_000_700), now(700)), None);
        assert_eq!(clock.compare(ms(1_000_805), now(800)), None, "slewed by 5 ms");
        assert_eq!(clock.compare(ms(1_000_820), now(800)), Some(ms(1_000_020)));
        assert_eq!(clock.compare(ms(10), now(900)), Some(ms(0)), "before the epoch");
        assert_eq!(clock.compare(ms(20), now(910)), None);
    }

    #[test]
    fn a_sleep_is_told_once_and_that_before_the_start_never() {
        let mut clock = WallClock::default();
        let asleep = [5_000, 5_001, 65_001, 65_001].map(Duration::from_millis);
        assert_eq!(
            asleep.map(|asleep| clock.slept(asleep)),
            [None, None, Some(Duration::from_secs(60)), None]
        );
    }
}
