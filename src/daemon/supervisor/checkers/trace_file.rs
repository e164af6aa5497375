//! What was done to the kernel beside its table of virtual servers, in a file that outlives all processes: when they are
//! killed together, the next daemon still knows how everything was before.

use std::io;

use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::daemon::ipc::checker::Traces;
use crate::daemon::ipc::state_file::here;
use crate::daemon::process::run_files::RunFile;
use crate::daemon::supervisor::json;

/// The file as it is written, with names: its reader may be another build.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Written {
    /// Where that was; see [`here`].
    here: u64,
    traces: Traces,
}

/// The file, if there is memory that would keep it.
#[derive(Debug)]
pub(super) struct TraceFile(Option<RunFile>);

impl TraceFile {
    /// With what a dead daemon left in this run of this host, in this network namespace.
    pub(super) fn open(file: Option<RunFile>) -> (Self, Traces) {
        let read = || -> io::Result<Written> {
            let text = file.as_ref().map(RunFile::read).transpose()?.flatten();
            Ok(text.map(|text| serde_json::from_slice(&text)).transpose()?.unwrap_or_default())
        };
        let written = read().unwrap_or_else(|error| {
            warn!("nobody knows what a dead daemon has changed beside the table of virtual servers: {error}");
            Written::default()
        });
        let traces = if written.here == here() { written.traces } else { Traces::default() };
        (Self(file), traces)
    }

    /// From now on this is to be put back, or nothing.
    pub(super) fn write(&self, traces: &Traces) {
        let Some(file) = &self.0 else { return };
        if *traces == Traces::default() {
            return file.remove();
        }
        let written = Written { here: here(), traces: traces.clone() };
        let text = json::text(&written);
        if let Err(error) = text.and_then(|text| file.replace(&text)) {
            warn!("cannot write {file}: {error}");
        }
    }
}
