//! What the kernel's table of virtual servers (IPVS) can be told, and what it answers.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::virtual_server::{Forwarding, Protocol};
use vrrpd_model::units::Family;

/// Which packets are balanced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Selector {
    /// Those to an address; port 0 means every port.
    Address {
        /// Transport protocol.
        protocol: Protocol,
        /// Address.
        address: IpAddr,
        /// Port.
        port: u16,
    },
    /// Those with a firewall mark.
    Fwmark(u32),
}

/// A service in the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ServiceId {
    /// Family of its packets.
    pub family: Family,
    /// Which of them.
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

/// How a service balances.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceSettings {
    /// Name of the scheduler.
    pub scheduler: String,
    /// Its three flags.
    pub scheduler_flags: [bool; 3],
    /// Every packet is scheduled by itself.
    pub one_packet: bool,
    /// How long a client stays with its real server; `None` when it does not.
    pub persistence: Option<Duration>,
    /// Which clients count as one: an IPv4 mask in host byte order, or an IPv6 prefix length.
    pub granularity: Option<u32>,
    /// Name of the persistence engine.
    pub engine: Option<String>,
}

impl ServiceSettings {
    /// The settings as they are read back from the kernel, where a full-length granularity equals the default.
    pub(super) fn normalized(self, family: Family) -> Self {
        let full_length = match family {
            Family::V4 => u32::MAX,
            Family::V6 => 128,
        };
        Self { granularity: self.granularity.filter(|granularity| *granularity != full_length), ..self }
    }
}

/// A real server within its service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DestinationId {
    /// Address.
    pub address: IpAddr,
    /// Port.
    pub port: u16,
}

/// How much a real server gets, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DestinationSettings {
    /// How packets reach it.
    pub forwarding: Forwarding,
    /// Share of new connections; 0 for none.
    pub weight: u32,
    /// Most connections; 0 for no limit.
    pub upper_threshold: u32,
    /// Connections at which it is used again.
    pub lower_threshold: u32,
}

/// A service that is in the table, with its real servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableEntry {
    /// Which.
    pub id: ServiceId,
    /// How it balances.
    pub settings: ServiceSettings,
    /// Its real servers.
    pub destinations: Vec<(DestinationId, DestinationSettings)>,
}

/// A change of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A service that is not there.
    AddService(ServiceId, ServiceSettings),
    /// One that is.
    SetService(ServiceId, ServiceSettings),
    /// With all that is in it.
    RemoveService(ServiceId),
    /// A real server that is not there.
    AddDestination(ServiceId, DestinationId, DestinationSettings),
    /// One that is; its connections go on.
    SetDestination(ServiceId, DestinationId, DestinationSettings),
    /// Its connections end.
    RemoveDestination(ServiceId, DestinationId),
    /// Everything that anybody put into the table.
    Flush,
}
