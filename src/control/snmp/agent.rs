//! The AgentX session with the host's SNMP master agent: registers the MIBs, answers requests and sends
//! traps.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::time::{Instant, interval, timeout};

use super::message::{HEADER, Header, Kind, Label, Message, Request};
use super::notifications::{Told, lacks_address, notifications};
use super::response::{answer, unknown};
use super::value::Oid;
use crate::server::Service;
use crate::state::Board;

/// Cached status older than this triggers a background poll. VRRP states are pushed, so they are always
/// current.
//=> POLL_INTERVAL
const FRESH: Duration = Duration::from_secs(1);
/// Time limit for a poll that delays a response. It is below the master agent's usual timeout of one second.
//=> POLL_TIMEOUT
const SOON: Duration = Duration::from_millis(700);
/// Oldest cached status that is served while the next poll is in progress.
//=> MAX_STATUS_AGE
const OLD: Duration = Duration::from_secs(10);
/// Minimum time between polls that are made to fill in traps.
//=> TRAP_POLL_INTERVAL
const LOOK: Duration = Duration::from_secs(1);
/// The session is closed if the master agent does not read or respond for this long.
//=> IO_TIMEOUT
const PATIENCE: Duration = Duration::from_secs(10);
/// Interval between pings, which verify that the master agent still has the session.
//=> PING_INTERVAL
const PING: Duration = Duration::from_secs(15);
/// Number of trap events queued while the master agent is slow or unreachable: a few for each instance of a
/// large node.
//=> TRAP_QUEUE_LEN
const WAITING: usize = 16 * 1024;
/// The default registration priority (RFC 2741, section 6.2.3).
const PRIORITY: u8 = 127;
/// Buffer space for one read. Over UDP, the part of a datagram that does not fit would be lost.
const MAX_DATAGRAM: usize = 64 * 1024;

/// The AgentX subagent. It keeps its queue of trap events across sessions.
pub struct Agent {
    service: Rc<Service>,
    changes: mpsc::Receiver<Told>,
    /// When the status was last polled to fill in a trap.
    //=> polled_at
    looked: Option<Instant>,
}

impl Agent {
    /// Creates the subagent and starts queueing trap events.
    pub fn new(service: Rc<Service>) -> Self {
        let (sender, changes) = mpsc::channel(WAITING);
        service.tell_of_changes(sender);
        Self { service, changes, looked: None }
    }

    /// Opens an AgentX session on `stream` and registers the enabled MIBs.
    ///
    /// # Errors
    /// The master agent rejects the session or a registration, or the connection fails.
    pub async fn open(&self, stream: UnixStream) -> io::Result<Session> {
        let subtrees = self.service.update(|cache| cache.subtrees());
        let mut session = Session { stream, received: Vec::new(), label: Label::default(), subtrees };
        // Poll first, because requests can arrive as soon as a MIB is registered.
        self.service.knows(Instant::now() - FRESH).await;
        session.open().await?;
        Ok(session)
    }

    /// Serves the session until a reload changes the set of MIBs, or until the daemon stops and every trap
    /// has been sent.
    ///
    /// # Errors
    /// The connection fails, or the master agent closes the session or stops responding.
    //=> serve
    pub async fn converse(&mut self, session: &mut Session) -> io::Result<()> {
        let mut ping = interval(PING);
        ping.reset();
        let mut pinged = None;
        let mut generation = self.service.runs();
        while self.service.update(|cache| cache.subtrees()) == session.subtrees {
            tokio::select! {
                received = session.receive() => {
                    let (header, request) = received?;
                    match request {
                        Request::Close => return Err(io::ErrorKind::ConnectionAborted.into()),
                        Request::Response { error: 0 } if pinged == Some(header.label.packet) => pinged = None,
                        Request::Response { error: 0 } => {}
                        Request::Response { error } => return Err(refused(error)),
                        request => self.answer(session, header.label, &request).await?,
                    }
                }
                event = self.changes.recv() => {
                    let Some(event) = event else { break };
                    self.send_traps(session, &event).await?;
                }
                // A reload may enable or disable a MIB.
                _ = generation.changed() => {}
                _ = ping.tick() => {
                    if pinged.is_some() {
                        return Err(io::ErrorKind::TimedOut.into());
                    }
                    let label = session.next();
                    pinged = Some(label.packet);
                    session.send(Message::new(Kind::Ping, label)).await?;
                }
            }
        }
        let label = session.next();
        let close = Message::new(Kind::Close, label).bytes([SHUTDOWN, 0, 0, 0]);
        // Wait for the response: snmpd discards unread traps when it finds the socket closed.
        session.asked(close, label).await.map(drop)
    }

    async fn send_traps(&mut self, session: &mut Session, event: &Told) -> io::Result<()> {
        self.look_for(event).await;
        let is_bulk = matches!(event, Told::InstancesStopped | Told::ServersStopped);
        for notification in self.service.update(|cache| notifications(cache, event)) {
            let label = session.next();
            let message = notification.written(Message::new(Kind::Notify, label));
            if is_bulk {
                // Hundreds of unread responses would block the master agent.
                session.asked(message, label).await?;
            } else {
                session.send(message).await?;
            }
        }
        Ok(())
    }

    /// Polls the status if the trap for this event needs it. Polls are rate-limited, because thousands of
    /// instances can change at once.
    //=> refresh_for_trap
    async fn look_for(&mut self, event: &Told) {
        let needs_poll = match event {
            Told::Changed(changed, _) => self.service.update(|cache| lacks_address(cache, changed)),
            Told::Turned(_) => true,
            Told::Rejected(_) | Told::Removed(_) | Told::InstancesStopped | Told::ServersStopped => false,
        };
        if needs_poll && self.looked.is_none_or(|time| time.elapsed() > LOOK) {
            self.service.knows(Instant::now()).await;
            self.looked = Some(Instant::now());
        }
        self.service.update(Board::settle);
    }

    /// Returns whether usable status is cached. Polls in the background where possible, so that a walk over
    /// thousands of instances is not delayed: the master agent drops a subagent that takes more than a
    /// second.
    //=> ensure_status
    async fn knows(&self) -> bool {
        if self.service.has_known_for(OLD) {
            self.service.look_unless_known_for(FRESH);
            return true;
        }
        timeout(SOON, self.service.knows(Instant::now() - OLD)).await.unwrap_or(false)
    }

    async fn answer(&self, session: &mut Session, label: Label, request: &Request) -> io::Result<()> {
        let has_status = !request.asks() || self.knows().await;
        self.service.update(Board::settle);
        let answer = self.service.update(|cache| match cache.objects() {
            Some(objects) if has_status => answer(label, request, objects, &|fact| cache.fact(fact)),
            _ => Some(unknown(label)),
        });
        match answer {
            Some(answer) => session.send(answer).await,
            None => Ok(()),
        }
    }
}

/// Reason of a Close message: `reasonShutdown`.
const SHUTDOWN: u8 = 5;

/// An open AgentX session.
pub struct Session {
    stream: UnixStream,
    /// Received bytes that do not form a complete message yet.
    received: Vec<u8>,
    label: Label,
    /// The registered OID subtrees.
    subtrees: Vec<Oid>,
}

impl Session {
    async fn open(&mut self) -> io::Result<()> {
        let label = self.next();
        // The payload has the default timeout, a null OID and a description.
        let open = Message::new(Kind::Open, label).bytes([0; 4]).name(&[]).octets(b"vrrpd");
        self.label.session = self.asked(open, label).await?;
        for subtree in self.subtrees.clone() {
            let label = self.next();
            let register = Message::new(Kind::Register, label).bytes([0, PRIORITY, 0, 0]).name(&subtree);
            self.asked(register, label).await?;
        }
        Ok(())
    }

    /// Sends a message and waits for its response. Returns the session ID in the response.
    //=> call
    async fn asked(&mut self, message: Message, label: Label) -> io::Result<u32> {
        self.send(message).await?;
        timeout(PATIENCE, async {
            loop {
                let (header, request) = self.receive().await?;
                match request {
                    Request::Response { error: 0 } if header.label.packet == label.packet => {
                        return Ok(header.label.session);
                    }
                    Request::Response { error } if error != 0 => return Err(refused(error)),
                    // Ignore requests for subtrees that are already registered. The manager retries them.
                    _ => {}
                }
            }
        })
        .await?
    }

    /// Returns the IDs for the next outgoing message.
    //=> next_ids
    fn next(&mut self) -> Label {
        self.label.packet = self.label.packet.wrapping_add(1);
        Label { transaction: self.label.packet, ..self.label }
    }

    async fn send(&mut self, message: Message) -> io::Result<()> {
        timeout(PATIENCE, self.stream.write_all(&message.done())).await?
    }

    /// Receives the next message. Cancel-safe.
    async fn receive(&mut self) -> io::Result<(Header, Request)> {
        loop {
            if let Some(header) = self.received.first_chunk::<HEADER>() {
                let header = Header::read(header).ok_or(io::ErrorKind::InvalidData)?;
                let end = HEADER + header.length;
                if let Some(payload) = self.received.get(HEADER..end) {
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

//=> agentx_error
fn refused(error: u16) -> io::Error {
    let reason = match error {
        257 => "it does not know us any more".to_owned(),
        263 => "somebody else has registered the same".to_owned(),
        other => format!("AgentX error {other}"),
    };
    io::Error::other(reason)
}
