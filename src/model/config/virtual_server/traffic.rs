//! The addresses, ports and protocols that IPVS takes from this host's own sockets.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::group::{GroupEntry, VirtualServerGroup};
use super::server::{Protocol, Service, VirtualServer};

/// The part of a virtual server that selects its packets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualService {
    service: Service,
    protocol: Protocol,
}

impl VirtualService {
    /// Returns the service and the effective protocol of `server`.
    pub fn of(server: &VirtualServer) -> Self {
        Self { service: server.service.clone(), protocol: server.effective_protocol() }
    }

    /// Returns the arguments of the `virtual_server` line.
    pub fn service(&self) -> &Service {
        &self.service
    }
}

/// The packets that some virtual servers receive, with their groups expanded.
#[derive(Clone, Debug, Default)]
pub struct BalancedTraffic {
    ranges: Vec<BalancedRange>,
    has_fwmark: bool,
}

#[derive(Clone, Debug)]
struct BalancedRange {
    addresses: RangeInclusive<IpAddr>,
    /// 0 means every port.
    port: u16,
    protocol: Protocol,
}

impl BalancedTraffic {
    /// Expands `services`, which may name the `groups`.
    pub(crate) fn new(services: impl Iterator<Item = VirtualService>, groups: &[VirtualServerGroup]) -> Self {
        let mut traffic = Self::default();
        for VirtualService { service, protocol } in services {
            match service {
                Service::Address { address, port } => {
                    traffic.ranges.push(BalancedRange { addresses: address..=address, port, protocol });
                }
                Service::Fwmark(_) => traffic.has_fwmark = true,
                Service::Group(name) => {
                    if let Some(group) = groups.iter().find(|group| group.name == name) {
                        traffic.add_group(group, protocol);
                    }
                }
            }
        }
        traffic
    }

    fn add_group(&mut self, group: &VirtualServerGroup, protocol: Protocol) {
        for entry in &group.entries {
            match *entry {
                GroupEntry::Range { first, last, port } => {
                    self.ranges.push(BalancedRange { addresses: first..=last, port, protocol });
                }
                GroupEntry::Fwmark { .. } => self.has_fwmark = true,
            }
        }
    }

    /// Whether a virtual server selects packets by firewall mark, so that any arriving packet may belong to it.
    pub fn has_fwmark(&self) -> bool {
        self.has_fwmark
    }

    /// Returns the addresses of the virtual servers, whatever their ports and protocols are.
    pub fn addresses(&self) -> impl Iterator<Item = &RangeInclusive<IpAddr>> {
        self.ranges.iter().map(|range| &range.addresses)
    }

    /// Returns the ports of `address` that have a virtual server for `protocol`. Port 0 means every port.
    pub fn ports(&self, address: IpAddr, protocol: Protocol) -> impl Iterator<Item = u16> {
        let matches =
            move |range: &&BalancedRange| range.protocol == protocol && range.addresses.contains(&address);
        self.ranges.iter().filter(matches).map(|range| range.port)
    }
}
