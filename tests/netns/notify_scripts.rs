//! Notify scripts: which ones run, with which arguments and in which order.

use std::fs;
use std::time::Duration;

use tempfile::TempDir;

use crate::known_differences::fails_in_keepalived;
use crate::lab::Lab;
use crate::node::Program;
use crate::protocol::{HIGH, Protocol};
use crate::script::executable;

#[test]
fn notify_scripts_run_in_order_with_the_arguments_of_keepalived() {
    let directory = TempDir::new().unwrap();
    let log = directory.path().join("log");
    let notify = executable(directory.path(), "hook", &format!("echo \"$@\" >> {}", log.display()));
    let mut lines: Vec<String> = ["master", "backup", "fault", "stop"]
        .map(|state| format!("notify_{state} \"{} {state} one\"", notify.display()))
        .into();
    lines.push(format!("notify \"{} any\"", notify.display()));
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let output = || fs::read_to_string(&log).unwrap_or_default();
    let count = |state: &str| output().matches(&format!("any INSTANCE VI_1 {state} ")).count();

    let lab = Lab::new(1);
    let limit = Protocol::V3.master_down(HIGH) + Duration::from_secs(3);
    let node = lab.host(1).start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &lines));
    lab.wait(limit, "the notify script of MASTER ran", || count("MASTER") == 1);
    node.host().unplug();
    lab.wait(limit, "the notify script of FAULT ran", || count("FAULT") == 1);
    node.host().plug();
    lab.wait(limit, "the notify script of MASTER ran again", || count("MASTER") == 2);
    node.stop(Duration::from_secs(8));
    lab.wait(limit, "the notify scripts of STOP ran", || count("STOP") == 1 && output().contains("stop one"));

    let output = output();
    let (any, named): (Vec<&str>, Vec<&str>) = output.lines().partition(|line| line.starts_with("any"));
    let states = ["BACKUP", "MASTER", "FAULT", "BACKUP", "MASTER", "STOP"];
    assert_eq!(any, states.map(|state| format!("any INSTANCE VI_1 {state} {HIGH}")));
    assert_eq!(named, states.map(|state| format!("{} one", state.to_lowercase())));
}

#[test]
fn a_stop_waits_for_its_notify_script() {
    fails_in_keepalived("a_stop_waits_for_its_notify_script", || {
        let directory = TempDir::new().unwrap();
        let done = directory.path().join("done");
        let notify = executable(directory.path(), "hook", &format!("sleep 2; touch {}", done.display()));
        let line = format!("notify_stop {}", notify.display());
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &[&line]));
        lab.wait(Duration::from_secs(5), "the process runs", || node.count_log("Entering BACKUP STATE") == 1);
        node.stop(Duration::from_secs(8));
        assert!(done.exists(), "the daemon exited before its notify script");
    });
}
