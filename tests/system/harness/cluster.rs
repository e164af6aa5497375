//! Two nodes that need a lease from a three-member etcd cluster, and a prober that records which of them
//! answers for the VIP.

use std::os::fd::{AsRawFd as _, OwnedFd};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::sys::socket::{MsgFlags, SockFlag, SockProtocol, SockType, bind, recv, send, socket};
use nix::unistd::Pid;
use tempfile::TempDir;
use vrrpd_test_support::sandbox;

use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::wire::link_address;

pub(crate) const ADDRESS: &str = "10.0.0.100/24";
/// Interval between ARP probes.
const PROBE_INTERVAL: Duration = Duration::from_millis(5);
pub(crate) const LIMIT: Duration = Duration::from_secs(30);
/// Node numbers of the etcd members.
pub(crate) const ETCD_NODES: [usize; 3] = [3, 4, 5];

/// The time of each ARP probe for the VIP, and whether each of the two nodes replied.
type Replies = Arc<Mutex<Vec<(Instant, [bool; 2])>>>;

/// Sends ARP requests for the VIP to each of the two nodes, directly on its bridge port.
pub(crate) struct ArpProber {
    is_over: Arc<AtomicBool>,
    replies: Replies,
    thread: Option<JoinHandle<()>>,
}

/// The total time for which both nodes held the VIP, and the longest time for which neither did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Disruption {
    pub(crate) split_brain: Duration,
    pub(crate) outage: Duration,
}

/// Allowance for ARP replies that a busy machine delays, which look like an outage.
pub(crate) const BUSY: Duration = Duration::from_millis(200);

impl Disruption {
    /// Whether there was neither a split brain nor a measurable outage.
    pub(crate) fn is_unnoticeable(self) -> bool {
        self.split_brain.is_zero() && self.outage < BUSY
    }
}

impl ArpProber {
    pub(crate) fn new(lab: &Lab) -> Self {
        let cable = |name: &str| {
            lab.bridge.inside(|| {
                let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
                let family = nix::sys::socket::AddressFamily::Packet;
                let socket = socket(family, SockType::Raw, flags, SockProtocol::EthAll).unwrap();
                bind(socket.as_raw_fd(), &link_address(name)).unwrap();
                socket
            })
        };
        let cables = [cable("port1"), cable("port2")];
        let is_over = Arc::new(AtomicBool::new(false));
        let heard = Replies::default();
        let (ends, notes) = (Arc::clone(&is_over), Arc::clone(&heard));
        let thread = std::thread::spawn(move || {
            while !ends.load(Ordering::Relaxed) {
                let requested_at = Instant::now();
                cables.iter().for_each(send_probe);
                std::thread::park_timeout(PROBE_INTERVAL);
                notes
                    .lock()
                    .unwrap()
                    .push((requested_at, [has_replied(&cables[0], 1), has_replied(&cables[1], 2)]));
            }
        });
        Self { is_over, replies: heard, thread: Some(thread) }
    }

    /// Returns the split brain and outage times since `began`.
    pub(crate) fn since(&self, started_at: Instant) -> Disruption {
        self.seen_by(started_at, |_| true)
    }

    /// Returns the split brain and outage times since `started_at`, as seen by a client that can reach only the nodes
    /// for which `reaches` is true. Nodes are numbered from 0.
    pub(crate) fn seen_by(&self, started_at: Instant, reaches: impl Fn(usize) -> bool) -> Disruption {
        let replies = self.replies.lock().unwrap();
        let (mut last, mut before) = (started_at, started_at);
        let mut times = Disruption { split_brain: Duration::ZERO, outage: Duration::ZERO };
        for (at, found) in replies.iter().filter(|(at, _)| *at >= started_at) {
            match (0..2).filter(|node| found[*node] && reaches(*node)).count() {
                0 => {}
                1 => last = *at,
                _ => (last, times.split_brain) = (*at, times.split_brain + at.duration_since(before)),
            }
            times.outage = times.outage.max(at.duration_since(last));
            before = *at;
        }
        times
    }

    /// Returns which of the two nodes replied to the latest ARP probe.
    pub(crate) fn now(&self) -> [bool; 2] {
        self.replies.lock().unwrap().last().map_or([false; 2], |(_, found)| *found)
    }
}

impl Drop for ArpProber {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        self.thread.take().into_iter().for_each(|thread| drop(thread.join()));
    }
}

const PROBER_MAC: [u8; 6] = [2, 0, 0, 0, 0, 0xfd];

fn send_probe(cable: &OwnedFd) {
    let ethernet = [&[0xff; 6][..], &PROBER_MAC, &[8, 6]].concat();
    let request =
        [&[0, 1, 8, 0, 6, 4, 0, 1][..], &PROBER_MAC, &[10, 0, 0, 253], &[0; 6], &[10, 0, 0, 100]].concat();
    // The link may be down temporarily.
    let _ = send(cable.as_raw_fd(), &[ethernet, request].concat(), MsgFlags::empty());
}

/// Whether an ARP reply from `node` has arrived on the bridge port `cable`. The source MAC address is checked, because
/// the bridge also floods the other node's reply to this port.
fn has_replied(cable: &OwnedFd, node: u8) -> bool {
    let (mut frame, mut found) = ([0; 2048], false);
    while let Ok(length) = recv(cable.as_raw_fd(), &mut frame, MsgFlags::empty()) {
        let frame = &frame[..length];
        found |= length >= 42
            && frame[6..12] == [2, 0, 0, 0, 0, node]
            && frame[..6] == PROBER_MAC
            && frame[12..14] == [8, 6]
            && frame[28..32] == [10, 0, 0, 100];
    }
    found
}

/// A three-member etcd cluster, which is killed on drop.
pub(crate) struct EtcdCluster {
    members: Vec<Child>,
    _data: TempDir,
}

impl EtcdCluster {
    pub(crate) fn start(lab: &Lab) -> Self {
        Self::named(lab, "first")
    }

    /// Replaces the etcd cluster with a new, empty one at the same addresses.
    pub(crate) fn rebuild(&mut self, lab: &Lab) {
        self.kill();
        *self = Self::named(lab, "second");
    }

    /// Starts a cluster whose ID is derived from `name`.
    fn named(lab: &Lab, name: &str) -> Self {
        let data = sandbox::directory();
        let peers = ETCD_NODES.map(|number| format!("e{number}=http://10.0.0.{number}:2380")).join(",");
        let start = |number: usize| {
            let url = |port| format!("http://10.0.0.{number}:{port}");
            let mut command = Command::new("etcd");
            command.args(["--name", &format!("e{number}"), "--logger", "zap", "--initial-cluster", &peers]);
            command.args(["--initial-cluster-token", name, "--pre-vote"]);
            command.arg("--data-dir").arg(data.path().join(number.to_string()));
            command.args(["--listen-client-urls", &url(2379), "--advertise-client-urls", &url(2379)]);
            command.args(["--listen-peer-urls", &url(2380), "--initial-advertise-peer-urls", &url(2380)]);
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
            let started = lab.host(number).namespace().inside(move || command.spawn());
            started.unwrap_or_else(|error| panic!("etcd (Debian's etcd-server) is needed: {error}"))
        };
        Self { members: ETCD_NODES.map(start).into(), _data: data }
    }

    /// Waits until every member has joined. One that starts late can cause an election, which extends all leases.
    pub(crate) fn wait_for_members(lab: &Lab) {
        for number in ETCD_NODES {
            let retry = "--max-time 10 --retry 30 --retry-delay 1 --retry-connrefused";
            lab.host(number)
                .output(&format!("curl --silent --fail {retry} http://10.0.0.{number}:2379/health"));
        }
    }

    fn kill(&mut self) {
        for member in &mut self.members {
            let _ = member.kill().and_then(|()| member.wait());
        }
    }

    /// Sends a signal to these etcd members, numbered from 0.
    pub(crate) fn signal(&self, members: impl IntoIterator<Item = usize>, signal: Signal) {
        for member in members {
            kill(Pid::from_raw(self.members[member].id().cast_signed()), signal).unwrap();
        }
    }

    /// Returns the index of the etcd leader, counted from 0.
    pub(crate) fn leader(&self, lab: &Lab) -> usize {
        ETCD_NODES.iter().position(|number| is_etcd_leader(lab, *number)).expect("etcd has a leader")
    }

    /// Waits until another member has replaced the dead leader with the index `dead`.
    pub(crate) fn wait_for_new_leader(&self, lab: &Lab, dead: usize) {
        let others = || ETCD_NODES.iter().filter(|number| **number != ETCD_NODES[dead]);
        lab.wait(LIMIT, "etcd has a new leader", || others().any(|number| is_etcd_leader(lab, *number)));
    }
}

fn is_etcd_leader(lab: &Lab, number: usize) -> bool {
    let url = format!("http://10.0.0.{number}:2379/v3/maintenance/status");
    let output = lab.host(number).output(&format!("curl --silent --max-time 10 --data {{}} {url}"));
    let output: serde_json::Value = serde_json::from_str(&output).unwrap();
    output["leader"].is_string() && output["leader"] == output["header"]["member_id"]
}

impl Drop for EtcdCluster {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Two vrrpd nodes, their etcd cluster and an ARP prober.
pub(crate) struct Cluster {
    pub(crate) prober: ArpProber,
    pub(crate) nodes: [Node; 2],
    pub(crate) etcd: EtcdCluster,
    pub(crate) lab: Lab,
}

impl Cluster {
    pub(crate) fn new() -> Self {
        Self::with("release")
    }

    /// Starts a test cluster whose nodes are configured with `on_store_loss {on_loss}`.
    pub(crate) fn with(on_loss: &str) -> Self {
        Self::of(|_, priority| configuration(priority, on_loss))
    }

    /// Starts a cluster whose nodes get their configuration from a function of node number and priority.
    pub(crate) fn of(configuration: impl Fn(usize, u8) -> String) -> Self {
        let lab = Lab::new(5);
        let etcd = EtcdCluster::start(&lab);
        EtcdCluster::wait_for_members(&lab);
        let start = |number: usize, priority: u8| {
            lab.host(number).start(Program::Subject, &configuration(number, priority))
        };
        let first = start(1, 150);
        lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(ADDRESS));
        let second = start(2, 100);
        lab.wait(LIMIT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
        let prober = ArpProber::new(&lab);
        Self { prober, nodes: [first, second], etcd, lab }
    }

    pub(crate) fn vip_holders(&self) -> [bool; 2] {
        [0, 1].map(|node: usize| self.nodes[node].has_address(ADDRESS))
    }

    /// Waits until only `node` holds the VIP and keeps it for 2 s. Returns the split brain and outage times
    /// since `began`.
    pub(crate) fn wait_for_holder(&self, node: usize, started_at: Instant) -> Disruption {
        let wanted = [node == 0, node == 1];
        self.lab.wait(LIMIT, &format!("node {} holds the VIP", node + 1), || self.vip_holders() == wanted);
        self.assert_holder_stays(Duration::from_secs(2), node);
        self.prober.since(started_at)
    }

    /// Asserts that only `node` holds the VIP for the given time.
    pub(crate) fn assert_holder_stays(&self, time: Duration, node: usize) {
        let wanted = [node == 0, node == 1];
        self.lab
            .assert_holds(time, &format!("node {} holds the VIP", node + 1), || self.vip_holders() == wanted);
    }

    /// Sends a signal to every process of the first node.
    pub(crate) fn signal_all(&self, signal: Signal) {
        for pid in self.nodes[0].host().namespace().processes() {
            let _gone_already = kill(pid, signal);
        }
    }
}

/// Returns the `lease` block that all nodes use.
pub(crate) fn lease(on_loss: &str) -> String {
    let servers = ETCD_NODES.map(|number| format!("http://10.0.0.{number}:2379")).join(" ");
    format!(" lease {{\n  etcd {servers}\n  on_store_loss {on_loss}\n }}\n")
}

pub(crate) fn configuration(priority: u8, on_loss: &str) -> String {
    format!(
        "vrrp_instance web {{\n interface eth0\n state BACKUP\n nopreempt\n virtual_router_id 51\n priority {priority}\n \
         virtual_ipaddress {{\n  {ADDRESS}\n }}\n}}\nvrrp_takeover web {{\n{}}}\n",
        lease(on_loss)
    )
}
