//! Decides which lines of a client probe would reach the master as a client's request does.

use std::net::IpAddr;

use rustc_hash::FxHashSet;
use vrrpd_model::config::{ClientProbe, ProbeEndpoint, ProbeHost, VipIndex, VrrpInstance};
use vrrpd_model::units::IfIndex;
use vrrpd_proto::engine::Engine;
use vrrpd_proto::track::{Interfaces, PauseReason, SkippedLine};
use vrrpd_proto::vrrp::Instance;
use vrrpd_sys::kernel::{SelectedRoute, neighbor_cache, route_to};

/// The destinations of one instance's client probe.
pub(super) struct Destinations {
    /// The hosts of each line.
    lines: Vec<Vec<ProbeHost>>,
    /// The lines that probe the VIP of another instance. They never run, because another node may answer them.
    foreign: Vec<SkippedLine>,
    /// The destination that a virtual server of this node has.
    balanced: Option<ProbeEndpoint>,
    /// The addresses that this node has held, or that have answered. A master that lacks one of them causes an outage,
    /// whereas any other VIP may be new.
    in_service: FxHashSet<IpAddr>,
}

/// One address of a line, and the interface through which it is reached.
pub(super) struct Route {
    line: usize,
    address: IpAddr,
    interface: IfIndex,
}

impl Route {
    pub(super) fn is_ipv6(&self) -> bool {
        self.address.is_ipv6()
    }

    /// Makes the next run begin with an ARP request or a neighbor solicitation.
    pub(super) fn forget_neighbor(&self) {
        neighbor_cache::forget(self.interface, self.address);
    }
}

/// The lines of one run. At least one of them is not skipped.
pub(super) struct Selection {
    /// The routes of the lines that run.
    pub(super) routes: Vec<Route>,
    pub(super) skipped: Vec<SkippedLine>,
}

impl Selection {
    /// Returns the reason for a pause if no line is left.
    fn new(mut routes: Vec<Route>, skipped: Vec<SkippedLine>) -> Result<Self, PauseReason> {
        routes.retain(|route| skipped.iter().all(|line| line.position != route.line));
        match skipped.first() {
            Some(line) if routes.is_empty() => Err(line.reason.clone()),
            _ => Ok(Self { routes, skipped }),
        }
    }
}

impl Destinations {
    pub(super) fn new(
        client_probe: &ClientProbe,
        engine: &Engine,
        vips: &VipIndex<'_>,
        previous: Option<Self>,
    ) -> Self {
        let mut foreign = Vec::new();
        for (position, probe) in client_probe.probes.iter().enumerate() {
            if let Some(found) = vips.foreign_vip(&client_probe.instance, probe) {
                let reason = PauseReason::ForeignVip(found.vip);
                foreign.push(SkippedLine { position, address: found.vip, reason });
            }
        }

        Self {
            foreign,
            lines: client_probe.probes.iter().map(|probe| probe.hosts().to_vec()).collect(),
            balanced: client_probe.balanced_destination(engine.model(), engine.balanced_traffic()).cloned(),
            in_service: previous.map(|previous| previous.in_service).unwrap_or_default(),
        }
    }

    /// Records that the destinations of all lines but the `skipped` ones are in service.
    pub(super) fn record_service(&mut self, skipped: &[SkippedLine]) {
        for (position, hosts) in self.lines.iter().enumerate() {
            if skipped.iter().all(|line| line.position != position) {
                self.in_service.extend(hosts.iter().flat_map(ProbeHost::addresses));
            }
        }
    }

    /// Selects the lines that this node can send to the master, or returns why a result would not be that of a client.
    pub(super) fn routable_lines(
        &self,
        settings: &VrrpInstance,
        engine: &Engine,
    ) -> Result<Selection, PauseReason> {
        if let Some(endpoint) = &self.balanced {
            return Err(PauseReason::VirtualServer(endpoint.clone()));
        }
        let interfaces = engine.view().interfaces();
        if let Some(link) = settings.interface.as_ref().and_then(|name| interfaces.by_name(name))
            && !link.up
        {
            return Err(PauseReason::InterfaceDown(link.name.clone()));
        }

        let mut routes = Vec::new();
        let mut skipped = Vec::new();
        for (position, hosts) in self.lines.iter().enumerate() {
            if let Some(line) = self.foreign.iter().find(|line| line.position == position) {
                skipped.push(line.clone());
                continue;
            }
            match routes_of_line(position, hosts, settings, interfaces) {
                Ok(of_line) => routes.extend(of_line),
                // This node may be answering the clients too, so the other lines must not verify the master.
                Err(SkippedLine { reason: reason @ PauseReason::LocalAddress(_), .. }) => return Err(reason),
                Err(line) => skipped.push(line),
            }
        }
        Selection::new(routes, skipped)
    }

    /// Also skips the lines that probe only VIPs which the master does not have yet, as when the backups are edited first.
    pub(super) fn without_new_vips(
        &self,
        routable: Selection,
        instance: &Instance,
    ) -> Result<Selection, PauseReason> {
        let Selection { routes, mut skipped } = routable;
        for of_line in routes.chunk_by(|one, next| one.line == next.line) {
            if let [first, ..] = of_line
                && of_line.iter().all(|route| self.is_new_vip(route, instance))
            {
                let reason = PauseReason::NewVip(first.address);
                skipped.push(SkippedLine { position: first.line, address: first.address, reason });
            }
        }
        Selection::new(routes, skipped)
    }

    fn is_new_vip(&self, route: &Route, instance: &Instance) -> bool {
        if self.in_service.contains(&route.address) {
            return false;
        }
        let settings = instance.settings();
        match settings.all_addresses().position(|vip| vip.prefix.address() == route.address) {
            Some(position) if position < settings.addresses.len() => {
                instance.unlisted_vips().contains(&route.address)
            }
            // Adverts do not list `virtual_ipaddress_excluded`.
            Some(_) => neighbor_cache::retry_if_unanswered(route.interface, route.address),
            None => false,
        }
    }
}

/// Returns the route to each address of the line at `position`, or the first address that has none.
fn routes_of_line(
    position: usize,
    hosts: &[ProbeHost],
    settings: &VrrpInstance,
    interfaces: &Interfaces,
) -> Result<Vec<Route>, SkippedLine> {
    let mut routes = Vec::new();
    for host in hosts {
        for &address in host.addresses() {
            match check_route(address, host, settings, interfaces) {
                Ok(interface) => routes.push(Route { line: position, address, interface }),
                Err(reason) => return Err(SkippedLine { position, address, reason }),
            }
        }
    }
    Ok(routes)
}

/// Checks that packets to `address`, which belongs to `host`, leave this node through a link that works, and returns it.
fn check_route(
    address: IpAddr,
    host: &ProbeHost,
    settings: &VrrpInstance,
    interfaces: &Interfaces,
) -> Result<IfIndex, PauseReason> {
    // Without the VIP's own link, a default route may lead to a network from which no client connects.
    let vip = settings.all_addresses().find(|vip| vip.prefix.address() == address);
    let vip_link = vip.and_then(|vip| interfaces.by_name(settings.device_of(vip)?));
    if let Some(link) = vip_link.filter(|link| !link.up) {
        return Err(PauseReason::InterfaceDown(link.name.clone()));
    }

    let zone = host.zone().and_then(|name| interfaces.by_name(name)).map(|link| link.index);
    let output = match route_to(address, zone) {
        Some(SelectedRoute::Local) => return Err(PauseReason::LocalAddress(address)),
        Some(SelectedRoute::Through(index)) => interfaces.by_index(index),
        None => None,
    };
    match output {
        Some(link) if !link.up => Err(PauseReason::InterfaceDown(link.name.clone())),
        // A probe does not enter the VIP's VRF.
        Some(link) if vip_link.is_none_or(|own| own.vrf == link.vrf) => Ok(link.index),
        Some(_) | None => Err(PauseReason::NoRoute(address)),
    }
}
