//! `global_defs`: when the configuration is read again beside SIGHUP, and who can follow that.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// How the configuration is read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReloadOptions {
    /// `reload_check_config`: a file of which `-t` reports anything is not taken over. The reports go here; without a
    /// name they go to `/dev/null`.
    pub report: Option<PathBuf>,
    /// `reload_time_file`: holds the time of the next reload.
    pub time_file: Option<PathBuf>,
    /// `reload_repeat`: a time without a date counts every day.
    pub repeat: bool,
    /// `reload_file`: is there during a reload; an empty path stands for the one beside the pid file.
    pub marker: Option<PathBuf>,
    /// `config_save_dir`: gets a copy of every configuration that is read.
    pub copies: Option<PathBuf>,
}
