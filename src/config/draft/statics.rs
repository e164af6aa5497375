//! What the `static_*` blocks said.

use vrrpd_model::config::{Route, Rule, VirtualAddress};
use vrrpd_model::units::IfName;

use super::located::Located;

/// Entries of all `static_*` blocks, in file order.
#[derive(Debug, Default)]
pub(crate) struct StaticsDraft {
    pub(crate) addresses: Vec<VirtualAddress>,
    pub(crate) routes: Vec<Route>,
    pub(crate) rules: Vec<Rule>,
    /// Names of track groups, each with an interface that its members need.
    pub(crate) followed: Vec<(String, IfName)>,
}

impl StaticsDraft {
    /// An entry on `dev` has a `track_group`.
    pub(crate) fn follow(&mut self, group: Option<Located<String>>, dev: Option<&IfName>) {
        self.followed.extend(group.map(|group| group.value).zip(dev.cloned()));
    }
}
