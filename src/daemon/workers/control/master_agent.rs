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
use vrrpd_control::{Agent, Service};

/// Initial delay between connection attempts. It doubles after each failure.
//=> MIN_RETRY_INTERVAL
const SHORTEST: Duration = Duration::from_secs(1);
//=> MAX_RETRY_INTERVAL
const LONGEST: Duration = Duration::from_secs(60);
/// Time for the master agent to accept the shutdown traps.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// The result of a connection request. A TCP socket is wrapped in the same stream type.
//=> Connection
pub(super) type Made = io::Result<StdStream>;

/// Handle to the AgentX subagent task.
pub(super) struct MasterAgent {
    wanted: Rc<Notify>,
    //=> connections
    made: mpsc::Sender<Made>,
    task: JoinHandle<()>,
}

impl MasterAgent {
    /// Starts the subagent task. Needs a `LocalSet`.
    //=> spawn
    pub(super) fn begin(service: Rc<Service>) -> Self {
        let (made, connections) = mpsc::channel(1);
        let wanted = Rc::new(Notify::new());
        // Created before the task runs, so that state changes are queued for traps from now on.
        let agent = Agent::new(service);
        let task = spawn_local(keep(agent, wanted.clone(), connections));
        Self { wanted, made, task }
    }

    /// Waits until the shutdown traps have been sent. Returns at once if there is no connection.
    pub(super) async fn finish(self) {
        drop(self.made);
        if timeout(SHUTDOWN_TIMEOUT, self.task).await.is_err() {
            warn!("the AgentX master agent did not accept all shutdown traps in time");
        }
    }

    /// Waits until the task requests a connection. Cancel-safe.
    pub(super) async fn wants_connection(&self) {
        self.wanted.notified().await;
    }

    /// Passes the result of a connection request to the task.
    pub(super) fn connected(&self, made: Made) {
        // The channel has space, because only one connection is requested at a time.
        drop(self.made.try_send(made));
    }
}

//=> maintain_session
async fn keep(mut agent: Agent, wanted: Rc<Notify>, mut connections: mpsc::Receiver<Made>) {
    let mut pause = SHORTEST;
    let mut is_logged = false;
    loop {
        wanted.notify_one();
        let Some(made) = connections.recv().await else { return };
        let began = Instant::now();
        let ended = match made {
            Ok(stream) => converse(&mut agent, stream, &mut is_logged).await,
            Err(error) => Err(error),
        };
        let Err(error) = ended else { continue };
        if !is_logged {
            warn!("no connection to the AgentX master agent, trying again: {error}");
            is_logged = true;
        }
        if began.elapsed() > LONGEST {
            pause = SHORTEST;
        }
        // No connection has been requested, so the wait ends early only when `finish` closes the channel.
        if timeout(pause, connections.recv()).await.is_ok() {
            return;
        }
        pause = (2 * pause).min(LONGEST);
    }
}

//=> run_session
async fn converse(agent: &mut Agent, stream: StdStream, is_logged: &mut bool) -> io::Result<()> {
    stream.set_nonblocking(true)?;
    let mut session = agent.open(UnixStream::from_std(stream)?).await?;
    info!("AgentX subagent connected");
    *is_logged = false;
    agent.converse(&mut session).await
}
