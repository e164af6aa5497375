//! Builds netlink route messages with the attributes that keepalived sends, and matches the kernel's messages
//! against configured routes.

mod encap;
mod matching;
mod metrics;

use std::net::IpAddr;

pub(super) use matching::{
    describes, family_of, has_all_of, ip, key_of, source, split_multipath, to_remove_exact,
};
use netlink_packet_core::{NLM_F_APPEND, NLM_F_CREATE, NLM_F_EXCL};
use netlink_packet_route::AddressFamily;
use netlink_packet_route::route::{
    RouteAttribute, RouteHeader, RouteMessage, RouteNextHop, RouteProtocol, RouteRealm, RouteScope, RouteType,
};
use rtnetlink::{RouteMessageBuilder, RouteNextHopBuilder};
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

impl RouteKey {
    pub(super) fn table(self) -> u32 {
        self.table
    }
}

/// The message that adds a route.
pub(super) fn to_add(placed: &InterfaceRoute, table: u32) -> RouteMessage {
    let route = &placed.route;
    let scope = route.scope.unwrap_or(widest_scope(route));
    let mut builder = builder(placed, table).scope(scope.into()).kind(route.kind.0.into());
    if route.onlink {
        builder = builder.onlink();
    }
    builder.build()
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
    // Match any scope and any type, unless they are configured.
    let scope = route.scope.map_or(RouteScope::NoWhere, RouteScope::from);
    let kind = if route.kind == RouteKind::UNICAST { RouteType::Unspec } else { route.kind.0.into() };
    builder(placed, table).scope(scope).kind(kind).build()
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
    // The builder presets a table, protocol and type, which the kernel's strict checking rejects in a lookup.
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
fn builder(placed: &InterfaceRoute, table: u32) -> RouteMessageBuilder {
    let route = &placed.route;
    let mut builder = RouteMessageBuilder::<IpAddr>::new();
    // For a table above 255, the builder would leave the main table in the header.
    builder.get_mut().header.table = RouteHeader::RT_TABLE_UNSPEC;
    builder = builder.table_id(table).tos(route.tos).protocol(route.protocol.into());
    set_addresses(builder.get_mut(), route);

    if let Some(encap) = &route.encap {
        builder.get_mut().attributes.extend(encap::attributes(encap));
    }
    if let Some(interface) = placed.interface {
        builder = builder.output_interface(interface.get());
    }
    if let Some(metric) = route.metric {
        builder = builder.priority(metric);
    }
    if let Some(realms) = route.realms {
        builder = builder.realm(realm(realms));
    }
    if let Some(seconds) = route.expires {
        builder = builder.expires(seconds);
    }
    if let Some(preference) = route.preference {
        builder.get_mut().attributes.push(RouteAttribute::Preference(preference.into()));
    }
    if let Some(propagates) = route.ttl_propagate {
        builder = builder.ttl_propagate(propagates);
    }
    builder.get_mut().attributes.extend(metrics::attribute(route));

    if !route.next_hops.is_empty() {
        let mut hops = Vec::with_capacity(route.next_hops.len());
        for (hop, &interface) in route.next_hops.iter().zip(placed.hops.iter()) {
            hops.push(next_hop(route.family(), hop, interface));
        }
        builder = builder.multipath(hops);
    }
    builder
}

/// Sets the address family and the addresses of a route. The builder's methods for an `IpAddr` can fail, whereas the
/// callers leave it to the kernel to reject a route.
fn set_addresses(message: &mut RouteMessage, route: &Route) {
    message.header.address_family = netlink_family(route.family());
    message.header.destination_prefix_length = route.destination.length();
    message.attributes.push(RouteAttribute::Destination(route.destination.address().into()));

    if let Some(from) = route.from {
        message.header.source_prefix_length = from.length();
        message.attributes.push(RouteAttribute::Source(from.address().into()));
    }
    if let Some(source) = route.source {
        message.attributes.push(RouteAttribute::PrefSource(source.into()));
    }
    if let Some(gateway) = route.gateway {
        message.attributes.push(RouteAttribute::Gateway(gateway.into()));
    }
}

fn next_hop(family: Family, hop: &NextHop, interface: Option<IfIndex>) -> RouteNextHop {
    let mut builder = RouteNextHopBuilder::new(netlink_family(family)).weight(hop.weight);
    if let Some(interface) = interface {
        builder = builder.interface(interface.get());
    }
    if hop.onlink {
        builder = builder.onlink();
    }

    let mut message = builder.build();
    if let Some(gateway) = hop.gateway {
        message.attributes.push(RouteAttribute::Gateway(gateway.into()));
    }
    if let Some(encap) = &hop.encap {
        message.attributes.extend(encap::attributes(encap));
    }
    if let Some(realms) = hop.realms {
        message.attributes.push(RouteAttribute::Realm(realm(realms)));
    }
    message
}

fn effective_metric(family: Family, metric: u32) -> u32 {
    match (family, metric) {
        (Family::V6, 0) => METRIC6,
        (Family::V4 | Family::V6, _) => metric,
    }
}
