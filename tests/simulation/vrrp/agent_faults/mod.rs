//! Services under random agent faults, commands and process crashes, on a healthy network with `nopreempt`.
//!
//! A seed determines the cluster and the events. A violation prints the seed, the fewest events that still
//! cause it, and a trace of that run. `leases.rs` and `fences.rs` cover network faults.
//!
//! `SEED=N` repeats one seed and `SEEDS=N` runs more. The invariants are listed in [`invariants::Rule`].

mod cluster;
mod events;
mod invariants;
mod log;

use std::collections::BTreeMap;
use std::fmt::Write;
use std::panic::catch_unwind;
use std::time::Duration;

use vrrpd_simulate::lan::Random;

use self::cluster::{Cluster, Layout};
use self::events::Event;
use self::invariants::{Rule, Violation};
use crate::vrrp::harness::conf::secs;
use crate::vrrp::harness::seeds::seeds;

const DEFAULT_SEEDS: u64 = 300;
/// How long the cluster may take, once all faults have ended, to run all services on one node. It covers the longest
/// backoff (60 s), and stopping and starting three slow services twice.
const RECOVERY_LIMIT: Duration = secs(180);
/// How long the active node must keep all services running after the recovery. Longer than any backoff.
const STABLE_FOR: Duration = secs(70);

/// A sequence of faults and commands, each with the time that passes after it.
type Schedule = Vec<(Event, Duration)>;

fn run(layout: &Layout, schedule: &Schedule, is_traced: bool) -> Result<(), Violation> {
    let result = catch_unwind(|| {
        let mut cluster = Cluster::new(layout, is_traced);
        for (event, pause) in schedule {
            cluster.apply(*event);
            cluster.run_for(*pause);
        }
        cluster.recover(RECOVERY_LIMIT, STABLE_FOR);
    });
    result.map_err(|payload| match payload.downcast() {
        Ok(violation) => *violation,
        Err(_) => Violation { rule: Rule::NoPanic, detail: "see above".to_owned(), trace: Vec::new() },
    })
}

/// Shrinks a failing run by removing every event that is not needed to violate the invariant `rule`.
fn minimize(layout: &Layout, mut schedule: Schedule, rule: Rule) -> Schedule {
    for index in (0..schedule.len()).rev() {
        let mut shorter = schedule.clone();
        let (_, pause) = shorter.remove(index);
        if let Some((_, previous)) = shorter[..index].last_mut() {
            *previous += pause;
        }
        if run(layout, &shorter, false).is_err_and(|violation| violation.rule == rule) {
            schedule = shorter;
        }
    }
    schedule
}

fn scenario(seed: u64) -> (Layout, Schedule) {
    let mut random = Random::new(seed);
    let layout = Layout::random(&mut random);
    let schedule = events::schedule(&mut random, &layout);
    (layout, schedule)
}

/// Shrinks the random scenario `seed` to the fewest events that still violate `rule`, and returns its trace.
fn explain(seed: u64, rule: Rule) -> String {
    let (layout, schedule) = scenario(seed);
    let schedule = minimize(&layout, schedule, rule);
    let violation = log::capture(|| run(&layout, &schedule, true)).unwrap_err();
    format!("SEED={seed} {layout:?}\n{}\n{rule:?}: {}", violation.trace.join("\n"), violation.detail)
}

#[test]
fn a_service_never_runs_twice_commands_report_the_truth_and_one_node_recovers() {
    let seeds = seeds(DEFAULT_SEEDS);
    let mut failures: BTreeMap<Rule, Vec<u64>> = BTreeMap::new();
    for seed in seeds {
        let (layout, schedule) = scenario(seed);
        if let Err(violation) = run(&layout, &schedule, false) {
            failures.entry(violation.rule).or_default().push(seed);
        }
    }
    let mut report = String::new();
    for (rule, seeds) in &failures {
        let first = &seeds[..seeds.len().min(20)];
        let trace = explain(seeds[0], *rule);
        write!(report, "\n{} seeds break {rule:?}, first {first:?}\n{trace}\n", seeds.len()).unwrap();
    }
    assert!(failures.is_empty(), "{report}");
}
