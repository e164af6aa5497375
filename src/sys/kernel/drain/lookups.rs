//! Asks the kernel how it would treat the segments of a draining node's connections.

use std::io;
use std::net::IpAddr;

use netlink_packet_route::link::{InfoBridge, InfoData, LinkAttribute, LinkFlags, LinkInfo};
use netlink_packet_route::neighbour::{NeighbourAddress, NeighbourAttribute, NeighbourMessage};
use netlink_packet_route::route::{RouteAttribute, RouteMessage, RouteType, RouteVia};
use rustc_hash::FxHashSet;
use vrrpd_host::netlink::RouteNetlinkMessage::{GetNeighbour, GetRoute, NewLink, NewNeighbour, NewRoute};
use vrrpd_model::config::Prefix;
use vrrpd_model::units::{Family, IfIndex, MacAddr};

use super::route_cache::{KnownPaths, Path};
use crate::kernel::netlink::{Requests, request_link};
use crate::kernel::{route, sysctl};

/// A netlink socket, with the routes that it has looked up.
pub(super) struct Lookups {
    requests: Requests,
    paths: KnownPaths,
    /// The neighbor cache, once it has been read.
    neighbors: Option<Vec<(IpAddr, MacAddr)>>,
}

impl Lookups {
    pub(super) fn new(paths: KnownPaths) -> io::Result<Self> {
        Ok(Self { requests: Requests::new()?, paths, neighbors: None })
    }

    pub(super) fn into_paths(self) -> KnownPaths {
        self.paths
    }

    /// Returns the addresses that the neighbor cache has for the host with this MAC address.
    pub(super) fn addresses_of(&mut self, mac: MacAddr) -> FxHashSet<IpAddr> {
        let neighbors = self.neighbors.get_or_insert_with(|| list_neighbors(&mut self.requests));
        neighbors.iter().filter(|(_, known)| *known == mac).map(|(address, _)| *address).collect()
    }

    /// Returns the path of the packets that this host sends to `destination`.
    pub(super) fn path(&mut self, source: Option<IpAddr>, destination: IpAddr) -> Path {
        self.paths.get(source, destination, || look_up_path(&mut self.requests, source, destination))
    }

    /// Like [`Self::path`], but ignores the result of an earlier lookup.
    pub(super) fn current_path(&mut self, source: Option<IpAddr>, destination: IpAddr) -> Path {
        look_up_path(&mut self.requests, source, destination)
    }

    /// Whether a segment from `client` to `vip` that arrives on `interface` is delivered to this host.
    pub(super) fn is_delivered(&mut self, interface: IfIndex, client: IpAddr, vip: IpAddr) -> bool {
        let mut request = lookup(Some(client), vip);
        request.attributes.push(RouteAttribute::Iif(interface.get()));
        request.attributes.push(RouteAttribute::IpProto(libc::IPPROTO_TCP as u8));
        matches!(self.requests.get(GetRoute(request)), Ok(NewRoute(route)) if route.header.kind == RouteType::Local)
    }

    pub(super) fn is_up(&mut self, interface: IfIndex) -> bool {
        let reply = self.requests.get(request_link(interface));
        matches!(reply, Ok(NewLink(link)) if link.header.flags.contains(LinkFlags::Up))
    }

    /// Whether `interface` is a bridge whose ports pass their packets through NAT, ahead of the bridge's own ingress hook.
    pub(super) fn has_bridge_netfilter(&mut self, interface: IfIndex, family: Family) -> bool {
        let tables = if family == Family::V4 { "iptables" } else { "ip6tables" };
        // The sysctl exists only while br_netfilter is loaded.
        let Ok(for_all_bridges) = sysctl::read(&format!("net/bridge/bridge-nf-call-{tables}")) else {
            return false;
        };
        let for_this_bridge = if family == Family::V4 {
            InfoBridge::NfCallIpTables(true)
        } else {
            InfoBridge::NfCallIp6Tables(true)
        };
        self.bridge_options(interface)
            .is_some_and(|options| for_all_bridges != "0" || options.contains(&for_this_bridge))
    }

    fn bridge_options(&mut self, interface: IfIndex) -> Option<Vec<InfoBridge>> {
        let NewLink(link) = self.requests.get(request_link(interface)).ok()? else { return None };
        for attribute in link.attributes {
            let LinkAttribute::LinkInfo(infos) = attribute else { continue };
            for info in infos {
                if let LinkInfo::Data(InfoData::Bridge(options)) = info {
                    return Some(options);
                }
            }
        }
        None
    }
}

/// Returns the resolved entries of the neighbor cache, or none if it cannot be read.
fn list_neighbors(requests: &mut Requests) -> Vec<(IpAddr, MacAddr)> {
    let mut neighbors = Vec::new();
    for entry in requests.dump(&GetNeighbour(NeighbourMessage::default())).unwrap_or_default() {
        if let NewNeighbour(entry) = entry {
            neighbors.extend(parse_neighbor(&entry));
        }
    }
    neighbors
}

fn parse_neighbor(entry: &NeighbourMessage) -> Option<(IpAddr, MacAddr)> {
    let mut address = None;
    let mut mac = None;
    for attribute in &entry.attributes {
        match attribute {
            NeighbourAttribute::Destination(NeighbourAddress::Inet(ipv4)) => {
                address = Some(IpAddr::V4(*ipv4))
            }
            NeighbourAttribute::Destination(NeighbourAddress::Inet6(ipv6)) => {
                address = Some(IpAddr::V6(*ipv6))
            }
            NeighbourAttribute::LinkLayerAddress(bytes) => {
                mac = bytes.as_slice().try_into().ok().map(MacAddr)
            }
            _ => {}
        }
    }
    address.zip(mac)
}

fn look_up_path(requests: &mut Requests, source: Option<IpAddr>, destination: IpAddr) -> Path {
    match requests.get(GetRoute(lookup(source, destination))) {
        Ok(NewRoute(route)) => path_of(&route),
        Err(error) if error.kind() == io::ErrorKind::NetworkUnreachable => Path::NoRoute,
        Ok(_) | Err(_) => Path::Other,
    }
}

fn lookup(source: Option<IpAddr>, destination: IpAddr) -> RouteMessage {
    let mut request = route::lookup(destination);
    if let Some(source) = source {
        request.header.source_prefix_length = Prefix::host(source).length();
        request.attributes.push(RouteAttribute::Source(source.into()));
    }
    request
}

fn path_of(route: &RouteMessage) -> Path {
    if route.header.kind == RouteType::Local {
        return Path::Local;
    }
    let mut interface = None;
    let mut router = None;
    for attribute in &route.attributes {
        match attribute {
            RouteAttribute::Oif(index) => interface = IfIndex::new(*index),
            RouteAttribute::Gateway(address) => router = route::ip(address),
            RouteAttribute::Via(RouteVia::Inet6(address)) => router = Some(IpAddr::V6(*address)),
            _ => {}
        }
    }
    match (interface, router) {
        (Some(interface), Some(router)) => Path::Router(interface, router),
        (Some(interface), None) => Path::OnLink(interface),
        (None, _) => Path::Other,
    }
}
