//! Runs the D-Bus service while the configuration enables it, and reconnects when the connection is lost.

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

use super::connect::{USED, next};
use super::dispatch::{Answer, BusOrder, DAEMON, INSTANCE, answer, state};
use super::event::InstanceEvent;
use super::message::{Kind, Message};
use super::objects::Objects;
use crate::server::Service;
use crate::state::{DescribedInstance, OnBus};

/// A connection that lasted at least this long resets the reconnect backoff.
//=> STABLE_CONNECTION
const LASTING: Duration = Duration::from_secs(60);
/// Timeout for one write to the bus.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// keepalived's status for every instance when the daemon stops.
const STOPPED: u32 = 98;

/// A request from the D-Bus service to the supervisor.
#[derive(Debug)]
//=> BusRequest
pub enum BusAsks {
    /// Connect to the bus, and pass the connection or the error back to the service.
    Connect,
    /// Execute a command that a D-Bus client sent.
    //=> Command
    Order(BusOrder),
}

/// Why the service closed a working bus connection.
//=> CloseReason
enum Left {
    /// A reload changed or disabled the D-Bus settings.
    //=> Reconfigured
    Unwanted,
    /// The daemon is stopping.
    //=> Shutdown
    Ended,
}

/// Serves D-Bus whenever the configuration enables it, until the daemon stops. Each connection requested
/// through `requests` arrives on `connections`, or the reason why it failed.
pub async fn serve_bus(
    service: Rc<Service>,
    requests: mpsc::Sender<BusAsks>,
    mut connections: mpsc::Receiver<io::Result<UnixStream>>,
) {
    let (mut generation, mut backoff, mut last_error) = (service.runs(), Backoff::RETRY, String::new());
    loop {
        if generation.borrow_and_update().is_none() {
            return;
        }
        let wanted = service.known().description().message_bus.clone();
        let Some(on_bus) = wanted else {
            if generation.changed().await.is_err() {
                return;
            }
            continue;
        };
        if requests.send(BusAsks::Connect).await.is_err() {
            return;
        }
        let problem = match connections.recv().await {
            None => return,
            Some(Err(error)) => error.to_string(),
            Some(Ok(stream)) => {
                let started = Instant::now();
                match Connection::new(&service, on_bus, stream, &requests).serve().await {
                    Ok(Left::Unwanted) => continue,
                    Ok(Left::Ended) => return,
                    Err(_) if started.elapsed() > LASTING => backoff.reset(),
                    Err(_) => {}
                }
                // If the failure persists, the next connection attempt logs the reason.
                String::new()
            }
        };
        if problem != last_error && !problem.is_empty() {
            warn!("not on D-Bus, trying again: {problem}");
        }
        last_error = problem;
        tokio::select! {
            () = sleep(backoff.next_pause()) => {}
            _ = generation.changed() => backoff.reset(),
        }
    }
}

struct Connection<'s> {
    service: &'s Service,
    //=> settings
    on_bus: OnBus,
    objects: Objects,
    reader: Option<BufReader<OwnedReadHalf>>,
    writer: OwnedWriteHalf,
    serial: u32,
    //=> requests
    asks: &'s mpsc::Sender<BusAsks>,
}

impl<'s> Connection<'s> {
    fn new(service: &'s Service, on_bus: OnBus, stream: UnixStream, asks: &'s mpsc::Sender<BusAsks>) -> Self {
        let (reader, writer) = stream.into_split();
        let (objects, reader) = (Objects::default(), Some(BufReader::new(reader)));
        Self { service, on_bus, objects, reader, writer, serial: USED, asks }
    }

    async fn serve(mut self) -> io::Result<Left> {
        let mut generation = self.service.runs();
        if !self.is_wanted() {
            // A reload changed the settings while the connection was being opened.
            return Ok(Left::Unwanted);
        }
        self.service.look().await;
        self.describe();
        let mut events = self.service.bus_events();
        self.tell_of_daemon("VrrpStarted").await?;
        self.tell_all(None).await?;
        let Some(reader) = self.reader.take() else { return Ok(Left::Unwanted) };
        let mut received = pin!(hear(reader));
        loop {
            tokio::select! {
                // Events of removed instances need the old objects, and calls need the new ones.
                biased;
                event = events.recv() => match event {
                    Ok(event) => self.signal_event(event).await?,
                    Err(RecvError::Lagged(_)) => self.tell_all(None).await?,
                    Err(RecvError::Closed) => return Ok(Left::Ended),
                },
                _ = generation.changed() => {
                    if let Some(reason) = self.follow(generation.borrow_and_update().is_some()).await? {
                        return Ok(reason);
                    }
                }
                (message, reader) = &mut received => {
                    received.set(hear(reader));
                    if let Some(message) = message? {
                        self.take(message).await?;
                    }
                }
            }
        }
    }

    /// Signals a reload, or the shutdown if `running` is false. Returns a reason if the connection must be
    /// closed.
    //=> handle_config_change
    async fn follow(&mut self, running: bool) -> io::Result<Option<Left>> {
        if running && self.is_wanted() {
            self.describe();
            self.tell_of_daemon("VrrpReloaded").await?;
            return Ok(None);
        }
        if !running {
            self.tell_all(Some(STOPPED)).await?;
        }
        self.tell_of_daemon("VrrpStopped").await?;
        info!("Released DBus");
        Ok(Some(if running { Left::Unwanted } else { Left::Ended }))
    }

    /// Whether the D-Bus settings are still those for which this connection was opened.
    fn is_wanted(&self) -> bool {
        self.service.known().description().message_bus.as_ref() == Some(&self.on_bus)
    }

    //=> rebuild_objects
    fn describe(&mut self) {
        let cache = self.service.known();
        let instances = cache.description().instances.iter();
        self.objects = Objects::of(&self.on_bus.root, &self.on_bus.no_interface, instances);
    }

    /// Handles one message from the bus.
    //=> handle_message
    async fn take(&mut self, message: Message) -> io::Result<()> {
        match message.kind {
            Kind::Call => {
                let answer = answer(&message, &self.objects, &|name| self.service.known().state(name));
                match answer {
                    Answer::Reply(reply) => self.reply(&message, reply).await,
                    Answer::Order(command) => self.execute(&message, command).await,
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
    async fn execute(&mut self, call: &Message, command: BusOrder) -> io::Result<()> {
        if self.asks.send(BusAsks::Order(command)).await.is_err() {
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

    //=> signal_daemon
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
    //=> signal_all_instances
    async fn tell_all(&mut self, number: Option<u32>) -> io::Result<()> {
        let signals: Vec<Message> = {
            let cache = self.service.known();
            let signal = |one: &DescribedInstance| {
                let number = number.unwrap_or_else(|| state(cache.state(&one.name)).0);
                Some(status(self.objects.instance(one.identity)?, number))
            };
            cache.description().instances.iter().filter_map(signal).collect()
        };
        self.say(signals).await
    }

    /// Assigns serials to the messages and sends them.
    //=> send
    async fn say(&mut self, messages: impl IntoIterator<Item = Message>) -> io::Result<()> {
        let mut bytes = Vec::new();
        for mut message in messages {
            // 0 is not a valid serial.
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

/// Reads one message. Takes and returns the reader, so that the future can be kept across `select!`
/// iterations.
//=> receive
async fn hear(
    mut reader: BufReader<OwnedReadHalf>,
) -> (io::Result<Option<Message>>, BufReader<OwnedReadHalf>) {
    (next(&mut reader).await, reader)
}
