//! Tests of the command line, the documentation and the source tree. They need no root, peer or network.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod command_line;
mod docs;
mod tidy;
