//! Lists the interfaces that are ports of a bridge, bond or similar interface.

use std::collections::BTreeMap;
use std::io;

use netlink_packet_route::link::{InfoPortKind, LinkAttribute, LinkInfo, LinkMessage};
use vrrpd_host::netlink::{RouteNetlinkMessage, link_infos, request_links};
use vrrpd_model::units::IfIndex;
use vrrpd_proto::doctor::{Port, PortKind};

use crate::kernel::netlink::Requests;

pub(super) fn read() -> io::Result<BTreeMap<IfIndex, Port>> {
    let mut ports = BTreeMap::new();
    for entry in Requests::new()?.dump(&request_links())? {
        if let RouteNetlinkMessage::NewLink(link) = entry
            && let Some(index) = IfIndex::new(link.header.index)
            && let Some(kind) = kind_of(&link)
            && let Some(controller) = controller_of(&link)
        {
            ports.insert(index, Port { controller, kind });
        }
    }
    Ok(ports)
}

fn kind_of(link: &LinkMessage) -> Option<PortKind> {
    link_infos(link).iter().find_map(|info| match info {
        // The member of a VRF still passes packets to the IP layer.
        LinkInfo::PortKind(InfoPortKind::Vrf) => None,
        LinkInfo::PortKind(InfoPortKind::Bridge) => Some(PortKind::Bridge),
        LinkInfo::PortKind(InfoPortKind::Bond) => Some(PortKind::Bond),
        LinkInfo::PortKind(InfoPortKind::Other(name)) if name == "openvswitch" => Some(PortKind::OpenVswitch),
        LinkInfo::PortKind(_) => Some(PortKind::Other),
        _ => None,
    })
}

fn controller_of(link: &LinkMessage) -> Option<IfIndex> {
    link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::Controller(index) => IfIndex::new(*index),
        _ => None,
    })
}
