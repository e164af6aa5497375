//! The kernel's IPVS traffic counters for virtual and real servers.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::{DestinationId, ServiceId};

/// The counters of one IPVS service or destination since it was added.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// Connections, packets in, packets out, bytes in and bytes out, followed by the current rate per second
    /// of each.
    pub counts: [u64; 10],
    /// The active, inactive and persistent connections of a destination.
    pub connections: [u32; 3],
}

impl Traffic {
    /// Adds two sets of traffic counters, saturating on overflow.
    #[must_use]
    pub fn saturating_add(mut self, other: &Self) -> Self {
        self.counts.iter_mut().zip(other.counts).for_each(|(one, more)| *one = one.saturating_add(more));
        let connections = self.connections.iter_mut().zip(other.connections);
        connections.for_each(|(one, more)| *one = one.saturating_add(more));
        self
    }
}

/// The traffic counters of all IPVS services and their destinations. A service's own counters have `None` as
/// the destination.
pub type TrafficCounters = HashMap<(ServiceId, Option<DestinationId>), Traffic>;
