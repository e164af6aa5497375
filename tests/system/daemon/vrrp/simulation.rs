//! Compares `vrrpd --simulate` with real daemons: a failover must have the same states and the same timing in
//! both.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use crate::daemon::manual::examples::localised_example;
use crate::harness::capture::Capture;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::{EARLY, assert_due, wait_for_vip};
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::stall::{StallProbe, report_discarded};

const LIMIT: Duration = Duration::from_secs(10);

/// Simulates a crash of the first node. Returns the state sequence of each node and the second node's
/// takeover delay.
fn simulated(texts: &[String; 2]) -> ([Vec<String>; 2], Duration) {
    let directory = TempDir::new().unwrap();
    let files = ["a", "b"].map(|name| directory.path().join(format!("{name}.conf")));
    files.iter().zip(texts).for_each(|(file, text)| fs::write(file, text).unwrap());
    let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
    command.arg("--simulate").args(&files).args(["--crash", "a@10s", "--json", "--expect", "master=b@30s"]);
    let output = command.output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let changes = report["changes"].as_array().unwrap();
    let states = ["a", "b"].map(|node| {
        let of_node = changes.iter().filter(|change| change["node"] == node);
        of_node.map(|change| change["state"].as_str().unwrap().to_uppercase()).collect()
    });
    let last = changes.iter().rfind(|change| change["node"] == "b").unwrap()["reason"].as_str().unwrap();
    let seconds = last.rsplit(' ').nth(1).unwrap().parse().unwrap();
    (states, Duration::from_secs_f64(seconds))
}

fn entered(node: &Node) -> Vec<String> {
    let log = node.log();
    let states = log.lines().filter_map(|line| line.split_once("Entering ")?.1.split_once(" STATE"));
    states.map(|(state, _)| state.to_owned()).collect()
}

#[test]
fn a_failover_happens_as_it_was_simulated() {
    for protocol in [Protocol::V2, Protocol::V3, Protocol::V3Ipv6] {
        let texts = [(1, HIGH), (2, LOW)].map(|(node, priority)| protocol.configuration(node, priority, &[]));
        let ([first_states, second_states], waited) = simulated(&texts);
        let lab = Lab::new(2);
        let first = lab.host(1).start(Program::Subject, &texts[0]);
        // The timer of node 1 must run first: the skew times differ by only 117 ms.
        first.wait_for_log("Entering BACKUP STATE");
        let second = lab.host(2).start(Program::Subject, &texts[1]);
        wait_for_vip(&lab, &first, protocol);
        let capture = Capture::start(&lab);
        lab.wait(LIMIT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
        // The capture must contain an advert of node 1, to measure the takeover from it.
        lab.assert_holds(protocol.interval() * 3, "node 1 holds the VIP", || {
            first.has_address(protocol.vip())
        });
        first.kill();
        lab.wait(LIMIT, "node 2 holds the VIP", || second.has_address(protocol.vip()));
        let frames = capture.frames();
        let last = frames.last_of(1).at;
        assert_due(frames.first_after(2, last).at - last, waited, "the takeover");
        second.wait_for_log("Entering MASTER STATE");
        assert_eq!(entered(&second), second_states, "{protocol:?}");
        assert_eq!(entered(&first), first_states[..first_states.len() - 1], "{protocol:?}");
    }
}

/// How much later than simulated a real takeover may be.
const MAX_LATENESS: Duration = Duration::from_millis(5);
/// Shortest stall of the machine that excuses a late takeover. It is half of [`MAX_LATENESS`] because a stall can
/// delay both the reception of the last advert and the master down timer.
const HARMFUL_STALL: Duration = Duration::from_micros(2_500);
/// Maximum number of failovers per test. A failover is repeated only if it was late while the machine stalled.
const MAX_MEASUREMENTS: usize = 6;

/// The sequence of states for each node number and instance name.
type StateSequences = BTreeMap<(usize, String), Vec<String>>;

/// The simulation's prediction for a failover.
struct Prediction {
    /// The VRRP states that each instance enters before node 1 crashes.
    before: StateSequences,
    whole: StateSequences,
    /// By VRID, how long each virtual router that node 1 held has no master.
    waits: BTreeMap<u8, Duration>,
}

/// Starts node 1, then node 2, and kills node 1 once node 2 is BACKUP. Compares the outcome with the
/// simulation.
fn assert_fails_over_as_simulated(names: [&str; 2], options: &[&str]) {
    let directory = TempDir::new().unwrap();
    // The result must not depend on whether nginx runs on this machine.
    let texts = names.map(|name| {
        localised_example(name, directory.path()).replace("/usr/bin/pgrep -x nginx", "/bin/true")
    });
    let Prediction { before, whole, waits } = predict(&texts, directory.path());
    for _ in 0..MAX_MEASUREMENTS {
        let lab = Lab::new(2).with_second_link();
        let start = |node: usize| {
            let id = format!("node{node}");
            let options: Vec<&str> = ["-i", &id].into_iter().chain(options.iter().copied()).collect();
            lab.host(node).start_with(Program::Subject, &texts[node - 1], &options)
        };
        let is_at = |node: &Node, number: usize, sequences: &StateSequences| {
            let seen = state_sequences(node);
            let mut predicted = sequences.iter().filter(|((of, _), _)| *of == number);
            predicted.all(|((_, name), states)| seen.get(name).is_some_and(|seen| seen.len() >= states.len()))
        };
        let first = start(1);
        let holds_vip = || {
            let seen = state_sequences(&first);
            let mut names = before.keys().filter(|(of, _)| *of == 1).map(|(_, name)| name);
            names.all(|name| seen.get(name).is_some_and(|states| states.len() > 1))
        };
        lab.wait(LIMIT, "node 1 holds the VIP", holds_vip);
        let capture = Capture::start(&lab);
        let second = start(2);
        let settled = || is_at(&first, 1, &before) && is_at(&second, 2, &before);
        lab.wait(LIMIT, "node 2 follows", settled);
        let probe = StallProbe::start(HARMFUL_STALL);
        // The capture must contain an advert of node 1, to measure the takeover from it.
        lab.assert_holds(Duration::from_millis(2_500), "nothing happens", settled);
        first.kill();
        lab.wait(LIMIT, "node 2 holds the VIP", || is_at(&second, 2, &whole));
        let frames = capture.frames();
        for (number, node) in [(1, &first), (2, &second)] {
            let predicted = whole.iter().filter(|((of, _), _)| *of == number);
            let predicted = predicted.map(|((_, name), states)| (name.clone(), states.clone())).collect();
            assert_eq!(state_sequences(node), predicted, "node {number} of {names:?}");
        }
        // The directors' second link is not captured, so its VRID has no adverts here.
        let takeovers = waits.iter().filter_map(|(vrid, wait)| {
            let last = frames.of_router(*vrid, 1).next_back()?.at;
            let first = frames.of_router(*vrid, 2).find(|advert| advert.at > last)?.at;
            let taken = first - last;
            assert!(taken + EARLY >= *wait, "router {vrid}: {taken:?} instead of {wait:?}");
            Some((taken.saturating_sub(*wait), last..first))
        });
        let (late, period) = takeovers.max_by_key(|(late, _)| *late).expect("a takeover");
        if late <= MAX_LATENESS {
            return;
        }
        let failure = format!("{names:?}: the takeover came {late:?} later than simulated");
        match probe.longest(period) {
            Some(stall) => report_discarded(stall, &failure),
            None => panic!("{failure}, and the machine did not stall"),
        }
    }
    panic!("{names:?}: all {MAX_MEASUREMENTS} takeovers came later than simulated");
}

fn predict(texts: &[String; 2], directory: &Path) -> Prediction {
    let files = [1, 2].map(|node| directory.join(format!("node{node}.conf")));
    files.iter().zip(texts).for_each(|(file, text)| fs::write(file, text).unwrap());
    let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
    command.arg("--simulate").args(&files).args([
        "--kill",
        "node2@0s+8s",
        "--crash",
        "node1@20.5s",
        "--json",
    ]);
    let output = command.output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let (mut before, mut whole, mut routers) =
        (StateSequences::new(), StateSequences::new(), BTreeSet::new());
    for change in report["changes"].as_array().unwrap() {
        let text = |field: &str| change[field].as_str().unwrap_or_default();
        let (node, at) = (if text("node") == "node1" { 1 } else { 2 }, change["at"].as_f64().unwrap());
        let state = text("state").to_uppercase();
        if (node == 2 && at < 8.0) || state == "CRASHED" {
            continue;
        }
        let name = text("instance").to_owned();
        if node == 2 && at > 20.5 {
            let block = texts[1].split_once(&format!("vrrp_instance {name} ")).unwrap().1;
            let vrid = block.split_once("virtual_router_id ").unwrap().1.split_whitespace().next().unwrap();
            routers.insert(vrid.parse().unwrap());
        } else {
            before.entry((node, name.clone())).or_default().push(state.clone());
        }
        whole.entry((node, name)).or_default().push(state);
    }
    let waited = |change: &Value| {
        let why = change["reason"].as_str()?.strip_suffix(" s")?.rsplit_once("no valid advert from ")?.1;
        why.rsplit(' ').next()?.parse::<f64>().ok()
    };
    // A sync group takes over when the timer of its first member expires.
    let waited = report["changes"].as_array().unwrap().iter().rev().find_map(waited).expect("a takeover");
    let waits = routers.into_iter().map(|vrid| (vrid, Duration::from_secs_f64(waited))).collect();
    Prediction { before, whole, waits }
}

/// Returns the sequence of states of each instance, from the node's log.
fn state_sequences(node: &Node) -> BTreeMap<String, Vec<String>> {
    let mut sequences: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for line in node.log().lines() {
        let Some((before, after)) = line.split_once(") Entering ") else { continue };
        let (Some((_, name)), Some((state, _))) = (before.rsplit_once('('), after.split_once(" STATE"))
        else {
            continue;
        };
        sequences.entry(name.to_owned()).or_default().push(state.to_owned());
    }
    sequences
}

/// Tests that run alone, because they allow a takeover to be only [`MAX_LATENESS`] late.
mod exclusive {
    use super::*;

    /// A real failover of the two-node master-backup configuration in `examples/` matches its simulation.
    #[test]
    fn the_pair_with_a_password_fails_over_as_simulated() {
        assert_fails_over_as_simulated(["master-backup-1.conf", "master-backup-2.conf"], &[]);
    }

    #[test]
    fn the_pair_without_multicast_fails_over_as_simulated() {
        assert_fails_over_as_simulated(["unicast-cloud.conf"; 2], &[]);
    }

    #[test]
    fn the_crossing_instances_fail_over_as_simulated() {
        assert_fails_over_as_simulated(["two-instances-crossing.conf"; 2], &[]);
    }

    #[test]
    fn the_ipv6_pair_fails_over_as_simulated() {
        assert_fails_over_as_simulated(["ipv6.conf"; 2], &[]);
    }

    #[test]
    fn the_pair_with_scripts_fails_over_as_simulated() {
        assert_fails_over_as_simulated(["notify-scripts.conf"; 2], &[]);
    }

    #[test]
    fn the_directors_fail_over_as_simulated() {
        // The VIPs behave the same whether or not this kernel has IPVS.
        assert_fails_over_as_simulated(["directors-nat.conf"; 2], &["--vrrp"]);
        assert_fails_over_as_simulated(["directors-dr.conf"; 2], &["--vrrp"]);
    }
}
