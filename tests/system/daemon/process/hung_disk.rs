//! Adverts and takeovers continue while accesses to files hang.

use std::fs;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::pair::{Pair, wait_for_vip};
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::strace::Strace;

const PROTOCOL: Protocol = Protocol::V3;
/// Shorter than the 5 s after which the supervisor replaces a hung VRRP process.
const LIMIT: Duration = Duration::from_secs(4);

/// Starts a pair whose master has the top-level `blocks` and the instance `lines`.
fn start_pair(blocks: &str, lines: &[&str]) -> Pair {
    let master = format!("{blocks}\n{}", PROTOCOL.configuration(1, HIGH, lines));
    Pair::settled_between(PROTOCOL, [Program::Vrrpd; 2], [master, PROTOCOL.configuration(2, LOW, &[])])
}

fn assert_adverts_continue(pair: &Pair) {
    let is_backup = || pair.backup.count_log("Entering MASTER STATE") == 0;
    pair.lab.assert_holds(pair.master_down() * 3 / 2, "node 2 stays BACKUP", is_backup);
}

#[test]
fn a_tracked_file_on_a_hung_disk_keeps_its_value_and_delays_no_other() {
    let directories = [TempDir::new().unwrap(), TempDir::new().unwrap()];
    let [hung, healthy] = directories.each_ref().map(|directory| directory.path().join("flag"));
    let block = |name, path: &Path| format!("track_file {name} {{\nfile {}\nweight 0\n}}\n", path.display());
    let blocks = block("hung", &hung) + &block("healthy", &healthy);
    let pair = start_pair(&blocks, &["track_file {\nhung\nhealthy\n}"]);
    let holds_vip = || pair.master.has_address(PROTOCOL.vip());

    let disk = Strace::hang_on(&pair.master, &[&hung, directories[0].path()], &pair.lab.notifier);
    fs::write(&hung, "1").unwrap();
    assert_adverts_continue(&pair);

    fs::write(&healthy, "1").unwrap();
    pair.lab.wait(LIMIT, "the other file causes FAULT", || !holds_vip());
    fs::write(&healthy, "0").unwrap();
    pair.lab.wait(LIMIT, "node 1 is MASTER again", holds_vip);

    disk.detach();
    pair.lab.wait(LIMIT, "the first file causes FAULT", || !holds_vip());
}

#[test]
fn a_reload_that_waits_for_a_notify_fifo_delays_no_advert() {
    let directory = TempDir::new().unwrap();
    let fifo = directory.path().join("fifo");
    let pair = start_pair(&format!("global_defs {{\nvrrp_notify_fifo {}\n}}", fifo.display()), &[]);

    let disk = Strace::hang_on(&pair.master, &[&fifo], &pair.lab.notifier);
    pair.master.signal(Signal::SIGHUP);
    assert_adverts_continue(&pair);

    disk.detach();
    pair.master.wait_for_log("Reload complete");
}

#[test]
fn neither_standard_error_nor_the_time_zone_on_a_hung_disk_delays_a_takeover() {
    let (lab, directory) = (Lab::new(1), TempDir::new().unwrap());
    let log = directory.path().join("log");
    let redirect = format!(r#"unset TZ; exec "$0" "$@" 2>>{}"#, log.display());
    let configuration = PROTOCOL.configuration(1, HIGH, &[]);
    let node = lab.host(1).start_wrapped(&["sh", "-c", &redirect], Program::Vrrpd, &configuration);
    wait_for_vip(&lab, &node, PROTOCOL);
    let worker = node.worker();

    let disk = Strace::hang_on(&node, &[&log, Path::new("/etc/localtime")], &lab.notifier);
    node.host().unplug();
    lab.wait(LIMIT, "the node has released the VIP", || !node.has_address(PROTOCOL.vip()));
    node.host().plug();
    lab.wait(LIMIT, "the node has taken over", || node.has_address(PROTOCOL.vip()));
    // The last log lines follow the VIP.
    node.host().unplug();
    lab.wait(LIMIT, "the node has released the VIP again", || !node.has_address(PROTOCOL.vip()));
    assert_eq!(node.worker(), worker);

    disk.detach();
    let faults = || fs::read_to_string(&log).unwrap().matches("Entering FAULT STATE").count();
    lab.wait(LIMIT, "the delayed lines are written", || faults() == 2);
}
