//! The `global_defs` options for reloads: scheduling, validation, and the files that a reload writes.

use std::fs;
use std::path::Path;
use std::time::Duration;

use chrono::{Local, TimeDelta};
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};
use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::Protocol;

const LIMIT: Duration = Duration::from_secs(8);
const ADDED: &str = "10.0.0.101/24";

/// Returns the configuration of an address owner with these `global_defs` lines.
fn configuration(global: &str) -> String {
    format!("global_defs {{\n{global}\n}}\n{}", Protocol::V2.configuration(1, 255, &[]))
}

fn with_another_address(configuration: &str) -> String {
    configuration.replace("10.0.0.100/24", &format!("10.0.0.100/24\n        {ADDED}"))
}

fn start_master(lab: &Lab, configuration: &str) -> Node {
    let node = lab.host(1).start(Program::Subject, configuration);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    node
}

/// Returns the sorted file names in a directory.
fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut names: Vec<String> =
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

#[test]
fn reload_check_config_rejects_any_warning_and_writes_a_report() {
    let (lab, directory) = (Lab::new(1), TempDir::with_prefix("vrrpd-lab-").unwrap());
    let report = directory.path().join("report");
    let good = configuration(&format!("reload_check_config {}", report.display()));
    let node = start_master(&lab, &good);
    node.write_configuration(
        &with_another_address(&good).replace("priority 255", "priority 255\n    bogus 1"),
    );
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "the refusal", || node.count_log("New config failed validation, see ") == 1);
    assert!(fs::read_to_string(&report).unwrap().contains("Unknown keyword 'bogus'"));
    assert!(!node.has_address(ADDED), "a part of it was applied");

    node.write_configuration(&with_another_address(&good));
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "the address that the good file adds", || node.has_address(ADDED));
}

#[test]
fn reload_time_file_schedules_a_reload() {
    let (lab, directory) = (Lab::new(1), TempDir::with_prefix("vrrpd-lab-").unwrap());
    let file = directory.path().join("time");
    let good = configuration(&format!("reload_time_file {}", file.display()));
    let node = start_master(&lab, &good);
    node.write_configuration(&with_another_address(&good));
    let soon = Local::now() + TimeDelta::seconds(3);
    fs::write(&file, soon.format("%H:%M:%S\n").to_string()).unwrap();
    lab.wait(LIMIT, "the reload", || node.has_address(ADDED));
    assert!(Local::now() >= soon - TimeDelta::seconds(1), "too early");
    lab.wait(LIMIT, "the file is gone", || !file.exists());
    node.assert_logged("Scheduling reload for ", 1);
}

#[test]
fn every_configuration_is_saved_in_config_save_dir() {
    let (lab, directory) = (Lab::new(1), TempDir::with_prefix("vrrpd-lab-").unwrap());
    let copies = directory.path().join("copies");
    let text = configuration(&format!("config_save_dir {}", copies.display()));
    let node = start_master(&lab, &text.replace("priority 255", "priority 255 # highest"));
    let kept = |number: u32| format!("keepalived.conf.{}.{number}", node.supervisor());
    let first = fs::read_to_string(copies.join(kept(0))).unwrap();
    let lines: Vec<&str> = first.lines().map(str::trim).collect();
    assert!(lines.contains(&"priority 255"), "without comments: {first}");
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "a copy of what was read again", || names(&copies).contains(&kept(1)));
}

#[test]
fn the_reload_file_exists_during_a_reload() {
    fails_in_keepalived("the_reload_file_exists_during_a_reload", || {
        let (lab, directory) = (Lab::new(1), TempDir::with_prefix("vrrpd-lab-").unwrap());
        let marker = directory.path().join("reloading");
        let node = start_master(&lab, &configuration(&format!("reload_file {}", marker.display())));
        let watch = Inotify::init(InitFlags::IN_NONBLOCK).unwrap();
        watch.add_watch(directory.path(), AddWatchFlags::IN_CREATE | AddWatchFlags::IN_DELETE).unwrap();
        node.signal(Signal::SIGHUP);
        let mut seen = Vec::new();
        lab.wait(LIMIT, "the file is created and removed", || {
            seen.extend(watch.read_events().unwrap_or_default().into_iter().map(|event| event.mask));
            seen == [AddWatchFlags::IN_CREATE, AddWatchFlags::IN_DELETE]
        });
        assert!(!marker.exists());
    });
}
