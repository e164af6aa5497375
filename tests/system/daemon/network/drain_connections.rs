//! `drain_connections` with a real kernel. The state machine has its tests in `tests/simulation/vrrp/drain.rs`.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::thread;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use socket2::{Domain, Socket, Type};

use super::connections::{Connection, LIMIT, command};
use crate::harness::cli::run_command;
use crate::harness::guest;
use crate::harness::lab::Lab;
use crate::harness::node::{Host, Node, Program};
use crate::harness::protocol::{HIGH, LOW, Protocol};

const KEYWORD: &str = "@vrrpd drain_connections 300";
const FIRST_MAC: &str = "02:00:00:00:00:01";
const SECOND_MAC: &str = "02:00:00:00:00:02";

/// Two nodes that listen on port 80, of which the first is MASTER. The bridge is the client.
struct Pair {
    lab: Lab,
    protocol: Protocol,
    nodes: [Node; 2],
    listeners: [TcpListener; 2],
    /// The sysctls and nftables rules of each node before the first move.
    original: [Settings; 2],
}

#[derive(Debug, PartialEq)]
struct Settings {
    sysctls: BTreeSet<String>,
    chains: String,
}

impl Settings {
    fn of(host: &Host) -> Self {
        let mut sysctls = host.settings();
        sysctls.retain(|sysctl| sysctl.contains("/arp_"));
        Self { sysctls, chains: host.output("nft list chains") }
    }
}

impl Pair {
    fn start(protocol: Protocol, lines: &[&str]) -> Self {
        Self::start_in(Lab::new(2), protocol, lines)
    }

    fn start_in(lab: Lab, protocol: Protocol, lines: &[&str]) -> Self {
        lab.add_ipv6_client();
        let first = lab.host(1).start_copy(&protocol.configuration(1, HIGH, lines), &[]);
        lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(protocol.vip()));
        let second = lab.host(2).start_copy(&protocol.configuration(2, LOW, lines), &[]);
        command(&second, &["wait", "VI_1", "served"]);

        let listeners =
            [1, 2].map(|node| lab.host(node).namespace().inside(|| TcpListener::bind("[::]:80")).unwrap());
        let original = [1, 2].map(|node| Settings::of(&lab.host(node)));
        Self { lab, protocol, nodes: [first, second], listeners, original }
    }

    fn vip(&self) -> &'static str {
        self.protocol.bare_vip()
    }

    /// Opens a connection, which the node with this index must accept.
    fn connect(&self, node: usize) -> Connection {
        Connection::open(&self.lab, &self.listeners[node], self.vip())
    }

    fn switch_over(&self) {
        command(&self.nodes[0], &["switchover", "VI_1"]);
        self.wait_for_master(1);
    }

    fn wait_for_master(&self, node: usize) {
        self.lab.wait(LIMIT, "one node holds the VIP", || {
            self.nodes[node].has_address(self.protocol.vip())
                && !self.nodes[1 - node].has_address(self.protocol.vip())
        });
        // The node adds the VIP before it announces it. In between, a new connection would reach the old master.
        command(&self.nodes[node], &["wait", "VI_1", "master"]);
    }

    fn is_on_loopback(&self, node: usize) -> bool {
        self.nodes[node].host().ip_output("address show dev lo").contains(self.vip())
    }

    /// Waits until a node has no VIP on `lo`, and has its original sysctls and rules.
    #[track_caller]
    fn wait_until_restored(&self, node: usize) {
        let host = self.nodes[node].host();
        host.wait(LIMIT, || !self.is_on_loopback(node) && Settings::of(host) == self.original[node]);
        assert!(!self.is_on_loopback(node));
        assert_eq!(Settings::of(host), self.original[node]);
    }

    fn wait_for_status(&self, node: usize, text: &str) {
        let status = || run_command(&self.nodes[node], &["status"]).1;
        if self.nodes[node].host().wait(LIMIT, || status().contains(text)).is_none() {
            panic!("no {text:?} in {}", status());
        }
    }
}

fn nft(host: &Host, script: &str) {
    let status = host.namespace().inside(|| Command::new("nft").arg(script).status()).unwrap();
    assert!(status.success(), "{script}");
}

/// Asserts that the client's next segment is answered with a reset, or has been.
#[track_caller]
fn assert_refused(connection: &mut Connection) {
    let result = connection.client.write_all(b"x").and_then(|()| connection.client.read_exact(&mut [0]));
    assert_eq!(result.map_err(|error| error.kind()), Err(ErrorKind::ConnectionReset));
}

fn move_there_and_back(protocol: Protocol, lines: &[&str]) {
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
    of_first.assert_works();
    assert!(!pair.is_on_loopback(0));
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
fn a_port_that_the_client_has_used_for_both_nodes_is_forwarded_after_a_move_back() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let connect_from_fixed_port = |node: usize| {
        let socket = pair.lab.bridge.inside(|| Socket::new(Domain::IPV4, Type::STREAM, None)).unwrap();
        socket.bind(&SocketAddr::from(([10, 0, 0, 254], 20_000)).into()).unwrap();
        // Closing then sends a reset, which frees the port at once.
        socket.set_linger(Some(Duration::ZERO)).unwrap();
        socket.connect_timeout(&SocketAddr::from(([10, 0, 0, 100], 80)).into(), LIMIT).unwrap();
        Connection::accept(&pair.listeners[node], socket.into())
    };
    let _lasting = pair.connect(0);
    let mut earlier = connect_from_fixed_port(0);
    pair.switch_over();
    earlier.assert_works();
    drop(earlier.client);
    assert!(earlier.server.read(&mut [0]).is_err());

    let mut later = connect_from_fixed_port(1);
    command(&pair.nodes[0], &["switchover", "--back", "VI_1"]);
    pair.wait_for_master(0);
    later.assert_works();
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
        pair.wait_for_status(1, "forwarding the TCP connections of 10.0.0.1 for another ");
        assert!(command(first, &["metrics"]).contains("vrrpd_drain_connections{name=\"VI_1\"} 1\n"));
        assert!(
            command(second, &["metrics"]).contains("_remaining_seconds{name=\"VI_1\",role=\"forwarding\"}")
        );
        assert!(command(second, &["status", "--check"]).starts_with("OK"));
        let (_, doctor) = run_command(first, &["doctor"]);
        assert!(!doctor.contains(" lo"), "{doctor}");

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
fn a_backup_creates_the_chains_before_a_takeover_and_removes_them_if_it_does_not_happen() {
    let pair = Pair::start_in(Lab::new(3), Protocol::V3, &[KEYWORD]);
    // The master's priority 0 reaches both backups, and the one with the higher priority takes over.
    let bystander = pair.lab.host(3);
    let original = Settings::of(&bystander);
    let third = bystander.start_copy(&pair.protocol.configuration(3, LOW / 2, &[KEYWORD]), &[]);
    command(&third, &["wait", "VI_1", "served"]);
    assert_eq!(Settings::of(&bystander), original);

    pair.nodes[0].signal(Signal::SIGTERM);
    pair.lab.wait(LIMIT, "node 3 has the chains", || Settings::of(&bystander) != original);
    pair.lab.wait(LIMIT, "node 3 has removed the chains", || Settings::of(&bystander) == original);
    third.assert_logged("Entering MASTER", 0);
}

#[test]
fn a_stop_waits_for_the_drain_until_a_second_signal() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let mut connection = pair.connect(0);
    pair.nodes[0].signal(Signal::SIGTERM);
    pair.wait_for_master(1);
    pair.wait_for_status(0, "draining 1 TCP connection, ");
    connection.assert_works();

    assert!(pair.nodes[0].stop(Duration::from_secs(10)).success());
    pair.wait_until_restored(0);
}

#[test]
fn an_upgrade_or_a_crash_of_the_vrrp_process_breaks_no_connection() {
    let pair = Pair::start(Protocol::V2, &[KEYWORD]);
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
        }
    }
    pair.wait_for_status(1, "forwarding the TCP connections of the previous master");
    drop(of_first);
    pair.wait_until_restored(0);
}

#[test]
fn after_sigkill_the_kernel_ends_the_drain_and_the_next_daemon_restores_the_rest() {
    let pair = Pair::start(Protocol::V3, &["@vrrpd drain_connections 5"]);
    let mut connection = pair.connect(0);
    pair.switch_over();
    pair.nodes.iter().for_each(Node::kill);
    nft(pair.nodes[0].host(), "flush ruleset");
    assert_eq!(pair.lab.resolve_mac(pair.vip()).as_deref(), Some(SECOND_MAC));

    pair.lab.wait(LIMIT, "the VIP has left lo", || !pair.is_on_loopback(0));
    assert_refused(&mut connection);
    for (index, node) in pair.nodes.iter().enumerate() {
        node.restart_with(env!("CARGO_BIN_EXE_vrrpd").as_ref(), &["--clean-up"]);
        pair.wait_until_restored(index);
    }
}

#[test]
fn a_flushed_table_is_restored_with_the_connections_of_the_master() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let mut of_first = pair.connect(0);
    pair.switch_over();
    let master = pair.nodes[1].host();
    // A site that saves its ruleset at this moment must be able to load it at the next boot.
    nft(master, &master.output("nft list ruleset").replace("keepalived_drain", "saved"));
    nft(master, "flush ruleset");
    let mut of_second = pair.connect(1);

    pair.lab.wait(LIMIT, "the rules are back", || {
        master.output("nft list ruleset").contains(": 02:00:00:00:00:01")
    });
    of_second.assert_works();
    of_first.assert_works();
}

#[test]
fn a_full_table_stops_the_forwarding_and_new_connections_still_work() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let mut of_first = pair.connect(0);
    pair.switch_over();
    let mut before = pair.connect(1);
    // The rule adds this element when it cannot record a SYN.
    nft(pair.nodes[1].host(), "add element netdev keepalived_drain overflow_ipv4 { 10.0.0.100 }");
    let mut after = pair.connect(1);

    assert_refused(&mut of_first);
    pair.nodes[1].wait_for_log("stopped forwarding the TCP connections of 10.0.0.100");
    pair.wait_until_restored(1);
    before.assert_works();
    after.assert_works();
}

#[test]
fn the_new_master_gets_the_replies_to_connections_that_it_opens_from_the_vip() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    pair.switch_over();
    let master = pair.nodes[1].host();
    nft(
        master,
        "add table ip site { chain out { type nat hook postrouting priority 100; tcp dport 81 snat to 10.0.0.100; }; }",
    );

    let listener = pair.lab.bridge.inside(|| TcpListener::bind("10.0.0.254:81")).unwrap();
    let address = listener.local_addr().unwrap();
    let client = master.namespace().inside(|| TcpStream::connect_timeout(&address, LIMIT)).unwrap();
    let mut connection = Connection::accept(&listener, client);
    assert_eq!(connection.server.peer_addr().unwrap().ip().to_string(), pair.vip());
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

#[test]
fn a_drain_changes_no_other_address_of_lo_and_no_reply_for_one() {
    for (arp_ignore, other_mac) in [("0", Some(FIRST_MAC)), ("1", None)] {
        let lab = Lab::new(2);
        lab.host(1).set_sysctl("net/ipv4/conf/all/arp_ignore", arp_ignore);
        lab.host(1).ip("address add 10.0.0.77/32 dev lo");
        let pair = Pair::start_in(lab, Protocol::V3, &[KEYWORD]);
        let _connection = pair.connect(0);
        pair.switch_over();
        assert_eq!(pair.lab.resolve_mac("10.0.0.77").as_deref(), other_mac);

        // Only the draining node could answer now, although the master may still announce the VIP.
        pair.nodes[1].host().set_sysctl("net/ipv4/conf/eth0/arp_ignore", "8");
        assert_ne!(pair.lab.resolve_mac(pair.vip()).as_deref(), Some(FIRST_MAC));
    }
}

#[test]
fn a_vip_that_the_operator_has_on_lo_stays_there() {
    let lab = Lab::new(2);
    lab.host(1).set_sysctl("net/ipv4/conf/all/arp_ignore", "1");
    lab.host(1).ip("address add 10.0.0.100/32 dev lo");
    let before = lab.host(1).ip_output("address show dev lo");
    let pair = Pair::start_in(lab, Protocol::V3, &[KEYWORD]);
    pair.switch_over();
    pair.nodes[0].wait_for_log("the drain has ended");
    assert!(pair.nodes[0].stop(LIMIT).success());
    assert_eq!(pair.nodes[0].host().ip_output("address show dev lo"), before);
}

#[test]
fn a_predecessor_that_routes_returns_a_segment_once_and_the_client_is_reset() {
    let (lab, protocol) = (Lab::new(2), Protocol::V3);
    let router = lab.host(1);
    router.set_sysctl("net/ipv4/ip_forward", "1");
    // The kernel would otherwise drop the segments for which it still has a socket.
    router.set_sysctl("net/ipv4/ip_early_demux", "0");
    nft(
        &router,
        "add table ip site { chain routed { type filter hook forward priority 0; tcp flags psh counter; }; }",
    );
    let first = router.start(Program::Peer, &protocol.configuration(1, HIGH, &[]));
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(protocol.vip()));
    let second = lab.host(2).start(Program::Subject, &protocol.configuration(2, LOW, &[KEYWORD]));
    command(&second, &["wait", "VI_1", "served"]);
    let listener = router.namespace().inside(|| TcpListener::bind("0.0.0.0:80")).unwrap();
    let mut connection = Connection::open(&lab, &listener, protocol.bare_vip());

    first.stop(LIMIT);
    second.wait_for_log("forwarding the TCP connections of 10.0.0.1");
    lab.wait(LIMIT, "node 2 holds the VIP", || second.has_address(protocol.vip()));
    assert_eq!(lab.resolve_mac(protocol.bare_vip()).as_deref(), Some(SECOND_MAC));
    assert_refused(&mut connection);
    let routed = router.output("nft list chain ip site routed");
    assert!(routed.contains("counter packets 1 "), "{routed}");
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

mod in_guest {
    use super::*;

    /// The kernel of user-mode Linux is started without the modules of nftables.
    #[test]
    fn a_kernel_without_the_netdev_family_gets_a_problem_and_fails_over() {
        if !guest::is_inside() {
            return guest::rerun_in_uml();
        }
        let (lab, protocol) = (Lab::new(2), Protocol::V3);
        let first = lab.host(1).start(Program::Subject, &protocol.configuration(1, HIGH, &[KEYWORD]));
        first.wait_for_log("`drain_connections` has no effect");
        let second = lab.host(2).start(Program::Subject, &protocol.configuration(2, LOW, &[KEYWORD]));
        command(&second, &["wait", "VI_1", "backup"]);
        lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(protocol.vip()));
        assert!(run_command(&first, &["status", "--json"]).1.contains("drain_unavailable"));

        command(&first, &["switchover", "--force", "VI_1"]);
        lab.wait(LIMIT, "node 2 holds the VIP", || second.has_address(protocol.vip()));
        first.assert_logged("draining", 0);
        assert!(!first.host().ip_output("address show").contains(protocol.bare_vip()));
    }
}
