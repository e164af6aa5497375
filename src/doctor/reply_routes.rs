//! Finds a route that takes the replies from a VIP to its own subnet out of another interface.
//!
//! A VPN client that accepts a route for the LAN does that, and so does a container network with an overlapping subnet.

use std::collections::BTreeSet;
use std::net::IpAddr;

use vrrpd_model::config::Prefix;
use vrrpd_model::units::{Family, IfIndex, is_link_local};
use vrrpd_proto::track::{Interfaces, Link};

use super::code::Code;
use super::observation::{Observation, SelectedRoute};
use super::plan::{RouteQuery, VipProbe};
use super::report::Finding;
use super::subnets::{Subnets, contains, halves, intersection, neighbor_in};
use super::target::Target;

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
    is_vip_held: bool,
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

    /// Returns the subnet of each VIP, and its parts that another interface has too.
    ///
    /// A backup lacks the routes and rules for the VIP. It therefore examines only the parts that are smaller than the
    /// subnet, whose routes win on a master too, and nothing if the instance has `virtual_rules`.
    fn client_ranges(&self) -> Vec<Clients> {
        let mut ranges = Vec::new();
        let mut seen = BTreeSet::new();
        for &vip in &self.target.vips {
            let Some(subnet) = self.subnet_of(vip) else { continue };
            let is_held = self.is_held(vip);
            if !seen.insert((vip.interface, subnet)) || !is_held && !self.target.settings.rules.is_empty() {
                continue;
            }

            if is_held && let Some(halves) = halves(subnet) {
                ranges.push(self.clients(vip, subnet, &halves));
            }
            for own in self.subnets.all() {
                let Some(shared) = intersection(subnet, own.prefix) else { continue };
                let is_inside = shared.length() > subnet.length();
                let is_container = self.interfaces.by_index(own.interface).is_some_and(is_container_bridge);
                if is_inside || is_container && is_held {
                    let inner_interface = (!is_container).then_some(own.interface);
                    ranges.push(Clients { inner_interface, ..self.clients(vip, shared.subnet(), &[shared]) });
                }
            }
        }
        ranges
    }

    /// Returns the subnet of a VIP on a LAN. That of a VIP with a full-length prefix is the host's own.
    fn subnet_of(&self, vip: VipProbe) -> Option<Prefix> {
        if is_link_local(vip.address) || self.interfaces.by_index(vip.interface)?.loopback {
            return None;
        }
        let own = self.subnets.beside(&vip).iter().copied();
        let configured = self.target.settings.all_addresses().map(|one| one.prefix);
        let mut prefixes = own
            .filter(|own| contains(*own, vip.address))
            .chain(configured.filter(|prefix| prefix.address() == vip.address));
        prefixes.next().map(Prefix::subnet)
    }

    fn is_held(&self, vip: VipProbe) -> bool {
        let holder = self.interfaces.holding(vip.address);
        holder.is_some_and(|holder| self.base_of(holder.index) == self.base_of(vip.interface))
    }

    /// Returns the clients in `subnet`, with a lookup for each of its `parts`.
    fn clients(&self, vip: VipProbe, subnet: Prefix, parts: &[Prefix]) -> Clients {
        let is_vip_held = self.is_held(vip);
        // The kernel rejects a lookup from an address that this host does not have.
        let source = is_vip_held.then_some(vip.address);
        let vrf = self.interfaces.by_index(vip.interface).and_then(|link| link.vrf);
        let neighbors = parts.iter().filter_map(|part| neighbor_in(*part, self.interfaces));
        Clients {
            vip: vip.address,
            interface: vip.interface,
            is_vip_held,
            subnet,
            queries: neighbors.map(|destination| RouteQuery { destination, source, vrf }).collect(),
            inner_interface: None,
        }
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
        let verb = if clients.is_vip_held { "leave" } else { "would leave" };
        let message = format!("replies from {vip} to {subnet} {verb} by {other} instead of {own}");
        let advice = if is_container_bridge(link) || clients.inner_interface.is_some() {
            format!("give the network on {other} a subnet that does not overlap the LAN")
        } else {
            let neighbor = clients.queries.first()?.destination;
            let from = if clients.is_vip_held { format!(" from {vip}") } else { String::new() };
            format!(
                "`ip route get {neighbor}{from}` shows the route; if a VPN has added it, exclude {subnet} from the VPN"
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
    observation.guest_links.contains(&link.index)
        && !is_proxied
        && !is_on_lan
        && !is_segment(link, observation)
}

/// Whether `link` is a bridge such as `br-100` that has ports. The number of a VLAN or VXLAN in its name shows that its
/// subnet is a planned part of the network.
fn is_segment(link: &Link, observation: &Observation) -> bool {
    let has_number = link.name.as_str().strip_prefix("br-").is_some_and(|id| id.parse::<u32>().is_ok());
    has_number && observation.ports.values().any(|port| port.controller == link.index)
}

fn is_container_bridge(link: &Link) -> bool {
    let name = link.name.as_str();
    // Other names with this prefix, such as `br-lan` and `br-100`, are common.
    let is_docker_network = name
        .strip_prefix("br-")
        .is_some_and(|id| id.len() == DOCKER_ID_DIGITS && id.chars().all(|c| c.is_ascii_hexdigit()));
    is_docker_network || CONTAINER_BRIDGES.iter().any(|start| name.starts_with(start))
}
