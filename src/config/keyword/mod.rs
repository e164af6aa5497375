//! The keyword tables, with one file per configuration block. They parse statements into unvalidated settings
//! (`draft`) and check each value on its own.
//!
//! A table is the only list of its block's keywords: the parser, the manual and "did you mean" all use it.

mod address;
mod auth_hmac;
mod bfd_instance;
mod check_command;
mod cut_value;
mod encap;
mod fence;
mod garp_group;
mod global_defs;
mod iproute;
mod line;
mod number;
mod probe;
mod quoting;
mod root;
mod route;
mod route_metric;
mod rule;
mod script;
mod script_kind;
mod shell_syntax;
mod sync_group;
mod table;
mod takeover;
mod track;
mod track_file;
mod track_group;
mod track_process;
mod unicast_peer;
mod virtual_server;
mod vmac;
mod vrrp_instance;
mod vrrp_script;
mod vrrp_service;

use std::collections::HashMap;
use std::sync::LazyLock;

pub(super) use self::root::{apply, block_of_keyword, shapes};
pub(super) use self::script::command;
pub use self::script_kind::ScriptKind;
use self::table::Declaration;
pub use self::table::{Listed, Status};
pub(super) use self::track_file::DEFAULT_FILE_WEIGHT;

/// Lists all keywords of all blocks, for documentation and tests.
pub fn keywords() -> Vec<Listed> {
    declarations().iter().map(Declaration::listed).cloned().collect()
}

// This is not in `script_kind.rs`, because the keyword tables import that file.
impl ScriptKind {
    /// Returns the kind of script that `keyword` takes in any block, or `None` if it takes no command.
    pub fn of(keyword: &str) -> Option<Self> {
        static KINDS: LazyLock<HashMap<&str, ScriptKind>> = LazyLock::new(|| {
            declarations().iter().filter_map(|row| Some((row.listed().name, row.script()?))).collect()
        });
        KINDS.get(keyword).copied()
    }
}

fn declarations() -> Vec<Declaration> {
    [
        root::ROOT.declarations(),
        global_defs::GLOBAL_DEFS.declarations(),
        vrrp_script::VRRP_SCRIPT.declarations(),
        vrrp_instance::VRRP_INSTANCE.declarations(),
        vrrp_instance::AUTHENTICATION.declarations(),
        auth_hmac::AUTH_HMAC.declarations(),
        sync_group::VRRP_SYNC_GROUP.declarations(),
        track_group::TRACK_GROUP.declarations(),
        track_file::TRACK_FILE.declarations(),
        track_process::VRRP_TRACK_PROCESS.declarations(),
        garp_group::GARP_GROUP.declarations(),
        bfd_instance::BFD_INSTANCE.declarations(),
        vrrp_service::VRRP_SERVICE.declarations(),
        takeover::VRRP_TAKEOVER.declarations(),
        takeover::LEASE.declarations(),
        fence::FENCE.declarations(),
        virtual_server::declarations(),
    ]
    .concat()
}
