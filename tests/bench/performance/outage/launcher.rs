//! Runs the rounds of all scenarios, and repeats the trials that missed their timing.

use std::io;

use vrrpd_test_support::command::print_line;

use super::measurement::{Measurement, Series};
use super::scenario::Scenario;
use super::trial::{self, Outcome};
use crate::pair::process::{self, TrialProcess, run_concurrently};

/// The first argument of a trial's process. The second one is its [`Scenario`] as JSON.
pub(crate) const TRIAL: &str = "__outage";
/// Labs mostly wait, so this many fit on two CPUs.
const CONCURRENT_LABS: usize = 6;
/// A guest needs most of a CPU.
const CONCURRENT_GUESTS: usize = 1;
const ATTEMPTS: usize = 4;

pub(super) fn measure(scenarios: &[Scenario], rounds: usize) -> io::Result<Vec<Series>> {
    let process = TrialProcess::new(TRIAL)?;
    let mut results: Vec<Series> = scenarios.iter().copied().map(Series::new).collect();
    let run_rounds = |series: &mut Series| {
        for _ in 0..rounds {
            series.push(run_undisturbed(&process, series.scenario()));
        }
    };

    let measurable = results.iter_mut().filter(|series| series.scenario().reason_to_skip().is_none());
    let (in_guest, on_host) = measurable.partition(|series| series.scenario().needs_guest());
    run_concurrently(on_host, CONCURRENT_LABS, run_rounds);
    run_concurrently(in_guest, CONCURRENT_GUESTS, run_rounds);
    Ok(results)
}

pub(crate) fn trial_main(scenario: &str) -> io::Result<()> {
    process::trial_main(scenario, trial::run)
}

/// Repeats a disturbed trial, but never a failed one, which may have found a bug.
fn run_undisturbed(process: &TrialProcess, scenario: Scenario) -> io::Result<Measurement> {
    for _ in 0..ATTEMPTS {
        match process.run(scenario, scenario.needs_guest())? {
            Outcome::Measured(measurement) => return Ok(measurement),
            Outcome::Disturbed(reason) => print_line(&format!("discarded: {scenario}: {reason}"))?,
        }
    }
    Err(io::Error::other(format!("{ATTEMPTS} trials missed their timing; use an idle machine")))
}
