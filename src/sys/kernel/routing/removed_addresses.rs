//! Decides which routes the kernel may have dropped together with an address or interface.

use std::collections::HashSet;
use std::net::IpAddr;

use vrrpd_model::units::IfIndex;
use vrrpd_proto::vrrp::InterfaceRoute;

/// The addresses and interfaces that were removed since the routes were last checked.
#[derive(Debug, Default)]
pub(super) struct RemovedAddresses {
    addresses: HashSet<IpAddr>,
    /// The interfaces that have lost an address, may have been down, or no longer exist.
    interfaces: HashSet<IfIndex>,
}

impl RemovedAddresses {
    pub(super) fn record_address(&mut self, interface: IfIndex, address: IpAddr) {
        self.addresses.insert(address);
        self.interfaces.insert(interface);
    }

    pub(super) fn record_interface(&mut self, interface: IfIndex) {
        self.interfaces.insert(interface);
    }

    /// Whether the kernel may have dropped this route, or cleared its source address.
    pub(super) fn may_affect(&self, placed: &InterfaceRoute) -> bool {
        if self.interfaces.is_empty() {
            return false;
        }
        let affects_source = match placed.route.source {
            // The source may have been removed as a secondary of another address.
            Some(IpAddr::V4(_)) => true,
            Some(source) => self.addresses.contains(&source),
            None => false,
        };
        let has_own_hop = placed.interface.is_some() || placed.route.gateway.is_some();
        affects_source
            || (has_own_hop && self.may_affect_hop(placed.interface))
            || placed.hops.iter().any(|interface| self.may_affect_hop(*interface))
    }

    /// Without `dev`, the kernel has chosen the interface of a next hop.
    fn may_affect_hop(&self, interface: Option<IfIndex>) -> bool {
        interface.is_none_or(|interface| self.interfaces.contains(&interface))
    }
}
