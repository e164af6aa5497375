//! Failing track scripts: weight 0 causes FAULT, and any other weight changes the priority.

use std::fs;
use std::path::Path;
use std::time::Duration;

use tempfile::TempDir;

use crate::harness::pair::{Pair, SubjectIs};
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::script::executable;

/// Time limit for one script run (every second) and the election that follows.
const LIMIT: Duration = Duration::from_secs(8);

#[test]
fn a_failing_check_of_weight_0_is_a_fault_until_it_succeeds_again() {
    assert_fault_and_recovery(SubjectIs::Master);
}

#[test]
fn a_failing_check_on_the_peer_causes_a_takeover() {
    assert_fault_and_recovery(SubjectIs::Backup);
}

fn assert_fault_and_recovery(subject: SubjectIs) {
    let directory = TempDir::new().unwrap();
    let pair = pair_with_check(subject, directory.path(), 0);
    fail_check(directory.path());
    pair.lab.wait(LIMIT, "node 2 holds the VIP", || pair.backup.has_address("10.0.0.100/24"));
    pair.lab.wait(LIMIT, "node 1 gave up", || !pair.master.has_address("10.0.0.100/24"));
    pair.master.assert_logged("Entering FAULT STATE", 1);

    repair_check(directory.path());
    let back = || pair.master.has_address("10.0.0.100/24") && !pair.backup.has_address("10.0.0.100/24");
    pair.lab.wait(LIMIT, "node 1 alone holds the VIP again", back);
    pair.master.assert_logged("now returning 1", 1);
    pair.master.assert_logged("now returning 0", 1);
    let frames = pair.validated_frames();
    assert!(frames.of(1).any(|advert| advert.priority == 0), "node 1 resigned: {frames:#?}");
}

#[test]
fn a_failing_check_with_a_weight_lowers_the_priority_and_loses_the_election() {
    assert_weight_decides(SubjectIs::Master);
}

#[test]
fn a_peer_whose_weighted_check_fails_is_preempted() {
    assert_weight_decides(SubjectIs::Backup);
}

fn assert_weight_decides(subject: SubjectIs) {
    let directory = TempDir::new().unwrap();
    let pair = pair_with_check(subject, directory.path(), -150);
    fail_check(directory.path());
    pair.lab.wait(LIMIT, "node 2 holds the VIP", || pair.backup.has_address("10.0.0.100/24"));
    pair.lab.wait(LIMIT, "node 1 gave way", || !pair.master.has_address("10.0.0.100/24"));
    assert_eq!(pair.master.count_log("Entering FAULT STATE"), 0);

    repair_check(directory.path());
    let back = || pair.master.has_address("10.0.0.100/24") && !pair.backup.has_address("10.0.0.100/24");
    pair.lab.wait(LIMIT, "node 1 alone holds the VIP again", back);
    let frames = pair.validated_frames();
    let priorities: Vec<u8> = frames.of(1).map(|advert| advert.priority).collect();
    assert!(priorities.contains(&(HIGH - 150)), "the lowered priority is advertised: {priorities:?}");
    assert!(!priorities.contains(&0), "a weight is no reason to resign: {priorities:?}");
}

/// Starts a VRRPv3 pair in which node 1 tracks a script that fails while the file `broken` exists.
fn pair_with_check(subject: SubjectIs, directory: &Path, weight: i32) -> Pair {
    let script = executable(directory, "check", &format!("test ! -e {}/broken", directory.display()));
    let check = format!(
        "vrrp_script check {{\n    script {}\n    interval 1\n    weight {weight}\n    user root\n}}\n",
        script.display()
    );
    let first = Protocol::V3.configuration(1, HIGH, &["track_script {", "check", "}"]);
    let second = Protocol::V3.configuration(2, LOW, &[]);
    Pair::settled_as(
        Protocol::V3,
        subject,
        [first.replacen("vrrp_instance", &format!("{check}\nvrrp_instance"), 1), second],
    )
}

fn fail_check(directory: &Path) {
    fs::write(directory.join("broken"), "").unwrap();
}

fn repair_check(directory: &Path) {
    fs::remove_file(directory.join("broken")).unwrap();
}
