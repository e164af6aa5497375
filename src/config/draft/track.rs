//! The parsed `track_*` blocks, and the member lists of track groups and sync groups.

use vrrpd_model::config::{TrackInterface, TrackScript, Tracked};

use super::located::Located;

/// The `track_*` blocks of an instance or a sync group.
#[derive(Debug, Default)]
pub(crate) struct TrackDrafts {
    pub(crate) interfaces: Vec<Located<TrackInterface>>,
    pub(crate) scripts: Vec<Located<TrackScript>>,
    pub(crate) files: Vec<Located<Tracked>>,
    pub(crate) processes: Vec<Located<Tracked>>,
    pub(crate) bfds: Vec<Located<Tracked>>,
}

/// The instance names in a sync group or track group.
pub(crate) type MembersDraft = Vec<Located<String>>;

/// A `track_group` block. Its members may be defined after it.
#[derive(Debug)]
pub(crate) struct TrackGroupDraft {
    pub(crate) name: String,
    pub(crate) members: MembersDraft,
}
