//! Everything that can happen to the hosts of a simulated LAN ([`vrrpd_simulate::lan`]), and a referee who looks on.
//!
//! After every single event each node is held to what it may do: who claims, when, and how often, not only who is
//! master in the end. Whatever happens is a function of the seed, which stands in every failure together with the last
//! steps. What takes long is in `tests/long`.

#![allow(clippy::unwrap_used, clippy::panic, reason = "all of this is test code: a failure ends the test")]

mod agent_faults;
mod announce;
mod conf;
mod configurations;
mod faults;
mod fences;
mod groups;
mod leases;
mod preemption;
mod referee;
mod rejected;
mod service_commands;
mod services;
mod stalled;
mod steering;
mod timing;
mod trace;
mod troubles;
mod turn;
#[allow(dead_code, reason = "the long simulations use the rest of it")]
mod watched;
mod without_store;
mod worker;

/// LANs of sync groups that live and die here.
const GROUP_SEEDS: u64 = 50;
