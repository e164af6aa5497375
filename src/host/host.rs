//! The trait through which configuration validation queries the host.

use std::path::Path;
use std::time::Duration;

use vrrpd_model::units::IfName;

use crate::script::{ScriptReader, Skipped};
use crate::{
    AgentError, AgentMetadata, BadProgram, FenceMetadata, IprouteDirs, Link, OwnAddresses, UnitTimeouts,
    UnitWarning,
};

/// The host queries that configuration validation needs. They can be answered by the real host or by a stub.
pub trait Host {
    /// Looks up an interface by name. Returns `None` if it does not exist.
    fn link(&self, name: &IfName) -> Option<Link>;
    /// Whether the running daemon has seen an interface of this name, which may have been deleted since.
    fn had_link(&self, _name: &IfName) -> bool {
        false
    }
    /// Whether the user and group exist. As in keepalived, numeric IDs are not accepted.
    fn account(&self, user: &str, group: Option<&str>) -> bool;
    /// Checks that the program exists and is executable by root. [`Self::may_run`] checks the permissions of
    /// other users.
    fn program(&self, name: &str) -> Result<(), BadProgram>;
    /// Checks that the given user and group, or else the default script user, may run the program. With
    /// `secure`, a program that runs as root must also be modifiable only by root.
    fn may_run(&self, _: Option<(&str, Option<&str>)>, _name: &str, _secure: bool) -> Result<(), BadProgram> {
        Ok(())
    }
    /// Explains why keepalived would not run this program as `user`, or else as the default script user.
    fn skipped_by_keepalived(&self, _name: &str, _user: Option<&str>) -> Option<Skipped> {
        None
    }
    /// Returns the reader for the content of scripts, or `None` if this is a stub.
    fn scripts(&self) -> Option<&ScriptReader> {
        None
    }
    /// Queries a resource agent's meta-data, blocking while the agent runs. An error describes why the agent
    /// is unusable.
    fn agent_metadata(&self, _program: &Path) -> Result<AgentMetadata, AgentError> {
        Ok(AgentMetadata::default())
    }
    /// Queries a fence agent's metadata. Returns `None` if there is no real host to run the agent on.
    fn fence_metadata(&self, _program: &Path) -> Result<Option<FenceMetadata>, AgentError> {
        Ok(None)
    }
    /// Lists systemd's units and templates. Returns `None` if they cannot be determined.
    fn units(&self) -> Option<Vec<String>> {
        None
    }
    /// Returns the reasons why this systemd unit is a poor choice for a `vrrp_service`.
    fn unit_warnings(&self, _unit: &str) -> Vec<UnitWarning> {
        Vec::new()
    }
    /// Returns how long systemd lets this unit start and stop.
    fn unit_timeouts(&self, _unit: &str) -> UnitTimeouts {
        UnitTimeouts::default()
    }
    /// Lists the file names in a directory. Returns an empty list if it cannot be read.
    fn names_in(&self, _directory: &Path) -> Vec<String> {
        Vec::new()
    }
    /// Makes later interface queries refer to this network namespace. Returns whether it can be entered.
    fn enter(&self, namespace: &str) -> bool;
    /// Looks up `name` in the iproute2 database `file`.
    fn iproute_number(&self, dirs: &IprouteDirs, file: &'static str, name: &str) -> Option<u32>;
    /// Whether the host name resolves. Blocks until the resolver answers.
    fn resolves(&self, host: &str) -> bool;
    /// Looks up an IP protocol number by name.
    fn ip_protocol(&self, name: &str) -> Option<u8>;
    /// Whether `path` is an existing directory.
    fn is_directory(&self, path: &Path) -> bool;
    /// Reads a file that contains a secret.
    fn secret(&self, path: &Path) -> Secret;
    /// Checks that the file contains a PEM block of this kind, such as `CERTIFICATE`. Returns a description
    /// of the problem, if any.
    fn pem_problem(&self, _path: &Path, _kind: &str) -> Option<String> {
        None
    }
    /// Returns the time since boot, or `None` if this is a stub that does not query the operating system.
    fn uptime(&self) -> Option<Duration>;
    /// Returns the addresses on the host's interfaces, or `None` if they cannot be determined.
    fn own_addresses(&self) -> Option<&OwnAddresses> {
        None
    }
    /// Whether queries go to a real host rather than a stub.
    fn is_real(&self) -> bool {
        true
    }
}

/// The content and permissions of a file that contains a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    /// The content without trailing line breaks. `None` if the file cannot be read.
    pub bytes: Option<Vec<u8>>,
    /// Users other than the owner have access to the file.
    pub exposed: bool,
}
