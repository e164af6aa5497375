//! BFD sessions with keepalived and FRR: IPv4 and IPv6, single hop and multihop, reloads, crashes of the BFD
//! process, and invalid packets.

mod drops;
mod privileges;
mod scopes;

use std::fs;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, User, chown};
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Host, Node, Program};
use crate::harness::notifier::Lines;
use crate::harness::wire::Wire;

/// Time limit for a session to come up. Until then both ends send about one packet per second.
const UP_TIMEOUT: Duration = Duration::from_secs(15);
/// Allowance for delays on a busy test machine.
const SLACK: Duration = Duration::from_secs(2);

/// Returns a `bfd_instance` block for a session with node `other`, with extra lines.
fn block(name: &str, other: u8, is_ipv6: bool, lines: &str) -> String {
    let neighbor = if is_ipv6 { format!("2001:db8::{other}") } else { format!("10.0.0.{other}") };
    format!(
        "bfd_instance {name} {{\nneighbor_ip {neighbor}\nmin_rx 200\nmin_tx 200\nmultiplier 5\n{lines}\n}}\n"
    )
}

/// The single-hop sessions with node `other`, one for each address family.
fn single_hop(other: u8) -> String {
    block("one", other, false, "") + &block("one6", other, true, "")
}

/// The multihop sessions of node `own` with node `other`, one for each address family.
fn multihop(own: u8, other: u8) -> String {
    block("many", other, false, &format!("multihop\nmax_hops 5\nsource_ip 10.0.0.{own}"))
        + &block("many6", other, true, &format!("multihop\nmax_hops 5\nsource_ip 2001:db8::{own}"))
}

const SINGLE_HOP: [&str; 2] = ["one", "one6"];
const MULTIHOP: [&str; 2] = ["many", "many6"];

fn is_up(node: &Node, name: &str) -> bool {
    let count = |text: &str| node.count_log(&format!("({name}) Entering {text}"));
    count("Up") > count("Down")
}

fn wait_until_up(lab: &Lab, nodes: &[&Node], names: &[&str]) {
    lab.wait(UP_TIMEOUT, "all sessions are up at both ends", || {
        nodes.iter().all(|node| names.iter().all(|name| is_up(node, name)))
    });
}

/// The BFD neighbors of node 1. keepalived 2.2.7 has no `multihop`, so a second vrrpd is the neighbor for
/// multihop sessions.
struct Neighbors {
    single_hop: Node,
    multihop: Node,
}

impl Neighbors {
    /// Returns the configuration of node 1, with single-hop and multihop BFD sessions.
    fn sessions() -> String {
        single_hop(2) + &multihop(1, 3)
    }

    /// Starts the BFD neighbors on nodes 2 and 3, and waits until their sessions with the node `ours` are up.
    fn start(lab: &Lab, ours: &Node) -> Self {
        let neighbors = Self {
            single_hop: lab.host(2).start(Program::Peer, &single_hop(1)),
            multihop: lab.host(3).start(Program::Subject, &multihop(3, 1)),
        };
        wait_until_up(lab, &[ours, &neighbors.single_hop], &SINGLE_HOP);
        wait_until_up(lab, &[ours, &neighbors.multihop], &MULTIHOP);
        neighbors
    }

    fn assert_no_session_went_down(&self, lab: &Lab, ours: &Node) {
        lab.assert_holds(Duration::from_secs(2), "all sessions stay up", || {
            SINGLE_HOP.iter().chain(&MULTIHOP).all(|name| is_up(ours, name))
                && [&self.single_hop, &self.multihop].iter().all(|node| node.count_log("Entering Down") == 0)
        });
    }
}

/// Starts a killed keepalived again. 2.2.7 does not start while a pid file names a process that has not been reaped yet.
pub(crate) fn restart_killed_peer(peer: &Node) {
    for file in ["parent.pid", "bfd.pid"] {
        fs::remove_file(peer.directory().join(file)).unwrap();
    }
    peer.restart();
}

/// Waits until the BFD process has opened a single-hop receive socket, which it does after dropping its privileges.
pub(crate) fn wait_until_listening(lab: &Lab, node: &Node) {
    lab.wait(UP_TIMEOUT, "the BFD process listens", || {
        bfd_process(node).is_some() && node.host().output("ss -uan sport = :3784").contains(":3784")
    });
}

/// Returns the PID of the active BFD process.
pub(crate) fn bfd_process(node: &Node) -> Option<Pid> {
    let text = fs::read_to_string(node.directory().join("bfd.pid")).ok()?;
    text.trim().parse().ok().map(Pid::from_raw)
}

/// Asserts that the BFD sessions `names` come up, expire when the keepalived neighbor is killed, recover when
/// it restarts, and end when node 1 stops.
fn follow_keepalived(our_sessions: &str, their_sessions: &str, names: &[&str]) {
    let lab = Lab::new(2);
    let ours = lab.host(1).start(Program::Subject, our_sessions);
    let theirs = lab.host(2).start(Program::Peer, their_sessions);
    wait_until_up(&lab, &[&ours, &theirs], names);
    let is_fast = || ours.count_log("Detection time is 1000000 us") == names.len();
    lab.wait(UP_TIMEOUT, "the configured intervals take effect", is_fast);
    theirs.kill();
    let all_expired =
        || names.iter().all(|name| ours.count_log(&format!("({name}) Expired after 1000 ms")) == 1);
    lab.wait(Duration::from_secs(1) + SLACK, "all sessions expire", all_expired);
    restart_killed_peer(&theirs);
    wait_until_up(&lab, &[&ours, &theirs], names);
    // An orderly stop is signalled to the neighbor as Administratively Down.
    let stopped = Instant::now();
    ours.stop(SLACK * 2);
    let text = "Remote diagnostic - Administratively Down";
    lab.wait(SLACK, "the neighbor receives Administratively Down", || theirs.logged_since(stopped, text));
}

#[test]
fn single_hop_sessions_come_up_with_keepalived_and_end_with_it() {
    follow_keepalived(&single_hop(2), &single_hop(1), &SINGLE_HOP);
}

mod keepalived_2_4 {
    use super::{MULTIHOP, SINGLE_HOP, follow_keepalived, multihop, single_hop};

    #[test]
    fn sessions_of_every_kind_come_up_with_keepalived_and_end_with_it() {
        let all = |own, other| single_hop(other) + &multihop(own, other);
        follow_keepalived(&all(1, 2), &all(2, 1), &[SINGLE_HOP, MULTIHOP].concat());
    }
}

#[test]
fn either_end_of_a_session_may_be_passive() {
    for passive in [Program::Subject, Program::Peer] {
        let lab = Lab::new(2);
        let lines = |program| if program == passive { "passive" } else { "" };
        let ours = lab.host(1).start(Program::Subject, &block("a", 2, false, lines(Program::Subject)));
        let theirs = lab.host(2).start(Program::Peer, &block("a", 1, false, lines(Program::Peer)));
        wait_until_up(&lab, &[&ours, &theirs], &["a"]);
    }
}

#[test]
fn no_neighbor_notices_reloads_and_crashes_of_the_bfd_process() {
    let lab = Lab::new(3);
    let ours = lab.host(1).start(Program::Subject, &Neighbors::sessions());
    let neighbors = Neighbors::start(&lab, &ours);
    let are_started = |count: usize| {
        let started = || ours.count_log("Starting BFD child process") == count;
        lab.wait(UP_TIMEOUT, "a standby BFD process starts", started);
    };
    for turn in 1..=3 {
        are_started(2 * turn);
        let dead = bfd_process(&ours).unwrap();
        kill(dead, Signal::SIGKILL).unwrap();
        lab.wait(UP_TIMEOUT, "the standby BFD process takes over", || {
            bfd_process(&ours).is_some_and(|pid| pid != dead)
        });
        are_started(2 * turn + 1);
        let more = block(&format!("new{turn}"), 9, false, "");
        ours.write_configuration(
            &(Neighbors::sessions().replace("min_tx 200", &format!("min_tx {}", 200 - turn)) + &more),
        );
        ours.signal(Signal::SIGHUP);
        lab.wait(UP_TIMEOUT, "reloaded", || ours.count_log("Reload complete") == turn);
    }
    neighbors.assert_no_session_went_down(&lab, &ours);
}

#[test]
fn no_neighbor_notices_an_upgrade() {
    let lab = Lab::new(3);
    let ours = lab.host(1).start_copy(&Neighbors::sessions(), &[]);
    let neighbors = Neighbors::start(&lab, &ours);
    for _ in 0..2 {
        let before = bfd_process(&ours);
        let (status, output) = run_command(&ours, &["upgrade"]);
        assert_eq!(status, Some(0), "{output}");
        lab.wait(UP_TIMEOUT, "a new BFD process takes over", || {
            bfd_process(&ours).is_some_and(|pid| Some(pid) != before)
        });
    }
    neighbors.assert_no_session_went_down(&lab, &ours);
}

/// Returns a frame with a BFD control packet for node 1 and the source address 10.0.0.`source`.
fn frame(source: u8, ttl: u8, packet: &[u8]) -> Vec<u8> {
    let length = |more: usize| u16::try_from(packet.len() + more).unwrap().to_be_bytes();
    let mut ip =
        [&[0x45, 0][..], &length(28), &[0, 0, 0x40, 0, ttl, 17, 0, 0, 10, 0, 0, source, 10, 0, 0, 1]]
            .concat();
    let sum: u32 = ip.chunks(2).map(|word| u32::from(word[0]) << 8 | u32::from(word[1])).sum();
    let sum = !u16::try_from((sum & 0xffff) + (sum >> 16)).unwrap();
    ip[10..12].copy_from_slice(&sum.to_be_bytes());
    let ethernet = [2, 0, 0, 0, 0, 1, 2, 0, 0, 0, 0, 0xfe, 8, 0];
    // Port 3784. The UDP checksum is optional over IPv4.
    let udp = [&[0xc0, 0, 0x0e, 0xc8][..], &length(8), &[0, 0]].concat();
    [&ethernet[..], &ip, &udp, packet].concat()
}

#[test]
fn bfd_packets_match_those_of_keepalived() {
    let packets = |program: Program| {
        let lab = Lab::new(2);
        let ours = lab.host(1).start(program, &block("a", 2, false, ""));
        let theirs = lab.host(2).start(Program::Peer, &block("a", 1, false, ""));
        let mut tcpdump = Command::new("tcpdump");
        tcpdump.args(["-i", "br0", "-c", "12", "-Z", "root", "-w", "-"]);
        tcpdump.arg("udp dst port 3784 and src host 10.0.0.1").stderr(Stdio::null());
        wait_until_up(&lab, &[&ours, &theirs], &["a"]);
        let captured = lab.bridge.inside(move || tcpdump.output()).unwrap().stdout;
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("pcap");
        fs::write(&path, captured).unwrap();
        let mut tshark = crate::harness::capture::tshark();
        tshark.args(["-n", "-T", "fields", "-Y", "bfd.flags.p == 0 && bfd.flags.f == 0", "-r"]).arg(path);
        for field in ["ip.dsfield", "ip.flags.df", "ip.ttl", "udp.payload", "ip.len"] {
            tshark.args(["-e", field]);
        }
        let output = String::from_utf8(tshark.output().expect("tshark is needed").stdout).unwrap();
        let line = output.lines().last().expect("packets").replace(':', "");
        let payload = line.find("20c0").expect("a session that is up");
        // Omit the discriminators, which are random.
        format!("{}{}", &line[..payload + 8], &line[payload + 24..])
    };
    assert_eq!(packets(Program::Subject), packets(Program::Peer));
}

/// FRR's zebra and bfdd on one node. Both are killed on drop.
struct Frr {
    host: Host,
    daemons: Vec<Child>,
    log: Lines,
    directory: TempDir,
}

impl Frr {
    fn start(lab: &Lab, number: usize, configuration: &str) -> Self {
        let host = lab.host(number);
        let frr = User::from_name("frr").unwrap().expect("the package frr is needed");
        let directory = TempDir::with_prefix("vrrpd-frr-").unwrap();
        chown(directory.path(), Some(frr.uid), Some(frr.gid)).unwrap();
        fs::write(directory.path().join("bfdd.conf"), configuration).unwrap();
        let log = Lines::default();
        let path = |file: &str| directory.path().join(file);
        let start = |daemon: &str| {
            let mut command = Command::new(format!("/usr/lib/frr/{daemon}"));
            command.args(["-P", "0", "--log", "stdout", "--log-level", "debug"]);
            command.arg("-f").arg(path(&format!("{daemon}.conf"))).arg("-i").arg(path(daemon));
            command.arg("-z").arg(path("zserv")).arg("--vty_socket").arg(directory.path());
            if daemon == "bfdd" {
                command.arg("--bfdctl").arg(path("bfdctl"));
            }
            command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
            let mut child =
                host.namespace().inside(move || command.spawn()).expect("the package frr is needed");
            log.follow(child.stdout.take().unwrap(), &lab.notifier);
            child
        };
        let zebra = start("zebra");
        lab.wait(UP_TIMEOUT, "zebra listens", || path("zserv").exists());
        let daemons = vec![zebra, start("bfdd")];
        lab.wait(UP_TIMEOUT, "bfdd listens", || path("bfdd.vty").exists());
        Self { host, daemons, log, directory }
    }

    /// Applies a configuration command to a BFD peer through vtysh.
    fn configure_peer(&self, peer: &str, text: &str) {
        let mut vtysh = Command::new("vtysh");
        vtysh.arg("--vty_socket").arg(self.directory.path()).args(["-c", "configure terminal", "-c", "bfd"]);
        let output = vtysh.args(["-c", peer, "-c", text]).output().expect("vtysh of the package frr");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    }
}

impl Drop for Frr {
    fn drop(&mut self) {
        self.host.namespace().kill_all();
        self.daemons.iter_mut().for_each(|daemon| drop(daemon.wait()));
        if std::thread::panicking() {
            eprintln!("log of FRR:\n{}", self.log.text());
        }
    }
}

#[test]
fn frr_is_a_neighbor_over_both_families_that_may_go_out_of_service() {
    const PEER: &str = "peer 10.0.0.1";
    let lab = Lab::new(2);
    let timers = "transmit-interval 200\n receive-interval 200\n exit\n";
    let peers = [
        PEER,
        "peer 2001:db8::1 local-address 2001:db8::2",
        "peer 10.0.0.1 multihop local-address 10.0.0.2",
        "peer 2001:db8::1 multihop local-address 2001:db8::2",
    ];
    let peers = peers.map(|peer| format!(" {peer}\n {timers}")).concat();
    let frr = Frr::start(&lab, 2, &format!("bfd\n{peers}exit\n"));
    let ours = lab.host(1).start(Program::Subject, &(single_hop(2) + &multihop(1, 2)));
    let names = [SINGLE_HOP, MULTIHOP].concat();
    wait_until_up(&lab, &[&ours], &names);
    frr.configure_peer(PEER, "shutdown");
    let text = "(one) Entering Down state (Local diagnostic - Neighbor Signaled Session Down";
    lab.wait(SLACK, "the event is logged", || ours.count_log(text) == 1);
    frr.configure_peer(PEER, "no shutdown");
    wait_until_up(&lab, &[&ours], &names);
    drop(frr);
    let expired = |name: &&str| ours.count_log(&format!("({name}) Expired after")) == 1;
    lab.wait(UP_TIMEOUT, "all sessions expire", || names.iter().all(expired));
}

/// Tests that run alone, because their packet flood occupies a CPU.
mod exclusive {
    use super::*;

    #[test]
    fn packets_that_are_wrong_or_forged_are_dropped_and_counted() {
        let lab = Lab::new(2);
        let ours = lab.host(1).start(Program::Subject, &block("a", 2, false, ""));
        let theirs = lab.host(2).start(Program::Peer, &block("a", 1, false, ""));
        wait_until_up(&lab, &[&ours, &theirs], &["a"]);
        let wire = Wire::new(&lab.bridge, "br0");
        let down = [0x20, 0x40, 3, 24, 0, 0, 0, 9, 0, 0, 0, 0, 0, 15, 66, 64, 0, 15, 66, 64, 0, 0, 0, 0];
        let with = |offset: usize, byte: u8| {
            let mut packet = down;
            packet[offset] = byte;
            packet
        };
        // One invalid field per packet, then packets that match no session: an unknown sender or an unknown
        // discriminator.
        let wrong = [with(0, 0x40), with(1, 0x41), with(1, 0x44), with(1, 0x70), with(1, 0xc0), with(2, 0)];
        let wrong = wrong.into_iter().chain([with(3, 23), with(7, 0), with(3, 25)]);
        let of_neighbor = |packet: [u8; 24]| frame(2, 255, &packet);
        let mut frames: Vec<_> = wrong.map(of_neighbor).collect();
        frames.extend([frame(2, 254, &down), frame(7, 255, &down)]);
        frames.extend((0..=255).map(|byte| of_neighbor(with(8, byte.max(1)))));
        let started_at = Instant::now();
        let mut sent = 0;
        while started_at.elapsed() < Duration::from_secs(3) {
            frames.iter().for_each(|frame| wire.send(frame));
            sent += frames.len();
        }
        lab.assert_holds(SLACK, "the session stays", || is_up(&ours, "a") && is_up(&theirs, "a"));
        assert_eq!(ours.count_log("Entering Down"), 0, "after {sent} packets");
        for reason in
            ["it is malformed", "it uses BFD authentication", "its TTL", "it is addressed to an unknown"]
        {
            ours.assert_logged(&format!("(a) dropped a BFD packet from 10.0.0.2: {reason}"), 1);
        }
        assert_eq!(ours.count_log("10.0.0.7"), 0, "an unknown sender is not logged");
        ours.signal(Signal::SIGUSR1);
        let dump = ours.directory().join("keepalived_bfd.data");
        lab.wait(SLACK, "a dump", || dump.exists());
        let text = fs::read_to_string(dump).unwrap();
        for reason in ["its version is not 1", "there is no such session", "it has come too far"] {
            assert!(text.contains(reason), "{reason}: {text}");
        }
    }
}
