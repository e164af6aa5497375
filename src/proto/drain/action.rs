//! The actions that drains request from the host, and the results that it reports.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use vrrpd_model::config::DrainScope;
use vrrpd_model::units::{IfIndex, IfName, Instant, MacAddr};

use crate::track::Link;
use crate::vrrp::InstanceId;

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

/// The node to which a master forwards segments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextHop {
    /// The source address of the predecessor's adverts.
    Address(IpAddr),
    /// The MAC address in the rules that a previous VRRP process has installed.
    Installed(MacAddr),
}

/// An action for one instance. It is performed in order with the instance's other actions.
#[derive(Clone, Debug, PartialEq)]
pub enum DrainAction {
    /// Create the chains that [`Self::Forward`] will need, and keep them until the given time. That takes milliseconds,
    /// in which a new master with a virtual MAC address would lose the packets that its first advert has attracted.
    Prepare {
        target: Arc<DrainTarget>,
        until: Instant,
    },
    /// Forward the segments of unknown connections until the given time, and end [`Self::DropMisdirected`]. The
    /// instance's later actions must wait for the rules.
    Forward {
        target: Arc<DrainTarget>,
        to: NextHop,
        until: Instant,
    },
    StopForwarding,
    /// Add the VIPs to `lo` until the given time, without answering ARP for them.
    Keep {
        target: Arc<DrainTarget>,
        until: Instant,
    },
    /// Drop the segments that are sent to a virtual MAC address, until the given time. They belong to the successor, and
    /// the kernel would reset their connections. They arrive when a switch floods them, and when this node advertises
    /// again.
    DropMisdirected {
        target: Arc<DrainTarget>,
        until: Instant,
    },
    /// Reset the connections, ahead of the queued removal of the VIPs.
    Reset(Arc<DrainTarget>),
    /// Remove the addresses that [`Self::Keep`] has added.
    RemoveFromLoopback(Arc<DrainTarget>),
    /// Remove the instance's rules of [`Self::Forward`] and [`Self::DropMisdirected`].
    RemoveRules,
}

/// An input for the drains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrainEvent {
    /// Whether the kernel supports the rules. Without them, the keyword has no effect.
    Supported(bool),
    /// The result of `Action::CountConnections`. It is empty if the connections cannot be listed.
    Counted(Vec<ConnectionCount>),
    /// The [`DrainAction::Forward`] or [`DrainAction::Keep`] with this `until` has failed, or has been undone.
    Failed { instance: InstanceId, until: Instant },
    /// The shutdown must not wait for drains. They end at once, and no other begins.
    Abort,
}

/// The number of connections that a draining instance has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionCount {
    pub instance: InstanceId,
    pub connections: u64,
}
