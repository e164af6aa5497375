//! The simulation harness that `tests/simulation/vrrp` and `tests/simulation/soak` share: node configurations, fault
//! injection, and LANs that check invariants after every event.

#![allow(dead_code, reason = "each of the two test targets uses only a part of the harness")]

pub(crate) mod action_trace;
pub(crate) mod client;
pub(crate) mod conf;
mod down_timer;
pub(crate) mod drain;
pub(crate) mod faults;
pub(crate) mod groups;
pub(crate) mod handover;
mod invariants;
pub(crate) mod lan;
pub(crate) mod models;
pub(crate) mod seeds;
mod trace;
