//! The names and addresses of the test network: two LANs with up to three nodes, a client and the real servers.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

/// The host part of the client's addresses.
pub(crate) const CLIENT: u8 = 99;
/// The host part of the first VIP of instance 0. Each other instance adds its number.
pub(crate) const FIRST_VIP: u8 = 100;
/// The host part of the optional second VIP of instance 0.
pub(crate) const SECOND_VIP: u8 = 110;
pub(crate) const MAX_INSTANCES: u8 = 4;

pub(crate) const SERVICE_ADDRESS: IpAddr = Lan::Front.address(Family::V4, FIRST_VIP);
pub(crate) const SERVICE_PORT: u16 = 80;
/// Health checks have their own port, so that they can fail while established connections still work.
pub(crate) const HEALTH_PORT: u16 = 8080;

/// A host that runs keepalived or vrrpd.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Node {
    A = 1,
    B,
    C,
}

impl Node {
    pub(crate) const ALL: [Self; 3] = [Self::A, Self::B, Self::C];

    /// Returns the host part of the node's addresses.
    pub(crate) fn number(self) -> u8 {
        self as u8
    }

    /// Returns the node's default TTL, by which the client identifies the sender of an echo reply.
    pub(crate) fn ttl(self) -> i32 {
        100 + i32::from(self.number())
    }
}

/// A real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Server {
    R1 = 21,
    R2,
    R3,
}

impl Server {
    pub(crate) const ALL: [Self; 3] = [Self::R1, Self::R2, Self::R3];

    /// Returns the host part of the server's address, which is also the first byte that it sends to a client.
    pub(crate) fn number(self) -> u8 {
        self as u8
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    V4,
    V6,
}

impl Family {
    pub(crate) const ALL: [Self; 2] = [Self::V4, Self::V6];

    pub(crate) fn prefix_length(self) -> u8 {
        match self {
            Self::V4 => 24,
            Self::V6 => 64,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lan {
    Front,
    Back,
}

impl Lan {
    pub(crate) const ALL: [Self; 2] = [Self::Front, Self::Back];

    /// Returns the name of a node's interface on this LAN.
    pub(crate) fn interface(self) -> String {
        format!("eth{}", self as u8)
    }

    pub(crate) fn bridge(self) -> String {
        format!("lan{}", self as u8)
    }

    /// Returns the name of the bridge port of the host with this number.
    pub(crate) fn port(self, host: u8) -> String {
        format!("{}-{host}", self.bridge())
    }

    /// MAC addresses are fixed, because the link-local address decides an IPv6 election between equal priorities.
    pub(crate) fn mac(self, host: u8) -> String {
        format!("02:00:00:00:{:02}:{host:02}", self as u8)
    }

    pub(crate) const fn address(self, family: Family, host: u8) -> IpAddr {
        match (family, self) {
            (Family::V4, Self::Front) => IpAddr::V4(Ipv4Addr::new(192, 0, 2, host)),
            (Family::V4, Self::Back) => IpAddr::V4(Ipv4Addr::new(198, 51, 100, host)),
            (Family::V6, Self::Front) => {
                IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0xa, 0, 0, 0, 0, host as u16))
            }
            (Family::V6, Self::Back) => {
                IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0xb, 0, 0, 0, 0, host as u16))
            }
        }
    }
}

/// Whether any instance can have this address as a VIP, so that a VIP that a reload left behind is found too.
pub(crate) fn is_vip(address: IpAddr) -> bool {
    let (family, host) = match address {
        IpAddr::V4(address) => (Family::V4, address.octets()[3]),
        IpAddr::V6(address) => (Family::V6, address.octets()[15]),
    };
    host >= FIRST_VIP && Lan::ALL.iter().any(|lan| lan.address(family, host) == address)
}
