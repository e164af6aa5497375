//! Finds direct-routing real servers that are behind a router.
//!
//! Direct routing changes only the destination MAC address, so a router sends the packet back to the VIP.

use std::collections::BTreeSet;
use std::net::IpAddr;

use vrrpd_model::config::virtual_server::{Forwarding, VirtualServer};
use vrrpd_model::config::{Model, Prefix};

use super::code::Code;
use super::observation::BalancerObservation;
use super::report::{Finding, ServerFinding, bounded};
use super::subnets::contains;
use super::virtual_servers::{backends, name_of};

const REMEDY: &str =
    "give this host an address in the real server's subnet, or use `lb_kind TUN` or `lb_kind NAT`";

/// Returns the real and sorry servers that must be on a link of this host in every state.
pub(super) fn servers_to_look_up(model: &Model) -> Vec<IpAddr> {
    let mut addresses = BTreeSet::new();
    for server in &model.virtual_servers {
        addresses.extend(backends(server, Forwarding::Direct));
    }
    let of_master = subnets_of_master(model);
    addresses.retain(|address| !of_master.iter().any(|subnet| contains(*subnet, *address)));
    addresses.into_iter().collect()
}

/// Returns the subnets that a VIP or a virtual route puts on a link. A backup may reach them through a router.
fn subnets_of_master(model: &Model) -> BTreeSet<Prefix> {
    let mut subnets = BTreeSet::new();
    for instance in &model.instances {
        subnets.extend(instance.all_addresses().map(|vip| vip.prefix.subnet()));
        for route in &instance.routes {
            if route.dev.is_some() && route.gateway.is_none() {
                subnets.insert(route.destination);
            }
        }
    }
    subnets
}

pub(super) fn findings(model: &Model, observed: &BalancerObservation) -> Vec<ServerFinding> {
    let mut findings = Vec::new();
    for server in &model.virtual_servers {
        let routed = backends(server, Forwarding::Direct)
            .into_iter()
            .filter_map(|real| Some(describe(server, real, *observed.gateways.get(&real)?)));
        for finding in bounded(routed) {
            findings.push(ServerFinding { service: server.service.clone(), finding });
        }
    }
    findings
}

fn describe(server: &VirtualServer, real: IpAddr, gateway: IpAddr) -> Finding {
    let message = format!(
        "real server {real} of virtual server {} is behind the router {gateway}, which direct routing cannot cross",
        name_of(server)
    );
    Finding { notes: vec![REMEDY.to_owned()], ..Finding::new(Code::RealServerOffLink, message) }
}
