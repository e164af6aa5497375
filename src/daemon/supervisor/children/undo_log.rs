//! The undo log of IPVS settings outside the table of virtual servers. It is a runtime file, so the next
//! daemon can restore the original settings even if all processes are killed at once.

use std::io;

use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::daemon::ipc::checker::UndoLog;
use crate::daemon::ipc::host_id::host_id;
use crate::daemon::process::run_files::RunFile;

/// The JSON format of the undo log, which other versions also read.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StoredUndoLog {
    /// Identifies the boot and the network namespace of the daemon that wrote this undo log.
    #[serde(rename = "here")]
    host_id: u64,
    #[serde(rename = "traces")]
    log: UndoLog,
}

/// The file that records the original IPVS settings; `None` if no tmpfs is available.
#[derive(Debug)]
pub(super) struct UndoLogFile(Option<RunFile>);

impl UndoLogFile {
    /// Opens the undo log of IPVS settings, and returns what a dead daemon has recorded in this boot and
    /// network namespace.
    pub(super) fn open(file: Option<RunFile>) -> (Self, UndoLog) {
        let log = file.as_ref().map(read).transpose();
        let log = log.inspect_err(|error| {
            warn!("cannot read which IPVS settings a previous daemon has changed: {error}")
        });
        (Self(file), log.ok().flatten().unwrap_or_default())
    }

    /// Replaces the content of the undo log, or removes the file if there is nothing to undo.
    pub(super) fn write(&self, log: &UndoLog) {
        let Some(file) = &self.0 else { return };
        if *log == UndoLog::default() {
            return file.remove();
        }
        let bytes = serde_json::to_vec(&StoredUndoLog { host_id: host_id(), log: log.clone() });
        if let Err(error) = bytes.map_err(io::Error::from).and_then(|bytes| file.replace(&bytes)) {
            warn!("cannot write {file}: {error}");
        }
    }
}

fn read(file: &RunFile) -> io::Result<UndoLog> {
    let Some(bytes) = file.read()? else { return Ok(UndoLog::default()) };
    let stored: StoredUndoLog = serde_json::from_slice(&bytes)?;
    Ok(if stored.host_id == host_id() { stored.log } else { UndoLog::default() })
}
