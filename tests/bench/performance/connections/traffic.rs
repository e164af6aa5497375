//! The client's load: short requests and long downloads, which start at fixed intervals whatever happens to the others.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard};
use std::thread::Scope;
use std::time::{Duration, Instant};
use std::{io, thread};

use super::backend::CHUNK_INTERVAL;
use super::request::{self, Breakage, Response};
use super::topology::Topology;
use crate::pair::Node;

/// A short request lasts 80 ms, so two are in flight at any time.
const REQUEST_CHUNKS: usize = 2;
const REQUEST_INTERVAL: Duration = Duration::from_millis(40);
/// A download lasts 5 s, so ten are in flight at any time.
const DOWNLOAD_CHUNKS: usize = 125;
pub(super) const DOWNLOAD_INTERVAL: Duration = Duration::from_millis(500);
pub(super) const DOWNLOAD_TIME: Duration = CHUNK_INTERVAL.saturating_mul(DOWNLOAD_CHUNKS as u32);
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(20);

/// A connection that has ended.
pub(super) struct Connection {
    vip: IpAddr,
    is_download: bool,
    opened: Instant,
    ended: Instant,
    result: Result<Response, Breakage>,
}

impl Connection {
    pub(super) fn is_download(&self) -> bool {
        self.is_download
    }

    pub(super) fn opened(&self) -> Instant {
        self.opened
    }

    pub(super) fn ended(&self) -> Instant {
        self.ended
    }

    pub(super) fn result(&self) -> Result<&Response, &Breakage> {
        self.result.as_ref()
    }

    fn was_served_by(&self, node: Node) -> bool {
        self.result().is_ok_and(|response| response.node() == node)
    }
}

pub(super) struct Traffic<'a> {
    topology: &'a Topology,
    is_stopping: AtomicBool,
    connections: Mutex<Vec<Connection>>,
    connection_ended: Condvar,
}

impl<'a> Traffic<'a> {
    /// Opens connections while `work` runs. Returns the result of `work` and the connections, when all have ended.
    pub(super) fn during<T>(
        topology: &'a Topology,
        work: impl FnOnce(&Self) -> io::Result<T>,
    ) -> io::Result<(T, Vec<Connection>)> {
        let traffic = Self {
            topology,
            is_stopping: AtomicBool::new(false),
            connections: Mutex::default(),
            connection_ended: Condvar::new(),
        };
        let result = thread::scope(|scope| {
            traffic.start(scope);
            let result = work(&traffic);
            traffic.is_stopping.store(true, Ordering::Relaxed);
            result
        })?;
        Ok((result, traffic.connections.into_inner().expect("the client has not panicked")))
    }

    /// Waits until `node` has served a new connection for each VIP.
    pub(super) fn wait_for_replies(&self, node: Node) -> io::Result<()> {
        let since = Instant::now();
        for &vip in self.topology.lab().vips() {
            let is_reply = |connection: &Connection| {
                connection.opened > since && connection.vip == vip && connection.was_served_by(node)
            };
            let (_connections, wait) = self
                .connection_ended
                .wait_timeout_while(self.connections(), TAKEOVER_TIMEOUT, |all| !all.iter().any(is_reply))
                .expect("the client has not panicked");
            if wait.timed_out() {
                return Err(io::Error::other(format!(
                    "{node:?} did not reply at {vip} within {TAKEOVER_TIMEOUT:?}"
                )));
            }
        }
        Ok(())
    }

    fn start<'scope>(&'scope self, scope: &'scope Scope<'scope, '_>) {
        // The remainders of earlier downloads give the full load at once.
        let in_flight = DOWNLOAD_TIME.div_duration_f64(DOWNLOAD_INTERVAL) as usize;
        for (step, &vip) in (1..in_flight).zip(self.topology.lab().vips().iter().cycle()) {
            scope.spawn(move || self.fetch(vip, DOWNLOAD_CHUNKS * step / in_flight));
        }
        scope.spawn(|| self.repeat(scope, DOWNLOAD_CHUNKS, DOWNLOAD_INTERVAL));
        scope.spawn(|| self.repeat(scope, REQUEST_CHUNKS, REQUEST_INTERVAL));
    }

    fn repeat<'scope>(&'scope self, scope: &'scope Scope<'scope, '_>, chunks: usize, interval: Duration) {
        for &vip in self.topology.lab().vips().iter().cycle() {
            if self.is_stopping.load(Ordering::Relaxed) {
                return;
            }
            scope.spawn(move || self.fetch(vip, chunks));
            thread::sleep(interval);
        }
    }

    fn fetch(&self, vip: IpAddr, chunks: usize) {
        let opened = Instant::now();
        let result = match self.topology.connect(vip) {
            Ok(Some(connection)) => request::fetch(connection, chunks),
            Ok(None) => return,
            Err(error) => Err(Breakage::Failed { received: 0, error }),
        };
        let is_download = chunks > REQUEST_CHUNKS;
        self.connections().push(Connection { vip, is_download, opened, ended: Instant::now(), result });
        self.connection_ended.notify_one();
    }

    fn connections(&self) -> MutexGuard<'_, Vec<Connection>> {
        self.connections.lock().expect("the client has not panicked")
    }
}
