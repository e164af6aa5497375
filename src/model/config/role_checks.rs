//! `selects_role`: the checks that decide which node has a role.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::VrrpInstance;

/// The blocks with `selects_role`, whose failure is normal on a node that has another role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleChecks {
    /// Names of `vrrp_script` blocks.
    pub scripts: BTreeSet<String>,
    /// Names of `track_file` blocks.
    pub files: BTreeSet<String>,
}

impl RoleChecks {
    /// Returns the name of one of these blocks that `instance` tracks, itself or through its sync group.
    pub fn tracked_by<'i>(&self, instance: &'i VrrpInstance) -> Option<&'i str> {
        let script = instance
            .track_scripts
            .iter()
            .map(|script| &script.name)
            .find(|name| self.scripts.contains(*name));
        let file = instance.track_files.iter().map(|file| &file.name).find(|name| self.files.contains(*name));
        script.or(file).map(String::as_str)
    }
}
