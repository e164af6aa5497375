//! Tests that kill or hang the daemon's processes in every order. No VIP may stay assigned without a daemon.

use std::fs;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::harness::cli::{get, read_socket, run_command, spawn_command};
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::{Pair, SubjectIs};
use crate::harness::protocol::{HIGH, Protocol};

const VIP: &str = "10.0.0.100/24";
const LIMIT: Duration = Duration::from_secs(10);

fn worker(node: &Node) -> Pid {
    node.worker().expect("the vrrp pid file names a process")
}

fn is_alive(pid: Pid) -> bool {
    fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z "))
}

fn pair() -> Pair {
    Pair::settled(Protocol::V2, SubjectIs::Master)
}

/// Starts a node with priority 255 (the VRRP address owner), and waits until it holds the VIP.
fn owner(lab: &Lab, options: &[&str]) -> Node {
    let node = lab.host(1).start_with(Program::Subject, &Protocol::V2.configuration(1, 255, &[]), options);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    node
}

fn releases(pair: &Pair) -> usize {
    pair.validated_frames().of(1).filter(|advert| advert.priority == 0).count()
}

#[test]
fn a_stop_just_after_a_worker_crash_is_orderly() {
    fails_in_keepalived("a_stop_just_after_a_worker_crash_is_orderly", || {
        let pair = pair();
        kill(worker(&pair.master), Signal::SIGKILL).unwrap();
        assert!(pair.master.stop(LIMIT).success());
        assert!(!pair.master.has_address(VIP));
        pair.lab
            .wait(pair.skew() * 2, "node 2 takes over after the skew time", || pair.backup.has_address(VIP));
        assert_eq!(releases(&pair), 1);
    });
}

#[test]
fn a_daemon_whose_worker_hangs_can_be_stopped() {
    fails_in_keepalived("a_daemon_whose_worker_hangs_can_be_stopped", || {
        let lab = Lab::new(1);
        let node = owner(&lab, &[]);
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the daemon reloads", || node.count_log("Reload complete") == 1);
        kill(worker(&node), Signal::SIGSTOP).unwrap();
        // This configuration exceeds the socket buffer, so the supervisor has to queue it.
        let scripts: String =
            (0..4_000).map(|nth| format!("vrrp_script s{nth} {{\n script /bin/true\n}}\n")).collect();
        node.write_configuration(&format!("{scripts}{}", Protocol::V2.configuration(1, 255, &[])));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the second reload starts", || node.count_log("Reloading") == 2);
        assert!(node.stop(LIMIT).success());
        assert!(!node.has_address(VIP));
    });
}

#[test]
fn a_replacement_worker_completes_a_reload_and_the_reload_is_counted() {
    let [removed, added, on_vmac] = ["10.0.0.101/24", "10.0.0.102/24", "10.0.0.103/24"];
    let with = |vip| Protocol::V2.configuration(1, 255, &["virtual_ipaddress_excluded {", vip, "}"]);
    let second = format!(
        "vrrp_instance second {{\ninterface eth0\nuse_vmac\nvirtual_router_id 52\npriority 255\n\
         virtual_ipaddress {{\n{on_vmac}\n}}\n}}\n"
    );
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Vrrpd, &(with(removed) + &second));
    let held = || [VIP, removed, on_vmac, added].map(|vip| node.has_address(vip));
    let has_vmac = || node.host().ip_output("link show").contains("vrrp.52");
    let wait_for_metric = |value: u8| {
        let line = format!("\nvrrpd_config_last_reload_successful {value}\n");
        lab.wait(LIMIT, &line, || {
            get(&read_socket(&node), "/metrics").is_ok_and(|text| text.contains(&line))
        });
    };
    lab.wait(LIMIT, "the node holds the old VIPs", || held() == [true, true, true, false] && has_vmac());
    node.write_configuration("vrrp_instance broken {\n");
    assert_eq!(run_command(&node, &["reload"]).0, Some(1));
    wait_for_metric(0);

    let first = worker(&node);
    kill(first, Signal::SIGSTOP).unwrap();
    node.write_configuration(&with(added));
    let mut reload = spawn_command(&node, &["reload"]);
    // The supervisor extends the inventory as it sends the configuration to the VRRP process.
    let inventory = node.directory().join("vrrp.pid.inventory");
    lab.wait(LIMIT, "the reload is sent", || fs::read_to_string(&inventory).unwrap().contains("10.0.0.102"));
    kill(first, Signal::SIGKILL).unwrap();

    assert!(reload.wait().unwrap().success());
    lab.wait(LIMIT, "the node holds only the new VIPs", || held() == [true, false, false, true]);
    assert!(!has_vmac());
    assert_eq!(node.host().count_removals(VIP), 0, "the unchanged VIP was not removed");
    wait_for_metric(1);
}

#[test]
fn a_worker_that_hangs_is_replaced() {
    fails_in_keepalived("a_worker_that_hangs_is_replaced", || {
        let pair = pair();
        let hung = worker(&pair.master);
        kill(hung, Signal::SIGSTOP).unwrap();
        let started_at = Instant::now();
        let replaced = || pair.master.worker().is_some_and(|now| now != hung);
        pair.lab.wait(LIMIT, "another worker runs", replaced);
        assert!(
            started_at.elapsed() > Duration::from_secs(3),
            "a worker may be busy: {:?}",
            started_at.elapsed()
        );
        // The new worker starts as BACKUP, and then preempts node 2.
        let alone = || pair.master.has_address(VIP) && !pair.backup.has_address(VIP);
        pair.lab.wait(LIMIT, "node 1 holds the VIP alone", alone);
    });
}

#[test]
fn a_pause_of_all_processes_is_not_taken_for_a_hung_worker() {
    let lab = Lab::new(1);
    let node = owner(&lab, &[]);
    let (supervisor, first) = (node.supervisor(), worker(&node));
    for pid in [supervisor, first] {
        kill(pid, Signal::SIGSTOP).unwrap();
    }
    lab.assert_holds(Duration::from_secs(8), "both are stopped", || is_alive(first));
    kill(supervisor, Signal::SIGCONT).unwrap();
    lab.assert_holds(Duration::from_secs(1), "the supervisor, which runs first, leaves it alive", || {
        is_alive(first)
    });
    kill(first, Signal::SIGCONT).unwrap();
    lab.assert_holds(Duration::from_secs(6), "the same worker holds the VIP", || {
        worker(&node) == first && node.has_address(VIP)
    });
}

#[test]
fn a_worker_whose_supervisor_was_killed_shuts_down_cleanly() {
    let pair = pair();
    let worker = worker(&pair.master);
    pair.master.signal(Signal::SIGKILL);
    pair.lab.wait(LIMIT, "the worker ends", || !is_alive(worker));
    assert!(!pair.master.has_address(VIP));
    pair.lab.wait(pair.skew() * 2, "node 2 takes over after the skew time", || pair.backup.has_address(VIP));
    assert!(releases(&pair) >= 1);
}

#[test]
fn all_addresses_are_removed_before_a_restart_backoff() {
    fails_in_keepalived("all_addresses_are_removed_before_a_restart_backoff", || {
        let lab = Lab::new(1);
        let text = format!(
            "static_ipaddress {{\n 10.0.0.77/24 dev eth0\n}}\n{}",
            Protocol::V2.configuration(1, 255, &[])
        );
        let node = lab.host(1).start(Program::Subject, &text);
        let mut last = None;
        for _ in 0..6 {
            let before = last;
            lab.wait(LIMIT, "another worker holds the VIP", || {
                // The pid file is empty while it is being written.
                last = node.worker();
                last.is_some() && last != before && node.has_address(VIP)
            });
            kill(last.unwrap(), Signal::SIGKILL).unwrap();
        }
        lab.wait(LIMIT, "a pause begins", || node.count_log("keeps crashing; restarting it in 1 s") == 1);
        lab.wait(Duration::from_millis(500), "nothing is left", || {
            !node.has_address(VIP) && !node.has_address("10.0.0.77/24") && node.worker().is_none()
        });
        lab.wait(LIMIT, "the node holds the VIP again", || {
            node.has_address(VIP) && node.has_address("10.0.0.77/24")
        });
        assert!(node.stop(LIMIT).success());
        assert!(!node.has_address(VIP));
    });
}

#[test]
fn without_respawn_a_worker_crash_causes_cleanup_and_an_error_status() {
    fails_in_keepalived("without_respawn_a_worker_crash_causes_cleanup_and_an_error_status", || {
        let lab = Lab::new(1);
        let node = owner(&lab, &["-R"]);
        kill(worker(&node), Signal::SIGKILL).unwrap();
        lab.wait(LIMIT, "the daemon ends", || node.exit_status().is_some());
        assert_eq!(node.exit_status().unwrap().code(), Some(1));
        assert!(!node.has_address(VIP));
    });
}

#[test]
fn a_daemon_that_was_down_for_too_long_restarts_as_backup() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &Protocol::V2.configuration(1, HIGH, &[]));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    node.kill();
    lab.assert_holds(Duration::from_secs(2), "the address is left", || node.has_address(VIP));
    node.restart();
    lab.wait(LIMIT, "the address is taken away", || !node.has_address(VIP));
    lab.wait(LIMIT, "the node holds the VIP again", || node.has_address(VIP));
    assert_eq!(node.count_log("Resuming MASTER STATE"), 0);
}

#[test]
fn entries_deconfigured_while_no_daemon_ran_are_removed() {
    fails_in_keepalived("entries_deconfigured_while_no_daemon_ran_are_removed", || {
        let lab = Lab::new(1);
        let other = Protocol::V2
            .configuration(1, 255, &[])
            .replace("VI_1", "VI_2")
            .replace("router_id 51", "router_id 52");
        let other = other.replace("10.0.0.100", "10.0.0.101");
        let one = Protocol::V2.configuration(1, 255, &[]);
        let node = lab.host(1).start(Program::Subject, &format!("{one}\n{other}"));
        lab.wait(LIMIT, "the node holds the VIP", || {
            node.has_address(VIP) && node.has_address("10.0.0.101/24")
        });
        node.kill();
        node.write_configuration(&one);
        node.restart();
        lab.wait(LIMIT, "the other address goes", || !node.has_address("10.0.0.101/24"));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
        assert_eq!(node.host().count_removals(VIP), 0, "the remaining VIP was not removed");
    });
}

#[test]
fn truncated_state_files_are_rejected() {
    fails_in_keepalived("truncated_state_files_are_rejected", || {
        let lab = Lab::new(1);
        let node = owner(&lab, &[]);
        node.kill();
        for what in ["state", "inventory"] {
            let path = node.directory().join(format!("vrrp.pid.{what}"));
            let text = fs::read(&path).unwrap();
            fs::write(&path, &text[..text.len() / 2]).unwrap();
        }
        node.restart();
        lab.wait(LIMIT, "the node restarts as BACKUP and regains the VIP", || {
            node.host().count_removals(VIP) == 1 && node.has_address(VIP)
        });
        assert_eq!(node.count_log("Resuming MASTER STATE"), 0);
        assert!(node.stop(LIMIT).success());
        let left = fs::read_dir(node.directory()).unwrap().map(|entry| entry.unwrap().file_name());
        assert_eq!(left.collect::<Vec<_>>(), ["daemon.conf"]);
    });
}

mod exclusive {
    use super::*;

    /// Tests that a killed master that is restarted at once resumes as MASTER. That is allowed only within two advert
    /// intervals of its last advert, so the restart may have as little as one second.
    #[test]
    fn a_killed_daemon_that_restarts_immediately_resumes_as_master() {
        fails_in_keepalived("a_killed_daemon_that_restarts_immediately_resumes_as_master", || {
            let pair = pair();
            pair.master.kill();
            pair.master.restart();
            pair.lab.wait(LIMIT, "the node resumes", || pair.master.count_log("Resuming MASTER STATE") == 1);
            let holds_vip =
                || pair.master.has_address(VIP) && pair.backup.count_log("Entering MASTER STATE") == 0;
            pair.lab.assert_holds(pair.master_down(), "node 1 has the address, node 2 is BACKUP", holds_vip);
            assert_eq!(pair.master.host().count_removals(VIP), 0, "the address was never away");
            assert_eq!(pair.validated_frames().of(2).count(), 0);
        });
    }
}
