//! Finds a configured route in the kernel.
//!
//! For a dump, the kernel walks the whole table even if the request has a filter. With a full BGP table that takes longer
//! than an advert interval, and older kernels hold the RTNL lock meanwhile, so another thread would not help. A dump is
//! therefore the last resort.

use std::io;
use std::net::Ipv4Addr;

use netlink_packet_route::route::{RouteAttribute, RouteFlags, RouteMessage};
use nix::errno::Errno;
use vrrpd_host::netlink::RouteNetlinkMessage::{GetRoute, NewRoute};
use vrrpd_model::units::Family;
use vrrpd_proto::vrrp::InterfaceRoute;

use crate::kernel::netlink::Requests;
use crate::kernel::route;

/// The dummy address of RFC 7600, which normally only a default route covers. A lookup of 0.0.0.0 finds the loopback
/// interface.
pub(super) const DUMMY_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 0, 8);

/// Whether the kernel forwards by this route, with its configured source address. A route may exist without being
/// selected, as behind a lower metric or a policy rule.
pub(super) fn is_selected(requests: &mut Requests, placed: &InterfaceRoute, table: u32) -> bool {
    selected(requests, placed, table).is_some_and(|found| is_identical(&found, placed))
}

fn is_identical(found: &RouteMessage, placed: &InterfaceRoute) -> bool {
    route::describes(found, placed) && route::source(found) == placed.route.source
}

/// Whether the kernel has this route, and not just another one to the same destination.
pub(super) fn exists(requests: &mut Requests, placed: &InterfaceRoute, table: u32) -> bool {
    match placed.route.family() {
        // Without `NLM_F_CREATE`, the kernel adds no IPv4 route, and reports EEXIST only for an identical one.
        Family::V4 => {
            let result = requests.perform_one(NewRoute(route::to_add(placed, table)), 0);
            result.is_err_and(|error| error.is(Errno::EEXIST)) || is_selected(requests, placed, table)
        }
        Family::V6 => {
            ipv6_siblings(requests, placed, table).iter().any(|found| route::describes(found, placed))
        }
    }
}

/// Returns the kernel's IPv6 routes with the same key as `placed`, one for each next hop.
pub(super) fn ipv6_siblings(
    requests: &mut Requests,
    placed: &InterfaceRoute,
    table: u32,
) -> Vec<RouteMessage> {
    match selected(requests, placed, table) {
        Some(found) => route::split_multipath(&found),
        None => dump_same_key(requests, placed, table).unwrap_or_default(),
    }
}

/// Returns the kernel's routes with the same key and routing protocol as `placed`.
pub(super) fn dump_same_key(
    requests: &mut Requests,
    placed: &InterfaceRoute,
    table: u32,
) -> io::Result<Vec<RouteMessage>> {
    let mut request = route::request(placed.route.family(), placed.route.protocol);
    request.attributes.push(RouteAttribute::Table(route::real_table(table)));

    let mut routes = Vec::new();
    for entry in requests.dump(&GetRoute(request))? {
        if let NewRoute(found) = entry
            && has_same_key(&found, placed, table)
        {
            routes.extend(route::split_multipath(&found));
        }
    }
    Ok(routes)
}

/// Returns the route that the kernel selects for the destination of `placed`, if both have the same key.
fn selected(requests: &mut Requests, placed: &InterfaceRoute, table: u32) -> Option<RouteMessage> {
    let mut destination = placed.route.destination.address();
    if destination == Ipv4Addr::UNSPECIFIED {
        destination = DUMMY_ADDRESS.into();
    }
    let mut request = route::lookup(destination);
    request.header.flags = match placed.route.family() {
        Family::V4 => RouteFlags::FibMatch | RouteFlags::LookupTable,
        Family::V6 => RouteFlags::FibMatch,
    };

    match requests.get(GetRoute(request)) {
        Ok(NewRoute(found)) if has_same_key(&found, placed, table) => Some(found),
        Ok(_) | Err(_) => None,
    }
}

fn has_same_key(found: &RouteMessage, placed: &InterfaceRoute, table: u32) -> bool {
    route::key_of(found) == Some(route::key(&placed.route, table))
}
