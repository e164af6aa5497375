//! Receives the results of probes from the checker process, and matches them with the engine's checks.

use std::io;
use std::os::fd::OwnedFd;

use rustc_hash::FxHashMap;
use vrrpd_proto::engine::{Engine, Event, ScriptId};
use vrrpd_proto::track::ProbeKey;

use crate::daemon::ipc::probes::{ResultListener, key_of};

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

    /// Waits for the next batch of results. Cancel-safe.
    pub(super) async fn next(&mut self) -> Event<'static> {
        let results = self.listener.next().await.into_iter();
        Event::Probed(results.filter_map(|(key, result)| Some((*self.checks.get(&key)?, result))).collect())
    }
}
