//! Compares the rate at which a new master accepts connections while it forwards with the usual rate of a master.
//!
//! The machine's speed changes within seconds. So the usual rate comes from an identical pair whose VIP never moves, and
//! the clients alternate between both pairs. The ratio of vrrpd without `drain_connections` shows the remaining noise.

use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};
use std::{io, thread};

use serde::{Deserialize, Serialize};
use vrrpd_test_support::command::print_line;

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
/// The clients load each pair for this long before they turn to the other one.
const WINDOW: Duration = Duration::from_millis(50);
const WINDOWS_PER_PAIR: u32 = 40;
/// Enough clients to keep HAProxy busy. Each opens its next connection when the previous one has ended.
const CLIENTS: usize = 4;
/// The duration of the download that the node forwards, which must outlast the switchover and all windows.
const DOWNLOAD_TIME: Duration = Duration::from_secs(10);

/// Connections per second.
#[derive(Serialize, Deserialize)]
struct Rates {
    usual: f64,
    after_move: f64,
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
    print_line(&format!("{:<20}{:>24}{:>24}{:>20}", "", "usual", "after a switchover", "ratio"))?;
    print_row(Setup::Vrrpd, &without_drain)?;
    print_row(Setup::Drain, &with_drain)
}

pub(crate) fn trial_main(setup: &str) -> io::Result<()> {
    process::trial_main(setup, run_trial)
}

fn print_row(setup: Setup, rounds: &[Rates]) -> io::Result<()> {
    let column = |figure: fn(&Rates) -> f64| rounds.iter().map(figure).collect::<Samples>().to_string();
    let usual = column(|rates| rates.usual);
    let after_move = column(|rates| rates.after_move);
    let ratio = column(|rates| rates.after_move / rates.usual);
    print_line(&format!("{:<20}{usual:>24}{after_move:>24}{ratio:>20}", setup.name()))
}

fn run_trial(setup: Setup) -> io::Result<Rates> {
    let steady = Topology::new(Variant::Ipv4)?;
    let moving = Topology::new(Variant::Ipv4)?;
    let _steady_cluster = start_cluster(&steady, setup)?;
    let mut cluster = start_cluster(&moving, setup)?;

    let connection = moving.lab().client().inside(|| connect(&moving))?;
    let chunks = DOWNLOAD_TIME.div_duration_f64(CHUNK_INTERVAL) as usize;
    let download = thread::spawn(move || request::fetch(connection, chunks));
    cluster.switch_over()?;
    let rates = measure_rates(&steady, &moving);
    print_line(&cluster.logs())?;

    if setup == Setup::Drain {
        require_forwarding(download)?;
    }
    rates
}

fn start_cluster(topology: &Topology, setup: Setup) -> io::Result<Cluster<'_>> {
    let mut cluster = Cluster::new(topology, Scenario::new(Variant::Ipv4, Move::Switchover, setup))?;
    cluster.start_master()?;
    cluster.start_backup()?;
    Ok(cluster)
}

/// A node whose table of connections is full stops forwarding, and its rate would then look better than it is.
fn require_forwarding(download: thread::JoinHandle<Result<Response, Breakage>>) -> io::Result<()> {
    let has_ended_early = download.is_finished();
    let result = download.join().expect("the client has not panicked");
    let response =
        result.map_err(|breakage| io::Error::other(format!("the forwarded download {breakage}")))?;
    if has_ended_early || response.node() != Node::Master {
        return Err(io::Error::other("the download was not forwarded throughout the measurement"));
    }
    Ok(())
}

fn measure_rates(steady: &Topology, moved: &Topology) -> io::Result<Rates> {
    let mut usual = 0;
    let mut after_move = 0;
    for _ in 0..WINDOWS_PER_PAIR {
        usual += run_window(steady, Node::Master)?;
        after_move += run_window(moved, Node::Backup)?;
    }
    let seconds = (WINDOW * WINDOWS_PER_PAIR).as_secs_f64();
    Ok(Rates { usual: usual as f64 / seconds, after_move: after_move as f64 / seconds })
}

/// Returns the number of connections that `node` serves in one window.
fn run_window(topology: &Topology, node: Node) -> io::Result<usize> {
    let deadline = Instant::now() + WINDOW;
    let client = || topology.lab().client().inside(|| count_requests(topology, node, deadline));
    thread::scope(|scope| {
        let clients: Vec<_> = (0..CLIENTS).map(|_| scope.spawn(client)).collect();
        clients.into_iter().map(|client| client.join().expect("the client has not panicked")).sum()
    })
}

/// Counts the connections that `node` serves until `deadline`. A broken one is an error.
fn count_requests(topology: &Topology, node: Node, deadline: Instant) -> io::Result<usize> {
    let mut served = 0;
    while Instant::now() < deadline {
        let response = request::fetch(connect(topology)?, 0)
            .map_err(|breakage| io::Error::other(format!("a new connection {breakage}")))?;
        if response.node() == node {
            served += 1;
        }
    }
    Ok(served)
}

/// Connects to the VIP from the namespace of the calling thread.
fn connect(topology: &Topology) -> io::Result<TcpStream> {
    TcpStream::connect_timeout(&SocketAddr::new(topology.lab().vips()[0], PORT), STALL_TIMEOUT)
}
