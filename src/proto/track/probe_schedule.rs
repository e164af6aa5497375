//! Decides when the checker process runs the probes of each `vrrp_script`.

use std::collections::BTreeSet;
use std::time::Duration;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use vrrpd_model::config::VrrpScript;
use vrrpd_model::units::Instant;

/// Number of checks that start together. More would overflow the listen queue of a server that they share.
const BATCH: usize = 10;
/// Time between the first runs of two batches of checks.
const BATCH_INTERVAL: Duration = Duration::from_millis(10);
/// Maximum delay of a check's first run, for which instances may be waiting.
const MAX_FIRST_DELAY: Duration = Duration::from_secs(1);
/// How late a start or a timeout must be handled for the checker process to count as stalled.
const STALL_THRESHOLD: Duration = Duration::from_millis(100);
/// Delay before retrying a run that the host lacked the resources for.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Identifies a check with all its settings, so that a result never applies to a check that a reload has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProbeKey(pub u64);

impl ProbeKey {
    /// Returns the key for the own test of the client probe with this key.
    #[must_use]
    pub fn of_own_test(self) -> Self {
        Self(!self.0)
    }
}

/// One run of a check's probes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProbeRun {
    pub key: ProbeKey,
    pub timeout: Duration,
    started: Instant,
}

impl ProbeRun {
    /// Creates a run that starts at `now` and is not part of a [`ProbeSchedule`].
    pub fn new(key: ProbeKey, timeout: Duration, now: Instant) -> Self {
        Self { key, timeout, started: now }
    }

    pub fn started(self) -> Instant {
        self.started
    }

    /// Returns the same run for a start that has been delayed until `now`.
    #[must_use]
    pub fn starting_at(self, now: Instant) -> Self {
        Self { started: now, ..self }
    }
}

/// The schedule of all checks with probes.
///
/// If `timeout` exceeds `interval`, up to `fall` runs of a check overlap. A silent server therefore fails the check
/// within `fall` intervals plus `timeout`.
#[derive(Debug, Default)]
pub struct ProbeSchedule {
    checks: FxHashMap<ProbeKey, Timing>,
    /// The checks that may start another run, by [`Timing::next_run`].
    queue: BTreeSet<(Instant, ProbeKey)>,
}

#[derive(Debug)]
struct Timing {
    interval: Duration,
    timeout: Duration,
    /// How many more runs may be in progress.
    free_runs: u32,
    next_run: Instant,
    /// When the newest run whose result has counted was started.
    newest_result: Instant,
    /// When a stall first caused a run to be discarded. A run that starts later counts in any case, so that an
    /// overloaded host still detects a dead service.
    stalled_at: Option<Instant>,
}

impl Timing {
    fn new(now: Instant, script: &VrrpScript) -> Self {
        let (interval, timeout) = (script.interval, script.timeout.unwrap_or(script.interval));
        let overlapping = timeout.as_nanos().div_ceil(interval.as_nanos().max(1));
        let free_runs = u32::try_from(overlapping).unwrap_or(u32::MAX).clamp(1, script.fall.get());
        Self { interval, timeout, free_runs, next_run: now, newest_result: Instant::ZERO, stalled_at: None }
    }
}

impl ProbeSchedule {
    /// Replaces the set of checks. A new check is due at once, and an unchanged one keeps its schedule. The caller must
    /// cancel the runs of removed checks.
    pub fn configure<'a>(&mut self, now: Instant, checks: impl Iterator<Item = (ProbeKey, &'a VrrpScript)>) {
        let mut before = std::mem::take(&mut self.checks);
        let mut new = Vec::new();
        for (key, script) in checks {
            let timing = before.remove(&key).unwrap_or_else(|| {
                new.push(key);
                Timing::new(now, script)
            });
            self.checks.insert(key, timing);
        }
        self.queue.retain(|(_, key)| !before.contains_key(key));
        self.stagger(now, &new);
    }

    /// Schedules checks that are all due at `now` in batches.
    fn stagger(&mut self, now: Instant, keys: &[ProbeKey]) {
        let mut delay = Duration::ZERO;
        for batch in keys.chunks(BATCH) {
            for key in batch {
                self.update(*key, |timing| {
                    let period = timing.interval.clamp(BATCH_INTERVAL, MAX_FIRST_DELAY);
                    let offset = u64::try_from(delay.as_nanos() % period.as_nanos()).unwrap_or(0);
                    timing.next_run = now + Duration::from_nanos(offset);
                });
            }
            delay += BATCH_INTERVAL;
        }
    }

    /// Calls `change` on a check, unless a reload has removed it, and updates its place in the queue.
    fn update<T>(&mut self, key: ProbeKey, change: impl FnOnce(&mut Timing) -> T) -> Option<T> {
        let timing = self.checks.get_mut(&key)?;
        self.queue.remove(&(timing.next_run, key));
        let result = change(timing);
        if timing.free_runs > 0 {
            self.queue.insert((timing.next_run, key));
        }
        Some(result)
    }

    /// Returns when to call [`Self::start_next`].
    pub fn deadline(&self) -> Option<Instant> {
        self.queue.first().map(|(at, _)| *at)
    }

    /// Returns a run that is due. The caller must perform it, and then call [`Self::finish`] or [`Self::postpone`].
    pub fn start_next(&mut self, now: Instant) -> Option<ProbeRun> {
        if now.since(self.deadline()?) >= STALL_THRESHOLD {
            let overdue = self.queue.iter().take_while(|(due, _)| *due <= now);
            self.stagger(now, &overdue.map(|(_, key)| *key).collect::<Vec<_>>());
        }
        let &(due, key) = self.queue.first().filter(|(due, _)| *due <= now)?;
        self.update(key, |timing| {
            timing.free_runs -= 1;
            timing.next_run = due + timing.interval;
            ProbeRun { key, timeout: timing.timeout, started: now }
        })
    }

    /// Records the end of a run, and returns whether its result counts.
    ///
    /// It does not if a later run has already ended. Neither does a failure that is noticed long after the timeout,
    /// because the host was paused and the server may have answered in time. That run is repeated.
    pub fn finish(&mut self, now: Instant, run: ProbeRun, is_success: bool) -> bool {
        let counts = self.update(run.key, |timing| {
            timing.free_runs += 1;
            // The default timeout ends just after the next run was due. Skipping that run would double the time to fail.
            timing.next_run = timing.next_run.max(now);
            if run.started < timing.newest_result {
                return false;
            }
            let was_stalled = now.since(run.started + run.timeout) >= STALL_THRESHOLD;
            if was_stalled && !is_success && run.started < *timing.stalled_at.get_or_insert(now) {
                timing.next_run = now;
                return false;
            }
            timing.newest_result = run.started;
            timing.stalled_at = None;
            true
        });
        counts.unwrap_or(false)
    }

    /// Schedules a retry of a run that the host lacked the resources for. Such a run has no result.
    pub fn postpone(&mut self, now: Instant, run: ProbeRun) {
        self.update(run.key, |timing| {
            timing.free_runs += 1;
            timing.next_run = now + RETRY_INTERVAL.min(timing.interval);
        });
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use vrrpd_model::config::Test;
    use vrrpd_model::units::Weight;

    use super::*;

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    /// Configures checks with `interval 1`, `fall 3` and a `timeout` in seconds.
    fn configure(schedule: &mut ProbeSchedule, now: Instant, keys: std::ops::Range<u64>, timeout: u64) {
        let script = VrrpScript {
            name: "check".into(),
            test: Test::Probes(Vec::new()),
            interval: Duration::from_secs(1),
            timeout: Some(Duration::from_secs(timeout)),
            weight: Weight::FAULT,
            reverse: false,
            rise: NonZeroU32::MIN,
            fall: NonZeroU32::new(3).unwrap(),
            init_fail: false,
            unproven: false,
        };
        schedule.configure(now, keys.map(|key| (ProbeKey(key), &script)));
    }

    fn start_all(schedule: &mut ProbeSchedule, now: Instant) -> Vec<ProbeRun> {
        std::iter::from_fn(|| schedule.start_next(now)).collect()
    }

    /// Returns a schedule with one check, and the run that it has started at time 0.
    fn running(timeout: u64) -> (ProbeSchedule, ProbeRun) {
        let mut schedule = ProbeSchedule::default();
        configure(&mut schedule, at(0), 0..1, timeout);
        let run = schedule.start_next(at(0)).unwrap();
        assert_eq!(run.timeout.as_secs(), timeout);
        (schedule, run)
    }

    #[test]
    fn runs_start_once_per_interval_without_drift() {
        let (mut schedule, mut run) = running(1);
        for second in 1..10 {
            assert!(schedule.finish(at(second * 1_000 - 700), run, true));
            assert_eq!(schedule.deadline(), Some(at(second * 1_000)));
            run = schedule.start_next(at(second * 1_000 + 3)).unwrap();
        }
    }

    #[test]
    fn the_default_timeout_costs_no_run_and_causes_no_overlap() {
        let (mut schedule, run) = running(1);
        assert_eq!(schedule.start_next(at(1_001)), None);
        assert!(schedule.finish(at(1_002), run, false));
        assert_eq!(start_all(&mut schedule, at(1_002)).len(), 1);
    }

    #[test]
    fn with_a_long_timeout_as_many_runs_overlap_as_it_takes_to_fail() {
        let (mut schedule, first) = running(10);
        let [second, third] = [1_000, 2_000].map(|now| schedule.start_next(at(now)).unwrap());
        assert_eq!(schedule.deadline(), None);
        for (now, run) in [(10_000, first), (11_000, second), (12_000, third)] {
            assert!(schedule.finish(at(now), run, false));
            assert_eq!(start_all(&mut schedule, at(now)).len(), 1);
        }
    }

    #[test]
    fn a_timeout_does_not_count_after_a_later_run_has_succeeded() {
        let (mut schedule, first) = running(2);
        let second = schedule.start_next(at(1_000)).unwrap();
        assert!(schedule.finish(at(1_001), second, true));
        assert!(!schedule.finish(at(2_000), first, false));
    }

    #[test]
    fn failures_after_a_pause_are_repeated_once() {
        let (mut schedule, first) = running(2);
        let second = schedule.start_next(at(1_000)).unwrap();
        assert_eq!([first, second].map(|run| schedule.finish(at(60_000), run, false)), [false; 2]);
        let repeated = schedule.start_next(at(60_000)).unwrap();
        assert!(schedule.finish(at(120_000), repeated, false));
        let (mut schedule, run) = running(1);
        assert!(schedule.finish(at(60_000), run, true), "a late success counts");
    }

    #[test]
    fn many_checks_start_in_batches_at_first_and_after_a_pause() {
        let mut schedule = ProbeSchedule::default();
        configure(&mut schedule, at(0), 0..1_000, 1);
        for start in [0, 1_000, 60_000] {
            for now in (start..start + 1_000).step_by(10).map(at) {
                let started = start_all(&mut schedule, now);
                assert_eq!(started.len(), BATCH, "at {now}");
                for run in started {
                    schedule.finish(now, run, true);
                }
            }
        }
    }

    #[test]
    fn a_reload_starts_new_checks_and_keeps_the_schedule_of_the_others() {
        let (mut schedule, run) = running(1);
        schedule.finish(at(1), run, true);
        configure(&mut schedule, at(500), 0..2, 1);
        let new = schedule.start_next(at(500)).unwrap();
        assert_eq!((new.key, schedule.deadline()), (ProbeKey(1), Some(at(1_000))));
        configure(&mut schedule, at(600), 0..0, 1);
        assert!(!schedule.finish(at(700), new, false));
        assert_eq!(schedule.deadline(), None);
    }

    #[test]
    fn a_postponed_run_is_retried_soon() {
        let (mut schedule, run) = running(1);
        schedule.postpone(at(0), run);
        assert_eq!(schedule.deadline(), Some(at(0) + RETRY_INTERVAL));
    }
}
