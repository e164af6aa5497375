//! A service that inherits the standard error of a check or an agent can write to it, whatever happens to the daemon.

use std::fs;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::executable;

const LIMIT: Duration = Duration::from_secs(20);
const CHECK: &str =
    "vrrp_script app {\nscript \"SCRIPT start\"\ntimeout 60\ninterval 60\ninit_fail\nweight 1\n}\n";
const AGENT: &str =
    "vrrp_service app {\nagent SCRIPT\n}\nvrrp_takeover VI_1 {\nservices {\naddress\napp\n}\n}\n";

/// Starts a daemon whose check or agent starts a service once and then runs the command `then`. After `disrupt`, the
/// service writes far more than a pipe holds.
fn assert_service_can_write(blocks: &str, then: &str, disrupt: impl FnOnce(&Node)) {
    let (lab, directory) = (Lab::new(1), tempfile::tempdir().unwrap());
    let commands = format!(
        "case $1 in start) ;; stop) exit 0 ;; monitor) [ -e $0.runs ] && exit 0; exit 7 ;; *) exit 3 ;; esac
        [ -e $0.runs ] && exit 0
        setsid sh -c ': >$0.runs; until [ -e $0.go ]; do sleep 0.05; done
            head -c 3000000 /dev/zero >&2; echo $? >$0.status' $0 &
        until [ -e $0.runs ]; do :; done
        {then}"
    );
    let script = executable(directory.path(), "app", &commands);
    let tracking = if blocks == CHECK { "track_script {\napp\n}" } else { "" };
    let instance = Protocol::V3.configuration(1, HIGH, &[tracking]);
    let blocks = blocks.replace("SCRIPT", script.to_str().unwrap());
    let node =
        lab.host(1).start_copy(&format!("global_defs {{\nscript_user root\n}}\n{blocks}{instance}"), &[]);
    lab.wait(LIMIT, "the service runs", || script.with_extension("runs").exists());
    disrupt(&node);
    fs::write(script.with_extension("go"), "").unwrap();
    let status = || fs::read_to_string(script.with_extension("status")).unwrap_or_default();
    lab.wait(LIMIT, "the service has written everything", || !status().is_empty());
    assert_eq!(status(), "0\n");
    if node.exit_status().is_none() {
        stop(&node);
    }
    lab.wait(LIMIT, "no process is left", || node.host().namespace().processes().is_empty());
}

fn stop(node: &Node) {
    assert!(node.stop(LIMIT).success());
}

#[test]
fn the_service_of_an_agent_can_write_after_a_stop() {
    assert_service_can_write(AGENT, "", stop);
}

#[test]
fn the_service_of_a_running_agent_can_write_after_the_daemon_is_killed() {
    assert_service_can_write(AGENT, "wait", |node| {
        let worker = node.worker().unwrap();
        node.signal(Signal::SIGSTOP);
        kill(worker, Signal::SIGKILL).unwrap();
        node.signal(Signal::SIGKILL);
    });
}

#[test]
fn the_service_of_a_running_check_can_write_after_a_stop() {
    assert_service_can_write(CHECK, "wait", stop);
}

#[test]
fn the_service_of_a_check_can_write_after_an_immediate_crash_of_the_worker() {
    assert_service_can_write(CHECK, "kill -KILL $PPID", |_| {});
}
