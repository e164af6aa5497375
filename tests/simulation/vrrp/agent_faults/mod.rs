//! Services under random agent faults, edits, commands and process crashes, on a healthy network.
//!
//! A seed determines the cluster and the events. A violation prints the seed, the fewest events that still
//! cause it, and a trace of that run. `leases.rs` and `fences.rs` cover network faults.
//!
//! `SEED=N` repeats one seed and `SEEDS=N` runs more. The invariants are listed in [`invariants::Rule`].

mod cluster;
mod events;
mod invariants;
mod layout;
pub(crate) mod log;
mod notifications;
mod preview;
mod rollout;
mod settings;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::panic::catch_unwind;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use vrrpd_simulate::lan::Random;

use self::cluster::Cluster;
use self::events::{Approach, Change, Event, Loader, Target};
use self::invariants::{Rule, Violation};
use self::layout::Layout;
use self::settings::{Edit, Protection};
use crate::vrrp::harness::conf::secs;
use crate::vrrp::harness::seeds::seeds;

const DEFAULT_SEEDS: u64 = 120;
/// How long the cluster may take, once all faults have ended, to run all services on one node. It covers the longest
/// backoff (60 s), and stopping and starting three slow services twice.
const RECOVERY_LIMIT: Duration = secs(180);
/// How long the active node must keep all services running after the recovery. Longer than any backoff.
const STABLE_FOR: Duration = secs(70);
/// Replaces [`STABLE_FOR`] if no failure can have started a backoff. Longer than the lease TTL.
const STABLE_WITHOUT_BACKOFF: Duration = secs(15);

/// A sequence of faults and commands, each with the time that passes after it.
type Schedule = Vec<(Event, Duration)>;
type Generator = fn(&mut Random) -> (Layout, Schedule);

fn run(layout: &Layout, schedule: &Schedule, is_traced: bool) -> Result<(), Violation> {
    let result = catch_unwind(|| {
        let mut cluster = Cluster::new(layout, is_traced);
        for (event, pause) in schedule {
            cluster.apply(*event);
            cluster.run_for(*pause);
        }
        let may_back_off = schedule.iter().any(|(event, _)| {
            matches!(event.change, Change::Agent(..) | Change::FenceAgents(_) | Change::ServiceExits(_))
        });
        cluster.recover(RECOVERY_LIMIT, if may_back_off { STABLE_FOR } else { STABLE_WITHOUT_BACKOFF });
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

/// Shrinks the random scenario `seed` to the fewest events that still violate `rule`, and returns its trace.
fn explain(generate: Generator, seed: u64, rule: Rule) -> String {
    let (layout, schedule) = generate(&mut Random::new(seed));
    let schedule = minimize(&layout, schedule, rule);
    let violation = log::capture(|| run(&layout, &schedule, true)).unwrap_err();
    format!("SEED={seed} {layout:?}\n{}\n{rule:?}: {}", violation.trace.join("\n"), violation.detail)
}

fn check(generate: Generator, seeds: impl Iterator<Item = u64> + Clone + Sync) {
    let threads = thread::available_parallelism().map_or(1, usize::from);
    let failures: Mutex<BTreeMap<Rule, BTreeSet<u64>>> = Mutex::default();
    let run_share = |index| {
        for seed in seeds.clone().skip(index).step_by(threads) {
            let (layout, schedule) = generate(&mut Random::new(seed));
            if let Err(violation) = run(&layout, &schedule, false) {
                failures.lock().unwrap().entry(violation.rule).or_default().insert(seed);
            }
        }
    };
    thread::scope(|scope| {
        for index in 0..threads {
            scope.spawn(move || run_share(index));
        }
    });
    let failures = failures.into_inner().unwrap();
    let mut report = String::new();
    for (rule, seeds) in &failures {
        let first: Vec<u64> = seeds.iter().copied().take(20).collect();
        let trace = explain(generate, first[0], *rule);
        write!(report, "\n{} seeds break {rule:?}, first {first:?}\n{trace}\n", seeds.len()).unwrap();
    }
    assert!(failures.is_empty(), "{report}");
}

#[test]
fn a_service_never_runs_twice_commands_report_the_truth_and_one_node_recovers() {
    check(events::faults, seeds(DEFAULT_SEEDS));
}

#[test]
fn a_service_never_runs_twice_when_nodes_preempt_each_other() {
    check(events::preemptions, seeds(DEFAULT_SEEDS));
}

#[test]
fn edits_cause_nothing_that_their_plan_does_not_name() {
    check(events::edits, seeds(DEFAULT_SEEDS));
}

#[test]
fn seeds_with_rare_sequences_pass() {
    // A handover right after a reload has changed a service; a stop that fails again after a handover was undone.
    check(events::faults, [764, 847].into_iter());
    // A second reload while the first one stops a changed service.
    check(events::edits, [416, 1248].into_iter());
    // An edit that changes one service and moves another one behind it.
    check(events::edits, [68].into_iter());
}

#[test]
fn ignoring_a_rejection_runs_a_service_twice_or_fences_a_healthy_node() {
    for (protection, edit, rule) in [
        (Protection::None, Edit::Vrid, Rule::RunsOnce),
        (Protection::Fence, Edit::RenameInstance, Rule::NoNeedlessFencing),
    ] {
        let mut layouts = (0..).map(|seed| Layout::random(&mut Random::new(seed)));
        let layout = layouts
            .find(|one| one.initial().protection() == protection && one.initial().takeover() == "VI")
            .unwrap();
        let violated = |approach| {
            let changes = [
                (Change::Upgrade, 30),
                // Right after another event, `PlanNamesInterruptions` does not end the run first.
                (Change::RepairAgents, 0),
                (Change::Edit(edit, Loader::Reload, approach), 30),
                (Change::KillSupervisor, 30),
            ];
            let schedule =
                changes.map(|(change, pause)| (Event { target: Target::Master, change }, secs(pause)));
            run(&layout, &schedule.to_vec(), false).err().map(|violation| violation.rule)
        };
        let approaches = [Approach::Blind, Approach::Procedure, Approach::IgnoreRejection];
        assert_eq!(approaches.map(violated), [None, None, Some(rule)], "{edit:?}");
    }
}
