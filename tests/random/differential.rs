//! Runs the same random configuration and events on keepalived, on vrrpd and on a mixed cluster, and fails if a client
//! repeatably fares worse than with keepalived. See `tests/README.md`.
//!
//! A seed determines a `plan`. The `launcher` runs it on each `cluster`, where a `client` measures the traffic.
//! The `judge` compares the resulting `observation`s, and `comparison` repeats a run that was worse.

mod client;
mod clock;
mod cluster;
mod comparison;
mod judge;
mod launcher;
mod observation;
mod options;
mod plan;
mod run;
mod tally;
mod topology;

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

use clap::Parser as _;
use nix::unistd::geteuid;
use options::Options;
use run::ClusterKind;
use tally::{Status, Tally};
use vrrpd_test_support::command::print_line;

/// The verdicts of each tested cluster of a seed, or the error that prevented them.
type SeedResult = io::Result<BTreeMap<ClusterKind, Tally>>;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let result = match arguments[..] {
        [launcher::CLUSTER_ARGUMENT, request] => launcher::cluster_main(request).map(|()| Status::Passed),
        _ => execute(&Options::parse()),
    };
    let status = result.unwrap_or_else(|error| {
        let _closed = writeln!(io::stderr(), "random-differential: {error}");
        Status::Inconclusive
    });
    status.exit_code().into()
}

fn execute(options: &Options) -> io::Result<Status> {
    if options.prints_plans() {
        for plan in options.plans() {
            print_line(&plan.to_string())?;
        }
        return Ok(Status::Passed);
    }
    if !geteuid().is_root() {
        return Err(io::Error::other("this test creates network namespaces; run it as root"));
    }
    print_line(&format!(
        "Comparing {} with {}",
        options.program(true)?.display(),
        options.program(false)?.display()
    ))?;
    summarize(compare_seeds(options))
}

fn compare_seeds(options: &Options) -> Vec<(u64, SeedResult)> {
    let plans = options.plans();
    let next = AtomicUsize::new(0);
    let (sender, results) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..options.jobs() {
            scope.spawn(|| {
                while let Some(plan) = plans.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let result = comparison::compare(plan, options);
                    sender.send((plan.seed(), result)).expect("the receiver outlives the jobs");
                }
            });
        }
    });
    let mut results: Vec<_> = results.try_iter().collect();
    results.sort_by_key(|&(seed, _)| seed);
    results
}

/// Prints the totals, and returns the status of the worst seed.
fn summarize(results: Vec<(u64, SeedResult)>) -> io::Result<Status> {
    let mut totals: BTreeMap<ClusterKind, Tally> = BTreeMap::new();
    let mut seeds: BTreeMap<Status, Vec<u64>> = BTreeMap::new();
    for (seed, result) in results {
        if let Err(error) = &result {
            print_line(&format!("seed {seed} did not finish: {error}"))?;
        }
        let tallies = result.unwrap_or_default();
        for (&kind, tally) in &tallies {
            totals.entry(kind).or_default().add(tally);
        }
        let status = tallies.values().map(Tally::status).max().unwrap_or(Status::Inconclusive);
        seeds.entry(status).or_default().push(seed);
    }

    for (kind, tally) in &totals {
        print_line(&format!("All events, {kind}: {tally}"))?;
    }
    for (status, seeds) in &seeds {
        print_line(&format!("{status:?} seeds ({}): {seeds:?}", seeds.len()))?;
    }
    Ok(seeds.into_keys().max().unwrap_or(Status::Inconclusive))
}
