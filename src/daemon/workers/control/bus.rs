//! Connects the D-Bus service task to the supervisor, which opens the bus connection and executes D-Bus
//! commands.

use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;
use std::time::Duration;

use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::timeout;
use vrrpd_control::{BusRequest, ControlService, serve_bus};

use crate::daemon::ipc::control::{FromControl, Peer};

/// How long a shutdown waits for the last D-Bus signals to be sent.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(500);

/// Handle to the D-Bus service task, which is idle unless the configuration enables D-Bus.
pub(super) struct Bus {
    requests: mpsc::Receiver<BusRequest>,
    connections: mpsc::Sender<io::Result<UnixStream>>,
    task: JoinHandle<()>,
}

impl Bus {
    /// Spawns the D-Bus service task. Must be called within a `LocalSet`.
    pub(super) fn serve(service: &Rc<ControlService>) -> Self {
        let (request_sender, requests) = mpsc::channel(16);
        let (connections, connection_receiver) = mpsc::channel(1);
        let task = spawn_local(serve_bus(service.clone(), request_sender, connection_receiver));
        Self { requests, connections, task }
    }

    /// Waits for the D-Bus service task's next request to the supervisor. Cancel-safe.
    pub(super) async fn next_request(&mut self) -> FromControl {
        match self.requests.recv().await {
            Some(BusRequest::Connect) => FromControl::Connect(Peer::MessageBus),
            Some(BusRequest::Command(command)) => FromControl::BusCommand(command),
            None => std::future::pending().await,
        }
    }

    /// Passes the D-Bus connection from the supervisor, or its error, to the D-Bus service task.
    pub(super) fn connected(&self, connection: io::Result<OwnedFd>) {
        let stream = |socket: OwnedFd| UnixStream::from_std(socket.into());
        // The channel has space, because only one connection is requested at a time.
        let _ = self.connections.try_send(connection.and_then(stream));
    }

    /// Waits for the D-Bus service task to exit. The service must already have been notified of the shutdown.
    pub(super) async fn finish(self) {
        // Signals that are not sent in time are dropped.
        let _ = timeout(SHUTDOWN_TIMEOUT, self.task).await;
    }
}
