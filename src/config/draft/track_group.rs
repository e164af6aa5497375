//! The parsed `track_group` block, and the member list that it shares with sync groups.

use super::located::Located;

/// The instance names in a sync group or track group.
#[derive(Debug, Default)]
pub(crate) struct MembersDraft {
    pub(crate) names: Vec<Located<String>>,
}

/// A `track_group` block. Its members may be defined after it.
#[derive(Debug)]
pub(crate) struct TrackGroupDraft {
    pub(crate) name: String,
    pub(crate) members: MembersDraft,
}
