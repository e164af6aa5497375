//! The elements of the nftables sets. All dynamic state of the firewall tables consists of such elements.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use vrrpd_model::units::{Family, IfIndex, IfName};
use vrrpd_proto::vrrp::InterfaceAddress;

/// A group of rules in a firewall table. Each is installed only if it is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Part {
    /// Drops packets from and to virtual IPs.
    Addresses,
    /// Keeps the kernel's own packets from leaving through a VMAC.
    Vmacs,
    /// Drops incoming TCP packets to VIPs that are leaving.
    Leaving,
    /// Drops the refusals of connections to VIPs that are being handed over.
    Refusals,
}

impl Part {
    /// Whether the rules are needed only while VIPs move, and are removed from the packet path afterwards.
    pub(super) fn is_transient(self) -> bool {
        matches!(self, Self::Leaving | Self::Refusals)
    }
}

/// An element of one of the nftables sets that the firewall rules match against.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Entry {
    /// An IPv4 virtual IP whose packets are dropped in both directions.
    V4(Ipv4Addr),
    /// An IPv6 virtual IP whose packets are dropped in both directions.
    V6(Ipv6Addr),
    /// A link-local virtual IP, dropped only on this interface, since the address may be in use on other
    /// links.
    LinkLocal(Ipv6Addr, IfIndex),
    /// Redirects the IGMP or MLD reports of a VMAC to the parent interface with this index; 0 if the parent
    /// does not exist.
    Reports(Family, IfName, u32),
    /// Drops the router solicitations of a VMAC.
    Solicitations(IfName),
    /// Stops a VMAC (macvlan) interface from sending neighbour advertisements for this address of its parent.
    ParentsAddress(Ipv6Addr, IfName),
    /// A virtual IP whose TCP connections are being reset.
    Leaving(IpAddr),
    /// A virtual IP for which the kernel must not refuse connections.
    HandedOver(IpAddr),
    /// A virtual IP whose service may hang, so that the kernel must not accept connections for it.
    Failing(IpAddr),
    /// A virtual IP that has just returned to this node, whose kernel must not reset another node's connections.
    Returned(IpAddr),
}

impl From<&InterfaceAddress> for Entry {
    fn from(placed: &InterfaceAddress) -> Self {
        match placed.address.prefix.address() {
            IpAddr::V4(address) => Self::V4(address),
            IpAddr::V6(address) if address.is_unicast_link_local() => {
                Self::LinkLocal(address, placed.interface)
            }
            IpAddr::V6(address) => Self::V6(address),
        }
    }
}

impl Entry {
    pub(super) fn family(&self) -> Family {
        match self {
            Self::V4(_) => Family::V4,
            Self::Leaving(address)
            | Self::HandedOver(address)
            | Self::Failing(address)
            | Self::Returned(address) => Family::of(*address),
            Self::Reports(family, ..) => *family,
            Self::V6(_) | Self::LinkLocal(..) | Self::Solicitations(_) | Self::ParentsAddress(..) => {
                Family::V6
            }
        }
    }

    pub(super) fn part(&self) -> Part {
        match self {
            Self::V4(_) | Self::V6(_) | Self::LinkLocal(..) => Part::Addresses,
            Self::Reports(..) | Self::Solicitations(_) | Self::ParentsAddress(..) => Part::Vmacs,
            Self::Leaving(_) => Part::Leaving,
            Self::HandedOver(_) | Self::Failing(_) | Self::Returned(_) => Part::Refusals,
        }
    }
}
