//! Decides when a node sends the request of its `client_probe` to its own address, and what the results show.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::ClientProbeTiming;
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;

use super::client_run::{ClientRun, FailureKind};

/// The time between two runs whose results nothing waits for.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
/// The shortest such time. It applies while a service that has never answered may still be starting.
const FIRST_INTERVAL: Duration = Duration::from_secs(1);
/// How long a script may take to stop the service on a node that has left MASTER.
const STOP_TIME: Duration = Duration::from_secs(30);

/// What the own test shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OwnTestResult {
    /// A current result is needed, and no run has ended since.
    Pending,
    /// The test fails and has never passed, as when the service listens only on the VIP.
    Unknown,
    Passing,
    Failing(Redacted),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnTestStatus {
    pub result: OwnTestResult,
    /// When the first run with that result began.
    pub since: Instant,
    /// Whether the result has lasted long enough to be compared with that of another node.
    pub is_confirmed: bool,
}

/// The own test of one instance.
#[derive(Debug)]
pub struct OwnTest {
    timing: ClientProbeTiming,
    result: OwnTestResult,
    since: Instant,
    /// The runs that have passed in a row, since a result was needed or the client probe has last passed.
    passed_runs: u32,
    has_passed: bool,
    /// A run that passes before this time does not show that the service should be running.
    expected_from: Instant,
    unknown_since: Instant,
    /// Until when the test runs as often as the client probe.
    needed_until: Instant,
    /// The result of a run that began earlier is outdated.
    newest_run: Instant,
    next_run: Instant,
}

impl OwnTest {
    pub fn new(now: Instant, timing: ClientProbeTiming) -> Self {
        Self {
            timing,
            result: OwnTestResult::Unknown,
            since: now,
            passed_runs: 0,
            has_passed: false,
            expected_from: now,
            unknown_since: now,
            needed_until: now,
            newest_run: now,
            next_run: now,
        }
    }

    /// Returns when to call [`Self::start_run`].
    pub fn next_run(&self) -> Instant {
        self.next_run
    }

    pub fn start_run(&mut self, now: Instant) {
        let interval = if now < self.needed_until {
            self.timing.period()
        } else if self.has_passed {
            IDLE_INTERVAL
        } else {
            now.since(self.unknown_since).clamp(FIRST_INTERVAL, IDLE_INTERVAL)
        };
        self.next_run = now + interval;
    }

    /// Makes the test run as often as the client probe, for at least `time`.
    pub fn require(&mut self, now: Instant, time: Duration) {
        if self.needed_until <= now {
            self.enter(now, OwnTestResult::Pending);
            self.newest_run = now;
            self.next_run = now;
        }
        self.needed_until = self.needed_until.max(now + time);
    }

    /// Records a result of this node's client probe against the master.
    pub fn record_probe(&mut self, now: Instant, run: &ClientRun) {
        match &run.failure {
            None => self.passed_runs = 0,
            Some(failure) if failure.kind == FailureKind::Redirect => {}
            Some(_) => self.require(now, self.timing.period() * 3 / 2),
        }
    }

    /// Forgets that the test has passed, because a script may stop the service on a backup.
    pub fn expect_stop(&mut self, now: Instant) {
        self.has_passed = false;
        self.expected_from = now + STOP_TIME;
        self.unknown_since = now;
        if let OwnTestResult::Failing(_) = self.result {
            self.enter(now, OwnTestResult::Unknown);
        }
    }

    pub fn record(&mut self, run: &ClientRun) {
        if run.began < self.newest_run {
            return;
        }
        self.newest_run = run.began;

        let result = match &run.failure {
            None => OwnTestResult::Passing,
            Some(failure) if self.has_passed && failure.kind != FailureKind::Redirect => {
                OwnTestResult::Failing(failure.text.clone())
            }
            Some(_) => OwnTestResult::Unknown,
        };
        self.enter(run.began, result);
        if run.failure.is_none() {
            self.passed_runs = self.passed_runs.saturating_add(1);
            self.has_passed |= self.expected_from <= run.began;
        }
        if self.has_passed && self.needed_until <= run.began {
            self.next_run = run.began + IDLE_INTERVAL;
        }
    }

    fn enter(&mut self, at: Instant, result: OwnTestResult) {
        if std::mem::discriminant(&result) != std::mem::discriminant(&self.result) {
            self.since = at;
            self.passed_runs = 0;
        }
        self.result = result;
    }

    pub fn status(&self, now: Instant) -> OwnTestStatus {
        let is_confirmed = match self.result {
            OwnTestResult::Pending => false,
            OwnTestResult::Unknown => true,
            OwnTestResult::Passing => self.passed_runs >= self.timing.fall().max(2),
            // By then, a failure behind all nodes has also failed a run on the others.
            OwnTestResult::Failing(_) => now.since(self.since) >= self.timing.period(),
        };
        OwnTestStatus { result: self.result.clone(), since: self.since, is_confirmed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::track::ClientFailure;

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    fn run(second: u64, passes: bool) -> ClientRun {
        let failure = ClientFailure { kind: FailureKind::Refused, text: "refused".into(), paths: Vec::new() };
        ClientRun { began: at(second), failure: (!passes).then_some(failure), flows: Vec::new() }
    }

    /// Returns the seconds in which the test runs. `probe_fails` gives the result of the client probe every 2 s.
    fn runs(passes: bool, probe_fails: impl Fn(u64) -> bool) -> Vec<u64> {
        let mut test = OwnTest::new(at(0), ClientProbeTiming::default());
        let mut seconds = Vec::new();
        for second in 0..200 {
            if second % 2 == 0 {
                test.record_probe(at(second), &run(second, !probe_fails(second)));
            }
            if test.next_run() <= at(second) {
                test.start_run(at(second));
                test.record(&run(second, passes));
                seconds.push(second);
            }
        }
        seconds
    }

    #[test]
    fn runs_once_a_minute_and_whenever_the_probe_fails() {
        assert_eq!(runs(true, |_| false), [0, 60, 120, 180]);
        assert_eq!(runs(true, |second| (100..105).contains(&second)), [0, 60, 100, 102, 104, 106, 108, 168]);
        assert_eq!(runs(false, |_| false), [0, 1, 2, 4, 8, 16, 32, 64, 124, 184]);
    }

    #[test]
    fn a_failure_is_unknown_until_the_test_has_passed() {
        let mut test = OwnTest::new(at(0), ClientProbeTiming::default());
        test.record(&run(1, false));
        assert_eq!(test.status(at(1)).result, OwnTestResult::Unknown);

        test.record(&run(2, true));
        test.record(&run(3, false));
        assert_eq!(test.status(at(3)).result, OwnTestResult::Failing("refused".into()));
    }

    #[test]
    fn a_service_that_a_script_stops_on_the_backup_does_not_fail() {
        let mut test = OwnTest::new(at(0), ClientProbeTiming::default());
        test.record(&run(1, true));
        test.expect_stop(at(10));
        test.record(&run(11, true));
        test.record(&run(12, false));
        assert_eq!(test.status(at(12)).result, OwnTestResult::Unknown);
    }

    #[test]
    fn only_runs_during_the_outage_confirm_a_pass() {
        let mut test = OwnTest::new(at(0), ClientProbeTiming::default());
        for second in 0..3 {
            test.record(&run(second, true));
        }
        test.record_probe(at(10), &run(10, false));
        test.record(&run(9, true));
        assert_eq!(test.status(at(10)).result, OwnTestResult::Pending);

        for (second, is_confirmed) in [(10, false), (12, false), (14, true)] {
            test.record(&run(second, true));
            assert_eq!(test.status(at(second)).is_confirmed, is_confirmed);
        }
    }
}
