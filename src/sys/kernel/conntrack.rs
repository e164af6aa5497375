//! The messages of connection tracking, and the lookup of what NAT has done with a flow of this host.

use std::io;
use std::net::{IpAddr, SocketAddr};

use vrrpd_proto::track::{Flow, FlowProtocol};

use super::netlink::{Attributes, NetfilterMessage, Requests, attribute};
use super::sysctl;

/// `IPCTNL_MSG_CT_GET` of the subsystem `NFNL_SUBSYS_CTNETLINK`.
pub(super) const GET_ENTRY: u16 = 1 << 8 | 1;

pub(super) const CTA_TUPLE_ORIG: u16 = 1;
pub(super) const CTA_TUPLE_REPLY: u16 = 2;
const CTA_TUPLE_IP: u16 = 1;
const CTA_TUPLE_PROTO: u16 = 2;
const CTA_IP_V4_SRC: u16 = 1;
const CTA_IP_V4_DST: u16 = 2;
const CTA_IP_V6_SRC: u16 = 3;
const CTA_IP_V6_DST: u16 = 4;
const CTA_PROTO_NUM: u16 = 1;
const CTA_PROTO_SRC_PORT: u16 = 2;
const CTA_PROTO_DST_PORT: u16 = 3;
/// The attributes for the type and the code follow each of these.
const CTA_PROTO_ICMP_ID: u16 = 4;
const CTA_PROTO_ICMPV6_ID: u16 = 7;

const ICMP_ECHO_REQUEST: u8 = 8;
const ICMPV6_ECHO_REQUEST: u8 = 128;

/// Whether connection tracking has any entry. A request would load its modules on a host that does not use them.
pub fn is_in_use() -> bool {
    entry_count() > 0
}

pub(super) fn entry_count() -> u64 {
    let count = sysctl::read("net/netfilter/nf_conntrack_count");
    count.ok().and_then(|count| count.parse().ok()).unwrap_or_default()
}

/// Looks up single entries. Its first request may load a kernel module, and dropping it can block for milliseconds.
pub struct Translations(Requests<NetfilterMessage>);

impl Translations {
    /// Opens the netlink socket.
    pub fn new() -> io::Result<Self> {
        Requests::new().map(Self)
    }

    /// Whether NAT has given a recent flow of this host another destination.
    pub fn is_redirected(&mut self, flow: &Flow) -> bool {
        let family = if flow.source.is_ipv4() { libc::NFPROTO_IPV4 } else { libc::NFPROTO_IPV6 };
        let selector = Attributes::default().nested(CTA_TUPLE_ORIG, &tuple(flow));
        let Ok(entry) = self.0.get(NetfilterMessage::selecting(GET_ENTRY, family as u8, selector)) else {
            return false;
        };
        let Some(reply) = attribute(entry.attributes(), CTA_TUPLE_REPLY) else { return false };
        // The tuple of an echo reply has no ports.
        source_address(reply).is_some_and(|address| address != flow.destination.ip())
            || source(reply).is_some_and(|server| server.port() != flow.destination.port())
    }
}

fn tuple(flow: &Flow) -> Attributes {
    let addresses = match (flow.source.ip(), flow.destination.ip()) {
        (IpAddr::V4(source), IpAddr::V4(destination)) => Attributes::default()
            .value(CTA_IP_V4_SRC, source.octets())
            .value(CTA_IP_V4_DST, destination.octets()),
        (IpAddr::V6(source), IpAddr::V6(destination)) => Attributes::default()
            .value(CTA_IP_V6_SRC, source.octets())
            .value(CTA_IP_V6_DST, destination.octets()),
        _ => Attributes::default(),
    };
    let protocol = match flow.protocol {
        FlowProtocol::Tcp => ports(libc::IPPROTO_TCP, flow),
        FlowProtocol::Udp => ports(libc::IPPROTO_UDP, flow),
        FlowProtocol::Echo if flow.source.is_ipv4() => {
            echo(libc::IPPROTO_ICMP, CTA_PROTO_ICMP_ID, ICMP_ECHO_REQUEST, flow)
        }
        FlowProtocol::Echo => echo(libc::IPPROTO_ICMPV6, CTA_PROTO_ICMPV6_ID, ICMPV6_ECHO_REQUEST, flow),
    };
    Attributes::default().nested(CTA_TUPLE_IP, &addresses).nested(CTA_TUPLE_PROTO, &protocol)
}

fn ports(protocol: i32, flow: &Flow) -> Attributes {
    Attributes::default()
        .value(CTA_PROTO_NUM, [protocol as u8])
        .value(CTA_PROTO_SRC_PORT, flow.source.port().to_be_bytes())
        .value(CTA_PROTO_DST_PORT, flow.destination.port().to_be_bytes())
}

fn echo(protocol: i32, id_attribute: u16, request_type: u8, flow: &Flow) -> Attributes {
    Attributes::default()
        .value(CTA_PROTO_NUM, [protocol as u8])
        .value(id_attribute, flow.source.port().to_be_bytes())
        .value(id_attribute + 1, [request_type])
        .value(id_attribute + 2, [0])
}

/// Returns the source address and port of a tuple.
pub(super) fn source(tuple: &[u8]) -> Option<SocketAddr> {
    Some(SocketAddr::new(source_address(tuple)?, port(tuple, CTA_PROTO_SRC_PORT)?))
}

/// Returns the destination address and port of a tuple.
pub(super) fn destination(tuple: &[u8]) -> Option<SocketAddr> {
    Some(SocketAddr::new(address(tuple, CTA_IP_V4_DST, CTA_IP_V6_DST)?, port(tuple, CTA_PROTO_DST_PORT)?))
}

pub(super) fn is_tcp(tuple: &[u8]) -> bool {
    let protocol = attribute(tuple, CTA_TUPLE_PROTO).and_then(|protocol| attribute(protocol, CTA_PROTO_NUM));
    protocol == Some(&[libc::IPPROTO_TCP as u8])
}

fn source_address(tuple: &[u8]) -> Option<IpAddr> {
    address(tuple, CTA_IP_V4_SRC, CTA_IP_V6_SRC)
}

fn address(tuple: &[u8], ipv4: u16, ipv6: u16) -> Option<IpAddr> {
    let addresses = attribute(tuple, CTA_TUPLE_IP)?;
    Some(match attribute(addresses, ipv4) {
        Some(bytes) => IpAddr::from(*bytes.first_chunk::<4>()?),
        None => IpAddr::from(*attribute(addresses, ipv6)?.first_chunk::<16>()?),
    })
}

fn port(tuple: &[u8], kind: u16) -> Option<u16> {
    Some(u16::from_be_bytes(*attribute(attribute(tuple, CTA_TUPLE_PROTO)?, kind)?.first_chunk()?))
}
