//! The undo log of IPVS settings outside the table of virtual servers. It is a runtime file, so the next
//! daemon can restore the original settings even if all processes are killed at once.

use std::io;

use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::daemon::ipc::checker::UndoLog;
use crate::daemon::ipc::state_file::host_id;
use crate::daemon::process::run_files::RunFile;

/// The JSON format of the undo log, which other versions also read.
#[derive(Debug, Default, Serialize, Deserialize)]
struct StoredUndoLog {
    /// Identifies the boot and the network namespace in which the file was written.
    here: u64,
    traces: UndoLog,
}

/// The undo log's file; `None` if no tmpfs is available.
#[derive(Debug)]
pub(super) struct UndoLogFile(Option<RunFile>);

impl UndoLogFile {
    /// Opens the undo log, and returns what a dead daemon has recorded in this boot and network namespace.
    pub(super) fn open(file: Option<RunFile>) -> (Self, UndoLog) {
        let read = || -> io::Result<StoredUndoLog> {
            let text = file.as_ref().map(RunFile::read).transpose()?.flatten();
            Ok(text.map(|text| serde_json::from_slice(&text)).transpose()?.unwrap_or_default())
        };
        let written = read().unwrap_or_else(|error| {
            warn!("cannot read which IPVS settings a previous daemon has changed: {error}");
            StoredUndoLog::default()
        });
        let traces = if written.here == host_id() { written.traces } else { UndoLog::default() };
        (Self(file), traces)
    }

    /// Replaces the content of the undo log, or removes the file if there is nothing to undo.
    pub(super) fn write(&self, traces: &UndoLog) {
        let Some(file) = &self.0 else { return };
        if *traces == UndoLog::default() {
            return file.remove();
        }
        let written = StoredUndoLog { here: host_id(), traces: traces.clone() };
        let text = serde_json::to_vec(&written).map_err(io::Error::from);
        if let Err(error) = text.and_then(|text| file.replace(&text)) {
            warn!("cannot write {file}: {error}");
        }
    }
}
