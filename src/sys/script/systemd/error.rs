//! Errors of the built-in systemd agent, whose messages become OCF exit reasons.

use std::io;
use std::path::PathBuf;

/// Why an action of the built-in systemd agent failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("usage: {0} start|stop|monitor|release UNIT")]
    Usage(&'static str),
    #[error("cannot run systemctl: {0}")]
    Spawn(#[from] io::Error),
    #[error("systemctl {command} failed: {message}")]
    Systemctl { command: &'static str, message: String },
    #[error("cannot update {}: {source}", path.display())]
    DropIn { path: PathBuf, source: io::Error },
    #[error("unit is not installed or is masked ({0})")]
    NotInstalled(String),
    #[error("unit is not running ({0})")]
    NotRunning(String),
    #[error("unit has failed and waits for its automatic restart ({0})")]
    Restarting(String),
    #[error("unit did not start ({state}): {message}")]
    NotStarted { state: String, message: String },
    #[error("unit did not stop: {0}")]
    NotStopped(String),
}
