//! Questions to the host we run on: its interfaces and addresses, accounts, programs, and the names it gives numbers.
//!
//! In: names, as files and people write them. Out: whether there is such a thing and what it is like, and whom a program
//! may run as.
//! Never here: what a configuration says, changes of the host, waiting for them.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod account;
mod addresses;
mod agent;
pub mod any_path;
mod fence_agent;
pub mod init_script;
mod iproute_names;
mod links;
pub mod netlink;
mod offline;
mod program;
pub mod resources;
mod systemd;
mod this_host;

use std::path::Path;
use std::time::Duration;

use vrrpd_model::units::IfName;

pub use self::account::{AccountError, Identity};
pub use self::addresses::OwnAddresses;
pub use self::agent::Advice;
pub use self::fence_agent::FenceAdvice;
pub use self::iproute_names::IprouteFolders;
pub use self::links::Link;
pub use self::offline::Offline;
pub use self::program::BadProgram;
pub use self::program::{Program, find_program};
pub use self::systemd::UnitWarning;
pub use self::this_host::ThisHost;
pub use crate::netlink::Kind;

/// What somebody who only reads may ask of a host, be there one or not.
pub trait Host {
    /// `None` when there is no such interface.
    fn link(&self, name: &IfName) -> Option<Link>;
    /// Whether the running daemon has seen an interface of this name, which may have been deleted since.
    fn had_link(&self, _name: &IfName) -> bool {
        false
    }
    /// Whether the account exists, by name; numbers are no names to keepalived either.
    fn account(&self, user: &str, group: Option<&str>) -> bool;
    /// Whether there is a program that somebody could run. Who may change it (`secure`) depends on who runs it: see
    /// [`Self::may_run`].
    fn program(&self, name: &str, secure: bool) -> Result<(), BadProgram>;
    /// Whether this user and group, else whoever runs scripts without a user, may run the program; with `secure` also
    /// whether only root can change what root runs.
    fn may_run(&self, _: Option<(&str, Option<&str>)>, _name: &str, _secure: bool) -> Result<(), BadProgram> {
        Ok(())
    }
    /// Why keepalived leaves out a check that runs this program as this user, else as ourselves, and what to write instead;
    /// `None` when it runs it.
    fn left_out(&self, _name: &str, _user: Option<&str>) -> Option<String> {
        None
    }
    /// What a resource agent says of itself, else what is wrong with it; may take as long as that runs.
    fn advice(&self, _program: &Path) -> Result<Advice, &'static str> {
        Ok(Advice::default())
    }
    /// The same of an agent that switches machines off; `None` where nobody can be asked.
    fn fence_advice(&self, _program: &Path) -> Result<Option<FenceAdvice>, &'static str> {
        Ok(None)
    }
    /// The units and templates that systemd has; `None` when that cannot be known.
    fn units(&self) -> Option<Vec<String>> {
        None
    }
    /// Why this systemd unit is a poor choice for a service, if it is one.
    fn unit_warnings(&self, _unit: &str) -> Vec<UnitWarning> {
        Vec::new()
    }
    /// The names in a folder; none when it cannot be read.
    fn names_in(&self, _folder: &Path) -> Vec<String> {
        Vec::new()
    }
    /// Looks at the interfaces of this network namespace from now on; whether it can be entered.
    fn enter(&self, namespace: &str) -> bool;
    /// The number that a file of iproute2, in these folders, gives this name.
    fn number_of(&self, folders: &IprouteFolders, file: &'static str, name: &str) -> Option<u32>;
    /// Whether a name service knows this host; may take as long as that waits.
    fn resolves(&self, host: &str) -> bool;
    /// The number of an IP protocol of this name.
    fn ip_protocol(&self, name: &str) -> Option<u8>;
    /// Whether this folder exists.
    fn folder(&self, path: &Path) -> bool;
    /// What a file with a secret is like.
    fn secret(&self, path: &Path) -> Secret;
    /// What is wrong with a file that should be in PEM, with a block of this kind, such as `CERTIFICATE`.
    fn no_pem(&self, _path: &Path, _kind: &str) -> Option<String> {
        None
    }
    /// Time since the host booted; `None` when it does not concern the check.
    fn uptime(&self) -> Option<Duration>;
    /// The addresses of its interfaces; `None` when they cannot be known.
    fn own_addresses(&self) -> Option<&OwnAddresses> {
        None
    }
    /// Whether answers are about a host at all.
    fn is_real(&self) -> bool {
        true
    }
}

/// A file with a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    /// What it holds without the line's end; `None` when it cannot be read.
    pub bytes: Option<Vec<u8>>,
    /// Others than its owner may read it.
    pub exposed: bool,
}
