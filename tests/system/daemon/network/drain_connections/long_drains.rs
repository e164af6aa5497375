//! Drains without a time limit, and the failures that end them.

use std::io::Read;
use std::net::{SocketAddr, UdpSocket};
use std::process::Command;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use socket2::{Domain, Socket, Type};
use vrrpd_proto::drain::CHECK_TOLERANCE;

use super::super::connections::{Connection, LIMIT, command};
use super::hiccups::wait_for_takeover;
use super::pair::{KEYWORD, Pair, assert_refused, listen};
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::protocol::Protocol;

/// The shortest lease of the kernel state.
const LEASE: Duration = Duration::from_secs(30);
/// The number of new connections after which a master forgets the ended ones.
const CONNECTIONS_PER_CLEANUP: u16 = 25_000;

/// Moves the VIP to the second node by a pause of the first, and back after `meanwhile`.
fn during_pause<T>(pair: &Pair, meanwhile: impl FnOnce() -> T) -> T {
    let worker = pair.nodes[0].worker().unwrap();
    kill(worker, Signal::SIGSTOP).unwrap();
    wait_for_takeover(pair);
    let result = meanwhile();
    kill(worker, Signal::SIGCONT).unwrap();
    pair.wait_for_master(0);
    result
}

/// Like [`during_pause`], but a slow machine may take any time.
fn during_link_failure<T>(pair: &Pair, meanwhile: impl FnOnce() -> T) -> T {
    pair.nodes[0].host().unplug();
    wait_for_takeover(pair);
    let result = meanwhile();
    pair.nodes[0].host().plug();
    pair.wait_for_master(0);
    result
}

fn is_master(pair: &Pair, node: usize) -> bool {
    run_command(&pair.nodes[node], &["wait", "VI_1", "master", "--timeout", "0"]).0 == Some(0)
}

/// Leaves a connection of each family on the backup, for longer than the lease.
pub(super) fn outlast_the_lease(protocol: Protocol) {
    let lines = ["@vrrpd drain_connections 2", "virtual_ipaddress_excluded {\n2001:db8::100/64\n}"];
    let pair = Pair::start(protocol, &lines);
    let mut connections = during_link_failure(&pair, || {
        [pair.connect(1), Connection::open(&pair.lab, &pair.listeners[1], "2001:db8::100")]
    });
    pair.wait_for_status(1, "draining 2 TCP connections, without a time limit");

    pair.lab.assert_holds(LEASE + Duration::from_secs(5), "node 2 drains", || {
        pair.nodes[1].count_log("the drain has ended") == 0
    });
    connections.iter_mut().for_each(Connection::assert_works);
    assert!(is_master(&pair, 0) && !is_master(&pair, 1));
    for node in &pair.nodes {
        assert!(command(node, &["status", "--check"]).starts_with("OK"));
    }

    let output = command(&pair.nodes[1], &["maintenance", "on", "--all"]);
    assert!(output.contains("time limit; TCP connections that were still open: 2"), "{output}");
    connections.iter_mut().for_each(Connection::assert_reset);
    pair.wait_until_restored(0);
    pair.wait_until_restored(1);
}

#[test]
fn a_drain_outlasts_its_lease_until_a_command_starts_the_limit() {
    outlast_the_lease(Protocol::V3);
}

/// Sends a SYN to a closed port of the VIP from each of many ports.
fn attempt_connections(pair: &Pair, to_port: u16) {
    let to = SocketAddr::new(pair.service().ip(), to_port);
    pair.lab.bridge.inside(|| {
        for port in 1024..=1024 + CONNECTIONS_PER_CLEANUP {
            let socket = Socket::new(Domain::IPV4, Type::STREAM.nonblocking(), None).unwrap();
            socket.bind(&SocketAddr::from(([0; 4], port)).into()).unwrap();
            assert!(socket.connect(&to.into()).is_err());
        }
    });
}

/// Makes the master replace both sets of its own connections.
pub(super) fn forget_ended_connections(protocol: Protocol) {
    let pair = Pair::start(protocol, &[KEYWORD]);
    let mut of_first = pair.connect(0);
    pair.switch_over();
    let mut of_second = pair.connect(1);

    let master = pair.nodes[1].host();
    let has_attempt = |set: &str| {
        let get =
            format!("get element netdev keepalived_drain {set} {{ 10.0.0.254 . 1024 . 10.0.0.100 . 81 }}");
        master.namespace().inside(|| Command::new("nft").arg(get).output()).unwrap().status.success()
    };

    attempt_connections(&pair, 81);
    pair.lab.wait(LIMIT, "the first set is replaced", || !has_attempt("own_connections_ipv4"));
    assert!(has_attempt("own_connections_copy_ipv4"));
    attempt_connections(&pair, 82);
    pair.lab.wait(LIMIT, "the second set is replaced", || !has_attempt("own_connections_copy_ipv4"));

    of_first.assert_works();
    of_second.assert_works();
}

#[test]
fn the_master_forgets_ended_connections_but_not_idle_ones() {
    forget_ended_connections(Protocol::V2);
}

#[test]
fn a_refused_probe_ends_a_drain_sooner_than_another_failure() {
    let lab = Lab::new(2);
    let service = listen(&lab.host(1), 81);
    let check = "vrrp_script service {\nprobe tcp 127.0.0.1:81\ninterval 0.2\ntimeout 10\n}\n";
    let pair = Pair::start_edited(lab, Protocol::V3, &[KEYWORD], |number, text| {
        let tracked = format!("{KEYWORD}\ntrack_script {{\nservice\n}}");
        if number == 1 { check.to_owned() + &text.replace(KEYWORD, &tracked) } else { text }
    });
    let mut connection = pair.connect(0);

    drop(service);
    pair.wait_for_master(1);
    connection.client.set_read_timeout(Some(CHECK_TOLERANCE - Duration::from_secs(2))).unwrap();
    connection.assert_reset();
}

/// A pause must end within seconds, and TCP retransmits at fixed times, so these tests run alone.
mod exclusive {
    use super::*;

    /// Lets the frames for the first node wait in a queue, or releases them. Two frames use up the tokens of a slow
    /// queue, and wake a fast one.
    fn shape_frames_for_first_node(pair: &Pair, limits: &str) {
        let arguments = format!("qdisc replace dev port1 root tbf {limits} limit 1000000");
        pair.lab.bridge.inside(|| {
            assert!(Command::new("tc").args(arguments.split(' ')).status().unwrap().success());
            let filler = UdpSocket::bind("0.0.0.0:0").unwrap();
            for _ in 0..2 {
                filler.send_to(&[0; 1400], "10.0.0.1:9").unwrap();
            }
        });
    }

    #[test]
    fn a_syn_that_has_waited_for_a_paused_master_breaks_no_connection() {
        let pair = Pair::start_in(Lab::new(3), Protocol::V3, &[KEYWORD]);
        // The bridge itself would not retransmit a segment that is still in its own queue.
        let client = pair.lab.host(3);
        pair.connect_from(&client, 0).assert_works();
        pair.lab.resolve_mac("10.0.0.1").unwrap();
        let worker = pair.nodes[0].worker().unwrap();
        shape_frames_for_first_node(&pair, "rate 8bit burst 1600");
        kill(worker, Signal::SIGSTOP).unwrap();

        // The second node gets the retransmission of the SYN.
        let mut connection = pair.connect_from(&client, 1);
        shape_frames_for_first_node(&pair, "rate 10gbit burst 1000000");
        kill(worker, Signal::SIGCONT).unwrap();
        pair.wait_for_master(0);
        connection.assert_works();
    }

    /// Linux retransmits after about 3.3 s, and next after 6.6 s.
    const BEFORE_FIFTH_RETRANSMISSION: Duration = Duration::from_millis(5500);

    #[test]
    fn a_client_of_a_dead_master_is_reset_without_a_further_retransmission() {
        for protocol in [Protocol::V3, Protocol::V3Ipv6] {
            let pair = Pair::start(protocol, &[KEYWORD]);
            let mut connection = pair.connect(0);
            let began = Instant::now();
            pair.nodes[0].host().unplug();
            assert_refused(&mut connection);
            assert!(began.elapsed() < BEFORE_FIFTH_RETRANSMISSION, "{:?}", began.elapsed());
        }
    }

    #[test]
    fn a_port_that_the_master_has_served_is_forwarded_after_a_further_hiccup() {
        let pair = Pair::start(Protocol::V3, &[KEYWORD]);
        let mut lasting = during_pause(&pair, || pair.connect(1));
        let mut earlier = pair.connect_from_fixed_port(0);
        drop(earlier.client);
        assert!(earlier.server.read(&mut [0]).is_err());

        let mut later = during_pause(&pair, || pair.connect_from_fixed_port(1));
        later.assert_works();
        lasting.assert_works();
    }

    #[test]
    fn the_forwarding_resumes_after_a_long_pause_of_the_draining_node() {
        let pair = Pair::start(Protocol::V2, &[KEYWORD]);
        let mut connection = pair.connect(0);
        pair.switch_over();

        let processes = [pair.nodes[0].supervisor(), pair.nodes[0].worker().unwrap()];
        for process in processes {
            kill(process, Signal::SIGSTOP).unwrap();
        }
        pair.nodes[1].wait_for_log("stopped forwarding");
        for process in processes {
            kill(process, Signal::SIGCONT).unwrap();
        }

        let has_rules = || pair.nodes[1].count_log("forwarding the TCP connections of 10.0.0.1") == 2;
        pair.lab.wait(LIMIT, "node 2 forwards again", has_rules);
        connection.assert_works();
    }
}
