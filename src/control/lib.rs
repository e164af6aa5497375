//! The interfaces through which operators and programs observe and control a running daemon: the HTTP API and its client,
//! Prometheus metrics, the status page, SNMP and D-Bus.
//!
//! The crate also has the state machine that verifies moves, which the supervisor runs. The control process makes no
//! VRRP decisions, and receives no configured passwords or keys. `privacy` restricts script output.

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod api;
mod as_json;
mod bus_path;
pub mod client;
pub mod connection_list;
mod dbus;
mod diagnosis;
mod metrics;
mod mib;
pub mod moves;
pub mod nodes;
mod privacy;
mod server;
mod service;
mod snmp;
mod state;
#[cfg(test)]
mod test_support;
pub mod text;
mod web;

pub use api::{
    ControlCommand, Outcome, RealServerAction, RealServerCommand, RefusalReason, matches_server_name,
};
pub use dbus::{BusCommand, BusRequest, connect as connect_to_bus, relay as relay_bus, serve_bus};
pub use moves::outcome_of;
pub use server::{
    COMMAND_SOCKET, answer_reload_query, answer_switchover_query, observe_vips, read_command, serve,
    serve_connection, serve_privileged, serve_remote, write_outcome,
};
pub use service::{ControlService, MAX_REPORT_AGE, Needs, Poll, Polls, StatusQuery};
pub use snmp::Agent;
pub use state::{
    AdvertDelays, DaemonStatus, Description, GlobalStatus, History, Identity, InstanceRecord,
    InstanceTransition, NodeCondition, OutageLog, PollRound, RaisedAlert, ServerHistory, ServerRecord,
    StatusBatch, TrackScriptStatus, state_number,
};

#[cfg(test)]
mod tests;
