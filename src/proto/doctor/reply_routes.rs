//! Finds a route that takes the replies from a VIP to its own subnet out of another interface.
//!
//! A VPN client that accepts a route for the LAN does that, and so does a container network with an overlapping subnet.

use std::collections::BTreeSet;
use std::net::IpAddr;

use vrrpd_model::config::Prefix;
use vrrpd_model::units::{Family, IfIndex, is_link_local};

use super::code::Code;
use super::observation::{Observation, SelectedRoute};
use super::plan::{RouteQuery, VipProbe};
use super::report::Finding;
use super::subnets::{Subnets, contains, halves, intersection, neighbor_in};
use super::target::Target;
use crate::track::{Interfaces, Link};

/// How the names of the bridges of Docker, Podman, CNI plugins, LXC, LXD, Incus and libvirt begin.
const CONTAINER_BRIDGES: [&str; 7] = ["docker", "podman", "cni", "lxcbr", "lxdbr", "incusbr", "virbr"];
/// Docker names the bridge of a network `br-`, followed by this many hexadecimal digits of the network's ID.
const DOCKER_ID_DIGITS: usize = 12;

/// The inputs for the finding about the replies of one instance's VIPs.
pub(super) struct ReplyRoutes<'a> {
    pub(super) target: &'a Target<'a>,
    pub(super) subnets: &'a Subnets,
    pub(super) interfaces: &'a Interfaces,
}

/// A range of clients on the link of a VIP.
struct Clients {
    vip: IpAddr,
    interface: IfIndex,
    subnet: Prefix,
    /// The lookups that must all leave by another interface. A route to only a part of the LAN, such as the address
    /// pool of a VPN server, is usually intended.
    queries: Vec<RouteQuery>,
    /// The interface that has this range as its subnet, if its name does not show whether it leads to containers.
    inner_interface: Option<IfIndex>,
}

impl ReplyRoutes<'_> {
    pub(super) fn queries(&self) -> Vec<RouteQuery> {
        self.client_ranges().into_iter().flat_map(|clients| clients.queries).collect()
    }

    pub(super) fn finding(&self, observation: &Observation) -> Option<Finding> {
        for clients in self.client_ranges() {
            let diverting_link =
                |query| self.diverting_link(&clients, observation.routes.get(query)?, observation);
            let links: Option<Vec<&Link>> = clients.queries.iter().map(diverting_link).collect();
            if let Some(link) = links.as_deref().and_then(<[_]>::first) {
                return self.describe(&clients, link);
            }
        }
        None
    }

    /// Returns the subnet of each VIP that this node holds, and its parts that another interface has too. On a backup,
    /// the routes and rules for the VIP may not exist yet.
    fn client_ranges(&self) -> Vec<Clients> {
        let mut ranges = Vec::new();
        let mut seen = BTreeSet::new();
        for vip in &self.target.vips {
            let Some(subnet) = self.subnet_of(vip.address, vip.interface) else { continue };
            if !seen.insert((vip.interface, subnet)) {
                continue;
            }

            let mut add = |subnet: Prefix, parts: &[Prefix], inner_interface| {
                let queries =
                    parts.iter().filter_map(|part| self.query(vip.address, vip.interface, *part)).collect();
                ranges.push(Clients {
                    vip: vip.address,
                    interface: vip.interface,
                    subnet,
                    queries,
                    inner_interface,
                });
            };
            if let Some(halves) = halves(subnet) {
                add(subnet, &halves, None);
            }
            for own in self.subnets.all() {
                let Some(shared) = intersection(subnet, own.prefix) else { continue };
                if self.interfaces.by_index(own.interface).is_some_and(is_container_bridge) {
                    add(shared.subnet(), &[shared], None);
                } else if shared.length() > subnet.length() {
                    add(shared.subnet(), &[shared], Some(own.interface));
                }
            }
        }
        ranges
    }

    /// Returns the subnet of a VIP that this node holds. That of a VIP with a full-length prefix is the host's own.
    fn subnet_of(&self, vip: IpAddr, interface: IfIndex) -> Option<Prefix> {
        let holder = self.interfaces.holding(vip)?;
        if is_link_local(vip) || holder.loopback || self.base_of(holder.index) != self.base_of(interface) {
            return None;
        }
        let mut own =
            self.subnets.all().filter(|own| own.interface == interface && contains(own.prefix, vip));
        let prefix = match own.next() {
            Some(own) => own.prefix,
            None => Prefix::new(vip, self.interfaces.prefix_len(holder.index, vip)?)?,
        };
        Some(prefix.subnet())
    }

    fn query(&self, vip: IpAddr, interface: IfIndex, part: Prefix) -> Option<RouteQuery> {
        let vrf = self.interfaces.by_index(interface)?.vrf;
        Some(RouteQuery { destination: neighbor_in(part, self.interfaces)?, source: Some(vip), vrf })
    }

    /// Returns the interface of `route`, unless it leads to the clients or may well do so.
    fn diverting_link(
        &self,
        clients: &Clients,
        route: &SelectedRoute,
        observation: &Observation,
    ) -> Option<&Link> {
        let link = self.interfaces.by_index(route.interface)?;
        if self.base_of(link.index) == self.base_of(clients.interface) {
            return None;
        }
        if let Some(inner) = clients.inner_interface {
            return (link.index == inner && is_cut_off(link, clients, observation)).then_some(link);
        }
        if !link.up || link.noarp || is_container_bridge(link) {
            return Some(link);
        }

        let is_on_same_lan =
            self.interfaces.addresses_on(link.index).any(|(address, _)| contains(clients.subnet, address));
        let is_through_router = route.gateway.is_some();
        (!is_on_same_lan && !is_through_router).then_some(link)
    }

    /// Returns the parent of a VMAC or ipvlan, and any other interface itself.
    fn base_of(&self, index: IfIndex) -> IfIndex {
        self.interfaces.by_index(index).and_then(|link| link.stacking?.parent).unwrap_or(index)
    }

    fn describe(&self, clients: &Clients, link: &Link) -> Option<Finding> {
        let Clients { vip, subnet, .. } = clients;
        let (own, other) = (&self.interfaces.by_index(clients.interface)?.name, &link.name);
        let message = format!("replies from {vip} to {subnet} leave by {other} instead of {own}");
        let advice = if is_container_bridge(link) || clients.inner_interface.is_some() {
            format!("give the container network on {other} a subnet that does not overlap the LAN")
        } else {
            let neighbor = clients.queries.first()?.destination;
            format!(
                "`ip route get {neighbor} from {vip}` shows the route; if a VPN has added it, exclude {subnet} from the VPN"
            )
        };
        Some(Finding { notes: vec![advice], ..Finding::new(Code::RepliesDiverted, message) })
    }
}

/// Whether `link` leads only to containers or virtual machines, which are no part of the clients' LAN.
fn is_cut_off(link: &Link, clients: &Clients, observation: &Observation) -> bool {
    // With proxy ARP or proxy NDP, a part of the LAN is routed to the guests on purpose.
    let is_proxied = observation.proxying.contains(&(clients.interface, Family::of(clients.vip)));
    let rounds = observation.vips.get(&VipProbe { interface: clients.interface, address: clients.vip });
    let mut answers = rounds.into_iter().flatten().flat_map(|round| &round.answers);
    let is_on_lan = answers.any(|mac| link.mac == Some(*mac));
    // An operator who names a bridge such as `br-100` has also chosen its subnet.
    let is_operators = link.name.as_str().starts_with("br-");
    observation.guest_links.contains(&link.index) && !is_proxied && !is_on_lan && !is_operators
}

fn is_container_bridge(link: &Link) -> bool {
    let name = link.name.as_str();
    // Other names with this prefix, such as `br-lan` and `br-100`, are common.
    let is_docker_network = name
        .strip_prefix("br-")
        .is_some_and(|id| id.len() == DOCKER_ID_DIGITS && id.chars().all(|c| c.is_ascii_hexdigit()));
    is_docker_network || CONTAINER_BRIDGES.iter().any(|start| name.starts_with(start))
}
