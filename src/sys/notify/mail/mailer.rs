//! The queue of email alerts. They are sent in order, and retried until they are accepted or too old. Later alerts
//! overtake one that the server is slow to accept.

use std::sync::Arc;
use std::time::Duration;

use chrono::Local;
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};
use vrrpd_model::config::MailServer;
use vrrpd_model::units::{self, Backoff, LogLimit};
use vrrpd_proto::health::{Code, ObjectKind, Problem};

use super::envelope::Mail;
use super::relay::Relay;
use super::send::{SendError, send};
use super::{Alert, Envelope};
use crate::kernel;

/// Sends email alerts from a background task.
#[derive(Debug)]
pub struct Mailer {
    envelope: Envelope,
    queue: mpsc::Sender<Waiting>,
    relay: watch::Sender<Option<Relay>>,
    stopping: watch::Sender<bool>,
    task: JoinHandle<()>,
    /// The problem of the last attempt to send a mail, if that has failed.
    failure: watch::Sender<Option<Problem>>,
    /// Rate limit for warnings that the email alert queue is full.
    full: LogLimit<()>,
    started: Instant,
}

#[derive(Debug)]
struct Waiting {
    mail: Mail,
    since: Instant,
}

impl Mailer {
    /// Maximum number of queued email alerts. Further alerts are dropped.
    const MAX_WAITING: usize = 1024;
    /// Minimum interval between warnings that the email alert queue is full.
    const FULL_LOG_INTERVAL: Duration = Duration::from_secs(60);
    /// How long the delivery of one alert is retried.
    const MAX_AGE: Duration = Duration::from_secs(3600);
    /// How long an alert may keep the next one waiting, once the server has responded. While the server is unavailable,
    /// no alert could be sent, and all keep their order.
    const TURN: Duration = Duration::from_secs(10);
    /// Replaces [`Self::TURN`] at shutdown, so that the last alerts are sent within [`Self::STOP_TIMEOUT`].
    const TURN_AT_STOP: Duration = Duration::from_secs(1);
    /// Maximum number of alerts whose delivery continues after their turn.
    const MAX_OVERTAKEN: usize = 64;
    /// How long the shutdown waits for queued alerts, including those about the shutdown.
    pub const STOP_TIMEOUT: Duration = Duration::from_secs(5);

    /// Starts the task that sends email alerts. It runs on the current tokio runtime until [`Self::finish`].
    pub fn start(envelope: Envelope) -> Self {
        Self::start_with_turn(envelope, Self::TURN)
    }

    fn start_with_turn(envelope: Envelope, turn: Duration) -> Self {
        let (queue, waiting) = mpsc::channel(Self::MAX_WAITING);
        let (relay, relays) = watch::channel(envelope.relay());
        let (stopping, stops) = watch::channel(false);
        let failure = watch::Sender::new(None);
        let task =
            tokio::spawn(deliver_all(waiting, Courier { relays, stops, failure: failure.clone() }, turn));
        let (full, started) = (LogLimit::new(Self::FULL_LOG_INTERVAL), Instant::now());
        Self { envelope, queue, relay, stopping, task, failure, full, started }
    }

    /// Returns the health problem if the last attempt to send a mail since the last reload has failed.
    pub fn problem(&self) -> Option<Problem> {
        self.failure.borrow().clone()
    }

    /// Applies new SMTP settings. Queued alerts keep their text and recipients, but go to the new server.
    pub fn reload(&mut self, envelope: Envelope) {
        if envelope.relay() != self.envelope.relay() {
            self.relay.send_replace(envelope.relay());
        }
        self.envelope = envelope;
        self.failure.send_replace(None);
    }

    /// Queues an alert. Does nothing if no server or no recipient is configured.
    pub fn alert(&mut self, alert: &Alert) {
        let Some(Relay { server, .. }) = self.envelope.relay() else { return };
        let mail = self.envelope.mail(alert, Local::now());
        let waiting = Waiting { mail, since: Instant::now() };
        if self.queue.try_send(waiting).is_err()
            && let Some(left_out) = self.full.admit(units::Instant::ZERO + self.started.elapsed(), &())
        {
            warn!("SMTP alert dropped: the queue for mail server {} is full{left_out}", server.host);
        }
    }

    /// Tries once more to send each queued alert, within [`Self::STOP_TIMEOUT`].
    pub async fn finish(self) {
        let Self { queue, stopping, mut task, .. } = self;
        drop(queue);
        // An error means that the task has ended.
        let _ = stopping.send(true);
        if timeout(Self::STOP_TIMEOUT, &mut task).await.is_err() {
            task.abort();
            let seconds = Self::STOP_TIMEOUT.as_secs();
            warn!(
                "SMTP alerts dropped: the mail server did not accept them within {seconds} s of the shutdown"
            );
        }
    }
}

async fn deliver_all(mut queue: mpsc::Receiver<Waiting>, courier: Courier, turn: Duration) {
    let mut overtaken = JoinSet::new();
    while let Some(waiting) = queue.recv().await {
        while overtaken.try_join_next().is_some() {}

        let progress = Arc::new(Notify::new());
        let mut delivery = Box::pin(courier.clone().deliver(waiting, Arc::clone(&progress)));
        tokio::select! {
            continues = &mut delivery => if !continues { break },
            () = end_of_turn(turn, &progress, courier.stops.clone(), &mut overtaken) => {
                overtaken.spawn(delivery);
            }
        }
    }

    if !queue.is_empty() {
        warn!("{} more SMTP alerts dropped at shutdown", queue.len());
    }
    while overtaken.join_next().await.is_some() {}
}

/// Waits until the next alert may overtake the one that reports its `progress`.
async fn end_of_turn(
    turn: Duration,
    progress: &Notify,
    mut stops: watch::Receiver<bool>,
    overtaken: &mut JoinSet<bool>,
) {
    progress.notified().await;

    let is_stopping = timeout(turn, stops.wait_for(|stops| *stops)).await.is_ok();
    if is_stopping {
        sleep(Mailer::TURN_AT_STOP).await;
    }

    if overtaken.len() >= Mailer::MAX_OVERTAKEN {
        overtaken.join_next().await;
    }
}

/// What the delivery of an alert shares with the [`Mailer`].
#[derive(Clone)]
struct Courier {
    relays: watch::Receiver<Option<Relay>>,
    stops: watch::Receiver<bool>,
    failure: watch::Sender<Option<Problem>>,
}

impl Courier {
    /// Retries one email alert until it is accepted or abandoned. Notifies `progress` when the server responds. Returns
    /// whether to continue with the next alert.
    async fn deliver(mut self, Waiting { mut mail, since }: Waiting, progress: Arc<Notify>) -> bool {
        let mut backoff = Backoff::RETRY;
        loop {
            let Some(relay) = self.relays.borrow_and_update().clone() else {
                warn!("SMTP alert dropped: a reload has removed the mail server or all recipients");
                return true;
            };
            let Err(error) = send(&relay, &mut mail, || progress.notify_one()).await else {
                info!("SMTP alert successfully sent.");
                self.failure.send_replace(None);
                return true;
            };
            self.record_failure(&relay.server, &error);

            let (host, port, stopping) = (&relay.server.host, relay.server.port, *self.stops.borrow());
            if !error.is_temporary() {
                warn!("SMTP alert dropped: mail server [{host}]:{port} rejected it: {error}");
                return true;
            }
            if mail.recipients.is_empty() {
                warn!("SMTP alert may be lost at mail server [{host}]:{port}: {error}");
                return true;
            }
            if stopping || since.elapsed() > Mailer::MAX_AGE {
                warn!("SMTP alert dropped: cannot deliver it to [{host}]:{port}: {error}");
                return !stopping;
            }
            if backoff.is_fresh() {
                warn!("SMTP alert delayed, retrying: cannot deliver it to [{host}]:{port}: {error}");
            }
            self.pause(backoff.next_pause()).await;
        }
    }

    fn record_failure(&self, MailServer { host, port }: &MailServer, error: &SendError) {
        self.failure.send_modify(|failure| {
            let since = failure.as_ref().map_or_else(kernel::now, Problem::since);
            let cause = format_args!("Cannot deliver an alert mail to [{host}]:{port}: {error}");
            *failure = Some(Problem::new(Code::MailFailed, ObjectKind::Node, host, since, cause));
        });
    }

    /// Waits before the next attempt. Another server or the shutdown ends the pause early.
    async fn pause(&mut self, length: Duration) {
        tokio::select! {
            () = sleep(length) => {}
            _ = self.relays.changed() => {}
            _ = self.stops.wait_for(|stops| *stops) => {}
        }
    }
}

#[cfg(test)]
mod tests;
