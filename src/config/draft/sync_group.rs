//! The parsed `vrrp_sync_group` block.

use super::located::Located;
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
