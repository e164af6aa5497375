//! The connections that one instance drains and forwards.

use std::net::{IpAddr, SocketAddr};

use vrrpd_model::config::DrainScope;
use vrrpd_model::units::{IfIndex, IfName, MacAddr};

use crate::track::Link;

/// The connections of one instance, and the interface on which their segments arrive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DrainTarget {
    scope: DrainScope,
    interface: IfIndex,
    interface_name: IfName,
    mac: MacAddr,
    /// The MAC address of the instance's VMAC interface.
    virtual_mac: Option<MacAddr>,
}

impl DrainTarget {
    /// Whether segments can be forwarded by MAC address on `link`, and `link` is in no VRF, to which `lo` would not belong.
    pub fn is_possible_on(link: &Link) -> bool {
        link.mac.is_some() && !link.noarp && link.vrf.is_none()
    }

    /// Returns `None` unless [`Self::is_possible_on`] holds.
    pub fn new(scope: DrainScope, link: &Link, virtual_mac: Option<MacAddr>) -> Option<Self> {
        if !Self::is_possible_on(link) {
            return None;
        }
        Some(Self {
            scope,
            interface: link.index,
            interface_name: link.name.clone(),
            mac: link.mac?,
            virtual_mac,
        })
    }

    pub fn vips(&self) -> &[IpAddr] {
        self.scope.vips()
    }

    /// See [`DrainScope::balanced`].
    pub fn balanced(&self) -> &[SocketAddr] {
        self.scope.balanced()
    }

    /// See [`DrainScope::is_routed_by_master`].
    pub fn is_routed_by_master(&self, client: IpAddr) -> bool {
        self.scope.is_routed_by_master(client)
    }

    /// Returns the instance's `interface`, which is the parent of any VMAC.
    pub fn interface(&self) -> IfIndex {
        self.interface
    }

    pub fn interface_name(&self) -> &IfName {
        &self.interface_name
    }

    /// Returns the MAC address of [`Self::interface`].
    pub fn mac(&self) -> MacAddr {
        self.mac
    }

    /// Whether clients may send their frames for this node to `mac`.
    pub fn receives_for(&self, mac: MacAddr) -> bool {
        mac == self.mac || Some(mac) == self.virtual_mac
    }
}
