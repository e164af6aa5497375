//! Receives the results of probes from the checker process, and matches them with the engine's checks.

use std::io;
use std::os::fd::OwnedFd;

use rustc_hash::FxHashMap;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Engine, ScriptId};
use vrrpd_proto::track::{ProbeKey, RunResult};

use crate::daemon::ipc::probes::{ProbeResult, ResultListener, key_of};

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

    /// Requests one run of the client probes `keys`.
    pub(super) fn request_runs(&self, now: Instant, keys: Vec<ProbeKey>) {
        self.listener.request_runs(now, keys);
    }

    /// Waits for the next batch of results. Cancel-safe.
    pub(super) async fn next(&mut self) -> ResultBatch {
        let mut batch = ResultBatch::default();
        for (key, result) in self.listener.next().await {
            match self.checks.get(&key) {
                Some(id) => batch.of_checks.push((*id, result)),
                None => batch.others.push((key, result)),
            }
        }
        batch
    }
}

/// The results that have arrived together.
#[derive(Default)]
pub(super) struct ResultBatch {
    pub(super) of_checks: Vec<(ScriptId, RunResult)>,
    /// The results of client probes, and of checks that a reload has removed.
    pub(super) others: Vec<ProbeResult>,
}
