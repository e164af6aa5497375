//! The events that the load balancer processes.

use std::net::IpAddr;

use vrrpd_model::config::{Model, VirtualServer};

use super::{Change, CheckId, Outcome, RealServerOverride, TableEntry};
use crate::bfd::SessionUpdate;

/// An input to the balancer, passed together with the time at which it occurred.
#[derive(Debug)]
pub enum Event {
    /// The time returned by [`super::Balancer::deadline`] has been reached.
    Due,
    /// A health check probe has completed.
    Checked(CheckId, Outcome),
    /// The kernel rejected this IPVS change, with the error message.
    Rejected(Change, String),
    /// The kernel's current IPVS table, which other programs may have changed.
    Table(Vec<TableEntry>),
    /// The kernel's IPVS table, read after a reload. Every configured entry that differs is corrected.
    Reconcile(Vec<TableEntry>),
    /// Whether an address is now configured on any interface of this host, for `ha_suspend`.
    AddressHeld(IpAddr, bool),
    /// The value of a tracked file; 0 if the file does not exist.
    File {
        /// The `file` setting of the `track_file` block.
        path: String,
        value: i32,
    },
    /// The current state of a BFD session, for the `BFD_CHECK`s that track it.
    Bfd(SessionUpdate),
    /// The operator's drain and weight overrides of real servers. They replace all previous overrides.
    Overrides(Vec<RealServerOverride>),
    /// Reload the load balancer with this configuration.
    Reload(Box<Model>),
    /// A reload that changes only the listed virtual servers, each of which keeps its index and IPVS service.
    /// The [`Model`] provides the global settings and groups.
    ReloadSome(Box<Model>, Vec<(usize, VirtualServer)>),
    /// Remove the virtual servers and shut down.
    Stop,
}
