//! The rtnetlink messages for links, addresses, routes and rules. Other messages (traffic control,
//! neighbours, statistics) are not parsed.

use netlink_packet_core::{
    DecodeError, Emitable, NetlinkDeserializable, NetlinkHeader, NetlinkSerializable, NlasIterator, Parseable,
};
use netlink_packet_route::address::AddressMessage;
use netlink_packet_route::link::LinkMessage;
use netlink_packet_route::neighbour::NeighbourMessage;
use netlink_packet_route::route::RouteMessage;
use netlink_packet_route::rule::RuleMessage;

/// Size of a netlink message header in bytes.
pub const HEADER: usize = 16;

/// An rtnetlink message about a link, address, route, rule or neighbor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RouteNetlinkMessage {
    NewLink(LinkMessage),
    DelLink(LinkMessage),
    GetLink(LinkMessage),
    SetLink(LinkMessage),
    NewAddress(AddressMessage),
    DelAddress(AddressMessage),
    GetAddress(AddressMessage),
    NewRoute(RouteMessage),
    DelRoute(RouteMessage),
    GetRoute(RouteMessage),
    NewRule(RuleMessage),
    DelRule(RuleMessage),
    GetRule(RuleMessage),
    NewNeighbour(NeighbourMessage),
    DelNeighbour(NeighbourMessage),
    GetNeighbour(NeighbourMessage),
}

impl RouteNetlinkMessage {
    /// Returns the type number and the payload of the rtnetlink message.
    fn parts(&self) -> (u16, &dyn Emitable) {
        match self {
            Self::NewLink(link) => (libc::RTM_NEWLINK, link),
            Self::DelLink(link) => (libc::RTM_DELLINK, link),
            Self::GetLink(link) => (libc::RTM_GETLINK, link),
            Self::SetLink(link) => (libc::RTM_SETLINK, link),
            Self::NewAddress(address) => (libc::RTM_NEWADDR, address),
            Self::DelAddress(address) => (libc::RTM_DELADDR, address),
            Self::GetAddress(address) => (libc::RTM_GETADDR, address),
            Self::NewRoute(route) => (libc::RTM_NEWROUTE, route),
            Self::DelRoute(route) => (libc::RTM_DELROUTE, route),
            Self::GetRoute(route) => (libc::RTM_GETROUTE, route),
            Self::NewRule(rule) => (libc::RTM_NEWRULE, rule),
            Self::DelRule(rule) => (libc::RTM_DELRULE, rule),
            Self::GetRule(rule) => (libc::RTM_GETRULE, rule),
            Self::NewNeighbour(neighbor) => (libc::RTM_NEWNEIGH, neighbor),
            Self::DelNeighbour(neighbor) => (libc::RTM_DELNEIGH, neighbor),
            Self::GetNeighbour(neighbor) => (libc::RTM_GETNEIGH, neighbor),
        }
    }
}

impl NetlinkSerializable for RouteNetlinkMessage {
    fn message_type(&self) -> u16 {
        self.parts().0
    }

    fn buffer_len(&self) -> usize {
        self.parts().1.buffer_len()
    }

    fn serialize(&self, buffer: &mut [u8]) {
        self.parts().1.emit(buffer);
    }
}

impl NetlinkDeserializable for RouteNetlinkMessage {
    type Error = DecodeError;

    /// Parses a new or deleted link, address, route or rule, or a neighbor entry.
    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        match header.message_type {
            libc::RTM_NEWLINK => parse_link(payload).map(Self::NewLink),
            libc::RTM_DELLINK => parse_link(payload).map(Self::DelLink),
            libc::RTM_NEWADDR => AddressMessage::parse(payload).map(Self::NewAddress),
            libc::RTM_DELADDR => AddressMessage::parse(payload).map(Self::DelAddress),
            libc::RTM_NEWROUTE => RouteMessage::parse(payload).map(Self::NewRoute),
            libc::RTM_DELROUTE => RouteMessage::parse(payload).map(Self::DelRoute),
            libc::RTM_NEWRULE => RuleMessage::parse(payload).map(Self::NewRule),
            libc::RTM_DELRULE => RuleMessage::parse(payload).map(Self::DelRule),
            libc::RTM_NEWNEIGH => NeighbourMessage::parse(payload).map(Self::NewNeighbour),
            other => Err(DecodeError::from(format!(
                "netlink message type {other} is not a link, address, route, rule or neighbor message"
            ))),
        }
    }
}

/// The link attributes that vrrpd uses. Parsing the dozens of others would waste time and memory on a host
/// with thousands of VMACs.
const USED_LINK_ATTRIBUTES: [u16; 8] = [
    libc::IFLA_ADDRESS,
    libc::IFLA_IFNAME,
    libc::IFLA_MTU,
    libc::IFLA_LINK,
    libc::IFLA_MASTER,
    libc::IFLA_LINKINFO,
    libc::IFLA_GROUP,
    libc::IFLA_LINK_NETNSID,
];

fn parse_link(payload: &[u8]) -> Result<LinkMessage, DecodeError> {
    const HEAD: usize = 16;
    let Some((head, attributes)) = payload.split_at_checked(HEAD) else { return LinkMessage::parse(payload) };
    let mut wanted = Vec::with_capacity(payload.len());
    wanted.extend_from_slice(head);
    for attribute in NlasIterator::new(attributes) {
        let attribute = attribute?;
        if USED_LINK_ATTRIBUTES.contains(&attribute.kind()) {
            let length = usize::from(attribute.length());
            wanted.extend(attribute.into_inner().iter().take(length));
            wanted.resize(wanted.len().next_multiple_of(4), 0);
        }
    }
    LinkMessage::parse(&wanted[..])
}
