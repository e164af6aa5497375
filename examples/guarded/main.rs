//! Demonstrates how an etcd lease prevents split brain for a virtual IP (VIP) and a service that must not run
//! twice.
//!
//! `cargo run --release --example guarded [SECONDS]` isolates each host in turn for that many seconds. It
//! needs etcd, and either root or unprivileged user namespaces.
//!
//! Two nodes, three etcd members and a client share one switch. The client sends an ARP request for the VIP
//! every 5 ms. The exit status is 1 if both nodes ever held the VIP or ran the service at the same time.

mod client;
mod etcd;
mod service;

use std::io;
use std::net::Ipv4Addr;
use std::process::ExitCode;
use std::thread::sleep;
use std::time::{Duration, Instant};

use client::{Client, Replies};
use etcd::Etcd;
use service::Service;
use vrrpd_test_support::command::{exit_code, print_line};
use vrrpd_test_support::lan::observer::{NetworkEvent, Observation, Observer};
use vrrpd_test_support::lan::switch::{Switch, hosts_on_a_switch};
use vrrpd_test_support::lan::{self, Daemon, Host, now};

const VIP: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 100);
/// Default duration of a partition: longer than the lease TTL plus an election.
const SECONDS: u64 = 15;
/// Timeout for exactly one node to hold the VIP.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long one node must hold the VIP alone before the cluster counts as stable.
const STABLE_TIME: Duration = Duration::from_secs(3);

/// Selects the hosts to isolate in a network partition, given the index of the active node.
type Partition = fn(usize) -> Vec<usize>;

const PARTITIONS: [(&str, Partition); 7] = [
    ("the active node", |active| vec![active]),
    ("the standby node", |active| vec![1 - active]),
    ("both nodes", |_| vec![0, 1]),
    ("etcd member 1", |_| vec![2]),
    ("etcd member 2", |_| vec![3]),
    ("etcd member 3", |_| vec![4]),
    ("all etcd members", |_| vec![2, 3, 4]),
];

fn main() -> ExitCode {
    // `cargo run --example` does not build the vrrpd binary, so this program also runs as the daemon.
    if let Some(arguments) = lan::daemon_arguments() {
        return vrrpd::main(arguments);
    }
    let seconds = std::env::args().nth(1).and_then(|seconds| seconds.parse().ok()).unwrap_or(SECONDS);
    exit_code("guarded", run(Duration::from_secs(seconds)))
}

fn run(time: Duration) -> io::Result<()> {
    let (hosts, switch) = hosts_on_a_switch::<6>()?;
    let [_, _, members @ .., client_host] = &hosts;
    let directory = tempfile::tempdir()?;
    let etcd = Etcd::start(members, directory.path())?;
    let service = Service::new(directory.path())?;
    let mut cluster =
        Cluster { nodes: Nodes::watch(&hosts)?, client: Client::start(client_host)?, hosts: &hosts, switch };
    let start = |node: usize| {
        let text = configuration(node, &etcd.endpoints(), &service.agent(node)?);
        Daemon::start_embedded(&hosts[node], directory.path(), &text)
    };
    let daemons = [start(0)?, start(1)?];
    let logs = || daemons.iter().map(Daemon::log).collect::<Vec<_>>().join("\n");

    let mut twice = false;
    print_line(&format!(
        "{:<34}{:>14}{:>14}{:>14}{:>14}",
        "isolated (times in s)", "split brain", "two replies", "no reply", "runs twice"
    ))?;
    for (name, cut) in PARTITIONS {
        let Some(active) = cluster.wait_for_active_node() else {
            return Err(io::Error::other(format!("no active node before isolating {name}:\n{}", logs())));
        };
        let outcome = cluster.partition(&cut(active), time)?;
        let runs_twice = service.ran_twice();
        let [on_two, two, none] =
            [outcome.split_brain, outcome.two_answer, outcome.none_answers].map(|time| time.as_secs_f64());
        let runs = if runs_twice { "yes" } else { "no" };
        print_line(&format!("{name:<34}{on_two:>14.3}{two:>14.3}{none:>14.3}{runs:>14}"))?;
        twice |= runs_twice || !outcome.split_brain.is_zero();
    }
    if twice { Err(io::Error::other(format!("both nodes were active at once:\n{}", logs()))) } else { Ok(()) }
}

/// Returns a node's configuration. It sets `nopreempt`, because preemption would interrupt the service.
fn configuration(node: usize, endpoints: &str, agent: &str) -> String {
    format!(
        "global_defs {{\n    script_user root\n}}\n\
         vrrp_instance web {{\n    state BACKUP\n    nopreempt\n    interface eth0\n    virtual_router_id 51\n    priority {}\n    \
         virtual_ipaddress {{\n        {VIP}/24\n    }}\n}}\n\
         vrrp_service work {{\n    agent {agent}\n}}\n\
         vrrp_takeover web {{\n    services {{\n        work\n        address\n    }}\n    lease {{\n        etcd {endpoints}\n        \
         on_store_loss release\n    }}\n}}\n",
        150 - 50 * node
    )
}

/// The example's network: a virtual switch, the vrrpd nodes, the ARP client and their hosts.
struct Cluster<'a> {
    nodes: Nodes,
    client: Client,
    hosts: &'a [Host],
    switch: Switch,
}

/// How long each kind of disruption lasted during one network partition.
struct Outcome {
    /// Time for which both nodes held the VIP, whether or not the client could reach them.
    split_brain: Duration,
    two_answer: Duration,
    none_answers: Duration,
}

impl Cluster<'_> {
    /// Waits until exactly one node holds the VIP and returns its index, or `None` on timeout.
    fn wait_for_active_node(&mut self) -> Option<usize> {
        let end = Instant::now() + SETTLE_TIMEOUT;
        let (mut active, mut since) = (None, Instant::now());
        while Instant::now() < end {
            sleep(STABLE_TIME / 10);
            self.nodes.update();
            let one = match self.nodes.holds_vip {
                [true, false] => Some(0),
                [false, true] => Some(1),
                [false, false] | [true, true] => None,
            };
            if one != active {
                active = one;
                since = Instant::now();
            }
            if active.is_some() && since.elapsed() > STABLE_TIME {
                return active;
            }
        }
        None
    }

    /// Isolates the hosts in `isolated` for `time`, reconnects them and waits until one node is active again.
    fn partition(&mut self, isolated: &[usize], time: Duration) -> io::Result<Outcome> {
        self.nodes.take_split_brain_time();
        self.client.take_replies();
        let set = |connected| {
            isolated.iter().try_for_each(|host| self.switch.connect(&self.hosts[*host], connected))
        };
        set(false)?;
        sleep(time);
        set(true)?;
        self.wait_for_active_node();
        let (on_two, ticks) = (self.nodes.take_split_brain_time(), self.client.take_replies());
        let count = |condition: fn(&Replies) -> bool| {
            client::REQUEST_INTERVAL * ticks.iter().filter(|tick| condition(tick)).count() as u32
        };
        Ok(Outcome {
            split_brain: on_two,
            two_answer: count(|tick| tick.len() > 1),
            none_answers: count(|tick| tick.is_empty()),
        })
    }
}

/// Tracks which of the two nodes holds the VIP, from their netlink notifications.
struct Nodes {
    observers: [Observer; 2],
    holds_vip: [bool; 2],
    /// Start of the current split brain, if there is one.
    split_brain_since: Option<Duration>,
    split_brain: Duration,
}

impl Nodes {
    fn watch(hosts: &[Host]) -> io::Result<Self> {
        let observers = [Observer::new(&hosts[0])?, Observer::new(&hosts[1])?];
        Ok(Self { observers, holds_vip: [false; 2], split_brain_since: None, split_brain: Duration::ZERO })
    }

    /// Processes the queued address notifications.
    fn update(&mut self) {
        let mut changes = Vec::new();
        for (node, observer) in self.observers.iter().enumerate() {
            while let Some(Observation { at, event: what }) = observer.next(Instant::now()) {
                match what {
                    NetworkEvent::AddressAdded(VIP) => changes.push((at, node, true)),
                    NetworkEvent::AddressRemoved(VIP) => changes.push((at, node, false)),
                    _ => {}
                }
            }
        }
        changes.sort_unstable();
        for (at, node, has) in changes {
            self.holds_vip[node] = has;
            match (self.holds_vip, self.split_brain_since) {
                ([true, true], None) => self.split_brain_since = Some(at),
                ([true, true], Some(_)) | (_, None) => {}
                (_, Some(since)) => {
                    self.split_brain += at.saturating_sub(since);
                    self.split_brain_since = None;
                }
            }
        }
    }

    /// Returns the total duration of split brain since the previous call.
    fn take_split_brain_time(&mut self) -> Duration {
        self.update();
        let now = now();
        let lasting =
            self.split_brain_since.as_mut().map(|since| now.saturating_sub(std::mem::replace(since, now)));
        std::mem::take(&mut self.split_brain) + lasting.unwrap_or_default()
    }
}
