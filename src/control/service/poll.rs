//! Polls, which bring the cached status up to date. Concurrent clients share one poll.

use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout_at};

/// Timeout for a status poll of the VRRP process or the checker process.
pub(super) const WORKER_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for a poll of the health problems or the other nodes. It may have to wait for an earlier one, and each for a
/// hung worker or a silent node.
const COLLECTION_TIMEOUT: Duration = Duration::from_secs(5);

/// The parts of the cached status that a client needs.
#[derive(Clone, Copy, Debug)]
pub enum Needs<'a> {
    Instances,
    /// The instances and the virtual servers.
    Status,
    /// The status and the health problems. The name of an instance or sync group limits the poll of the instances.
    Health(Option<&'a str>),
    /// The status and the health problems, for this node's report to other nodes.
    Report,
    /// The reports of the other nodes. Not for TCP clients other than those nodes, because other hosts must not be
    /// able to make this node send requests.
    Nodes,
}

/// One poll for each source of status.
#[derive(Debug)]
pub struct Polls {
    pub instances: Poll,
    pub servers: Poll,
    pub problems: Poll,
    pub nodes: Poll,
}

impl Default for Polls {
    fn default() -> Self {
        let poll = |timeout| Poll { timeout, requested: Notify::new(), latest: watch::Sender::new(None) };
        Self {
            instances: poll(WORKER_TIMEOUT),
            servers: poll(WORKER_TIMEOUT),
            problems: poll(COLLECTION_TIMEOUT),
            nodes: poll(COLLECTION_TIMEOUT),
        }
    }
}

/// Connects the clients that need status from one source with the task that fetches it.
#[derive(Debug)]
pub struct Poll {
    timeout: Duration,
    requested: Notify,
    /// When the latest complete poll began.
    latest: watch::Sender<Option<Instant>>,
}

impl Poll {
    /// Waits until a client requests a poll. Cancel-safe.
    pub async fn requested(&self) {
        self.requested.notified().await;
    }

    /// Records that the result of the poll that began at `started` is in the cache.
    pub fn complete(&self, started: Instant) {
        self.latest.send_replace(Some(started));
    }

    pub(super) fn request(&self) {
        self.requested.notify_one();
    }

    pub(super) fn latest(&self) -> Option<Instant> {
        *self.latest.borrow()
    }

    /// Requests polls until one is complete whose start time `is_fresh`. Returns false after the timeout.
    pub(super) async fn repeat_until(&self, is_fresh: impl Fn(Instant) -> bool) -> bool {
        let mut latest = self.latest.subscribe();
        let deadline = Instant::now() + self.timeout;
        while !latest.borrow_and_update().is_some_and(&is_fresh) {
            self.request();
            if timeout_at(deadline, latest.changed()).await.is_err() {
                return false;
            }
        }
        true
    }
}
