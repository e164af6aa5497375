//! What a `track_group` said, and the list of instances that a sync group has too.

use super::located::Located;

/// A list of instances, for either kind of group.
#[derive(Debug, Default)]
pub(crate) struct MembersDraft {
    pub(crate) names: Vec<Located<String>>,
}

/// A `track_group` block; its members may stand after it.
#[derive(Debug)]
pub(crate) struct TrackGroupDraft {
    pub(crate) name: String,
    pub(crate) members: MembersDraft,
}
