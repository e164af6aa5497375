//! Lists the interfaces that are ports of a bridge, bond or similar interface, and those that lead only to guests.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use netlink_packet_route::link::{InfoKind, InfoPortKind, LinkAttribute, LinkInfo, LinkMessage};
use vrrpd_doctor::{Port, PortKind};
use vrrpd_host::netlink::{RouteNetlinkMessage, link_infos, request_links};
use vrrpd_model::units::IfIndex;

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

/// Returns the veth interfaces, and the bridges whose only ports are veth or TAP interfaces.
pub(super) fn guest_links() -> io::Result<BTreeSet<IfIndex>> {
    let mut candidates = BTreeSet::new();
    let mut with_uplink = BTreeSet::new();
    for entry in Requests::new()?.dump(&request_links())? {
        let RouteNetlinkMessage::NewLink(link) = entry else { continue };
        if has_type(&link, &[InfoKind::Bridge, InfoKind::Veth]) {
            candidates.extend(IfIndex::new(link.header.index));
        }
        if !has_type(&link, &[InfoKind::Veth, InfoKind::Tun]) {
            with_uplink.extend(controller_of(&link));
        }
    }
    Ok(&candidates - &with_uplink)
}

fn has_type(link: &LinkMessage, types: &[InfoKind]) -> bool {
    link_infos(link).iter().any(|info| matches!(info, LinkInfo::Kind(kind) if types.contains(kind)))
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
