//! The interfaces through which operators and programs observe and control a running daemon: the HTTP API and its client,
//! Prometheus metrics, the status page, SNMP and D-Bus.
//!
//! This crate makes no VRRP decisions, and the state that it serves contains no secrets.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod api;
pub mod client;
mod dbus;
mod metrics;
mod server;
#[cfg(test)]
mod service_tests;
mod snmp;
mod state;
pub mod text;
mod web;

pub use api::{BfdProblem, Order, Outcome, Refused, ServerDuty, ServerWish};
pub use dbus::{BusAsks, BusOrder, connect as connect_to_bus, relay as relay_bus, serve_bus};
pub use server::{
    STEERING, Service, Sought, hear_order, outcome_of, serve, serve_privileged, serve_remote, tell_outcome,
};
pub use snmp::Agent;
#[cfg(any(test, fuzzing))]
pub use snmp::invariants as agentx_invariants;
pub use state::{
    AdvertDelays, Changed, CheckStatus, Daemon, Description, History, Identity, Overall, Slice, is_called,
};
