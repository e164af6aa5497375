//! Reports the host's own default routes.
//!
//! The kernel sends no notification when it deletes the IPv4 routes of an interface that is set down. Only additions are
//! therefore watched, and a loss is found by a lookup.

use std::io;
use std::net::{IpAddr, Ipv6Addr};

use netlink_packet_core::NetlinkPayload;
use netlink_packet_route::route::{RouteAttribute, RouteFlags, RouteMessage, RouteType};
use vrrpd_host::netlink::RouteNetlinkMessage::{GetRoute, NewRoute};
use vrrpd_model::config::Route;
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::engine::DefaultRoute;

use super::lookup::DUMMY_ADDRESS;
use super::watch::MESSAGE_TYPE;
use crate::kernel::bpf::{DROP, IF_EQUAL, LOAD_BYTE, LOAD_HALF_WORD, PASS, operation, step};
use crate::kernel::netlink::{HEADER, Notification, Requests, Subscription, messages};
use crate::kernel::route;

/// A documentation address (RFC 9637). It is in 2000::/3, which some hosts route instead of ::/0.
const DUMMY_IPV6_ADDRESS: Ipv6Addr = Ipv6Addr::new(0x3fff, 0, 0, 0, 0, 0, 0, 1);
/// Offset of the destination's prefix length in a netlink route message.
const PREFIX_LENGTH: u32 = HEADER as u32 + 1;

/// A subscription to new default routes. The kernel filters out all others, such as those of a BGP table.
pub struct DefaultRouteWatch(Subscription);

impl DefaultRouteWatch {
    /// Must be called within a tokio runtime.
    pub fn open() -> io::Result<Self> {
        let groups = libc::RTMGRP_IPV4_ROUTE | libc::RTMGRP_IPV6_ROUTE;
        let subscription = Subscription::new(groups.cast_unsigned())?;
        // BPF loads in network byte order, and netlink uses the host's.
        subscription.attach_filter(&[
            step(LOAD_HALF_WORD, MESSAGE_TYPE),
            operation(IF_EQUAL, 0, 3, libc::RTM_NEWROUTE.to_be().into()),
            step(LOAD_BYTE, PREFIX_LENGTH),
            operation(IF_EQUAL, 0, 1, 0),
            PASS,
            DROP,
        ])?;
        Ok(Self(subscription))
    }

    /// Waits for a notification, and returns the default routes in it. Cancel-safe.
    pub async fn next(&mut self) -> io::Result<Vec<DefaultRoute>> {
        self.0.readable().await?;
        let mut routes = Vec::new();
        match self.0.receive()? {
            Notification::Datagram(datagram) => {
                for message in messages(datagram) {
                    if let NetlinkPayload::InnerMessage(NewRoute(added)) = message.payload {
                        routes.extend(default_route(&added));
                    }
                }
            }
            Notification::Lost => routes = default_routes(),
            Notification::Nothing => {}
        }
        Ok(routes)
    }
}

/// Returns the default routes that the kernel selects now.
pub fn default_routes() -> Vec<DefaultRoute> {
    [Family::V4, Family::V6].into_iter().filter_map(|family| default_route(&look_up(family).ok()?)).collect()
}

/// Whether the kernel has no route to remote addresses. Returns `false` if the lookup fails for another reason.
pub fn lacks_default_route(family: Family) -> bool {
    look_up(family).is_err_and(|error| error.raw_os_error() == Some(libc::ENETUNREACH))
}

/// Returns the routing table entry for an address that only a default route covers.
fn look_up(family: Family) -> io::Result<RouteMessage> {
    let (destination, flags): (IpAddr, _) = match family {
        Family::V4 => (DUMMY_ADDRESS.into(), RouteFlags::FibMatch | RouteFlags::LookupTable),
        Family::V6 => (DUMMY_IPV6_ADDRESS.into(), RouteFlags::FibMatch),
    };
    let mut request = route::lookup(destination);
    request.header.flags = flags;
    match Requests::new()?.get(GetRoute(request))? {
        NewRoute(found) => Ok(found),
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}

fn default_route(message: &RouteMessage) -> Option<DefaultRoute> {
    let header = &message.header;
    let is_default = header.destination_prefix_length == 0 && header.source_prefix_length == 0;
    let is_main = route::key_of(message)?.table() == Route::MAIN;
    let is_own = u8::from(header.protocol) == Route::KEEPALIVED;
    if !is_default || !is_main || is_own || header.kind != RouteType::Unicast {
        return None;
    }

    let family = route::family_of(header.address_family)?;
    let mut found = DefaultRoute { family, interface: None, gateway: None };
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Oif(index) => found.interface = IfIndex::new(*index),
            RouteAttribute::Gateway(address) => found.gateway = route::ip(address),
            _ => {}
        }
    }
    Some(found)
}
