//! The listener at which the other nodes poll a node, with and without a `metrics` line.

use std::net::TcpListener;

use super::site::{LIMIT, Site};
use crate::daemon::monitoring::metrics::get;
use crate::harness::cli::run_command;
use crate::harness::node::{Node, Program};

/// Returns the output of `vrrpd status` without its line breaks.
fn status(node: &Node) -> String {
    run_command(node, &["status"]).1.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn wait_for_status(node: &Node, text: &str) {
    node.host().wait(LIMIT, || status(node).contains(text));
    assert!(status(node).contains(text), "{}", status(node));
}

#[test]
fn both_nodes_name_a_copied_address() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(2);
    let master = site.start(1, &site.configuration(1, "", ""));
    let correct = site.configuration(2, "", "");
    let backup = site.start(2, &correct.replace("metrics 10.1.0.2", "metrics 10.1.0.1"));

    wait_for_status(&backup, "The `metrics` address 10.1.0.1 is not on this host");
    let action = "it listens at 10.1.0.2:9165 (`ss -ltn`), and that its firewall allows TCP port 9165";
    wait_for_status(&master, action);
    assert!(!status(&master).contains("no problems"), "{}", status(&master));
    wait_for_status(&master, "no_standby (instance web)");
    assert!(status(&master).contains(action), "{}", status(&master));

    backup.write_configuration(&correct);
    assert_eq!(run_command(&backup, &["reload"]).0, Some(0));
    wait_for_status(&master, "OK, no problems");
    wait_for_status(&backup, "OK, no problems");
}

#[test]
fn a_listener_moves_to_the_unspecified_address_and_back_and_waits_for_its_port() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(2);
    let other_program = site.lab.host(2).namespace().inside(|| TcpListener::bind("0.0.0.0:9165")).unwrap();
    let master = site.start(1, &site.configuration(1, "", ""));
    let backup = site.start(2, &site.configuration(2, "", ""));
    wait_for_status(&backup, "Cannot open the `metrics` listener at 10.1.0.2:9165: Address already in use");
    drop(other_program);
    wait_for_status(&backup, "OK, no problems");

    // The last line has the addresses of both nodes and the VIP, so that one file serves both nodes.
    for listeners in ["0.0.0.0:9165", "10.1.0.2:9165", "10.1.0.1:9165 10.1.0.2:9165 10.0.0.100:9165"] {
        let line = format!("metrics {listeners}");
        backup.write_configuration(&site.configuration(2, "", "").replace("metrics 10.1.0.2:9165", &line));
        assert_eq!(run_command(&backup, &["reload"]).0, Some(0));
        assert!(!status(&backup).contains("metrics_unavailable"), "{}", status(&backup));
        site.lab.wait(LIMIT, "the master polls the backup", || run_command(&master, &["nodes"]).0 == Some(0));
    }
    backup.assert_logged("cannot listen for status requests", 1);
}

#[test]
fn without_metrics_a_node_answers_only_the_listed_nodes() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::with_other_hosts(2, 1);
    let configuration = |number| site.configuration(number, "", "").replace("@vrrpd metrics", "# metrics");
    let occupied = site.lab.host(2).namespace().inside(|| TcpListener::bind("10.1.0.2:9165")).unwrap();
    let nodes = [1, 2].map(|number| site.start(number, &configuration(number)));
    wait_for_status(&nodes[1], "Cannot open the `nodes` listener at 10.1.0.2:9165");
    assert_eq!(run_command(&nodes[1], &["status", "--check"]).0, Some(1));

    drop(occupied);
    for node in &nodes {
        wait_for_status(node, "OK, no problems");
        wait_for_status(node, "with lb2 as standby");
    }
    let unlisted = site.lab.host(3);
    for path in ["/", "/metrics", "/v1/node", "/v1/nodes"] {
        assert!(get(unlisted.namespace(), "10.1.0.1:9165", path).0.contains(" 403 "), "{path}");
    }

    nodes[0].write_configuration(&site.configuration(1, "", ""));
    assert_eq!(run_command(&nodes[0], &["reload"]).0, Some(0));
    site.lab.wait(LIMIT, "`metrics` opens the port", || {
        get(unlisted.namespace(), "10.1.0.1:9165", "/metrics").0.contains(" 200 ")
    });
}
