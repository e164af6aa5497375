//! The messages between a node that drains and its successor.
//!
//! A signal is an IP packet of protocol 253 (RFC 3692) for the multicast address of VRRP, in a frame for the peer's MAC
//! address. No host routes or answers such a packet, and the peer reads it from a packet socket, ahead of its firewall.
//! A query has a reserved source address, so a switch passes it exactly if it passes the forwarded segments, which have
//! the addresses of clients. The payload is:
//!
//! | Byte | Content |
//! |--|--|
//! | 0 to 3 | `DRAI` |
//! | 4 | The kind |
//! | 5 | The IP version of the virtual router |
//! | 6 | The VRID |
//! | 7 | The IP version of the query, or of the query that is answered |
//! | 8 to 11 | The cookie |

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::BitXor;

use pnet::packet::ipv4::{self, Ipv4Packet};
use pnet::packet::ipv6::Ipv6Packet;
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{Family, IfIndex, Instant, MacAddr, Vrid};

use crate::packet::IpHeader;

const MAGIC: [u8; 4] = *b"DRAI";
const PAYLOAD_LEN: u16 = 12;
const IPV4_HEADER_LEN: u16 = 20;
const IPV6_HEADER_LEN: u16 = 40;
const IPV4_GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 18);
const IPV6_GROUP: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12);

/// A message about the drain of one virtual router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Signal {
    /// The source address of the frame.
    pub sender: MacAddr,
    /// The source address of the packet.
    pub source: IpAddr,
    pub family: Family,
    pub vrid: Vrid,
    /// The family of the query. An instance can have VIPs of both, and a switch may filter only one.
    pub query_family: Family,
    pub cookie: Cookie,
    pub kind: SignalKind,
}

/// A number that the node that asks chooses, and that the other repeats. An answer from another host or for an earlier
/// drain therefore has no effect. Its last byte is an `InstanceTag`, except in the requests of 2.0.0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cookie(pub u32);

impl Cookie {
    /// The lower bits of a time differ for each request, and other hosts do not know them.
    pub(super) fn new(time: Instant, tag: InstanceTag) -> Self {
        Self((time.as_nanos() as u32) << u8::BITS | u32::from(tag.0))
    }

    pub(crate) fn tag(self) -> InstanceTag {
        InstanceTag(self.0 as u8)
    }
}

/// Tells the signals of unicast instances apart that share a VRID and an interface. Their MAC addresses may be the
/// same too, and a query has a reserved source address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InstanceTag(u8);

impl InstanceTag {
    /// Combines the bytes of the lowest advertised VIP, which is the same on every node.
    pub(crate) fn of(instance: &VrrpInstance) -> Self {
        let bytes = match instance.advertised_vips().min() {
            Some(IpAddr::V4(vip)) => vip.to_ipv6_compatible().octets(),
            Some(IpAddr::V6(vip)) => vip.octets(),
            None => return Self(0),
        };
        Self(bytes.into_iter().fold(0, u8::bitxor))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignalKind {
    /// The successor forwards, and asks whether its predecessor drains.
    Query {
        has_egress_hook: bool,
    },
    /// The successor does not forward, although it has the keyword.
    CannotForward,
    Draining,
    NotDraining,
    /// The predecessor drains, but may give that up when it has examined its connections.
    Examining,
    /// A backup asks for the MAC address of the master's interface, which the adverts do not show.
    AddressRequest,
    /// The answer to [`Self::AddressRequest`], which is sent from that MAC address.
    AddressReply,
    /// A backup asks its silent master whether it drains. Unlike a query, this does not show that it will take over.
    Inquiry,
    /// A master's answer to a query: it forwards nothing to the sender, because it has received no advert of that node.
    AdvertMissing,
    /// Accompanies each query of a master whose own check fails. 2.0.0 ignores it.
    CheckFailing,
}

/// A signal with its destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutgoingSignal {
    pub interface: IfIndex,
    pub to: MacAddr,
    pub signal: Signal,
}

impl SignalKind {
    /// The kinds in the order of their numbers. A signal with a later number is ignored.
    const ALL: [Self; 11] = [
        Self::Query { has_egress_hook: true },
        Self::Query { has_egress_hook: false },
        Self::CannotForward,
        Self::Draining,
        Self::NotDraining,
        Self::Examining,
        Self::AddressRequest,
        Self::AddressReply,
        Self::Inquiry,
        Self::AdvertMissing,
        Self::CheckFailing,
    ];

    fn number(self) -> u8 {
        match self {
            Self::Query { has_egress_hook: true } => 0,
            Self::Query { has_egress_hook: false } => 1,
            Self::CannotForward => 2,
            Self::Draining => 3,
            Self::NotDraining => 4,
            Self::Examining => 5,
            Self::AddressRequest => 6,
            Self::AddressReply => 7,
            Self::Inquiry => 8,
            Self::AdvertMissing => 9,
            Self::CheckFailing => 10,
        }
    }
}

impl Signal {
    /// The IP protocol number of signals.
    pub const PROTOCOL: u8 = 253;

    /// Returns an address that no host has: the IPv4 dummy address (RFC 7600), or one of the discard prefix (RFC 6666).
    pub(super) fn reserved_source(family: Family) -> IpAddr {
        match family {
            Family::V4 => Ipv4Addr::new(192, 0, 0, 8).into(),
            Family::V6 => Ipv6Addr::new(0x100, 0, 0, 0, 0, 0, 0, 8).into(),
        }
    }

    /// Returns the IP packet.
    pub fn encode(&self) -> Vec<u8> {
        let destination = if self.source.is_ipv4() { IPV4_GROUP.into() } else { IPV6_GROUP.into() };
        let header =
            IpHeader { source: self.source, destination, protocol: Self::PROTOCOL, hop_limit: u8::MAX };
        let fields = [self.kind.number(), version(self.family), self.vrid.get(), version(self.query_family)];
        let payload = [MAGIC, fields, self.cookie.0.to_be_bytes()];
        header
            .encode(payload.as_flattened())
            .expect("the addresses are of one family, and the payload is short")
    }

    /// Parses an IP packet from `sender`. Returns `None` unless it is a signal.
    pub fn decode(sender: MacAddr, packet: &[u8]) -> Option<Self> {
        let (source, payload) = match packet.first()? >> 4 {
            4 => split_ipv4(packet)?,
            6 => split_ipv6(packet)?,
            _ => return None,
        };
        let (&[kind, family, vrid, query_family], rest) =
            payload.strip_prefix(&MAGIC)?.split_first_chunk()?;
        // An answer to a multicast sender would reach other hosts.
        if sender.0[0] & 1 != 0 {
            return None;
        }

        Some(Self {
            sender,
            source,
            family: family_of(family)?,
            vrid: Vrid::new(vrid)?,
            query_family: family_of(query_family)?,
            cookie: Cookie(u32::from_be_bytes(*rest.first_chunk()?)),
            kind: *SignalKind::ALL.get(usize::from(kind))?,
        })
    }
}

fn version(family: Family) -> u8 {
    match family {
        Family::V4 => 4,
        Family::V6 => 6,
    }
}

fn family_of(version: u8) -> Option<Family> {
    match version {
        4 => Some(Family::V4),
        6 => Some(Family::V6),
        _ => None,
    }
}

/// Returns the source address and the payload, if the header is that of a signal.
fn split_ipv4(packet: &[u8]) -> Option<(IpAddr, &[u8])> {
    let (header, payload) = packet.split_at_checked(IPV4_HEADER_LEN.into())?;
    let header = Ipv4Packet::new(header)?;
    let is_signal = header.get_header_length() == 5
        && header.get_total_length() >= IPV4_HEADER_LEN + PAYLOAD_LEN
        && header.get_fragment_offset() == 0
        && header.get_next_level_protocol().0 == Signal::PROTOCOL
        && header.get_destination() == IPV4_GROUP
        && header.get_checksum() == ipv4::checksum(&header);
    is_signal.then_some((header.get_source().into(), payload))
}

/// Like [`split_ipv4`].
fn split_ipv6(packet: &[u8]) -> Option<(IpAddr, &[u8])> {
    let (header, payload) = packet.split_at_checked(IPV6_HEADER_LEN.into())?;
    let header = Ipv6Packet::new(header)?;
    let is_signal = header.get_payload_length() >= PAYLOAD_LEN
        && header.get_next_header().0 == Signal::PROTOCOL
        && header.get_destination() == IPV6_GROUP;
    is_signal.then_some((header.get_source().into(), payload))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SENDER: MacAddr = MacAddr([2, 0, 0, 0, 0, 1]);
    const IPV4_HEADER: [u8; 20] =
        [0x45, 0, 0, 32, 0, 0, 0, 0, 255, 253, 0x1a, 0xc6, 192, 0, 0, 8, 224, 0, 0, 18];

    fn signal(query_family: Family, kind: SignalKind) -> Signal {
        Signal {
            sender: SENDER,
            source: Signal::reserved_source(query_family),
            family: Family::V6,
            vrid: Vrid::new(51).unwrap(),
            query_family,
            cookie: Cookie(0x0a0b_0c0d),
            kind,
        }
    }

    /// Nodes of different versions exchange these bytes.
    #[test]
    fn the_format_is_fixed() {
        let mut ipv6_header = vec![0x60, 0, 0, 0, 0, 12, 253, 255];
        for address in ["100::8", "ff02::12"] {
            ipv6_header.extend(address.parse::<Ipv6Addr>().unwrap().octets());
        }
        for (family, version, header) in [(Family::V4, 4, &IPV4_HEADER[..]), (Family::V6, 6, &ipv6_header)] {
            for (number, kind) in (0..).zip(SignalKind::ALL) {
                let mut packet = [header, b"DRAI", &[number, 6, 51, version, 10, 11, 12, 13]].concat();
                assert_eq!(signal(family, kind).encode(), packet);

                // Ethernet pads the frame.
                packet.resize(60, 0);
                assert_eq!(Signal::decode(SENDER, &packet), Some(signal(family, kind)));
            }
        }
    }

    #[test]
    fn other_and_truncated_packets_are_no_signals() {
        for (family, header_len) in [(Family::V4, 20), (Family::V6, 40)] {
            let valid = signal(family, SignalKind::Draining).encode();
            for length in 0..valid.len() {
                assert_eq!(Signal::decode(SENDER, &valid[..length]), None);
            }
            assert_eq!(Signal::decode(MacAddr([3, 0, 0, 0, 0, 1]), &valid), None);

            // Another destination, another program's payload, an unknown kind or IP version, and VRID 0.
            for (offset, value) in [(0, 19), (1, b'X'), (5, 255), (6, 5), (7, 0), (8, 5)] {
                let mut packet = valid.clone();
                packet[header_len - 1 + offset] = value;
                assert_eq!(Signal::decode(SENDER, &packet), None, "byte {offset}");
            }
        }
    }
}
