//! What the kernel has counted for virtual and real servers.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::{DestinationId, ServiceId};

/// Connections and packets of one of them, since it came into the table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// Connections, packets in and out, bytes in and out; then the same a second, as they were lately.
    pub counts: [u64; 10],
    /// Connections of a real server that are active, inactive and kept for later.
    pub connections: [u32; 3],
}

impl Traffic {
    /// Both together.
    #[must_use]
    pub fn and(mut self, other: &Self) -> Self {
        self.counts.iter_mut().zip(other.counts).for_each(|(one, more)| *one = one.saturating_add(more));
        let connections = self.connections.iter_mut().zip(other.connections);
        connections.for_each(|(one, more)| *one = one.saturating_add(more));
        self
    }
}

/// Everything that was counted: of services, and of real servers within them.
pub type Counted = HashMap<(ServiceId, Option<DestinationId>), Traffic>;
