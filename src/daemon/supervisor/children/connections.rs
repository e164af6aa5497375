//! Connections to the AgentX master agent and the system D-Bus, which accept only root. The supervisor makes
//! them on behalf of the control process.
//!
//! The control process requests a connection whenever it has none, but cannot choose the address. A root
//! connection to D-Bus would give a compromised process control of the host, so the supervisor keeps that one
//! and relays it.

use std::collections::HashMap;
use std::io;
use std::os::fd::OwnedFd;
use std::time::Duration;

use tokio::net::UnixStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};
use tracing::{info, warn};
use vrrpd_control::{connect_to_bus, relay_bus};
use vrrpd_model::config::MessageBus;

use super::agentx_socket;
use crate::daemon::ipc::control::Peer;

/// Minimum interval between two attempts to connect to the same service (AgentX or D-Bus).
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for one connection attempt. It lets the resolver fall back to a second name server, which takes 5
/// s.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(12);
/// Maximum number of pending connection attempts. A correct control process has at most one for AgentX and
/// one for D-Bus.
const MAX_ATTEMPTS: usize = 4;

/// The addresses of the AgentX master agent and D-Bus, and the connection attempts in progress.
#[derive(Default)]
pub(crate) struct Connections {
    /// The address of the AgentX master agent in the syntax of `snmp_socket`; `None` without SNMP.
    master_agent: Option<String>,
    message_bus: MessageBus,
    attempts: JoinSet<(Peer, io::Result<UnixStream>)>,
    /// The tasks that relay between D-Bus and a control process.
    relays: JoinSet<()>,
    /// The earliest time for the next attempt to connect to each service.
    next_attempt: HashMap<Peer, Instant>,
}

impl Connections {
    /// Sets the addresses of the AgentX master agent and D-Bus. Returns whether the master agent has changed,
    /// which requires a new control process.
    pub(crate) fn configure(&mut self, master_agent: Option<String>, message_bus: &MessageBus) -> bool {
        self.message_bus.clone_from(message_bus);
        let has_changed = self.master_agent != master_agent;
        self.master_agent = master_agent;
        has_changed
    }

    /// Starts an attempt to connect to `peer`.
    pub(crate) fn connect(&mut self, peer: Peer) {
        if self.attempts.len() >= MAX_ATTEMPTS {
            return;
        }
        let begin = self.next_attempt.get(&peer).map_or_else(Instant::now, |next| Instant::now().max(*next));
        self.next_attempt.insert(peer, begin + RETRY_INTERVAL);
        let (agent, bus) = (self.master_agent.clone(), self.message_bus.clone());
        self.attempts.spawn(async move {
            sleep_until(begin).await;
            let connecting = async {
                match peer {
                    Peer::MasterAgent => agentx_socket::connect(&agent.ok_or_else(not_configured)?).await,
                    Peer::MessageBus if bus.enabled => join_bus(&bus.service_name).await,
                    Peer::MessageBus => Err(not_configured()),
                }
            };
            (peer, timeout(CONNECT_TIMEOUT, connecting).await.unwrap_or_else(|elapsed| Err(elapsed.into())))
        });
    }

    /// Cancels the connection attempts in progress, because the control process that requested them has
    /// exited.
    pub(crate) fn cancel(&mut self) {
        self.attempts = JoinSet::new();
    }

    /// Waits for the end of an attempt to connect to AgentX or D-Bus, and returns the socket to pass to the
    /// control process. Cancel-safe.
    pub(crate) async fn next_connection(&mut self) -> (Peer, io::Result<OwnedFd>) {
        while let Some(joined) = self.attempts.join_next().await {
            if let Ok((peer, result)) = joined {
                return (peer, result.and_then(|stream| self.for_process(peer, stream)));
            }
        }
        std::future::pending().await
    }

    fn for_process(&mut self, peer: Peer, stream: UnixStream) -> io::Result<OwnedFd> {
        if peer == Peer::MasterAgent {
            return Ok(stream.into_std()?.into());
        }
        let (ours, theirs) = UnixStream::pair()?;
        // Collect the relays that ended with earlier control processes.
        while self.relays.try_join_next().is_some() {}
        self.relays.spawn(relay_bus(stream, ours));
        Ok(theirs.into_std()?.into())
    }

    /// Waits until the D-Bus relay tasks have forwarded the last messages of a control process that has
    /// exited.
    pub(crate) async fn finish(&mut self) {
        while self.relays.join_next().await.is_some() {}
    }
}

fn not_configured() -> io::Error {
    io::Error::other("it is disabled in the configuration")
}

async fn join_bus(name: &str) -> io::Result<UnixStream> {
    let (stream, is_ours) = connect_to_bus(name).await?;
    if is_ours {
        info!("Acquired DBus bus {name}");
    } else {
        warn!("another process owns the D-Bus name {name}; vrrpd acquires it when that process exits");
    }
    Ok(stream)
}
