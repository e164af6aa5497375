//! Messages between the supervisor and the BFD process.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{BfdInstance, GlobalDefs, Model};
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::bfd::SessionStatus;

use crate::daemon::process::confinement::Confinement;
use crate::dump::Dump;

/// The configuration of the BFD process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Config {
    /// The BFD sessions, in configuration order.
    pub(crate) sessions: Vec<BfdInstance>,
    /// The interface or VRF of each BFD session with `neighbor_ip ADDRESS%INTERFACE`, by session name.
    pub(crate) interfaces: BTreeMap<String, IfName>,
    /// The global settings, for scheduling options and the dump.
    pub(crate) global: GlobalDefs,
    /// Only a new process applies this.
    pub(crate) confinement: Confinement,
}

impl Config {
    /// Extracts the BFD configuration from `model`. Returns `None` if it has no sessions.
    pub(crate) fn of(model: &Model, confinement: Confinement) -> Option<Self> {
        let Model { bfd_instances: sessions, bfd_interfaces: interfaces, global, .. } = model;
        (!sessions.is_empty()).then(|| Self {
            sessions: sessions.clone(),
            interfaces: interfaces.clone(),
            global: global.clone(),
            confinement,
        })
    }
}

/// A message from the supervisor to the BFD process.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ToBfd {
    /// Tells the BFD process to apply this configuration. It is also the first message to a new process.
    Run(Box<Config>),
    /// Requests a dump. The response is [`FromBfd::Dump`].
    Dump(Dump),
    /// Tells the BFD process to send Down to all neighbours and exit.
    Stop,
    /// Like [`Self::Stop`], for the shutdown of the daemon. The sessions are not published as down, which would change
    /// the state of instances and real servers, and run their notify scripts.
    Shutdown,
}

/// A message from the BFD process to the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum FromBfd {
    /// The current status of all sessions.
    Sessions(Vec<SessionStatus>),
    /// The text for the dump file, after [`ToBfd::Dump`] or a signal to the BFD process itself.
    Dump(String),
}

/// The special heartbeat timestamp with which a standby BFD process signals that it is ready to take over.
pub(crate) const STANDBY_HEARTBEAT: Instant = Instant::from_nanos(1);
