//! The clients of the VIP: short requests at a fixed rate, and long connections of four kinds.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::{Duration, Instant};

/// The time between two short requests.
pub(super) const SPACING: Duration = Duration::from_millis(50);
/// The clients start this long before the event.
pub(super) const LEAD: Duration = Duration::from_secs(2);
/// The last part of a run has no new requests. Each long connection must show in it that it works.
const TAIL: Duration = Duration::from_secs(4);
const TIMEOUT: Duration = Duration::from_secs(10);
/// When one long connection of each kind opens, in seconds after the clients have started.
const OPENINGS: [f64; 8] = [0.5, 1.0, 2.1, 2.7, 4.5, 8.0, 13.0, 22.0];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Download,
    /// It exchanges a byte ten times a second.
    Busy,
    /// It is silent until the tail of the run.
    Idle,
    ReceiveOnly,
}

impl Kind {
    pub(super) const ALL: [Self; 4] = [Self::Download, Self::Busy, Self::Idle, Self::ReceiveOnly];

    fn sends(self) -> bool {
        matches!(self, Self::Busy | Self::Idle)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Request {
    pub(super) began: Instant,
    pub(super) answered: Option<Instant>,
}

/// A long connection that has got its first response.
#[derive(Clone, Copy)]
pub(super) struct Connection {
    pub(super) kind: Kind,
    pub(super) node: Ipv4Addr,
    pub(super) opened: Instant,
    /// When data last arrived.
    pub(super) progress: Instant,
    pub(super) ended: Option<Instant>,
}

#[derive(Clone, Default)]
pub(super) struct Records {
    pub(super) requests: Vec<Request>,
    pub(super) connections: Vec<Connection>,
}

/// The times of a run.
#[derive(Clone, Copy)]
pub(super) struct Schedule {
    pub(super) event: Instant,
    pub(super) end: Instant,
}

impl Schedule {
    pub(super) fn tail(self) -> Instant {
        self.end - TAIL
    }
}

#[derive(Clone)]
pub(super) struct Clients {
    vip: SocketAddr,
    schedule: Schedule,
    records: Arc<Mutex<Records>>,
}

impl Clients {
    /// Starts the clients in the namespace of the calling thread. They run until the process exits.
    pub(super) fn start(vip: SocketAddr, schedule: Schedule) -> Self {
        let clients = Self { vip, schedule, records: Arc::default() };
        clients.spawn(Self::start_requests);
        for opening in OPENINGS.map(|seconds| schedule.event - LEAD + Duration::from_secs_f64(seconds)) {
            if opening + Duration::from_secs(2) < schedule.tail() {
                for kind in Kind::ALL {
                    clients.spawn(move |clients| clients.run_long_client(kind, opening));
                }
            }
        }
        clients
    }

    pub(super) fn records(&self) -> MutexGuard<'_, Records> {
        self.records.lock().expect("no client has panicked")
    }

    fn spawn(&self, client: impl FnOnce(&Self) + Send + 'static) {
        let clients = self.clone();
        thread::spawn(move || client(&clients));
    }

    fn start_requests(&self) {
        let mut next = self.schedule.event - LEAD;
        while next < self.schedule.tail() {
            sleep_until(next);
            self.spawn(Self::run_short_client);
            next += SPACING;
        }
    }

    fn run_short_client(&self) {
        let index = push(&mut self.records().requests, Request { began: Instant::now(), answered: None });
        if self.request(None).is_ok() {
            self.records().requests[index].answered = Some(Instant::now());
        }
    }

    /// Tries until it has a first response, and then stays on that connection.
    fn run_long_client(&self, kind: Kind, opening: Instant) {
        sleep_until(opening);
        while Instant::now() + Duration::from_secs(1) < self.schedule.tail() {
            let Ok((stream, node)) = self.request(Some(kind)) else {
                thread::sleep(Duration::from_millis(500));
                continue;
            };
            let opened = Instant::now();
            let index = push(
                &mut self.records().connections,
                Connection { kind, node, opened, progress: opened, ended: None },
            );
            let _error = self.use_connection(stream, kind, index);
            self.records().connections[index].ended = Some(Instant::now());
            return;
        }
    }

    fn use_connection(&self, mut stream: TcpStream, kind: Kind, index: usize) -> io::Result<()> {
        stream.set_read_timeout(None)?;
        if kind == Kind::Idle {
            sleep_until(self.schedule.tail());
        }
        let mut buffer = vec![0; 65536];
        loop {
            if kind.sends() {
                thread::sleep(Duration::from_millis(100));
                stream.write_all(b"x")?;
            }
            if stream.read(&mut buffer)? == 0 {
                return Ok(());
            }
            self.records().connections[index].progress = Instant::now();
        }
    }

    /// Returns the connection after a good response header, and the node that has sent it.
    fn request(&self, kind: Option<Kind>) -> io::Result<(TcpStream, Ipv4Addr)> {
        let mut stream = TcpStream::connect_timeout(&self.vip, TIMEOUT)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let path = kind.map(|kind| format!("{kind:?}")).unwrap_or_default();
        let upgrade =
            if kind.is_some_and(Kind::sends) { "connection: upgrade\r\nupgrade: echo\r\n" } else { "" };
        stream.write_all(format!("GET /{path} HTTP/1.1\r\nhost: site\r\n{upgrade}\r\n").as_bytes())?;

        let mut header = Vec::new();
        while !header.ends_with(b"\r\n\r\n") {
            let mut byte = [0];
            stream.read_exact(&mut byte)?;
            header.extend(byte);
        }
        let header = String::from_utf8_lossy(&header);
        let is_good = header.starts_with("HTTP/1.1 200 ") || header.starts_with("HTTP/1.1 101 ");
        match header.lines().find_map(|line| line.strip_prefix("x-node: ")?.parse().ok()) {
            Some(node) if is_good => Ok((stream, node)),
            _ => Err(io::Error::other("the response is an error")),
        }
    }
}

/// Appends `item`, and returns its index.
fn push<T>(list: &mut Vec<T>, item: T) -> usize {
    list.push(item);
    list.len() - 1
}

pub(super) fn sleep_until(moment: Instant) {
    thread::sleep(moment.saturating_duration_since(Instant::now()));
}
