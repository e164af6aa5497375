//! Converts netlink link and address messages to vrrpd's own types.

use netlink_packet_route::AddressFamily;
use netlink_packet_route::address::{AddressAttribute, AddressFlags, AddressMessage};
use netlink_packet_route::link::{
    InfoPortKind, LinkAttribute, LinkFlags, LinkInfo, LinkLayerType, LinkMessage,
};
use rtnetlink::LinkUnspec;
use vrrpd_host::netlink::{Kind, RouteNetlinkMessage, link_infos, local_address, name_of, parent_of};
use vrrpd_model::units::{IfIndex, IfName, MacAddr};
use vrrpd_proto::track::{Link, LinkAddress, Stacking, StackingKind};

/// The netlink request that queries one interface.
pub(crate) fn request_link(index: IfIndex) -> RouteNetlinkMessage {
    RouteNetlinkMessage::GetLink(LinkUnspec::new_with_index(index.get()).build())
}

/// The netlink request that queries the interface with this name.
pub(crate) fn request_link_by_name(name: &IfName) -> RouteNetlinkMessage {
    RouteNetlinkMessage::GetLink(LinkUnspec::new_with_name(name.as_str()).build())
}

/// Converts a link message. Returns `None` for messages of another family, such as those about bridge ports.
pub(crate) fn link_of(message: &LinkMessage) -> Option<Link> {
    if message.header.interface_family != AddressFamily::Unspec {
        return None;
    }
    let flags = message.header.flags;
    let mut link = Link {
        index: IfIndex::new(message.header.index)?,
        name: name_of(message).and_then(IfName::new).or_else(|| nameless(message.header.index))?,
        up: flags.contains(LinkFlags::Up | LinkFlags::Running),
        loopback: flags.contains(LinkFlags::Loopback),
        multicast: flags.contains(LinkFlags::Multicast),
        noarp: flags.contains(LinkFlags::Noarp),
        mac: None,
        mtu: 0,
        stacking: over(message),
        vrf: vrf(message),
    };
    let ethernet = message.header.link_layer_type == LinkLayerType::Ether;
    for attribute in &message.attributes {
        match attribute {
            LinkAttribute::Address(bytes) if ethernet => {
                link.mac = <[u8; 6]>::try_from(bytes.as_slice()).ok().map(MacAddr);
            }
            LinkAttribute::Mtu(mtu) => link.mtu = *mtu,
            _ => {}
        }
    }
    Some(link)
}

/// Converts an address message. Returns `None` if it is neither IPv4 nor IPv6, or has no interface.
pub(crate) fn address_of(message: &AddressMessage) -> Option<LinkAddress> {
    let all = message.attributes.iter().find_map(|attribute| match attribute {
        AddressAttribute::Flags(all) => Some(*all),
        _ => None,
    });
    let flags = all.unwrap_or(AddressFlags::from_bits_retain(message.header.flags.bits().into()));
    Some(LinkAddress {
        interface: IfIndex::new(message.header.index)?,
        address: local_address(message)?,
        prefix_len: message.header.prefix_len,
        secondary: flags.contains(AddressFlags::Secondary),
        tentative: flags.intersects(AddressFlags::Tentative | AddressFlags::Dadfailed),
    })
}

/// The parent and mode of a macvlan or ipvlan interface.
fn over(message: &LinkMessage) -> Option<Stacking> {
    let kind = match Kind::of(message) {
        Kind::PrivateMacvlan => StackingKind::PrivateMacvlan,
        Kind::Macvlan => StackingKind::OtherMacvlan,
        Kind::L2Ipvlan => StackingKind::IpvlanL2,
        Kind::Ipvlan => StackingKind::OtherIpvlan,
        Kind::Vrf | Kind::Other => return None,
    };
    Some(Stacking { parent: parent_of(message).and_then(IfIndex::new), kind })
}

/// The VRF that an interface belongs to.
fn vrf(message: &LinkMessage) -> Option<IfIndex> {
    let is_port =
        link_infos(message).iter().any(|info| matches!(info, LinkInfo::PortKind(InfoPortKind::Vrf)));
    message.attributes.iter().filter(|_| is_port).find_map(|attribute| match attribute {
        LinkAttribute::Controller(index) => IfIndex::new(*index),
        _ => None,
    })
}

/// A placeholder for an interface name that is not UTF-8. No configuration can contain such a name, and a
/// renamed interface must not keep its old one.
fn nameless(index: u32) -> Option<IfName> {
    IfName::new(&format!("?{index}"))
}

#[cfg(test)]
mod tests {
    use netlink_packet_core::NetlinkPayload;
    use vrrpd_host::netlink::{HEADER, parse};

    use super::*;

    const NOT_UTF8: &[u8] = b"\xe9\0";

    fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
        let length = u16::try_from(4 + value.len()).unwrap();
        let mut bytes = [&length.to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
        bytes.resize(bytes.len().next_multiple_of(4), 0);
        bytes
    }

    fn message(kind: u16, family_header: &[u8], attributes: &[Vec<u8>]) -> Vec<u8> {
        let body = [family_header, &attributes.concat()].concat();
        let length = u32::try_from(HEADER + body.len()).unwrap();
        [&length.to_ne_bytes()[..], &kind.to_ne_bytes(), &[0; 10], &body].concat()
    }

    fn parsed(message: &[u8]) -> RouteNetlinkMessage {
        let NetlinkPayload::InnerMessage(parsed) = parse(message).expect("it can be read").payload else {
            panic!("no message")
        };
        parsed
    }

    /// Parses a message for interface 7, an Ethernet link that is up and running.
    fn link(attributes: &[Vec<u8>]) -> Option<Link> {
        let head = [&[0, 0, 1, 0][..], &7_u32.to_ne_bytes(), &0x1043_u32.to_ne_bytes(), &[0; 4]].concat();
        match parsed(&message(libc::RTM_NEWLINK, &head, attributes)) {
            RouteNetlinkMessage::NewLink(message) => link_of(&message),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn an_attribute_that_cannot_be_read_hides_nothing_else() {
        let mode = |rest: Vec<u8>| {
            let data = [attribute(1, &1_u32.to_ne_bytes()), rest].concat();
            attribute(18, &[attribute(1, b"macvlan\0"), attribute(2, &data)].concat())
        };
        let good = [
            attribute(3, b"eth0\0"),
            attribute(1, &[2, 0, 0, 0, 0, 1]),
            attribute(4, &1400_u32.to_ne_bytes()),
            attribute(5, &3_u32.to_ne_bytes()),
        ];
        let wanted = Link {
            mac: Some(MacAddr([2, 0, 0, 0, 0, 1])),
            mtu: 1400,
            stacking: Some(Stacking { parent: IfIndex::new(3), kind: StackingKind::PrivateMacvlan }),
            ..Link::plain(IfIndex::new(7).unwrap(), IfName::new("eth0").unwrap())
        };
        let cases = [
            ("nothing", mode(Vec::new())),
            ("alias", [mode(Vec::new()), attribute(20, NOT_UTF8)].concat()),
            ("queue discipline", [attribute(6, NOT_UTF8), mode(Vec::new())].concat()),
            ("a number of one byte", [attribute(33, &[]), mode(Vec::new())].concat()),
            ("an option of the macvlan", mode(attribute(2, &[1]))),
        ];
        for (what, other) in cases {
            let attributes = [&[other], &good[..]].concat();
            assert_eq!(link(&attributes).as_ref(), Some(&wanted), "{what}");
        }
    }

    #[test]
    fn a_label_that_cannot_be_read_does_not_hide_the_address() {
        let head = [&[2, 24, 0, 0][..], &7_u32.to_ne_bytes()].concat();
        let attributes = [attribute(3, NOT_UTF8), attribute(2, &[192, 0, 2, 1])];
        let RouteNetlinkMessage::DelAddress(gone) = parsed(&message(libc::RTM_DELADDR, &head, &attributes))
        else {
            panic!("an address")
        };
        assert_eq!(address_of(&gone).map(|gone| gone.address), Some([192, 0, 2, 1].into()));
    }

    #[test]
    fn non_utf8_interface_name_gets_a_placeholder() {
        let name = link(&[attribute(3, NOT_UTF8)]).map(|link| link.name);
        assert_eq!(name, IfName::new("?7"), "the previous name is replaced");
    }
}
