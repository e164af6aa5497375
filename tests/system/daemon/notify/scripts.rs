//! Notify scripts: which ones run, with which arguments and in which order.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::executable;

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

#[test]
fn a_stop_terminates_the_script_of_an_earlier_state_but_not_its_children() {
    const LIMIT: Duration = Duration::from_secs(10);
    let directory = TempDir::new().unwrap();
    let exists = |name: &str| directory.path().join(name).exists();
    let script = "[ $3 = MASTER ] || exit 0\n\
                  trap 'touch $0.terminated; exit' TERM\n\
                  (until [ -e $0.terminated ]; do sleep 0.1; done; touch $0.survived) &\n\
                  touch $0.started; wait";
    let line = format!("notify {}", executable(directory.path(), "notify", script).display());
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &[&line]));
    lab.wait(LIMIT, "the MASTER script runs", || exists("notify.started"));
    node.stop(LIMIT);
    lab.wait(LIMIT, "the child outlives the MASTER script", || exists("notify.survived"));
}

#[test]
fn a_reload_that_replaces_the_vrrp_process_loses_no_notify_script() {
    const ADDED: usize = 8;
    const LIMIT: Duration = Duration::from_secs(15);
    let directory = TempDir::new().unwrap();
    let log = directory.path().join("log");
    let notify = executable(directory.path(), "hook", &format!("echo \"$@\" >> {}", log.display()));
    let mut text = Protocol::V3.configuration(1, HIGH, &[]);
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &text);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));

    // The running process has set `no_new_privs`, and has dropped the CAP_SYS_NICE that `max_auto_priority` needs.
    text.insert_str(0, "global_defs {\nmax_auto_priority 5\n}\n");
    for number in 101..101 + ADDED {
        text += &format!(
            "vrrp_instance added{number} {{\ninterface eth0\nvirtual_router_id {number}\nadvert_int 60\n\
             virtual_ipaddress {{\n10.0.0.{number}\n}}\nnotify {}\n}}\n",
            notify.display()
        );
    }
    node.write_configuration(&text);
    node.signal(Signal::SIGHUP);
    let count = || fs::read_to_string(&log).unwrap_or_default().matches(" BACKUP ").count();
    lab.wait(LIMIT, "every added instance has run its notify script", || count() == ADDED);
    if !Program::is_keepalived_under_test() {
        node.wait_for_log("Replacing the VRRP process");
    }
}
