//! Maintains the AgentX session with the host's SNMP master agent, which may start after vrrpd or be
//! restarted.

use std::io;
use std::os::unix::net::UnixStream as StdStream;
use std::rc::Rc;
use std::time::Duration;

use tokio::net::UnixStream;
use tokio::sync::{Notify, mpsc};
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, timeout};
use tracing::{info, warn};
use vrrpd_control::{Agent, ControlService};
use vrrpd_model::units::Backoff;

/// A session that has lasted longer than this resets the delay between connection attempts.
const STABLE_TIME: Duration = Duration::from_secs(60);
/// Time for the master agent to accept the shutdown traps.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// A connection to the AgentX master agent, or why it failed. A TCP socket is also wrapped as a `UnixStream`.
pub(super) type Connection = io::Result<StdStream>;

/// Handle to the AgentX subagent task.
pub(super) struct MasterAgent {
    requested: Rc<Notify>,
    connections: mpsc::Sender<Connection>,
    task: JoinHandle<()>,
}

impl MasterAgent {
    /// Starts the task that runs the SNMP (AgentX) subagent. Needs a `LocalSet`.
    pub(super) fn spawn(service: Rc<ControlService>) -> Self {
        let (connections, receiver) = mpsc::channel(1);
        let requested = Rc::new(Notify::new());
        // Created before the task runs, so that state changes are queued for traps from now on.
        let agent = Agent::new(service);
        let task = spawn_local(maintain_session(agent, requested.clone(), receiver));
        Self { requested, connections, task }
    }

    /// Waits until the shutdown traps have been sent. Returns at once if there is no connection.
    pub(super) async fn finish(self) {
        drop(self.connections);
        if timeout(SHUTDOWN_TIMEOUT, self.task).await.is_err() {
            warn!("the AgentX master agent did not accept all shutdown traps in time");
        }
    }

    /// Waits until the subagent task needs a connection to the AgentX master agent. Cancel-safe.
    pub(super) async fn wants_connection(&self) {
        self.requested.notified().await;
    }

    /// Passes the AgentX connection from the supervisor, or its error, to the subagent task.
    pub(super) fn connected(&self, connection: Connection) {
        // The channel has space, because only one connection is requested at a time.
        drop(self.connections.try_send(connection));
    }
}

async fn maintain_session(
    mut agent: Agent,
    requested: Rc<Notify>,
    mut connections: mpsc::Receiver<Connection>,
) {
    let mut backoff = Backoff::RETRY;
    let mut is_logged = false;
    loop {
        requested.notify_one();
        let Some(connection) = connections.recv().await else { return };
        let started = Instant::now();
        let ended = run_session(&mut agent, connection, &mut is_logged).await;
        let Err(error) = ended else { continue };
        if !is_logged {
            warn!("cannot connect to the AgentX master agent, retrying: {error}");
            is_logged = true;
        }
        if started.elapsed() > STABLE_TIME {
            backoff.reset();
        }
        // No connection has been requested, so the wait ends early only when `finish` closes the channel.
        if timeout(backoff.next_pause(), connections.recv()).await.is_ok() {
            return;
        }
    }
}

async fn run_session(agent: &mut Agent, connection: Connection, is_logged: &mut bool) -> io::Result<()> {
    let stream = connection?;
    stream.set_nonblocking(true)?;
    let mut session = agent.open(UnixStream::from_std(stream)?).await?;
    info!("AgentX subagent connected");
    *is_logged = false;
    agent.serve(&mut session).await
}
