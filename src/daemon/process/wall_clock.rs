//! Detects steps of the wall clock and system suspends. The protocol code uses the monotonic clock and must
//! be notified of both.

use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_sys::kernel;

/// Smallest wall clock step or system suspend that is reported to the protocol code. Timestamps are compared in whole
/// seconds, so smaller steps do not matter.
const MIN_STEP: Duration = Duration::from_millis(10);

/// Returns the Unix time that corresponds to [`Instant::ZERO`].
pub(crate) fn unix_at_zero() -> Duration {
    kernel::unix_time().saturating_sub(kernel::now().since(Instant::ZERO))
}

/// Detects wall clock steps and system suspends by comparing the clocks with their last reported readings.
#[derive(Debug, Default)]
pub(crate) struct WallClock {
    reported: Option<Duration>,
    /// Total time that the system had been suspended at the last report.
    asleep: Option<Duration>,
}

/// A step of the wall clock that has not been reported yet.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ClockStep {
    /// The Unix time that corresponds to [`Instant::ZERO`].
    pub(crate) unix_at_zero: Duration,
    /// Duration of the system suspend that caused the step, if any.
    pub(crate) slept: Option<Duration>,
}

impl WallClock {
    /// Returns the clock step since the last call, if there was one.
    pub(crate) fn take_step(&mut self) -> Option<ClockStep> {
        let unix_at_zero = self.compare(kernel::unix_time(), kernel::now())?;
        // A suspend also steps the wall clock. The suspended time is read only after a step, because that needs a system call
        // on old kernels.
        Some(ClockStep { unix_at_zero, slept: self.slept(kernel::time_asleep()) })
    }

    /// Whether the wall clock has been stepped since the last report. `now` must be the current time.
    #[inline]
    pub(crate) fn has_stepped(&self, now: Instant) -> bool {
        self.step_at(kernel::unix_time(), now).is_some()
    }

    fn slept(&mut self, asleep: Duration) -> Option<Duration> {
        let slept = asleep.saturating_sub(self.asleep.replace(asleep)?);
        (slept >= MIN_STEP).then_some(slept)
    }

    fn compare(&mut self, unix: Duration, now: Instant) -> Option<Duration> {
        self.reported = Some(self.step_at(unix, now)?);
        self.reported
    }

    #[inline]
    fn step_at(&self, unix: Duration, now: Instant) -> Option<Duration> {
        // Saturates if the wall clock implies a boot before 1970.
        let at_zero = unix.saturating_sub(now.since(Instant::ZERO));
        self.reported.is_none_or(|previous| previous.abs_diff(at_zero) >= MIN_STEP).then_some(at_zero)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_step_is_reported_once() {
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
    fn a_suspend_is_reported_once_unless_it_preceded_the_start() {
        let mut clock = WallClock::default();
        let asleep = [5_000, 5_001, 65_001, 65_001].map(Duration::from_millis);
        assert_eq!(
            asleep.map(|asleep| clock.slept(asleep)),
            [None, None, Some(Duration::from_secs(60)), None]
        );
    }
}
