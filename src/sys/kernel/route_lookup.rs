//! Finds out where the kernel would send a packet from this host.

use std::net::IpAddr;

use netlink_packet_route::route::{RouteAttribute, RouteType};
use vrrpd_host::netlink::RouteNetlinkMessage::{GetRoute, NewRoute};
use vrrpd_model::units::IfIndex;

use super::netlink::Requests;
use super::route;

/// The route that the kernel selects for a destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SelectedRoute {
    /// The destination is an address of this host.
    Local,
    /// Packets leave through this interface.
    Through(IfIndex),
}

/// Looks up the route to `destination`, on the interface or VRF `scope` if that is given. Returns `None` if there is no
/// route, or the lookup fails. The kernel answers without taking the RTNL lock.
pub fn route_to(destination: IpAddr, scope: Option<IfIndex>) -> Option<SelectedRoute> {
    let mut request = route::lookup(destination);
    request.attributes.extend(scope.map(|scope| RouteAttribute::Oif(scope.get())));
    let NewRoute(route) = Requests::new().ok()?.get(GetRoute(request)).ok()? else { return None };
    if route.header.kind == RouteType::Local {
        return Some(SelectedRoute::Local);
    }
    route.attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::Oif(index) => IfIndex::new(*index).map(SelectedRoute::Through),
        _ => None,
    })
}
