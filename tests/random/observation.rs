//! The records that a cluster's process returns as JSON. They are plain data, so their fields are public.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::topology::{Node, Server};

/// The result of running a plan on one cluster.
#[derive(Serialize, Deserialize)]
pub(crate) struct Recording {
    /// One observation for each event, or the error that ended the run.
    pub(crate) observations: Result<Vec<Observation>, String>,
    pub(crate) logs: BTreeMap<Node, String>,
}

/// The traffic during one event, and the state of the cluster after it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Observation {
    /// The number of the event.
    pub(crate) event: usize,
    /// The longest time between two samples of the client.
    pub(crate) resolution: Duration,
    /// The time that the actions took, which includes starting and stopping daemons.
    pub(crate) action_time: Duration,
    /// Whether a failure remains unrepaired.
    pub(crate) has_failures: bool,
    /// The traffic to each VIP, and the new connections to the virtual server.
    pub(crate) traffic: BTreeMap<String, Traffic>,
    /// The VIPs and virtual routes in the configuration.
    pub(crate) configured: BTreeSet<String>,
    /// The nodes that have each VIP and virtual route.
    pub(crate) holders: BTreeMap<String, BTreeSet<Node>>,
    pub(crate) running: BTreeSet<Node>,
    /// The states that each notify script and FIFO received.
    pub(crate) notifications: BTreeMap<String, Vec<String>>,
    /// The real servers that receive new connections, if all new connections succeed.
    pub(crate) servers_in_use: Option<BTreeSet<Server>>,
    /// For each connection that was established before the event, whether it still works.
    pub(crate) survived: BTreeMap<Server, bool>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Traffic {
    pub(crate) is_reachable: bool,
    pub(crate) outage: Duration,
    /// The outage of a service that the notify script starts for MASTER and stops for every other state.
    pub(crate) service_outage: Duration,
    /// How often the traffic moved to another node.
    pub(crate) moves: usize,
    /// Each change of the replying node, with the time as in the logs. It helps to find a cause, and is not judged.
    pub(crate) timeline: Vec<String>,
}
