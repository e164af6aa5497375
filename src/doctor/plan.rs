//! What `vrrpd doctor` listens for and tests.

use std::net::IpAddr;

use vrrpd_model::units::{Family, IfIndex};

use super::adverts::FlowKey;

/// The work of one run. Every interface in it existed when the plan was made.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Where adverts are expected. Instances that differ only in their VRID share an entry.
    pub endpoints: Vec<Endpoint>,
    /// The VIPs to probe, without duplicates.
    pub vips: Vec<VipProbe>,
    /// The routes to look up, without duplicates.
    pub routes: Vec<RouteQuery>,
    pub balancer: BalancerPlan,
    /// The endpoints of the instances that may have to reset the connections of another node.
    pub reset_tests: Vec<Endpoint>,
    /// Whether only to capture adverts and join their groups, as for `--interface` without a configuration. No test
    /// packet is sent, and nothing else is checked.
    pub listens_only: bool,
}

/// What to observe in the network namespace of IPVS.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BalancerPlan {
    /// Whether to read the counters of the real servers.
    pub reads_counters: bool,
    /// Whether to read the connection table, because a virtual server may have a firewall mark.
    pub reads_connections: bool,
    /// The direct-routing real servers whose routes to look up.
    pub direct_servers: Vec<IpAddr>,
}

/// A route lookup for a packet that this host sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RouteQuery {
    pub destination: IpAddr,
    /// An address of this host. Without one, the kernel selects it.
    pub source: Option<IpAddr>,
    pub vrf: Option<IfIndex>,
}

/// One way in which adverts reach this host.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    /// The interface on which adverts enter the host; `None` for any (unicast without `interface`).
    pub interface: Option<IfIndex>,
    /// The VMAC, ipvlan or VRF on which the daemon receives them instead, if it exists.
    pub upper: Option<IfIndex>,
    pub family: Family,
    /// Whether adverts use IPsec AH (IP protocol 51) instead of plain VRRP (112).
    pub uses_ah: bool,
    /// The source address of this node's adverts, if it has one.
    pub source: Option<IpAddr>,
    pub destination: Destination,
}

impl Endpoint {
    /// Returns the name that firewalls use for the IP protocol of the adverts.
    pub(super) fn protocol(&self) -> &'static str {
        if self.uses_ah { "ah" } else { "vrrp" }
    }

    /// Returns the unicast peer with this address.
    pub fn peer(&self, address: IpAddr) -> Peer {
        let vrf = if self.interface.is_none() { self.upper } else { None };
        Peer { address, interface: self.interface, vrf }
    }
}

/// Another node's address, and where this host looks for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Peer {
    pub address: IpAddr,
    /// The interface of the adverts; `None` for any.
    pub interface: Option<IfIndex>,
    /// The `vrf` of an instance that has no `interface`.
    pub vrf: Option<IfIndex>,
}

impl Peer {
    pub fn sender_of(advert: &FlowKey) -> Self {
        Self { address: advert.source, interface: Some(advert.interface), vrf: None }
    }
}

/// Where adverts are sent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Destination {
    Group(IpAddr),
    Peers(Vec<IpAddr>),
}

/// A VIP to look for, on this host and with duplicate-address probes on a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct VipProbe {
    /// The interface on which probes are sent. It is the parent of a VMAC, never the VMAC.
    pub interface: IfIndex,
    pub address: IpAddr,
}
