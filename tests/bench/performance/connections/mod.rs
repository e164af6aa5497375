//! `connections [NAME...] [MOVES]`: how many TCP connections through HAProxy break in a planned move of the VIP.
//! `connections many [ROUNDS]`: a move and the move back with 100,000 connections, and what counting them costs.
//! `connections long`: what a drain without a time limit costs, while the master accepts two million connections.
//! `accept_rate [ROUNDS]`: how fast a new master accepts connections while it forwards those of its predecessor.
//! `failover` and `hiccups`: what the same pair does to its clients in an unplanned event; see [`failover`].
//!
//! Each move is a trial in a new lab. A NAME selects a variant, a kind of move or a setup; see [`Selection`]. Without
//! a NAME, the benchmark also writes an SVG chart to the file that `CONNECTIONS_CHART` names, by default
//! `target/tmp/connections.svg`. `LABS` sets the number of labs that run at a time.

pub(crate) mod accept_rate;
mod backend;
mod chart;
mod cluster;
mod configuration;
pub(crate) mod failover;
pub(crate) mod haproxy;
pub(crate) mod long;
pub(crate) mod many;
mod report;
mod request;
mod scenario;
mod selection;
mod tally;
mod topology;
mod traffic;
mod trial;

use std::io;
use std::num::NonZeroUsize;
use std::sync::Mutex;

use scenario::Scenario;
use selection::Selection;
use tally::Series;
use vrrpd_test_support::command::print_line;

use crate::bar_chart;
use crate::pair::process::{self, TrialProcess, run_concurrently};

/// The first argument of a trial's process. The second one is its [`Scenario`] as JSON.
pub(crate) const TRIAL: &str = "__connections";
/// Labs mostly wait, so this many use less than one CPU. On an overloaded machine, more requests are in flight.
const DEFAULT_LABS: usize = 16;

pub(crate) fn run(names: &[&str], moves: usize) -> io::Result<()> {
    let scenarios = Selection::parse(names).map_err(io::Error::other)?.scenarios();
    let results = measure(&scenarios, moves)?;
    report::print(&results)?;
    if names.is_empty() && results.iter().all(|series| series.failed_trials() == 0) {
        bar_chart::save(&chart::draw(&results), "CONNECTIONS_CHART", "connections.svg")?;
    }
    report::require_success(&results)
}

pub(crate) fn trial_main(scenario: &str) -> io::Result<()> {
    process::trial_main(scenario, trial::run)
}

fn measure(scenarios: &[Scenario], moves: usize) -> io::Result<Vec<Series>> {
    let process = TrialProcess::new(TRIAL)?;
    haproxy::path()?;
    let labs = concurrent_labs(DEFAULT_LABS)?;
    let results: Vec<Mutex<Series>> = scenarios.iter().copied().map(Series::new).map(Mutex::new).collect();
    let jobs: Vec<_> = (0..moves).flat_map(|_| scenarios.iter().zip(&results)).collect();
    print_line(&format!("{} moves, in up to {labs} labs at a time", jobs.len()))?;

    run_concurrently(jobs, labs, |(&scenario, series)| {
        let outcome = process.run(scenario, false);
        let _counted_in_the_table = report::print_if_unexpected(scenario, &outcome);
        series.lock().expect("no worker has panicked").push(outcome);
    });
    Ok(results.into_iter().map(|series| series.into_inner().expect("no worker has panicked")).collect())
}

pub(crate) fn concurrent_labs(default: usize) -> io::Result<usize> {
    let Ok(labs) = std::env::var("LABS") else { return Ok(default) };
    let invalid = |_| io::Error::other(format!("LABS is `{labs}`; set it to a positive number"));
    labs.parse().map(NonZeroUsize::get).map_err(invalid)
}
