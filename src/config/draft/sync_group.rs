//! The parsed `vrrp_sync_group` block.

use std::mem::take;
use std::sync::Arc;

use vrrpd_model::config::{NotifyScripts, SyncGroup};

use super::located::{Located, values};
use super::notification::NotifyDraft;
use super::track::{MembersDraft, TrackDrafts};

#[derive(Debug, Default)]
pub(crate) struct SyncGroupDraft {
    pub(crate) name: Located<String>,
    pub(crate) members: MembersDraft,
    pub(crate) tracks: TrackDrafts,
    pub(crate) notify: NotifyDraft,
    /// `sync_group_tracking_weight`: members may track objects with weights.
    pub(crate) tracking_weight: bool,
}

impl SyncGroupDraft {
    pub(crate) fn new(name: Located<String>) -> Self {
        Self { name, ..Self::default() }
    }

    /// Moves the parsed settings of a `vrrp_sync_group` block into a [`SyncGroup`]. `notify` is passed in because it
    /// also depends on `global_defs`.
    pub(crate) fn take_group(&mut self, notify: Arc<NotifyScripts>) -> SyncGroup {
        SyncGroup {
            name: take(&mut self.name.value),
            members: values(take(&mut self.members.names)),
            track_interfaces: values(take(&mut self.tracks.interfaces)),
            track_scripts: values(take(&mut self.tracks.scripts)),
            track_files: values(take(&mut self.tracks.files)),
            track_processes: values(take(&mut self.tracks.processes)),
            track_bfds: values(take(&mut self.tracks.bfds)),
            tracking_weight: self.tracking_weight,
            notify,
        }
    }
}
