//! Schedules the checks of required sysctls. udev applies `sysctl.d` to a new interface shortly after its
//! creation, and other processes may change values at any time.

use std::time::Duration;

use vrrpd_model::units::{Backoff, Instant};

use crate::kernel::retry::Retry;

/// The interval between sysctl checks: short after vrrpd has changed a sysctl, growing to one minute.
const CHECK_INTERVALS: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(60));

/// The time of the next scan of the required sysctls, and the progress of the current scan.
#[derive(Debug)]
pub(super) struct Schedule {
    intervals: Backoff,
    at: Option<Instant>,
    /// Schedules sysctl checks after kernel notifications, with backoff if another process keeps changing a sysctl.
    retry: Retry,
    /// Number of sysctls read so far in the current scan of all required sysctls.
    seen: usize,
    /// The current scan of the required sysctls has reset one that another process had changed.
    changed: bool,
}

impl Default for Schedule {
    fn default() -> Self {
        Self { intervals: CHECK_INTERVALS, at: None, retry: Retry::default(), seen: 0, changed: false }
    }
}

impl Schedule {
    /// Restarts the periodic sysctl checks after vrrpd has changed a sysctl, since udev or others may change it again.
    pub(super) fn begin(&mut self, now: Instant) {
        self.intervals.reset();
        self.at = Some(now + self.intervals.next_pause());
    }

    /// Schedules a check of the required sysctls after the kernel has reported a change.
    pub(super) fn hint(&mut self, now: Instant) {
        self.retry.lost(now);
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.at.into_iter().chain(self.retry.deadline()).min()
    }

    /// Returns the indices of the next batch of sysctls to check, out of `count`. The last batch schedules the next
    /// pass.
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

    /// Records whether a batch of sysctl checks had to reset a value. If any did, the last batch schedules a retry.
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
