//! The regex searches that are running in this process, to count those that have outlived their timeout.

use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Number of timed-out searches of one server's responses at which no further one is started.
pub(super) const MAX_OVERDUE: usize = 4;

/// The server and the deadline of each running search.
static RUNNING: Mutex<Vec<(SocketAddr, Instant)>> = Mutex::new(Vec::new());

/// Counts a search as running until it is dropped.
#[derive(Debug)]
pub(super) struct RunningSearch((SocketAddr, Instant));

impl RunningSearch {
    pub(super) fn register(server: SocketAddr, timeout: Duration) -> Self {
        let entry = (server, Instant::now() + timeout);
        running().push(entry);
        Self(entry)
    }
}

impl Drop for RunningSearch {
    fn drop(&mut self) {
        let mut running = running();
        if let Some(index) = running.iter().position(|entry| *entry == self.0) {
            running.swap_remove(index);
        }
    }
}

/// Returns how many searches of this server's responses have timed out and are still running.
pub(super) fn overdue(server: SocketAddr) -> usize {
    let now = Instant::now();
    running().iter().filter(|(other, deadline)| *other == server && *deadline <= now).count()
}

fn running() -> MutexGuard<'static, Vec<(SocketAddr, Instant)>> {
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner)
}
