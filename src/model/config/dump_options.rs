//! What is written about the daemon when a signal asks for it: where, and in which form.

use serde::{Deserialize, Serialize};

/// The keywords of `global_defs` that concern dumps. A path that does not begin with `/` is below the default folder; one
/// that ends with `/` is a folder for the default name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DumpOptions {
    /// `state_dump_file`: in place of `keepalived.data`.
    pub state: Option<String>,
    /// `stats_dump_file`: beside `keepalived.stats`.
    pub stats: Option<String>,
    /// `json_dump_file`: beside `keepalived.json`.
    pub json: Option<String>,
    /// `data_use_instance`: names of data dumps hold those of the network namespace and of the instance.
    pub use_instance: bool,
    /// `json_version`.
    pub json_version: JsonVersion,
}

/// What the root of the JSON file is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum JsonVersion {
    /// 1: an array of instances.
    #[default]
    Instances,
    /// 2: an object that has the tracked processes too.
    Everything,
}

impl JsonVersion {
    /// The number of `json_version`.
    pub const fn number(self) -> u8 {
        match self {
            Self::Instances => 1,
            Self::Everything => 2,
        }
    }
}
