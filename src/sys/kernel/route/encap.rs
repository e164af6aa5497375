//! Encodes lightweight tunnels (`linux/lwtunnel.h`) by hand, because netlink-packet-route lacks some types
//! and nests others differently from keepalived.

use std::net::IpAddr;

use netlink_packet_core::DefaultNla;
use netlink_packet_route::route::RouteAttribute;
use vrrpd_model::config::{Encap, Tunnel};

use crate::kernel::netlink::Attributes;

/// The route attribute types `RTA_ENCAP_TYPE` and `RTA_ENCAP`.
const KIND: u16 = 21;
const CONTENT: u16 = 22;

/// The encapsulation types (`LWTUNNEL_ENCAP_*`).
const MPLS: u16 = 1;
const IP: u16 = 2;
const ILA: u16 = 3;
const IP6: u16 = 4;

/// The attribute types of an IP tunnel (`LWTUNNEL_IP_*`, the same as `LWTUNNEL_IP6_*`).
const ID: u16 = 1;
const DESTINATION: u16 = 2;
const SOURCE: u16 = 3;
const TTL: u16 = 4;
const TOS: u16 = 5;
const FLAGS: u16 = 6;

/// The attribute types `MPLS_IPTUNNEL_DST` and `ILA_ATTR_LOCATOR`.
const LABELS: u16 = 1;
const LOCATOR: u16 = 1;

/// The bottom-of-stack bit of an MPLS label (RFC 3032 §2.1).
const BOTTOM_OF_STACK: u32 = 0x100;

/// The `RTA_ENCAP` and `RTA_ENCAP_TYPE` attributes for an encapsulation.
pub(super) fn attributes(encap: &Encap) -> [RouteAttribute; 2] {
    let (kind, content) = match encap {
        Encap::Ip(way) => (IP, tunnel(way)),
        Encap::Ip6(way) => (IP6, tunnel(way)),
        Encap::Mpls(stack) => (MPLS, attribute(LABELS, &labels(stack))),
        Encap::Ila(locator) => (ILA, attribute(LOCATOR, &locator.to_be_bytes())),
    };
    [
        RouteAttribute::Other(DefaultNla::new(CONTENT, content)),
        RouteAttribute::Other(DefaultNla::new(KIND, kind.to_ne_bytes().to_vec())),
    ]
}

fn tunnel(tunnel: &Tunnel) -> Vec<u8> {
    let address = |kind, address: Option<IpAddr>| match address {
        Some(IpAddr::V4(address)) => attribute(kind, &address.octets()),
        Some(IpAddr::V6(address)) => attribute(kind, &address.octets()),
        None => Vec::new(),
    };
    let byte = |kind, value: Option<u8>| value.map(|value| attribute(kind, &[value])).unwrap_or_default();
    [
        tunnel.id.map(|id| attribute(ID, &id.to_be_bytes())).unwrap_or_default(),
        address(DESTINATION, tunnel.destination),
        address(SOURCE, tunnel.source),
        byte(TOS, tunnel.tos),
        byte(TTL, tunnel.ttl),
        // In host byte order, as keepalived sends the flags and `ip` shows them.
        tunnel.flags.map(|flags| attribute(FLAGS, &flags.to_ne_bytes())).unwrap_or_default(),
    ]
    .concat()
}

/// Encodes an MPLS label stack, with each label in the upper 20 bits of its entry.
fn labels(stack: &[u32]) -> Vec<u8> {
    let last = stack.len().saturating_sub(1);
    let entry = |(index, label): (usize, &u32)| {
        let bottom = if index == last { BOTTOM_OF_STACK } else { 0 };
        (label << 12 | bottom).to_be_bytes()
    };
    stack.iter().enumerate().flat_map(entry).collect()
}

/// A netlink attribute with its padding.
fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    Attributes::default().bytes(kind, value).into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks that route tunnels encode to the same `RTA_ENCAP` bytes that keepalived 2.4.3 sent for them.
    #[test]
    fn tunnels_are_keepalived_s_byte_by_byte() {
        let ip = |text: &str| Some(text.parse().unwrap());
        let full = Tunnel {
            id: Some(5),
            destination: ip("192.0.2.77"),
            source: ip("192.0.2.78"),
            tos: Some(8),
            ttl: Some(64),
            flags: Some(5),
        };
        let cases: &[(Encap, u16, &[u8])] = &[
            (
                Encap::Ip(full),
                IP,
                b"\x0c\0\x01\0\0\0\0\0\0\0\0\x05\x08\0\x02\0\xc0\0\x02\x4d\x08\0\x03\0\xc0\0\x02\x4e\
                  \x05\0\x05\0\x08\0\0\0\x05\0\x04\0\x40\0\0\0\x06\0\x06\0\x05\0\0\0",
            ),
            (
                Encap::Ip6(Tunnel { destination: ip("2001:db8::77"), ..Tunnel::default() }),
                IP6,
                b"\x14\0\x02\0\x20\x01\x0d\xb8\0\0\0\0\0\0\0\0\0\0\0\x77",
            ),
            (Encap::Mpls(vec![100, 200]), MPLS, b"\x0c\0\x01\0\0\x06\x40\0\0\x0c\x81\0"),
            (Encap::Ila(0x0001_0002_0003_abcd), ILA, b"\x0c\0\x01\0\0\x01\0\x02\0\x03\xab\xcd"),
        ];
        for (encap, kind, content) in cases {
            let want = [
                RouteAttribute::Other(DefaultNla::new(CONTENT, content.to_vec())),
                RouteAttribute::Other(DefaultNla::new(KIND, kind.to_ne_bytes().to_vec())),
            ];
            assert_eq!(attributes(encap), want, "{encap:?}");
        }
    }
}
