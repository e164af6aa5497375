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
use vrrpd_proto::vrrp::State;

use super::connect::{LAST_SETUP_SERIAL, read_message};
use super::dispatch::{BusCommand, DAEMON, Dispatch, INSTANCE, dispatch, state};
use super::message::{Kind, Message};
use super::objects::Objects;
use crate::service::{ControlService, InstanceEvent, Needs};
use crate::state::{BusSettings, InstanceDescription};

/// keepalived's D-Bus status number for an instance with `notify_deleted` that a reload removed.
const DELETED: u32 = 97;
/// A D-Bus connection that lasted at least this long resets the reconnect backoff.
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
        let Some(settings) = wanted else {
            if generation.changed().await.is_err() {
                return;
            }
            continue;
        };
        if requests.send(BusRequest::Connect).await.is_err() {
            return;
        }
        let error = match connections.recv().await {
            None => return,
            Some(Err(error)) => error.to_string(),
            Some(Ok(stream)) => {
                let started = Instant::now();
                let (reader, writer) = stream.into_split();
                let (service, objects, serial) = (&*service, Objects::default(), LAST_SETUP_SERIAL);
                let connection =
                    Connection { service, settings, objects, writer, serial, requests: &requests };
                match connection.serve(BufReader::new(reader)).await {
                    Ok(()) => continue,
                    Err(_) if started.elapsed() > STABLE_CONNECTION => backoff.reset(),
                    Err(_) => {}
                }
                // If the failure persists, the next connection attempt logs the reason.
                String::new()
            }
        };
        if error != last_error && !error.is_empty() {
            warn!("Cannot connect to D-Bus, retrying: {error}");
        }
        last_error = error;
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
    writer: OwnedWriteHalf,
    serial: u32,
    requests: &'s mpsc::Sender<BusRequest>,
}

impl Connection<'_> {
    /// Serves one bus connection until a reload changes the D-Bus settings or the daemon stops.
    async fn serve(mut self, reader: BufReader<OwnedReadHalf>) -> io::Result<()> {
        let mut generation = self.service.generation();
        if !self.is_wanted() {
            // A reload changed the settings while the connection was being opened.
            return Ok(());
        }
        self.service.refresh(Needs::Instances, Duration::ZERO).await;
        self.rebuild_objects();
        let mut events = self.service.bus_events();
        self.signal_daemon("VrrpStarted").await?;
        self.signal_all_instances(None).await?;
        let mut received = pin!(receive(reader));
        loop {
            tokio::select! {
                // Events of removed instances need the old object tree, and method calls need the new tree.
                biased;
                event = events.recv() => match event {
                    Ok(event) => self.signal_event(event).await?,
                    Err(RecvError::Lagged(_)) => self.signal_all_instances(None).await?,
                    Err(RecvError::Closed) => return Ok(()),
                },
                _ = generation.changed() => {
                    if generation.borrow_and_update().is_none() {
                        self.signal_all_instances(Some(STOPPED)).await?;
                        break;
                    }
                    if !self.is_wanted() {
                        break;
                    }
                    self.rebuild_objects();
                    self.signal_daemon("VrrpReloaded").await?;
                }
                (message, reader) = &mut received => {
                    received.set(receive(reader));
                    if let Some(message) = message? {
                        self.handle_message(message).await?;
                    }
                }
            }
        }
        self.signal_daemon("VrrpStopped").await?;
        info!("Released DBus");
        Ok(())
    }

    /// Whether the D-Bus settings are still those for which this connection was opened.
    fn is_wanted(&self) -> bool {
        self.service.cache().description().message_bus.as_ref() == Some(&self.settings)
    }

    fn rebuild_objects(&mut self) {
        let BusSettings { root, no_interface, .. } = &self.settings;
        self.objects = Objects::new(root, no_interface, &self.service.cache().description().instances);
    }

    async fn handle_message(&mut self, message: Message) -> io::Result<()> {
        match message.kind {
            Kind::Call => {
                let reply = match dispatch(&message, &self.objects, &|name| self.service.cache().state(name))
                {
                    Dispatch::Reply(reply) => reply,
                    // The bus has already applied its policy to the call. A second check of the sender would
                    // override that policy, and would fail for callers that disconnect without waiting.
                    Dispatch::Command(command) => {
                        let request = self.requests.send(BusRequest::Command(command));
                        request.await.map_err(|_| io::ErrorKind::BrokenPipe)?;
                        // The reply does not wait for the supervisor to execute the command.
                        Message::reply(&message)
                    }
                };
                self.send(message.wants_reply.then_some(reply)).await
            }
            // This service makes no calls.
            Kind::Return | Kind::Error => Ok(()),
            Kind::Signal => {
                let is_ours = message.body_reader().string() == Some(&*self.settings.name);
                match message.member.as_str() {
                    "NameAcquired" if is_ours => info!("Acquired DBus bus {}", self.settings.name),
                    "NameLost" if is_ours => warn!("Lost the D-Bus name {}", self.settings.name),
                    _ => {}
                }
                Ok(())
            }
        }
    }

    async fn signal_daemon(&mut self, member: &str) -> io::Result<()> {
        let signal = Message::signal(&self.objects.daemon(), DAEMON, member);
        self.send([signal]).await
    }

    async fn signal_event(&mut self, event: InstanceEvent) -> io::Result<()> {
        let (identity, number) = match event {
            InstanceEvent::Removed { identity, reports_deleted: true } => (identity, DELETED),
            InstanceEvent::Removed { identity, reports_deleted: false } => (identity, state(State::Fault).0),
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

/// Reads one D-Bus message. The future owns `reader` and returns it, so it can be kept across `select!` iterations.
async fn receive(
    mut reader: BufReader<OwnedReadHalf>,
) -> (io::Result<Option<Message>>, BufReader<OwnedReadHalf>) {
    (read_message(&mut reader).await, reader)
}
