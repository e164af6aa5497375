//! The runs of the probe thread that are in progress, in this process or in a check client.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use vrrpd_model::config::{Probe, TlsClient};
use vrrpd_model::units::Instant;
use vrrpd_proto::track::{ProbeKey, ProbeRun};
use vrrpd_sys::checker::{CheckNeeds, Closing, TestAddresses, TlsFileSource, Vips};

use crate::daemon::ipc::check_client::{Job, RunId, RunOutcome};
use crate::daemon::ipc::probes::ProbeList;
use crate::daemon::process::heartbeat;
use crate::daemon::workers::checker::client::{CheckClient, ClientFailures, ClientSettings, ProcessSettings};
use crate::daemon::workers::checker::executor::Executor;

/// The runs in progress. A privileged process performs only those itself that read no reply.
pub(super) struct Runs {
    runs: FxHashMap<RunId, ProbeRun>,
    last_id: RunId,
    local: Executor,
    /// When all runs in this process will have timed out.
    last_timeout: Instant,
    client: CheckClient,
}

impl Runs {
    pub(super) fn new(tls_files: TlsFileSource, failures: ClientFailures) -> Self {
        Self {
            runs: FxHashMap::default(),
            last_id: RunId::default(),
            local: Executor::new(tls_files),
            last_timeout: Instant::ZERO,
            client: CheckClient::new(failures),
        }
    }

    /// Prepares to run the probes in `list`, and to read their `ca_file` again. `client` is `None` in an
    /// unprivileged process.
    pub(super) fn configure(&mut self, list: &ProbeList, client: Option<ProcessSettings>) {
        self.local.configure(TlsClient::default(), Vips::default());
        self.client.configure(client.and_then(|process| ClientSettings::for_probes(process, list)));
    }

    /// Cancels the runs of the checks that a reload has removed.
    pub(super) fn retain(&mut self, is_configured: impl Fn(&ProbeKey) -> bool) {
        for (id, _) in self.runs.extract_if(|_, run| !is_configured(&run.key)) {
            self.local.cancel(id);
            self.client.cancel(id);
        }
    }

    pub(super) fn start_check(
        &mut self,
        now: Instant,
        run: ProbeRun,
        probes: &Arc<[Probe]>,
        closing: Closing,
    ) {
        self.start(now, run, probes, Job::Script(probes.clone(), run.timeout, closing));
    }

    pub(super) fn start_client_probe(
        &mut self,
        now: Instant,
        run: ProbeRun,
        probes: &[Probe],
        closing: Closing,
        own: Option<TestAddresses>,
    ) {
        self.start(now, run, probes, Job::Client(probes.into(), run.timeout, closing, own));
    }

    fn start(&mut self, now: Instant, run: ProbeRun, probes: &[Probe], job: Job) {
        let uses_client = self.client.is_configured() && CheckNeeds::of_probes(probes).reads_replies();
        let id = self.last_id.advance();
        self.runs.insert(id, run);
        if uses_client {
            self.client.start(id, job);
        } else {
            self.last_timeout = self.last_timeout.max(now + run.timeout);
            self.local.start(id, job);
        }
    }

    pub(super) fn count(&self) -> usize {
        self.runs.len()
    }

    /// Returns when all runs in this process will have ended.
    pub(super) fn local_timeout(&self) -> Option<Instant> {
        (!self.local.is_idle()).then_some(self.last_timeout)
    }

    /// Returns when the thread must wake up to show that it does not hang. A run in a check client has no time limit,
    /// because it is repeated if the client fails.
    pub(super) fn heartbeat_deadline(&self, now: Instant) -> Option<Instant> {
        (self.client.is_configured() && !self.runs.is_empty()).then(|| now + heartbeat::INTERVAL)
    }

    /// Waits for an event, and returns the runs that have ended. Cancel-safe.
    pub(super) async fn next(&mut self) -> Vec<(ProbeRun, RunOutcome)> {
        let reports = tokio::select! {
            reports = self.local.next() => reports,
            reports = self.client.next() => reports,
        };
        reports.into_iter().filter_map(|(id, outcome)| Some((self.runs.remove(&id)?, outcome))).collect()
    }
}
