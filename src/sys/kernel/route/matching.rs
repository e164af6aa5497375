//! Matches route messages from the kernel against configured routes.

use std::net::IpAddr;

use netlink_packet_route::AddressFamily;
use netlink_packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteNextHop};
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::vrrp::InterfaceRoute;

use super::{RouteKey, effective_metric};

/// The lookup key of a route in a message from the kernel.
pub(crate) fn key_of(message: &RouteMessage) -> Option<RouteKey> {
    let family = family_of(message.header.address_family)?;
    let mut key = RouteKey {
        destination: (family.unspecified(), message.header.destination_prefix_length),
        table: message.header.table.into(),
        tos: message.header.tos,
        metric: 0,
    };
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Destination(address) => key.destination.0 = ip(address)?,
            RouteAttribute::Table(table) => key.table = *table,
            RouteAttribute::Priority(metric) => key.metric = *metric,
            _ => {}
        }
    }
    key.metric = effective_metric(family, key.metric);
    Some(key)
}

/// Whether a route that the kernel reports is this configured route. The caller has already compared
/// destination, table, TOS and metric.
pub(crate) fn describes(message: &RouteMessage, placed: &InterfaceRoute) -> bool {
    let route = &placed.route;
    let protocol = u8::from(message.header.protocol) == route.protocol;
    let kind = u8::from(message.header.kind) == route.kind.0;
    protocol && kind && has_source(message, placed) && has_next_hops(message, placed)
}

/// Splits a message into single routes. The kernel merges IPv6 routes that differ only in their next hop.
pub(crate) fn split_multipath(message: &RouteMessage) -> Vec<RouteMessage> {
    let hops = next_hops(message);
    if hops.is_empty() || family_of(message.header.address_family) != Some(Family::V6) {
        return vec![message.clone()];
    }
    let single = |hop: &RouteNextHop| {
        let mut one = message.clone();
        one.attributes.retain(|attribute| !matches!(attribute, RouteAttribute::MultiPath(_)));
        one.attributes.extend(gateway(&hop.attributes).cloned().map(RouteAttribute::Gateway));
        one.attributes.push(RouteAttribute::Oif(hop.interface_index));
        one
    };
    hops.iter().map(single).collect()
}

/// The message that removes exactly the route that the kernel reported.
pub(crate) fn to_remove_exact(reported: &RouteMessage) -> RouteMessage {
    let mut message = reported.clone();
    message.header.flags = Default::default();
    message.attributes.retain(|attribute| {
        matches!(
            attribute,
            RouteAttribute::Destination(_)
                | RouteAttribute::Source(_)
                | RouteAttribute::Table(_)
                | RouteAttribute::Priority(_)
                | RouteAttribute::PrefSource(_)
                | RouteAttribute::Gateway(_)
                | RouteAttribute::Oif(_)
                | RouteAttribute::MultiPath(_)
        )
    });
    message
}

/// Whether the netlink message `request`, sent to remove a route, would also match the route `reported`. Attributes
/// that the request omits, such as a gateway, match anything.
pub(crate) fn has_all_of(reported: &RouteMessage, request: &RouteMessage) -> bool {
    let (reported, request) = (to_remove_exact(reported), to_remove_exact(request));
    reported.header == request.header
        && request.attributes.iter().all(|named| reported.attributes.contains(named))
}

pub(crate) fn source(message: &RouteMessage) -> Option<IpAddr> {
    message.attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::PrefSource(source) => ip(source),
        _ => None,
    })
}

/// Whether the preferred source matches. The kernel clears it on an IPv6 route when that address is removed
/// from the host.
fn has_source(message: &RouteMessage, placed: &InterfaceRoute) -> bool {
    match (source(message), placed.route.source) {
        (None, Some(IpAddr::V6(_))) => true,
        (reported, wanted) => reported == wanted,
    }
}

fn has_next_hops(message: &RouteMessage, placed: &InterfaceRoute) -> bool {
    let reported = next_hops(message);
    let own_hop = [(placed.route.gateway, placed.interface)];
    let hops = placed.route.next_hops.iter().map(|hop| hop.gateway).zip(placed.hops.iter().copied());
    let wanted: Vec<_> = if placed.hops.is_empty() { own_hop.to_vec() } else { hops.collect() };
    let is_one = |hop: &(Option<IpAddr>, Option<IfIndex>)| {
        is_hop(*hop, gateway(&message.attributes), outgoing(&message.attributes))
    };
    let is_among = |hop: &(Option<IpAddr>, Option<IfIndex>)| {
        reported
            .iter()
            .any(|reported| is_hop(*hop, gateway(&reported.attributes), Some(reported.interface_index)))
    };
    // The kernel merges routes only for IPv6.
    let may_be_part = placed.route.family() == Family::V6 || reported.len() == wanted.len();
    if reported.is_empty() { wanted.iter().any(is_one) } else { may_be_part && wanted.iter().all(is_among) }
}

/// Whether a next hop matches. If no interface is configured, any that the kernel has resolved matches.
fn is_hop(
    (wanted, by): (Option<IpAddr>, Option<IfIndex>),
    gateway: Option<&RouteAddress>,
    interface: Option<u32>,
) -> bool {
    let same_interface = by.is_none_or(|by| interface.is_none_or(|interface| interface == by.get()));
    gateway.and_then(ip) == wanted && same_interface
}

fn next_hops(message: &RouteMessage) -> &[RouteNextHop] {
    let hops = message.attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::MultiPath(hops) => Some(hops.as_slice()),
        _ => None,
    });
    hops.unwrap_or_default()
}

fn gateway(attributes: &[RouteAttribute]) -> Option<&RouteAddress> {
    attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::Gateway(gateway) => Some(gateway),
        _ => None,
    })
}

fn outgoing(attributes: &[RouteAttribute]) -> Option<u32> {
    attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::Oif(interface) => Some(*interface),
        _ => None,
    })
}

pub(crate) fn family_of(family: AddressFamily) -> Option<Family> {
    match family {
        AddressFamily::Inet => Some(Family::V4),
        AddressFamily::Inet6 => Some(Family::V6),
        _ => None,
    }
}

pub(crate) fn ip(address: &RouteAddress) -> Option<IpAddr> {
    match address {
        RouteAddress::Inet(address) => Some((*address).into()),
        RouteAddress::Inet6(address) => Some((*address).into()),
        _ => None,
    }
}
