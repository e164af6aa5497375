//! Messages between the supervisor and the BFD process.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use vrrpd_control::BfdProblem;
use vrrpd_model::config::{BfdInstance, GlobalDefs, Model};
use vrrpd_model::units::{IfName, Instant};

use crate::dump::Dump;

/// What it runs by.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::daemon) struct Config {
    /// The sessions, in file order.
    pub(in crate::daemon) sessions: Vec<BfdInstance>,
    /// See [`Model::bfd_interfaces`].
    pub(in crate::daemon) interfaces: BTreeMap<String, IfName>,
    /// How it is run, and what its dump begins with.
    pub(in crate::daemon) global: GlobalDefs,
}

impl Config {
    /// What matters to it; nothing without sessions.
    pub(in crate::daemon) fn of(model: &Model) -> Option<Self> {
        let Model { bfd_instances: sessions, bfd_interfaces: interfaces, global, .. } = model;
        (!sessions.is_empty()).then(|| Self {
            sessions: sessions.clone(),
            interfaces: interfaces.clone(),
            global: global.clone(),
        })
    }
}

/// From the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) enum Order {
    /// Run this from now on; the first message too.
    Run(Box<Config>),
    /// Write a dump.
    Dump(Dump),
    /// Take leave of all neighbours and end.
    Stop,
}

/// From the BFD process: the current problems of all sessions.
pub(in crate::daemon) type Problems = Vec<BfdProblem>;

/// The sign of life of a process that waits for the end of the one that speaks.
pub(in crate::daemon) const WAITS: Instant = Instant::from_nanos(1);

/// What it is given beside its orders, in this order.
pub(in crate::daemon) const ENCLOSED: usize = 5;
