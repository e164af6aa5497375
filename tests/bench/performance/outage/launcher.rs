//! Runs the rounds of all scenarios, and repeats the trials that missed their timing.

use std::io;

use super::measurement::Series;
use super::scenario::Scenario;
use super::trial;
use crate::pair::process::{self, TrialProcess, run_concurrently};

/// The first argument of a trial's process. The second one is its [`Scenario`] as JSON.
pub(crate) const TRIAL: &str = "__outage";
/// Labs mostly wait, so this many fit on two CPUs.
const CONCURRENT_LABS: usize = 6;
/// A guest needs most of a CPU.
const CONCURRENT_GUESTS: usize = 1;

pub(super) fn measure(scenarios: &[Scenario], rounds: usize) -> io::Result<Vec<Series>> {
    let process = TrialProcess::new(TRIAL)?;
    let mut results: Vec<Series> = scenarios.iter().copied().map(Series::new).collect();
    let run_rounds = |series: &mut Series| {
        let scenario = series.scenario();
        for _ in 0..rounds {
            series.push(process.run_undisturbed(scenario, scenario.needs_guest()));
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
