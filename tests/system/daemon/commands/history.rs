//! The history of `vrrpd why`: it keeps the root cause of each state change, and survives restarts and upgrades.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const LIMIT: Duration = Duration::from_secs(30);
const FAILURE: &str = "check proxy failed: exited with status 7: connection \\x1b[1mrefused";

/// Returns a configuration whose check fails while the file `broken` exists in `directory`.
fn configuration(directory: &Path) -> String {
    let text = format!(
        "test -e {}/broken || exit 0\nprintf 'connection \\033[1mrefused\\n' >&2\nexit 7",
        directory.display()
    );
    format!(
        "global_defs {{\nvrrp_version 3\n}}\n\
         vrrp_script proxy {{\nscript {}\ninterval 0.2\ntimeout 30\nuser root\n}}\n\
         vrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\nadvert_int 0.1\n\
         virtual_ipaddress {{\n10.0.0.100/24\n}}\ntrack_script {{\nproxy\n}}\n}}\n",
        executable(directory, "check", &text).display()
    )
}

/// Returns the state changes of the instance, newest first, or none while the daemon does not respond.
fn changes(node: &Node) -> Vec<Value> {
    let why: Value =
        serde_json::from_str(&run_command(node, &["why", "web", "--json"]).1).unwrap_or_default();
    why["changes"].as_array().cloned().unwrap_or_default()
}

fn wait_for_state(lab: &Lab, node: &Node, state: &str) {
    lab.wait(LIMIT, state, || {
        changes(node).first().is_some_and(|last| last["to"] == state && last["earlier_run"] != true)
    });
}

fn with_reason(node: &Node, reason: &str) -> Vec<Value> {
    let mut all = Vec::new();
    node.host().wait(LIMIT, || {
        all = changes(node);
        !all.is_empty()
    });
    all.into_iter().filter(|change| change["reason"] == reason).collect()
}

/// Waits until the history file contains `text`, and returns its path.
fn wait_for_file(lab: &Lab, node: &Node, text: &str) -> PathBuf {
    let find = || {
        let paths = fs::read_dir(node.host().state_directory()).unwrap().map(|entry| entry.unwrap().path());
        let mut complete = paths.filter(|path| path.extension().is_some_and(|extension| extension == "pid"));
        complete.find(|path| fs::read_to_string(path).is_ok_and(|content| content.contains(text)))
    };
    lab.wait(LIMIT, text, || find().is_some());
    find().unwrap()
}

#[test]
fn the_cause_of_a_fault_survives_recovery_upgrades_and_restarts() {
    fails_in_keepalived("the_cause_of_a_fault_survives_recovery_upgrades_and_restarts", || {
        let (lab, directory) = (Lab::new(1), TempDir::new().unwrap());
        let node = lab.host(1).start(Program::Subject, &configuration(directory.path()));
        wait_for_state(&lab, &node, "master");
        fs::write(directory.path().join("broken"), "").unwrap();
        wait_for_state(&lab, &node, "fault");
        fs::remove_file(directory.path().join("broken")).unwrap();
        wait_for_state(&lab, &node, "master");
        let assert_explained = |when: &str| {
            let causes = |reason| {
                with_reason(&node, reason).iter().map(|one| one["cause"].clone()).collect::<Vec<_>>()
            };
            assert_eq!(causes("fault"), [FAILURE], "{when}");
            assert_eq!(causes("recovered"), ["check proxy passes again"], "{when}");
        };
        assert_explained("after the recovery");

        assert_eq!(run_command(&node, &["upgrade"]).0, Some(0));
        assert_explained("after an upgrade");
        assert_eq!(with_reason(&node, "fault")[0]["earlier_run"], Value::Null);

        wait_for_file(&lab, &node, "passes again");
        node.kill();
        node.restart();
        assert_explained("after kill -9");
        assert_eq!(with_reason(&node, "stop").len(), 0);

        assert!(node.stop(LIMIT).success());
        node.restart();
        wait_for_state(&lab, &node, "master");
        assert_explained("after a restart");
        assert_eq!(with_reason(&node, "fault")[0]["earlier_run"], true);
        assert!(
            !run_command(&node, &["metrics"]).1.contains("reason=\"recovered\""),
            "earlier runs are not counted"
        );
    });
}

#[test]
fn a_damaged_history_file_is_logged_once_and_replaced() {
    fails_in_keepalived("a_damaged_history_file_is_logged_once_and_replaced", || {
        let (lab, directory) = (Lab::new(1), TempDir::new().unwrap());
        let node = lab.host(1).start(Program::Subject, &configuration(directory.path()));
        let file = wait_for_file(&lab, &node, "Master");
        assert!(node.stop(LIMIT).success());
        wait_for_file(&lab, &node, "Stop");
        fs::write(&file, b"\xff\0garbage").unwrap();
        node.restart();
        wait_for_state(&lab, &node, "master");
        wait_for_file(&lab, &node, "Master");
        node.assert_logged("history file", 1);
        assert_eq!(run_command(&node, &["status", "--check"]).0, Some(0));
    });
}
