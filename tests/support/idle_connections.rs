//! Holds more TCP connections than the limit on open files allows.
//!
//! That limit applies to each table of file descriptors. Every batch of connections therefore lives on a thread with a
//! table of its own.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddrV4, TcpListener, TcpStream};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::{Duration, Instant};
use std::{fs, thread};

use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::socket::{AddressFamily, SockFlag, SockType, SockaddrIn, bind, connect, socket};

/// The network of the clients' addresses. The client needs a local route for it, and the servers
/// a route to the client.
pub const CLIENT_NETWORK: &str = "10.64.0.0/10";
const FIRST_CLIENT: Ipv4Addr = Ipv4Addr::new(10, 64, 0, 1);

/// Each batch has a listener on a port of its own.
const FIRST_PORT: u16 = 10_000;
const CONNECTIONS_PER_BATCH: u32 = 5_000;
/// The time in which all connections of a batch must have delivered a byte.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Both ends of many connections. Dropping it closes them.
pub struct IdleConnections(Vec<Batch>);

/// The handle of the thread that holds a batch.
struct Batch {
    requests: Sender<()>,
    /// The number of broken connections, after opening them and after each request.
    results: Receiver<io::Result<usize>>,
}

impl Batch {
    fn result(&self) -> io::Result<usize> {
        self.results.recv().map_err(io::Error::other)?
    }
}

/// Where the connections of a batch begin and end.
struct Endpoints {
    client_namespace: PathBuf,
    server_namespace: PathBuf,
    server: SocketAddrV4,
    clients: Vec<SocketAddrV4>,
}

impl IdleConnections {
    /// Opens `count` connections from the network namespace `client` to `address` in the namespace `server`.
    ///
    /// The files that are open now stay open until the result is dropped, even if the caller closes them.
    pub fn open(client: &Path, server: &Path, address: Ipv4Addr, count: u32) -> io::Result<Self> {
        Self::open_in_groups(client, server, address, count, 1)
    }

    /// Like [`Self::open`], with `per_client` connections from each address instead of one.
    pub fn open_in_groups(
        client: &Path,
        server: &Path,
        address: Ipv4Addr,
        count: u32,
        per_client: u32,
    ) -> io::Result<Self> {
        let (_, hard_limit) = getrlimit(Resource::RLIMIT_NOFILE)?;
        setrlimit(Resource::RLIMIT_NOFILE, hard_limit, hard_limit)?;

        let source = |index| {
            SocketAddrV4::new(
                Ipv4Addr::from_bits(FIRST_CLIENT.to_bits() + index / per_client),
                client_port(index),
            )
        };
        let clients: Vec<SocketAddrV4> = (0..count).map(source).collect();
        let mut batches = Vec::new();
        for (port, clients) in (FIRST_PORT..).zip(clients.chunks(CONNECTIONS_PER_BATCH as usize)) {
            let batch = start_batch(Endpoints {
                client_namespace: client.to_owned(),
                server_namespace: server.to_owned(),
                server: SocketAddrV4::new(address, port),
                clients: clients.to_vec(),
            });
            batch.result()?;
            batches.push(batch);
        }
        Ok(Self(batches))
    }

    /// Sends a byte from each client, and returns the number of connections that do not deliver it.
    pub fn count_broken(&self) -> io::Result<usize> {
        let mut broken = 0;
        for batch in &self.0 {
            batch.requests.send(()).map_err(io::Error::other)?;
            broken += batch.result()?;
        }
        Ok(broken)
    }
}

fn start_batch(endpoints: Endpoints) -> Batch {
    let (requests, received_requests) = mpsc::channel();
    let (report, results) = mpsc::channel();
    thread::spawn(move || {
        let mut connections = match open_batch(&endpoints) {
            Ok(connections) => connections,
            Err(error) => return drop(report.send(Err(error))),
        };
        drop(report.send(Ok(0)));
        for () in received_requests {
            drop(report.send(Ok(count_broken(&mut connections))));
        }
    });
    Batch { requests, results }
}

struct Connection {
    client: TcpStream,
    server: TcpStream,
}

impl Connection {
    fn deliver_byte(&mut self, deadline: Instant) -> io::Result<()> {
        let timeout = deadline.saturating_duration_since(Instant::now());
        self.server.set_read_timeout(Some(timeout))?;
        self.client.write_all(b"x")?;
        self.server.read_exact(&mut [0])
    }
}

fn open_batch(endpoints: &Endpoints) -> io::Result<Vec<Connection>> {
    unshare(CloneFlags::CLONE_FILES)?;
    setns(fs::File::open(&endpoints.server_namespace)?, CloneFlags::CLONE_NEWNET)?;
    let listener = TcpListener::bind(endpoints.server)?;
    setns(fs::File::open(&endpoints.client_namespace)?, CloneFlags::CLONE_NEWNET)?;

    let mut connections = Vec::new();
    for &address in &endpoints.clients {
        let client = socket(AddressFamily::Inet, SockType::Stream, SockFlag::SOCK_CLOEXEC, None)?;
        bind(client.as_raw_fd(), &SockaddrIn::from(address))?;
        connect(client.as_raw_fd(), &SockaddrIn::from(endpoints.server))?;
        connections.push(Connection { client: client.into(), server: listener.accept()?.0 });
    }
    Ok(connections)
}

/// Spreads the clients over the ports, because the kernel keeps one list of sockets for each port.
fn client_port(index: u32) -> u16 {
    1024 + (index % 30_000) as u16
}

fn count_broken(connections: &mut [Connection]) -> usize {
    let deadline = Instant::now() + TIMEOUT;
    connections.iter_mut().filter_map(|connection| connection.deliver_byte(deadline).err()).count()
}
