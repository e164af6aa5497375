//! Compares the forecasts of `status`, `switchover` and `maintenance` with what clients see when the command is forced.
//!
//! A seed determines a cluster with at most one fault, and a command. `SEEDS=N` runs more clusters, and `SEED=N` repeats
//! one and prints the nodes' reports. [`exclusions`] lists what a forecast cannot know.

mod clients;
mod cluster;
mod comparison;
pub(crate) mod config;
pub(crate) mod control;
mod exclusions;
mod scenario;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt::Write;
use std::mem::discriminant;

use self::cluster::Cluster;
use self::comparison::Comparison;
use self::exclusions::exclusion;
use self::scenario::{Fault, Scenario};
use crate::vrrp::harness::seeds::{seeds, single_seed};

const DEFAULT_SEEDS: u64 = 200;

#[test]
#[allow(clippy::print_stdout, reason = "`--nocapture` lists every disagreement, including the excluded ones")]
fn forecast_and_outcome_agree() {
    let seeds = seeds(DEFAULT_SEEDS);
    let mut faults = BTreeSet::new();
    let mut answers = HashSet::new();
    let mut failures: BTreeMap<_, Vec<u64>> = BTreeMap::new();
    for seed in seeds.clone() {
        let scenario = Scenario::new(seed);
        let comparison = Comparison::run(&scenario);
        faults.insert(scenario.fault);
        answers.insert((discriminant(&scenario.command), discriminant(&comparison.answer)));
        for disagreement in comparison.disagreements() {
            let exclusion = exclusion(&comparison, disagreement);
            println!("{disagreement:?}, excluded by {exclusion:?}: {comparison:?}");
            if exclusion.is_none() {
                failures.entry((disagreement, scenario.fault)).or_default().push(seed);
            }
        }
    }

    if seeds.end - seeds.start >= DEFAULT_SEEDS {
        assert_eq!(faults, BTreeSet::from(Fault::ALL));
        assert_eq!(
            answers.len(),
            8,
            "each command has three answers, but `maintenance off` is never verified"
        );
    }

    let mut report = String::new();
    for ((disagreement, fault), seeds) in &failures {
        let first = &seeds[..seeds.len().min(10)];
        writeln!(report, "\n{disagreement:?} with {fault:?}: {} seeds, first {first:?}", seeds.len())
            .unwrap();
        report += &explain(seeds[0]);
    }
    assert!(failures.is_empty(), "{report}");
}

fn explain(seed: u64) -> String {
    let scenario = Scenario::new(seed);
    let comparison = Comparison::run(&scenario);
    let mut text = format!("{comparison:?}\n");
    if single_seed().is_some() {
        let mut cluster = Cluster::start(&scenario);
        cluster.inject_fault();
        for view in cluster.views(comparison.node).unwrap() {
            writeln!(text, "{}", serde_json::to_string(&view.report()).unwrap()).unwrap();
        }
    }
    text
}
