//! `vrrpd --clean-up` completes the shutdown of a killed daemon.

use std::process::Command;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::script::executable;

/// Runs `vrrpd --clean-up` with this configuration, and returns its exit status.
fn clean_up(node: &Node, configuration: &str) -> Option<i32> {
    node.write_configuration(configuration);
    let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
    command.args(["--clean-up", "-l", "-G"]).env("STATE_DIRECTORY", node.host().state_directory());
    for (option, file) in
        [("-f", "daemon.conf"), ("-p", "parent.pid"), ("-r", "vrrp.pid"), ("-c", "checkers.pid")]
    {
        command.arg(option).arg(node.directory().join(file));
    }
    node.host().namespace().inside(|| command.status()).unwrap().code()
}

#[test]
fn a_cleanup_with_a_broken_configuration_removes_the_vip_and_can_be_repeated() {
    let lab = Lab::new(1);
    let stopped = lab.host(1).state_directory().join("stopped");
    let text =
        Protocol::V3.configuration(1, HIGH, &[&format!("notify_stop \"touch {}\"", stopped.display())]);
    let node = lab.host(1).start(Program::Vrrpd, &text);
    wait_for_vip(&lab, &node, Protocol::V3);
    node.kill();
    assert_eq!(clean_up(&node, &format!("{text}vrrp_instance broken {{\n")), Some(2));
    assert!(!node.has_address(Protocol::V3.vip()));
    assert_eq!(clean_up(&node, &text), Some(0));
    assert!(stopped.exists());
}

#[test]
fn a_cleanup_does_not_repeat_the_shutdown_of_a_worker_whose_supervisor_was_killed() {
    let (lab, directory) = (Lab::new(1), tempfile::tempdir().unwrap());
    let log = directory.path().join("log");
    let script = executable(directory.path(), "stop", &format!("echo stop >> {}", log.display()));
    let text = Protocol::V3.configuration(1, HIGH, &[&format!("notify_stop {}", script.display())]);
    let node = lab.host(1).start(Program::Vrrpd, &text);
    wait_for_vip(&lab, &node, Protocol::V3);
    let worker = node.worker().unwrap();
    node.signal(Signal::SIGKILL);
    lab.wait(Duration::from_secs(10), "the VRRP process exits", || {
        !node.host().namespace().processes().contains(&worker)
    });
    let state_file = node.directory().join("vrrp.pid.state");
    assert!(state_file.exists());
    assert_eq!(clean_up(&node, &text), Some(0));
    assert!(!state_file.exists() && !node.has_address(Protocol::V3.vip()));
    assert_eq!(std::fs::read_to_string(log).unwrap(), "stop\n");
}

#[test]
fn with_ah_the_backup_accepts_the_priority_0_of_a_cleanup() {
    let lab = Lab::new(2);
    let text = Protocol::V2Ah.configuration(1, HIGH, &[]);
    let master = lab.host(1).start(Program::Vrrpd, &text);
    wait_for_vip(&lab, &master, Protocol::V2Ah);
    // A new VRRP process skips sequence numbers, which puts them ahead of the clock.
    kill(master.worker().unwrap(), Signal::SIGKILL).unwrap();
    let backup = lab.host(2).start(Program::Vrrpd, &Protocol::V2Ah.configuration(2, LOW, &[]));
    assert_eq!(run_command(&master, &["wait", "VI_1", "master"]).0, Some(0));
    assert_eq!(run_command(&backup, &["wait", "VI_1", "held"]).0, Some(0));
    lab.assert_holds(Duration::from_secs(2), "the backup follows", || {
        !backup.has_address(Protocol::V2Ah.vip())
    });

    master.kill();
    assert_eq!(clean_up(&master, &text), Some(0));
    wait_for_vip(&lab, &backup, Protocol::V2Ah);
    backup.wait_for_log("Backup received priority 0 advertisement");
}
