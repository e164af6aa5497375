//! System calls that a seccomp filter blocks, the `seccomp` keyword, and a kernel without seccomp.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use super::site::{LIMIT, VIP};
use super::views::LISTENER;
use crate::daemon::monitoring::metrics::get;
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::seccomp::{NO_SECCOMP, SYSTEM_SERVICE, lacking};

/// Imitates a new libc, whose `clock_gettime` needs a call that the filters lack.
const NEW_LIBC: &str = "
#include <sys/syscall.h>
#include <unistd.h>
int clock_gettime(int clock, void *time) {
    syscall(SYS_getsid, 0);
    return syscall(SYS_clock_gettime, clock, time);
}";

/// The processes with a filter that [`configuration`] starts, as the objects of problems.
const PROCESSES: [&str; 4] = ["bfd", "checker", "control", "etcd"];

/// Returns a configuration in which the instance `web` holds the VIP although the node is alone.
fn configuration(seccomp: &str) -> String {
    format!(
        "global_defs {{\nseccomp {seccomp}\nmetrics {LISTENER}\n}}\n\
         bfd_instance peer {{\nneighbor_ip 10.0.0.2\n}}\n\
         vrrp_script listener {{\nprobe tcp {LISTENER}\nweight 1\n}}\n\
         vrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\nadvert_int 0.2\nversion 3\n\
         track_script {{\nlistener\n}}\ntrack_bfd {{\npeer weight 1\n}}\nvirtual_ipaddress {{\n{VIP}\n}}\n}}\n\
         vrrp_instance db {{\ninterface eth0\nvirtual_router_id 52\nadvert_int 0.2\nversion 3\nnopreempt\n\
         virtual_ipaddress {{\n10.0.0.101/24\n}}\n}}\n\
         vrrp_takeover db {{\nlease {{\netcd http://127.0.0.1:2379\non_store_loss keep\n}}\n}}\n"
    )
}

/// Compiles [`NEW_LIBC`] and returns the environment variable that preloads it.
fn preload_new_libc(directory: &Path) -> String {
    fs::write(directory.join("new.c"), NEW_LIBC).unwrap();
    let arguments = ["-shared", "-fPIC", "-o", "new.so", "new.c"];
    assert!(Command::new("cc").args(arguments).current_dir(directory).status().unwrap().success());
    format!("LD_PRELOAD={}", directory.join("new.so").display())
}

/// Returns the sorted objects of the node's `syscall_blocked` problems, or `None` if it does not answer.
fn reported_processes(node: &Node) -> Option<Vec<String>> {
    let status: Value = serde_json::from_str(&run_command(node, &["status", "--json"]).1).ok()?;
    let problems = status["health"]["problems"].as_array()?.iter();
    let blocked = problems.filter(|problem| problem["code"] == "syscall_blocked");
    let mut names: Vec<_> =
        blocked.map(|problem| problem["object"]["name"].as_str().unwrap().to_owned()).collect();
    names.sort();
    Some(names)
}

/// Returns whether any process of the node has more filters than the main process, which inherits those of the test.
fn has_filtered_process(node: &Node) -> bool {
    let filters = |pid| {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        Some(status.lines().filter(|line| line.starts_with("Seccomp")).collect::<String>())
    };
    let inherited = filters(node.supervisor()).unwrap();
    node.host().namespace().processes().into_iter().filter_map(filters).any(|own| own != inherited)
}

#[test]
fn a_blocked_call_is_reported_for_each_process_until_a_reload_turns_the_filters_off() {
    let (lab, directory) = (Lab::new(1), TempDir::new().unwrap());
    let preload = preload_new_libc(directory.path());
    let node = lab.host(1).start_wrapped(&["env", &preload], Program::Subject, &configuration("on"));
    node.allow_blocked_calls();
    let wait_for_reports = |expected: &[&str]| {
        lab.wait(LIMIT, &format!("blocked calls are reported for {expected:?}"), || {
            reported_processes(&node).is_some_and(|names| names == expected)
        });
    };
    let reload = |seccomp| {
        node.write_configuration(&configuration(seccomp));
        assert_eq!(run_command(&node, &["reload"]).0, Some(0));
    };
    let log_line = format!("The seccomp filter blocked system call {} in the ", libc::SYS_getsid);

    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    wait_for_reports(&PROCESSES);
    node.assert_logged(&log_line, PROCESSES.len());
    let metrics = get(node.host().namespace(), LISTENER, "/metrics").1;
    assert!(metrics.contains("vrrpd_problem{code=\"syscall_blocked\""), "{metrics}");
    assert!(has_filtered_process(&node));

    reload("off");
    wait_for_reports(&[]);
    lab.wait(LIMIT, "no process has a filter", || !has_filtered_process(&node));

    reload("on");
    wait_for_reports(&PROCESSES);
    node.assert_logged(&log_line, 2 * PROCESSES.len());
    assert_eq!(node.count_log("seccomp filter blocked"), 2 * PROCESSES.len(), "another call was blocked");
    assert_eq!(node.count_log("ended unexpectedly"), 0);
    assert_eq!(node.host().count_removals(VIP), 0);
}

#[test]
fn a_kernel_without_seccomp_gives_one_warning_and_a_working_daemon() {
    let lab = Lab::new(1);
    let node = lab.host(1).start_wrapped(&lacking(NO_SECCOMP), Program::Subject, &configuration("on"));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    assert_eq!(run_command(&node, &["reload"]).0, Some(0));
    lab.wait(LIMIT, "the control process answers", || reported_processes(&node) == Some(Vec::new()));
    assert!(node.stop(LIMIT).success());
    node.wait_for_log("Stopped");
    node.assert_logged("Cannot install seccomp filters", 1);
    assert_eq!(node.count_log("ended unexpectedly"), 0);
}

#[test]
fn the_filters_are_installed_in_a_unit_that_forbids_the_seccomp_call() {
    let lab = Lab::new(1);
    let node = lab.host(1).start_wrapped(&lacking(SYSTEM_SERVICE), Program::Subject, &configuration("on"));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    lab.wait(LIMIT, "the control process answers", || reported_processes(&node) == Some(Vec::new()));
    assert!(has_filtered_process(&node));
    assert_eq!(node.count_log("Cannot install seccomp filters"), 0);
    assert_eq!(node.count_log("ended unexpectedly"), 0);
}
