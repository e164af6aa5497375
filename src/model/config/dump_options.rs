//! Location and format of the dump files that the daemon writes on a signal.

use serde::{Deserialize, Serialize};

/// The `global_defs` keywords for dump files. A relative path is resolved against the default directory. A
/// path that ends with `/` names a directory, in which the default file name is used.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DumpOptions {
    /// `state_dump_file`: written instead of `keepalived.data`.
    pub state: Option<String>,
    /// `stats_dump_file`: written in addition to `keepalived.stats`.
    pub stats: Option<String>,
    /// `json_dump_file`: written in addition to `keepalived.json`.
    pub json: Option<String>,
    /// `data_use_instance`: include the network namespace and the `instance` name in the names of data dumps.
    pub use_instance: bool,
    /// `json_version`: layout of the JSON dump.
    pub json_version: JsonVersion,
}

/// Top-level layout of the JSON dump file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum JsonVersion {
    /// Version 1 of the JSON dump: an array of VRRP instances.
    #[default]
    Instances,
    /// Version 2 of the JSON dump: an object that lists the VRRP instances and the tracked processes.
    Everything,
}

impl JsonVersion {
    /// Returns this format's number, as written after `json_version`.
    pub const fn number(self) -> u8 {
        match self {
            Self::Instances => 1,
            Self::Everything => 2,
        }
    }
}
