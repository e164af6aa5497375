//! The conversation with the agent of this host: opens a session, registers what there is, answers, and tells of changes.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::time::{Instant, interval, timeout};

use super::answer::{answer, unknown};
use super::message::{HEADER, Header, Kind, Label, Message, Request};
use super::notifications::{Told, lacks_address, notifications};
use super::value::Oid;
use crate::board::Board;
use crate::server::Service;

/// How old a look at the instances may be before there is another one. States are always those of the moment.
const FRESH: Duration = Duration::from_secs(1);
/// How long an agent waits at least.
const SOON: Duration = Duration::from_millis(700);
/// How old a look may be while the next one takes its time.
const OLD: Duration = Duration::from_secs(10);
/// How often there is a new look for those who are told of changes.
const LOOK: Duration = Duration::from_secs(1);
/// An agent that does not read for so long, or leaves a message of ours without an answer, is left.
const PATIENCE: Duration = Duration::from_secs(10);
/// How often it is asked whether it still knows us.
const PING: Duration = Duration::from_secs(15);
/// Changes that wait for an agent that is slow or away: each instance of a large node may have some.
const WAITING: usize = 16 * 1024;
/// RFC 2741, section 6.2.3: the usual priority of a registration.
const PRIORITY: u8 = 127;
/// Buffer space for one read. Over UDP, the part of a datagram that does not fit would be lost.
const MAX_DATAGRAM: usize = 64 * 1024;

/// Our side, which outlives connections.
pub struct Agent {
    service: Rc<Service>,
    changes: mpsc::Receiver<Told>,
    /// When there was a look for the last notification.
    looked: Option<Instant>,
}

impl Agent {
    /// From now on changes wait to be told.
    pub fn new(service: Rc<Service>) -> Self {
        let (sender, changes) = mpsc::channel(WAITING);
        service.tell_of_changes(sender);
        Self { service, changes, looked: None }
    }

    /// Makes ourselves known to an agent.
    ///
    /// # Errors
    /// It does not want us, or is gone.
    pub async fn open(&self, stream: UnixStream) -> io::Result<Session> {
        let subtrees = self.service.update(|board| board.subtrees());
        let mut session = Session { stream, received: Vec::new(), label: Label::default(), subtrees };
        // From then on there are questions.
        self.service.knows(Instant::now() - FRESH).await;
        session.open().await?;
        Ok(session)
    }

    /// Serves the session until a reload changes the set of MIBs, or until the daemon stops and every trap has been sent.
    ///
    /// # Errors
    /// Why there is no conversation any more.
    pub async fn converse(&mut self, session: &mut Session) -> io::Result<()> {
        let mut ping = interval(PING);
        ping.reset();
        let mut pinged = None;
        let mut runs = self.service.runs();
        while self.service.update(|board| board.subtrees()) == session.subtrees {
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
                told = self.changes.recv() => {
                    let Some(told) = told else { break };
                    self.send_traps(session, &told).await?;
                }
                // A reload may enable or disable a MIB.
                _ = runs.changed() => {}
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

    async fn send_traps(&mut self, session: &mut Session, told: &Told) -> io::Result<()> {
        self.look_for(told).await;
        let is_bulk = matches!(told, Told::InstancesStopped | Told::ServersStopped);
        for notification in self.service.update(|board| notifications(board, told)) {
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

    /// What is told beside the change itself must be known. Thousands may change at once, so there is not a look for each.
    async fn look_for(&mut self, told: &Told) {
        let needs_look = match told {
            Told::Changed(changed, _) => self.service.update(|board| lacks_address(board, changed)),
            Told::Turned(_) => true,
            Told::Rejected(_) | Told::Removed(_) | Told::InstancesStopped | Told::ServersStopped => false,
        };
        if needs_look && self.looked.is_none_or(|looked| looked.elapsed() > LOOK) {
            self.service.knows(Instant::now()).await;
            self.looked = Some(Instant::now());
        }
        self.service.update(Board::settle);
    }

    /// Who walks through thousands of instances waits for no look: the next one is on its way while the last one is told. An
    /// agent that gets no answer within a second leaves us.
    async fn knows(&self) -> bool {
        if self.service.has_known_for(OLD) {
            self.service.look_unless_known_for(FRESH);
            return true;
        }
        timeout(SOON, self.service.knows(Instant::now() - OLD)).await.unwrap_or(false)
    }

    async fn answer(&self, session: &mut Session, label: Label, request: &Request) -> io::Result<()> {
        let knows = !request.asks() || self.knows().await;
        self.service.update(Board::settle);
        let answer = self.service.update(|board| match board.objects() {
            Some(objects) if knows => answer(label, request, objects, &|fact| board.fact(fact)),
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

/// A conversation with an agent that knows us.
pub struct Session {
    stream: UnixStream,
    /// Bytes that are no whole message yet.
    received: Vec<u8>,
    label: Label,
    /// What is registered.
    subtrees: Vec<Oid>,
}

impl Session {
    async fn open(&mut self) -> io::Result<()> {
        let label = self.next();
        // No timeout of our own, no name, and what we are.
        let open = Message::new(Kind::Open, label).bytes([0; 4]).name(&[]).octets(b"vrrpd");
        self.label.session = self.asked(open, label).await?;
        for subtree in self.subtrees.clone() {
            let label = self.next();
            let register = Message::new(Kind::Register, label).bytes([0, PRIORITY, 0, 0]).name(&subtree);
            self.asked(register, label).await?;
        }
        Ok(())
    }

    /// Sends a message and waits for its answer, which names the session.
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
                    // Somebody asks already for what is registered: he asks again.
                    _ => {}
                }
            }
        })
        .await?
    }

    /// The label of a new message.
    fn next(&mut self) -> Label {
        self.label.packet = self.label.packet.wrapping_add(1);
        Label { transaction: self.label.packet, ..self.label }
    }

    async fn send(&mut self, message: Message) -> io::Result<()> {
        timeout(PATIENCE, self.stream.write_all(&message.done())).await?
    }

    /// The next message. Cancel-safe.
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

fn refused(error: u16) -> io::Error {
    let why = match error {
        257 => "it does not know us any more".to_owned(),
        263 => "somebody else has registered the same".to_owned(),
        other => format!("AgentX error {other}"),
    };
    io::Error::other(why)
}
