//! Route lookups: the route to a peer or neighbor, and the kernel's reverse-path check.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;

use netlink_packet_route::route::{
    RouteAddress, RouteAttribute, RouteFlags, RouteMessage, RouteProtocol, RouteType, RouteVia,
};
use vrrpd_doctor::{AdvertLog, Check, Destination, Peer, Plan, ReversePath, RouteQuery, SelectedRoute};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::units::{IfIndex, is_link_local};
use vrrpd_proto::track::Interfaces;

use super::skips::Skips;
use crate::kernel::netlink::Requests;
use crate::kernel::{route, sysctl};

/// Maximum number of reverse-path lookups. A flood from many addresses would multiply with the number of VMACs.
const MAX_LOOKUPS: usize = 50_000;

/// Returns the interface through which `peer` is routed, within `vrf` if that is given.
pub(super) fn output_interface(peer: IpAddr, vrf: Option<IfIndex>) -> Option<IfIndex> {
    let query = RouteQuery { destination: peer, source: None, vrf };
    interface_of(&look_up(&mut Requests::new().ok()?, query, RouteFlags::empty())?)
}

/// How packets for a peer leave this host.
#[derive(Clone, Copy)]
pub(super) enum NextHop {
    /// No route leads to the peer.
    Missing,
    /// The kernel resolves the peer's own address on this interface.
    OnLink(IfIndex),
    /// The route has a gateway, is local, or uses another interface than the adverts.
    Indirect,
}

/// Looks up the route from `source` to `peer`. Returns `None` if the kernel cannot be queried.
pub(super) fn next_hop(peer: Peer, source: Option<IpAddr>, interfaces: &Interfaces) -> Option<NextHop> {
    let mut requests = Requests::new().ok()?;
    let vrf = peer.interface.and_then(|index| interfaces.by_index(index)?.vrf).or(peer.vrf);
    let mut look_up_on = |output| {
        let query = RouteQuery { destination: peer.address, source, vrf: output };
        look_up(&mut requests, query, RouteFlags::empty())
    };

    // A socket that is bound to an interface reaches an IPv4 address on its link even without a route.
    let routed = if is_link_local(peer.address) { None } else { look_up_on(vrf) };
    let Some(route) = routed.or_else(|| look_up_on(peer.interface.or(vrf))) else {
        return Some(NextHop::Missing);
    };

    let interface = interface_of(&route)?;
    // The subnet route of a VIP can lead through its VMAC.
    let interface = match interfaces.by_index(interface).and_then(|link| link.stacking?.parent) {
        Some(parent) if peer.interface == Some(parent) => parent,
        _ => interface,
    };
    let has_gateway =
        route.attributes.iter().any(|one| matches!(one, RouteAttribute::Gateway(_) | RouteAttribute::Via(_)));
    let is_direct = route.header.kind == RouteType::Unicast && !has_gateway;
    if is_direct && peer.interface.is_none_or(|own| own == interface) {
        Some(NextHop::OnLink(interface))
    } else {
        Some(NextHop::Indirect)
    }
}

/// Returns the route of each destination that has a unicast route.
pub(super) fn select_all(
    queries: impl Iterator<Item = RouteQuery>,
    skips: &mut Skips,
) -> BTreeMap<RouteQuery, SelectedRoute> {
    match Requests::new() {
        Ok(mut requests) => {
            queries.filter_map(|query| Some((query, select(&mut requests, query)?))).collect()
        }
        Err(error) => {
            skips.add(Check::Routes, None, format!("cannot look up a route: {error}"));
            BTreeMap::new()
        }
    }
}

fn select(requests: &mut Requests, query: RouteQuery) -> Option<SelectedRoute> {
    let resolved = look_up(requests, query, RouteFlags::empty())?;
    if resolved.header.kind != RouteType::Unicast {
        return None;
    }
    // Only the entry of the routing table has the protocol, and only the resolved route has the source and one next hop.
    let entry = look_up(requests, query, RouteFlags::FibMatch)?;

    let mut route = SelectedRoute {
        interface: interface_of(&resolved)?,
        source: None,
        gateway: None,
        is_from_kernel: entry.header.protocol == RouteProtocol::Kernel,
    };
    for attribute in &resolved.attributes {
        match attribute {
            RouteAttribute::PrefSource(address) => route.source = ip_address(address),
            RouteAttribute::Gateway(address) => route.gateway = ip_address(address),
            RouteAttribute::Via(RouteVia::Inet6(address)) => route.gateway = Some((*address).into()),
            _ => {}
        }
    }
    Some(route)
}

fn look_up(requests: &mut Requests, query: RouteQuery, flags: RouteFlags) -> Option<RouteMessage> {
    let mut request = route::lookup(query.destination);
    request.header.flags = flags;
    if let Some(source) = query.source {
        request.header.source_prefix_length = request.header.destination_prefix_length;
        request.attributes.push(RouteAttribute::Source(source.into()));
    }
    request.attributes.extend(query.vrf.map(|vrf| RouteAttribute::Oif(vrf.get())));
    match requests.get(RouteNetlinkMessage::GetRoute(request)) {
        Ok(RouteNetlinkMessage::NewRoute(route)) => Some(route),
        Ok(_) | Err(_) => None,
    }
}

fn interface_of(route: &RouteMessage) -> Option<IfIndex> {
    route.attributes.iter().find_map(|attribute| match attribute {
        RouteAttribute::Oif(index) => IfIndex::new(*index),
        _ => None,
    })
}

fn ip_address(address: &RouteAddress) -> Option<IpAddr> {
    match address {
        RouteAddress::Inet(address) => Some((*address).into()),
        RouteAddress::Inet6(address) => Some((*address).into()),
        _ => None,
    }
}

/// Returns the senders of `arrived` adverts, and the unicast peers, whose packets `rp_filter` drops.
///
/// The lookup for a group fails on an interface that is not a member, so only those that `has_joined` accepts are made.
pub(super) fn failing_reverse_paths(
    plan: &Plan,
    interfaces: &Interfaces,
    has_joined: impl Fn(IfIndex, IpAddr) -> bool,
    arrived: &AdvertLog,
) -> io::Result<Vec<ReversePath>> {
    let mut requests = Requests::new()?;
    let (filter_of_all, mut filters) = (rp_filter("all"), BTreeMap::new());
    let mut failing = BTreeMap::new();
    for (interface, source, destination) in paths(plan, arrived) {
        let Some(link) = interfaces.by_index(interface) else { continue };
        let filter_of_interface = *filters.entry(interface).or_insert_with(|| rp_filter(link.name.as_str()));
        let is_received = if destination.is_multicast() {
            has_joined(interface, destination)
        } else {
            interfaces.holding(destination).is_some()
        };
        // The lookup also fails for a local source, whatever `rp_filter` is.
        if filter_of_all.max(filter_of_interface) == 0 || !is_received || interfaces.holding(source).is_some()
        {
            continue;
        }
        if is_rejected(&mut requests, interface, source, destination) {
            failing.insert(
                (interface, source),
                ReversePath { interface, source, filter_of_all, filter_of_interface },
            );
        }
    }
    Ok(failing.into_values().collect())
}

/// Returns the input interface, source and destination of the IPv4 adverts that arrived or that peers would send.
fn paths(plan: &Plan, arrived: &AdvertLog) -> Vec<(IfIndex, IpAddr, IpAddr)> {
    let mut direct: BTreeSet<_> =
        arrived.iter().map(|(key, _)| (key.interface, key.source, key.destination)).collect();
    let mut uppers = BTreeMap::<_, BTreeSet<_>>::new();
    for endpoint in &plan.endpoints {
        let Some(interface) = endpoint.interface else { continue };
        match (&endpoint.destination, endpoint.source) {
            (Destination::Group(group), _) => {
                uppers.entry((interface, *group)).or_default().extend(endpoint.upper)
            }
            (Destination::Peers(peers), Some(own)) => {
                direct.extend(peers.iter().map(|peer| (interface, *peer, own)))
            }
            (Destination::Peers(_), None) => {}
        }
    }
    direct.retain(|(_, source, _)| source.is_ipv4());
    let stacked = direct.iter().flat_map(|&(interface, source, group)| {
        uppers.get(&(interface, group)).into_iter().flatten().map(move |upper| (*upper, source, group))
    });
    direct.iter().copied().chain(stacked).take(MAX_LOOKUPS).collect()
}

/// Whether the kernel rejects the source of a packet that arrives on `interface`.
fn is_rejected(requests: &mut Requests, interface: IfIndex, source: IpAddr, destination: IpAddr) -> bool {
    let mut request = route::lookup(destination);
    request.header.source_prefix_length = request.header.destination_prefix_length;
    request.attributes.extend([RouteAttribute::Source(source.into()), RouteAttribute::Iif(interface.get())]);
    // Older kernels return EXDEV.
    let reply = requests.get(RouteNetlinkMessage::GetRoute(request));
    reply.is_err_and(|error| matches!(error.raw_os_error(), Some(libc::EINVAL | libc::EXDEV)))
}

fn rp_filter(interface: &str) -> u8 {
    let value = sysctl::read(&format!("net/ipv4/conf/{interface}/rp_filter"));
    value.ok().and_then(|value| value.parse().ok()).unwrap_or(0)
}
