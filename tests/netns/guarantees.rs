//! Measures the guarantees in docs/takeover.md: for each failure, how long a leased VIP is on both nodes and
//! on neither. A third host probes by ARP every 5 ms.
//!
//! `cargo test --test netns guarantees` prints the table. `FAULT=power` runs only the rows whose names
//! contain that word.

use std::fmt::Write as _;
use std::io::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};

use crate::cli::run_command;
use crate::cluster::{BUSY, Cluster, Disruption, configuration};
use crate::conformance::panic_message;
use crate::frozen_vm::a_frozen_machine;

/// The name of a row in docs/takeover.md, and the function that injects the failure and measures its effect.
type Fault = (&'static str, fn() -> Disruption);

const FAULTS: &[Fault] = &[
    ("The master loses its power", power_failure),
    ("The master is cut off from its peer and from the store", isolated_master),
    ("The same, for who reaches the other node alone", cut_off_from_clients),
    ("All processes of the master are killed", || all_processes_fail(|cluster| cluster.nodes[0].kill())),
    ("All processes of the master hang", || {
        all_processes_fail(|cluster| cluster.signal_all(Signal::SIGSTOP))
    }),
    ("The worker is killed", worker),
    ("The nodes do not hear each other and reach the store", || drop_adverts(&[0, 1])),
    ("The backup does not hear the master", || drop_adverts(&[1])),
    ("The etcd loses its leader", || etcd_member_fails(true)),
    ("The etcd loses another member", || etcd_member_fails(false)),
    ("The etcd loses its leader, and the master its power with it", power_and_leader),
    ("The store comes back after 10 s", etcd_returns),
    ("The store is away for 10 s, with `keep`", || etcd_outage("keep")),
    ("The store is away for 10 s, with `vrrp`", || etcd_outage("vrrp")),
    ("The master stops", || planned_handover(|cluster| cluster.nodes[0].signal(Signal::SIGTERM))),
    ("`vrrpd switchover`", || planned_handover(|cluster| command(cluster, &["switchover", "web"]))),
    ("`vrrpd maintenance`", || planned_handover(|cluster| command(cluster, &["maintenance", "on", "web"]))),
    ("A higher-priority node returns, without `nopreempt`", preemption),
    ("The master is a virtual machine that stands still for 12 s", a_frozen_machine),
];

/// Number of failure scenarios that run concurrently. They mostly wait.
const CONCURRENCY: usize = 4;
const LIMIT: Duration = Duration::from_secs(30);

#[test]
fn no_failure_costs_more_than_the_documented_guarantee() {
    let documented_limits = documented_limits();
    let all: Vec<&str> = FAULTS.iter().map(|(name, _)| *name).collect();
    assert_eq!(
        documented_limits.iter().map(|(name, _)| *name).collect::<Vec<_>>(),
        all,
        "the rows of the page"
    );
    let only = std::env::var("FAULT").unwrap_or_default();
    let rows = FAULTS.iter().zip(&documented_limits).filter(|((name, _), _)| name.contains(&only));
    let (waiting, done) = (Mutex::new(rows.enumerate()), Mutex::new(Vec::new()));
    thread::scope(|scope| {
        for _ in 0..CONCURRENCY {
            scope.spawn(|| {
                loop {
                    let next = waiting.lock().unwrap().next();
                    let Some((nth, ((name, fault), (_, promised)))) = next else { break };
                    let result = catch_unwind(AssertUnwindSafe(fault)).map_err(panic_message);
                    done.lock().unwrap().push((nth, *name, *promised, result));
                }
            });
        }
    });
    let mut done = done.into_inner().unwrap();
    assert!(!done.is_empty(), "no row has this in its name");
    done.sort_by_key(|(nth, ..)| *nth);
    let (mut table, mut broken) = (format!("\n{:<62}{:>18}{:>18}\n", "s; promised", "on two", "on none"), 0);
    for (_, name, promised, result) in done {
        // A guarantee of no split brain gets no allowance for a busy machine.
        let two = promised.split_brain + if promised.split_brain.is_zero() { Duration::ZERO } else { BUSY };
        let is_kept = result
            .as_ref()
            .is_ok_and(|result| result.split_brain <= two && result.outage <= promised.outage + BUSY);
        broken += usize::from(!is_kept);
        let output = match result {
            Ok(result) => [(result.split_brain, promised.split_brain), (result.outage, promised.outage)]
                .map(|(result, most)| format!("{:>10.2}; {:>6}", result.as_secs_f64(), most.as_secs_f64()))
                .concat(),
            Err(words) => format!("  {words}"),
        };
        let _infallible = writeln!(table, "{name:<62}{output}{}", if is_kept { "" } else { "  BROKEN" });
    }
    // Bypass libtest's output capture, so that the table is also printed on success.
    std::io::stdout().write_all(table.as_bytes()).unwrap();
    assert_eq!(broken, 0, "promises are broken:\n{table}");
}

/// Parses the table in docs/takeover.md: each failure with its maximum split brain and outage times.
fn documented_limits() -> Vec<(&'static str, Disruption)> {
    let page = include_str!("../../docs/takeover.md");
    let (_, table) =
        page.split_once("| What happens | On two nodes | On none |").expect("the page has the table");
    let rows = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    let time =
        |cell: &str| Duration::from_secs_f64(cell.trim().trim_end_matches(" s").parse().expect("seconds"));
    let row = |line: &'static str| {
        let mut cells = line.split('|').skip(1);
        let mut next = || cells.next().expect("a cell").trim();
        (next(), Disruption { split_brain: time(next()), outage: time(next()) })
    };
    rows.map(row).collect()
}

fn power_failure() -> Disruption {
    let cluster = Cluster::new();
    let started_at = Instant::now();
    power_off(&cluster);
    cluster.wait_for_holder(1, started_at)
}

/// Imitates a power failure on node 1: no processes and no addresses.
fn power_off(cluster: &Cluster) {
    cluster.nodes[0].kill();
    cluster.nodes[0].host().ip("address flush dev eth0");
}

fn isolated_master() -> Disruption {
    let (cluster, started_at) = isolate_master();
    cluster.prober.since(started_at)
}

fn cut_off_from_clients() -> Disruption {
    let (cluster, started_at) = isolate_master();
    cluster.prober.seen_by(started_at, |node| node == 1)
}

fn isolate_master() -> (Cluster, Instant) {
    let cluster = Cluster::new();
    let started_at = Instant::now();
    cluster.lab.bridge.ip("link set port1 nomaster");
    cluster.wait_for_holder(1, started_at);
    cluster.lab.bridge.ip("link set port1 master br0");
    cluster.assert_holder_stays(Duration::from_secs(5), 1);
    (cluster, started_at)
}

/// Kills or stops all processes of the master. The kernel removes the VIP when its lifetime expires.
fn all_processes_fail(ends: fn(&Cluster)) -> Disruption {
    let cluster = Cluster::new();
    let started_at = Instant::now();
    ends(&cluster);
    cluster.wait_for_holder(1, started_at);
    cluster.signal_all(Signal::SIGCONT);
    cluster.assert_holder_stays(Duration::from_secs(3), 1);
    cluster.prober.since(started_at)
}

fn worker() -> Disruption {
    let cluster = Cluster::new();
    let (started_at, worker) = (Instant::now(), cluster.nodes[0].worker().unwrap());
    kill(worker, Signal::SIGKILL).unwrap();
    let another = || cluster.nodes[0].worker().is_some_and(|now| now != worker);
    cluster.lab.wait(LIMIT, "another worker runs", another);
    cluster.assert_holder_stays(Duration::from_secs(8), 0);
    cluster.prober.since(started_at)
}

fn drop_adverts(nodes: &[usize]) -> Disruption {
    let cluster = Cluster::new();
    let started_at = Instant::now();
    for node in nodes {
        let host = cluster.nodes[*node].host();
        host.output("nft add table ip deaf");
        host.output("nft add chain ip deaf input { type filter hook input priority 0 ; }");
        host.output("nft add rule ip deaf input ip protocol 112 drop");
    }
    let reported =
        || cluster.nodes[1].count_log("10.0.0.1 holds the lease, but its adverts do not reach this node") > 0;
    cluster.lab.wait(LIMIT, "node 2 logs why it does not take over", reported);
    let output = run_command(&cluster.nodes[1], &["why", "web"]).1;
    assert!(
        output.contains("waiting for the etcd lease") && output.contains("10.0.0.1 holds the lease"),
        "{output}"
    );
    cluster.assert_holder_stays(Duration::from_secs(8), 0);
    cluster.prober.since(started_at)
}

fn etcd_member_fails(leads: bool) -> Disruption {
    let cluster = Cluster::new();
    let leader = cluster.etcd.leader(&cluster.lab);
    let started_at = Instant::now();
    cluster.etcd.signal([if leads { leader } else { (leader + 1) % 3 }], Signal::SIGKILL);
    cluster.assert_holder_stays(Duration::from_secs(10), 0);
    cluster.prober.since(started_at)
}

/// Measures a failover in which the master and the etcd leader die together. A new leader resets all lease TTLs.
fn power_and_leader() -> Disruption {
    let cluster = Cluster::new();
    let leader = cluster.etcd.leader(&cluster.lab);
    let started_at = Instant::now();
    cluster.etcd.signal([leader], Signal::SIGKILL);
    power_off(&cluster);
    cluster.wait_for_holder(1, started_at)
}

fn etcd_returns() -> Disruption {
    let cluster = Cluster::new();
    let started_at = Instant::now();
    cluster.etcd.signal(0..3, Signal::SIGSTOP);
    let gone = cluster.lab.wait(LIMIT, "no node is active", || cluster.vip_holders() == [false; 2]);
    assert!(gone < Duration::from_millis(4_500), "{gone:?}");
    cluster.lab.assert_holds(Duration::from_secs(10) - gone, "no node is active", || {
        cluster.vip_holders() == [false; 2]
    });
    let back = Instant::now();
    cluster.etcd.signal(0..3, Signal::SIGCONT);
    cluster.lab.wait(LIMIT, "one node is active", || cluster.vip_holders() != [false; 2]);
    cluster
        .lab
        .assert_holds(Duration::from_secs(3), "one node is active", || cluster.vip_holders() != [false; 2]);
    Disruption { split_brain: cluster.prober.since(started_at).split_brain, ..cluster.prober.since(back) }
}

fn etcd_outage(on_loss: &str) -> Disruption {
    let cluster = Cluster::with(on_loss);
    let started_at = Instant::now();
    cluster.etcd.signal(0..3, Signal::SIGSTOP);
    cluster.assert_holder_stays(Duration::from_secs(10), 0);
    cluster.etcd.signal(0..3, Signal::SIGCONT);
    cluster.assert_holder_stays(Duration::from_secs(8), 0);
    cluster.prober.since(started_at)
}

fn planned_handover(leaves: fn(&Cluster)) -> Disruption {
    let cluster = Cluster::new();
    let started_at = Instant::now();
    leaves(&cluster);
    cluster.wait_for_holder(1, started_at)
}

fn preemption() -> Disruption {
    let cluster = Cluster::of(|_, priority| configuration(priority, "release").replace(" nopreempt\n", ""));
    cluster.nodes[0].signal(Signal::SIGTERM);
    cluster.wait_for_holder(1, Instant::now());
    let started_at = Instant::now();
    cluster.nodes[0].restart();
    cluster.wait_for_holder(0, started_at)
}

fn command(cluster: &Cluster, words: &[&str]) {
    let (status, output) = run_command(&cluster.nodes[0], words);
    assert_eq!(status, Some(0), "{output}");
}
