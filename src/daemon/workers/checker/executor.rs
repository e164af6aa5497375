//! Runs health checks in the calling process: a check client, or a checker process that needs none.

use std::time::Duration;

use vrrpd_model::config::TlsClient;
use vrrpd_sys::checker::{ProbeContext, ProbeSet, ProbeTls, TlsFileSource, Vips, run_probe};
use vrrpd_sys::script::ScriptPermissions;

use super::tasks::{PANICKED, Tasks};
use crate::daemon::ipc::check_client::{Job, RunId, RunOutcome, RunReport};

/// The runs in progress, and the TLS contexts that they share.
pub(super) struct Executor {
    tls_files: TlsFileSource,
    context: ProbeContext,
    probe_tls: ProbeTls,
    tasks: Tasks<RunId, RunOutcome>,
}

impl Executor {
    pub(super) fn new(tls_files: TlsFileSource) -> Self {
        let context = ProbeContext::new(ScriptPermissions::default(), TlsClient::default());
        Self { probe_tls: ProbeTls::new(tls_files.clone()), tls_files, context, tasks: Tasks::default() }
    }

    /// Sets the `SSL` block and the VIPs for the following runs, which load their TLS files again.
    pub(super) fn configure(&mut self, tls: TlsClient, vips: Vips) {
        let context = ProbeContext::new(ScriptPermissions::default(), tls);
        self.context = context.with_vips(vips).with_tls_files_from(self.tls_files.clone());
        self.probe_tls = ProbeTls::new(self.tls_files.clone());
    }

    /// Starts a run, and cancels an earlier one with the same ID.
    pub(super) fn start(&mut self, id: RunId, job: Job) {
        match &job {
            Job::RealServer(probe) => {
                let (probe, context) = (probe.clone(), self.context.clone());
                self.tasks.spawn(id, async move {
                    RunOutcome::from(run_probe(&probe, &context).await).sanitized(&job)
                });
            }
            Job::Script(probes, timeout, closing) => {
                let set = ProbeSet::new(probes, *closing, &mut self.probe_tls);
                self.tasks.spawn(id, run_check(set, *timeout));
            }
            Job::Client(probes, timeout, closing, own) => {
                let mut set = ProbeSet::of_client(probes, *closing, &mut self.probe_tls);
                if let Some(own) = own {
                    set = set.as_own_test(*own);
                }
                self.tasks.spawn(id, run_client_probe(set, *timeout));
            }
        }
    }

    pub(super) fn cancel(&mut self, id: RunId) {
        self.tasks.cancel(id);
    }

    pub(super) fn is_idle(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Waits until a run has ended, and returns all that have. Cancel-safe.
    pub(super) async fn next(&mut self) -> Vec<RunReport> {
        let panicked = || RunOutcome::Unknown(PANICKED.to_owned());
        let ended = self.tasks.next().await;
        ended.into_iter().map(|(id, outcome)| (id, outcome.unwrap_or_else(panicked))).collect()
    }
}

async fn run_check(set: ProbeSet, timeout: Duration) -> RunOutcome {
    match set.run(timeout).await {
        Ok(()) => RunOutcome::Passed,
        Err(failure) if failure.is_shortage() => RunOutcome::Unknown(failure.to_string()),
        Err(failure) => RunOutcome::ProbeFailed(failure.kind(), failure.into_text()),
    }
}

async fn run_client_probe(set: ProbeSet, timeout: Duration) -> RunOutcome {
    match set.run_as_client(timeout).await {
        Ok(failure) => RunOutcome::Client { failure, flows: set.flows() },
        Err(shortage) => RunOutcome::Unknown(shortage.to_string()),
    }
}
