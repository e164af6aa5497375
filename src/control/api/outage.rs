//! The recent outages in the reply to `vrrpd why`.

use serde::{Deserialize, Serialize};

use super::common::Timestamp;
use super::states::{OutageEvidence, OutageKind};

/// A time in which the clients of an instance got no answer, as far as the nodes can know. It has ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PastOutage {
    /// The name of the instance.
    pub name: String,
    /// A hiccup is an outage after which the master has recovered within 3 s.
    pub kind: OutageKind,
    /// When the outage began.
    pub since: Timestamp,
    /// The duration.
    pub seconds: f64,
    /// Whether the observer was stopped before the outage ended.
    pub at_least: bool,
    /// How the duration is known.
    pub known_from: Vec<OutageEvidence>,
    /// The cause, after the name of the node that has observed it.
    pub cause: String,
    /// The number of TCP connections that this node has reset.
    pub connections_reset: u64,
}
