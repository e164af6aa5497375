//! `drain_connections`: which TCP connections of an instance outlast a planned move of its VIPs.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use super::address::{Prefix, VirtualAddress};
use super::model::Model;
use super::virtual_server::{BalancedTraffic, Protocol};
use super::vrrp_instance::VrrpInstance;

/// The TCP connections that an instance drains and forwards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DrainScope {
    vips: Vec<IpAddr>,
    balanced: Vec<SocketAddr>,
    /// The destinations of the routes that only a master has.
    master_routes: Vec<Prefix>,
    has_virtual_rules: bool,
}

/// Why `drain_connections` has no effect on an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DrainObstacle {
    /// The instance has a `vrrp_takeover`.
    Takeover,
    /// The instance drops the packets to its VIPs.
    NoAccept,
    /// A virtual server has a firewall mark. Its connections are neither sockets nor conntrack entries, so the drain
    /// would end too early.
    FirewallMark,
    /// No VIP of the instance can be drained.
    NoVip,
}

impl fmt::Display for DrainObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Takeover => "its `vrrp_takeover` must release the VIPs and services before another node takes over",
            Self::NoAccept => "it does not accept packets to its VIPs (`no_accept` or strict mode)",
            Self::FirewallMark => "a virtual server selects packets by firewall mark, so any port may belong to IPVS",
            Self::NoVip => "each of its VIPs is link-local, is on another interface, or has a virtual server for all TCP ports",
        })
    }
}

impl DrainScope {
    /// The largest argument of `drain_connections`, in seconds.
    pub const MAX_SECONDS: i64 = 3600;
    /// Limit on the time by which drains delay a shutdown. A node that is stopping is no standby.
    pub const MAX_WAIT_AT_STOP: Duration = Duration::from_secs(20);
    /// How long a new master's VIPs wait for its forwarding rules. They usually take a few milliseconds.
    pub const MAX_WAIT_FOR_RULES: Duration = Duration::from_millis(500);

    /// Determines the connections of `instance`. `traffic` is what the virtual servers of `model` receive.
    ///
    /// # Errors
    /// The keyword has no effect on this instance.
    pub fn new(
        instance: &VrrpInstance,
        model: &Model,
        traffic: &BalancedTraffic,
    ) -> Result<Self, DrainObstacle> {
        if model.takeovers.iter().any(|takeover| takeover.members.contains(&instance.name)) {
            return Err(DrainObstacle::Takeover);
        }
        if instance.blocks_packets() {
            return Err(DrainObstacle::NoAccept);
        }
        let none = BalancedTraffic::default();
        let traffic = if model.global.place.net_namespace_ipvs.is_some() { &none } else { traffic };
        if traffic.has_fwmark() {
            return Err(DrainObstacle::FirewallMark);
        }

        let mut master_routes: Vec<Prefix> =
            instance.all_addresses().map(|vip| vip.prefix.subnet()).collect();
        master_routes.extend(instance.routes.iter().map(|route| route.destination));
        master_routes.dedup();
        let has_virtual_rules = !instance.rules.is_empty();
        let mut scope = Self { vips: Vec::new(), balanced: Vec::new(), master_routes, has_virtual_rules };
        for vip in instance.all_addresses().filter(|vip| Self::can_cover(instance, vip)) {
            scope.add_vip(vip.prefix.address(), traffic);
        }
        if scope.vips.is_empty() { Err(DrainObstacle::NoVip) } else { Ok(scope) }
    }

    /// Whether `vip` is on the instance's interface, and its sockets work without it. Those of a link-local address do
    /// not, because they are bound to the interface.
    fn can_cover(instance: &VrrpInstance, vip: &VirtualAddress) -> bool {
        let is_link_local = matches!(vip.prefix.address(), IpAddr::V6(vip) if vip.is_unicast_link_local());
        let is_on_interface = vip.dev.is_none() || vip.dev == instance.interface;
        instance.interface.is_some() && is_on_interface && !is_link_local
    }

    fn add_vip(&mut self, vip: IpAddr, traffic: &BalancedTraffic) {
        let mut ports: Vec<u16> = traffic.ports(vip, Protocol::Tcp).collect();
        if ports.contains(&0) {
            return;
        }

        ports.sort_unstable();
        ports.dedup();
        self.vips.push(vip);
        self.balanced.extend(ports.into_iter().map(|port| SocketAddr::new(vip, port)));
    }

    /// Returns the VIPs whose connections are covered. There is at least one.
    pub fn vips(&self) -> &[IpAddr] {
        &self.vips
    }

    /// Returns the ports of those VIPs that belong to virtual servers, and are left to the IPVS sync daemon.
    pub fn balanced(&self) -> &[SocketAddr] {
        &self.balanced
    }

    /// Whether a master may reach `client` through the subnet of a VIP, a virtual route or a virtual rule.
    pub fn is_routed_by_master(&self, client: IpAddr) -> bool {
        let contains_client = |route: &Prefix| {
            Prefix::new(client, route.length()).is_some_and(|own| own.subnet() == route.subnet())
        };
        self.has_virtual_rules || self.master_routes.iter().any(contains_client)
    }
}
