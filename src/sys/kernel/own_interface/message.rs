//! Builds the netlink messages that create, change and delete VMAC and ipvlan interfaces.

use netlink_packet_route::link::{
    InfoData, InfoIpVlan, InfoKind, InfoMacVlan, IpVlanFlags, IpVlanMode, LinkAttribute, LinkFlags, LinkInfo,
    LinkMessage, MacVlanMode,
};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::{IpvlanMode, OwnInterface, OwnKind};
use vrrpd_model::units::{IfIndex, IfName, MacAddr};
use vrrpd_proto::engine::InterfaceRequest;

/// Queries an interface by name.
pub(super) fn get_by_name(name: &IfName) -> RouteNetlinkMessage {
    let mut message = LinkMessage::default();
    message.attributes.push(LinkAttribute::IfName(name.as_str().to_owned()));
    RouteNetlinkMessage::GetLink(message)
}

/// Queries an interface by index.
pub(super) fn get_by_index(index: IfIndex) -> RouteNetlinkMessage {
    RouteNetlinkMessage::GetLink(link_message(index))
}

/// Creates the interface in the down state.
pub(super) fn create(make: &InterfaceRequest, group: u32) -> RouteNetlinkMessage {
    let own = &make.interface;
    let mut message = LinkMessage::default();
    let attributes = &mut message.attributes;
    attributes.push(LinkAttribute::IfName(own.name.as_str().to_owned()));
    attributes.push(LinkAttribute::Link(make.parent.get()));
    attributes.push(LinkAttribute::Group(group));
    attributes.extend(make.vrf.map(|vrf| LinkAttribute::Controller(vrf.get())));
    if let OwnKind::Vmac(mac) = own.kind {
        attributes.push(LinkAttribute::Address(mac.0.to_vec()));
    }
    attributes.push(LinkAttribute::LinkInfo(kind(own)));
    RouteNetlinkMessage::NewLink(message)
}

/// Moves an interface into a VRF, or out of any with `None`.
pub(super) fn set_vrf(index: IfIndex, vrf: Option<IfIndex>) -> RouteNetlinkMessage {
    let mut message = link_message(index);
    message.attributes.push(LinkAttribute::Controller(vrf.map_or(0, IfIndex::get)));
    RouteNetlinkMessage::SetLink(message)
}

/// Sets an interface up or down.
pub(super) fn set_up(index: IfIndex, up: bool) -> RouteNetlinkMessage {
    let mut message = link_message(index);
    message.header.flags = if up { LinkFlags::Up } else { LinkFlags::empty() };
    message.header.change_mask = LinkFlags::Up;
    RouteNetlinkMessage::SetLink(message)
}

/// Changes the MAC address of an interface.
pub(super) fn set_mac(index: IfIndex, mac: MacAddr) -> RouteNetlinkMessage {
    let mut message = link_message(index);
    message.attributes.push(LinkAttribute::Address(mac.0.to_vec()));
    RouteNetlinkMessage::SetLink(message)
}

/// Renames an interface.
pub(super) fn rename(index: IfIndex, name: &IfName) -> RouteNetlinkMessage {
    let mut message = link_message(index);
    message.attributes.push(LinkAttribute::IfName(name.as_str().to_owned()));
    RouteNetlinkMessage::SetLink(message)
}

/// Deletes an interface.
pub(super) fn remove(index: IfIndex) -> RouteNetlinkMessage {
    RouteNetlinkMessage::DelLink(link_message(index))
}

fn link_message(index: IfIndex) -> LinkMessage {
    let mut message = LinkMessage::default();
    message.header.index = index.get();
    message
}

fn kind(own: &OwnInterface) -> Vec<LinkInfo> {
    let (kind, data) = match &own.kind {
        OwnKind::Vmac(_) => {
            (InfoKind::MacVlan, InfoData::MacVlan(vec![InfoMacVlan::Mode(MacVlanMode::Private)]))
        }
        OwnKind::Ipvlan { mode, .. } => {
            let flags = match mode {
                IpvlanMode::Bridge => IpVlanFlags::empty(),
                IpvlanMode::Private => IpVlanFlags::Private,
                IpvlanMode::Vepa => IpVlanFlags::Vepa,
            };
            let data = vec![InfoIpVlan::Mode(IpVlanMode::L2), InfoIpVlan::Flags(flags)];
            (InfoKind::IpVlan, InfoData::IpVlan(data))
        }
    };
    vec![LinkInfo::Kind(kind), LinkInfo::Data(data)]
}
