//! What stands in the sets of the tables: everything that changes there is a member of one of them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use vrrpd_model::units::{Family, IfIndex, IfName};
use vrrpd_proto::vrrp::InterfaceAddress;

/// What a part of a table is for. Nobody pays for one that he has no use for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Part {
    /// Drops packets from and to virtual addresses.
    Addresses,
    /// Keeps what does not belong there from leaving by a VMAC.
    Vmacs,
}

/// A member of a set.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Entry {
    /// No packet may come from it or go to it.
    V4(Ipv4Addr),
    /// The same.
    V6(Ipv6Addr),
    /// The same; such an address may serve others elsewhere.
    LinkLocal(Ipv6Addr, IfIndex),
    /// What this VMAC reports of the groups that it listens to leaves by its parent, whose number that is; 0 while
    /// there is none.
    Reports(Family, IfName, u32),
    /// This VMAC asks for no routers.
    Solicitations(IfName),
    /// This VMAC does not answer for an address of its parent.
    ParentsAddress(Ipv6Addr, IfName),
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
        }
    }
}
