//! Moves that fail late or outlive their command, and what the daemon reports afterwards.

use nix::sys::signal::Signal;

use super::client_probes::wait_for_status;
use super::pair::{
    BACK, FAST_PROBE, Fault, OFF, ON, Pair, SERVED_BY_LB1, SERVED_BY_LB2, SWITCHOVER, assert_reply,
    assert_result, assert_run, assert_verification, instance,
};
use super::server::{Client, HEALTHY, UNHEALTHY};
use super::site::LIMIT;
use crate::harness::cli::{RunningCommand, run_command};

const ERROR: &str = "http://10.0.0.100/ returned 503";

#[track_caller]
fn wait_for_last_move(pair: &Pair, verification: &str) {
    let last_move = || instance(&pair.nodes[0])["last_move"]["verification"].clone();
    pair.site.lab.wait(LIMIT, &format!("the last move is {verification}"), || last_move() == verification);
}

#[test]
fn maintenance_is_undone_if_the_service_fails_during_the_drain() {
    let pair = Pair::start_fast(&format!("{FAST_PROBE}\ndrain_connections 300"));
    let servers = pair.serve_both(None);
    let mut earlier = Client::connect(&pair.site).unwrap();
    let fail_during_drain = |options: &[&str]| {
        servers[1].respond_with(HEALTHY);
        pair.wait_for_verified_lb1();
        let mut command = RunningCommand::start(&pair.nodes[0], &[ON, options].concat());
        wait_for_status(&pair.site, &pair.nodes[0], SERVED_BY_LB2);
        wait_for_last_move(&pair, "verifying");
        assert!(command.is_running());
        servers[1].respond_with(UNHEALTHY);
        command.finish()
    };

    assert_result(fail_during_drain(&[]), Some(1), &[ERROR, "The command was undone"]);
    pair.assert_served_by(1);

    let message = assert_reply(fail_during_drain(&["--json"]), "undone");
    assert!(message.contains(ERROR), "{message}");
    pair.assert_served_by(1);
    assert!(instance(&pair.nodes[0])["maintenance"].is_null());
    assert!(earlier.is_answered());
}

#[test]
fn the_daemon_undoes_the_move_of_an_interrupted_command() {
    let pair = Pair::start_fast(FAST_PROBE);
    pair.serve_both(Some(Fault::ClosedPort));
    let notice = ["Interrupted. vrrpd continues the command", "`vrrpd why` shows the result"];

    for (arguments, signal, texts) in [(ON, Signal::SIGINT, &notice[..]), (SWITCHOVER, Signal::SIGHUP, &[])] {
        pair.wait_for_verified_lb1();
        let command = RunningCommand::start(&pair.nodes[0], arguments);
        pair.wait_for_holder(2);
        command.signal(signal);
        assert_result(command.finish(), None, texts);

        pair.assert_served_by(1);
        wait_for_last_move(&pair, "undone");
        assert_run(&pair.nodes[0], &["why", "web"], 0, &["The last move of web failed", "timed out"]);
    }
}

#[test]
fn a_command_that_is_repeated_during_the_verification_does_not_prevent_the_undo() {
    let pair = Pair::start_fast(FAST_PROBE);
    pair.serve_both(Some(Fault::ClosedPort));
    let first = RunningCommand::start(&pair.nodes[0], ON);
    pair.wait_for_holder(2);
    let second = RunningCommand::start(&pair.nodes[0], ON);

    assert_result(first.finish(), Some(1), &["The command was undone"]);
    assert_result(second.finish(), Some(1), &["The command was undone", "this node (lb1) is MASTER"]);
    pair.assert_served_by(1);
    assert!(instance(&pair.nodes[0])["maintenance"].is_null());
}

#[test]
fn an_undone_move_is_a_warning_until_the_backup_has_been_verified_as_master() {
    let pair = Pair::start_fast(FAST_PROBE);
    let servers = pair.serve_both(None);
    let node = &pair.nodes[0];
    let assert_warning = || assert_run(node, &["status", "--check"], 1, &["move_failed web: lb2", ERROR]);
    let has_warning = || run_command(node, &["status", "--check"]).1.contains("move_failed");
    assert!(!has_warning());

    servers[1].respond_with(UNHEALTHY);
    assert_verification(node, SWITCHOVER, "undone");
    wait_for_status(&pair.site, node, SERVED_BY_LB1);
    assert_warning();

    // No node can see this repair while lb2 is a backup.
    servers[1].respond_with(HEALTHY);
    assert_run(node, &["upgrade"], 0, &[]);
    wait_for_status(&pair.site, node, SERVED_BY_LB1);
    assert_warning();

    assert_verification(node, SWITCHOVER, "verified");
    assert_eq!(instance(node)["last_move"]["verification"], "verified");
    assert_verification(node, BACK, "verified");
    assert!(!has_warning());
}

#[test]
fn a_command_with_nothing_to_change_fails_while_clients_get_no_answer() {
    let pair = Pair::start_fast(FAST_PROBE);
    let servers = pair.serve_both(None);
    let node = &pair.nodes[0];

    assert_verification(node, &[ON, &["--for", "5s"]].concat(), "verified");
    // The own test does not show this fault.
    node.host().output(
        "nft add table inet block ; add chain inet block in { type filter hook input priority 0 ; } ; \
         add rule inet block in iifname eth0 tcp dport 80 reject with tcp reset",
    );
    pair.wait_for_holder(1);
    wait_for_status(&pair.site, node, "connection refused");
    assert_run(node, OFF, 1, &["lb1 is MASTER, but the client probe from lb2 fails"]);

    // With both services broken, there is no good state that an undo could restore.
    servers[1].respond_with(UNHEALTHY);
    let message = assert_verification(node, SWITCHOVER, "failed");
    assert!(message.contains("run `vrrpd switchover --back web` on this node"), "{message}");
    assert_run(node, &[ON, &["--no-verify"]].concat(), 0, &[]);
    assert_run(node, OFF, 1, &["run `vrrpd maintenance on --release web` on this node"]);
    assert_verification(node, OFF, "failed");

    node.host().output("nft delete table inet block");
    assert_verification(node, OFF, "verified");
    pair.assert_served_by(1);
}
