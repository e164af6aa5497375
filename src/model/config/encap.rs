//! `encap`: the lightweight tunnel of a route or of one of its next hops.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// The encapsulation that a route applies to packets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Encap {
    /// `encap ip`: an IPv4 header.
    Ip(Tunnel),
    /// `encap ip6`: an IPv6 header.
    Ip6(Tunnel),
    /// `encap mpls`: labels, outermost first, 20 bits each.
    Mpls(Vec<u32>),
    /// `encap ila`: the locator for Identifier Locator Addressing.
    Ila(u64),
}

/// Fields of the outer header that an IP tunnel adds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tunnel {
    /// `id`: tunnel ID.
    pub id: Option<u64>,
    /// `dst`: outer destination address, in the tunnel's family.
    pub destination: Option<IpAddr>,
    /// `src`: outer source address, in the tunnel's family.
    pub source: Option<IpAddr>,
    /// Traffic class of the outer header: `tos` for IPv4, `tc` for IPv6.
    pub tos: Option<u8>,
    /// TTL of the outer header: `ttl` for IPv4, `hoplimit` for IPv6.
    pub ttl: Option<u8>,
    /// `flags`: tunnel flags.
    pub flags: Option<u16>,
}
