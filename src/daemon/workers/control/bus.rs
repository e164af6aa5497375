//! Between the service on D-Bus and the supervisor, which connects to the bus and carries out what is ordered there.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream as StdUnixStream;
use std::rc::Rc;
use std::time::Duration;

use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::timeout;
use vrrpd_control::{BusAsks, Service, serve_bus};

use crate::daemon::ipc::control::{Peer, Question};

/// For the bus to hear that the daemon ends.
const LAST_WORDS: Duration = Duration::from_millis(500);

/// The service, which does nothing while the configuration does not want it.
pub(super) struct Bus {
    asks: mpsc::Receiver<BusAsks>,
    made: mpsc::Sender<io::Result<UnixStream>>,
    serving: JoinHandle<()>,
}

impl Bus {
    /// Needs a `LocalSet`.
    pub(super) fn serve(service: &Rc<Service>) -> Self {
        let ((ask, asks), (made, connections)) = (mpsc::channel(16), mpsc::channel(1));
        let serving = spawn_local(serve_bus(service.clone(), ask, connections));
        Self { asks, made, serving }
    }

    /// Waits for what it wants of the supervisor. Cancel-safe.
    pub(super) async fn asks(&mut self) -> Question {
        match self.asks.recv().await {
            Some(BusAsks::Connect) => Question::Connect(Peer::MessageBus),
            Some(BusAsks::Order(order)) => Question::Order(order),
            None => std::future::pending().await,
        }
    }

    /// What came of [`BusAsks::Connect`].
    pub(super) fn connected(&self, made: Result<OwnedFd, String>) {
        let stream = |socket| UnixStream::from_std(StdUnixStream::from(socket));
        // It waits for no more than one.
        let _ = self.made.try_send(made.map_err(io::Error::other).and_then(stream));
    }

    /// The daemon ends, as the service knows.
    pub(super) async fn finish(self) {
        // What cannot be said in time is not said.
        let _ = timeout(LAST_WORDS, self.serving).await;
    }
}
