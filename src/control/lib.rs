//! What people and programs ask of a running daemon, and how it is answered.
//!
//! In: what a configuration describes, the state of instances, their changes; requests and orders. Out: answers as JSON and
//! for Prometheus, and the same as text for a terminal.
//! Never here: what an instance does, secrets of the configuration, privileges.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod bfd;
mod board;
mod client;
mod dbus;
mod description;
mod give;
mod history;
mod http;
mod identity;
mod metrics;
mod order;
mod order_words;
mod outcome_text;
mod page;
mod pages;
mod pool_text;
mod pool_view;
mod pools;
mod server;
mod server_order;
mod service_outcome;
#[cfg(test)]
mod service_tests;
mod service_text;
mod service_view;
mod snmp;
mod sought;
mod span;
mod standing;
mod steer;
mod text;
mod textfile;
mod told;
mod verb;
mod view;
mod visitors;

pub use bfd::BfdProblem;
pub use board::Changed;
pub use dbus::{BusAsks, BusOrder, connect as connect_to_bus, relay as relay_bus, serve_bus};
pub use description::Description;
pub use history::History;
pub use identity::Identity;
pub use order::Order;
pub use outcome_text::outcome_of;
pub use pools::is_called;
pub use server::{Service, serve, serve_privileged, serve_remote};
pub use server_order::{ServerDuty, ServerWish};
pub use snmp::Agent;
#[cfg(any(test, fuzzing))]
pub use snmp::invariants as agentx_invariants;
pub use sought::Sought;
pub use steer::{Outcome, Refused, hear_order, tell_outcome};
pub use told::{AdvertDelays, CheckStatus, Daemon, Overall, Slice};
pub use verb::{STEERING, Verb, is_verb, parse, run, verb_like};
