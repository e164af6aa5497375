//! The clients: a new one at fixed intervals, and others that keep their connection until it breaks.
//!
//! Their threads run until the process exits, because a connection that hangs never ends.

use std::convert::Infallible;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::{Duration, Instant};

use super::record::{ANSWER_TIMEOUT, Kind, Record};
use crate::connections::backend::CHUNK_SIZE;
use crate::connections::haproxy::{EMPTY_PATH, PORT};
use crate::connections::request::{self, END_OF_HEADER};
use crate::pair::lab::Lab;

const NEW_CLIENT_INTERVAL: Duration = Duration::from_millis(20);
/// The pause between a response and the next request on a keep-alive connection.
pub(super) const KEEP_ALIVE_PAUSE: Duration = Duration::from_millis(100);
/// Such a download outlasts every trial.
const DOWNLOAD_CHUNKS: usize = 10_000;

pub(super) struct Clients<'a> {
    lab: &'a Lab,
    shared: Arc<Shared>,
}

struct Shared {
    proxy: SocketAddr,
    record: Mutex<Record>,
    answered: Condvar,
}

impl<'a> Clients<'a> {
    /// Starts the series of new clients.
    pub(super) fn start(lab: &'a Lab) -> io::Result<Self> {
        let proxy = SocketAddr::new(lab.vips()[0], PORT);
        let shared = Arc::new(Shared { proxy, record: Mutex::default(), answered: Condvar::new() });
        let clients = Self { lab, shared };
        clients.spawn(Shared::start_new_clients)?;
        Ok(clients)
    }

    /// Starts a client that connects after `delay`, and keeps its connection.
    pub(super) fn open(&self, kind: Kind, delay: Duration) -> io::Result<()> {
        self.spawn(move |shared| {
            thread::sleep(delay);
            shared.keep_connection(kind);
        })
    }

    /// Waits until the record [is settled](Record::is_settled) `since` that time, or until `deadline`.
    pub(super) fn wait_until_settled(&self, since: Instant, deadline: Instant) -> MutexGuard<'_, Record> {
        let timeout = deadline.saturating_duration_since(Instant::now());
        let (record, _wait) = self
            .shared
            .answered
            .wait_timeout_while(self.record(), timeout, |record| !record.is_settled(since))
            .expect("no client has panicked");
        record
    }

    pub(super) fn record(&self) -> MutexGuard<'_, Record> {
        self.shared.record()
    }

    fn spawn(&self, task: impl FnOnce(Arc<Shared>) + Send + 'static) -> io::Result<()> {
        let shared = Arc::clone(&self.shared);
        self.lab.client().inside(|| thread::Builder::new().spawn(move || task(shared)).map(drop))
    }
}

impl Shared {
    fn start_new_clients(self: Arc<Self>) {
        loop {
            let shared = Arc::clone(&self);
            thread::spawn(move || shared.request_once());
            thread::sleep(NEW_CLIENT_INTERVAL);
        }
    }

    fn request_once(&self) {
        let began = Instant::now();
        self.record().add_attempt(began);
        if let Ok(connection) = TcpStream::connect_timeout(&self.proxy, ANSWER_TIMEOUT)
            && request::fetch(connection, 0).is_ok()
            && began.elapsed() <= ANSWER_TIMEOUT
        {
            self.record().add_answer(began);
            self.answered.notify_one();
        }
    }

    fn keep_connection(&self, kind: Kind) {
        // Without a handshake, there is no connection that could break. The new clients measure that outage.
        let Ok(connection) = TcpStream::connect(self.proxy) else { return };
        let index = self.record().add_connection(kind);
        let Err(error) = match kind {
            Kind::Download => self.download(connection, index),
            Kind::KeepAlive => self.repeat_requests(connection, index),
        };
        self.record().add_breakage(index, &error);
    }

    fn download(&self, mut connection: TcpStream, index: usize) -> io::Result<Infallible> {
        send_request(&mut connection, &format!("/{DOWNLOAD_CHUNKS}"))?;
        let mut chunk = [0; CHUNK_SIZE];
        loop {
            connection.read_exact(&mut chunk)?;
            self.record().add_progress(index);
        }
    }

    fn repeat_requests(&self, mut connection: TcpStream, index: usize) -> io::Result<Infallible> {
        loop {
            send_request(&mut connection, EMPTY_PATH)?;
            read_empty_response(&mut connection)?;
            self.record().add_progress(index);
            thread::sleep(KEEP_ALIVE_PAUSE);
        }
    }

    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().expect("no client has panicked")
    }
}

fn send_request(connection: &mut TcpStream, path: &str) -> io::Result<()> {
    connection.write_all(format!("GET {path} HTTP/1.1\r\nhost: vip\r\n\r\n").as_bytes())
}

fn read_empty_response(connection: &mut TcpStream) -> io::Result<()> {
    let mut response = Vec::new();
    let mut buffer = [0; 256];
    while !response.ends_with(END_OF_HEADER) {
        match connection.read(&mut buffer)? {
            0 => return Err(ErrorKind::UnexpectedEof.into()),
            length => response.extend_from_slice(&buffer[..length]),
        }
    }
    Ok(())
}
