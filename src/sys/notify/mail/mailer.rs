//! The queue of email alerts. They are sent in order, one at a time, and retried until they are accepted or
//! too old.

use std::time::Duration;

use chrono::Local;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use tracing::{info, warn};
use vrrpd_model::config::MailServer;
use vrrpd_model::units::{self, Backoff, LogLimit};
use vrrpd_proto::health::{Code, ObjectKind, Problem};

use super::envelope::Mail;
use super::send::send;
use super::{Alert, Envelope};
use crate::kernel;

/// Sends email alerts from a background task.
#[derive(Debug)]
pub struct Mailer {
    envelope: Envelope,
    queue: mpsc::Sender<Waiting>,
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
    server: MailServer,
    step_timeout: Duration,
    since: Instant,
}

impl Mailer {
    /// Maximum number of queued email alerts. Further alerts are dropped.
    const MAX_WAITING: usize = 1024;
    /// Minimum interval between warnings that the email alert queue is full.
    const FULL_LOG_INTERVAL: Duration = Duration::from_secs(60);
    /// How long the delivery of one alert is retried.
    const MAX_AGE: Duration = Duration::from_secs(3600);
    /// How long the shutdown waits for queued alerts, including those about the shutdown.
    pub const STOP_TIMEOUT: Duration = Duration::from_secs(5);

    /// Starts the task that sends email alerts. It runs on the current tokio runtime until [`Self::finish`].
    pub fn start(envelope: Envelope) -> Self {
        let (queue, waiting) = mpsc::channel(Self::MAX_WAITING);
        let (stopping, stops) = watch::channel(false);
        let failure = watch::Sender::new(None);
        let task = tokio::spawn(deliver_all(waiting, stops, failure.clone()));
        let (full, started) = (LogLimit::new(Self::FULL_LOG_INTERVAL), Instant::now());
        Self { envelope, queue, stopping, task, failure, full, started }
    }

    /// Returns the health problem if the last attempt to send a mail since the last reload has failed.
    pub fn problem(&self) -> Option<Problem> {
        self.failure.borrow().clone()
    }

    /// Applies new SMTP settings to later alerts. Queued alerts keep the old settings.
    pub fn reload(&mut self, envelope: Envelope) {
        self.envelope = envelope;
        self.failure.send_replace(None);
    }

    /// Queues an alert. Does nothing if no server or no recipient is configured.
    pub fn alert(&mut self, alert: &Alert) {
        let Some((server, step_timeout)) = self.envelope.relay() else { return };
        let mail = self.envelope.mail(alert, Local::now());
        let waiting = Waiting { mail, server: server.clone(), step_timeout, since: Instant::now() };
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

async fn deliver_all(
    mut queue: mpsc::Receiver<Waiting>,
    mut stops: watch::Receiver<bool>,
    failure: watch::Sender<Option<Problem>>,
) {
    while let Some(waiting) = queue.recv().await {
        if !deliver(waiting, &mut stops, &failure).await {
            break;
        }
    }
    if !queue.is_empty() {
        warn!("{} more SMTP alerts dropped at shutdown", queue.len());
    }
}

/// Retries one email alert until it is accepted or abandoned. Returns whether to continue with the next
/// alert.
async fn deliver(
    waiting: Waiting,
    stops: &mut watch::Receiver<bool>,
    failure: &watch::Sender<Option<Problem>>,
) -> bool {
    let Waiting { mut mail, server, step_timeout, since } = waiting;
    let mut backoff = Backoff::RETRY;
    loop {
        let error = match send(&server, step_timeout, &mut mail).await {
            Ok(()) => {
                info!("SMTP alert successfully sent.");
                failure.send_replace(None);
                return true;
            }
            Err(error) => error,
        };
        let (host, port, stopping) = (&server.host, server.port, *stops.borrow());
        failure.send_modify(|failure| {
            let since = failure.as_ref().map_or_else(kernel::now, Problem::since);
            let cause = format_args!("Cannot deliver an alert mail to [{host}]:{port}: {error}");
            *failure = Some(Problem::new(Code::MailFailed, ObjectKind::Node, host, since, cause));
        });
        if !error.is_temporary() {
            warn!("SMTP alert dropped: mail server [{host}]:{port} rejected it: {error}");
            return true;
        }
        if stopping || since.elapsed() > Mailer::MAX_AGE {
            warn!("SMTP alert dropped: cannot deliver it to [{host}]:{port}: {error}");
            return !stopping;
        }
        if backoff.is_fresh() {
            warn!("SMTP alert delayed, retrying: cannot deliver it to [{host}]:{port}: {error}");
        }
        // The shutdown ends the pause early, and so does dropping the mailer.
        drop(timeout(backoff.next_pause(), stops.wait_for(|stops| *stops)).await);
    }
}

#[cfg(test)]
mod tests;
