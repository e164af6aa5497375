//! The health checks of real servers that are in progress.
//!
//! Those that read a reply run in the check client. `TCP_CHECK`, the most common kind, runs without a task per probe.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use vrrpd_model::config::TlsClient;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{CheckId, Outcome, ProbeKind, ServerProbe};
use vrrpd_proto::health::Problem;
use vrrpd_sys::checker::{self, ProbeContext, Vips, begin_connection, connection_outcome};
use vrrpd_sys::kernel::{self, Connections};

use super::client::{CheckClient, ClientFailures, ClientSettings};
use super::tasks::{PANICKED, Tasks};
use crate::daemon::ipc::check_client::{Job, RunId};
use crate::daemon::ipc::vrrp::WorkerConfig;

/// The result of one probe.
pub(super) type ProbeResult = (CheckId, Outcome);

/// All running probes.
pub(super) struct Probes {
    context: ProbeContext,
    connections: Connections<Duration>,
    /// The running scripts of `MISC_CHECK`s.
    scripts: Tasks<CheckId, Outcome>,
    client: CheckClient,
    last_run: RunId,
    /// The run of each health check in the check client, and the reverse.
    runs: FxHashMap<CheckId, RunId>,
    checks: FxHashMap<RunId, CheckId>,
    /// Health check probe results that the checker's event loop has not collected yet.
    results: Vec<ProbeResult>,
}

impl Probes {
    /// Creates an empty set of running health check probes. Must be called within the tokio runtime.
    pub(super) fn new(config: &WorkerConfig) -> io::Result<Self> {
        let mut probes = Self {
            context: ProbeContext::new(config.permissions.clone(), TlsClient::default()),
            connections: Connections::new()?,
            scripts: Tasks::default(),
            client: CheckClient::new(ClientFailures::of_real_servers()),
            last_run: RunId::default(),
            runs: FxHashMap::default(),
            checks: FxHashMap::default(),
            results: Vec::new(),
        };
        probes.configure(config);
        Ok(probes)
    }

    /// Applies a configuration to the probes that start from now on.
    pub(super) fn configure(&mut self, config: &WorkerConfig) {
        let vips = Vips::of(config.model.without_servers(), config.services());
        self.context =
            ProbeContext::new(config.permissions.clone(), TlsClient::default()).with_vips(vips.clone());
        self.client.configure(ClientSettings::for_real_servers(config, vips));
    }

    /// Starts a probe for check `id`.
    pub(super) fn start(&mut self, id: CheckId, probe: Arc<ServerProbe>) {
        match probe.kind {
            ProbeKind::Tcp => match begin_connection(&probe.target, &self.context) {
                Ok(socket) => {
                    let (now, timeout) = (kernel::now(), probe.target.timeout);
                    self.connections.add(now, id.0, socket, now + timeout, timeout);
                }
                Err(outcome) => self.results.push((id, outcome)),
            },
            ProbeKind::Misc { .. } => {
                let context = self.context.clone();
                self.scripts.spawn(id, async move { checker::run_probe(&probe, &context).await });
            }
            ProbeKind::Ping
            | ProbeKind::Udp { .. }
            | ProbeKind::Dns { .. }
            | ProbeKind::Smtp { .. }
            | ProbeKind::Http(_) => {
                let run = self.last_run.advance();
                self.runs.insert(id, run);
                self.checks.insert(run, id);
                self.client.start(run, Job::RealServer(probe));
            }
        }
    }

    /// Cancels the running probe of health check `id`.
    pub(super) fn cancel(&mut self, id: CheckId) {
        self.connections.remove(id.0);
        self.scripts.cancel(id);
        if let Some(run) = self.runs.remove(&id) {
            self.checks.remove(&run);
            self.client.cancel(run);
        }
    }

    /// Kills the scripts and the check client.
    pub(super) async fn stop(&mut self) {
        self.scripts = Tasks::default();
        self.client.stop().await;
    }

    /// Returns the health problem of a check client that keeps failing.
    pub(super) fn problem(&self, now: Instant) -> Option<Problem> {
        self.client.failures().problem(now)
    }

    /// Returns the time by which [`Self::take_results`] must be called to handle connection timeouts.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.connections.deadline()
    }

    /// Waits until a probe may have a result. Cancel-safe.
    pub(super) async fn next(&mut self) {
        if !self.results.is_empty() {
            return;
        }
        tokio::select! {
            // An error is ignored because it would repeat; the connection attempts still end by their timeouts.
            Ok(()) = self.connections.ready() => {}
            ended = self.scripts.next() => for (id, outcome) in ended {
                self.results.push((id, outcome.unwrap_or_else(|| Outcome::Unknown(PANICKED.to_owned()))));
            },
            reports = self.client.next() => for (run, outcome) in reports {
                if let Some(id) = self.checks.remove(&run) {
                    self.runs.remove(&id);
                    self.results.push((id, outcome.into()));
                }
            },
        }
    }

    /// Takes the results of all completed probes.
    pub(super) fn take_results(&mut self) -> Vec<ProbeResult> {
        let mut results = std::mem::take(&mut self.results);
        let connected = self.connections.take_completed(kernel::now()).into_iter();
        results.extend(
            connected.map(|(id, timeout, result)| (CheckId(id), connection_outcome(timeout, result))),
        );
        results
    }
}
