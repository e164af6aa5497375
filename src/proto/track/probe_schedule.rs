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

/// The schedule of all checks with probes. As with scripts, the runs of one check never overlap.
#[derive(Debug, Default)]
pub struct ProbeSchedule {
    checks: FxHashMap<ProbeKey, Timing>,
    /// The checks that are not running, by the time of their next run.
    idle: BTreeSet<(Instant, ProbeKey)>,
}

#[derive(Debug)]
struct Timing {
    interval: Duration,
    timeout: Duration,
    /// When the current or last run started.
    started: Instant,
    /// When the run after the current one is due.
    next_run: Instant,
    /// Whether the previous run was discarded because of a stall. The next one counts in any case, so that an overloaded
    /// host still detects a dead service.
    is_repeat: bool,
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
                let (interval, timeout) = (script.interval, script.timeout.unwrap_or(script.interval));
                Timing { interval, timeout, started: now, next_run: now, is_repeat: false }
            });
            self.checks.insert(key, timing);
        }
        self.idle.retain(|(_, key)| !before.contains_key(key));
        self.stagger(now, new);
    }

    /// Schedules checks that are all due at `now` in batches.
    fn stagger(&mut self, now: Instant, keys: Vec<ProbeKey>) {
        let mut delay = Duration::ZERO;
        for batch in keys.chunks(BATCH) {
            for key in batch {
                let Some(timing) = self.checks.get(key) else { continue };
                let period = timing.interval.clamp(BATCH_INTERVAL, MAX_FIRST_DELAY);
                let offset = u64::try_from(delay.as_nanos() % period.as_nanos()).unwrap_or(0);
                self.idle.insert((now + Duration::from_nanos(offset), *key));
            }
            delay += BATCH_INTERVAL;
        }
    }

    /// Returns when to call [`Self::start_next`].
    pub fn deadline(&self) -> Option<Instant> {
        self.idle.first().map(|(at, _)| *at)
    }

    /// Returns a check that is due, with its timeout. The caller must run it, and then call [`Self::finish`] or
    /// [`Self::postpone`].
    pub fn start_next(&mut self, now: Instant) -> Option<(ProbeKey, Duration)> {
        if now.since(self.deadline()?) >= STALL_THRESHOLD {
            let later = self.idle.split_off(&(now, ProbeKey(0)));
            let overdue = std::mem::replace(&mut self.idle, later);
            self.stagger(now, overdue.into_iter().map(|(_, key)| key).collect());
        }
        self.deadline().filter(|due| *due <= now)?;
        let (due, key) = self.idle.pop_first()?;
        let timing = self.checks.get_mut(&key)?;
        timing.started = now;
        timing.next_run = due + timing.interval;
        Some((key, timing.timeout))
    }

    /// Records the end of a run, and returns whether its result counts. A failure that is noticed long after the
    /// timeout does not, because the host was paused and the server may have answered in time. That run is repeated.
    pub fn finish(&mut self, now: Instant, key: ProbeKey, is_success: bool) -> bool {
        let Some(timing) = self.checks.get_mut(&key) else { return false };
        let was_stalled = now.since(timing.started + timing.timeout) >= STALL_THRESHOLD;
        timing.is_repeat = was_stalled && !is_success && !timing.is_repeat;
        // The default timeout ends just after the next run was due. Skipping that run would double the time to fail.
        let due = if timing.is_repeat { now } else { timing.next_run.max(now) };
        self.idle.insert((due, key));
        !timing.is_repeat
    }

    /// Schedules a retry of a run that the host lacked the resources for. Such a run has no result.
    pub fn postpone(&mut self, now: Instant, key: ProbeKey) {
        if let Some(timing) = self.checks.get(&key) {
            self.idle.insert((now + RETRY_INTERVAL.min(timing.interval), key));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use vrrpd_model::config::Test;
    use vrrpd_model::units::Weight;

    use super::*;

    const KEY: ProbeKey = ProbeKey(0);

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    /// Configures checks with an interval and a timeout of 1 s.
    fn configure(schedule: &mut ProbeSchedule, now: Instant, keys: std::ops::Range<u64>) {
        let script = VrrpScript {
            name: "check".into(),
            test: Test::Probes(Vec::new()),
            interval: Duration::from_secs(1),
            timeout: None,
            weight: Weight::FAULT,
            reverse: false,
            rise: NonZeroU32::MIN,
            fall: NonZeroU32::MIN,
            init_fail: false,
            unproven: false,
        };
        schedule.configure(now, keys.map(|key| (ProbeKey(key), &script)));
    }

    fn start_all(schedule: &mut ProbeSchedule, now: Instant) -> Vec<ProbeKey> {
        std::iter::from_fn(|| Some(schedule.start_next(now)?.0)).collect()
    }

    /// Returns a schedule whose only check has started at time 0.
    fn running() -> ProbeSchedule {
        let mut schedule = ProbeSchedule::default();
        configure(&mut schedule, at(0), 0..1);
        assert_eq!(schedule.start_next(at(0)), Some((KEY, Duration::from_secs(1))));
        schedule
    }

    #[test]
    fn runs_start_once_per_interval_without_drift() {
        let mut schedule = running();
        for second in 1..10 {
            assert!(schedule.finish(at(second * 1_000 - 700), KEY, true));
            assert_eq!(schedule.deadline(), Some(at(second * 1_000)));
            assert_eq!(start_all(&mut schedule, at(second * 1_000 + 3)), [KEY]);
        }
    }

    #[test]
    fn a_timeout_costs_no_run_and_runs_do_not_overlap() {
        let mut schedule = running();
        assert_eq!(start_all(&mut schedule, at(1_001)), []);
        assert!(schedule.finish(at(1_002), KEY, false));
        assert_eq!(start_all(&mut schedule, at(1_002)), [KEY]);
    }

    #[test]
    fn a_failure_after_a_pause_is_repeated_once() {
        let mut schedule = running();
        assert!(!schedule.finish(at(60_000), KEY, false));
        assert_eq!(start_all(&mut schedule, at(60_000)), [KEY]);
        assert!(schedule.finish(at(120_000), KEY, false));
        assert!(running().finish(at(60_000), KEY, true), "a late success counts");
    }

    #[test]
    fn many_checks_start_in_batches_at_first_and_after_a_pause() {
        let mut schedule = ProbeSchedule::default();
        configure(&mut schedule, at(0), 0..1_000);
        for start in [0, 1_000, 60_000] {
            for now in (start..start + 1_000).step_by(10).map(at) {
                let started = start_all(&mut schedule, now);
                assert_eq!(started.len(), BATCH, "at {now}");
                for key in started {
                    schedule.finish(now, key, true);
                }
            }
        }
    }

    #[test]
    fn a_reload_starts_new_checks_and_keeps_the_schedule_of_the_others() {
        let mut schedule = running();
        schedule.finish(at(1), KEY, true);
        configure(&mut schedule, at(500), 0..2);
        assert_eq!(start_all(&mut schedule, at(500)), [ProbeKey(1)]);
        assert_eq!(schedule.deadline(), Some(at(1_000)));
        configure(&mut schedule, at(600), 0..0);
        assert!(!schedule.finish(at(700), ProbeKey(1), false));
        assert_eq!(schedule.deadline(), None);
    }

    #[test]
    fn a_postponed_run_is_retried_soon() {
        let mut schedule = running();
        schedule.postpone(at(0), KEY);
        assert_eq!(schedule.deadline(), Some(at(0) + RETRY_INTERVAL));
    }
}
