//! Connections that the supervisor makes for the process that answers: to programs that take root alone.
//!
//! That process asks for one whenever it has none. It cannot choose where a connection leads, and what it gets must be of no
//! use to somebody who has taken it over: that of the message bus, where root may order anything, stays here.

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

/// Minimum interval between two attempts to reach the same peer.
const PAUSE: Duration = Duration::from_secs(1);
/// Timeout for one attempt. It lets the resolver fall back to a second name server, which takes 5 s.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(12);
/// Attempts that may wait for their turn: an honest process makes one for each peer.
const MOST: usize = 4;

/// Where they lead, and those that are being made.
#[derive(Default)]
pub(in crate::daemon) struct Connections {
    /// As `snmp_socket` has it.
    master_agent: Option<String>,
    message_bus: MessageBus,
    making: JoinSet<(Peer, io::Result<UnixStream>)>,
    /// Those to the bus.
    relays: JoinSet<()>,
    next_agent_attempt: Option<Instant>,
    next_bus_attempt: Option<Instant>,
}

impl Connections {
    /// The programs are here from now on; answers whether one was elsewhere that the process cannot leave by itself.
    pub(in crate::daemon) fn follow(
        &mut self,
        master_agent: Option<String>,
        message_bus: &MessageBus,
    ) -> bool {
        self.message_bus.clone_from(message_bus);
        let changes = self.master_agent != master_agent;
        self.master_agent = master_agent;
        changes
    }

    /// Begins to make one.
    pub(in crate::daemon) fn make(&mut self, peer: Peer) {
        if self.making.len() >= MOST {
            return;
        }
        let next = match peer {
            Peer::MasterAgent => &mut self.next_agent_attempt,
            Peer::MessageBus => &mut self.next_bus_attempt,
        };
        let begin = next.map_or_else(Instant::now, |next| next.max(Instant::now()));
        *next = Some(begin + PAUSE);
        let (agent, bus) = (self.master_agent.clone(), self.message_bus.clone());
        self.making.spawn(async move {
            sleep_until(begin).await;
            let connecting = async {
                match peer {
                    Peer::MasterAgent => agentx_socket::connect(&agent.ok_or_else(unwanted)?).await,
                    Peer::MessageBus if bus.enabled => join_bus(&bus.service_name).await,
                    Peer::MessageBus => Err(unwanted()),
                }
            };
            (peer, timeout(CONNECT_TIMEOUT, connecting).await.unwrap_or_else(|late| Err(late.into())))
        });
    }

    /// Who asked is gone.
    pub(in crate::daemon) fn forget(&mut self) {
        self.making = JoinSet::new();
    }

    /// Waits for one that is being made, as the process is to have it. Cancel-safe.
    pub(in crate::daemon) async fn made(&mut self) -> (Peer, io::Result<OwnedFd>) {
        loop {
            match self.making.join_next().await {
                Some(Ok((peer, made))) => {
                    return (peer, made.and_then(|stream| self.for_process(peer, stream)));
                }
                Some(Err(_)) => {}
                None => std::future::pending().await,
            }
        }
    }

    fn for_process(&mut self, peer: Peer, stream: UnixStream) -> io::Result<OwnedFd> {
        let stream = match peer {
            Peer::MasterAgent => stream,
            Peer::MessageBus => {
                let (ours, theirs) = UnixStream::pair()?;
                // Those before it have ended with the processes that had them.
                while self.relays.try_join_next().is_some() {}
                self.relays.spawn(relay_bus(stream, ours));
                theirs
            }
        };
        Ok(stream.into_std()?.into())
    }

    /// Until everything has been said that a process has said which is gone.
    pub(in crate::daemon) async fn finish(&mut self) {
        while self.relays.join_next().await.is_some() {}
    }
}

fn unwanted() -> io::Error {
    io::Error::other("it is not wanted")
}

async fn join_bus(name: &str) -> io::Result<UnixStream> {
    let (stream, is_ours) = connect_to_bus(name).await?;
    if is_ours {
        info!("Acquired DBus bus {name}");
    } else {
        warn!("another program has the name {name} on D-Bus; it is ours when that one ends");
    }
    Ok(stream)
}
