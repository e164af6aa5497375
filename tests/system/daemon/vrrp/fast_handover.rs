//! `fast_handover` on a real link. The `outage` benchmark measures its effect on a client.

use std::fs;
use std::io::{ErrorKind, Read};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;

use crate::harness::bench::{Bench, START};
use crate::harness::cli::run_command;
use crate::harness::guest;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::pair::{Pair, assert_no_problem};
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::script::executable;
use crate::harness::tap::{Frame, Tap};

const KEYWORD: &str = "@vrrpd fast_handover";
const MASTER_MAC: &str = "02:00:00:00:00:01";
const BACKUP_MAC: &str = "02:00:00:00:00:02";

/// Starts a master with the keyword, and a `backup` without it. The second gratuitous ARP is not due
/// during a test.
fn pair(protocol: Protocol, backup: Program, lines: &[&str]) -> Pair {
    let common = [&["advert_int 1", "garp_master_delay 60"], lines].concat();
    let configurations = [
        protocol.configuration(1, HIGH, &[&common[..], &[KEYWORD]].concat()),
        protocol.configuration(2, 150, &common),
    ];
    Pair::settled_between(protocol, [Program::Vrrpd, backup], configurations)
}

/// Whether a frame is a gratuitous ARP request or an unsolicited neighbor advertisement from node 2.
fn is_announcement(frame: &Frame) -> bool {
    frame.bytes[11] == 2
        && match frame.bytes[12..14] {
            [0x08, 0x06] => frame.bytes[28..32] == frame.bytes[38..42],
            [0x86, 0xdd] => frame.bytes[..6] == [0x33, 0x33, 0, 0, 0, 1] && frame.bytes[54] == 136,
            _ => false,
        }
}

/// Whether a frame is an ARP probe or a multicast neighbor solicitation from node 1.
fn is_probe(frame: &Frame) -> bool {
    frame.bytes[11] == 1
        && match frame.bytes[12..14] {
            [0x08, 0x06] => frame.bytes[28..32] == [0; 4],
            [0x86, 0xdd] => frame.bytes[..2] == [0x33, 0x33] && frame.bytes[54] == 135,
            _ => false,
        }
}

#[test]
fn a_master_that_stops_answers_until_the_successor_advertises() {
    let bench = Bench::new(Protocol::V3);
    let advert = |priority| bench.advert(priority).every(2);
    let node = bench.start_master_after(&advert(0), HIGH, &[KEYWORD, "advert_int 2"]);
    node.signal(Signal::SIGTERM);
    node.wait_for_log("keeping the VIPs until another node takes over");
    assert!(bench.lab.resolve_mac(Protocol::V3.bare_vip()).is_some());

    bench.send(&advert(LOW));
    node.wait_for_log("10.0.0.77 is taking over with priority 100");
    bench.lab.wait(START, "the daemon exits", || node.exit_status().is_some_and(|status| status.success()));
    assert!(!node.has_address(Protocol::V3.vip()));
    assert!(bench.adverts_after(bench.last_sent()).is_empty(), "the lower priority was answered");
}

#[test]
fn scripts_and_fifo_lines_start_with_the_handover_and_a_hanging_script_does_not_delay_it() {
    let (bench, directory) = (Bench::new(Protocol::V3), tempfile::tempdir().unwrap());
    let (log, fifo) = (directory.path().join("log"), directory.path().join("fifo"));
    let script = executable(
        directory.path(),
        "notify",
        &format!("echo script $3 >> {}; exec sleep 60", log.display()),
    );
    let reader = executable(directory.path(), "reader", &format!("exec cat $1 >> {}", log.display()));
    let globals = format!(
        "child_wait_time 1\nglobal_defs {{\nnotify_wait 0\nnotify_fifo {}\nnotify_fifo_script {}\n}}\n",
        fifo.display(),
        reader.display()
    );
    let lines =
        [KEYWORD, "advert_int 2", "nopreempt", "state BACKUP", &format!("notify {}", script.display())];
    let node =
        bench.lab.host(1).start(Program::Vrrpd, &(Protocol::V3.configuration(1, HIGH, &lines) + &globals));
    let has_notified = |state: &str, times: usize| {
        let text = fs::read_to_string(&log).unwrap_or_default();
        [format!("script {state}"), format!("\"VI_1\" {state}")]
            .iter()
            .all(|line| text.matches(line).count() == times)
    };
    node.wait_for_log("Entering BACKUP STATE");
    bench.send(&bench.advert(0).every(2));
    bench.lab.wait(START, "MASTER is notified", || has_notified("MASTER", 1));

    let (status, output) = run_command(&node, &["switchover", "VI_1"]);
    assert_eq!(status, Some(1), "{output}");
    bench
        .lab
        .wait(START, "MASTER is notified again", || has_notified("BACKUP", 2) && has_notified("MASTER", 2));
    assert_eq!(node.host().count_removals(Protocol::V3.vip()), 0);

    node.signal(Signal::SIGTERM);
    bench.lab.wait(START, "STOP is notified", || has_notified("STOP", 1));
    assert!(node.has_address(Protocol::V3.vip()));
    bench.send(&bench.advert(LOW).every(2));
    bench
        .lab
        .wait(Duration::from_millis(500), "the VIP is removed", || !node.has_address(Protocol::V3.vip()));
    bench.lab.wait(START, "the daemon exits", || node.exit_status().is_some());
    assert!(has_notified("STOP", 1));
}

/// Returns whether the VIP refuses a TCP connection and a UDP datagram to a port on which nothing listens.
fn refusals(bench: &Bench) -> [bool; 2] {
    const TIMEOUT: Duration = Duration::from_millis(200);
    let server = SocketAddr::new(bench.protocol.bare_vip().parse().unwrap(), 9);
    bench.lab.bridge.inside(|| {
        let socket = UdpSocket::bind(if server.is_ipv6() { "[::]:0" } else { "0.0.0.0:0" }).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket.connect(server).unwrap();
        socket.send(b"?").unwrap();
        let errors =
            [TcpStream::connect_timeout(&server, TIMEOUT).unwrap_err(), socket.recv(&mut [0]).unwrap_err()];
        errors.map(|error| error.kind() == ErrorKind::ConnectionRefused)
    })
}

#[test]
fn a_master_refuses_no_connection_while_it_waits_for_a_successor() {
    for protocol in [Protocol::V3, Protocol::V3Ipv6] {
        let bench = Bench::new(protocol);
        let lines = [KEYWORD, "advert_int 2", "nopreempt", "state BACKUP"];
        let node = bench.start_master_after(&bench.advert(0).every(2), HIGH, &lines);
        let has_rule = || node.host().output("nft list ruleset").contains(protocol.bare_vip());
        assert!(bench.lab.resolve_mac(protocol.bare_vip()).is_some());
        assert_eq!(refusals(&bench), [true; 2]);

        let mut switchover = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
        switchover.arg("-r").arg(node.directory().join("vrrp.pid")).args(["switchover", "VI_1"]);
        let mut switchover = switchover.spawn().unwrap();
        bench.lab.wait(START, "the rule is installed", has_rule);
        assert_eq!(refusals(&bench), [false; 2]);

        assert_eq!(switchover.wait().unwrap().code(), Some(1));
        bench.lab.wait(START, "the master has resumed", || !has_rule());
        assert_eq!(refusals(&bench), [true; 2]);

        assert!(node.stop(START).success());
        assert_eq!(node.host().output("nft list ruleset"), "");
    }
}

mod in_guest {
    use super::*;

    /// The kernel of user-mode Linux has no nftables for IPv4.
    #[test]
    fn a_kernel_without_nftables_gets_one_warning() {
        guest::in_uml(|| {
            let lab = Lab::new(2);
            let start = |number, priority| {
                let lines = [KEYWORD, "advert_int 1", "nopreempt", "state BACKUP"];
                lab.host(number).start(Program::Vrrpd, &Protocol::V3.configuration(number, priority, &lines))
            };
            let first = start(1, HIGH);
            lab.wait(Duration::from_secs(30), "node 1 holds the VIP", || {
                first.has_address(Protocol::V3.vip())
            });
            let second = start(2, 150);
            lab.wait(Duration::from_secs(30), "node 2 is BACKUP", || second.count_log("master set to") > 0);

            for node in [&first, &second, &first] {
                let (status, output) = run_command(node, &["switchover", "VI_1"]);
                assert!(
                    status == Some(0) && output.contains("before this node released the VIP"),
                    "{output}"
                );
            }
            assert!(first.stop(START).success());
            first.assert_logged("nftables is not available", 1);
            first.assert_logged("firewall rules", 0);
        });
    }
}

#[test]
fn a_new_daemon_waits_for_the_handover_of_an_orphaned_vrrp_process() {
    let bench = Bench::new(Protocol::V3);
    let node = bench.start_master_after(&bench.advert(0).every(2), HIGH, &[KEYWORD, "advert_int 2"]);
    node.wait_for_log("Startup complete");
    node.signal(Signal::SIGKILL);
    node.restart();
    bench.lab.wait(START, "the new daemon runs", || node.count_log("Startup complete") == 2);
    node.assert_logged("keeping the VIPs", 1);
    node.assert_logged("Resuming MASTER STATE", 0);
}

/// This corrects the clients that have resolved the VIP during the overlap.
#[test]
fn vrrpd_announces_again_after_the_last_probe() {
    for protocol in [Protocol::V3, Protocol::V3Ipv6] {
        let pair = pair(protocol, Program::Vrrpd, &[]);
        assert_eq!(pair.lab.resolve_mac(protocol.bare_vip()).as_deref(), Some(MASTER_MAC));
        let tap = Tap::new(&pair.lab);
        assert!(pair.master.stop(START).success());
        pair.lab.wait(START, "node 2 announces after the probe", || {
            let frames = tap.filter(|frame| is_probe(frame) || is_announcement(frame));
            frames.iter().any(is_probe) && frames.last().is_some_and(is_announcement)
        });
        assert_eq!(pair.lab.resolve_mac(protocol.bare_vip()).as_deref(), Some(BACKUP_MAC));
        assert_no_problem(&pair.backup);
    }
}

#[test]
fn keepalived_announces_again_after_a_last_advert() {
    const FIRST_BURST: usize = 5;
    let pair = pair(Protocol::V2, Program::Peer, &["higher_prio_send_advert"]);
    let tap = Tap::new(&pair.lab);
    assert!(pair.master.stop(START).success());
    pair.lab.wait(START, "node 2 announces again", || tap.filter(is_announcement).len() > FIRST_BURST);
    assert_eq!(pair.lab.resolve_mac(Protocol::V2.bare_vip()).as_deref(), Some(BACKUP_MAC));
}

#[test]
fn connections_are_reset_and_the_switch_learns_the_successors_port() {
    let pair = pair(Protocol::V3, Program::Peer, &["use_vmac", "nopreempt", "@vrrpd reset_connections"]);
    let listener = pair.master.host().namespace().inside(|| TcpListener::bind("0.0.0.0:80")).unwrap();
    let mut client = pair.lab.bridge.inside(|| TcpStream::connect("10.0.0.100:80")).unwrap();
    client.set_read_timeout(Some(START)).unwrap();
    let _server = listener.accept().unwrap();
    let tap = Tap::new(&pair.lab);

    let (status, output) = run_command(&pair.master, &["switchover", "VI_1"]);
    assert_eq!(status, Some(0), "{output}");
    assert!(output.contains("before this node released the VIP"), "{output}");
    assert_eq!(client.read(&mut [0]).map_err(|error| error.kind()), Err(ErrorKind::ConnectionReset));

    // The reset has moved the virtual MAC address back, and the next advert is a second away.
    let is_probe = |frame: &Frame| frame.bytes[12..14] == [8, 6] && frame.bytes[28..32] == [0; 4];
    pair.lab.wait(START, "node 1 probes for the VIP", || !tap.filter(is_probe).is_empty());
    pair.lab.wait(Duration::from_millis(500), "the switch has learned port 2", || {
        pair.lab.bridge.output("bridge fdb show br br0").contains("00:00:5e:00:01:33 dev port2")
    });
}

#[test]
fn the_peer_preempts_early_only_if_its_priority_is_higher() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("penalty");
    let protocol = Protocol::V2Ah;
    let master = format!("track_file penalty {{\nfile {}\nweight -1\n}}\n", file.display())
        + &protocol.configuration(1, HIGH, &[KEYWORD, "track_file {\npenalty\n}"]);
    // The backup's own timer is too long to cause the takeover.
    let backup = protocol.configuration(2, LOW, &["down_timer_adverts 60"]);
    let pair = Pair::settled_between(protocol, [Program::Vrrpd, Program::Peer], [master, backup]);

    fs::write(&file, "100").unwrap();
    pair.master.wait_for_log("calling an election at priority 100");
    pair.lab.assert_holds(protocol.interval(), "node 2 stays BACKUP", || {
        pair.backup.count_log("Entering MASTER") == 0
    });

    fs::write(&file, "101").unwrap();
    pair.lab.wait(START, "the VIP moves", || {
        pair.backup.has_address(protocol.vip()) && !pair.master.has_address(protocol.vip())
    });
}
