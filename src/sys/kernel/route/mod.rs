//! Builds netlink route messages with the attributes that keepalived sends, and matches the kernel's messages
//! against configured routes.

mod encap;
mod matching;
mod metrics;

use std::net::IpAddr;

pub(super) use matching::{
    describes, family_of, has_all_of, key_of, source, split_multipath, to_remove_exact,
};
use netlink_packet_core::{NLM_F_APPEND, NLM_F_CREATE, NLM_F_EXCL};
use netlink_packet_route::AddressFamily;
use netlink_packet_route::route::{
    RouteAttribute, RouteFlags, RouteHeader, RouteMessage, RouteNextHop, RouteNextHopFlags, RouteProtocol,
    RouteRealm, RouteScope, RouteType,
};
use vrrpd_model::config::{NextHop, Placing, Prefix, Realms, Route, RouteKind};
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::vrrp::InterfaceRoute;

/// The kernel's default metric for IPv6 routes.
const METRIC6: u32 = 1024;

/// The fields by which the kernel looks up a route. Several routes may share a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct RouteKey {
    destination: (IpAddr, u8),
    table: u32,
    tos: u8,
    metric: u32,
}

/// The message that adds a route.
pub(super) fn to_add(placed: &InterfaceRoute, table: u32) -> RouteMessage {
    let route = &placed.route;
    let mut message = message(placed, table);
    message.header.scope = RouteScope::from(route.scope.unwrap_or(widest_scope(route)));
    message.header.kind = RouteType::from(route.kind.0);
    if route.onlink {
        message.header.flags = RouteFlags::Onlink;
    }
    message
}

/// The widest scope that the kernel accepts for this route type: `global`, except for local, broadcast and
/// anycast routes.
fn widest_scope(route: &Route) -> u8 {
    const LOCAL: u8 = 2;
    const BROADCAST: u8 = 3;
    const ANYCAST: u8 = 4;
    match (route.family(), route.kind.0) {
        (Family::V4, LOCAL) => RouteScope::Host.into(),
        (Family::V4, BROADCAST | ANYCAST) => RouteScope::Link.into(),
        (Family::V4 | Family::V6, _) => RouteScope::Universe.into(),
    }
}

/// The netlink flags for adding a route, which decide its position among routes with the same destination and
/// metric.
pub(super) fn add_flags(route: &Route) -> u16 {
    NLM_F_CREATE
        | match route.placing {
            Placing::Add => NLM_F_EXCL,
            Placing::Append => NLM_F_APPEND,
            Placing::Prepend => 0,
        }
}

/// The message that removes a route. It includes the routing protocol, so that it cannot match another
/// daemon's route.
pub(super) fn to_remove(placed: &InterfaceRoute, table: u32) -> RouteMessage {
    let route = &placed.route;
    let mut message = message(placed, table);
    // Match any scope and any type, unless they are configured.
    message.header.scope = route.scope.map_or(RouteScope::NoWhere, RouteScope::from);
    let kind = if route.kind == RouteKind::UNICAST { RouteType::Unspec } else { route.kind.0.into() };
    message.header.kind = kind;
    message
}

/// The dump request for the routes of one address family and routing protocol.
pub(super) fn request(family: Family, protocol: u8) -> RouteMessage {
    let mut message = RouteMessage::default();
    message.header.address_family = netlink_family(family);
    message.header.protocol = RouteProtocol::from(protocol);
    message
}

/// The request for the route that the kernel would use to reach `destination`.
pub(crate) fn lookup(destination: IpAddr) -> RouteMessage {
    let mut request = RouteMessage::default();
    request.header.address_family = netlink_family(Family::of(destination));
    request.header.destination_prefix_length = Prefix::host(destination).length();
    request.attributes.push(RouteAttribute::Destination(destination.into()));
    request
}

pub(super) fn netlink_family(family: Family) -> AddressFamily {
    match family {
        Family::V4 => AddressFamily::Inet,
        Family::V6 => AddressFamily::Inet6,
    }
}

/// Combines the source and destination realms in one attribute value.
pub(super) fn realm(realms: Realms) -> RouteRealm {
    RouteRealm { source: realms.from, destination: realms.to }
}

/// Resolves table number 0 to the main table.
pub(super) fn real_table(number: u32) -> u32 {
    if number == 0 { Route::MAIN } else { number }
}

/// The fields by which the kernel will look up this route once it is installed.
pub(super) fn key(route: &Route, table: u32) -> RouteKey {
    RouteKey {
        destination: (route.destination.subnet().address(), route.destination.length()),
        table: real_table(table),
        tos: route.tos,
        metric: effective_metric(route.family(), route.metric.unwrap_or(0)),
    }
}

/// The header and attributes that adding and removing a route have in common.
fn message(placed: &InterfaceRoute, table: u32) -> RouteMessage {
    let route = &placed.route;
    let short = u8::try_from(table).ok();
    let mut message = RouteMessage::default();
    message.header = RouteHeader {
        address_family: netlink_family(route.family()),
        destination_prefix_length: route.destination.length(),
        source_prefix_length: route.from.map_or(0, Prefix::length),
        tos: route.tos,
        table: short.unwrap_or(RouteHeader::RT_TABLE_UNSPEC),
        protocol: RouteProtocol::from(route.protocol),
        ..RouteHeader::default()
    };
    let attributes = &mut message.attributes;
    attributes.extend(short.is_none().then_some(RouteAttribute::Table(table)));
    attributes.push(RouteAttribute::Destination(route.destination.address().into()));
    attributes.extend(route.from.map(|from| RouteAttribute::Source(from.address().into())));
    attributes.extend(route.source.map(|source| RouteAttribute::PrefSource(source.into())));
    attributes.extend(route.gateway.map(|gateway| RouteAttribute::Gateway(gateway.into())));
    attributes.extend(route.encap.iter().flat_map(encap::attributes));
    attributes.extend(placed.interface.map(|index| RouteAttribute::Oif(index.get())));
    attributes.extend(route.metric.map(RouteAttribute::Priority));
    attributes.extend(route.realms.map(|realms| RouteAttribute::Realm(realm(realms))));
    attributes.extend(route.expires.map(RouteAttribute::Expires));
    attributes.extend(route.preference.map(|preference| RouteAttribute::Preference(preference.into())));
    attributes.extend(route.ttl_propagate.map(|on| RouteAttribute::TtlPropagate(u8::from(on).into())));
    attributes.extend(metrics::attribute(route));
    if !route.next_hops.is_empty() {
        let hops = route.next_hops.iter().zip(placed.hops.iter().copied());
        attributes.push(RouteAttribute::MultiPath(hops.map(|(hop, index)| next_hop(hop, index)).collect()));
    }
    message
}

fn next_hop(hop: &NextHop, interface: Option<IfIndex>) -> RouteNextHop {
    let mut message = RouteNextHop::default();
    message.hops = hop.weight;
    message.interface_index = interface.map_or(0, IfIndex::get);
    if hop.onlink {
        message.flags = RouteNextHopFlags::Onlink;
    }
    message.attributes.extend(hop.gateway.map(|gateway| RouteAttribute::Gateway(gateway.into())));
    message.attributes.extend(hop.encap.iter().flat_map(encap::attributes));
    message.attributes.extend(hop.realms.map(|realms| RouteAttribute::Realm(realm(realms))));
    message
}

fn effective_metric(family: Family, metric: u32) -> u32 {
    match (family, metric) {
        (Family::V6, 0) => METRIC6,
        (Family::V4 | Family::V6, _) => metric,
    }
}
