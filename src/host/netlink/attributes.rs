//! Requests for links and addresses, and accessors for the attributes of the replies.

use std::net::IpAddr;

use netlink_packet_route::address::{AddressAttribute, AddressMessage};
use netlink_packet_route::link::{
    InfoData, InfoIpVlan, InfoKind, InfoMacVlan, IpVlanMode, LinkAttribute, LinkExtentMask, LinkInfo,
    LinkMessage, MacVlanMode,
};

use super::RouteNetlinkMessage;

/// The interface types that vrrpd distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A macvlan in private mode, as created for `use_vmac`.
    PrivateMacvlan,
    /// A macvlan that is not in private mode.
    Macvlan,
    /// An ipvlan in L2 mode, as created for `use_ipvlan`.
    L2Ipvlan,
    /// An ipvlan that is not in L2 mode.
    Ipvlan,
    Vrf,
    /// An interface type that vrrpd does not treat specially.
    Other,
}

impl Kind {
    /// Determines the interface type from a link message.
    pub fn of(link: &LinkMessage) -> Self {
        let infos = link_infos(link);
        let is =
            |kind: &InfoKind| infos.iter().any(|info| matches!(info, LinkInfo::Kind(own) if own == kind));
        let data = infos.iter().find_map(|info| match info {
            LinkInfo::Data(data) => Some(data),
            _ => None,
        });
        match data {
            Some(InfoData::MacVlan(options))
                if options.contains(&InfoMacVlan::Mode(MacVlanMode::Private)) =>
            {
                Self::PrivateMacvlan
            }
            Some(InfoData::IpVlan(options)) if options.contains(&InfoIpVlan::Mode(IpVlanMode::L2)) => {
                Self::L2Ipvlan
            }
            _ if is(&InfoKind::MacVlan) => Self::Macvlan,
            _ if is(&InfoKind::IpVlan) => Self::Ipvlan,
            _ if is(&InfoKind::Vrf) => Self::Vrf,
            _ => Self::Other,
        }
    }
}

/// Returns a netlink request that dumps all links, without their statistics.
pub fn request_links() -> RouteNetlinkMessage {
    let mut message = LinkMessage::default();
    message.attributes.push(LinkAttribute::ExtMask(vec![LinkExtentMask::SkipStats]));
    RouteNetlinkMessage::GetLink(message)
}

/// Returns a netlink request that dumps all IPv4 and IPv6 addresses.
pub fn request_addresses() -> RouteNetlinkMessage {
    RouteNetlinkMessage::GetAddress(AddressMessage::default())
}

/// Returns the `IFLA_LINKINFO` attributes, which depend on the interface type.
pub fn link_infos(link: &LinkMessage) -> &[LinkInfo] {
    let infos = link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::LinkInfo(infos) => Some(infos.as_slice()),
        _ => None,
    });
    infos.unwrap_or_default()
}

/// Returns the interface name, if it is valid UTF-8.
pub fn name_of(link: &LinkMessage) -> Option<&str> {
    link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::IfName(name) => Some(name.as_str()),
        _ => None,
    })
}

/// Returns the index of the parent interface, if that is in the same network namespace.
pub fn parent_of(link: &LinkMessage) -> Option<u32> {
    let is_elsewhere = |attribute: &LinkAttribute| matches!(attribute, LinkAttribute::LinkNetNsId(_));
    link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::Link(index) if !link.attributes.iter().any(is_elsewhere) => Some(*index),
        _ => None,
    })
}

/// Returns the local address of an address message, as opposed to the peer of a point-to-point link.
pub fn local_address(message: &AddressMessage) -> Option<IpAddr> {
    let (mut local, mut address) = (None, None);
    for attribute in &message.attributes {
        match attribute {
            AddressAttribute::Local(ip) => local = Some(*ip),
            AddressAttribute::Address(ip) => address = Some(*ip),
            _ => {}
        }
    }
    local.or(address)
}
