//! Measures the guarantees in docs/reference/leases.md: for each failure, how long a leased VIP is on both
//! nodes and on neither. A third host probes by ARP every 5 ms.
//!
//! `tests/run.sh only guarantees` prints the table. `FAULT=power` runs only the rows whose names
//! contain that word.

use std::fmt::Write as _;
use std::io::Write as _;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};

use crate::compat::conformance::panic_message;
use crate::harness::cli::run_command;
use crate::harness::cluster::{BUSY, Cluster, Disruption, configuration};
use crate::harness::frozen_vm::a_frozen_machine;
use crate::harness::summary;

/// The name of a row in the documented table, and the function that injects the failure and measures its effect.
type Fault = (&'static str, fn() -> Disruption);

const FAULTS: &[Fault] = &[
    ("The master loses power", power_failure),
    ("The master is cut off from its peer and etcd", isolated_master),
    ("The same, for clients that reach only the backup", cut_off_from_clients),
    ("All vrrpd processes on the master are killed", || {
        all_processes_fail(|cluster| cluster.nodes[0].kill())
    }),
    ("All vrrpd processes on the master hang", || {
        all_processes_fail(|cluster| cluster.signal_all(Signal::SIGSTOP))
    }),
    ("The VRRP process on the master is killed", worker),
    ("Advertisements are lost in both directions", || drop_adverts(&[0, 1])),
    ("Advertisements to the backup are lost", || drop_adverts(&[1])),
    ("The etcd leader fails", || etcd_member_fails(true)),
    ("Another etcd member fails", || etcd_member_fails(false)),
    ("The etcd leader and the master fail together", power_and_leader),
    ("etcd returns after 10 s (outage counted from its return)", etcd_returns),
    ("etcd is down for 10 s, with `keep`", || etcd_outage("keep")),
    ("etcd is down for 10 s, with `vrrp`", || etcd_outage("vrrp")),
    ("vrrpd is stopped on the master", || {
        planned_handover(|cluster| cluster.nodes[0].signal(Signal::SIGTERM))
    }),
    ("`vrrpd switchover`", || planned_handover(|cluster| command(cluster, &["switchover", "web"]))),
    ("`vrrpd maintenance`", || planned_handover(|cluster| command(cluster, &["maintenance", "on", "web"]))),
    ("A higher-priority node returns and preempts", preemption),
    ("The master is a virtual machine that is paused for 12 s", a_frozen_machine),
];

/// The first rows of [`FAULTS`], in which the master dies, hangs or is cut off. CI measures only these.
const MASTER_FAILURES: usize = 5;
/// Number of failure scenarios that run concurrently. They mostly wait.
const CONCURRENCY: usize = 5;
const LIMIT: Duration = Duration::from_secs(30);
/// The longest election in etcd that the documented limits include. A split vote takes another round.
const ELECTION_ROUND: Duration = Duration::from_secs(2);

#[test]
fn the_loss_of_the_master_costs_no_more_than_the_documented_guarantee() {
    assert_guarantees(0..MASTER_FAILURES);
}

#[test]
fn no_other_failure_costs_more_than_the_documented_guarantee() {
    assert_guarantees(MASTER_FAILURES..FAULTS.len());
}

fn assert_guarantees(rows: Range<usize>) {
    let documented_limits = documented_limits();
    let all: Vec<&str> = FAULTS.iter().map(|(name, _)| *name).collect();
    assert_eq!(
        documented_limits.iter().map(|(name, _)| *name).collect::<Vec<_>>(),
        all,
        "the rows of the page"
    );
    let only = std::env::var("FAULT").unwrap_or_default();
    assert!(all.iter().any(|name| name.contains(&only)), "no row has this in its name");
    let mut rows: Vec<_> = FAULTS[rows.clone()].iter().zip(&documented_limits[rows]).collect();
    rows.retain(|((name, _), _)| name.contains(&only));
    if rows.is_empty() {
        return summary::list_test_under("Checked nothing, because FAULT selects only rows of another test");
    }

    let (waiting, done) = (Mutex::new(rows.into_iter().enumerate()), Mutex::new(Vec::new()));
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
    done.sort_by_key(|(nth, ..)| *nth);
    let (mut table, mut broken) =
        (format!("\n{:<62}{:>18}{:>18}\n", "Seconds: measured; limit", "Split brain", "Outage"), 0);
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
    assert_eq!(broken, 0, "documented limits are exceeded:\n{table}");
}

/// Parses the table in docs/reference/leases.md: each failure with its maximum split brain and outage times.
fn documented_limits() -> Vec<(&'static str, Disruption)> {
    let page = include_str!("../../../../docs/reference/leases.md");
    let (_, table) = page.split_once("| Failure | Split brain | Outage |").expect("the page has the table");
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
    cluster.lab.bridge.ip("link set port1 nomaster");
    // The command may wait for the RTNL lock, and the master renews its lease meanwhile.
    let started_at = Instant::now();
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
    let reported = || {
        cluster.nodes[1]
            .count_log("or 10.0.0.1 belongs to another cluster with the same `vrrp_takeover` name")
            > 0
    };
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
    cluster.etcd.wait_for_new_leader(&cluster.lab, leader);
    let further_rounds = started_at.elapsed().saturating_sub(ELECTION_ROUND);
    let disruption = cluster.wait_for_holder(1, started_at);
    Disruption { outage: disruption.outage.saturating_sub(further_rounds), ..disruption }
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
