//! Notify scripts that fail, and what becomes of their standard error.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use tempfile::TempDir;

use crate::daemon::commands::control_commands::run_command_as;
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::executable;

const LIMIT: Duration = Duration::from_secs(30);
const UNPRIVILEGED: u32 = 65_534;
const FAILS: &str = "echo access denied >&2; exit 3";
const RESULT: &str = "exited with status 3: access denied";

#[track_caller]
fn expect_warning(node: &Node, is_expected: bool) {
    let mut why = String::new();
    let waited = node.host().wait(LIMIT, || {
        why = run_command(node, &["why", "VI_1"]).1;
        why.contains("VI_1") && why.contains(RESULT) == is_expected
    });
    assert!(waited.is_some(), "{why}");
}

#[test]
fn a_failed_script_is_a_warning_until_the_next_state_change_unless_that_is_turned_off() {
    let (lab, directory) = (Lab::new(1), TempDir::new().unwrap());
    let line = format!("notify_master \"{} token\"", executable(directory.path(), "move", FAILS).display());
    let configuration = Protocol::V3.configuration(1, HIGH, &[&line]);
    let node = lab.host(1).start(Program::Vrrpd, &configuration);
    expect_warning(&node, true);
    assert_eq!(run_command(&node, &["status", "--check"]).0, Some(1));

    fs::set_permissions(node.directory(), Permissions::from_mode(0o755)).unwrap();
    let public = run_command_as(&node, UNPRIVILEGED, UNPRIVILEGED, &["why", "VI_1"]).1;
    assert!(
        public.contains("status 3") && !public.contains("denied") && !public.contains("token"),
        "{public}"
    );

    node.host().unplug();
    expect_warning(&node, false);
    node.write_configuration(&format!("global_defs {{\nwarn_on_notify_failure off\n}}\n{configuration}"));
    assert_eq!(run_command(&node, &["reload"]).0, Some(0));
    node.host().plug();
    lab.wait(LIMIT, "both failures are logged", || node.count_log(RESULT) == 2);
    assert_eq!(node.count_log("token"), 0);
    expect_warning(&node, false);
}

#[test]
fn a_failed_script_of_a_sync_group_is_shown_for_its_members_until_a_reload() {
    let (lab, directory) = (Lab::new(1), TempDir::new().unwrap());
    let script = executable(directory.path(), "move", FAILS);
    let group =
        format!("vrrp_sync_group all {{\ngroup {{\nVI_1\n}}\nnotify_master {}\n}}\n", script.display());
    let node = lab.host(1).start(Program::Vrrpd, &(Protocol::V3.configuration(1, HIGH, &[]) + &group));
    expect_warning(&node, true);
    assert_eq!(run_command(&node, &["reload"]).0, Some(0));
    expect_warning(&node, false);
}

#[test]
fn a_script_that_fails_after_the_next_state_change_is_only_logged() {
    let (lab, directory) = (Lab::new(1), TempDir::new().unwrap());
    let script =
        executable(directory.path(), "slow", &format!("until [ -e $0.go ]; do sleep 0.1; done; {FAILS}"));
    let lines = [&format!("notify_backup {}", script.display()), "notify_master /bin/true"];
    let node = lab.host(1).start(Program::Vrrpd, &Protocol::V3.configuration(1, HIGH, &lines));
    node.wait_for_log("Entering MASTER STATE");
    fs::write(script.with_extension("go"), "").unwrap();
    node.wait_for_log(RESULT);
    expect_warning(&node, false);
}

#[test]
fn a_service_that_a_script_starts_can_write_to_stderr_after_the_daemon_has_stopped() {
    let (lab, directory) = (Lab::new(1), TempDir::new().unwrap());
    let service = "(until [ -e $0.go ]; do sleep 0.1; done; head -c 500000 /dev/zero >&2 && touch $0.$3) &";
    let script = executable(directory.path(), "start", service);
    let line = format!("notify {}", script.display());
    let node = lab.host(1).start(Program::Vrrpd, &Protocol::V3.configuration(1, HIGH, &[&line]));
    node.wait_for_log("Entering MASTER STATE");
    node.stop(LIMIT);
    fs::write(script.with_extension("go"), "").unwrap();
    for state in ["BACKUP", "MASTER", "STOP"] {
        lab.wait(LIMIT, &format!("the service of {state} has written"), || {
            script.with_extension(state).exists()
        });
    }
}
