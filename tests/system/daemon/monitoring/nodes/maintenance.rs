//! `maintenance` around a reboot: what the other nodes know before it, and what `off` waits for after it.

use std::time::Duration;

use super::client_probes::wait_for_status;
use super::pair::{
    FAST_PROBE, OFF, ON, Pair, SERVED_BY_LB2, assert_reply, assert_result, assert_run, assert_verification,
    fast_configuration, instance,
};
use super::server::{HEALTHY, UNHEALTHY};
use super::site::{LIMIT, Site, VIP};
use crate::daemon::commands::control_process::control_processes;
use crate::harness::cli::{RunningCommand, run_command};
use crate::harness::cluster::{ETCD_NODES, EtcdCluster, lease};

const CHECK: &str = "vrrp_script haproxy {";

/// Restarts lb1 in maintenance with a failing check, and repairs the check while `maintenance off` waits. Returns the
/// result of that command.
fn return_with_a_late_check(pair: &Pair, before_command: impl FnOnce()) -> (Option<i32>, String) {
    let node = &pair.nodes[0];
    node.stop(LIMIT);
    pair.site.set_check(1, false);
    node.restart();
    node.wait_for_log("Entering FAULT STATE");
    before_command();

    // With `--json`, the command requests no status, which would start a control process.
    let mut command = RunningCommand::start(node, &[OFF, &["--json"]].concat());
    pair.site.lab.assert_holds(Duration::from_secs(2), "the command waits", || command.is_running());
    pair.site.set_check(1, true);
    command.finish()
}

#[test]
fn off_waits_for_a_check_and_then_verifies_the_takeover() {
    let pair = Pair::start_fast(FAST_PROBE);
    pair.serve_both(None);
    assert_run(&pair.nodes[0], ON, 0, &[SERVED_BY_LB2]);

    assert_reply(return_with_a_late_check(&pair, || {}), "verified");
    assert!(pair.nodes[0].has_address(VIP));
}

#[test]
fn off_waits_for_a_check_without_nodes_and_without_a_control_process() {
    let pair = Pair::start_with(|site, number| {
        fast_configuration(site, number, "").replace("@vrrpd nodes", "#").replace("@vrrpd metrics", "#")
    });
    let node = &pair.nodes[0];
    assert_verification(node, ON, "unverified");

    let earlier = control_processes(node);
    let result = return_with_a_late_check(&pair, || assert_eq!(control_processes(node), earlier));
    assert_result(result, Some(0), &[]);
    pair.wait_for_holder(1);
}

#[test]
fn off_fails_if_a_check_keeps_failing_unless_it_selects_a_role() {
    let site = Site::new(4);
    let _master = site.start(1, &fast_configuration(&site, 1, ""));
    let [faulty, degraded, replica] =
        [(2, ""), (3, "weight -5"), (4, "selects_role")].map(|(number, option)| {
            let configuration =
                fast_configuration(&site, number, "").replace(CHECK, &format!("{CHECK}\n{option}"));
            let node = site.start(number, &configuration);
            assert_run(&node, ON, 0, &[]);
            site.set_check(number, false);
            node.wait_for_log("VRRP_Script(haproxy) failed");
            node
        });

    let commands = [&faulty, &degraded].map(|node| RunningCommand::start(node, OFF));
    assert_run(&replica, OFF, 0, &[]);
    assert!(instance(&replica)["maintenance"].is_null());

    for (node, command) in [&faulty, &degraded].into_iter().zip(commands) {
        assert_result(command.finish(), Some(1), &["haproxy", "stays in maintenance", "--force"]);
        assert!(instance(node)["maintenance"].is_object());
        assert_run(node, &[OFF, &["--force"]].concat(), 0, &[]);
        assert!(instance(node)["maintenance"].is_null());
    }
}

#[test]
fn off_waits_for_an_observer_that_is_in_fault_and_hears_no_master() {
    let pair = Pair::start_fast(FAST_PROBE);
    let servers = pair.serve_both(None);
    let node = &pair.nodes[0];

    for (response, verification) in [(HEALTHY, "verified"), (UNHEALTHY, "failed")] {
        pair.site.lab.wait(LIMIT, "lb2 is a standby", || run_command(node, &["nodes"]).0 == Some(0));
        assert_verification(node, ON, "verified");
        servers[0].respond_with(response);
        pair.site.set_check(2, false);
        wait_for_status(&pair.site, node, "web is on no node");

        assert_verification(node, OFF, verification);
        assert!(node.has_address(VIP));
        pair.site.set_check(2, true);
    }
}

#[test]
fn off_waits_for_an_observer_that_has_just_given_up_the_lease() {
    let site = Site::with_other_hosts(2, ETCD_NODES.len());
    let _etcd = EtcdCluster::start(&site.lab);
    EtcdCluster::wait_for_members(&site.lab);
    let takeover = format!("vrrp_takeover web {{\n{}}}\n", lease("release"));
    let nodes =
        [1, 2].map(|number| site.start(number, &(fast_configuration(&site, number, FAST_PROBE) + &takeover)));
    let pair = Pair { site, nodes };
    pair.serve_both(None);
    let node = &pair.nodes[0];

    assert_verification(node, ON, "verified");
    assert_verification(node, OFF, "verified");
}

#[test]
fn the_master_knows_of_a_maintenance_when_the_command_returns() {
    let pair = Pair::start_fast("");
    wait_for_status(&pair.site, &pair.nodes[0], "lb2 as standby");

    assert_run(&pair.nodes[1], ON, 0, &[]);
    pair.nodes[1].kill();
    assert_run(&pair.nodes[0], &["nodes"], 1, &["maintenance"]);
}
