//! The VRRP process locks its code in memory by default, and its heap only with `vrrp_no_swap`.

use std::fs;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::Protocol;

const PROTOCOL: Protocol = Protocol::V3;
const LIMIT: Duration = Duration::from_secs(20);

/// Whether the VRRP process has mappings whose first line in `smaps` contains `text`, and has locked them all.
fn has_locked(node: &Node, text: &str) -> bool {
    let Some(worker) = node.worker() else { return false };
    let smaps = fs::read_to_string(format!("/proc/{worker}/smaps")).unwrap_or_default();
    let is_header = |line: &&str| line.split(' ').next().is_some_and(|first| first.contains('-'));
    let headers = smaps.lines().filter(is_header);
    let flags = smaps.lines().filter(|line| line.starts_with("VmFlags:"));

    let mut selected = headers.zip(flags).filter(|(header, _)| header.contains(text)).peekable();
    selected.peek().is_some() && selected.all(|(_, flags)| flags.contains(" lo "))
}

/// Returns the size of the C library's code in the VRRP process, and how much of it is resident.
fn size_and_rss_of_libc(node: &Node) -> Vec<String> {
    let smaps = fs::read_to_string(format!("/proc/{}/smaps", node.worker().unwrap())).unwrap();
    let lines = smaps.lines().skip_while(|line| !line.contains("libc.so") || !line.contains("r-xp"));
    let values = lines.filter_map(|line| line.strip_prefix("Size:").or(line.strip_prefix("Rss:")));
    values.take(2).map(|value| value.trim().to_owned()).collect()
}

#[test]
fn the_code_stays_locked_through_a_reload_a_crash_and_an_upgrade() {
    let lab = Lab::new(1);
    let node = lab.host(1).start_copy(&PROTOCOL.configuration(1, 255, &[]), &[]);
    let binary = node.directory().join("vrrpd").display().to_string();
    let is_code_locked = || has_locked(&node, &binary) && has_locked(&node, "libc.so");
    wait_for_vip(&lab, &node, PROTOCOL);
    assert!(is_code_locked());
    let sizes = size_and_rss_of_libc(&node);
    assert_eq!(sizes[0], sizes[1], "code that has not run yet is resident too");
    assert!(!has_locked(&node, "[heap]") && !has_locked(&node, "[stack]"));

    assert_eq!(run_command(&node, &["reload"]).0, Some(0));
    assert!(is_code_locked());

    let first = node.worker();
    kill(first.unwrap(), Signal::SIGKILL).unwrap();
    lab.wait(LIMIT, "the next process has locked its code", || node.worker() != first && is_code_locked());

    let second = node.worker();
    lab.wait(LIMIT, "the upgrade succeeds", || run_command(&node, &["upgrade"]).0 == Some(0));
    assert!(node.worker() != second && is_code_locked());
}

#[test]
fn vrrp_no_swap_also_locks_the_heap() {
    let lab = Lab::new(1);
    let configuration = format!("global_defs {{\nvrrp_no_swap\n}}\n{}", PROTOCOL.configuration(1, 255, &[]));
    let node = lab.host(1).start(Program::Vrrpd, &configuration);
    wait_for_vip(&lab, &node, PROTOCOL);
    assert!(has_locked(&node, "[heap]") && has_locked(&node, "libc.so"));
}
