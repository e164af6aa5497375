//! Accept mode: whether a master accepts packets addressed to its VIPs, probed from another host.

use std::io::{BufRead, BufReader, ErrorKind};
use std::net::{Ipv6Addr, SocketAddr, SocketAddrV6, TcpStream, UdpSocket};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use nix::net::if_::if_nametoindex;
use nix::sys::signal::{Signal, kill};

use crate::harness::bench::Bench;
use crate::harness::forged::neighbour_advertisement;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Host, Node, Program};
use crate::harness::pair::{Pair, SLACK, SubjectIs, wait_for_vip};
use crate::harness::protocol::{HIGH, LOW, Protocol};

/// Timeout after which a connection attempt counts as dropped.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(400);
/// A closed TCP port. A refused connection to it shows that the host accepted the packet.
const PORT: u16 = 9;

/// Accept mode test cases: extra configuration lines, the priority, and whether the master accepts packets to its VIP.
const CASES: &[(&[&str], u8, bool)] = &[
    (&[], HIGH, true),
    (&["no_accept"], HIGH, false),
    (&["strict_mode"], HIGH, false),
    (&["strict_mode", "accept"], HIGH, true),
    (&["no_accept"], 255, true),
    (&["strict_mode", "state MASTER"], 255, true),
];

#[test]
fn whether_an_ipv4_master_answers_follows_its_accept_mode() {
    let lab = lab();
    for (lines, priority, answers) in CASES {
        let node = start_master(&lab, Protocol::V3, *priority, lines);
        assert_answered(&lab, "10.0.0.1", true, &format!("its own address, {lines:?}"));
        assert_answered(&lab, "10.0.0.100", *answers, &format!("{lines:?}, priority {priority}"));
        node.stop(Duration::from_secs(5));
    }
}

#[test]
fn whether_an_ipv6_master_answers_follows_its_accept_mode() {
    let lab = lab();
    for (lines, priority, answers) in CASES {
        let node = start_master(&lab, Protocol::V3Ipv6, *priority, lines);
        for own in ["2001:db8::1", "fe80::ff:fe00:1"] {
            assert_answered(&lab, own, true, &format!("its own address, {lines:?}"));
        }
        for address in ["2001:db8::100", "fe80::100"] {
            // This also fails if neighbour discovery does not find the address.
            assert_answered(&lab, address, *answers, &format!("{lines:?}, priority {priority}"));
        }
        node.stop(Duration::from_secs(5));
    }
}

#[test]
fn master_and_backup_learn_the_new_mac_of_a_neighbour() {
    for holds_vip in [true, false] {
        let bench = Bench::new(Protocol::V3Ipv6);
        let start = if holds_vip { Bench::start_master } else { Bench::start_backup };
        let node = start(&bench, HIGH, &["no_accept"]);
        node.host().ip("neighbour replace 2001:db8::50 lladdr 02:00:00:00:00:50 dev eth0 nud reachable");
        let reported = neighbour_advertisement("2001:db8::50".parse().unwrap(), [0x02, 0, 0, 0, 0, 0x51]);
        bench.send_frame(&reported);
        let is_accepted =
            || node.host().ip_output("neighbour show to 2001:db8::50 dev eth0").contains("02:00:00:00:00:51");
        bench.lab.wait(SLACK, "the neighbour entry is updated", is_accepted);
        assert_eq!(node.has_address("2001:db8::100/64"), holds_vip);
    }
}

#[test]
fn excluded_addresses_of_both_families_are_blocked_too() {
    let lab = lab();
    let lines =
        ["no_accept", "virtual_ipaddress_excluded {", "10.0.0.101/24", "2001:db8::101/64 dev eth0", "}"];
    let node = start_master(&lab, Protocol::V3, HIGH, &lines);
    lab.wait(SLACK, "all addresses", || {
        node.has_address("10.0.0.101/24") && node.has_address("2001:db8::101/64")
    });
    for address in ["10.0.0.100", "10.0.0.101", "2001:db8::101"] {
        assert!(!is_answered(&lab, address), "{address}");
    }
}

#[test]
fn no_packet_is_accepted_while_the_vip_is_added_or_removed() {
    let lab = lab();
    let probe = Probe::start(&lab);
    let node = start_master(&lab, Protocol::V3, HIGH, &["no_accept"]);
    let worker = node.worker().expect("the vrrp pid file names a process");
    kill(worker, Signal::SIGKILL).unwrap();
    let replaced = || node.worker().is_some_and(|now| now != worker);
    lab.wait(Duration::from_secs(5), "another worker runs", replaced);
    // keepalived removes the VIP here and holds a new election.
    lab.assert_holds(Duration::from_secs(2), "nothing answers", || !probe.was_refused());
    lab.wait(Duration::from_secs(5), "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    node.stop(Duration::from_secs(5));
    assert!(!probe.was_refused(), "a packet was taken");

    // Control: the same probe detects a master that accepts packets.
    let _open = start_master(&lab, Protocol::V3, HIGH, &[]);
    lab.wait(Duration::from_secs(5), "a packet is refused", || probe.was_refused());
}

#[test]
fn a_reload_changes_the_accept_mode_and_nothing_else() {
    fails_in_keepalived("a_reload_changes_the_accept_mode_and_nothing_else", || {
        let lab = lab();
        let node = start_master(&lab, Protocol::V3, HIGH, &[]);
        for (lines, answers) in [(&["no_accept"] as &[&str], false), (&[], true), (&["no_accept"], false)] {
            node.write_configuration(&Protocol::V3.configuration(1, HIGH, lines));
            node.signal(Signal::SIGHUP);
            let done = || is_answered(&lab, "10.0.0.100") == answers;
            lab.wait(Duration::from_secs(5), &format!("answers: {answers}"), done);
        }
        assert_eq!(node.host().count_removals("10.0.0.100/24"), 0);
        node.assert_logged("Entering MASTER STATE", 1);
    });
}

#[test]
fn the_table_has_the_configured_name_and_is_removed_at_shutdown() {
    let lab = lab();
    let configuration = |globals: &str| {
        let text = Protocol::V3.configuration(1, HIGH, &["no_accept"]);
        text.replacen("global_defs {", &format!("global_defs {{\n    {globals}"), 1)
    };
    let globals = "nftables guard\n    nftables_priority 5\n    nftables_counters";
    let node = lab.host(1).start(Program::Subject, &configuration(globals));
    wait_for_vip(&lab, &node, Protocol::V3);
    assert!(!is_answered(&lab, "10.0.0.100"));
    let rules = nft(node.host(), "list table ip guard");
    for words in
        ["10.0.0.100", "hook input priority filter + 5", "ip daddr @vips counter packets", "ip saddr @vips"]
    {
        assert!(rules.contains(words), "{words}: {rules}");
    }
    node.stop(Duration::from_secs(5));
    assert_eq!(nft(node.host(), "list ruleset"), "");
}

#[test]
fn a_reload_with_another_table_name_replaces_the_table() {
    fails_in_keepalived("a_reload_with_another_table_name_replaces_the_table", || {
        let lab = lab();
        let node = start_master(&lab, Protocol::V3, HIGH, &["no_accept"]);
        let text = Protocol::V3.configuration(1, HIGH, &["no_accept"]);
        node.write_configuration(&text.replacen("global_defs {", "global_defs {\n    nftables guard", 1));
        node.signal(Signal::SIGHUP);
        let moved = || nft(node.host(), "list tables").trim() == "table ip guard";
        lab.wait(Duration::from_secs(5), "the table has moved", moved);
        assert!(!is_answered(&lab, "10.0.0.100"));
    });
}

#[test]
fn a_stale_table_is_removed_even_if_no_address_is_blocked() {
    fails_in_keepalived("a_stale_table_is_removed_even_if_no_address_is_blocked", || {
        let lab = lab();
        let dead = start_master(&lab, Protocol::V3, HIGH, &["no_accept"]);
        dead.kill();
        assert!(nft(dead.host(), "list ruleset").contains("10.0.0.100"));
        let node = lab.host(1).start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &[]));
        let holds_vip = || node.count_log("Entering MASTER STATE") == 1 && node.has_address("10.0.0.100/24");
        lab.wait(Duration::from_secs(5), "the new daemon holds the VIP", holds_vip);
        assert_eq!(nft(dead.host(), "list ruleset"), "");
        assert_answered(&lab, "10.0.0.100", true, "the next one");
    });
}

#[test]
fn iptables_and_ipsets_use_nftables_and_that_is_logged_once() {
    fails_in_keepalived("iptables_and_ipsets_use_nftables_and_that_is_logged_once", || {
        let lab = lab();
        let text = Protocol::V3.configuration(1, HIGH, &["no_accept"]);
        let lines = "global_defs {\n    vrrp_iptables INPUT OUTPUT\n    vrrp_ipsets guard";
        let node = lab.host(1).start(Program::Subject, &text.replacen("global_defs {", lines, 1));
        wait_for_vip(&lab, &node, Protocol::V3);
        assert!(!is_answered(&lab, "10.0.0.100"));
        for keyword in
            ["`vrrp_iptables` is implemented with nftables", "`vrrp_ipsets` is implemented with nftables"]
        {
            node.assert_logged(keyword, 1);
        }
    });
}

#[test]
fn a_flushed_ruleset_is_restored_and_logged_once() {
    fails_in_keepalived("a_flushed_ruleset_is_restored_and_logged_once", || {
        let lab = lab();
        let node = start_master(&lab, Protocol::V3, HIGH, &["no_accept"]);
        for _ in 0..2 {
            nft(node.host(), "flush ruleset");
            let back = || nft(node.host(), "list ruleset").contains("10.0.0.100");
            lab.wait(Duration::from_secs(5), "the rules are back", back);
            assert!(!is_answered(&lab, "10.0.0.100"));
        }
        node.assert_logged("`keepalived`; restoring them", 1);
        node.assert_logged("Entering MASTER STATE", 1);
    });
}

#[test]
fn a_busy_nftables_delays_no_advert() {
    fails_in_keepalived("a_busy_nftables_delays_no_advert", || {
        let configurations = [
            Protocol::V3.configuration(1, HIGH, &["no_accept"]),
            Protocol::V3.configuration(2, LOW, &["no_accept"]),
        ];
        let pair = Pair::settled_as(Protocol::V3, SubjectIs::Master, configurations);
        let node = &pair.master;
        let busy = PausedFirewallThread::start(node);
        let lines = ["no_accept", "virtual_ipaddress_excluded {", "10.0.0.101/24", "}"];
        let open = "vrrp_instance OPEN {
            interface eth0
            virtual_router_id 52
            advert_int 1
            priority 255
            virtual_ipaddress {
                10.0.0.102/24
            }
        }";
        node.write_configuration(&format!("{}\n{open}", Protocol::V3.configuration(1, HIGH, &lines)));
        node.signal(Signal::SIGHUP);
        pair.lab.wait(SLACK * 2, "the instance with accept mode has its VIP", || {
            node.has_address("10.0.0.102/24")
        });
        let waits =
            || !node.has_address("10.0.0.101/24") && pair.backup.count_log("Entering MASTER STATE") == 0;
        pair.lab.assert_holds(pair.master_down() * 2, "only the address that is to be blocked waits", waits);
        drop(busy);
        pair.lab.wait(SLACK * 2, "the blocked address is added with its rules", || {
            node.has_address("10.0.0.101/24")
        });
        assert!(nft(node.host(), "list ruleset").contains("10.0.0.101"));
    });
}

fn lab() -> Lab {
    let lab = Lab::new(1);
    lab.add_ipv6_client();
    lab
}

fn start_master(lab: &Lab, protocol: Protocol, priority: u8, lines: &[&str]) -> Node {
    let node = lab.host(1).start(Program::Subject, &protocol.configuration(1, priority, lines));
    wait_for_vip(lab, &node, protocol);
    node
}

/// Asserts whether `address` accepts packets. Only an expected response is retried, because a busy machine
/// may delay it.
fn assert_answered(lab: &Lab, address: &str, answered: bool, why: &str) {
    if answered {
        lab.wait(Duration::from_secs(5), &format!("{address} answers: {why}"), || is_answered(lab, address));
    } else {
        assert!(!is_answered(lab, address), "{address} answers: {why}");
    }
}

/// Whether a TCP connection from the bridge is refused, which shows that the host accepts packets. Panics if
/// the address cannot be resolved.
fn is_answered(lab: &Lab, address: &str) -> bool {
    lab.bridge.inside(|| {
        let connected = TcpStream::connect_timeout(&socket_address(address), CONNECT_TIMEOUT);
        match connected.map_err(|error| error.kind()) {
            Err(ErrorKind::ConnectionRefused) => true,
            Err(ErrorKind::TimedOut) => false,
            other => panic!("{address}: {other:?}"),
        }
    })
}

/// Returns the socket address to probe. Must be called in the bridge's namespace, because a link-local
/// address needs the index of `br0`.
fn socket_address(address: &str) -> SocketAddr {
    match address.parse::<Ipv6Addr>() {
        Ok(address) if address.is_unicast_link_local() => {
            SocketAddrV6::new(address, PORT, 0, if_nametoindex("br0").unwrap()).into()
        }
        _ => SocketAddr::new(address.parse().unwrap(), PORT),
    }
}

fn nft(host: &Host, arguments: &str) -> String {
    let output = Command::new("ip")
        .args(["netns", "exec", host.namespace_name(), "nft"])
        .args(arguments.split_whitespace())
        .output()
        .expect("`ip` of iproute2 is needed");
    assert!(output.status.success(), "nft {arguments}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// A thread that sends a UDP datagram from the bridge to the VIP every millisecond.
struct Probe {
    refused: Arc<AtomicBool>,
    ended: Arc<AtomicBool>,
}

impl Probe {
    fn start(lab: &Lab) -> Self {
        let socket = lab.bridge.inside(|| UdpSocket::bind("10.0.0.254:0").unwrap());
        socket.connect(("10.0.0.100", PORT)).unwrap();
        socket.set_read_timeout(Some(Duration::from_millis(1))).unwrap();
        let probe = Self { refused: Arc::default(), ended: Arc::default() };
        let (refused, ended) = (Arc::clone(&probe.refused), Arc::clone(&probe.ended));
        thread::spawn(move || {
            while !ended.load(Ordering::Relaxed) {
                let answers = [socket.send(b"?"), socket.recv(&mut [0])];
                let is_refusal = |answer: &std::io::Result<usize>| {
                    answer.as_ref().is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
                };
                if answers.iter().any(is_refusal) {
                    refused.store(true, Ordering::Relaxed);
                }
            }
        });
        probe
    }

    fn was_refused(&self) -> bool {
        self.refused.load(Ordering::Relaxed)
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
    }
}

/// Stops the daemon's firewall thread, to imitate a kernel that is busy with other nftables transactions.
struct PausedFirewallThread(Child);

impl PausedFirewallThread {
    /// Python script that interrupts the thread with ptrace. The thread resumes when the script exits.
    const SCRIPT: &str = "
import ctypes, sys
trace = ctypes.CDLL(None, use_errno=True).ptrace
trace.argtypes = [ctypes.c_long, ctypes.c_long, ctypes.c_void_p, ctypes.c_void_p]
for request in 0x4206, 0x4207:
    assert trace(request, int(sys.argv[1]), None, None) == 0, ctypes.get_errno()
print('stopped', flush=True)
sys.stdin.read()";

    fn start(node: &Node) -> Self {
        let tasks = format!("/proc/{}/task", node.worker().expect("the vrrp pid file names a process"));
        let is_match = |task: &PathBuf| {
            std::fs::read_to_string(task.join("comm")).is_ok_and(|name| name.trim() == "firewall")
        };
        let mut tasks = std::fs::read_dir(tasks).unwrap().map(|task| task.unwrap().path());
        let task = tasks.find(is_match).expect("nftables has a thread of its own");
        let mut python = Command::new("python3");
        python.args(["-c", Self::SCRIPT]).arg(task.file_name().unwrap());
        let mut python = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(python.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        assert_eq!(line, "stopped\n");
        Self(python)
    }
}

impl Drop for PausedFirewallThread {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let _status = self.0.wait();
    }
}
