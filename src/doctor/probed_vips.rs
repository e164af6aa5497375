//! Finds a mistyped interface or address of a VIP that has a `client_probe`.
//!
//! Many sites route their VIPs, so a VIP outside the subnets of its interface is no fault in general. A backup must
//! reach a probed VIP, however.

use std::net::IpAddr;

use vrrpd_model::config::{Model, Prefix, Probe, ProbeHost};
use vrrpd_model::units::{Family, is_link_local};
use vrrpd_proto::track::Interfaces;

use super::code::Code;
use super::observation::{Check, Observation, SelectedRoute};
use super::plan::{RouteQuery, VipProbe};
use super::report::{Finding, InstanceReport, bounded};
use super::subnets::{Subnets, contains};
use super::target::Target;

/// The inputs for the findings about one instance's probed VIPs.
pub(super) struct ProbedVips<'a> {
    pub(super) model: &'a Model,
    pub(super) target: &'a Target<'a>,
    pub(super) subnets: &'a Subnets,
    pub(super) interfaces: &'a Interfaces,
}

impl ProbedVips<'_> {
    pub(super) fn queries(&self) -> Vec<RouteQuery> {
        self.vips().into_iter().map(|vip| self.route_to(vip)).collect()
    }

    pub(super) fn add_to(&self, report: &mut InstanceReport, observation: &Observation) {
        let mut findings = Vec::new();
        for vip in self.vips() {
            let mut configured = self.target.settings.all_addresses().map(|one| one.prefix);
            let Some(prefix) = configured.find(|prefix| prefix.address() == vip.address) else { continue };

            if !self.subnets.beside(&vip).iter().any(|own| contains(*own, vip.address)) {
                findings.extend(self.off_link(vip, prefix, observation));
            }
        }
        report.findings.extend(bounded(findings));
    }

    fn vips(&self) -> Vec<VipProbe> {
        let Some(lines) =
            self.model.client_probes.iter().find(|one| one.instance == self.target.settings.name)
        else {
            return Vec::new();
        };
        let hosts = lines.probes.iter().flat_map(Probe::hosts);
        let probed: Vec<IpAddr> = hosts.flat_map(ProbeHost::addresses).copied().collect();

        let mut vips = self.target.vips.clone();
        vips.retain(|vip| probed.contains(&vip.address) && !is_link_local(vip.address));
        vips
    }

    fn route_to(&self, vip: VipProbe) -> RouteQuery {
        let vrf = self.interfaces.by_index(vip.interface).and_then(|link| link.vrf);
        RouteQuery { destination: vip.address, source: None, vrf }
    }

    /// Examines the route to a VIP that is in no subnet of its interface.
    fn off_link(&self, vip: VipProbe, prefix: Prefix, observation: &Observation) -> Option<Finding> {
        // The route to a VIP that this node holds is local, and does not show what a backup would use.
        let last_round = observation.vips.get(&vip).and_then(|rounds| rounds.last());
        let is_held = self.interfaces.holding(vip.address).is_some()
            || last_round.is_some_and(|round| !round.held_on.is_empty());
        if is_held || observation.skipped.iter().any(|skipped| skipped.check == Check::Routes) {
            return None;
        }

        let route = observation.routes.get(&self.route_to(vip));
        if route.is_some_and(|route| self.reaches(route, vip, prefix)) {
            return None;
        }
        self.describe_off_link(vip, route)
    }

    fn reaches(&self, route: &SelectedRoute, vip: VipProbe, prefix: Prefix) -> bool {
        let is_own_link =
            route.interface == vip.interface || Some(route.interface) == self.target.endpoint.interface;
        let is_routed_vip = prefix == Prefix::host(vip.address) && !route.is_from_kernel;
        is_routed_vip || is_own_link && route.gateway.is_none()
    }

    fn describe_off_link(&self, vip: VipProbe, route: Option<&SelectedRoute>) -> Option<Finding> {
        let (address, interface) = (vip.address, &self.interfaces.by_index(vip.interface)?.name);
        let own: Vec<String> = self.subnets.beside(&vip).iter().map(ToString::to_string).collect();
        let mut remedy = if own.is_empty() {
            format!(
                "{interface} has no global {} address; add one in the VIP's subnet, correct `interface`, or remove the \
                 VIP and its `client_probe`",
                Family::of(address)
            )
        } else {
            format!("{interface} has {}; correct the VIP or `interface`", own.join(", "))
        };

        let path = match route {
            None => "this node has no route to it".to_owned(),
            Some(SelectedRoute { gateway: Some(gateway), .. }) => {
                let length = Prefix::host(address).length();
                remedy = format!(
                    "{remedy}; if the routers have a route for the VIP, write it as {address}/{length}"
                );
                format!("its `client_probe` would go to the gateway {gateway}")
            }
            Some(route) => {
                let other = &self.interfaces.by_index(route.interface)?.name;
                remedy = format!("set `interface {other}`, or correct the VIP");
                format!("this node reaches it through {other}")
            }
        };
        let message = format!("the VIP {address} is in no subnet of {interface}, and {path}");
        Some(Finding { notes: vec![remedy], ..Finding::new(Code::VipOffLink, message) })
    }
}
