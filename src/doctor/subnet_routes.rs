//! Finds VIPs whose subnet route displaces the route of this host's own address.
//!
//! The kernel adds a route for the prefix of a VIP. That route wins if the host's own has a higher metric or a shorter
//! prefix. Connections then start from the VIP. If the VIP is on a VMAC, `arp_filter` also keeps the parent from
//! answering ARP requests for the host's address.

use std::collections::BTreeSet;

use vrrpd_model::config::Prefix;
use vrrpd_model::units::is_link_local;
use vrrpd_proto::track::Interfaces;

use super::code::Code;
use super::observation::{Observation, SelectedRoute};
use super::plan::RouteQuery;
use super::report::{Finding, bounded};
use super::subnets::{OwnAddress, Subnets, intersection, neighbor_in};
use super::target::Target;

/// The inputs for the findings about the routes of one instance's VIPs.
pub(super) struct SubnetRoutes<'a> {
    pub(super) target: &'a Target<'a>,
    pub(super) subnets: &'a Subnets,
    pub(super) interfaces: &'a Interfaces,
}

/// A VIP whose subnet overlaps that of one of the host's own addresses.
struct Overlap {
    vip: Prefix,
    own: OwnAddress,
    /// The lookup for a neighbor that is in both subnets.
    query: RouteQuery,
}

impl SubnetRoutes<'_> {
    pub(super) fn queries(&self) -> Vec<RouteQuery> {
        self.overlaps().into_iter().map(|overlap| overlap.query).collect()
    }

    pub(super) fn findings(&self, observation: &Observation) -> Vec<Finding> {
        let mut reported = BTreeSet::new();
        let mut findings = Vec::new();
        for overlap in self.overlaps() {
            if let Some(route) = observation.routes.get(&overlap.query)
                && overlap.is_displaced_by(route)
                && reported.insert(overlap.vip)
            {
                findings.push(self.describe(&overlap, route));
            }
        }
        bounded(findings)
    }

    fn overlaps(&self) -> Vec<Overlap> {
        // The VIP of an address owner is the host's own address.
        if self.target.settings.priority.is_owner() {
            return Vec::new();
        }

        let mut overlaps = Vec::new();
        for vip in self.target.settings.all_addresses().map(|vip| vip.prefix) {
            if vip == Prefix::host(vip.address()) || is_link_local(vip.address()) {
                continue;
            }
            for own in self.subnets.all() {
                if let Some(shared) = intersection(vip, own.prefix)
                    && let Some(destination) = neighbor_in(shared, self.interfaces)
                {
                    let vrf = self.interfaces.by_index(own.interface).and_then(|link| link.vrf);
                    overlaps.push(Overlap { vip, own, query: RouteQuery { destination, source: None, vrf } });
                }
            }
        }
        overlaps
    }

    fn describe(&self, overlap: &Overlap, route: &SelectedRoute) -> Finding {
        let Overlap { vip, own, .. } = overlap;
        let (address, own_address) = (vip.address(), own.prefix.address());
        let message = format!(
            "the route to {} has the VIP {address} as its source, instead of this host's address {own_address}",
            vip.subnet()
        );

        let mut finding = Finding::new(Code::SubnetRouteDisplaced, message);
        finding.notes.push(
            "connections from this host to that subnet use the VIP, and break at a failover".to_owned(),
        );
        let is_on_vmac =
            self.interfaces.by_index(route.interface).is_some_and(|link| link.stacking.is_some());
        if address.is_ipv4() && is_on_vmac && route.interface != own.interface {
            finding.notes.push(format!("this host may also stop answering ARP requests for {own_address}"));
        }
        finding.notes.push(format!(
            "on all nodes, give each VIP in that subnet a full-length prefix, as in {address}/{}, and reload",
            Prefix::host(address).length()
        ));
        finding
    }
}

impl Overlap {
    fn is_displaced_by(&self, route: &SelectedRoute) -> bool {
        // A route that an operator has configured with the VIP as its source is intended.
        if !route.is_from_kernel || route.source != Some(self.vip.address()) {
            return false;
        }
        // IPv6 selects the source among the addresses of the outgoing interface, whichever of them added the route.
        self.vip.address().is_ipv4() || route.interface != self.own.interface
    }
}
