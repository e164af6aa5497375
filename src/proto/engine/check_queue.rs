//! Decides which `vrrp_script` check runs next. Hundreds of checks that are due together start a few at a
//! time, so that their processes do not starve the adverts of CPU time.

use std::time::Duration;

use tracing::warn;
use vrrpd_model::units::{Instant, LogLimit};

use super::ScriptId;
use super::schedule::Schedule;
use crate::track::ScriptMonitor;

/// Schedules the track scripts, and limits how many of them start at the same time.
#[derive(Debug)]
pub(super) struct CheckQueue {
    /// When each track script that is not running is due to start.
    schedule: Schedule,
    /// When each running script times out. Timeouts are not subject to the concurrency limit.
    running: Schedule,
    /// The recently started scripts, which count towards the concurrency limit. Each has the time at which it
    /// stops counting.
    recent: Vec<(Instant, ScriptId)>,
    /// When the number of recently started track scripts last fell below the concurrency limit.
    free_since: Instant,
    /// The number of track scripts whose first run was delayed by the concurrency limit.
    waited: u32,
    log_limit: LogLimit<()>,
}

impl Default for CheckQueue {
    fn default() -> Self {
        Self {
            schedule: Schedule::default(),
            running: Schedule::default(),
            recent: Vec::new(),
            free_since: Instant::ZERO,
            waited: 0,
            log_limit: LogLimit::new(Self::WARNING_INTERVAL),
        }
    }
}

impl CheckQueue {
    /// Maximum number of track scripts handled in one event, so that arriving packets are read between batches.
    pub(super) const BATCH: usize = 16;
    /// Minimum time between two warnings about track scripts that start late.
    const WARNING_INTERVAL: Duration = Duration::from_secs(3_600);
    /// The concurrency limit: how many recently started track scripts may compete for the CPU.
    const MAX_RECENT: usize = 8;
    /// How long a started script counts towards the concurrency limit. After that it is assumed to be waiting
    /// for I/O.
    const CPU_TIME: Duration = Duration::from_millis(5);
    /// How long a track script whose spawning hangs (as on a dead file server) counts towards the concurrency limit.
    const SPAWN_TIMEOUT: Duration = Duration::from_secs(1);

    /// Resizes the queue for `checks` track scripts, none of which is due. Scripts that are already running still count
    /// towards the concurrency limit.
    pub(super) fn reset(&mut self, checks: usize) {
        self.schedule = Schedule::stopped(checks);
        self.running = Schedule::stopped(checks);
    }

    /// Sets when the track script at index `check` is due, or when it times out if `is_running`. `None` means never.
    pub(super) fn set(&mut self, check: usize, deadline: Option<Instant>, is_running: bool) {
        self.schedule.set(check, deadline.filter(|_| !is_running));
        self.running.set(check, deadline.filter(|_| is_running));
    }

    /// Returns when the next track script may start or times out.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let begins_at = self.schedule.deadline().map(|at| at.max(self.free_at()));
        self.running.deadline().into_iter().chain(begins_at).min()
    }

    /// Returns the index of the next track script that is due at `now`, and whether the concurrency limit delayed it.
    pub(super) fn next(&mut self, now: Instant) -> Option<(usize, bool)> {
        if let Some(check) = self.running.due(now) {
            return Some((check, false));
        }
        let first = self.schedule.first()?;
        let free = self.free_at();
        (first.deadline.max(free) <= now).then_some((first.index, free > first.deadline))
    }

    fn free_at(&self) -> Instant {
        let first = self.recent.iter().map(|(until, _)| *until).min();
        first.filter(|_| self.recent.len() >= Self::MAX_RECENT).unwrap_or(self.free_since)
    }

    /// Logs a rate-limited warning if a check has waited for a whole interval, which means that the host is
    /// overloaded.
    pub(super) fn warn_if_late(&mut self, now: Instant, check: &ScriptMonitor) {
        let late = now.since(check.deadline());
        if late >= check.settings().interval && self.log_limit.admit(now, &()).is_some() {
            let name = &check.settings().name;
            warn!(
                "VRRP_Script({name}) runs {} ms late: more track scripts are due than this host can run; increase their `interval`",
                late.as_millis()
            );
        }
    }

    /// Records that a track script is about to be spawned, so that it counts towards the concurrency limit.
    pub(super) fn record_spawn(&mut self, now: Instant, id: ScriptId) {
        self.free_since = self.free_at();
        self.recent.retain(|(until, _)| *until > now);
        self.recent.push((now + Self::SPAWN_TIMEOUT, id));
    }

    /// Records that a track script has been spawned. It counts towards the concurrency limit for a short time more.
    pub(super) fn record_start(&mut self, now: Instant, id: ScriptId) {
        if let Some((until, _)) = self.recent.iter_mut().find(|(_, other)| *other == id) {
            *until = now + Self::CPU_TIME;
        }
    }

    /// Records that a track script has ended, so that it no longer counts towards the concurrency limit.
    pub(super) fn record_exit(&mut self, now: Instant, id: ScriptId) {
        let was_full = self.recent.len() >= Self::MAX_RECENT;
        self.recent.retain(|(_, fresh)| *fresh != id);
        if was_full && self.recent.len() < Self::MAX_RECENT {
            self.free_since = now;
        }
    }

    /// Returns a factor between 0.5 and 1 for the first interval of a track script whose first run was
    /// delayed. Different factors spread out the scripts that were first due at the same time.
    pub(super) fn next_spread(&mut self) -> f64 {
        /// Factor for spreading out track scripts in time: the fractional parts of its multiples are evenly
        /// distributed.
        const GOLDEN_RATIO: f64 = 0.618_033_988_749_895;
        self.waited = self.waited.wrapping_add(1);
        0.5 + (f64::from(self.waited) * GOLDEN_RATIO).fract() / 2.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(1_000 + milliseconds)
    }

    /// Returns a queue with a hundred track scripts that are all due at the same time.
    fn crowd() -> CheckQueue {
        let mut queue = CheckQueue::default();
        queue.reset(100);
        (0..100).for_each(|check| queue.set(check, Some(at(0)), false));
        queue
    }

    fn begin(queue: &mut CheckQueue, now: Instant) -> usize {
        let mut started = 0;
        while let Some((check, _)) = queue.next(now) {
            queue.record_spawn(now, ScriptId(u32::try_from(check).unwrap()));
            queue.set(check, None, false);
            started += 1;
        }
        started
    }

    #[test]
    fn checks_that_are_due_together_start_a_few_at_a_time() {
        let mut queue = crowd();
        assert_eq!(begin(&mut queue, at(0)), 8);
        assert_eq!((begin(&mut queue, at(1)), queue.deadline()), (0, Some(at(1_000))));
        queue.record_start(at(1), ScriptId(7));
        assert_eq!(queue.deadline(), Some(at(6)));
        (0..3).for_each(|id| queue.record_exit(at(2), ScriptId(id)));
        assert_eq!(queue.deadline(), Some(at(2)), "the next check is due at once");
        assert_eq!(begin(&mut queue, at(2)), 3);
    }

    #[test]
    fn slow_scripts_do_not_delay_other_checks() {
        let mut queue = crowd();
        let mut each = |millisecond| {
            let started = begin(&mut queue, at(millisecond));
            (0..100).for_each(|id| {
                if started > 0 {
                    queue.record_start(at(millisecond), ScriptId(id))
                }
            });
            started
        };
        assert_eq!((0..100).map(&mut each).sum::<usize>(), 100);
        assert_eq!(queue.deadline(), None);
    }

    #[test]
    fn hanging_script_times_out_while_the_queue_is_full() {
        let mut queue = crowd();
        assert_eq!(begin(&mut queue, at(0)), 8);
        queue.set(3, Some(at(100)), true);
        assert_eq!((queue.next(at(99)), queue.deadline()), (None, Some(at(100))));
        assert_eq!(queue.next(at(100)), Some((3, false)));
    }

    #[test]
    fn only_a_check_that_waited_for_others_counts_as_delayed() {
        let mut queue = crowd();
        assert_eq!(queue.next(at(0)), Some((0, false)));
        begin(&mut queue, at(0));
        assert_eq!(queue.next(at(1_000)), Some((8, true)));
        (0..100).for_each(|check| queue.set(check, None, false));
        queue.set(7, Some(at(2_000)), false);
        assert_eq!(queue.next(at(2_900)), Some((7, false)), "however late we are");
    }

    #[test]
    fn spread_fills_the_interval_evenly() {
        let mut queue = CheckQueue::default();
        let mut positions: Vec<f64> = (0..1_000).map(|_| queue.next_spread()).collect();
        positions.sort_unstable_by(f64::total_cmp);
        assert!(positions[0] >= 0.5 && positions.windows(2).all(|pair| pair[1] - pair[0] < 0.002));
    }
}
