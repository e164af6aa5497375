//! Seeded edits of a running pair with services, mixed with upgrades and crashes. No service runs twice, no healthy node is
//! fenced, the last notify scripts match the states, and the preview names every interruption. `SEED` selects other runs.

use std::fs;

use nix::sys::signal::{Signal, kill};
use serde_json::Value;
use vrrpd_simulate::lan::Random;

use super::edited_pair::Setting::{self, *};
use super::edited_pair::{EditedPair, LIMIT};

/// The ways in which an edit reaches a daemon.
const COMMANDS: [&str; 4] = ["reload", "reload --force", "upgrade", "SIGHUP"];

struct Run {
    pair: EditedPair,
    random: Random,
}

impl Run {
    fn new(number: u64, settings: &[Setting]) -> Self {
        let seed: u64 = std::env::var("SEED").map_or(0, |seed| seed.parse().unwrap());
        Self { pair: EditedPair::start(settings), random: Random::new(seed << 8 | number) }
    }

    /// Applies `edits` in a random order, each followed by a fault.
    fn shuffle(&mut self, edits: &[Setting]) {
        let mut edits = edits.to_vec();
        while !edits.is_empty() {
            let setting = edits.swap_remove(self.random.below(edits.len()));
            self.edit(setting);
            self.disturb();
        }
        self.pair.settle();
    }

    /// Tries an edit on either node first. If it is rejected, follows the printed procedure.
    fn edit(&mut self, setting: Setting) {
        let master = self.pair.settle();
        let (removals, stopped) = self.pair.interruptions();
        self.pair.toggle(setting);
        let plans = [0, 1].map(|node| self.pair.json(node, "reload --dry-run")["plan"].take());
        let first = self.random.below(2);
        for node in [first, 1 - first] {
            assert_eq!(self.load(node), plans[node]["rejection"].is_null(), "{setting:?}: {}", plans[node]);
        }
        let plan = &plans[master];
        if plan["rejection"].is_null() {
            assert_eq!(self.pair.settle(), master, "{setting:?}");
            let names = |kind: &str, name: &str| {
                let has = |impact: &Value, field: &str, start: &str| {
                    impact[field].as_str().unwrap().starts_with(start)
                };
                plan["impacts"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .any(|one| has(one, "kind", kind) && has(one, "name", name))
            };
            let after = self.pair.interruptions();
            assert_eq!(after.0 > removals, names("interruption", ""), "{plan}");
            assert!(
                after.1[stopped.len()..].lines().all(|service| names("service_", service)),
                "{after:?}: {plan}"
            );
        } else {
            assert_eq!(self.pair.interruptions(), (removals, stopped), "{setting:?}");
            assert_eq!(plan["rejection"]["code"], "needs_maintenance", "{plan}");
            self.follow(&plan["procedure"], master);
        }
    }

    fn follow(&mut self, procedure: &Value, master: usize) {
        let command =
            |step: usize| procedure[step].as_str().unwrap().split('`').nth(1).unwrap().replace("vrrpd ", "");
        for (step, node) in [1 - master, master].into_iter().enumerate() {
            self.pair.run(node, &command(step));
            assert!(self.load(node), "{}", self.pair.json(node, "reload --dry-run"));
        }
        for node in [master, 1 - master] {
            let health = self.pair.json(node, "status")["health"].to_string();
            assert!(health.contains("\"maintenance\""), "the edit has ended the maintenance: {health}");
            self.pair.run(node, &command(2));
        }
    }

    /// Loads the edited file in a random way, and returns whether it was applied.
    fn load(&mut self, node: usize) -> bool {
        let (command, daemon) = (COMMANDS[self.random.below(COMMANDS.len())], &self.pair.nodes[node]);
        if command != "SIGHUP" {
            return self.pair.json(node, command)["done"] == true;
        }
        let results = || ["Reload complete", "Reload rejected"].map(|line| daemon.count_log(line));
        let before = results();
        daemon.signal(Signal::SIGHUP);
        self.pair.lab.wait(LIMIT, "the reload has ended", || results() != before);
        results()[0] > before[0]
    }

    /// Upgrades a node, or kills one of its processes.
    fn disturb(&mut self) {
        let node = self.random.below(2);
        if self.random.chance(250) {
            return self.pair.run(node, "upgrade");
        }
        let daemon = &self.pair.nodes[node];
        let command_line = |pid| fs::read(format!("/proc/{pid}/cmdline")).ok();
        let mut processes = daemon.host().namespace().processes();
        processes.retain(|pid| command_line(*pid) == command_line(daemon.supervisor()));
        let victim = processes[self.random.below(processes.len())];
        let (is_supervisor, starts) = (victim == daemon.supervisor(), daemon.count_log("Startup complete"));
        let restarts = is_supervisor || Some(victim) == daemon.worker();
        let _already_gone = kill(victim, Signal::SIGKILL);
        if is_supervisor {
            self.pair.lab.wait(LIMIT, "the supervisor has exited", || daemon.exit_status().is_some());
            self.pair.restart(node);
        }
        self.pair.lab.wait(LIMIT, "the node runs again", || {
            !restarts || daemon.count_log("Startup complete") > starts
        });
    }

    fn kill_master(&self) {
        let master = self.pair.settle();
        let (flag, daemon) = (self.pair.path(&format!("killed.{master}")), &self.pair.nodes[master]);
        fs::write(&flag, "").unwrap();
        daemon.kill();
        self.pair.run(1 - master, "wait web master --timeout 60");
        fs::remove_file(flag).unwrap();
        self.pair.restart(master);
        assert_eq!(self.pair.settle(), 1 - master);
    }
}

#[test]
fn a_pair_gets_a_lease_with_fencing_then_another_name_and_then_unicast() {
    let mut run = Run::new(0, &[]);
    for setting in [Lease, Renamed, Unicast] {
        run.edit(setting);
    }
    run.pair.settle();
}

#[test]
fn edits_without_a_lease_keep_the_guarantees() {
    Run::new(1, &[SecondService]).shuffle(&[
        Renamed,
        Grouped,
        SecondInterface,
        Vmac,
        SecondService,
        OtherParameter,
    ]);
}

#[test]
fn edits_with_fencing_keep_the_guarantees() {
    Run::new(2, &[Lease, Grouped]).shuffle(&[Renamed, Grouped, SecondInterface, Vmac, SecondService, Lease]);
}

#[test]
fn total_kills_and_forced_handovers_keep_the_guarantees_after_edits() {
    let mut run = Run::new(3, &[Renamed]);
    run.shuffle(&[Lease, Renamed, OtherParameter]);
    run.kill_master();
    let master = run.pair.settle();
    run.pair.run(master, "switchover --force web");
    assert_eq!(run.pair.settle(), 1 - master);
}
