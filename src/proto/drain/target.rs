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
}

impl DrainTarget {
    /// Returns `None` if segments cannot be forwarded by MAC address on `link`, or if `link` is in a VRF, to which `lo`
    /// does not belong.
    pub fn new(scope: DrainScope, link: &Link) -> Option<Self> {
        if link.noarp || link.vrf.is_some() {
            return None;
        }
        Some(Self { scope, interface: link.index, interface_name: link.name.clone(), mac: link.mac? })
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
}
