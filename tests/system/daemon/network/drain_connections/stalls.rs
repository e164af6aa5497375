//! A draining node resets the connections whose replies are lost on its route, or whose segments its firewall drops.

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use super::super::connections::{Connection, LIMIT};
use super::pair::{KEYWORD, Pair, assert_continues, assert_refused, connect, nft};
use crate::harness::lab::Lab;
use crate::harness::protocol::Protocol;

/// A client must get its reset at the latest for its retransmission after 3.3 s.
const RESET_LIMIT: Duration = Duration::from_secs(5);
/// Long enough for the retransmission after 1.6 s, and for the next count of connections.
const OUTAGE: Duration = Duration::from_millis(2500);

/// The addresses of one family. The bridge has the client's address, and is the router of the virtual routes.
struct Site {
    protocol: Protocol,
    client: &'static str,
    prefix_length: u8,
    /// An address in the client's subnet.
    public_vip: &'static str,
    provider: &'static str,
    /// Host 3, which is the default router of the nodes.
    gateway: &'static str,
}

const IPV4: Site = Site {
    protocol: Protocol::V3,
    client: "198.51.100.9",
    prefix_length: 24,
    public_vip: "198.51.100.10",
    provider: "10.0.0.254",
    gateway: "10.0.0.3",
};
const IPV6: Site = Site {
    protocol: Protocol::V3Ipv6,
    client: "2001:db8:9::9",
    prefix_length: 64,
    public_vip: "2001:db8:9::10",
    provider: "2001:db8::fe",
    gateway: "2001:db8::3",
};

impl Site {
    /// Starts a pair whose gateway forwards nothing.
    fn start(&self, routing: &str) -> Pair {
        let lab = Lab::new(3);
        let no_dad = if self.client.contains(':') { "nodad" } else { "" };
        lab.bridge.ip(&format!("address add {}/{} dev br0 {no_dad}", self.client, self.prefix_length));
        for node in [1, 2] {
            lab.host(node).ip(&format!("route add default via {}", self.gateway));
        }
        Pair::start_in(lab, self.protocol, &[KEYWORD, routing])
    }

    fn make_gateway_forward(&self, pair: &Pair) {
        let gateway = pair.lab.host(3);
        gateway.set_sysctl("net/ipv4/ip_forward", "1");
        gateway.set_sysctl("net/ipv6/conf/all/forwarding", "1");
        gateway.ip(&format!("route add default via {}", self.provider));
        // A redirect would change the route in the middle of a test.
        nft(
            &gateway,
            "add table ip site { chain out { type filter hook output priority 0; icmp type redirect drop; }; }",
        );
    }

    fn virtual_route(&self) -> String {
        format!("virtual_routes {{\n{} via {}\n}}", self.client, self.provider)
    }

    fn connect(&self, pair: &Pair, vip: &str) -> Connection {
        let source = SocketAddr::new(self.client.parse().unwrap(), 0);
        let to = SocketAddr::new(vip.parse::<IpAddr>().unwrap(), 80);
        Connection::accept(&pair.listeners[0], connect(&pair.lab.bridge, Some(source), to))
    }

    fn assert_dead_route_is_found(&self, routing: &str, vip: &str) {
        let pair = self.start(routing);
        let mut routed = self.connect(&pair, vip);
        let source = SocketAddr::new(self.provider.parse().unwrap(), 0);
        let client = connect(&pair.lab.bridge, Some(source), pair.service());
        let mut on_link = Connection::accept(&pair.listeners[0], client);
        pair.switch_over();

        assert_reset_in_time(&mut routed);
        pair.wait_for_status(
            0,
            &format!("the replies from {vip} are lost on the route via {}", self.gateway),
        );
        pair.wait_for_status(0, "draining 1 TCP connection, ");
        on_link.assert_works();
    }
}

#[track_caller]
fn assert_reset_in_time(connection: &mut Connection) {
    connection.client.set_read_timeout(Some(RESET_LIMIT)).unwrap();
    assert_refused(connection);
}

/// Drops all replies to the clients for a while, in which one of them retransmits.
fn assert_survives_an_outage(pair: &Pair, connection: &mut Connection) {
    let drop_replies =
        "add table inet loss { chain in { type filter hook input priority 0; tcp sport 80 drop; }; }";
    nft_on_bridge(pair, drop_replies);
    connection.client.write_all(b"x").unwrap();
    connection.server.read_exact(&mut [0]).unwrap();
    pair.lab.assert_holds(OUTAGE, "no connection is reset", || pair.nodes[0].count_log("are reset") == 0);

    nft_on_bridge(pair, "delete table inet loss");
    assert_continues(connection);
}

fn nft_on_bridge(pair: &Pair, script: &str) {
    let status = pair.lab.bridge.inside(|| std::process::Command::new("nft").arg(script).status()).unwrap();
    assert!(status.success(), "{script}");
}

#[test]
fn a_connection_that_needed_the_route_of_a_notify_script_is_reset() {
    let route = format!("{} via {}", IPV4.client, IPV4.provider);
    let pair = IPV4.start(&format!(
        "notify_master \"/usr/bin/ip route replace {route}\"\nnotify_backup \"/usr/bin/ip route flush {route}\""
    ));
    let wait_for_route = |node: usize, exists: bool| {
        let has_route = || pair.nodes[node].host().ip_output("route").contains(&route);
        pair.lab.wait(LIMIT, "the notify script has run", || has_route() == exists);
    };
    wait_for_route(0, true);
    let mut connection = IPV4.connect(&pair, pair.vip());

    pair.switch_over();
    wait_for_route(0, false);
    wait_for_route(1, true);
    assert_reset_in_time(&mut connection);
}

#[test]
fn a_connection_that_needed_a_virtual_route_is_reset() {
    for site in [IPV4, IPV6] {
        site.assert_dead_route_is_found(&site.virtual_route(), site.protocol.bare_vip());
    }
}

#[test]
fn a_connection_that_needed_a_virtual_rule_is_reset() {
    for site in [IPV4, IPV6] {
        let (vip, provider) = (site.protocol.bare_vip(), site.provider);
        let routes = format!("virtual_routes {{\ndefault via {provider} dev eth0 table 100\n}}");
        let rules = format!("virtual_rules {{\nfrom {vip} table 100 priority 100\n}}");
        site.assert_dead_route_is_found(&format!("{routes}\n{rules}"), vip);
    }
}

#[test]
fn a_connection_that_needed_the_subnet_of_the_vip_is_reset() {
    for site in [IPV4, IPV6] {
        let vip = format!("virtual_ipaddress_excluded {{\n{}/{}\n}}", site.public_vip, site.prefix_length);
        site.assert_dead_route_is_found(&vip, site.public_vip);
    }
}

#[test]
fn a_connection_continues_over_another_router_that_works_even_if_replies_are_lost_later() {
    let pair = IPV4.start(&IPV4.virtual_route());
    IPV4.make_gateway_forward(&pair);
    let (mut active, mut idle) = (IPV4.connect(&pair, pair.vip()), IPV4.connect(&pair, pair.vip()));
    pair.switch_over();

    pair.lab.assert_holds(Duration::from_secs(1), "the router passes the replies", || {
        active.assert_works();
        true
    });
    assert_survives_an_outage(&pair, &mut idle);
}

#[test]
fn lost_replies_on_a_route_that_has_not_changed_reset_nothing() {
    let pair = IPV4.start("");
    IPV4.make_gateway_forward(&pair);
    let mut connection = IPV4.connect(&pair, pair.vip());
    pair.switch_over();
    assert_survives_an_outage(&pair, &mut connection);
}

/// The rules are those of ufw. They drop the segments of a connection that is older than they are.
#[test]
fn a_connection_whose_segments_the_firewall_drops_is_reset() {
    for protocol in [Protocol::V3, Protocol::V3Ipv6] {
        let pair = Pair::start(protocol, &[KEYWORD]);
        let mut untracked = pair.connect(0);
        nft(
            pair.nodes[0].host(),
            "add table inet site { chain in { type filter hook input priority 0; ct state established accept; \
             tcp dport 80 fib daddr type != local drop; }; }",
        );
        let mut tracked = pair.connect(0);
        pair.switch_over();

        assert_reset_in_time(&mut untracked);
        pair.wait_for_status(0, "are reset, because this node's firewall drops their segments");
        tracked.assert_works();
    }
}
