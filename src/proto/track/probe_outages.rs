//! Measures outages with the runs of a client probe.

use vrrpd_model::units::Instant;

use super::client_probe::ClientProbeMonitor;
use super::client_run::ClientRun;
use super::outage::{Outage, OutageSource};

/// Turns each series of failed runs into an outage. A series need not reach `fall`, which only delays the alarm.
#[derive(Debug, Default)]
pub struct ProbeOutages {
    /// When the latest run with a result began. Runs can overlap.
    newest_run: Instant,
    /// When the last run began that has been answered since the last pause.
    answered_run: Option<Instant>,
    failures: Option<Failures>,
}

#[derive(Debug)]
struct Failures {
    began: Instant,
    /// When the last run has failed.
    last_result: Instant,
    error: String,
    /// Whether they follow an answer or a move. After a start or a pause, the observer's network may not be ready.
    follow_service: bool,
    /// Whether the probe has been failing, which shows that the master was alive and this node had a link.
    is_confirmed: bool,
}

impl ProbeOutages {
    /// Records a run that `monitor` has just received. Returns the outage that it ends.
    pub fn record(&mut self, now: Instant, run: &ClientRun, monitor: &ClientProbeMonitor) -> Option<Outage> {
        if monitor.is_paused() {
            return self.pause(now);
        }
        if run.began < self.newest_run {
            return None;
        }
        self.newest_run = run.began;

        let Some(failure) = &run.failure else {
            self.answered_run = Some(run.began);
            let failures = self.failures.take().filter(|one| one.follow_service || one.is_confirmed)?;
            let end = midpoint(failures.last_result, now);
            return Some(failures.until(end));
        };

        let failures = self.failures.get_or_insert_with(|| Failures {
            began: midpoint(self.answered_run.unwrap_or(run.began), run.began),
            last_result: now,
            error: String::new(),
            follow_service: self.answered_run.is_some() || monitor.follows_move(),
            is_confirmed: false,
        });
        failures.last_result = now;
        failures.error = failure.text.to_string();
        failures.is_confirmed |= monitor.is_failing();
        None
    }

    /// Records that the master has changed, or that the probe cannot run. Returns the outage up to `now`.
    pub fn pause(&mut self, now: Instant) -> Option<Outage> {
        self.answered_run = None;
        Some(self.failures.take().filter(|failures| failures.is_confirmed)?.until(now))
    }

    /// Like [`Self::pause`], when the daemon stops.
    pub fn stop(&mut self, now: Instant) -> Option<Outage> {
        Some(Outage { is_cut_short: true, ..self.pause(now)? })
    }
}

impl Failures {
    fn until(self, end: Instant) -> Outage {
        Outage {
            began: self.began,
            length: end.since(self.began),
            source: OutageSource::ClientProbe,
            cause: format!("client probe {}", self.error),
            is_cut_short: false,
        }
    }
}

/// Returns the best estimate for the time of a change that two samples enclose.
fn midpoint(before: Instant, after: Instant) -> Instant {
    before + after.since(before) / 2
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vrrpd_model::config::ClientProbeTiming;

    use super::*;
    use crate::track::{ClientFailure, FailureKind, HeardMaster};

    /// Runs a probe once a second, with `+` for an answer, `-` for a failure and `p` for a pause. Returns the start and
    /// the length of each outage, in seconds.
    fn outages(results: &str) -> Vec<(f64, f64)> {
        let timing = ClientProbeTiming::new(Some(Duration::from_secs(1)), None, Some(3));
        let mut monitor = ClientProbeMonitor::new(Instant::ZERO, timing);
        let mut outages = ProbeOutages::default();
        let mut found = Vec::new();
        for (second, result) in (0..).zip(results.chars()) {
            let now = Instant::ZERO + Duration::from_secs(second);
            let failure =
                ClientFailure { kind: FailureKind::Refused, text: "refused".into(), paths: Vec::new() };
            let run =
                ClientRun { began: now, failure: (result == '-').then_some(failure), flows: Vec::new() };
            let master = HeardMaster { address: [10, 0, 0, 1].into(), adverts_received: Some(second) };
            monitor.record(now, master, &run);
            found.extend(if result == 'p' {
                outages.pause(now)
            } else {
                outages.record(now, &run, &monitor)
            });
        }
        let seconds = |one: &Outage| (one.began.since(Instant::ZERO).as_secs_f64(), one.length.as_secs_f64());
        found.iter().map(seconds).collect()
    }

    #[test]
    fn an_outage_begins_and_ends_between_two_runs() {
        assert_eq!(outages("++----+-+"), [(1.5, 4.0), (6.5, 1.0)]);
        assert_eq!(outages("+---p"), [(0.5, 3.5)]);
    }

    #[test]
    fn failures_that_the_observer_may_have_caused_are_no_outage() {
        for results in ["++++", "--++", "+-p+", "+p-+"] {
            assert_eq!(outages(results), [], "{results}");
        }
    }
}
