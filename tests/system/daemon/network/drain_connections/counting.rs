//! Which connections a node counts and records, and how it copes with many of them.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use vrrpd_test_support::idle_connections::{CLIENT_NETWORK, IdleConnections};

use super::super::connections::Connection;
use super::pair::{KEYWORD, Pair, assert_refused, connect, gateways, listen, nft};
use super::warnings::connect_through_snat;
use crate::harness::lab::Lab;
use crate::harness::protocol::Protocol;

/// Opens connections to node 1, each from another address behind the bridge.
fn open_idle_connections(pair: &Pair, count: u32) -> IdleConnections {
    pair.lab.bridge.ip(&format!("route add local {CLIENT_NETWORK} dev lo"));
    for node in &pair.nodes {
        node.host().ip(&format!("route add {CLIENT_NETWORK} via 10.0.0.254"));
    }
    let (client, server) = (pair.lab.bridge.path(), pair.nodes[0].host().namespace().path());
    IdleConnections::open(&client, &server, pair.vip().parse::<Ipv4Addr>().unwrap(), count).unwrap()
}

#[test]
fn a_connection_that_the_new_master_had_opened_does_not_prolong_the_drain() {
    // The adverts come from the first address, but not from the others.
    for (protocol, source) in
        [(Protocol::V3, "10.0.0.2"), (Protocol::V3, "10.0.0.22"), (Protocol::V3Ipv6, "2001:db8::2")]
    {
        let pair = Pair::start(protocol, &[KEYWORD]);
        let successor = pair.nodes[1].host();
        successor.ip("address add 10.0.0.22/24 dev eth0");
        let source = SocketAddr::new(source.parse().unwrap(), 0);
        let _of_successor = Connection::accept(
            &pair.listeners[0],
            connect(successor.namespace(), Some(source), pair.service()),
        );
        let mut of_client = pair.connect(0);

        pair.switch_over();
        pair.wait_for_status(0, "draining 1 TCP connection, ");
        of_client.assert_works();
        drop(of_client);
        pair.nodes[0].wait_for_log("the drain has ended, because no connection is left");
    }
}

#[test]
fn a_route_that_changes_during_a_drain_ends_it() {
    let changes = [
        "route del 198.51.100.0/24",
        "rule add to 198.51.100.0/24 unreachable",
        "address del 192.0.2.1/24 dev eth0",
    ];
    for change in changes {
        let lab = Lab::new(2);
        lab.bridge.ip("address add 198.51.100.9/32 dev br0");
        lab.bridge.ip("address add 192.0.2.254/24 dev br0");
        lab.host(2).ip("route add 198.51.100.0/24 via 10.0.0.254");
        let old = lab.host(1);
        // With a reverse path filter, the change also stops the delivery, which must not be named as the cause.
        old.set_sysctl("net/ipv4/conf/eth0/rp_filter", "1");
        old.ip("address add 192.0.2.1/24 dev eth0");
        // The kernel removes this route with its source address.
        old.ip("route add 198.51.100.0/24 via 192.0.2.254 src 192.0.2.1");
        let pair = Pair::start_in(lab, Protocol::V3, &[KEYWORD]);
        let client = connect(&pair.lab.bridge, "198.51.100.9:0".parse().ok(), pair.service());
        let mut connection = Connection::accept(&pair.listeners[0], client);
        let other = pair.connect(0);

        pair.switch_over();
        pair.wait_for_status(0, "draining 2 TCP connections, ");
        // The next count finds the routing as it stays.
        drop(other);
        pair.wait_for_status(0, "draining 1 TCP connection, ");
        old.ip(change);
        // The routes would also be looked up again after half a minute.
        let has_noticed = || pair.nodes[0].count_log("it has no route to the client 198.51.100.9") > 0;
        pair.lab.wait(Duration::from_secs(15), change, has_noticed);
        assert_refused(&mut connection);
    }
}

/// The kernel filters by NAT only when it tracks thousands of connections.
#[test]
fn translated_connections_are_counted_among_thousands_of_others() {
    let pair = gateways(Protocol::V3);
    nft(pair.nodes[0].host(), "add rule ip site in ip daddr 10.0.0.100 tcp dport 8080 dnat to 10.0.0.1:80");
    let _idle = open_idle_connections(&pair, 2_100);
    let _published = connect(&pair.lab.bridge, None, "10.0.0.100:8080".parse().unwrap());
    let _outgoing = connect_through_snat(&pair);
    pair.switch_over();
    pair.wait_for_status(0, "draining 2102 TCP connections, ");
}

/// Needs a kernel with flowtables.
pub(super) fn find_an_offloaded_port_forward() {
    let pair = gateways(Protocol::V2);
    let old = pair.nodes[0].host();
    nft(
        old,
        "add table inet fast {
            flowtable flows { hook ingress priority 0; devices = { eth0, eth1 }; }
            chain routed { type filter hook forward priority 0; meta l4proto tcp ct state established flow add @flows; }
        }",
    );
    let server = listen(&pair.lab.host(3), 22);
    let client = connect(&pair.lab.bridge, None, "10.0.0.100:2222".parse().unwrap());
    let mut forwarded = Connection::accept(&server, client);
    forwarded.assert_works();
    assert!(old.output("cat /proc/net/nf_conntrack").contains("[OFFLOAD]"));

    pair.assert_maintenance_does_not_drain(
        "it forwards 10.0.0.100:2222 to a server whose replies go to the new",
    );
}

/// This test keeps a CPU busy for seconds.
mod exclusive {
    use super::*;

    #[test]
    fn the_vip_returns_to_a_busy_node_at_once_and_no_connection_breaks() {
        let pair = Pair::start(Protocol::V3, &[KEYWORD]);
        let idle = open_idle_connections(&pair, 50_000);
        pair.switch_over();
        let mut of_second = pair.connect(1);

        pair.switch_back();
        pair.connect(0).assert_works();
        of_second.assert_works();
        assert_eq!(idle.count_broken().unwrap(), 0);
        pair.nodes[0].assert_logged("nftables does not respond", 0);
    }
}
