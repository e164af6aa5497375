//! Moves the VIP away from a node with many idle connections, and back while that node drains them.
//!
//! Each connection comes from another address, so each needs a route lookup. A download from the other node runs
//! during the move back. A small size is measured too, for comparison.

use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};
use std::{io, thread};

use serde::{Deserialize, Serialize};
use vrrpd_test_support::command::{ip_batch, print_line};
use vrrpd_test_support::idle_connections::{CLIENT_NETWORK, IdleConnections};

use super::backend::CHUNK_INTERVAL;
use super::cluster::Cluster;
use super::haproxy::PORT;
use super::request::{self, Breakage, Response, STALL_TIMEOUT};
use super::scenario::{Move, Scenario, Setup, Variant};
use super::topology::Topology;
use crate::pair::Node;
use crate::pair::lab::Lab;
use crate::pair::process::{self, TrialProcess};
use crate::pair::timeline::Timeline;
use crate::table::Samples;

/// The first argument of a trial's process. The second one is its number of connections.
pub(crate) const TRIAL: &str = "__connections_many";
const SIZES: [u32; 2] = [100, 100_000];
/// For how long the CPU time of the draining node is measured after the move.
const COUNTING_TIME: Duration = Duration::from_secs(10);
/// The duration of the download, which must outlast the move back and the recording of the connections.
const DOWNLOAD_TIME: Duration = Duration::from_secs(8);

#[derive(Serialize, Deserialize)]
struct Figures {
    /// The connections that did not work after the move, plus those that did not after the move back.
    broken: usize,
    move_delay: Duration,
    move_back_delay: Duration,
    /// The longest wait for data in the download.
    pause: Duration,
    /// The CPU time of the draining node for each second.
    counting: Duration,
}

pub(crate) fn run(rounds: usize) -> io::Result<()> {
    let process = TrialProcess::new(TRIAL)?;
    let mut broken = 0;
    for size in SIZES {
        let results: Vec<Figures> =
            (0..rounds).map(|_| process.run(size, false)).collect::<io::Result<_>>()?;
        let broken_of_size: usize = results.iter().map(|figures| figures.broken).sum();
        broken += broken_of_size;

        print_line(&format!(
            "\n{size} connections, of which {broken_of_size} broke. Times are in ms, as median (range)."
        ))?;
        print_row("From the first advert to the VIP, move", &results, |figures| figures.move_delay)?;
        print_row("From the first advert to the VIP, move back", &results, |figures| {
            figures.move_back_delay
        })?;
        print_row("Longest pause of a download, move back", &results, |figures| figures.pause)?;
        print_row("CPU time of the draining node per second", &results, |figures| figures.counting)?;
    }
    if broken == 0 { Ok(()) } else { Err(io::Error::other(format!("broken connections: {broken}"))) }
}

pub(crate) fn trial_main(size: &str) -> io::Result<()> {
    process::trial_main(size, run_trial)
}

fn print_row(name: &str, results: &[Figures], figure: fn(&Figures) -> Duration) -> io::Result<()> {
    let samples: Samples = results.iter().map(|figures| figure(figures).as_secs_f64() * 1000.0).collect();
    print_line(&format!("  {name:<48}{samples:.1}"))
}

fn run_trial(size: u32) -> io::Result<Figures> {
    let topology = Topology::new(Variant::Ipv4)?;
    let mut cluster = Cluster::new(&topology, Scenario::new(Variant::Ipv4, Move::Back, Setup::Drain))?;
    measure(topology.lab(), &mut cluster, size)
        .map_err(|error| io::Error::other(format!("{error}\n{}", cluster.logs())))
}

fn measure(lab: &Lab, cluster: &mut Cluster<'_>, size: u32) -> io::Result<Figures> {
    cluster.start_master()?;
    cluster.start_backup()?;
    let idle = open_idle_connections(lab, Node::Master, size)?;

    let old_master = lab.host(Node::Master);
    let (began, cpu_time_before) = (Instant::now(), old_master.cpu_time());
    let move_delay = time_takeover(lab, Node::Backup, || cluster.switch_over())?;
    thread::sleep(COUNTING_TIME);
    let cpu_time = old_master.cpu_time().saturating_sub(cpu_time_before);
    let counting = cpu_time.div_f64(began.elapsed().as_secs_f64());
    let mut broken = idle.count_broken()?;

    let download = start_download(lab)?;
    let move_back_delay = time_takeover(lab, Node::Master, || cluster.switch_back())?;
    let response = download.join().expect("the client has not panicked");
    let response = response.map_err(|breakage| io::Error::other(format!("the download {breakage}")))?;
    if response.node() != Node::Backup {
        return Err(io::Error::other("the download did not come from the other node"));
    }
    broken += idle.count_broken()?;

    Ok(Figures { broken, move_delay, move_back_delay, pause: response.longest_pause(), counting })
}

pub(super) fn open_idle_connections(lab: &Lab, server: Node, size: u32) -> io::Result<IdleConnections> {
    let client = lab.client();
    client.inside(|| ip_batch(&format!("route add local {CLIENT_NETWORK} dev lo")))?;
    for node in Node::ALL {
        lab.host(node)
            .inside(|| ip_batch(&format!("route add {CLIENT_NETWORK} via {}", client.address())))?;
    }
    let IpAddr::V4(vip) = lab.vips()[0] else { return Err(io::Error::other("the lab has no IPv4 VIP")) };
    IdleConnections::open(&client.namespace_path(), &lab.host(server).namespace_path(), vip, size)
}

/// Returns the time from the first advert of `node` until it has the VIP.
fn time_takeover(lab: &Lab, node: Node, command: impl FnOnce() -> io::Result<()>) -> io::Result<Duration> {
    let mut timeline = Timeline::start(lab, node)?;
    command()?;
    timeline.takeover_delay()
}

fn start_download(lab: &Lab) -> io::Result<thread::JoinHandle<Result<Response, Breakage>>> {
    let service = SocketAddr::new(lab.vips()[0], PORT);
    let connection = lab.client().inside(|| TcpStream::connect_timeout(&service, STALL_TIMEOUT))?;
    let chunks = DOWNLOAD_TIME.div_duration_f64(CHUNK_INTERVAL) as usize;
    Ok(thread::spawn(move || request::fetch(connection, chunks)))
}
