//! Two nodes with a listener each, and what the tests do to them.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use socket2::{Domain, Socket, Type};

use super::super::connections::{Connection, LIMIT, command};
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::namespace::Namespace;
use crate::harness::node::{Host, Node};
use crate::harness::protocol::{HIGH, LOW, Protocol};

pub(super) const VRRPD: &str = env!("CARGO_BIN_EXE_vrrpd");
/// The time is longer than any test waits, so nothing ends by the time limit.
pub(super) const KEYWORD: &str = "@vrrpd drain_connections 300";
pub(super) const FIRST_MAC: &str = "02:00:00:00:00:01";
pub(super) const SECOND_MAC: &str = "02:00:00:00:00:02";

/// Two nodes that listen on port 80, of which the first is MASTER. The bridge is the client.
pub(super) struct Pair {
    pub(super) lab: Lab,
    pub(super) protocol: Protocol,
    pub(super) nodes: [Node; 2],
    pub(super) listeners: [TcpListener; 2],
    /// The settings of each node before the first move.
    pub(super) original: [Settings; 2],
}

/// Everything that a drain or a forwarding may leave behind.
#[derive(Debug, PartialEq)]
pub(super) struct Settings {
    pub(super) sysctls: BTreeSet<String>,
    chains: String,
    rules: String,
    loopback: String,
    routes_of_other_tables: Vec<String>,
}

impl Settings {
    pub(super) fn of(host: &Host) -> Self {
        let mut sysctls = host.settings();
        sysctls.retain(|sysctl| sysctl.contains("/arp_"));
        let routes = host.ip_output("route show table all");
        let of_other_tables =
            routes.lines().filter(|line| line.contains("table") && !line.contains("table local"));
        Self {
            sysctls,
            chains: host.output("nft list chains"),
            rules: host.ip_output("-4 rule") + &host.ip_output("-6 rule"),
            loopback: host.ip_output("-brief address show dev lo"),
            routes_of_other_tables: of_other_tables.map(str::to_owned).collect(),
        }
    }
}

impl Pair {
    pub(super) fn start(protocol: Protocol, lines: &[&str]) -> Self {
        Self::start_in(Lab::new(2), protocol, lines)
    }

    pub(super) fn start_in(lab: Lab, protocol: Protocol, lines: &[&str]) -> Self {
        Self::start_edited(lab, protocol, lines, |_, text| text)
    }

    /// `edit` gets the number of each node, and its configuration.
    pub(super) fn start_edited(
        lab: Lab,
        protocol: Protocol,
        lines: &[&str],
        edit: impl Fn(usize, String) -> String,
    ) -> Self {
        Self::start_by(lab, protocol, lines, |host, number, text| host.start_copy(&edit(number, text), &[]))
    }

    pub(super) fn start_versions(protocol: Protocol, binaries: [&Path; 2]) -> Self {
        let start =
            |host: Host, number: usize, text: String| host.start_copy_of(binaries[number - 1], &text, &[]);
        Self::start_by(Lab::new(2), protocol, &[KEYWORD], start)
    }

    /// `start` gets each host, its number and its configuration.
    pub(super) fn start_by(
        lab: Lab,
        protocol: Protocol,
        lines: &[&str],
        start: impl Fn(Host, usize, String) -> Node,
    ) -> Self {
        lab.add_ipv6_client();
        let first = start(lab.host(1), 1, protocol.configuration(1, HIGH, lines));
        lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(protocol.vip()));
        let second = start(lab.host(2), 2, protocol.configuration(2, LOW, lines));
        lab.wait(LIMIT, "node 2 follows node 1", || {
            run_command(&second, &["wait", "VI_1", "held"]).0 == Some(0)
        });

        let listeners = [1, 2].map(|node| listen(&lab.host(node), 80));
        let original = [1, 2].map(|node| Settings::of(&lab.host(node)));
        Self { lab, protocol, nodes: [first, second], listeners, original }
    }

    pub(super) fn vip(&self) -> &'static str {
        self.protocol.bare_vip()
    }

    /// Returns port 80 of the VIP.
    pub(super) fn service(&self) -> SocketAddr {
        SocketAddr::new(self.vip().parse().unwrap(), 80)
    }

    /// Opens a connection, which the node with this index must accept.
    pub(super) fn connect(&self, node: usize) -> Connection {
        Connection::open(&self.lab, &self.listeners[node], self.vip())
    }

    /// Like [`Self::connect`], from another client.
    pub(super) fn connect_from(&self, client: &Host, node: usize) -> Connection {
        Connection::accept(&self.listeners[node], connect(client.namespace(), None, self.service()))
    }

    /// Like [`Self::connect`], always from the same port. Closing the client frees that port at once.
    pub(super) fn connect_from_fixed_port(&self, node: usize) -> Connection {
        let client =
            connect(&self.lab.bridge, Some(SocketAddr::from(([10, 0, 0, 254], 20_000))), self.service());
        socket2::SockRef::from(&client).set_linger(Some(Duration::ZERO)).unwrap();
        Connection::accept(&self.listeners[node], client)
    }

    pub(super) fn switch_over(&self) {
        command(&self.nodes[0], &["switchover", "VI_1"]);
        self.wait_for_master(1);
    }

    pub(super) fn switch_back(&self) {
        command(&self.nodes[0], &["switchover", "--back", "VI_1"]);
        self.wait_for_master(0);
    }

    /// Runs `maintenance on` on the master, and asserts that it does not drain, for the reason that `why` quotes.
    #[track_caller]
    pub(super) fn assert_maintenance_does_not_drain(&self, why: &str) {
        let output = command(&self.nodes[0], &["maintenance", "on", "--all"]);
        let warning =
            format!("VI_1: TCP connections to this node will break: it does not drain, because {why}");
        assert!(output.contains(&warning), "{output}");
        self.nodes[0].assert_logged(why, 1);
        self.wait_for_status(0, why);
        self.wait_for_master(1);
    }

    pub(super) fn wait_for_master(&self, node: usize) {
        self.lab.wait(LIMIT, "one node holds the VIP", || {
            self.nodes[node].has_address(self.protocol.vip())
                && !self.nodes[1 - node].has_address(self.protocol.vip())
        });
        // The node adds the VIP before it announces it. In between, a new connection would reach the old master.
        command(&self.nodes[node], &["wait", "VI_1", "master"]);
    }

    /// Waits until a node has its original settings.
    #[track_caller]
    pub(super) fn wait_until_restored(&self, node: usize) {
        let host = self.nodes[node].host();
        host.wait(LIMIT, || Settings::of(host) == self.original[node]);
        assert_eq!(Settings::of(host), self.original[node]);
    }

    #[track_caller]
    pub(super) fn wait_for_status(&self, node: usize, text: &str) {
        let status = || run_command(&self.nodes[node], &["status"]).1;
        if self.nodes[node].host().wait(LIMIT, || status().contains(text)).is_none() {
            panic!("no {text:?} in {}", status());
        }
    }
}

/// Returns a pair of gateways with NAT, which have the second VIP 10.1.0.100 on `eth1`. Host 3 is behind them.
pub(super) fn gateways(protocol: Protocol) -> Pair {
    let lab = Lab::new(3).with_second_link();
    lab.host(3).ip("address flush dev eth0");
    lab.host(3).ip("route add default via 10.1.0.100");
    for number in [1, 2] {
        lab.host(number).set_sysctl("net/ipv4/ip_forward", "1");
        nft(
            &lab.host(number),
            "add table ip site {
                chain in { type nat hook prerouting priority -100; ip daddr 10.0.0.100 tcp dport 2222 dnat to 10.1.0.3:22; }
                chain out { type nat hook postrouting priority 100; oif eth0 ip saddr 10.1.0.0/24 snat to 10.0.0.100; }
            }",
        );
    }
    Pair::start_edited(lab, protocol, &[KEYWORD], |_, text| {
        let inner = second_instance(&text).replace("eth0", "eth1").replace("10.0.0.101", "10.1.0.100");
        text + &inner + "vrrp_sync_group gateway {\ngroup {\nVI_1\nVI_2\n}\n}\n"
    })
}

/// Returns a copy of the IPv4 instance in `configuration`, as `VI_2` with the VIP 10.0.0.101.
pub(super) fn second_instance(configuration: &str) -> String {
    let instance = &configuration[configuration.find("vrrp_instance").unwrap()..];
    instance
        .replace("VI_1", "VI_2")
        .replace("router_id 51", "router_id 52")
        .replace("10.0.0.100", "10.0.0.101")
}

pub(super) fn listen(host: &Host, port: u16) -> TcpListener {
    host.namespace().inside(move || TcpListener::bind((IpAddr::from([0_u16; 8]), port))).unwrap()
}

pub(super) fn connect(client: &Namespace, source: Option<SocketAddr>, to: SocketAddr) -> TcpStream {
    let socket = client.inside(move || Socket::new(Domain::for_address(to), Type::STREAM, None)).unwrap();
    if let Some(source) = source {
        socket.bind(&source.into()).unwrap();
    }
    socket.connect_timeout(&to.into(), LIMIT).unwrap();
    socket.into()
}

pub(super) fn nft(host: &Host, script: &str) {
    let status = host.namespace().inside(|| Command::new("nft").arg(script).status()).unwrap();
    assert!(status.success(), "{script}");
}

/// Asserts that the client's next segment is answered with a reset, or has been.
#[track_caller]
pub(super) fn assert_refused(connection: &mut Connection) {
    let result = connection.client.write_all(b"x").and_then(|()| connection.client.read_exact(&mut [0]));
    assert_eq!(result.map_err(|error| error.kind()), Err(ErrorKind::ConnectionReset));
}

/// Asserts that a connection works if the client sends first, from which a gateway learns its translation.
#[track_caller]
pub(super) fn assert_continues(connection: &mut Connection) {
    connection.client.write_all(b"x").unwrap();
    connection.server.read_exact(&mut [0]).unwrap();
    connection.assert_works();
}
