//! Injects faults into a vrrpd whose peer is keepalived, and tracks which node holds each virtual IP (VIP).
//!
//! `KEEPALIVED=PATH cargo bench --bench chaos -- [SECONDS
//! [SEED]]`. Needs root or unprivileged user namespaces. `SUBJECT=keepalived` injects the faults into
//! keepalived instead.
//!
//! Two hosts on a switch share three VIPs. The faults occur one at a time, in random order and with random
//! timing. `faults.rs` defines how long each may leave a VIP on both hosts or on neither. A violation of
//! these limits, an orphaned process, a leftover VIP or a descriptor leak is printed with its history, and
//! the exit status is 1.

mod faults;
mod instance;
mod node;
mod ownership;

use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use faults::{Cluster, FAULTS, Fault};
use node::Node;
use ownership::{Episode, Ownership, Times};
use vrrpd_test_support::command::{bench_main, print_line};
use vrrpd_test_support::keepalived;
use vrrpd_test_support::lan::now;
use vrrpd_test_support::lan::switch::hosts_on_a_switch;

const SECONDS: u64 = 600;
/// Maximum duration of an injected fault.
const MAX_FAULT_DURATION: Duration = Duration::from_millis(7_500);
/// Timeout for the VIPs to return to their preferred hosts after a fault: startup, master-down interval and
/// slack.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(20);
/// The cluster counts as recovered once no VIP has moved for this long. Longer than every advert interval.
const STABLE_TIME: Duration = Duration::from_millis(1_250);
/// Extra file descriptors that the leak check tolerates, because a health check may be running.
const SPARE_DESCRIPTORS: usize = 4;

fn main() -> ExitCode {
    bench_main("chaos", |arguments| {
        let number = |index: usize| arguments.get(index).and_then(|argument| argument.parse().ok());
        let seed = number(1).unwrap_or_else(|| u64::from(now().subsec_nanos()));
        run(Duration::from_secs(number(0).unwrap_or(SECONDS)), seed)
    })
}

fn run(time: Duration, seed: u64) -> io::Result<()> {
    let (hosts, switch) = hosts_on_a_switch()?;
    let directory = tempfile::tempdir()?;
    let peer = keepalived::path()?;
    let subject = match std::env::var_os("SUBJECT") {
        Some(name) if name == "keepalived" => &peer,
        _ => Path::new(env!("CARGO_BIN_EXE_vrrpd")),
    };
    print_line(&format!("{} s with seed {seed}; the peer is {}", time.as_secs(), peer.display()))?;
    let mut cluster = Cluster {
        ownership: Ownership::new(&hosts)?,
        nodes: [
            Node::start(0, &hosts[0], subject, directory.path())?,
            Node::start(1, &hosts[1], &peer, directory.path())?,
        ],
        hosts: &hosts,
        switch: &switch,
    };
    if !cluster.ownership.wait_until_stable(SETTLE_TIMEOUT, STABLE_TIME) {
        return Err(io::Error::other(format!(
            "the VIPs did not reach their preferred hosts after startup:\n{}",
            cluster.logs()
        )));
    }
    cluster.ownership.take_episode();
    let descriptors = cluster.nodes[0].descriptors()?;

    let end = Instant::now() + time;
    let mut random = fastrand::Rng::with_seed(seed);
    let mut order = Vec::new();
    let mut records = FAULTS.map(|_| Record::default());
    while Instant::now() < end {
        if order.is_empty() {
            order = (0..FAULTS.len()).collect();
        }
        let nth = order.swap_remove(random.usize(..order.len()));
        cluster.ownership.observe_for(random_duration(&mut random, STABLE_TIME));
        run_fault(
            &mut cluster,
            &FAULTS[nth],
            random_duration(&mut random, MAX_FAULT_DURATION),
            descriptors,
            &mut records[nth],
        )?;
    }
    report(&records)?;
    let mut beyond: usize = records.iter().map(|record| record.violations).sum();
    for (number, host) in hosts.iter().enumerate() {
        cluster.nodes[number].stop()?;
        let left = host.processes().len() + cluster.ownership.left_on(number);
        print_line(&format!("host {}: {left} processes and addresses are left after the stop", number + 1))?;
        beyond += left;
    }
    match beyond {
        0 => print_line("nothing beyond what the protocol allows"),
        _ => Err(io::Error::other(format!("{beyond} times beyond what the protocol allows (seed {seed})"))),
    }
}

/// Injects a fault, waits for recovery and checks the outcome against the fault's limits.
fn run_fault(
    cluster: &mut Cluster<'_>,
    fault: &Fault,
    duration: Duration,
    descriptors: usize,
    record: &mut Record,
) -> io::Result<()> {
    let (mut beyond, began) = (Vec::new(), Instant::now());
    drop(cluster.logs());
    if let Err(error) = (fault.inject)(cluster, duration) {
        beyond.push(format!("cannot inject the fault: {error}"));
    }
    let lasted = began.elapsed();
    if !cluster.ownership.wait_until_stable(SETTLE_TIMEOUT, STABLE_TIME) {
        beyond.push(format!("the VIPs are not on their preferred hosts after {SETTLE_TIMEOUT:?}"));
    }
    let episode = cluster.ownership.take_episode();
    beyond.extend(episode.violations(|instance| (fault.limits)(instance, lasted)));
    match (cluster.nodes[0].orphans(), cluster.nodes[0].descriptors()) {
        (0, Ok(now)) if now <= descriptors + SPARE_DESCRIPTORS => (),
        (orphans, now) => {
            beyond.push(format!("{orphans} orphans, descriptors: {now:?}, {descriptors} at the start"));
        }
    }
    record.add(&episode, beyond.len());
    if !beyond.is_empty() {
        print_line(&format!("BEYOND: {}, which lasted {lasted:.1?}: {}", fault.name, beyond.join("; ")))?;
        print_line(&format!("{}{}", episode.describe(), cluster.logs()))?;
    }
    Ok(())
}

/// Accumulated results for one kind of fault.
#[derive(Default)]
struct Record {
    injections: usize,
    longest: Times,
    violations: usize,
}

impl Record {
    fn add(&mut self, episode: &Episode, beyond: usize) {
        self.injections += 1;
        self.longest = episode.times.into_iter().fold(self.longest, Times::max);
        self.violations += beyond;
    }
}

fn report(records: &[Record]) -> io::Result<()> {
    print_line(&format!(
        "{:<32}{:>8}{:>16}{:>16}{:>8}",
        "ms, at most", "strikes", "on two hosts", "on none", "beyond"
    ))?;
    for (fault, Record { injections: strikes, longest, violations: beyond }) in FAULTS.iter().zip(records) {
        let [two, none] = [longest.two, longest.none].map(|time| time.as_secs_f64() * 1000.0);
        print_line(&format!("{:<32}{strikes:>8}{two:>16.1}{none:>16.1}{beyond:>8}", fault.name))?;
    }
    Ok(())
}

fn random_duration(random: &mut fastrand::Rng, longest: Duration) -> Duration {
    longest.mul_f64(random.f64())
}
