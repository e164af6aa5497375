//! Connections in the planned moves, stops and upgrades of a healthy pair.

use std::process::Command;
use std::thread;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use super::super::connections::{Connection, LIMIT, command};
use super::pair::{KEYWORD, Pair, SECOND_MAC, assert_refused, nft};
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::protocol::Protocol;

pub(super) fn move_there_and_back(protocol: Protocol, lines: &[&str]) {
    let pair = Pair::start(protocol, lines);
    let mut of_first = pair.connect(0);
    pair.switch_over();
    of_first.assert_works();
    let mut of_second = pair.connect(1);
    of_second.assert_works();
    if !lines.contains(&"use_vmac") {
        assert_eq!(pair.lab.resolve_mac(pair.vip()).as_deref(), Some(SECOND_MAC));
    }

    command(&pair.nodes[1], &["switchover", "VI_1"]);
    pair.wait_for_master(0);
    of_first.assert_works();
    of_second.assert_works();
    pair.connect(0).assert_works();

    drop(of_second);
    pair.wait_until_restored(1);
    pair.wait_until_restored(0);
    of_first.assert_works();
}

#[test]
fn ipv4_connections_survive_a_move_there_and_back() {
    move_there_and_back(Protocol::V3, &[KEYWORD]);
    move_there_and_back(Protocol::V3Unicast, &[KEYWORD, "nopreempt", "@vrrpd reset_connections"]);
    move_there_and_back(Protocol::V3, &[KEYWORD, "use_vmac", "nopreempt", "@vrrpd fast_handover"]);
}

#[test]
fn ipv6_connections_survive_a_move_there_and_back() {
    move_there_and_back(Protocol::V3Ipv6, &[KEYWORD]);
    move_there_and_back(Protocol::V3Ipv6, &[KEYWORD, "use_vmac"]);
}

#[test]
fn an_excluded_vip_of_the_other_family_is_drained_too() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD, "virtual_ipaddress_excluded {\n2001:db8::100/64\n}"]);
    let mut connection = Connection::open(&pair.lab, &pair.listeners[0], "2001:db8::100");
    pair.switch_over();
    assert_eq!(pair.lab.resolve_mac("2001:db8::100").as_deref(), Some(SECOND_MAC));
    connection.assert_works();
}

#[test]
fn maintenance_waits_for_the_drain_which_the_views_show_as_no_problem() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let [first, second] = &pair.nodes;
    let mut connection = pair.connect(0);
    let pid_file = first.directory().join("vrrp.pid");
    let output = thread::scope(|scope| {
        let maintenance = scope.spawn(|| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
            command.arg("-r").arg(&pid_file).args(["maintenance", "on", "--all"]).output().unwrap()
        });
        pair.wait_for_status(0, "draining 1 TCP connection, ");
        pair.wait_for_status(1, "forwarding the TCP connections of 10.0.0.1");
        assert!(command(first, &["metrics"]).contains("vrrpd_drain_connections{name=\"VI_1\"} 1\n"));
        assert!(
            command(second, &["metrics"]).contains("_remaining_seconds{name=\"VI_1\",role=\"forwarding\"}")
        );
        assert!(command(second, &["status", "--check"]).starts_with("OK"));
        let (_, doctor) = run_command(first, &["doctor"]);
        assert!(!doctor.split(|c: char| !c.is_alphanumeric()).any(|word| word == "lo"), "{doctor}");

        connection.assert_works();
        assert!(!maintenance.is_finished());
        drop(connection);
        maintenance.join().unwrap()
    });

    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(output.status.success() && stdout.ends_with("The drain has ended.\n"), "{stdout}{stderr}");
    assert!(stderr.contains("VI_1 is draining 1 TCP connection, "), "{stderr}");
}

#[test]
fn when_the_time_is_up_the_rest_is_reset_and_both_nodes_are_restored() {
    let pair = Pair::start(Protocol::V3, &["@vrrpd drain_connections 2"]);
    let mut connection = pair.connect(0);
    let output = command(&pair.nodes[0], &["maintenance", "on", "--all"]);
    assert!(output.contains("time limit; TCP connections that were still open: 1"), "{output}");
    assert_refused(&mut connection);
    pair.wait_until_restored(0);
    pair.wait_until_restored(1);
}

#[test]
fn a_stop_waits_for_the_drain_until_a_second_signal() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let mut connection = pair.connect(0);
    pair.nodes[0].signal(Signal::SIGTERM);
    pair.wait_for_master(1);
    pair.wait_for_status(0, "draining 1 TCP connection, ");
    pair.wait_for_status(0, "VI_1 is held by 10.0.0.2");
    let check = command(&pair.nodes[0], &["status", "--check"]);
    assert!(check.starts_with("OK - 1 stopping |"), "{check}");
    connection.assert_works();

    assert!(pair.nodes[0].stop(Duration::from_secs(10)).success());
    pair.wait_until_restored(0);
}

#[test]
fn an_upgrade_or_a_crash_of_the_vrrp_process_breaks_no_connection() {
    let pair = Pair::start(Protocol::V2, &[KEYWORD, "virtual_ipaddress_excluded {\n2001:db8::100/64\n}"]);
    let mut with_ipv6 = Connection::open(&pair.lab, &pair.listeners[0], "2001:db8::100");
    let mut of_first = pair.connect(0);
    pair.switch_over();
    let mut of_second = pair.connect(1);
    for node in &pair.nodes {
        let worker = node.worker().unwrap();
        kill(worker, Signal::SIGKILL).unwrap();
        pair.lab
            .wait(LIMIT, "the VRRP process is replaced", || node.worker().is_some_and(|next| next != worker));
        for arguments in [["reload"], ["upgrade"]] {
            command(node, &arguments);
            of_first.assert_works();
            of_second.assert_works();
            with_ipv6.assert_works();
        }
    }
    pair.wait_for_status(1, "forwarding the TCP connections of the previous master");
    pair.lab.assert_holds(Duration::from_secs(3), "the new processes exchange signals", || {
        pair.nodes[1].count_log("stopped forwarding") == 0
    });
    drop((of_first, with_ipv6));
    pair.wait_until_restored(0);
    pair.wait_until_restored(1);
}

#[test]
fn an_upgrade_continues_a_drain_that_has_only_ipv6_vips() {
    let pair = Pair::start(Protocol::V3Ipv6, &[KEYWORD, "advert_int 1"]);
    let mut connection = pair.connect(0);
    pair.switch_over();
    command(&pair.nodes[0], &["upgrade"]);
    pair.nodes[0].wait_for_log("continuing the drain of the previous VRRP process");
    connection.assert_works();
    drop(connection);
    pair.wait_until_restored(0);
}

#[test]
fn a_connection_survives_if_its_reset_cannot_be_sent_and_the_vip_returns() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let master = pair.nodes[0].host();
    let mut connection = pair.connect(0);
    master.ip("address del 10.0.0.100/24 dev eth0");
    pair.wait_for_master(0);
    connection.assert_works();

    master.unplug();
    pair.wait_for_master(1);
    master.plug();
    pair.wait_for_master(0);
    pair.wait_until_restored(0);
    connection.assert_works();
}

#[test]
fn a_connection_that_dnat_translates_is_drained_and_survives_a_move_back() {
    let lab = Lab::new(2);
    // The connection has no socket on the VIP.
    nft(
        &lab.host(1),
        "add table ip site { chain in { type nat hook prerouting priority -100; tcp dport 80 dnat to 10.0.0.1; }; }",
    );
    let pair = Pair::start_in(lab, Protocol::V3, &[KEYWORD]);
    let mut connection = pair.connect(0);
    pair.switch_over();
    pair.wait_for_status(0, "draining 1 TCP connection, ");
    connection.assert_works();

    command(&pair.nodes[0], &["switchover", "--back", "VI_1"]);
    pair.wait_for_master(0);
    connection.assert_works();

    pair.switch_over();
    drop(connection);
    pair.wait_until_restored(0);
}

/// The daemon stops resetting after 250 ms, so this test runs alone.
mod exclusive {
    use super::*;

    #[test]
    fn a_master_that_fails_resets_its_clients_and_keeps_nothing() {
        let lab = Lab::new(2).with_second_link();
        let pair = Pair::start_in(lab, Protocol::V3, &[KEYWORD, "track_interface {\neth1\n}"]);
        let mut connection = pair.connect(0);
        pair.nodes[0].host().unplug_second();
        connection.assert_reset();
        pair.wait_for_master(1);
        pair.connect(1).assert_works();
        pair.wait_until_restored(0);
    }
}
