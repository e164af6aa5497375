//! A node does not drain if that would be useless or harmful, and the command prints the reason.

use std::io::{Read, Write};
use std::net::TcpListener;

use super::super::connections::{Connection, command};
use super::pair::{KEYWORD, Pair, assert_continues, assert_refused, connect, gateways, listen, nft};
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{LOW, Protocol};
use crate::harness::seccomp;

#[test]
fn a_gateway_with_a_port_forward_does_not_drain_and_the_connection_continues() {
    let pair = gateways(Protocol::V3);
    let server = listen(&pair.lab.host(3), 22);
    let client = connect(&pair.lab.bridge, None, "10.0.0.100:2222".parse().unwrap());
    let mut forwarded = Connection::accept(&server, client);

    pair.assert_maintenance_does_not_drain(
        "it forwards 10.0.0.100:2222 to a server whose replies go to the new",
    );
    pair.wait_until_restored(1);
    assert_continues(&mut forwarded);
}

/// The old master would pass a forwarded segment on to the server, whose reply the new master cannot translate.
#[test]
fn a_gateway_forwards_no_segment_before_its_predecessor_confirms_the_drain() {
    let pair = gateways(Protocol::V3);
    let server = listen(&pair.lab.host(3), 22);
    let client = connect(&pair.lab.bridge, None, "10.0.0.100:2222".parse().unwrap());
    let mut forwarded = Connection::accept(&server, client);
    let no_answers = "add table netdev site { chain in { type filter hook ingress device eth0 priority 0; \
                      ip protocol 253 drop; }; }";
    nft(&pair.lab.host(2), no_answers);

    pair.switch_over();
    pair.nodes[1].assert_logged("stopped forwarding", 0);
    forwarded.client.write_all(b"x").unwrap();
    pair.nodes[1].wait_for_log("stopped forwarding");
    forwarded.server.read_exact(&mut [0]).unwrap();
    assert_continues(&mut forwarded);
}

/// Opens a connection from the host behind the gateways to the bridge.
pub(super) fn connect_through_snat(pair: &Pair) -> Connection {
    let server = pair.lab.bridge.inside(|| TcpListener::bind("10.0.0.254:7000")).unwrap();
    Connection::accept(&server, connect(pair.lab.host(3).namespace(), None, server.local_addr().unwrap()))
}

/// Needs the egress hook.
pub(super) fn drain_beside_snat(protocol: Protocol) {
    let pair = gateways(protocol);
    let mut translated = connect_through_snat(&pair);
    let mut local = pair.connect(0);
    pair.switch_over();
    pair.wait_for_status(0, "draining 2 TCP connections, ");
    assert_continues(&mut translated);
    local.assert_works();
    pair.nodes[0].assert_logged("will break", 0);
}

#[test]
fn a_gateway_with_only_snat_drains() {
    drain_beside_snat(Protocol::V3);
}

#[test]
fn a_node_that_has_lost_its_route_to_a_client_does_not_drain() {
    for has_management_route in [false, true] {
        let lab = Lab::new(2).with_second_link();
        lab.bridge.ip("address add 198.51.100.9/32 dev br0");
        if has_management_route {
            lab.host(1).ip("route add default via 10.1.0.254");
        }
        let routes = "virtual_routes {\n198.51.100.0/24 via 10.0.0.254\n}";
        let pair = Pair::start_in(lab, Protocol::V3, &[KEYWORD, routes]);
        let client = connect(&pair.lab.bridge, "198.51.100.9:0".parse().ok(), pair.service());
        let mut connection = Connection::accept(&pair.listeners[0], client);

        pair.assert_maintenance_does_not_drain("it has no route to the client 198.51.100.9 without the VIP");
        assert_refused(&mut connection);
    }
}

#[test]
fn a_drain_ends_if_another_program_deletes_its_routing_rule() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let mut connection = pair.connect(0);
    pair.switch_over();
    pair.nodes[0].host().ip("rule del iif eth0 ipproto tcp");
    pair.wait_for_status(0, "its routing rules no longer accept segments for 10.0.0.100");
    assert_refused(&mut connection);
    pair.wait_until_restored(0);
}

#[test]
fn a_drain_ends_if_its_interface_is_set_down() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let mut connection = pair.connect(0);
    pair.switch_over();
    pair.nodes[0].host().ip("link set eth0 down");
    pair.wait_for_status(0, "it does not drain, because its interface has gone down");
    assert_refused(&mut connection);
}

#[test]
fn a_rejected_route_costs_only_the_drain() {
    let lab = Lab::new(2);
    lab.host(1).set_sysctl("net/ipv6/conf/lo/disable_ipv6", "1");
    let pair = Pair::start_in(lab, Protocol::V3Ipv6, &[KEYWORD]);
    let mut connection = pair.connect(0);
    pair.assert_maintenance_does_not_drain("its kernel has rejected a route of the drain");
    pair.nodes[0].assert_logged("cannot add the routes of `drain_connections`", 1);
    assert_refused(&mut connection);
    pair.wait_until_restored(0);
}

#[test]
fn neither_node_drains_if_one_of_them_lacks_nftables() {
    let reasons = ["its kernel rejects the nftables rules", "the new master cannot forward them"];
    for (lacking, why) in (1..).zip(reasons) {
        let pair = Pair::start_by(Lab::new(2), Protocol::V3, &[KEYWORD], |host, number, text| {
            let rules = if number == lacking { seccomp::NO_NFTABLES } else { "[]" };
            host.start_wrapped(&seccomp::lacking(rules), Program::Subject, &text)
        });
        let mut connection = pair.connect(0);
        pair.assert_maintenance_does_not_drain(why);
        assert_refused(&mut connection);
        pair.nodes[lacking - 1].assert_logged("`drain_connections` has no effect", 1);
    }
}

#[test]
fn a_node_does_not_drain_if_nodes_shows_that_its_successor_lacks_the_keyword() {
    let pair = Pair::start_edited(Lab::new(2), Protocol::V3, &[], |number, text| {
        let keyword = if number == 1 { KEYWORD } else { "" };
        let nodes = format!("metrics 10.0.0.{number}:9165\nnodes 10.0.0.1:9165 10.0.0.2:9165");
        format!("global_defs {{\n{nodes}\n{keyword}\n}}\n{text}")
    });
    let mut connection = pair.connect(0);
    pair.assert_maintenance_does_not_drain("the new master lacks `drain_connections`");
    assert_refused(&mut connection);
    pair.wait_until_restored(0);
}

fn start_with_keyword_on_first_node() -> Pair {
    let only_first =
        |number, text: String| if number == 1 { text } else { text.replace("@vrrpd drain", "#") };
    Pair::start_edited(Lab::new(2), Protocol::V3, &[KEYWORD], only_first)
}

#[test]
fn a_drain_is_given_up_if_the_new_master_sends_no_query() {
    let pair = start_with_keyword_on_first_node();
    let mut connection = pair.connect(0);
    pair.assert_maintenance_does_not_drain("no query of the new master arrives");
    assert_refused(&mut connection);
}

#[test]
fn a_switchover_prints_that_it_breaks_connections() {
    let pair = start_with_keyword_on_first_node();
    let _connection = pair.connect(0);
    let output = command(&pair.nodes[0], &["switchover", "VI_1"]);
    assert!(output.contains("VI_1: the new master has not confirmed that it forwards"), "{output}");
}

#[test]
fn the_old_master_warns_if_its_successor_stops_forwarding_early() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let _connection = pair.connect(0);
    let output = command(&pair.nodes[0], &["switchover", "VI_1"]);
    assert!(!output.contains("break"), "{output}");

    pair.nodes[1].write_configuration(&pair.protocol.configuration(2, LOW, &[]));
    command(&pair.nodes[1], &["reload"]);
    pair.wait_for_status(0, "the new master has stopped confirming that it forwards them");
}
