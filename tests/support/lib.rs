//! Shared infrastructure of vrrpd's tests, benchmarks and examples.
//!
//! This crate does not depend on vrrpd, so it is not rebuilt when the daemon changes.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

pub mod command;
pub mod guest;
pub mod idle_connections;
pub mod keepalived;
pub mod lan;
pub mod namespace;
pub mod sandbox;
pub mod service;
