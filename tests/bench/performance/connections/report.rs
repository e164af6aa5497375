//! Prints the results as a table with one section per variant.

use std::io;

use vrrpd_test_support::command::print_line;

use super::request::STALL_TIMEOUT;
use super::scenario::{Scenario, Setup};
use super::tally::{Series, Tally};
use super::trial::Outcome;

/// Prints the details of a trial that failed or missed the goal, without waiting for the other trials.
pub(super) fn print_if_unexpected(scenario: Scenario, trial: &io::Result<Outcome>) -> io::Result<()> {
    match trial {
        Err(error) => print_line(&format!("FAILED: {scenario}: {error}")),
        Ok(outcome) if misses_goal(scenario, outcome.tally()) => {
            print_line(&format!("BROKEN: {scenario}:\n{}", outcome.details()))
        }
        Ok(_) => Ok(()),
    }
}

pub(super) fn print(results: &[Series]) -> io::Result<()> {
    print_line(&format!(
        "\nA connection is broken if it is reset, refused or truncated, or makes no progress for {STALL_TIMEOUT:?}.\n\
         The pause is the longest wait for data on any other connection."
    ))?;
    for section in results.chunk_by(|one, next| one.scenario().variant() == next.scenario().variant()) {
        print_line(&format!(
            "\n{:<34}{:>6}{:>18}{:>18}{:>17}{:>11}",
            section[0].scenario().variant().name(),
            "moves",
            "broken requests",
            "broken downloads",
            "broken per move",
            "pause, ms"
        ))?;
        for series in section {
            print_line(&row(series))?;
        }
    }
    Ok(())
}

/// Returns an error if a trial has failed, or if a connection broke in spite of `drain_connections`.
pub(super) fn require_success(results: &[Series]) -> io::Result<()> {
    let mut failures = Vec::new();
    for series in results {
        let scenario = series.scenario();
        if series.failed_trials() > 0 {
            failures.push(format!("{scenario}: failed trials: {}", series.failed_trials()));
        }
        if misses_goal(scenario, series.sum()) {
            failures.push(format!("{scenario}: broken connections: {}", series.sum().broken()));
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(io::Error::other(failures.join("\n"))) }
}

fn misses_goal(scenario: Scenario, tally: Tally) -> bool {
    scenario.setup() == Setup::Drain && tally.broken() > 0
}

fn row(series: &Series) -> String {
    let sum = series.sum();
    format!(
        "  {:<13}{:<19}{:>6}{:>18}{:>18}{:>17.1}{:>11}",
        series.scenario().kind().name(),
        series.scenario().setup().name(),
        series.moves(),
        sum.requests(),
        sum.downloads(),
        series.per_move(sum.broken()),
        sum.longest_pause().as_millis()
    )
}
