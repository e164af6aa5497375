//! What is asked of the reader of a configuration.

use std::path::Path;

/// How much of the host a check may look at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// Only the files: no interface, user or script needs to exist (`--check-config`).
    Offline,
    /// This host too: interfaces, users, scripts (`-t`, a start, a reload).
    Host,
}

/// What to read, and how to judge it.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// The main file; may be a shell pattern.
    pub file: &'a Path,
    /// What `@ID` conditions are compared with (`-i`, or the host's name up to its first dot).
    pub config_id: &'a str,
    /// `-e`: every include that fails is an error.
    pub strict_includes: bool,
    /// How much of the host to look at.
    pub level: Level,
    /// `-P`: virtual servers are not looked at.
    pub vrrp_only: bool,
    /// `-s`: the network namespace whatever the file names.
    pub namespace: Option<&'a str>,
}

impl<'a> Request<'a> {
    /// Nothing but the file, without a look at the host.
    pub fn offline(file: &'a Path) -> Self {
        Self {
            file,
            config_id: "",
            strict_includes: false,
            level: Level::Offline,
            vrrp_only: false,
            namespace: None,
        }
    }
}
