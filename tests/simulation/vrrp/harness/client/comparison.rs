//! The property: with `fast_handover`, no client is unanswered for noticeably longer than without it, and the cluster
//! settles whenever it does without it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::super::conf::ms;
use super::super::seeds::seeds;
use super::exclusions::{Exclusion, allowance, exclusion};
use super::scenario::Scenario;

/// Covers the longest overlap, and the margin by which a switchover waits longer for a successor.
const TOLERANCE: Duration = ms(100);

#[expect(clippy::print_stdout, reason = "the numbers of excluded scenarios belong to the result")]
pub(crate) fn run(default_seeds: u64) {
    let seeds = seeds(default_seeds);
    let mut excluded: BTreeMap<Exclusion, u64> = BTreeMap::new();
    let mut violations = Vec::new();
    for seed in seeds.clone() {
        match compare(&Scenario::generate(seed)) {
            Verdict::NoHarm => {}
            Verdict::Excluded(exclusion) => *excluded.entry(exclusion).or_default() += 1,
            Verdict::Harm(details) => violations.push(format!("SEED={seed}: {details}")),
        }
    }

    let total = seeds.end - seeds.start;
    println!("Of {total} scenarios, these were only required to settle: {excluded:?}");
    let first = violations[..violations.len().min(10)].join("\n");
    assert!(violations.is_empty(), "{} scenarios do harm. The first are:\n{first}", violations.len());
    assert!(total < 100 || excluded.values().sum::<u64>() < total / 4, "too many scenarios are excluded");
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    NoHarm,
    /// The cluster settles, and the clients were not compared.
    Excluded(Exclusion),
    Harm(String),
}

/// Runs a scenario with and without the keyword.
pub(crate) fn compare(scenario: &Scenario) -> Verdict {
    let (with, without) = (scenario.run(true), scenario.run(false));
    let harm = |summary: String| {
        Verdict::Harm(format!(
            "{summary}\n{scenario:?}\nwith the keyword:{}\nwithout it:{}",
            with.timelines, without.timelines
        ))
    };

    if without.has_settled && !with.has_settled {
        return harm("the cluster does not settle".to_owned());
    }
    if let Some(exclusion) = exclusion(scenario, &without) {
        return Verdict::Excluded(exclusion);
    }
    if with.unanswered > without.unanswered + TOLERANCE + allowance(scenario) {
        return harm(format!(
            "a client is unanswered for {:?} instead of {:?}",
            with.unanswered, without.unanswered
        ));
    }
    Verdict::NoHarm
}
