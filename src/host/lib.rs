//! Queries about the local host: interfaces, addresses, accounts, programs and name databases.
//!
//! This code does not depend on the configuration. Only [`AtomicFile`] changes the host.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod access;
mod account;
mod addresses;
mod agent;
pub mod any_path;
mod atomic_file;
mod fence_agent;
mod files;
mod host;
pub mod init_script;
mod iproute_names;
mod keepalived_unit;
mod links;
pub mod netlink;
mod offline;
mod program;
mod random;
pub mod resources;
pub mod script;
mod systemd;
mod this_host;
pub mod unit_syntax;

pub use self::access::Access;
pub use self::account::{AccountError, Identity};
pub use self::addresses::OwnAddresses;
pub use self::agent::{AgentError, AgentMetadata};
pub use self::atomic_file::{AtomicFile, sync_parent, with_suffix};
pub use self::fence_agent::FenceMetadata;
pub use self::files::{open_regular, read_regular};
pub use self::host::{Host, Secret};
pub use self::iproute_names::IprouteDirs;
pub use self::keepalived_unit::{UnitSetting, competing_unit_link, keepalived_unit_settings};
pub use self::links::Link;
pub use self::offline::Offline;
pub use self::program::{BadProgram, Program, find_program};
pub use self::random::random_u64;
pub use self::systemd::{UnitTimeouts, UnitWarning};
pub use self::this_host::ThisHost;
pub use crate::netlink::Kind;
