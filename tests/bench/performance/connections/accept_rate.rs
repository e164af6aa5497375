//! Compares the rate at which a node accepts connections while it forwards with its rate before any move.
//!
//! The VIP moves away and back, so that both rates are those of the same node and the same HAProxy. vrrpd without
//! `drain_connections` goes through the same steps, and its ratio shows the noise of the measurement.

use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};
use std::{io, thread};

use serde::{Deserialize, Serialize};
use vrrpd_test_support::command::print_line;
use vrrpd_test_support::namespace::write_sysctl;

use super::backend::CHUNK_INTERVAL;
use super::cluster::Cluster;
use super::haproxy::PORT;
use super::request::{self, Breakage, Response, STALL_TIMEOUT};
use super::scenario::{Move, Scenario, Setup, Variant};
use super::topology::Topology;
use crate::pair::Node;
use crate::pair::process::{self, TrialProcess};
use crate::table::Samples;

/// The first argument of a trial's process. The second one is its [`Setup`] as JSON.
pub(crate) const TRIAL: &str = "__accept_rate";
/// The smallest acceptable ratio of the two rates.
const GOAL: f64 = 0.9;
const WINDOW: Duration = Duration::from_secs(2);
/// Enough clients to keep HAProxy busy. Each opens its next connection when the previous one has ended.
const CLIENTS: usize = 4;
/// The duration of the download that the node forwards, which must outlast the move back and the window.
const DOWNLOAD_TIME: Duration = Duration::from_secs(8);

/// Connections per second.
#[derive(Serialize, Deserialize)]
struct Rates {
    before: f64,
    after: f64,
}

pub(crate) fn run(rounds: usize) -> io::Result<()> {
    let process = TrialProcess::new(TRIAL)?;
    let mut without_drain = Vec::new();
    let mut with_drain = Vec::new();
    for _ in 0..rounds {
        without_drain.push(process.run(Setup::Vrrpd, false)?);
        with_drain.push(process.run(Setup::Drain, false)?);
    }

    print_line(&format!(
        "Connections per second, as median (range). The goal is a ratio of at least {GOAL}."
    ))?;
    print_line(&format!("{:<20}{:>24}{:>24}{:>20}", "", "before any move", "after a takeover", "ratio"))?;
    print_row(Setup::Vrrpd, &without_drain)?;
    print_row(Setup::Drain, &with_drain)
}

pub(crate) fn trial_main(setup: &str) -> io::Result<()> {
    process::trial_main(setup, run_trial)
}

fn print_row(setup: Setup, rounds: &[Rates]) -> io::Result<()> {
    let column = |figure: fn(&Rates) -> f64| rounds.iter().map(figure).collect::<Samples>().to_string();
    let before = column(|rates| rates.before);
    let after = column(|rates| rates.after);
    let ratio = column(|rates| rates.after / rates.before);
    print_line(&format!("{:<20}{before:>24}{after:>24}{ratio:>20}", setup.name()))
}

fn run_trial(setup: Setup) -> io::Result<Rates> {
    let topology = Topology::new(Variant::Ipv4)?;
    let lab = topology.lab();
    for host in [lab.host(Node::Master), lab.client()] {
        // The sockets that the first window leaves in TIME-WAIT would slow down the second one.
        host.inside(|| {
            write_sysctl("net/ipv4/tcp_max_tw_buckets", "0");
            Ok(())
        })?;
    }
    let mut cluster = Cluster::new(&topology, Scenario::new(Variant::Ipv4, Move::Back, setup))?;
    measure(&topology, &mut cluster, setup)
        .map_err(|error| io::Error::other(format!("{error}\n{}", cluster.logs())))
}

fn measure(topology: &Topology, cluster: &mut Cluster<'_>, setup: Setup) -> io::Result<Rates> {
    cluster.start_master()?;
    cluster.start_backup()?;
    let before = measure_rate(topology)?;

    cluster.switch_over()?;
    let connection = topology.lab().client().inside(|| connect(topology))?;
    let chunks = DOWNLOAD_TIME.div_duration_f64(CHUNK_INTERVAL) as usize;
    let download = thread::spawn(move || request::fetch(connection, chunks));
    cluster.switch_back()?;
    let after = measure_rate(topology)?;

    if setup == Setup::Drain {
        require_forwarding(download)?;
    }
    Ok(Rates { before, after })
}

/// A node whose table of connections is full stops forwarding, and its rate would then look better than it is.
fn require_forwarding(download: thread::JoinHandle<Result<Response, Breakage>>) -> io::Result<()> {
    let has_ended_early = download.is_finished();
    let result = download.join().expect("the client has not panicked");
    let response =
        result.map_err(|breakage| io::Error::other(format!("the forwarded download {breakage}")))?;
    if has_ended_early || response.node() != Node::Backup {
        return Err(io::Error::other("the download was not forwarded throughout the measurement"));
    }
    Ok(())
}

fn measure_rate(topology: &Topology) -> io::Result<f64> {
    let deadline = Instant::now() + WINDOW;
    let client = || topology.lab().client().inside(|| count_requests(topology, deadline));
    let total: usize = thread::scope(|scope| {
        let clients: Vec<_> = (0..CLIENTS).map(|_| scope.spawn(client)).collect();
        clients
            .into_iter()
            .map(|client| client.join().expect("the client has not panicked"))
            .sum::<io::Result<_>>()
    })?;
    Ok(total as f64 / WINDOW.as_secs_f64())
}

/// Counts the connections that the master serves until `deadline`. A broken one is an error.
fn count_requests(topology: &Topology, deadline: Instant) -> io::Result<usize> {
    let mut served = 0;
    while Instant::now() < deadline {
        let response = request::fetch(connect(topology)?, 0)
            .map_err(|breakage| io::Error::other(format!("a new connection {breakage}")))?;
        if response.node() == Node::Master {
            served += 1;
        }
    }
    Ok(served)
}

/// Connects to the VIP from the namespace of the calling thread.
fn connect(topology: &Topology) -> io::Result<TcpStream> {
    TcpStream::connect_timeout(&SocketAddr::new(topology.lab().vips()[0], PORT), STALL_TIMEOUT)
}
