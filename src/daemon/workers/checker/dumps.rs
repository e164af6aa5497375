//! What somebody wants to have written of virtual servers.

use std::sync::Arc;
use std::time::Duration;

use tracing::info;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::Balancer;
use vrrpd_proto::engine::Snapshot;
use vrrpd_sys::kernel;

use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::packed::Packed;
use crate::dump::{Dump, DumpFile, DumpWriter, Subject};

/// Writes them on a thread of its own. The configuration is kept as it came, since few ask.
pub(super) struct Dumps {
    config: Packed<WorkerConfig>,
    writer: DumpWriter,
}

impl Dumps {
    pub(super) fn new(config: Packed<WorkerConfig>) -> Self {
        Self { config, writer: DumpWriter::default() }
    }

    /// By which it is balanced.
    pub(super) fn config(&self) -> &Packed<WorkerConfig> {
        &self.config
    }

    /// From now on it is balanced by this.
    pub(super) fn set_config(&mut self, config: Packed<WorkerConfig>) {
        self.config = config;
    }

    /// Counters and JSON are about instances alone.
    pub(super) fn write(&self, dump: Dump, balancer: &Balancer) {
        if dump != Dump::Data {
            return;
        }
        info!("Printing checker data for process({}) on signal", std::process::id());
        let snapshot = Snapshot {
            model: Arc::new(self.config.unpack().whole().model),
            unix_at_zero: kernel::unix_time().saturating_sub(kernel::now().since(Instant::ZERO)),
            ..Snapshot::default()
        };
        self.writer.write(DumpFile::CheckData, Subject { standing: balancer.standing(), ..snapshot.into() });
    }

    /// Waits for those that are under way.
    pub(super) fn finish(&self, patience: Duration) {
        self.writer.finish(patience);
    }
}
