//! `drain_connections`: which TCP connections of an instance outlast a planned move of its VIPs.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::time::Duration;

use super::address::VirtualAddress;
use super::model::Model;
use super::virtual_server::{GroupEntry, Service};
use super::vrrp_instance::VrrpInstance;

/// The TCP connections that an instance drains and forwards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DrainScope {
    vips: Vec<IpAddr>,
    balanced: Vec<SocketAddr>,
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
            Self::NoVip => "each of its VIPs is link-local, is on another interface, or has a virtual server for all ports",
        })
    }
}

/// The addresses and the port of a virtual server. Port 0 means every port.
struct BalancedRange {
    addresses: RangeInclusive<IpAddr>,
    port: u16,
}

impl DrainScope {
    /// The largest argument of `drain_connections`, in seconds.
    pub const MAX_SECONDS: i64 = 3600;
    /// Limit on the time by which drains delay a shutdown. A node that is stopping is no standby.
    pub const MAX_WAIT_AT_STOP: Duration = Duration::from_secs(20);

    /// Determines the connections of `instance`. `services` are virtual servers that `model` does not list.
    ///
    /// # Errors
    /// The keyword has no effect on this instance.
    pub fn of(instance: &VrrpInstance, model: &Model, services: &[Service]) -> Result<Self, DrainObstacle> {
        if model.takeovers.iter().any(|takeover| takeover.members.contains(&instance.name)) {
            return Err(DrainObstacle::Takeover);
        }
        if instance.blocks_packets() {
            return Err(DrainObstacle::NoAccept);
        }
        let ranges = balanced_ranges(model, services)?;

        let mut scope = Self { vips: Vec::new(), balanced: Vec::new() };
        for vip in instance.all_addresses().filter(|vip| Self::can_cover(instance, vip)) {
            scope.add_vip(vip.prefix.address(), &ranges);
        }
        if scope.vips.is_empty() { Err(DrainObstacle::NoVip) } else { Ok(scope) }
    }

    /// Whether `vip` is on the instance's interface and can move to `lo`. A link-local address cannot, because its
    /// sockets are bound to the interface.
    fn can_cover(instance: &VrrpInstance, vip: &VirtualAddress) -> bool {
        let is_link_local = matches!(vip.prefix.address(), IpAddr::V6(vip) if vip.is_unicast_link_local());
        let is_on_interface = vip.dev.is_none() || vip.dev == instance.interface;
        instance.interface.is_some() && is_on_interface && !is_link_local
    }

    fn add_vip(&mut self, vip: IpAddr, ranges: &[BalancedRange]) {
        let of_vip = ranges.iter().filter(|range| range.addresses.contains(&vip));
        let mut ports: Vec<u16> = of_vip.map(|range| range.port).collect();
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
}

fn balanced_ranges(model: &Model, services: &[Service]) -> Result<Vec<BalancedRange>, DrainObstacle> {
    let mut ranges = Vec::new();
    if model.global.place.net_namespace_ipvs.is_some() {
        return Ok(ranges);
    }

    for service in model.virtual_servers.iter().map(|server| &server.service).chain(services) {
        match service {
            Service::Address { address, port } => {
                ranges.push(BalancedRange { addresses: *address..=*address, port: *port });
            }
            Service::Fwmark(_) => return Err(DrainObstacle::FirewallMark),
            Service::Group(name) => {
                let group = model.virtual_server_groups.iter().find(|group| group.name == *name);
                for entry in group.into_iter().flat_map(|group| &group.entries) {
                    let GroupEntry::Range { first, last, port } = *entry else {
                        return Err(DrainObstacle::FirewallMark);
                    };
                    ranges.push(BalancedRange { addresses: first..=last, port });
                }
            }
        }
    }
    Ok(ranges)
}
