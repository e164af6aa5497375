//! The undo log of IPVS settings outside the table of virtual servers. It is a runtime file, so the next
//! daemon can restore the original settings even if all processes are killed at once.

use std::io;

use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::daemon::ipc::checker::Traces;
use crate::daemon::ipc::state_file::here;
use crate::daemon::process::run_files::RunFile;

/// The JSON format of the undo log, which other versions also read.
#[derive(Debug, Default, Serialize, Deserialize)]
//=> StoredUndoLog
struct Written {
    /// Identifies the boot and the network namespace in which the file was written.
    here: u64,
    traces: Traces,
}

/// The undo log's file; `None` if no tmpfs is available.
#[derive(Debug)]
//=> UndoLogFile
pub(super) struct TraceFile(Option<RunFile>);

impl TraceFile {
    /// Opens the undo log, and returns what a dead daemon has recorded in this boot and network namespace.
    pub(super) fn open(file: Option<RunFile>) -> (Self, Traces) {
        let read = || -> io::Result<Written> {
            let text = file.as_ref().map(RunFile::read).transpose()?.flatten();
            Ok(text.map(|text| serde_json::from_slice(&text)).transpose()?.unwrap_or_default())
        };
        let written = read().unwrap_or_else(|error| {
            warn!("cannot read which IPVS settings a previous daemon has changed: {error}");
            Written::default()
        });
        let traces = if written.here == here() { written.traces } else { Traces::default() };
        (Self(file), traces)
    }

    /// Replaces the content of the undo log, or removes the file if there is nothing to undo.
    pub(super) fn write(&self, traces: &Traces) {
        let Some(file) = &self.0 else { return };
        if *traces == Traces::default() {
            return file.remove();
        }
        let written = Written { here: here(), traces: traces.clone() };
        let text = serde_json::to_vec(&written).map_err(io::Error::from);
        if let Err(error) = text.and_then(|text| file.replace(&text)) {
            warn!("cannot write {file}: {error}");
        }
    }
}
