//! `client_probe` in a `vrrp_instance`: a request that a backup sends to the VIP, as a client would.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::model::Model;
use super::probe::{Probe, ProbeEndpoint};
use super::virtual_server::{GroupEntry, Service};

/// The `client_probe` lines of one instance, which must all succeed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientProbe {
    /// Name of the `vrrp_instance` block.
    pub instance: String,
    /// The valid lines, in file order. Never empty.
    pub probes: Vec<Probe>,
}

impl ClientProbe {
    /// Returns a destination that one of the virtual servers `services` has. The IPVS table also takes the connections
    /// that this host opens, so such a probe would never reach the master.
    pub fn balanced_endpoint(&self, model: &Model, services: &[Service]) -> Option<&ProbeEndpoint> {
        if model.global.place.net_namespace_ipvs.is_some() {
            return None;
        }
        for endpoint in self.probes.iter().filter_map(Probe::endpoint) {
            for &address in endpoint.host.addresses() {
                if services.iter().any(|service| receives(model, service, address, endpoint.port)) {
                    return Some(endpoint);
                }
            }
        }
        None
    }
}

/// Whether `service` receives the packets to `address` and `port`. Firewall marks are set on arriving packets only.
fn receives(model: &Model, service: &Service, address: IpAddr, port: u16) -> bool {
    let has_port = |own: u16| own == 0 || own == port;
    match service {
        Service::Address { address: own, port } => *own == address && has_port(*port),
        Service::Fwmark(_) => false,
        Service::Group(name) => {
            let Some(group) = model.virtual_server_groups.iter().find(|group| group.name == *name) else {
                return false;
            };
            group.entries.iter().any(|entry| match *entry {
                GroupEntry::Range { first, last, port } => {
                    (first..=last).contains(&address) && has_port(port)
                }
                GroupEntry::Fwmark { .. } => false,
            })
        }
    }
}
