//! `client_probe` in a `vrrp_instance`: a request that a backup sends to the VIP, as a client would.

use serde::{Deserialize, Serialize};

use super::model::Model;
use super::probe::{Probe, ProbeEndpoint};
use super::virtual_server::{BalancedTraffic, Protocol, Service, VirtualService};

/// The `client_probe` lines of one instance, which must all succeed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientProbe {
    /// Name of the `vrrp_instance` block.
    pub instance: String,
    /// The valid lines, in file order. Never empty.
    pub probes: Vec<Probe>,
}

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

    /// Like [`Self::balanced_destination`], for `services` of any protocol.
    #[deprecated(note = "use `balanced_destination`, which distinguishes TCP from UDP")]
    pub fn balanced_endpoint(&self, model: &Model, services: &[Service]) -> Option<&ProbeEndpoint> {
        let services = VirtualService::for_any_protocol(services).into_iter();
        self.balanced_destination(model, &BalancedTraffic::new(services, &model.virtual_server_groups))
    }
}
