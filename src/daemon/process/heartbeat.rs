//! Detects a hung worker process. Each worker writes the current time to shared memory at least every
//! [`INTERVAL`], which does not wake the supervisor.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// Maximum time between two heartbeats, and therefore the longest that a worker may sleep.
pub(crate) const INTERVAL: Duration = Duration::from_secs(2);
/// Time without a heartbeat after which a worker process counts as hung. It limits how long a hung node keeps VIPs that
/// a peer has already taken over, as the peer has by then at the usual advert interval.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for a worker's first heartbeat. At its start it loads the configuration and reads the kernel's
/// state.
pub(crate) const START_TIMEOUT: Duration = Duration::from_secs(60);
/// If a heartbeat check runs this much later than planned, the whole machine is assumed to have been paused.
const PAUSE_THRESHOLD: Duration = Duration::from_millis(250);

/// The hang detector for one worker process.
#[derive(Debug)]
pub(crate) struct Heartbeat {
    /// The earliest time from which a worker's hang timeout is counted, even if its last heartbeat is older.
    from: Instant,
    /// When the next heartbeat check is due.
    next: Instant,
    /// The worker has sent its first heartbeat.
    has_started: bool,
    /// Whether the previous check has found no recent heartbeat.
    is_overdue: bool,
}

impl Heartbeat {
    /// Creates the hang detector for a worker that was started at `now`.
    pub(crate) fn new(now: Instant) -> Self {
        Self { from: now, next: now + TIMEOUT, has_started: false, is_overdue: false }
    }

    /// Returns the time of the next heartbeat check.
    pub(crate) fn next(&self) -> Instant {
        self.next
    }

    /// Returns whether the worker is hung at `now`, given the time of its `last` heartbeat, and schedules the
    /// next check.
    pub(crate) fn is_hung(&mut self, now: Instant, last: Option<Instant>) -> bool {
        // A worker may postpone the supervisor's timer with each heartbeat.
        let planned = last.map_or(self.next, |last| self.next.max(last + TIMEOUT));
        if now.since(planned) > PAUSE_THRESHOLD {
            // The supervisor was not running either, so the worker gets a full timeout from now.
            self.from = now;
        }
        self.has_started |= last.is_some();
        let timeout = if self.has_started { TIMEOUT } else { START_TIMEOUT };
        let last_alive = last.unwrap_or(Instant::ZERO).max(self.from);
        let is_overdue = now.since(last_alive) >= timeout;
        let was_overdue = std::mem::replace(&mut self.is_overdue, is_overdue);
        if is_overdue && !was_overdue {
            // A pause of the machine that has ended just now does not delay this check. The worker needs a moment to run.
            self.next = now + PAUSE_THRESHOLD;
            return false;
        }

        // A worker that has been killed but does not exit is checked again. So is one with a longer timeout for a start or
        // a reload, which its next heartbeat ends.
        self.next = if is_overdue { now + TIMEOUT } else { (last_alive + timeout).min(now + TIMEOUT) };
        is_overdue
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    /// Runs the planned checks, and returns the time of the first one that reports a hang.
    fn detection(heartbeat: &mut Heartbeat, last: Option<Instant>) -> Instant {
        loop {
            let now = heartbeat.next();
            if heartbeat.is_hung(now, last) {
                return now;
            }
        }
    }

    #[test]
    fn a_worker_with_heartbeats_is_checked_rarely() {
        let mut heartbeat = Heartbeat::new(at(0));
        let (mut now, mut checks) = (heartbeat.next(), 0);
        while now < at(60_000) {
            // The last heartbeat may be as old as the worker's longest sleep.
            assert!(!heartbeat.is_hung(now, Some(now - INTERVAL)));
            (now, checks) = (heartbeat.next(), checks + 1);
        }
        assert!(checks <= 20, "{checks}");
    }

    #[test]
    fn a_missing_heartbeat_is_detected_in_time() {
        let mut heartbeat = Heartbeat::new(at(0));
        assert!(!heartbeat.is_hung(at(5_000), Some(at(4_900))));
        assert_eq!(heartbeat.next(), at(9_900));
        assert_eq!(detection(&mut heartbeat, Some(at(4_900))), at(10_150));
    }

    #[test]
    fn a_missing_heartbeat_is_detected_in_time_after_postponed_checks() {
        let mut heartbeat = Heartbeat::new(at(0));
        assert!(!heartbeat.is_hung(at(5_000), Some(at(4_900))));
        // The worker's previous heartbeat has postponed this check.
        assert!(!heartbeat.is_hung(at(65_000), Some(at(61_000))));
        assert_eq!(detection(&mut heartbeat, Some(at(61_000))), at(66_250));
        assert_eq!(heartbeat.next(), at(71_250));
    }

    #[test]
    fn a_paused_machine_has_no_hung_worker() {
        let mut heartbeat = Heartbeat::new(at(0));
        assert!(!heartbeat.is_hung(at(5_000), Some(at(4_900))));
        // The machine was paused for a minute, and the supervisor runs first.
        assert!(!heartbeat.is_hung(at(70_000), Some(at(4_900))));
        // The worker does not recover.
        assert_eq!(detection(&mut heartbeat, Some(at(4_900))), at(75_250));
    }

    #[test]
    fn a_pause_of_exactly_the_timeout_is_no_hang() {
        let mut heartbeat = Heartbeat::new(at(0));
        assert!(!heartbeat.is_hung(at(5_000), Some(at(4_900))));
        assert!(!heartbeat.is_hung(at(9_950), Some(at(4_900))));
        assert!(!heartbeat.is_hung(heartbeat.next(), Some(at(9_960))));
    }

    #[test]
    fn the_first_heartbeat_has_a_longer_timeout() {
        let mut heartbeat = Heartbeat::new(at(0));
        assert_eq!(detection(&mut heartbeat, None), at(60_250));
    }

    #[test]
    fn a_heartbeat_in_the_future_extends_the_timeout_only_until_the_next_one() {
        let mut heartbeat = Heartbeat::new(at(0));
        for last in [64_000, 64_000, 11_000] {
            assert!(!heartbeat.is_hung(heartbeat.next(), Some(at(last))));
        }
        assert_eq!(heartbeat.next(), at(16_000));
        assert_eq!(detection(&mut heartbeat, Some(at(11_000))), at(16_250));
    }
}
