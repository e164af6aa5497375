//! Builds the netlink messages that create, change and delete VMAC and ipvlan interfaces.

use netlink_packet_route::link::{
    InfoData, InfoIpVlan, InfoKind, InfoMacVlan, IpVlanFlags, IpVlanMode, LinkAttribute, LinkInfo,
    LinkMessage, MacVlanMode,
};
use rtnetlink::LinkUnspec;
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::{IpvlanMode, OwnInterface, OwnKind};
use vrrpd_model::units::{IfIndex, IfName, MacAddr};
use vrrpd_proto::engine::InterfaceRequest;

/// Builds the netlink request that creates a VMAC or ipvlan interface in the down state.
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
    let link = LinkUnspec::new_with_index(index.get()).controller(vrf.map_or(0, IfIndex::get));
    RouteNetlinkMessage::SetLink(link.build())
}

pub(super) fn set_up(index: IfIndex, up: bool) -> RouteNetlinkMessage {
    let link = LinkUnspec::new_with_index(index.get());
    RouteNetlinkMessage::SetLink(if up { link.up() } else { link.down() }.build())
}

pub(super) fn set_mac(index: IfIndex, mac: MacAddr) -> RouteNetlinkMessage {
    RouteNetlinkMessage::SetLink(LinkUnspec::new_with_index(index.get()).address(mac.0.to_vec()).build())
}

pub(super) fn rename(index: IfIndex, name: &IfName) -> RouteNetlinkMessage {
    RouteNetlinkMessage::SetLink(LinkUnspec::new_with_index(index.get()).name(name.as_str()).build())
}

pub(super) fn remove(index: IfIndex) -> RouteNetlinkMessage {
    RouteNetlinkMessage::DelLink(LinkUnspec::new_with_index(index.get()).build())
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
