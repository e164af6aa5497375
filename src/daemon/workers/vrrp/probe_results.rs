//! Receives the results of probes from the checker process, and matches them with the engine's checks.

use std::io;
use std::os::fd::OwnedFd;

use rustc_hash::FxHashMap;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Engine, ScriptId};
use vrrpd_proto::track::{ClientRun, ProbeKey, RunResult};

use crate::daemon::ipc::probes::{ClientRunRequest, ProbeReport, ResultListener, key_of};

/// The socket from the checker process, and the checks whose results are wanted.
pub(super) struct ProbeResults {
    listener: ResultListener,
    checks: FxHashMap<ProbeKey, ScriptId>,
}

impl ProbeResults {
    /// Wraps the socket from the checker process. Must be called within the tokio runtime.
    pub(super) fn new(socket: OwnedFd) -> io::Result<Self> {
        Ok(Self { listener: ResultListener::new(socket)?, checks: FxHashMap::default() })
    }

    /// Accepts results only for the engine's current configuration from now on.
    pub(super) fn configure(&mut self, engine: &Engine) {
        self.checks =
            engine.view().probed_checks().map(|(id, check)| (key_of(check.settings()), id)).collect();
    }

    /// Requests runs of client probes.
    pub(super) fn request_runs(&self, now: Instant, runs: Vec<ClientRunRequest>) {
        self.listener.request_runs(now, runs);
    }

    /// Waits for the next batch of results. Cancel-safe.
    pub(super) async fn next(&mut self) -> ResultBatch {
        let mut batch = ResultBatch::default();
        for (key, report) in self.listener.next().await {
            match report {
                ProbeReport::Check(result) => {
                    batch.of_checks.extend(self.checks.get(&key).map(|id| (*id, result)))
                }
                ProbeReport::Client(run) => batch.of_client_probes.push((key, run)),
            }
        }
        batch
    }
}

/// The results that have arrived together.
#[derive(Default)]
pub(super) struct ResultBatch {
    pub(super) of_checks: Vec<(ScriptId, RunResult)>,
    pub(super) of_client_probes: Vec<(ProbeKey, ClientRun)>,
}
