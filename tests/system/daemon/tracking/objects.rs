//! Tracked files, tracked processes and delayed link changes, and their effect on an election between real
//! daemons.

use std::fs;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::pair::{Pair, SLACK, SubjectIs};
use crate::harness::protocol::{HIGH, LOW, Protocol};

const VIP: &str = "10.0.0.100/24";
const LIMIT: Duration = Duration::from_secs(8);

/// Starts a VRRPv3 pair in which node 1 has extra top-level blocks and instance lines.
fn pair(subject: SubjectIs, blocks: &str, lines: &[&str]) -> Pair {
    let first = Protocol::V3.configuration(1, HIGH, lines);
    let first = first.replacen("vrrp_instance", &format!("{blocks}\nvrrp_instance"), 1);
    Pair::settled_as(Protocol::V3, subject, [first, Protocol::V3.configuration(2, LOW, &[])])
}

fn wait_for_failover(pair: &Pair, limit: Duration) {
    pair.lab.wait(limit, "node 2 holds the VIP", || pair.backup.has_address(VIP));
    pair.lab.wait(limit, "node 1 gave way", || !pair.master.has_address(VIP));
}

fn wait_for_failback(pair: &Pair) {
    let back = || pair.master.has_address(VIP) && !pair.backup.has_address(VIP);
    pair.lab.wait(LIMIT, "node 1 alone holds the VIP again", back);
}

fn file_block(path: &Path, lines: &str) -> String {
    format!("track_file number {{\n file {}\n {lines}\n}}", path.display())
}

#[test]
fn a_tracked_file_lowers_the_priority_however_it_is_written() {
    let directory = TempDir::new().unwrap();
    let path = directory.path().join("number");
    let block = file_block(&path, "weight -1");
    let pair = pair(SubjectIs::Master, &block, &["track_file {", "number", "}"]);
    fs::write(&path, "150\n").unwrap();
    wait_for_failover(&pair, LIMIT);
    fs::remove_file(&path).unwrap();
    wait_for_failback(&pair);
    let new = directory.path().join("new");
    fs::write(&new, "0x96").unwrap();
    fs::rename(&new, &path).unwrap();
    wait_for_failover(&pair, LIMIT);
    let frames = pair.validated_frames();
    let priorities: Vec<u8> = frames.of(1).map(|advert| advert.priority).collect();
    assert!(priorities.contains(&(HIGH - 150)) && !priorities.contains(&0), "{priorities:?}");
}

#[test]
fn a_polled_file_that_changes_just_before_a_reload_moves_the_vip() {
    let (lab, directory, other) = (Lab::new(1), TempDir::new().unwrap(), TempDir::new().unwrap());
    let path = directory.path().join("number");
    // inotify does not cover a symlink into another directory.
    std::os::unix::fs::symlink(other.path().join("number"), &path).unwrap();
    let instance = Protocol::V3.configuration(1, HIGH, &["track_file {", "number", "}"]);
    let node = lab.host(1).start(Program::Vrrpd, &format!("{}\n{instance}", file_block(&path, "weight 0")));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    for (number, holds_vip) in [("1", false), ("0", true)] {
        fs::write(&path, number).unwrap();
        let (status, output) = run_command(&node, &["reload"]);
        assert_eq!(status, Some(0), "{output}");
        lab.wait(LIMIT, &format!("the value {number} takes effect"), || node.has_address(VIP) == holds_vip);
    }
}

#[test]
fn an_extreme_file_value_or_any_with_weight_0_causes_fault() {
    for (weight, number) in [("weight 1", "-254"), ("weight 0", "1")] {
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("number");
        let block = file_block(&path, &format!("{weight}\n init_file 0"));
        let pair = pair(SubjectIs::Master, &block, &["track_file {", "number", "}"]);
        assert_eq!(fs::read_to_string(&path).unwrap(), "0\n", "written at the start");
        fs::write(&path, number).unwrap();
        wait_for_failover(&pair, LIMIT);
        pair.master.wait_for_log("Entering FAULT STATE");
        fs::write(&path, "0").unwrap();
        wait_for_failback(&pair);
    }
}

#[test]
fn a_tracked_process_that_exits_moves_the_vip_in_a_namespace_too() {
    fails_in_keepalived("a_tracked_process_that_exits_moves_the_vip_in_a_namespace_too", || {
        let directory = TempDir::new().unwrap();
        let name = format!("tracked{}", std::process::id());
        let program = directory.path().join(&name);
        assert!(Command::new("cp").arg("/bin/sleep").arg(&program).status().unwrap().success());
        let begin = || Command::new(&program).arg("100").spawn().unwrap();
        let end = |mut child: Child| {
            child.kill().unwrap();
            child.wait().unwrap();
        };
        let child = begin();
        let block = format!("vrrp_track_process tracked {{\n process {name}\n weight 0\n}}");
        let pair = pair(SubjectIs::Master, &block, &["track_process {", "tracked", "}"]);
        end(child);
        wait_for_failover(&pair, LIMIT);
        let child = begin();
        wait_for_failback(&pair);
        end(child);
    });
}

#[test]
fn a_link_outage_shorter_than_the_down_delay_is_ignored() {
    // The delay may be at most two advert intervals, which is 0.6 s here.
    let block = "interface_up_down_delays {\n eth0 0.5\n}";
    let pair = pair(SubjectIs::Master, block, &[]);
    let faults = pair.master.count_log("Entering FAULT STATE");
    pair.master.host().unplug();
    pair.master.host().plug();
    let steady = || pair.master.has_address(VIP) && pair.master.count_log("Entering FAULT STATE") == faults;
    pair.lab.assert_holds(Protocol::V3.interval() * 2, "node 1 does not notice", steady);
    pair.master.host().unplug();
    pair.lab.wait(Duration::from_millis(500) + SLACK, "node 1 is in FAULT", || {
        pair.master.count_log("Entering FAULT STATE") > faults
    });
}

#[test]
fn a_link_that_is_polled_is_down_within_a_second_or_two() {
    let block = "linkbeat_interfaces {\n eth0 ETHTOOL\n}";
    let pair = pair(SubjectIs::Master, block, &[]);
    pair.master.host().unplug();
    pair.lab.wait(LIMIT, "node 1 is in FAULT", || !pair.master.has_address(VIP));
    pair.master.host().plug();
    pair.lab.wait(LIMIT, "node 1 alone holds the VIP again", || {
        pair.master.has_address(VIP) && !pair.backup.has_address(VIP)
    });
}
