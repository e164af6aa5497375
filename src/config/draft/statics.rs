//! The parsed `static_*` blocks.

use vrrpd_model::config::{Route, Rule, VirtualAddress};
use vrrpd_model::units::IfName;

use super::located::Located;

/// Entries of all `static_*` blocks, in file order.
#[derive(Debug, Default)]
pub(crate) struct StaticsDraft {
    pub(crate) addresses: Vec<VirtualAddress>,
    pub(crate) routes: Vec<Route>,
    pub(crate) rules: Vec<Rule>,
    /// Pairs of a track group name and an interface that the group's members must track.
    pub(crate) tracked_interfaces: Vec<(String, IfName)>,
}

impl StaticsDraft {
    /// Records that a static entry on `dev` belongs to a `track_group`.
    pub(crate) fn add_to_track_group(&mut self, group: Option<Located<String>>, dev: Option<&IfName>) {
        self.tracked_interfaces.extend(group.map(|group| group.value).zip(dev.cloned()));
    }
}
