//! The entries of the kernel's IPVS table, the changes that can be made to it, and its traffic counters.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::virtual_server::{Forwarding, Protocol};
use vrrpd_model::units::Family;

/// The packets that an IPVS service matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Selector {
    /// The IPVS service matches packets to this address and port; port 0 matches every port.
    Address { protocol: Protocol, address: IpAddr, port: u16 },
    /// Packets with this firewall mark.
    Fwmark(u32),
}

/// Identifies a service in the IPVS table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ServiceId {
    pub family: Family,
    pub selector: Selector,
}

impl ServiceId {
    /// The virtual IP; `None` for a service that matches by firewall mark.
    pub(super) fn address(&self) -> Option<IpAddr> {
        match self.selector {
            Selector::Address { address, .. } => Some(address),
            Selector::Fwmark(_) => None,
        }
    }
}

/// The scheduling and persistence settings of an IPVS service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceSettings {
    /// Name of the IPVS scheduler, such as `wlc`.
    pub scheduler: String,
    /// The scheduler flags `flag-1` to `flag-3`.
    pub scheduler_flags: [bool; 3],
    /// One-packet scheduling (`ops`): each UDP datagram is scheduled separately.
    pub one_packet: bool,
    /// How long IPVS keeps sending a client to the same real server; `None` disables persistence.
    pub persistence: Option<Duration>,
    /// The persistence granularity: an IPv4 netmask in host byte order, or an IPv6 prefix length.
    pub granularity: Option<u32>,
    /// Name of the IPVS persistence engine, such as `sip`.
    pub engine: Option<String>,
}

impl ServiceSettings {
    /// Whether the scheduler refuses the clients of a real server with weight 0, and `flag-1` would prevent that.
    pub(super) fn lacks_fallback(&self) -> bool {
        matches!(self.scheduler.as_str(), "sh" | "mh") && !self.scheduler_flags[0]
    }

    /// Normalizes IPVS service settings for comparison with the kernel's: a full-length persistence mask becomes
    /// `None`.
    pub(super) fn normalized(self, family: Family) -> Self {
        let full_length = match family {
            Family::V4 => u32::MAX,
            Family::V6 => 128,
        };
        Self { granularity: self.granularity.filter(|granularity| *granularity != full_length), ..self }
    }
}

/// Identifies a destination (real server) within an IPVS service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DestinationId {
    pub address: IpAddr,
    pub port: u16,
}

/// The forwarding method, weight and connection limits of an IPVS destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DestinationSettings {
    pub forwarding: Forwarding,
    /// The real server's relative share of new connections; 0 for none.
    pub weight: u32,
    /// Maximum number of connections to the real server; 0 for no limit.
    pub upper_threshold: u32,
    /// The connection count below which an overloaded destination is used again.
    pub lower_threshold: u32,
}

/// A service in the IPVS table, with its destinations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableEntry {
    pub id: ServiceId,
    pub settings: ServiceSettings,
    pub destinations: Vec<(DestinationId, DestinationSettings)>,
}

/// A change to the IPVS table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    AddService(ServiceId, ServiceSettings),
    /// Change the settings of an existing IPVS service.
    SetService(ServiceId, ServiceSettings),
    /// Remove an IPVS service with all its destinations.
    RemoveService(ServiceId),
    AddDestination(ServiceId, DestinationId, DestinationSettings),
    /// Change the settings of an existing IPVS destination, which keeps its connections.
    SetDestination(ServiceId, DestinationId, DestinationSettings),
    /// Remove an IPVS destination, which breaks its connections.
    RemoveDestination(ServiceId, DestinationId),
    /// Remove all IPVS services, including those of other programs.
    Flush,
}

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
        for (sum, count) in self.counts.iter_mut().zip(other.counts) {
            *sum = sum.saturating_add(count);
        }
        for (sum, count) in self.connections.iter_mut().zip(other.connections) {
            *sum = sum.saturating_add(count);
        }
        self
    }
}

/// The traffic counters of all IPVS services and their destinations. A service's own counters have `None` as
/// the destination.
pub type TrafficCounters = HashMap<(ServiceId, Option<DestinationId>), Traffic>;
