//! The slow simulations: ten thousand hours of random faults, sync groups, `fast_handover` and drains.
//!
//! They are a separate test target so that `tests/simulation/vrrp` stays fast.

#![allow(clippy::unwrap_used, clippy::panic, reason = "all of this is test code: a failure ends the test")]

#[path = "../vrrp/harness/mod.rs"]
mod harness;

mod drain;
mod fast_handover;
mod faults;
mod groups;
