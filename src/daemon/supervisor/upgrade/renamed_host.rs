//! Keeps an upgrade from applying a new host name unnoticed.
//!
//! Without `-i`, the host name is the configuration ID, which selects the `@ID` lines. The running daemon keeps the ID
//! of its start, also for the preview of an upgrade, but the new binary uses the current host name.

use vrrpd_config::{FileSource, Level, Request, config_ids, read};
use vrrpd_model::units::Instant;

use super::handover::UpgradeHandover;
use crate::cli::Options;
use crate::daemon::ipc::config_errors::ConfigErrors;

/// The new host name would change the configuration.
#[derive(Debug, thiserror::Error)]
#[error(
    "the host name has changed from {old:?} to {new:?} since the daemon started, and the configuration differs for the \
     new name. Restore the host name and run `vrrpd upgrade` again, or adapt the configuration to the new name and \
     restart vrrpd"
)]
pub(super) struct RenamedHost {
    old: String,
    new: String,
}

/// Checks that the host name is unchanged, has no effect, or is one that the operator has adapted the configuration to.
pub(super) fn check(options: &Options, handover: &UpgradeHandover) -> Result<(), RenamedHost> {
    let new = options.config.request(&options.file, Level::Offline);
    let old_id = handover.config_id.as_str();
    if old_id == new.config_id {
        return Ok(());
    }

    let old = Request { config_id: old_id, ..new };
    let old_reading = read(&old);
    if old_reading.model == read(&new).model {
        return Ok(());
    }

    // The ID can select other included files, so only a reading with the old ID shows whether there was an edit.
    let errors = ConfigErrors::of(&old_reading, Instant::ZERO);
    let is_edited = handover.error_baseline.as_ref().is_some_and(|running| errors.is_edited_since(running));
    if is_edited && !has_lines_only_for(old_id, &new) {
        return Ok(());
    }
    Err(RenamedHost { old: old_id.to_owned(), new: new.config_id.to_owned() })
}

/// Whether the `@ID` conditions still name `old_id`, and not the ID of the request `new`.
fn has_lines_only_for(old_id: &str, new: &Request<'_>) -> bool {
    let ids = config_ids(new, &FileSource::default()).unwrap_or_default();
    let is_named = |wanted: &str| ids.iter().any(|id| id == wanted);
    is_named(old_id) && !is_named(new.config_id)
}
