//! Command-line options whose effect is visible in the kernel or in files.

use std::fs;
use std::time::Duration;

use tempfile::TempDir;

use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, Protocol};

const LIMIT: Duration = Duration::from_secs(8);

#[test]
fn dont_release_vrrp_leaves_the_vip_in_place() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let lines = ["use_vmac vm51", "virtual_routes {\n        10.9.0.0/16 dev eth0\n    }"];
    let text = Protocol::V2.configuration(1, 255, &lines);
    let node = host.start_with(Program::Subject, &text, &["-V"]);
    let route = || host.ip_output("route").contains("10.9.0.0/16");
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24") && route());
    assert!(node.stop(LIMIT).success());
    assert!(host.has_address("10.0.0.100/24") && route() && host.ip_output("link").contains("vm51"));
    // The next daemon recognizes the VMAC, the VIP and the route as its own.
    let next = host.start(Program::Subject, &text);
    lab.wait(LIMIT, "the node holds the VIP again", || {
        next.count_log("Entering MASTER STATE") == 1 && next.has_address("10.0.0.100/24")
    });
    assert!(next.stop(LIMIT).success());
    assert!(!host.has_address("10.0.0.100/24") && !route() && !host.ip_output("link").contains("vm51"));
}

#[test]
fn a_checker_only_daemon_holds_no_vip() {
    let lab = Lab::new(1);
    let text = Protocol::V2.configuration(1, 255, &[]);
    let node = lab.host(1).start_with(Program::Subject, &text, &["-C"]);
    lab.assert_holds(Duration::from_secs(3), "the node runs and holds nothing", || {
        node.exit_status().is_none() && !node.has_address("10.0.0.100/24")
    });
    assert!(
        Program::is_keepalived_under_test() || node.count_log("has no vrrp_instance") == 1,
        "{}",
        node.log()
    );
    assert!(node.stop(LIMIT).success());
}

/// Tests `--log-file`. Skipped for keepalived, which supports log files only in special builds.
#[test]
fn both_processes_log_to_files() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let (lab, directory) = (Lab::new(1), TempDir::with_prefix("vrrpd-lab-").unwrap());
    let file = directory.path().join("vrrpd.log");
    let options = [format!("--log-file={}", file.display()), "--flush-log-file".to_owned()];
    let text = Protocol::V2.configuration(1, HIGH, &[]);
    let node = lab.host(1).start_with(Program::Subject, &text, &[&options[0], &options[1]]);
    let is_logged = |name: &str, words: &str| {
        fs::read_to_string(directory.path().join(name)).is_ok_and(|text| text.contains(words))
    };
    lab.wait(LIMIT, "the line of the worker", || is_logged("vrrpd_vrrp.log", "(VI_1) Entering BACKUP STATE"));
    assert!(is_logged("vrrpd.log", "Starting vrrpd"));
    drop(node);
}
