//! The slow simulations: ten thousand hours of random faults, a thousand LANs of sync groups, and large clusters.
//!
//! They are a separate test target so that `tests/sim` stays fast.

#![allow(clippy::unwrap_used, clippy::panic, reason = "all of this is test code: a failure ends the test")]

#[path = "../sim/harness/mod.rs"]
mod harness;

mod clusters;
mod faults;
mod groups;
