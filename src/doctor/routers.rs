//! Reports the routers on a link that belong to no configured instance.

use std::collections::BTreeSet;
use std::net::IpAddr;

use vrrpd_model::units::Vrid;
use vrrpd_proto::packet::format_addresses;
use vrrpd_proto::track::Interfaces;

use super::code::Code;
use super::observation::Observation;
use super::report::{CarpHost, Finding, Router, bounded};
use super::target::Target;
use super::traffic::{Traffic, is_on_link};

/// Maximum number of routers in a report: every VRID of both families on one link.
const MAX_ROUTERS: usize = 512;

/// Returns the hosts whose CARP adverts have arrived.
pub(super) fn carp_hosts(observation: &Observation, interfaces: &Interfaces) -> Vec<CarpHost> {
    let mut hosts = Vec::new();
    for key in observation.arrived.carp_senders().take(MAX_ROUTERS) {
        if let Some(link) = interfaces.by_index(key.interface) {
            hosts.push(CarpHost { interface: link.name.clone(), host_id: key.vrid, source: key.source });
        }
    }
    hosts
}

/// Reports a CARP host whose host ID is the instance's VRID. The instance drops its adverts, so only the virtual MAC
/// address can collide.
pub(super) fn carp_collision(target: &Target<'_>, observation: &Observation) -> Option<Finding> {
    let vrid = target.settings.vrid;
    let mut senders = observation.arrived.carp_senders();
    let key =
        senders.find(|key| target.settings.has_vmac() && key.vrid == vrid && is_on_link(target, key))?;
    let message =
        format!("{} runs CARP with the host ID {vrid}, and so has the same virtual MAC address", key.source);
    let note = "give this cluster another `virtual_router_id`, on all its nodes";
    Some(Finding { notes: vec![note.to_owned()], ..Finding::new(Code::VridCollision, message) })
}

/// The senders that are nodes of a configured instance, each with its VRID and one address of its adverts.
pub(super) struct Members(BTreeSet<(Vrid, IpAddr, Option<IpAddr>)>);

impl Members {
    pub(super) fn of<'a>(instances: impl Iterator<Item = &'a Traffic<'a>>) -> Self {
        let flows = instances.flat_map(|traffic| traffic.own.iter().chain(&traffic.peers));
        Self(flows.map(|(key, flow)| (key.vrid, key.source, flow.addresses.first().copied())).collect())
    }

    /// Returns a finding for each other router that uses the VRID of an instance. Unicast instances may share a VRID.
    pub(super) fn collisions(&self, traffic: &Traffic<'_>) -> Vec<Finding> {
        let foreign =
            traffic.foreign.iter().filter(|(key, flow)| !self.has(key.vrid, key.source, &flow.addresses));
        bounded(foreign.map(|(key, flow)| {
            let addresses = format_addresses(flow.addresses.iter().copied());
            let message =
                format!("{} also uses VRID {}, for other addresses ({addresses})", key.source, key.vrid);
            let note = "if it is a node of this cluster, give all nodes the same `virtual_ipaddress`; otherwise give one \
                        of the two clusters another `virtual_router_id`, on all its nodes";
            Finding { notes: vec![note.to_owned()], ..Finding::new(Code::VridCollision, message) }
        }))
    }

    /// Returns the other senders of adverts, including daemons on this host, and the number of those left out.
    pub(super) fn others(&self, observation: &Observation, interfaces: &Interfaces) -> (Vec<Router>, usize) {
        let sent = observation.sent.iter().map(|flow| (flow, true));
        let flows = sent.chain(observation.arrived.iter().map(|flow| (flow, false)));
        let mut seen = BTreeSet::new();
        let mut routers: Vec<Router> = flows
            .filter(|((key, flow), _)| !self.has(key.vrid, key.source, &flow.addresses))
            .filter(|((key, _), _)| seen.insert((key.interface, key.vrid, key.source)))
            .filter_map(|((key, flow), is_local)| {
                Some(Router {
                    interface: interfaces.by_index(key.interface)?.name.clone(),
                    vrid: key.vrid,
                    source: key.source,
                    destination: key.destination,
                    is_local,
                    version: flow.version,
                    priority: flow.priority.byte(),
                    interval: flow.interval,
                    addresses: flow.addresses.clone(),
                })
            })
            .collect();
        routers.sort_by(|a, b| (&a.interface, a.vrid, a.source).cmp(&(&b.interface, b.vrid, b.source)));
        let omitted = routers.len().saturating_sub(MAX_ROUTERS);
        routers.truncate(MAX_ROUTERS);
        (routers, omitted)
    }

    fn has(&self, vrid: Vrid, source: IpAddr, addresses: &[IpAddr]) -> bool {
        self.0.contains(&(vrid, source, addresses.first().copied()))
    }
}
