//! A draining node is an ordinary backup for everything but its old connections.

use std::io::{ErrorKind, Read};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use nix::sys::signal::Signal;

use super::super::connections::{Connection, LIMIT, command};
use super::pair::{FIRST_MAC, KEYWORD, Pair, Settings, VRRPD, connect, listen};
use crate::harness::lab::Lab;
use crate::harness::protocol::Protocol;

/// The address of node 1 in the family of the VIP.
fn first_address(pair: &Pair) -> SocketAddr {
    if pair.service().is_ipv4() { "10.0.0.1:80" } else { "[2001:db8::1]:80" }.parse().unwrap()
}

pub(super) fn exchange_connections_with_the_new_master(protocol: Protocol) {
    let lab = Lab::new(2);
    lab.host(1).set_sysctl("net/ipv4/conf/all/rp_filter", "1");
    let pair = Pair::start_in(lab, protocol, &[KEYWORD]);
    let (old, new) = (pair.nodes[0].host(), pair.nodes[1].host());
    let mut draining = pair.connect(0);
    let mut own_earlier = pair.connect_from(old, 0);
    pair.switch_over();

    let result = own_earlier.client.read(&mut [0]).map_err(|error| error.kind());
    assert!(matches!(result, Err(ErrorKind::ConnectionReset | ErrorKind::ConnectionAborted)), "{result:?}");
    let mut own_new = pair.connect_from(old, 1);
    own_new.assert_works();

    let from_vip =
        connect(new.namespace(), Some(SocketAddr::new(pair.service().ip(), 0)), first_address(&pair));
    Connection::accept(&pair.listeners[0], from_vip).assert_works();
    assert_eq!(Settings::of(old).sysctls, pair.original[0].sysctls);
    draining.assert_works();

    drop(draining);
    pair.wait_until_restored(0);
    own_new.assert_works();
}

#[test]
fn the_nodes_reach_each_other_through_the_vip() {
    exchange_connections_with_the_new_master(Protocol::V3);
    exchange_connections_with_the_new_master(Protocol::V3Ipv6);
}

#[test]
fn the_client_probe_of_a_draining_node_reaches_the_new_master() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD, "@vrrpd client_probe tcp 10.0.0.100:81"]);
    let _only_on_the_new_master = listen(pair.nodes[1].host(), 81);
    let _draining = pair.connect(0);
    pair.switch_over();
    command(&pair.nodes[0], &["wait", "VI_1", "verified"]);
    pair.wait_for_status(0, "draining 1 TCP connection, ");
}

#[test]
fn a_connection_to_a_stopped_service_waits_for_the_successor_instead_of_being_refused() {
    // The skew time is nearly a second.
    let slow = |_, text: String| text.replace("priority 100", "priority 10");
    let pair = Pair::start_edited(Lab::new(2), Protocol::V2, &[KEYWORD], slow);
    let _draining = pair.connect(0);
    let listener = listen(pair.nodes[1].host(), 81);

    pair.nodes[0].signal(Signal::SIGTERM);
    pair.lab.wait(LIMIT, "the old master waits for its successor, or has one", || {
        pair.nodes[0].host().output("nft list ruleset").contains("10.0.0.100")
            || pair.nodes[1].count_log("forwarding the TCP connections") > 0
    });
    Connection::open(&pair.lab, &listener, pair.vip()).assert_works();
}

/// Such a client also reaches a published port, whose NAT rule matches only local addresses.
#[test]
fn a_client_with_an_outdated_neighbor_cache_is_not_refused() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let _draining = pair.connect(0);
    pair.switch_over();
    pair.lab.bridge.ip(&format!("neighbor replace {} lladdr {FIRST_MAC} dev br0", pair.vip()));

    let closed_port = SocketAddr::new(pair.service().ip(), 81);
    let result =
        pair.lab.bridge.inside(|| TcpStream::connect_timeout(&closed_port, Duration::from_millis(500)));
    assert_eq!(result.unwrap_err().kind(), ErrorKind::TimedOut);
}

#[test]
fn after_sigkill_nothing_answers_for_the_vip_and_the_next_daemon_removes_the_rest() {
    for (protocol, options) in [(Protocol::V3, &["--clean-up"][..]), (Protocol::V3Ipv6, &[])] {
        let pair = Pair::start(protocol, &[KEYWORD]);
        let _draining = pair.connect(0);
        pair.switch_over();
        pair.nodes[0].kill();
        assert_ne!(Settings::of(pair.nodes[0].host()), pair.original[0]);

        assert!(pair.nodes[1].stop(LIMIT).success());
        assert_eq!(pair.lab.resolve_mac(pair.vip()), None);
        pair.nodes[0].restart_with(VRRPD.as_ref(), options);
        pair.wait_until_restored(0);
    }
}

#[test]
fn a_drain_hides_no_other_address_and_keeps_the_order_of_the_operator_s_rules() {
    let lab = Lab::new(2);
    let old = lab.host(1);
    // A VPN sends everything else through its own table.
    for change in ["address add 10.0.0.77/32 dev lo", "rule add not fwmark 7 lookup 7", "rule add lookup 8"] {
        old.ip(change);
    }
    old.ip("route add 10.0.0.0/24 dev eth0 table 7");
    let pair = Pair::start_in(lab, Protocol::V3, &[KEYWORD]);
    let mut connection = pair.connect(0);
    pair.switch_over();
    assert_eq!(pair.lab.resolve_mac("10.0.0.77").as_deref(), Some(FIRST_MAC));
    old.ip("rule add lookup 9");
    connection.assert_works();

    drop(connection);
    pair.lab.wait(LIMIT, "the drain's rules are gone", || !old.ip_output("rule").contains("iif"));
    let rules = old.ip_output("rule");
    let tables: Vec<&str> = rules.lines().filter_map(|rule| rule.split_whitespace().last()).collect();
    assert_eq!(tables, ["local", "9", "8", "7", "main", "default"]);
}

#[test]
fn a_vip_that_the_operator_has_on_lo_stays_there() {
    let lab = Lab::new(2);
    lab.host(1).set_sysctl("net/ipv4/conf/all/arp_ignore", "1");
    lab.host(1).ip("address add 10.0.0.100/32 dev lo");
    let before =
        lab.host(1).ip_output("address show dev lo") + &lab.host(1).ip_output("route show dev lo table all");
    let pair = Pair::start_in(lab, Protocol::V3, &[KEYWORD]);
    pair.switch_over();
    pair.nodes[0].wait_for_log("the drain has ended");
    assert!(pair.nodes[0].stop(LIMIT).success());
    let host = pair.nodes[0].host();
    assert_eq!(
        host.ip_output("address show dev lo") + &host.ip_output("route show dev lo table all"),
        before
    );
}
