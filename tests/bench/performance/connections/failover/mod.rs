//! `failover [NAME...] [RUNS]`: what the clients of an HAProxy pair see in a failure of the master, and in a hiccup
//! after which it is healthy again. A NAME selects an event or a setup. Without a NAME, the benchmark also writes SVG
//! charts to the files that `FAILURES_CHART` and `HICCUPS_CHART` name, by default in `target/tmp`.
//!
//! `hiccups [NAME...] [COUNT]`: which of COUNT hiccups break a connection through vrrpd. A NAME selects a hiccup, a
//! variant, a kind of handover, or a duration such as `1.5s`. `SEED` selects another series of hiccups.
//!
//! Each run is a trial in a new lab. `LABS` sets the number of labs that run at a time.

mod chart;
mod clients;
mod configuration;
mod fault;
mod measurement;
mod plan;
mod record;
mod report;
mod scenario;
mod trial;

use std::io;

use measurement::{Run, Series};
use scenario::Scenario;
use vrrpd_test_support::command::print_line;

use super::{concurrent_labs, haproxy};
use crate::bar_chart;
use crate::pair::process::{self, TrialProcess, run_concurrently};

/// The first argument of a trial's process. The second one is its [`Scenario`] as JSON.
pub(crate) const TRIAL: &str = "__failover";
/// Labs mostly wait, so this many use less than one CPU.
const DEFAULT_LABS: usize = 8;
const DEFAULT_SEED: u64 = 1;

pub(crate) fn run(names: &[&str], runs: usize) -> io::Result<()> {
    let scenarios = plan::comparison(names, runs).map_err(io::Error::other)?;
    let results = measure(&scenarios)?;
    let series: Vec<Series<'_>> = results.chunks(runs).map(Series::new).collect();
    let (hiccups, failures): (Vec<_>, Vec<_>) =
        series.into_iter().partition(|series| series.event().is_hiccup());

    report::print_failures(&failures)?;
    report::print_hiccups(&hiccups)?;
    if names.is_empty() && results.iter().all(|run| run.result().is_ok()) {
        bar_chart::save(&chart::draw_failures(&failures), "FAILURES_CHART", "failures.svg")?;
        bar_chart::save(&chart::draw_hiccups(&hiccups), "HICCUPS_CHART", "hiccups.svg")?;
    }
    report::require_success(&results)
}

pub(crate) fn run_hiccups(names: &[&str], count: usize) -> io::Result<()> {
    let scenarios = plan::random_hiccups(names, count, seed()?).map_err(io::Error::other)?;
    let results = measure(&scenarios)?;
    report::print_totals(&results)?;
    report::require_success(&results)
}

pub(crate) fn trial_main(scenario: &str) -> io::Result<()> {
    process::trial_main(scenario, trial::run)
}

/// Returns a run for each of the `scenarios`, in their order.
fn measure(scenarios: &[Scenario]) -> io::Result<Vec<Run>> {
    let process = TrialProcess::new(TRIAL)?;
    haproxy::path()?;
    let labs = concurrent_labs(DEFAULT_LABS)?;
    print_line(&format!("{} runs, in up to {labs} labs at a time", scenarios.len()))?;

    let mut runs: Vec<Option<Run>> = scenarios.iter().map(|_| None).collect();
    let mut jobs: Vec<_> = scenarios.iter().zip(&mut runs).collect();
    // In a random order, a change in the machine's speed affects all setups alike.
    fastrand::shuffle(&mut jobs);
    run_concurrently(jobs, labs, |(&scenario, slot)| {
        let run = Run::new(scenario, process.run_undisturbed(scenario, false));
        let _listed_again_at_the_end = report::print_if_unexpected(&run);
        *slot = Some(run);
    });
    Ok(runs.into_iter().flatten().collect())
}

fn seed() -> io::Result<u64> {
    let Ok(seed) = std::env::var("SEED") else { return Ok(DEFAULT_SEED) };
    seed.parse().map_err(|_| io::Error::other(format!("SEED is `{seed}`; set it to a whole number")))
}
