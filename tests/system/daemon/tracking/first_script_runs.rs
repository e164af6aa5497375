//! Tests of track scripts that have never succeeded: vrrpd logs why they fail, and does not enter FAULT for a script
//! that keepalived would ignore.

use std::fs;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::executable;

const VIP: &str = "10.0.0.100/24";
/// Time limit for one script run (every second) and the election that follows.
const LIMIT: Duration = Duration::from_secs(8);

/// Returns the configuration of one node that tracks `command`, with extra `vrrp_script` lines.
fn configuration(command: &str, lines: &str) -> String {
    let check = format!("vrrp_script check {{\n    script \"{command}\"\n    {lines}\n}}\n");
    let instance = Protocol::V3.configuration(1, HIGH, &["track_script {", "check", "}"]);
    instance.replacen("vrrp_instance", &format!("{check}vrrp_instance"), 1)
}

fn wait_for_vip(lab: &Lab, node: &Node, why: &str) {
    lab.wait(LIMIT, why, || node.has_address(VIP));
}

fn wait_for_release(lab: &Lab, node: &Node, why: &str) {
    lab.wait(LIMIT, why, || !node.has_address(VIP));
}

/// Creates a temporary directory that every script user can read.
fn public_directory() -> TempDir {
    let directory = TempDir::new().unwrap();
    fs::set_permissions(directory.path(), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    directory
}

#[test]
fn a_check_that_keepalived_ignores_takes_effect_after_its_first_success() {
    fails_in_keepalived("a_check_that_keepalived_ignores_takes_effect_after_its_first_success", || {
        let directory = public_directory();
        let file = directory.path().join("works");
        let text = configuration(&format!("test -e {}", file.display()), "user daemon");
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &text);
        lab.wait(LIMIT, "the script fails", || node.count_log("is ignored until it first succeeds") == 1);
        wait_for_vip(&lab, &node, "it serves all the same");
        node.wait_for_log("`check` takes effect only after its first success");

        fs::write(&file, "").unwrap();
        lab.wait(LIMIT, "the script succeeds", || node.count_log("VRRP_Script(check) succeeded") == 1);
        fs::remove_file(&file).unwrap();
        wait_for_release(&lab, &node, "now it counts");

        node.write_configuration(&text.replace("user daemon", "user daemon\n    fall 2"));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the reload", || node.count_log("Reload complete") == 1);
        let worker = node.worker().unwrap();
        kill(worker, Signal::SIGKILL).unwrap();
        lab.wait(LIMIT, "another worker", || node.worker().is_some_and(|now| now != worker));
        let failed = node.count_log("VRRP_Script(check) failed");
        lab.wait(LIMIT, "the script also fails in the new worker", || {
            node.count_log("VRRP_Script(check) failed") > failed
        });
        lab.assert_holds(
            Protocol::V3.interval() * 5,
            "a script that has succeeded once stays in effect",
            || !node.has_address(VIP),
        );
    });
}

#[test]
fn a_check_that_its_user_may_not_run_causes_no_fault() {
    let directory = public_directory();
    let script = executable(directory.path(), "check", "exit 0");
    fs::set_permissions(&script, std::os::unix::fs::PermissionsExt::from_mode(0o700)).unwrap();
    let lab = Lab::new(1);
    let text = configuration(&script.display().to_string(), "user daemon");
    let node = lab.host(1).start(Program::Subject, &text);
    wait_for_vip(&lab, &node, "as with keepalived, which leaves it out");
}

#[test]
fn a_check_that_fails_from_the_start_is_logged_with_its_stderr() {
    fails_in_keepalived("a_check_that_fails_from_the_start_is_logged_with_its_stderr", || {
        let directory = public_directory();
        let script = executable(directory.path(), "check", "echo no such process >&2\necho more >&2\nexit 3");
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration(&script.display().to_string(), ""));
        lab.wait(LIMIT, "why", || node.count_log("exited with status 3; stderr: no such process") == 1);
        lab.wait(LIMIT, "FAULT", || node.count_log("Entering FAULT STATE") == 1);
        lab.assert_holds(Duration::from_millis(1500), "once", || node.count_log("no such process") == 1);
        assert!(Path::new(&script).exists());
    });
}
