//! Measures what clients see, from the simulated kernels and the injected fault. It uses no status or report.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::virtual_server::Service;
use vrrpd_model::units::Instant;
use vrrpd_simulate::lan::{Host, Observer, Step};

use super::scenario::{Fault, Scenario};

/// What a client uses on a VIP.
#[derive(Debug)]
enum Resource {
    Address,
    VirtualServer(Service),
    Service(String),
}

#[derive(Debug)]
struct Client {
    vip: IpAddr,
    resource: Resource,
    is_served: bool,
    outage: Duration,
}

impl Client {
    /// Whether exactly one node has the VIP, and the resource works there.
    fn probe(&self, hosts: &[Host], scenario: &Scenario) -> bool {
        let mut holders = (0..hosts.len()).filter(|node| hosts[*node].holds_since(self.vip).is_some());
        let (Some(node), None) = (holders.next(), holders.next()) else { return false };
        let fault = scenario.fault_of(node);
        if matches!(fault, Fault::FailingCheck | Fault::FailingWeightedCheck | Fault::LinkDown) {
            return false;
        }

        match &self.resource {
            Resource::Address => true,
            Resource::Service(name) => hosts[node].is_running(name),
            Resource::VirtualServer(service) => {
                let servers = &hosts[node].model().virtual_servers;
                fault != Fault::RealServersUnreachable
                    && servers.iter().any(|server| server.service == *service)
            }
        }
    }
}

/// One client for everything that was served before the command.
pub(super) struct Clients<'a> {
    scenario: &'a Scenario,
    clients: Vec<Client>,
    last_step: Instant,
}

impl<'a> Clients<'a> {
    pub(super) fn connect(scenario: &'a Scenario, hosts: &[Host]) -> Self {
        let mut clients = Vec::new();
        for host in hosts {
            for vip in host.addresses() {
                for resource in resources(host, vip) {
                    clients.push(Client { vip, resource, is_served: true, outage: Duration::ZERO });
                }
            }
        }
        clients.retain(|client| client.probe(hosts, scenario));
        Self { scenario, clients, last_step: Instant::ZERO }
    }

    pub(super) fn are_served(&self) -> bool {
        self.clients.iter().all(|client| client.is_served)
    }

    /// Returns the longest total time for which one client was not served.
    pub(super) fn outage(&self) -> Duration {
        self.clients.iter().map(|client| client.outage).max().unwrap_or_default()
    }
}

impl Observer for Clients<'_> {
    fn observe(&mut self, step: &Step<'_>) {
        for client in &mut self.clients {
            if !client.is_served {
                client.outage += step.at.since(self.last_step);
            }
            client.is_served = client.probe(step.hosts, self.scenario);
        }
        self.last_step = step.at;
    }
}

/// Returns what `host` offers on `vip`. Every VIP has traffic with each firewall mark, on a port of its own.
fn resources(host: &Host, vip: IpAddr) -> Vec<Resource> {
    let mut resources = vec![Resource::Address];
    resources.extend(host.services().map(|name| Resource::Service(name.to_owned())));
    for server in &host.model().virtual_servers {
        if !matches!(server.service, Service::Address { address, .. } if address != vip) {
            resources.push(Resource::VirtualServer(server.service.clone()));
        }
    }
    resources
}
