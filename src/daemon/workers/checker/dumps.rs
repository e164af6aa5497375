//! Writes the checker process's data dump (`keepalived_check.data`).

use std::sync::Arc;
use std::time::Duration;

use tracing::info;
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::Balancer;
use vrrpd_proto::engine::Snapshot;
use vrrpd_sys::kernel;

use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::packed::Packed;
use crate::dump::{Dump, DumpFile, DumpSource, DumpWriter};

/// Writes dumps on a background thread. Keeps the configuration in serialized form, because dumps are rare.
pub(super) struct Dumps {
    config: Packed<WorkerConfig>,
    writer: DumpWriter,
}

impl Dumps {
    pub(super) fn new(config: Packed<WorkerConfig>) -> Self {
        Self { config, writer: DumpWriter::default() }
    }

    /// The running configuration.
    pub(super) fn config(&self) -> &Packed<WorkerConfig> {
        &self.config
    }

    /// Replaces the configuration after a reload.
    pub(super) fn set_config(&mut self, config: Packed<WorkerConfig>) {
        self.config = config;
    }

    /// Writes the data dump. Statistics and JSON dumps cover only VRRP instances, so they are ignored here.
    pub(super) fn write(&self, dump: Dump, balancer: &Balancer) {
        if dump != Dump::Data {
            return;
        }
        info!("Printing checker data for process({}) on signal", std::process::id());
        let snapshot = Snapshot {
            model: Arc::new(self.config.unpack().into_model()),
            unix_at_zero: kernel::unix_time().saturating_sub(kernel::now().since(Instant::ZERO)),
            ..Snapshot::default()
        };
        self.writer
            .write(DumpFile::CheckData, DumpSource { standing: balancer.snapshot(), ..snapshot.into() });
    }

    /// Waits at most `timeout` for the dumps that are being written.
    pub(super) fn finish(&self, timeout: Duration) {
        self.writer.finish(timeout);
    }
}
