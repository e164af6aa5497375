//! Lists the IPVS destinations of a virtual server, for code outside the load balancer.

use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::{Forwarding, VirtualServer};

use super::names::Groups;
use super::plan::full_plan;
use super::{DestinationId, ServiceId};

/// A real or sorry server in one IPVS service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ServiceDestination {
    pub service: ServiceId,
    pub destination: DestinationId,
}

/// Returns the destinations with NAT that `server` can put into the IPVS table.
pub fn nat_destinations(model: &Model, server: &VirtualServer) -> Vec<ServiceDestination> {
    let (plan, reals) = full_plan(model, server, Groups::default().key(server));
    let members = reals.iter().map(|(real, _)| &real.member).chain(&plan.sorry);

    let mut destinations = Vec::new();
    for member in members.filter(|member| member.forwarding == Forwarding::Nat) {
        for &service in &plan.services {
            destinations.push(ServiceDestination { service, destination: member.destination_in(&service) });
        }
    }
    destinations
}
