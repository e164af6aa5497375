//! Connects the D-Bus service task to the supervisor, which opens the bus connection and executes D-Bus
//! commands.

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

/// How long a shutdown waits for the last D-Bus signals to be sent.
//=> SHUTDOWN_TIMEOUT
const LAST_WORDS: Duration = Duration::from_millis(500);

/// Handle to the D-Bus service task, which is idle unless the configuration enables D-Bus.
pub(super) struct Bus {
    //=> requests
    asks: mpsc::Receiver<BusAsks>,
    //=> connections
    made: mpsc::Sender<io::Result<UnixStream>>,
    //=> task
    serving: JoinHandle<()>,
}

impl Bus {
    /// Spawns the D-Bus service task. Must be called within a `LocalSet`.
    pub(super) fn serve(service: &Rc<Service>) -> Self {
        let ((ask, asks), (made, connections)) = (mpsc::channel(16), mpsc::channel(1));
        let serving = spawn_local(serve_bus(service.clone(), ask, connections));
        Self { asks, made, serving }
    }

    /// Waits for the task's next request to the supervisor. Cancel-safe.
    //=> next_request
    pub(super) async fn asks(&mut self) -> Question {
        match self.asks.recv().await {
            Some(BusAsks::Connect) => Question::Connect(Peer::MessageBus),
            Some(BusAsks::Order(order)) => Question::Order(order),
            None => std::future::pending().await,
        }
    }

    /// Passes the result of a connection request to the task.
    pub(super) fn connected(&self, made: io::Result<OwnedFd>) {
        let stream = |socket| UnixStream::from_std(StdUnixStream::from(socket));
        // The channel has space, because only one connection is requested at a time.
        let _ = self.made.try_send(made.and_then(stream));
    }

    /// Waits for the task to exit. The service must already have been notified of the shutdown.
    pub(super) async fn finish(self) {
        // Signals that are not sent in time are dropped.
        let _ = timeout(LAST_WORDS, self.serving).await;
    }
}
