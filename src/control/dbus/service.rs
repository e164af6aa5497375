//! The service on the bus, for as long as the configuration wants it, over as many connections as it takes.

use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use tokio::io::{AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};
use vrrpd_model::units::Backoff;
use vrrpd_proto::vrrp::State;

use super::BusOrder;
use super::answers::{Answer, DAEMON, INSTANCE, answer, state};
use super::connect::{USED, next};
use super::message::{Kind, Message};
use super::objects::Objects;
use crate::description::{DescribedInstance, OnBus};
use crate::{Identity, Service};

/// A connection that was lost after this long is no reason to wait long for the next one.
const LASTING: Duration = Duration::from_secs(60);
/// Timeout for one write to the bus.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// keepalived's number for an instance of a daemon that ends.
const STOPPED: u32 = 98;
/// keepalived's status for an instance with `notify_deleted` that a reload removed.
const DELETED: u32 = 97;

/// An event that is announced by a `VrrpStatusChange` signal.
#[derive(Clone, Copy, Debug)]
pub(crate) enum InstanceEvent {
    /// The instance entered this state.
    Entered(Identity, State),
    /// A reload removed the instance; its last signal has this status.
    Removed(Identity, u32),
}

impl InstanceEvent {
    pub(crate) fn removed(instance: &DescribedInstance) -> Self {
        let status = if instance.reports_deleted { DELETED } else { state(State::Fault).0 };
        Self::Removed(instance.identity, status)
    }
}

/// What the service wants of the supervisor.
#[derive(Debug)]
pub enum BusAsks {
    /// A connection; what comes of it is said to the service.
    Connect,
    /// This is to be done.
    Order(BusOrder),
}

/// Why a connection is no longer used.
enum Left {
    /// The configuration wants another one, or none.
    Unwanted,
    /// The daemon ends.
    Ended,
}

/// Is on the bus while the configuration wants it, until the daemon ends. Each connection that is asked for comes by `made`, or
/// why there is none.
pub async fn serve_bus(
    service: Rc<Service>,
    asks: mpsc::Sender<BusAsks>,
    mut made: mpsc::Receiver<Result<UnixStream, String>>,
) {
    let (mut runs, mut backoff, mut complaint) = (service.runs(), Backoff::RETRY, String::new());
    loop {
        if runs.borrow_and_update().is_none() {
            return;
        }
        let wanted = service.known().description().message_bus.clone();
        let Some(on_bus) = wanted else {
            if runs.changed().await.is_err() {
                return;
            }
            continue;
        };
        if asks.send(BusAsks::Connect).await.is_err() {
            return;
        }
        let problem = match made.recv().await {
            None => return,
            Some(Err(problem)) => problem,
            Some(Ok(stream)) => {
                let began = Instant::now();
                match Connection::new(&service, on_bus, stream, &asks).serve().await {
                    Ok(Left::Unwanted) => continue,
                    Ok(Left::Ended) => return,
                    Err(_) if began.elapsed() > LASTING => backoff.reset(),
                    Err(_) => {}
                }
                // If that lasts, the next attempt says why.
                String::new()
            }
        };
        if problem != complaint && !problem.is_empty() {
            warn!("not on D-Bus, trying again: {problem}");
        }
        complaint = problem;
        tokio::select! {
            () = sleep(backoff.next_pause()) => {}
            _ = runs.changed() => backoff.reset(),
        }
    }
}

struct Connection<'s> {
    service: &'s Service,
    on_bus: OnBus,
    objects: Objects,
    reader: Option<BufReader<OwnedReadHalf>>,
    writer: OwnedWriteHalf,
    serial: u32,
    asks: &'s mpsc::Sender<BusAsks>,
}

impl<'s> Connection<'s> {
    fn new(service: &'s Service, on_bus: OnBus, stream: UnixStream, asks: &'s mpsc::Sender<BusAsks>) -> Self {
        let (reader, writer) = stream.into_split();
        let (objects, reader) = (Objects::default(), Some(BufReader::new(reader)));
        Self { service, on_bus, objects, reader, writer, serial: USED, asks }
    }

    async fn serve(mut self) -> io::Result<Left> {
        let mut runs = self.service.runs();
        if !self.is_wanted() {
            // A reload was faster than the bus.
            return Ok(Left::Unwanted);
        }
        self.service.look().await;
        self.describe();
        let mut events = self.service.bus_events();
        self.tell_of_daemon("VrrpStarted").await?;
        self.tell_all(None).await?;
        let Some(reader) = self.reader.take() else { return Ok(Left::Unwanted) };
        let mut heard = pin!(hear(reader));
        loop {
            tokio::select! {
                // Events of removed instances need the old objects, and calls need the new ones.
                biased;
                event = events.recv() => match event {
                    Ok(event) => self.signal_event(event).await?,
                    Err(RecvError::Lagged(_)) => self.tell_all(None).await?,
                    Err(RecvError::Closed) => return Ok(Left::Ended),
                },
                _ = runs.changed() => {
                    if let Some(left) = self.follow(runs.borrow_and_update().is_some()).await? {
                        return Ok(left);
                    }
                }
                (message, reader) = &mut heard => {
                    heard.set(hear(reader));
                    if let Some(message) = message? {
                        self.take(message).await?;
                    }
                }
            }
        }
    }

    /// Another configuration runs, or the daemon ends.
    async fn follow(&mut self, runs: bool) -> io::Result<Option<Left>> {
        if runs && self.is_wanted() {
            self.describe();
            self.tell_of_daemon("VrrpReloaded").await?;
            return Ok(None);
        }
        if !runs {
            self.tell_all(Some(STOPPED)).await?;
        }
        self.tell_of_daemon("VrrpStopped").await?;
        info!("Released DBus");
        Ok(Some(if runs { Left::Unwanted } else { Left::Ended }))
    }

    /// The configuration has not changed what this connection is for.
    fn is_wanted(&self) -> bool {
        self.service.known().description().message_bus.as_ref() == Some(&self.on_bus)
    }

    fn describe(&mut self) {
        let known = self.service.known();
        let instances = known.description().instances.iter();
        self.objects = Objects::of(&self.on_bus.root, &self.on_bus.no_interface, instances);
    }

    /// Handles one message from the bus.
    async fn take(&mut self, message: Message) -> io::Result<()> {
        match message.kind {
            Kind::Call => {
                let answer = answer(&message, &self.objects, &|name| self.service.known().state(name));
                match answer {
                    Answer::Reply(reply) => self.reply(&message, reply).await,
                    Answer::Order(order) => self.execute(&message, order).await,
                }
            }
            // This service makes no calls.
            Kind::Return | Kind::Error => Ok(()),
            Kind::Signal => {
                let is_ours = message.values().string() == Some(&*self.on_bus.name);
                match message.member.as_str() {
                    "NameAcquired" if is_ours => info!("Acquired DBus bus {}", self.on_bus.name),
                    "NameLost" if is_ours => warn!("Lost the name {} on D-Bus", self.on_bus.name),
                    _ => {}
                }
                Ok(())
            }
        }
    }

    /// Forwards a method call to the supervisor. The reply does not wait for the result.
    ///
    /// The bus has already applied its policy to the call. A second check of the sender would override that policy, and
    /// would fail for callers that disconnect without waiting for the reply.
    async fn execute(&mut self, call: &Message, order: BusOrder) -> io::Result<()> {
        if self.asks.send(BusAsks::Order(order)).await.is_err() {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        self.reply(call, Message::reply(call)).await
    }

    async fn reply(&mut self, call: &Message, reply: Message) -> io::Result<()> {
        if call.wants_reply {
            self.say([reply]).await?;
        }
        Ok(())
    }

    async fn tell_of_daemon(&mut self, member: &str) -> io::Result<()> {
        let signal = Message::signal(&self.objects.daemon(), DAEMON, member);
        self.say([signal]).await
    }

    async fn signal_event(&mut self, event: InstanceEvent) -> io::Result<()> {
        let (identity, number) = match event {
            InstanceEvent::Removed(identity, number) => (identity, number),
            InstanceEvent::Entered(identity, entered) => {
                if self.objects.instance(identity).is_none() {
                    // A reload has just added the instance.
                    self.describe();
                }
                (identity, state(entered).0)
            }
        };
        let signal = self.objects.instance(identity).map(|path| status(path, number));
        self.say(signal).await
    }

    /// Signals the current state of every instance, or the status `number` for all of them.
    async fn tell_all(&mut self, number: Option<u32>) -> io::Result<()> {
        let signals: Vec<Message> = {
            let known = self.service.known();
            let signal = |one: &DescribedInstance| {
                let number = number.unwrap_or_else(|| state(known.state(&one.name)).0);
                Some(status(self.objects.instance(one.identity)?, number))
            };
            known.description().instances.iter().filter_map(signal).collect()
        };
        self.say(signals).await
    }

    /// Numbers the messages and sends them.
    async fn say(&mut self, messages: impl IntoIterator<Item = Message>) -> io::Result<()> {
        let mut bytes = Vec::new();
        for mut message in messages {
            // 0 is none.
            self.serial = self.serial.checked_add(1).unwrap_or(1);
            message.serial = self.serial;
            bytes.extend(message.encode());
        }
        timeout(WRITE_TIMEOUT, self.writer.write_all(&bytes)).await?
    }
}

fn status(path: &str, number: u32) -> Message {
    Message::signal(path, INSTANCE, "VrrpStatusChange").with("u", |body| body.number(number))
}

/// The next message, and who reads the one after it.
async fn hear(
    mut reader: BufReader<OwnedReadHalf>,
) -> (io::Result<Option<Message>>, BufReader<OwnedReadHalf>) {
    (next(&mut reader).await, reader)
}
