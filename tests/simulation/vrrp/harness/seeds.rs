//! Selects the seeds of a randomized test from the environment.

use std::ops::Range;

/// Returns the seeds to run: only `SEED` if that variable is set, otherwise the first `SEEDS`, or `default` many.
pub(crate) fn seeds(default: u64) -> Range<u64> {
    single_seed().map_or(0..number("SEEDS").unwrap_or(default), |seed| seed..seed + 1)
}

/// Returns the value of `SEED`, which repeats a single run.
pub(crate) fn single_seed() -> Option<u64> {
    number("SEED")
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}
