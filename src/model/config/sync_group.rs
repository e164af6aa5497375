//! `vrrp_sync_group`: instances that change state together.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{NotifyScripts, TrackInterface, TrackScript, Tracked};

/// A `vrrp_sync_group` block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncGroup {
    /// Name of the sync group, unique among all sync groups.
    pub name: String,
    /// `group`: the names of the member instances in [`super::Model::instances`]. There is at least one, and
    /// no instance is in two sync groups.
    pub members: Vec<String>,
    /// `track_interface`: interfaces tracked for all members. Weights are cleared if a member's priority is
    /// 255.
    pub track_interfaces: Vec<TrackInterface>,
    /// `track_script`: scripts tracked for all members. Weights are cleared if a member's priority is 255.
    pub track_scripts: Vec<TrackScript>,
    /// `track_file`: files tracked for all members of the sync group.
    pub track_files: Vec<Tracked>,
    /// `track_process`: processes tracked for all members of the sync group.
    pub track_processes: Vec<Tracked>,
    /// `track_bfd`: BFD sessions tracked for all members of the sync group.
    #[serde(default)]
    pub track_bfds: Vec<Tracked>,
    /// `sync_group_tracking_weight`: keep the weights of objects that individual members track.
    pub tracking_weight: bool,
    /// The `notify*` keywords of the group.
    pub notify: Arc<NotifyScripts>,
}
