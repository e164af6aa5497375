//! The options for reading a configuration.

use std::path::Path;

/// Whether a configuration is checked on its own, or also against this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// Check only the files: no interface, user or script needs to exist (`--check-config`).
    Offline,
    /// Also check interfaces, users and scripts on this host (`-t`, startup and reload).
    Host,
}

/// The configuration file to read and the options for validating it.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// Path of the main configuration file, which may be a glob pattern.
    pub file: &'a Path,
    /// The node name that `@ID` conditions are compared with: `-i`, or else the host name up to its first
    /// dot.
    pub config_id: &'a str,
    /// Whether `config_id` comes from `-i`. Only then does a bare `@` match, and `${_CONFIG_ID}` have a value.
    pub has_explicit_id: bool,
    /// `-e`: every include that fails is an error.
    pub strict_includes: bool,
    /// Whether the configuration is also checked against this host's interfaces, users and scripts.
    pub level: Level,
    /// `-P`: ignore virtual servers.
    pub vrrp_only: bool,
    /// `-s`: the network namespace, overriding `net_namespace`.
    pub namespace: Option<&'a str>,
}

impl<'a> Request<'a> {
    /// Creates a request for offline validation of `file` with default options.
    pub fn offline(file: &'a Path) -> Self {
        Self {
            file,
            config_id: "",
            has_explicit_id: false,
            strict_includes: false,
            level: Level::Offline,
            vrrp_only: false,
            namespace: None,
        }
    }
}
