//! What the messages of the kernel say of links and addresses, as far as everybody who asks needs it.

use std::net::IpAddr;

use rtnetlink::packet_route::address::{AddressAttribute, AddressMessage};
use rtnetlink::packet_route::link::{
    InfoData, InfoIpVlan, InfoKind, InfoMacVlan, IpVlanMode, LinkAttribute, LinkExtentMask, LinkInfo,
    LinkMessage, MacVlanMode,
};

use super::RouteNetlinkMessage;

/// What an interface is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// As keepalived makes them for `use_vmac`.
    PrivateMacvlan,
    /// A macvlan of another mode.
    Macvlan,
    /// As keepalived makes them for `use_ipvlan`.
    L2Ipvlan,
    /// An ipvlan of another mode.
    Ipvlan,
    /// A routing domain.
    Vrf,
    /// Anything else.
    Other,
}

impl Kind {
    /// That of the interface that a message is about.
    pub fn of(link: &LinkMessage) -> Self {
        let infos = infos(link);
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

/// The request for all links, without their statistics.
pub fn request_links() -> RouteNetlinkMessage {
    let mut message = LinkMessage::default();
    message.attributes.push(LinkAttribute::ExtMask(vec![LinkExtentMask::SkipStats]));
    RouteNetlinkMessage::GetLink(message)
}

/// The request for all addresses of both families.
pub fn request_addresses() -> RouteNetlinkMessage {
    RouteNetlinkMessage::GetAddress(AddressMessage::default())
}

/// What is particular to the kind of an interface.
pub fn infos(link: &LinkMessage) -> &[LinkInfo] {
    let infos = link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::LinkInfo(infos) => Some(infos.as_slice()),
        _ => None,
    });
    infos.unwrap_or_default()
}

/// The name of an interface, if it is text.
pub fn name_of(link: &LinkMessage) -> Option<&str> {
    link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::IfName(name) => Some(name.as_str()),
        _ => None,
    })
}

/// The index of the interface that one stands on, when that is in the same network namespace.
pub fn parent_of(link: &LinkMessage) -> Option<u32> {
    let is_elsewhere = |attribute: &LinkAttribute| matches!(attribute, LinkAttribute::LinkNetNsId(_));
    link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::Link(index) if !link.attributes.iter().any(is_elsewhere) => Some(*index),
        _ => None,
    })
}

/// The address itself, not the other end of a point-to-point link.
pub fn own_address(message: &AddressMessage) -> Option<IpAddr> {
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
