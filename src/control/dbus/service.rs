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

use super::connect::{LAST_SETUP_SERIAL, read_message};
use super::dispatch::{BusCommand, DAEMON, Dispatch, INSTANCE, answer, state};
use super::event::InstanceEvent;
use super::message::{Kind, Message};
use super::objects::Objects;
use crate::server::ControlService;
use crate::state::{BusSettings, InstanceDescription};

/// A connection that lasted at least this long resets the reconnect backoff.
const STABLE_CONNECTION: Duration = Duration::from_secs(60);
/// Timeout for one write to the bus.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// The D-Bus status number that keepalived signals for every instance when the daemon stops.
const STOPPED: u32 = 98;

/// A request from the D-Bus service to the supervisor.
#[derive(Debug)]
pub enum BusRequest {
    /// Connect to the bus, and pass the connection or the error back to the service.
    Connect,
    /// Execute a command that a D-Bus client sent.
    Command(BusCommand),
}

/// Why the service closed a working bus connection.
enum CloseReason {
    /// A reload changed or disabled the D-Bus settings.
    Reconfigured,
    /// The daemon is stopping.
    Shutdown,
}

/// Serves D-Bus whenever the configuration enables it, until the daemon stops. Bus connections are requested
/// through `requests`. Each connection, or the error, arrives on `connections`.
pub async fn serve_bus(
    service: Rc<ControlService>,
    requests: mpsc::Sender<BusRequest>,
    mut connections: mpsc::Receiver<io::Result<UnixStream>>,
) {
    let (mut generation, mut backoff, mut last_error) = (service.generation(), Backoff::RETRY, String::new());
    loop {
        if generation.borrow_and_update().is_none() {
            return;
        }
        let wanted = service.cache().description().message_bus.clone();
        let Some(on_bus) = wanted else {
            if generation.changed().await.is_err() {
                return;
            }
            continue;
        };
        if requests.send(BusRequest::Connect).await.is_err() {
            return;
        }
        let problem = match connections.recv().await {
            None => return,
            Some(Err(error)) => error.to_string(),
            Some(Ok(stream)) => {
                let started = Instant::now();
                match Connection::new(&service, on_bus, stream, &requests).serve().await {
                    Ok(CloseReason::Reconfigured) => continue,
                    Ok(CloseReason::Shutdown) => return,
                    Err(_) if started.elapsed() > STABLE_CONNECTION => backoff.reset(),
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
    service: &'s ControlService,
    settings: BusSettings,
    objects: Objects,
    reader: Option<BufReader<OwnedReadHalf>>,
    writer: OwnedWriteHalf,
    serial: u32,
    requests: &'s mpsc::Sender<BusRequest>,
}

impl<'s> Connection<'s> {
    fn new(
        service: &'s ControlService,
        on_bus: BusSettings,
        stream: UnixStream,
        asks: &'s mpsc::Sender<BusRequest>,
    ) -> Self {
        let (reader, writer) = stream.into_split();
        let (objects, reader) = (Objects::default(), Some(BufReader::new(reader)));
        Self { service, settings: on_bus, objects, reader, writer, serial: LAST_SETUP_SERIAL, requests: asks }
    }

    async fn serve(mut self) -> io::Result<CloseReason> {
        let mut generation = self.service.generation();
        if !self.is_wanted() {
            // A reload changed the settings while the connection was being opened.
            return Ok(CloseReason::Reconfigured);
        }
        self.service.poll_instances().await;
        self.rebuild_objects();
        let mut events = self.service.bus_events();
        self.signal_daemon("VrrpStarted").await?;
        self.signal_all_instances(None).await?;
        let Some(reader) = self.reader.take() else { return Ok(CloseReason::Reconfigured) };
        let mut received = pin!(receive(reader));
        loop {
            tokio::select! {
                // Events of removed instances need the old object tree, and method calls need the new tree.
                biased;
                event = events.recv() => match event {
                    Ok(event) => self.signal_event(event).await?,
                    Err(RecvError::Lagged(_)) => self.signal_all_instances(None).await?,
                    Err(RecvError::Closed) => return Ok(CloseReason::Shutdown),
                },
                _ = generation.changed() => {
                    if let Some(reason) = self.handle_config_change(generation.borrow_and_update().is_some()).await? {
                        return Ok(reason);
                    }
                }
                (message, reader) = &mut received => {
                    received.set(receive(reader));
                    if let Some(message) = message? {
                        self.handle_message(message).await?;
                    }
                }
            }
        }
    }

    /// Emits the D-Bus signals for a reload, or for the shutdown if `running` is false. Returns a reason if
    /// the connection must be closed.
    async fn handle_config_change(&mut self, running: bool) -> io::Result<Option<CloseReason>> {
        if running && self.is_wanted() {
            self.rebuild_objects();
            self.signal_daemon("VrrpReloaded").await?;
            return Ok(None);
        }
        if !running {
            self.signal_all_instances(Some(STOPPED)).await?;
        }
        self.signal_daemon("VrrpStopped").await?;
        info!("Released DBus");
        Ok(Some(if running { CloseReason::Reconfigured } else { CloseReason::Shutdown }))
    }

    /// Whether the D-Bus settings are still those for which this connection was opened.
    fn is_wanted(&self) -> bool {
        self.service.cache().description().message_bus.as_ref() == Some(&self.settings)
    }

    fn rebuild_objects(&mut self) {
        let cache = self.service.cache();
        let instances = cache.description().instances.iter();
        self.objects = Objects::new(&self.settings.root, &self.settings.no_interface, instances);
    }

    /// Handles one message from the bus.
    async fn handle_message(&mut self, message: Message) -> io::Result<()> {
        match message.kind {
            Kind::Call => {
                let answer = answer(&message, &self.objects, &|name| self.service.cache().state(name));
                match answer {
                    Dispatch::Reply(reply) => self.reply(&message, reply).await,
                    Dispatch::Command(command) => self.execute(&message, command).await,
                }
            }
            // This service makes no calls.
            Kind::Return | Kind::Error => Ok(()),
            Kind::Signal => {
                let is_ours = message.body_reader().string() == Some(&*self.settings.name);
                match message.member.as_str() {
                    "NameAcquired" if is_ours => info!("Acquired DBus bus {}", self.settings.name),
                    "NameLost" if is_ours => warn!("Lost the name {} on D-Bus", self.settings.name),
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
    async fn execute(&mut self, call: &Message, command: BusCommand) -> io::Result<()> {
        if self.requests.send(BusRequest::Command(command)).await.is_err() {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        self.reply(call, Message::reply(call)).await
    }

    async fn reply(&mut self, call: &Message, reply: Message) -> io::Result<()> {
        if call.wants_reply {
            self.send([reply]).await?;
        }
        Ok(())
    }

    async fn signal_daemon(&mut self, member: &str) -> io::Result<()> {
        let signal = Message::signal(&self.objects.daemon(), DAEMON, member);
        self.send([signal]).await
    }

    async fn signal_event(&mut self, event: InstanceEvent) -> io::Result<()> {
        let (identity, number) = match event {
            InstanceEvent::Removed(identity, number) => (identity, number),
            InstanceEvent::Entered(identity, entered) => {
                if self.objects.instance(identity).is_none() {
                    // A reload has just added the instance.
                    self.rebuild_objects();
                }
                (identity, state(entered).0)
            }
        };
        let signal = self.objects.instance(identity).map(|path| status(path, number));
        self.send(signal).await
    }

    /// Emits a D-Bus signal for every instance, with `number` as its status, or with its current state if
    /// `number` is `None`.
    async fn signal_all_instances(&mut self, number: Option<u32>) -> io::Result<()> {
        let signals: Vec<Message> = {
            let cache = self.service.cache();
            let signal = |one: &InstanceDescription| {
                let number = number.unwrap_or_else(|| state(cache.state(&one.name)).0);
                Some(status(self.objects.instance(one.identity)?, number))
            };
            cache.description().instances.iter().filter_map(signal).collect()
        };
        self.send(signals).await
    }

    /// Assigns serial numbers to the D-Bus messages and sends them.
    async fn send(&mut self, messages: impl IntoIterator<Item = Message>) -> io::Result<()> {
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
    Message::signal(path, INSTANCE, "VrrpStatusChange").with_body("u", |body| body.number(number))
}

/// Reads one message. Takes and returns the reader, so that the future can be kept across `select!`
/// iterations.
async fn receive(
    mut reader: BufReader<OwnedReadHalf>,
) -> (io::Result<Option<Message>>, BufReader<OwnedReadHalf>) {
    (read_message(&mut reader).await, reader)
}
