//! `virtual_server_group`: addresses and firewall marks that virtual servers share.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

use crate::units::Family;

/// One entry of a `virtual_server_group`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupEntry {
    /// An inclusive range of addresses, with a port.
    Range {
        /// First address of the range.
        first: IpAddr,
        /// Last address of the range. It has the same family as the first and is not lower.
        last: IpAddr,
        /// Port; 0 means every port.
        port: u16,
    },
    /// Packets with a firewall mark.
    Fwmark {
        /// The firewall mark.
        mark: u32,
        /// Address family of the marked packets (`inet` or `inet6`), if configured.
        family: Option<Family>,
    },
}

impl GroupEntry {
    /// Returns the address family, or `None` for a firewall mark without `inet` or `inet6`.
    pub fn family(&self) -> Option<Family> {
        match self {
            Self::Range { first, .. } => Some(Family::of(*first)),
            Self::Fwmark { family, .. } => *family,
        }
    }

    /// Returns the number of addresses, which saturates for the whole IPv6 space. A firewall mark has none.
    pub fn address_count(&self) -> u128 {
        let Self::Range { first, last, .. } = *self else { return 0 };
        let number = |address| match address {
            IpAddr::V4(address) => u128::from(address.to_bits()),
            IpAddr::V6(address) => address.to_bits(),
        };
        number(last).saturating_sub(number(first)).saturating_add(1)
    }
}

/// Iterates over the addresses of a [`GroupEntry::Range`].
pub fn addresses_between(first: IpAddr, last: IpAddr) -> Box<dyn Iterator<Item = IpAddr>> {
    match (first, last) {
        (IpAddr::V4(first), IpAddr::V4(last)) => {
            Box::new((first.to_bits()..=last.to_bits()).map(|bits| Ipv4Addr::from_bits(bits).into()))
        }
        (IpAddr::V6(first), IpAddr::V6(last)) => {
            Box::new((first.to_bits()..=last.to_bits()).map(|bits| Ipv6Addr::from_bits(bits).into()))
        }
        (IpAddr::V4(_) | IpAddr::V6(_), _) => Box::new(std::iter::once(first)),
    }
}

/// A `virtual_server_group` block. It has at least one entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualServerGroup {
    /// Group name. A reference resolves to the first group of that name.
    pub name: String,
    /// The address ranges and firewall marks of the virtual server group, in configuration order.
    pub entries: Vec<GroupEntry>,
}

impl VirtualServerGroup {
    /// Maximum number of addresses that get an IPVS service each. An IPv6 range can be larger than any IPVS table.
    pub const MAX_ADDRESSES: usize = 65_536;
}
