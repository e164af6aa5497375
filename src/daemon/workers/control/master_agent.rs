//! Keeps the conversation with the SNMP agent of this host going: it may start later than we do, end, and come back.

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

/// Between attempts; each failure doubles it.
const SHORTEST: Duration = Duration::from_secs(1);
const LONGEST: Duration = Duration::from_secs(60);
/// Time for the master agent to accept the shutdown traps.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// What came of the wish for a connection. One that leads over TCP is read and written in the same way.
pub(super) type Made = Result<StdStream, String>;

/// The end of it that the loop of this process holds.
pub(super) struct MasterAgent {
    wanted: Rc<Notify>,
    made: mpsc::Sender<Made>,
    task: JoinHandle<()>,
}

impl MasterAgent {
    /// Starts the subagent task. Needs a `LocalSet`.
    pub(super) fn begin(service: Rc<Service>) -> Self {
        let (made, connections) = mpsc::channel(1);
        let wanted = Rc::new(Notify::new());
        // At once: changes wait from now on.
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

    /// Waits until a connection is wanted. Cancel-safe.
    pub(super) async fn wants_connection(&self) {
        self.wanted.notified().await;
    }

    /// Here it is, or the reason why there is none.
    pub(super) fn connected(&self, made: Made) {
        // There is room for the only one that was asked for.
        drop(self.made.try_send(made));
    }
}

async fn keep(mut agent: Agent, wanted: Rc<Notify>, mut connections: mpsc::Receiver<Made>) {
    let mut pause = SHORTEST;
    let mut is_told = false;
    loop {
        wanted.notify_one();
        let Some(made) = connections.recv().await else { return };
        let began = Instant::now();
        let ended = match made {
            Ok(stream) => converse(&mut agent, stream, &mut is_told).await,
            Err(error) => Err(io::Error::other(error)),
        };
        let Err(error) = ended else { continue };
        if !is_told {
            warn!("no connection to the AgentX master agent, trying again: {error}");
            is_told = true;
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

async fn converse(agent: &mut Agent, stream: StdStream, is_told: &mut bool) -> io::Result<()> {
    stream.set_nonblocking(true)?;
    let mut session = agent.open(UnixStream::from_std(stream)?).await?;
    info!("AgentX subagent connected");
    *is_told = false;
    agent.converse(&mut session).await
}
