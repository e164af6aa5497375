//! The file that saves the state of `vrrp_takeover` blocks for the next VRRP process: running agents,
//! failures, removed services, and the addresses and cluster IDs of etcd.
//!
//! It is JSON beside the state file, whose fixed records cannot hold settings and exit reasons. It is
//! replaced atomically, and only when its content changes.

use std::io;

use serde::{Deserialize, Serialize};
use tracing::warn;
use vrrpd_proto::engine::SavedTakeover;
use vrrpd_proto::takeover::services::CallId;

use crate::daemon::ipc::etcd::HostAddresses;
use crate::daemon::process::procfs::ProcessId;
use crate::daemon::process::run_files::RunFile;
use crate::daemon::workers::etcd::cache::ClusterIds;

/// Version of the file format.
const FORMAT: u32 = 1;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Content {
    format: u32,
    pub(crate) takeovers: Vec<SavedTakeover>,
    /// The processes that run the resource agent calls in progress, by call ID.
    processes: Vec<(CallId, ProcessId)>,
    /// The last known addresses of etcd hosts, which let the next VRRP process renew its leases during a
    /// resolver outage.
    #[serde(default)]
    etcd_addresses: HostAddresses,
    /// The known etcd cluster IDs, so that the next VRRP process also rejects a different cluster.
    #[serde(default)]
    etcd_clusters: ClusterIds,
}

/// The file with the `vrrp_takeover` state, and its current content.
#[derive(Debug)]
pub(super) struct TakeoverFile {
    /// Path of the file with the saved `vrrp_takeover` state; `None` on a host without a tmpfs.
    path: Option<RunFile>,
    content: Content,
    is_written: bool,
    has_warned: bool,
}

impl TakeoverFile {
    /// Loads the `vrrp_takeover` state that the previous VRRP process saved. Unless `is_current` is set, the saved
    /// state is stale, and its file is deleted instead.
    pub(super) fn open(path: Option<RunFile>, is_current: bool) -> Self {
        let mut content = Content::default();
        match &path {
            Some(path) if is_current => match read(path) {
                Ok(saved) => content = saved,
                Err(error) => warn!("Ignoring {path}, so the failure counts of services start at 0: {error}"),
            },
            Some(path) => path.remove(),
            None => {}
        }
        Self { path, content: Content { format: FORMAT, ..content }, is_written: true, has_warned: false }
    }

    pub(super) fn takeover(&self, name: &str) -> Option<&SavedTakeover> {
        self.content.takeovers.iter().find(|saved| saved.name() == name)
    }

    /// Returns the process that runs the saved agent call `id`.
    pub(super) fn process(&self, id: CallId) -> Option<ProcessId> {
        self.content.processes.iter().find(|(call, _)| *call == id).map(|(_, process)| *process)
    }

    /// Records the process of an agent call for the next [`Self::save`]. Only the processes of start and stop
    /// actions are kept.
    pub(super) fn record_process(&mut self, id: CallId, process: ProcessId) {
        self.content.processes.retain(|(call, _)| *call != id);
        self.content.processes.push((id, process));
        self.is_written &= !is_saved(&self.content.takeovers, id);
    }

    /// Returns the last known addresses of etcd's host names.
    pub(super) fn etcd_addresses(&self) -> &HostAddresses {
        &self.content.etcd_addresses
    }

    pub(super) fn etcd_clusters(&self) -> &ClusterIds {
        &self.content.etcd_clusters
    }

    /// Records the addresses of etcd's host names and its cluster IDs for the next [`Self::save`].
    pub(super) fn record_etcd(&mut self, addresses: HostAddresses, clusters: ClusterIds) {
        self.content.etcd_addresses = addresses;
        self.content.etcd_clusters = clusters;
        self.is_written = false;
    }

    /// Writes the saved `vrrp_takeover` state if it has changed. After an error the next call tries again.
    pub(super) fn save(&mut self, takeovers: Vec<SavedTakeover>) {
        self.content.processes.retain(|(id, _)| is_saved(&takeovers, *id));
        if self.is_written && takeovers == self.content.takeovers {
            return;
        }
        self.content.takeovers = takeovers;
        let Some(path) = &self.path else { return };
        let written =
            serde_json::to_vec(&self.content).map_err(io::Error::from).and_then(|text| path.replace(&text));
        self.is_written = written.is_ok();
        if let Err(error) = written {
            // Without the file a successor searches for running agents. With an outdated one it would miss them.
            path.remove();
            if !self.has_warned {
                warn!(
                    "Cannot write {path}; a worker crash or an upgrade would reset the failure counts of services: {error}"
                );
            }
        }
        self.has_warned = !self.is_written;
    }
}

fn is_saved(takeovers: &[SavedTakeover], id: CallId) -> bool {
    takeovers.iter().filter_map(SavedTakeover::call).any(|call| call.id == id)
}

fn read(path: &RunFile) -> io::Result<Content> {
    path.read()?.map_or_else(|| Ok(Content::default()), |text| parse(&text))
}

pub(crate) fn parse(text: &[u8]) -> io::Result<Content> {
    let content: Content = serde_json::from_slice(text)?;
    if content.format != FORMAT {
        return Err(io::Error::other(format!("unsupported format {}", content.format)));
    }
    Ok(content)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A sample file in format 1, as the first release with this file writes it. Later releases must be able
    /// to read it.
    const FORMAT_1: &str = include_str!("../../../../tests/fixtures/stored/takeovers-1.json");

    #[test]
    fn only_a_current_and_intact_file_is_used() {
        let directory = tempfile::tempdir_in("/dev/shm").unwrap();
        let path = RunFile::beside(&directory.path().join("vrrp.pid"), "takeovers").unwrap();
        let open = |text: &str, is_current| {
            path.replace(text.as_bytes()).unwrap();
            TakeoverFile::open(Some(path.clone()), is_current)
        };
        let file = open(FORMAT_1, true);
        let call = file.takeover("web").unwrap().call().unwrap();
        assert!(file.process(call.id).is_some());
        assert!(open(&FORMAT_1[..100], true).takeover("web").is_none());
        assert!(open(&FORMAT_1.replace("\"format\": 1", "\"format\": 2"), true).takeover("web").is_none());
        assert!(open(FORMAT_1, false).takeover("web").is_none());
        assert_eq!(path.read().unwrap(), None, "a stale file is removed");
    }
}
