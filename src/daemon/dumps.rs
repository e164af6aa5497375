//! Dumps of what is known before any engine runs: the configuration.

use std::sync::Arc;
use std::time::Duration;

use tracing::info;
use vrrpd_model::config::{GlobalDefs, Model};
use vrrpd_proto::engine::{Engine, Snapshot};
use vrrpd_sys::kernel;
use vrrpd_sys::log::LogHandle;

use crate::dump::configuration;

/// What all lines of `-d` together may wait for a log that is slow.
const LOG_PATIENCE: Duration = Duration::from_secs(5);

/// What the supervisor can say: it knows nothing of the moment.
pub(super) fn of_supervisor(global: &GlobalDefs) -> Snapshot {
    info!("Printing parent data for process({}) on signal", std::process::id());
    let model = Model { global: global.clone(), ..Model::default() };
    Snapshot { model: Arc::new(model), ..Snapshot::default() }
}

/// `-d`: what the file was understood to say. Nothing waits for us yet, so a slow log gets some time.
pub(super) fn log_configuration(model: &Model, log: Option<&LogHandle>) {
    let began = kernel::now();
    let snapshot = Engine::new(model.clone(), began).snapshot();
    for line in configuration(&snapshot).lines() {
        let left = LOG_PATIENCE.saturating_sub(kernel::now().since(began));
        log.iter().for_each(|log| log.wait_for_room(left));
        info!("{line}");
    }
}
