//! Runs the real state machines against a simulated network, clock and kernel.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod balance;
mod forecast;
mod moves;
mod plan;
mod vrrp;
