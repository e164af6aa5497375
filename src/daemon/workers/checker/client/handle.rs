//! The checker process's handle to one check client: starts it, sends it runs, and replaces it when it fails.

use std::io;
use std::process::Stdio;

use vrrpd_host::resources::shortage;
use vrrpd_model::text::visible_within;
use vrrpd_model::units::Instant;
use vrrpd_sys::kernel;

use super::failures::ClientFailures;
use super::runs::Runs;
use super::settings::ClientSettings;
use crate::daemon::ipc::check_client::{
    FromCheckClient, Job, MAX_REASON_LEN, RunId, RunReport, ToCheckClient,
};
use crate::daemon::process::heartbeat::Heartbeat;
use crate::daemon::process::pid_files::ChildPidFile;
use crate::daemon::process::tls_reader::TlsReader;
use crate::daemon::subprocess::child::Child;
use crate::daemon::subprocess::role::Role;
use crate::daemon::subprocess::supervised::{Event, Supervised, WorkerKind, sleep_until};

/// The settings with which each client process is started; `None` while no check needs one.
struct Kind(Option<ClientSettings>);

impl WorkerKind for Kind {
    type ToWorker = ToCheckClient;
    type FromWorker = FromCheckClient;
    const NAME: &'static str = "the check client";

    fn spawn(&mut self) -> io::Result<Child<ToCheckClient, FromCheckClient>> {
        let setup = self.0.as_ref().ok_or(io::ErrorKind::InvalidInput)?.setup().clone();
        Child::spawn("check client", &Role::CheckClient(setup), Stdio::null(), &[]).map(Child::untrusted)
    }
}

/// A check client. A run gets its result only from a working client, so a failure of the client changes no check's
/// state.
pub(crate) struct CheckClient {
    process: Supervised<Kind>,
    /// When to start the next client process.
    start_at: Option<Instant>,
    /// When the process last sent a report or a heartbeat; `None` until it is ready.
    last_heard: Option<Instant>,
    /// The heartbeats are messages, because an untrusted process could truncate shared memory.
    watchdog: Heartbeat,
    runs: Runs,
    tls_reader: TlsReader,
    failures: ClientFailures,
}

impl CheckClient {
    /// Creates the handle, without a process.
    pub(crate) fn new(failures: ClientFailures) -> Self {
        Self {
            process: Supervised::new(Kind(None), ChildPidFile::default()),
            start_at: None,
            last_heard: None,
            watchdog: Heartbeat::new(kernel::now()),
            runs: Runs::default(),
            tls_reader: TlsReader::default(),
            failures,
        }
    }

    /// Applies a new configuration, which may start, replace or (with `None`) stop the process.
    pub(crate) fn configure(&mut self, settings: Option<ClientSettings>) {
        let before = self.process.kind().0.as_ref();
        match &settings {
            Some(next) if before.is_some_and(|before| before.can_change_to(next)) => {
                self.process.send(&next.message());
            }
            _ => {
                let now = kernel::now();
                self.kill();
                self.runs.repeat(now);
                self.failures.clear();
                self.start_at = settings.is_some().then_some(now);
            }
        }
        self.tls_reader.allow(settings.as_ref().map(ClientSettings::tls_files).unwrap_or_default());
        *self.process.kind_mut() = Kind(settings);
    }

    pub(crate) fn is_configured(&self) -> bool {
        self.process.kind().0.is_some()
    }

    pub(crate) fn failures(&self) -> &ClientFailures {
        &self.failures
    }

    /// Queues a run. The next call of [`Self::next`] sends all queued runs in one message.
    pub(crate) fn start(&mut self, id: RunId, job: Job) {
        self.runs.add(id, job);
    }

    pub(crate) fn cancel(&mut self, id: RunId) {
        self.runs.cancel(id);
    }

    /// Handles one message, timer or failure of the client, and returns the runs that have ended. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Vec<RunReport> {
        // Otherwise a client that never stops sending would keep the runtime from polling other sockets.
        tokio::task::coop::consume_budget().await;
        self.send_requests();
        let deadline = self.deadline();
        tokio::select! {
            biased;
            (paths, files) = self.tls_reader.next() => self.process.send(&ToCheckClient::TlsFiles(paths, files)),
            event = self.process.next() => return self.handle_event(event),
            () = sleep_until(deadline) => self.handle_timers(),
        }
        Vec::new()
    }

    /// Kills the process and waits for its exit.
    pub(crate) async fn stop(&mut self) {
        self.process.kill_and_wait(drop).await;
    }

    fn is_ready(&self) -> bool {
        self.last_heard.is_some()
    }

    /// Whether the process must send heartbeats. An idle client sleeps.
    fn is_watched(&self) -> bool {
        self.process.is_running() && (!self.is_ready() || self.runs.is_any_sent())
    }

    fn deadline(&self) -> Option<Instant> {
        let next_run = self.runs.deadline().filter(|_| self.is_ready());
        Instant::earliest(&[self.start_at, next_run, self.is_watched().then(|| self.watchdog.next())])
    }

    fn send_requests(&mut self) {
        if !self.is_ready() {
            return;
        }
        let now = kernel::now();
        if !self.is_watched() {
            self.watchdog = Heartbeat::new(now);
        }
        let requests = self.runs.take_requests(now);
        if !requests.is_empty() {
            self.process.send(&ToCheckClient::Runs(requests));
        }
    }

    fn handle_event(&mut self, event: Event<FromCheckClient>) -> Vec<RunReport> {
        match event {
            Event::Message(FromCheckClient::Reports(reports)) => {
                let now = kernel::now();
                if self.last_heard.replace(now).is_none() {
                    // End the longer timeout for the start.
                    self.watchdog = Heartbeat::new(now);
                }
                return reports.into_iter().filter_map(|report| self.runs.finish(report)).collect();
            }
            Event::Message(FromCheckClient::ReadTlsFiles(paths)) => self.tls_reader.request(paths),
            Event::Message(FromCheckClient::CannotStart(reason)) => {
                self.fail(format!("a failed start: {}", visible_within(&reason, MAX_REASON_LEN)));
            }
            Event::Exited(exit) => self.fail(exit.status.to_string()),
            // This type detects hangs and schedules restarts itself.
            Event::Hung | Event::RestartDue => {}
        }
        Vec::new()
    }

    fn handle_timers(&mut self) {
        let now = kernel::now();
        if self.start_at.take_if(|at| *at <= now).is_some() {
            self.watchdog = Heartbeat::new(now);
            if let Err(error) = self.process.try_start() {
                self.fail(format!("a failed start: {}", shortage::describe(&error)));
            } else if let Some(message) = self.process.kind().0.as_ref().map(ClientSettings::message) {
                self.process.send(&message);
            }
        } else if self.is_watched()
            && self.watchdog.next() <= now
            && self.watchdog.is_hung(now, self.last_heard)
        {
            self.fail("a hang".to_owned());
        }
    }

    fn fail(&mut self, reason: String) {
        self.kill();
        let start_at = self.failures.record(kernel::now(), reason);
        self.runs.repeat_after_failure(start_at);
        self.start_at = Some(start_at);
    }

    fn kill(&mut self) {
        self.process.reset();
        self.last_heard = None;
    }
}
