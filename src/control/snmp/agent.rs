//! The AgentX session with the host's SNMP master agent: registers the MIBs, answers requests and sends
//! traps.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::time::{Instant, interval, timeout};

use super::message::{HEADER_LEN, Header, Kind, Message, PduIds, Request};
use super::notifications::{needs_source_address, notifications};
use super::resolve::resolve;
use super::response::{general_error, respond};
use crate::mib::value::Oid;
use crate::service::{ControlService, Needs, TrapEvent};
use crate::state::StateCache;

/// Age of the cached status at which an SNMP request triggers a background poll. VRRP states need no poll,
/// because every state change is reported immediately.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Time limit for a status poll that delays an SNMP response. It is below the master agent's usual timeout of
/// one second.
const POLL_TIMEOUT: Duration = Duration::from_millis(700);
/// Maximum age of cached status that SNMP responses may use while the next poll is in progress.
const MAX_STATUS_AGE: Duration = Duration::from_secs(10);
/// Minimum time between status polls that fetch values for SNMP traps.
const TRAP_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The AgentX session is closed if the master agent does not read or respond for this long.
const IO_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between pings, which verify that the master agent still has the session.
const PING_INTERVAL: Duration = Duration::from_secs(15);
/// Number of trap events queued while the master agent is slow or unreachable: a few for each instance of a
/// large node.
const TRAP_QUEUE_LEN: usize = 16 * 1024;
/// The default registration priority (RFC 2741, section 6.2.3).
const PRIORITY: u8 = 127;
/// Buffer space for one read from the AgentX master agent. Over UDP, the part of a datagram that does not fit
/// would be lost.
const MAX_DATAGRAM: usize = 64 * 1024;

/// The AgentX subagent. It keeps its queue of trap events across sessions.
pub struct Agent {
    service: Rc<ControlService>,
    events: mpsc::Receiver<TrapEvent>,
    /// When the status was last polled to fetch values for a trap.
    polled_at: Option<Instant>,
}

impl Agent {
    /// Creates the subagent and starts queueing trap events.
    pub fn new(service: Rc<ControlService>) -> Self {
        let (sender, events) = mpsc::channel(TRAP_QUEUE_LEN);
        service.set_trap_queue(sender);
        Self { service, events, polled_at: None }
    }

    /// Opens an AgentX session on `stream` and registers the enabled MIBs.
    ///
    /// # Errors
    /// The master agent rejects the session or a registration, or the connection fails.
    pub async fn open(&self, stream: UnixStream) -> io::Result<Session> {
        let subtrees = self.service.cache().subtrees();
        let mut session = Session { stream, received: Vec::new(), ids: PduIds::default(), subtrees };
        // Poll first, because requests can arrive as soon as a MIB is registered.
        self.service.refresh(Needs::Status, POLL_INTERVAL).await;
        session.open().await?;
        Ok(session)
    }

    /// Serves the session until a reload changes the set of MIBs, or until the daemon stops and every trap
    /// has been sent.
    ///
    /// # Errors
    /// The connection fails, or the master agent closes the session or stops responding.
    pub async fn serve(&mut self, session: &mut Session) -> io::Result<()> {
        let mut ping = interval(PING_INTERVAL);
        ping.reset();
        let mut pinged = None;
        let mut generation = self.service.generation();
        while self.service.cache().subtrees() == session.subtrees {
            tokio::select! {
                received = session.receive() => {
                    let (header, request) = received?;
                    match request {
                        Request::Other(Kind::CLOSE) => return Err(io::ErrorKind::ConnectionAborted.into()),
                        Request::Response { error: 0 } if pinged == Some(header.ids.packet) => pinged = None,
                        Request::Response { error: 0 } => {}
                        Request::Response { error } => return Err(agentx_error(error)),
                        request => self.handle_request(session, header.ids, &request).await?,
                    }
                }
                event = self.events.recv() => {
                    let Some(event) = event else { break };
                    self.send_traps(session, &event).await?;
                }
                // A reload may enable or disable a MIB.
                _ = generation.changed() => {}
                _ = ping.tick() => {
                    if pinged.is_some() {
                        return Err(io::ErrorKind::TimedOut.into());
                    }
                    let message = session.message(Kind::PING);
                    pinged = Some(session.ids.packet);
                    session.send(message).await?;
                }
            }
        }
        let close = session.message(Kind::CLOSE).bytes([SHUTDOWN, 0, 0, 0]);
        // Wait for the response: snmpd discards unread traps when it finds the socket closed.
        session.call(close).await.map(drop)
    }

    async fn send_traps(&mut self, session: &mut Session, event: &TrapEvent) -> io::Result<()> {
        self.refresh_for_trap(event).await;
        let is_bulk = matches!(event, TrapEvent::InstancesStopped | TrapEvent::ServersStopped);
        for notification in self.service.update(|cache| notifications(cache, event)) {
            let message = notification.append_to(session.message(Kind::NOTIFY));
            if is_bulk {
                // Hundreds of unread responses would block the master agent.
                session.call(message).await?;
            } else {
                session.send(message).await?;
            }
        }
        Ok(())
    }

    /// Polls the node's status if the SNMP trap for this event needs it. Polls are rate-limited, because
    /// thousands of instances can change state at once.
    async fn refresh_for_trap(&mut self, event: &TrapEvent) {
        let needs_poll = match event {
            TrapEvent::Changed(changed, _) => needs_source_address(&self.service.cache(), changed),
            other => matches!(other, TrapEvent::ServerChanged(_)),
        };
        if needs_poll && self.polled_at.is_none_or(|time| time.elapsed() > TRAP_POLL_INTERVAL) {
            self.service.refresh(Needs::Status, Duration::ZERO).await;
            self.polled_at = Some(Instant::now());
        }
        self.service.update(StateCache::update_if_indexes);
    }

    /// Returns whether the cached status is recent enough for an SNMP response, and refreshes it in the
    /// background where possible. The master agent drops a subagent that takes more than a second to respond.
    async fn ensure_status(&self) -> bool {
        if self.service.is_fresher_than(MAX_STATUS_AGE) {
            self.service.poll_if_older_than(POLL_INTERVAL);
            return true;
        }
        timeout(POLL_TIMEOUT, self.service.refresh(Needs::Status, MAX_STATUS_AGE)).await.unwrap_or(false)
    }

    async fn handle_request(&self, session: &mut Session, ids: PduIds, request: &Request) -> io::Result<()> {
        let has_status = !request.is_read() || self.ensure_status().await;
        self.service.update(StateCache::update_if_indexes);
        let response = self.service.update(|cache| match cache.snmp_objects() {
            Some(objects) if has_status => {
                respond(ids, request, objects, &|variable| resolve(cache, variable))
            }
            _ => Some(general_error(ids)),
        });
        match response {
            Some(response) => session.send(response).await,
            None => Ok(()),
        }
    }
}

/// The reason code `reasonShutdown` of an AgentX Close PDU.
const SHUTDOWN: u8 = 5;

/// An open AgentX session.
pub struct Session {
    stream: UnixStream,
    /// Received bytes that do not form a complete message yet.
    received: Vec<u8>,
    ids: PduIds,
    /// The OID subtrees that this AgentX session has registered with the SNMP master agent.
    subtrees: Vec<Oid>,
}

impl Session {
    async fn open(&mut self) -> io::Result<()> {
        // The payload has the default timeout, a null OID and a description.
        let open = self.message(Kind::OPEN).bytes([0; 4]).oid(&[]).octets(b"vrrpd");
        self.ids.session = self.call(open).await?;
        for subtree in self.subtrees.clone() {
            let register = self.message(Kind::REGISTER).bytes([0, PRIORITY, 0, 0]).oid(&subtree);
            self.call(register).await?;
        }
        Ok(())
    }

    /// Sends an AgentX request to the master agent, waits for the response, and returns the session ID in it.
    async fn call(&mut self, message: Message) -> io::Result<u32> {
        self.send(message).await?;
        timeout(IO_TIMEOUT, async {
            loop {
                let (Header { ids, .. }, request) = self.receive().await?;
                match request {
                    Request::Response { error: 0 } if ids.packet == self.ids.packet => return Ok(ids.session),
                    Request::Response { error } if error != 0 => return Err(agentx_error(error)),
                    // Ignore requests for subtrees that are already registered. The manager retries them.
                    _ => {}
                }
            }
        })
        .await?
    }

    /// Starts an outgoing AgentX PDU with a new packet ID.
    fn message(&mut self, kind: Kind) -> Message {
        self.ids.packet = self.ids.packet.wrapping_add(1);
        Message::new(kind, PduIds { transaction: self.ids.packet, ..self.ids })
    }

    async fn send(&mut self, message: Message) -> io::Result<()> {
        timeout(IO_TIMEOUT, self.stream.write_all(&message.finish())).await?
    }

    /// Receives the next message. Cancel-safe.
    async fn receive(&mut self) -> io::Result<(Header, Request)> {
        loop {
            if let Some(header) = self.received.first_chunk::<HEADER_LEN>() {
                let header = Header::read(header).ok_or(io::ErrorKind::InvalidData)?;
                let end = HEADER_LEN + header.length;
                if let Some(payload) = self.received.get(HEADER_LEN..end) {
                    let request = Request::read(&header, payload).ok_or(io::ErrorKind::InvalidData)?;
                    self.received.drain(..end);
                    return Ok((header, request));
                }
            }
            self.received.reserve(MAX_DATAGRAM);
            // Not `read_buf`: it takes a short read to mean that the socket is empty, which is wrong for datagrams.
            self.stream.readable().await?;
            match self.stream.try_read_buf(&mut self.received) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
    }
}

fn agentx_error(error: u16) -> io::Error {
    let reason = match error {
        257 => "the master agent has closed the AgentX session".to_owned(),
        263 => "another subagent has already registered the same MIB".to_owned(),
        other => format!("AgentX error {other}"),
    };
    io::Error::other(reason)
}
