//! Finds the client probes that this host's own virtual servers would receive.

use super::client_probe::ClientProbe;
use super::model::Model;
use super::probe::{Probe, ProbeEndpoint};
use super::virtual_server::{BalancedTraffic, Protocol};

impl ClientProbe {
    /// Returns a destination that a virtual server of this host has. The IPVS table also takes the connections that
    /// this host opens, so such a probe would never reach the master. Firewall marks are set on arriving packets only.
    pub fn balanced_destination(&self, model: &Model, traffic: &BalancedTraffic) -> Option<&ProbeEndpoint> {
        if model.global.place.net_namespace_ipvs.is_some() {
            return None;
        }
        for probe in &self.probes {
            let Some(endpoint) = probe.endpoint() else { continue };
            let protocol = if matches!(probe, Probe::Dns(_)) { Protocol::Udp } else { Protocol::Tcp };
            for &address in endpoint.host.addresses() {
                if traffic.ports(address, protocol).any(|port| port == 0 || port == endpoint.port) {
                    return Some(endpoint);
                }
            }
        }
        None
    }
}
