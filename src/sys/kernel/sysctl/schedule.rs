//! Schedules the checks of required sysctls. udev applies `sysctl.d` to a new interface shortly after its
//! creation, and other processes may change values at any time.

use std::time::Duration;

use vrrpd_model::units::{Backoff, Instant};

use crate::kernel::retry::Retry;

/// The interval between sysctl checks: short after vrrpd has changed a sysctl, growing to one minute.
const CHECK_INTERVALS: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(60));

/// The time of the next sysctl check, and the progress of the current one.
#[derive(Debug)]
pub(super) struct Schedule {
    intervals: Backoff,
    at: Option<Instant>,
    /// Schedules checks after kernel notifications, with backoff if another process keeps changing the value.
    retry: Retry,
    /// Number of sysctls that the current check has read.
    seen: usize,
    /// The current check has reset a sysctl that another process had changed.
    changed: bool,
}

impl Default for Schedule {
    fn default() -> Self {
        Self { intervals: CHECK_INTERVALS, at: None, retry: Retry::default(), seen: 0, changed: false }
    }
}

impl Schedule {
    /// Restarts the check schedule after vrrpd has changed a sysctl, which other processes such as udev may
    /// react to.
    pub(super) fn begin(&mut self, now: Instant) {
        self.intervals.reset();
        self.at = Some(now + self.intervals.next_pause());
    }

    /// Schedules a sysctl check, because the kernel reported a change.
    pub(super) fn hint(&mut self, now: Instant) {
        self.retry.lost(now);
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.at.into_iter().chain(self.retry.deadline()).min()
    }

    /// The indices of the next few of `count` sysctls to check. After the last one, schedules the next check.
    pub(super) fn slice(&mut self, now: Instant, count: usize) -> std::ops::Range<usize> {
        /// Number of sysctls read in one step, at about 4 µs each, so that adverts can be sent between steps.
        const SLICE: usize = 64;
        let from = self.seen.min(count);
        let to = (from + SLICE).min(count);
        self.seen = to;
        if to == count {
            self.seen = 0;
            self.at = Some(now + self.intervals.next_pause());
        }
        from..to
    }

    /// Records whether the last step of a check had to reset a sysctl.
    pub(super) fn record_step(&mut self, now: Instant, changed: bool) {
        self.changed |= changed;
        if self.seen > 0 {
            return;
        }
        if std::mem::take(&mut self.changed) {
            self.retry.begin(now);
        } else {
            self.retry.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(schedule: &mut Schedule, now: Instant, changed: bool) {
        assert!(schedule.deadline().is_some_and(|at| at <= now));
        assert_eq!(schedule.slice(now, 3), 0..3);
        schedule.record_step(now, changed);
    }

    #[test]
    fn check_interval_grows_to_one_minute() {
        let mut schedule = Schedule::default();
        assert_eq!(schedule.deadline(), None);
        schedule.begin(Instant::ZERO);
        let checks = (0..12).map(|_| {
            let at = schedule.deadline().unwrap();
            check(&mut schedule, at, false);
            at.as_nanos() / 1_000_000
        });
        let checks: Vec<u64> = checks.collect();
        assert_eq!(checks[..4], [250, 750, 1_750, 3_750]);
        assert_eq!(checks[11] - checks[10], 60_000);
    }

    #[test]
    fn repeated_changes_are_corrected_with_backoff() {
        let (mut schedule, mut now) = (Schedule::default(), Instant::ZERO);
        for pause in [0, 1, 2, 4, 8, 16, 32] {
            schedule.hint(now);
            now = now + Duration::from_secs(pause);
            assert_eq!(schedule.retry.deadline(), Some(now));
            check(&mut schedule, now, true);
        }
    }

    #[test]
    fn many_sysctls_are_checked_in_slices() {
        let mut schedule = Schedule::default();
        schedule.begin(Instant::ZERO);
        let at = schedule.deadline().unwrap();
        for slice in [0..64, 64..128, 128..150] {
            assert_eq!(schedule.deadline(), Some(at));
            assert_eq!(schedule.slice(at, 150), slice);
            schedule.record_step(at, false);
        }
        assert!(schedule.deadline() > Some(at));
    }
}
