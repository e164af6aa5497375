//! Executes the actions of the protocol crate on Linux: sockets, netlink, child processes, health checks and logging.
//!
//! This is the only crate with unsafe code.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod checker;
pub mod doctor;
pub mod kernel;
pub mod log;
pub mod notify;
pub mod os;
pub mod process_settings;
pub mod resident_code;
pub mod script;
pub mod seccomp;
