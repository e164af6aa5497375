//! Configuration dumps that the supervisor writes itself.

use std::sync::Arc;
use std::time::Duration;

use tracing::info;
use vrrpd_model::config::{GlobalDefs, Model};
use vrrpd_proto::engine::{Engine, Snapshot};
use vrrpd_sys::kernel;
use vrrpd_sys::log::LogHandle;

use crate::dump::configuration;

/// Total time that the configuration dump of `-d` may wait for a slow log destination.
const LOG_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the content of the supervisor's data dump: the global settings, without runtime state.
pub(super) fn supervisor_snapshot(global: &GlobalDefs) -> Snapshot {
    info!("Printing parent data for process({}) on signal", std::process::id());
    let model = Model { global: global.clone(), ..Model::default() };
    Snapshot { model: Arc::new(model), ..Snapshot::default() }
}

/// Implements `-d`: logs the parsed configuration. No VRRP instance runs yet, so waiting for a slow log
/// destination delays no advert.
pub(super) fn log_configuration(model: &Model, log: Option<&LogHandle>) {
    let began = kernel::now();
    let snapshot = Engine::new(model.clone(), began).view().snapshot();
    for line in configuration(&snapshot).lines() {
        let left = LOG_TIMEOUT.saturating_sub(kernel::now().since(began));
        if let Some(log) = log {
            log.wait_for_room(left);
        }
        info!("{line}");
    }
}
