//! Leaves idle connections on the backup by a failback, and measures what their drain costs once it has become old.
//!
//! The master then accepts two million short connections, each of which its rules must record, and forget again.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use socket2::{Domain, Socket, Type};
use vrrpd_test_support::command::print_line;

use super::cluster::Cluster;
use super::many::open_idle_connections;
use super::scenario::{Move, Scenario, Setup, Variant};
use super::topology::Topology;
use crate::pair::Node;
use crate::pair::lab::Lab;

const OLD_CONNECTIONS: u32 = 10_000;
const NEW_CONNECTIONS: u32 = 2_000_000;
/// A drain counts its connections less often after this time.
const FIRST_MINUTE: Duration = Duration::from_secs(62);
const MEASURING_TIME: Duration = Duration::from_secs(30);

/// The share of one CPU that either node may use, in percent.
const CPU_GOAL: f64 = 2.0;
/// The kernel memory that the new connections may take, in megabytes.
const MEMORY_GOAL: f64 = 50.0;

/// The new connections come from this many addresses, in the network of the idle ones.
const CLIENTS: u32 = 250;
const FIRST_CLIENT: Ipv4Addr = Ipv4Addr::new(10, 100, 0, 1);
const FIRST_CLIENT_PORT: u32 = 1024;
const PORT: u16 = 81;
const CONNECTIONS_PER_SAMPLE: u32 = 1000;

pub(crate) fn run() -> io::Result<()> {
    let topology = Topology::new(Variant::Ipv4)?;
    let mut cluster = Cluster::new(&topology, Scenario::new(Variant::Ipv4, Move::Back, Setup::Drain))?;
    measure(topology.lab(), &mut cluster)
        .map_err(|error| io::Error::other(format!("{error}\n{}", cluster.logs())))
}

fn measure(lab: &Lab, cluster: &mut Cluster<'_>) -> io::Result<()> {
    cluster.start_as_master(Node::Backup)?;
    let idle = open_idle_connections(lab, Node::Backup, OLD_CONNECTIONS)?;
    cluster.start_as_master(Node::Master)?;

    thread::sleep(FIRST_MINUTE);
    let [forwarding, draining] = measure_cpu(lab);
    print_line(&format!(
        "A drain of {OLD_CONNECTIONS} connections takes {draining:.2}% of a CPU on the backup, and {forwarding:.2}% on the master."
    ))?;

    let began = Instant::now();
    let memory = open_new_connections(lab)?;
    let seconds = began.elapsed().as_secs();
    let broken = idle.count_broken()?;
    print_line(&format!(
        "{NEW_CONNECTIONS} new connections in {seconds} s took at most {memory:.0} MB of kernel memory, and broke {broken} old ones."
    ))?;

    if broken > 0 || memory > MEMORY_GOAL || forwarding.max(draining) > CPU_GOAL {
        return Err(io::Error::other(format!(
            "the goals are {CPU_GOAL}%, {MEMORY_GOAL} MB and no broken connection"
        )));
    }
    Ok(())
}

/// Returns the share of one CPU that the processes of each node use, in percent.
fn measure_cpu(lab: &Lab) -> [f64; 2] {
    let before = Node::ALL.map(|node| lab.host(node).cpu_time());
    thread::sleep(MEASURING_TIME);
    Node::ALL.map(|node| {
        let used = lab.host(node).cpu_time().saturating_sub(before[node as usize]);
        used.div_duration_f64(MEASURING_TIME) * 100.0
    })
}

/// Opens and resets the connections one after the other. Returns the greatest growth of the kernel's memory.
fn open_new_connections(lab: &Lab) -> io::Result<f64> {
    let service = SocketAddr::new(lab.vips()[0], PORT);
    let listener = lab.host(Node::Master).inside(|| TcpListener::bind(service))?;
    let before = kernel_memory()?;

    lab.client().inside(|| {
        let mut peak = before;
        for index in 0..NEW_CONNECTIONS {
            let client = Socket::new(Domain::IPV4, Type::STREAM, None)?;
            client.set_linger(Some(Duration::ZERO))?;
            client.bind(&client_address(index).into())?;
            client.connect(&service.into())?;
            let accepted = listener.accept()?;
            drop((client, accepted));

            if index % CONNECTIONS_PER_SAMPLE == 0 {
                peak = peak.max(kernel_memory()?);
            }
        }
        Ok(peak - before)
    })
}

/// Returns another address or port for each index.
fn client_address(index: u32) -> SocketAddr {
    let address = Ipv4Addr::from_bits(FIRST_CLIENT.to_bits() + index % CLIENTS);
    SocketAddr::from((address, (FIRST_CLIENT_PORT + index / CLIENTS) as u16))
}

/// Returns the megabytes that the kernel cannot reclaim. The figure is that of the whole machine.
fn kernel_memory() -> io::Result<f64> {
    let mut kilobytes = 0.0;
    for line in fs::read_to_string("/proc/meminfo")?.lines() {
        if let ["SUnreclaim:" | "VmallocUsed:", size, _] = line.split_whitespace().collect::<Vec<_>>()[..] {
            kilobytes += size.parse::<f64>().map_err(io::Error::other)?;
        }
    }
    Ok(kilobytes / 1000.0)
}
