//! Tests of the command line, library, documentation and source tree. They need no root, peer or network.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod check_config;
mod command_line;
mod docs;
mod failover_group;
mod import_cycles;
mod tidy;
