//! The `global_defs` keywords for scheduling, validating and recording reloads.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Options for reloading the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReloadOptions {
    /// `reload_check_config`: reject a reload if `-t` would report any problem. Problems are written to this
    /// file, which defaults to `/dev/null`.
    pub report: Option<PathBuf>,
    /// `reload_time_file`: holds the time of the next reload.
    pub time_file: Option<PathBuf>,
    /// `reload_repeat`: a time without a date in `reload_time_file` triggers a reload every day.
    pub repeat: bool,
    /// `reload_file`: a file that exists while a reload is in progress. An empty path means the default, next
    /// to the pid file.
    pub marker: Option<PathBuf>,
    /// `config_save_dir`: directory that receives a copy of every configuration that is read.
    pub copies: Option<PathBuf>,
}
