//! Detects checks with probes for which the checker process has stopped sending results.

use std::collections::BTreeSet;
use std::time::Duration;

use rustc_hash::FxHashMap;
use vrrpd_model::config::VrrpScript;
use vrrpd_model::units::Instant;

use super::ScriptId;

/// The shortest time for which a result stays valid. It covers a restart of the checker process.
const MIN_VALIDITY: Duration = Duration::from_secs(3);
/// Time allowed for a result to reach the VRRP process. With `fall 1`, the result of a probe that times out would
/// otherwise arrive just after the previous result has expired.
const DELIVERY_TIME: Duration = Duration::from_millis(250);
/// A stall of this length may have been a pause of the whole host, including the checker process.
const PAUSE: Duration = Duration::from_secs(1);
/// Shorter delays of the VRRP process are ordinary scheduling latency.
const MIN_STALL: Duration = Duration::from_millis(50);

/// Returns for how long the last result of a check with probes stays valid.
pub(super) fn validity(script: &VrrpScript) -> Duration {
    let runs = script.interval.saturating_mul(script.fall.get());
    runs.saturating_add(script.timeout.unwrap_or(script.interval)).max(MIN_VALIDITY)
}

/// When each tracked check with probes fails as "not run".
#[derive(Debug, Default)]
pub(super) struct ProbeDeadlines {
    checks: FxHashMap<ScriptId, Watch>,
    queue: BTreeSet<(Instant, ScriptId)>,
    /// Whether the checker process has been stopped on purpose.
    is_suspended: bool,
}

#[derive(Debug)]
struct Watch {
    /// The longest time between two results.
    limit: Duration,
    /// `None` until the checker process has been given the check, and after the deadline has expired.
    deadline: Option<Instant>,
    /// Whether the deadline has been restarted because it was handled late. That happens once between two results.
    is_extended: bool,
}

impl ProbeDeadlines {
    /// Replaces the set of checks. A new check has no deadline until its first result or [`Self::expect`].
    pub(super) fn configure<'a>(&mut self, checks: impl Iterator<Item = (ScriptId, &'a VrrpScript)>) {
        let mut before = std::mem::take(&mut self.checks);
        for (id, script) in checks {
            let limit = validity(script).saturating_add(DELIVERY_TIME);
            let watch = before.remove(&id).unwrap_or(Watch { limit, deadline: None, is_extended: false });
            self.checks.insert(id, watch);
        }
        self.queue.retain(|(_, id)| !before.contains_key(id));
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.queue.first().map(|(at, _)| *at)
    }

    /// Gives a deadline to every check that has none.
    pub(super) fn expect(&mut self, now: Instant) {
        self.is_suspended = false;
        self.update_all(|watch| watch.deadline.or(Some(now + watch.limit)));
    }

    /// Removes all deadlines until [`Self::expect`].
    pub(super) fn suspend(&mut self) {
        self.is_suspended = true;
        self.update_all(|_| None);
    }

    /// Postpones the deadlines after the VRRP process has not run for `stall`.
    pub(super) fn record_stall(&mut self, now: Instant, stall: Duration) {
        if stall >= PAUSE {
            self.update_all(|watch| watch.deadline.map(|_| now + watch.limit));
        } else if stall >= MIN_STALL {
            self.update_all(|watch| watch.deadline.map(|at| at + stall));
        }
    }

    fn update_all(&mut self, deadline: impl Fn(&Watch) -> Option<Instant>) {
        for watch in self.checks.values_mut() {
            watch.deadline = deadline(watch);
        }
        self.queue = self.checks.iter().filter_map(|(id, watch)| Some((watch.deadline?, *id))).collect();
    }

    /// Restarts a check's deadline for a result from the time `at`. Returns `false` if the result must be ignored,
    /// because it has expired in the socket's queue or the check is not tracked.
    pub(super) fn record_result(&mut self, now: Instant, id: ScriptId, at: Instant) -> bool {
        let Some(watch) = self.checks.get_mut(&id).filter(|watch| now.since(at) < watch.limit) else {
            return false;
        };
        if let Some(previous) = watch.deadline.take() {
            self.queue.remove(&(previous, id));
        }
        watch.is_extended = false;
        if !self.is_suspended {
            watch.deadline = Some(now + watch.limit);
            self.queue.insert((now + watch.limit, id));
        }
        true
    }

    /// Returns the next check whose deadline has expired.
    pub(super) fn take_expired(&mut self, now: Instant) -> Option<ScriptId> {
        while self.deadline()? <= now {
            let (deadline, id) = self.queue.pop_first()?;
            let watch = self.checks.get_mut(&id)?;
            // A pause that begins while the VRRP process is awake is not reported as a stall.
            if watch.is_extended || now.since(deadline) < DELIVERY_TIME {
                watch.deadline = None;
                return Some(id);
            }
            watch.is_extended = true;
            watch.deadline = Some(now + watch.limit);
            self.queue.insert((now + watch.limit, id));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use vrrpd_model::config::Test;
    use vrrpd_model::units::Weight;

    use super::*;

    const ID: ScriptId = ScriptId(0);

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    fn script(interval: u64, timeout: Option<u64>, fall: u32) -> VrrpScript {
        VrrpScript {
            name: "check".into(),
            test: Test::Probes(Vec::new()),
            interval: Duration::from_secs(interval),
            timeout: timeout.map(Duration::from_secs),
            weight: Weight::FAULT,
            reverse: false,
            rise: NonZeroU32::MIN,
            fall: NonZeroU32::new(fall).unwrap(),
            init_fail: false,
            unproven: false,
        }
    }

    /// Returns the deadlines of one check that had a result at time 0, and therefore expires at 3,250 ms.
    fn watching() -> ProbeDeadlines {
        let mut deadlines = ProbeDeadlines::default();
        deadlines.configure([(ID, &script(1, None, 1))].into_iter());
        assert!(deadlines.record_result(at(0), ID, at(0)));
        deadlines
    }

    #[test]
    fn a_result_is_valid_for_fall_intervals_plus_the_timeout_and_at_least_three_seconds() {
        let scripts = [script(1, None, 1), script(2, None, 3), script(5, Some(1), 2)];
        assert_eq!(scripts.map(|script| validity(&script).as_secs()), [3, 8, 11]);
    }

    #[test]
    fn a_deadline_expires_once_and_each_result_restarts_it() {
        let mut deadlines = watching();
        deadlines.record_result(at(1_000), ID, at(1_000));
        assert_eq!(deadlines.take_expired(at(4_249)), None);
        assert_eq!(deadlines.take_expired(at(4_250)), Some(ID));
        assert_eq!(deadlines.deadline(), None);
    }

    #[test]
    fn a_reload_keeps_deadlines_and_a_new_check_has_none_until_it_is_expected() {
        let (mut deadlines, script) = (watching(), script(1, None, 1));
        deadlines.configure([(ID, &script), (ScriptId(1), &script)].into_iter());
        deadlines.expect(at(2_000));
        assert_eq!(deadlines.take_expired(at(3_250)), Some(ID));
        assert_eq!(deadlines.deadline(), Some(at(5_250)));
        deadlines.configure([(ScriptId(2), &script)].into_iter());
        assert_eq!(deadlines.deadline(), None);
    }

    #[test]
    fn a_queued_result_does_not_end_a_suspension() {
        let mut deadlines = watching();
        deadlines.suspend();
        assert!(deadlines.record_result(at(10), ID, at(5)));
        assert_eq!(deadlines.deadline(), None);
        deadlines.expect(at(60_000));
        assert_eq!(deadlines.deadline(), Some(at(63_250)));
    }

    #[test]
    fn a_stall_postpones_the_deadline_and_a_pause_restarts_it() {
        for (stall, deadline) in [(1, 3_250), (200, 3_450), (1_000, 6_250)] {
            let mut deadlines = watching();
            deadlines.record_stall(at(3_000), Duration::from_millis(stall));
            assert_eq!(deadlines.deadline(), Some(at(deadline)), "{stall} ms");
        }
    }

    #[test]
    fn a_deadline_that_is_handled_late_is_restarted_once() {
        let mut deadlines = watching();
        assert_eq!(deadlines.take_expired(at(60_000)), None);
        assert_eq!(deadlines.take_expired(at(120_000)), Some(ID));
    }

    #[test]
    fn expired_results_and_those_of_untracked_checks_are_ignored() {
        let mut deadlines = watching();
        assert!(!deadlines.record_result(at(60_000), ID, at(1_000)));
        assert!(!deadlines.record_result(at(1_000), ScriptId(1), at(1_000)));
    }
}
