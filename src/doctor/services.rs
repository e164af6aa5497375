//! Finds the services of this host that clients cannot reach through the VIPs of an instance.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::Service;
use vrrpd_model::units::Family;

use super::code::{Code, Severity};
use super::observation::{Listener, Observation};
use super::report::{Finding, MAX_LISTED};
use super::subnets::Subnets;
use super::target::Target;

/// The ports of programs that serve the host itself: SSH, DHCP, rpcbind, NTP, SNMP, BGP, DHCPv6, etcd, BFD, mDNS, LLMNR
/// and the Prometheus node exporter.
const HOST_PORTS: [u16; 16] =
    [22, 67, 68, 111, 123, 161, 179, 546, 547, 2379, 2380, 3784, 4784, 5353, 5355, 9100];
/// The start of the range from which Linux assigns ports to clients.
const FIRST_EPHEMERAL_PORT: u16 = 32768;

/// Port numbers, each with its protocol.
type Ports = BTreeSet<(u16, &'static str)>;

/// The services on this host that may be meant for the clients of a VIP.
pub(super) struct Services<'a> {
    ports: BTreeMap<IpAddr, Ports>,
    /// The addresses of the virtual servers whose packets pass the daemon's firewall rules first.
    balanced: BTreeSet<IpAddr>,
    forwarding: &'a BTreeMap<Family, bool>,
}

impl<'a> Services<'a> {
    pub(super) fn new(model: &Model, observation: &'a Observation) -> Self {
        let (global, mut ports) = (&model.global, BTreeMap::<_, Ports>::new());
        for &Listener { address, port, protocol } in &observation.listeners {
            let is_metrics =
                global.metrics.addresses.iter().chain(&global.nodes).any(|own| own.port() == port);
            if port < FIRST_EPHEMERAL_PORT && !HOST_PORTS.contains(&port) && !is_metrics {
                ports.entry(address).or_default().insert((port, protocol));
            }
        }
        let is_filtered = global.filters_before_ipvs();
        let balanced = model.virtual_servers.iter().filter_map(|server| match server.service {
            Service::Address { address, .. } if is_filtered => Some(address),
            _ => None,
        });
        Self { ports, balanced: balanced.collect(), forwarding: &observation.forwarding }
    }

    /// Returns the TCP ports that are open on a VIP of `target`.
    pub(super) fn tcp_ports(&self, target: &Target<'_>) -> Vec<u16> {
        self.on_vips(target)
            .into_iter()
            .filter(|(_, protocol)| *protocol == "tcp")
            .map(|(port, _)| port)
            .collect()
    }

    /// Reports the services whose traffic the daemon drops because accept mode is off.
    pub(super) fn add_blocked(
        &self,
        target: &Target<'_>,
        subnets: &Subnets,
        findings: &mut Vec<Finding>,
        notes: &mut Vec<String>,
    ) {
        if !target.settings.blocks_packets() {
            return;
        }
        let (cause, keywords) = if target.settings.strict {
            ("strict mode", "`vrrp_strict`, `strict_mode` and `no_accept`")
        } else {
            ("`no_accept`", "`no_accept`")
        };
        let message = |user: &str| format!("{cause} drops all packets to the VIPs, although {user}");
        let listens = |ports: &Ports| format!("a service listens on {}", list(ports));
        let finding = |severity, user: &str| Finding {
            severity,
            notes: vec![format!("remove {keywords} on all nodes, and reload")],
            ..Finding::new(Code::VipBlocked, message(user))
        };
        // Some servers, such as BIND, open a socket for every address of the host.
        let dedicated = &self.on(vips(target)) - &self.on(subnets.own_addresses(target));
        let reachable = self.on_vips(target);
        if let Some(vip) = vips(target).find(|vip| self.balanced.contains(vip)) {
            findings.push(finding(Severity::Error, &format!("{vip} has a virtual server")));
        } else if !dedicated.is_empty() {
            findings.push(finding(Severity::Error, &listens(&dedicated)));
        } else if !reachable.is_empty() {
            if self.forwarding.get(&target.settings.family) == Some(&false) {
                findings.push(finding(Severity::Warning, &listens(&reachable)));
            } else {
                notes.push(format!(
                    "{}; unless this node is only a gateway, remove {keywords}",
                    message(&listens(&reachable))
                ));
            }
        }
    }

    /// Returns a note about the services that listen on this node's own address only. They may be meant to.
    pub(super) fn unreachable_note(&self, target: &Target<'_>, subnets: &Subnets) -> Option<String> {
        let ports = &self.on(subnets.own_addresses(target)) - &self.on_vips(target);
        let is_balanced = vips(target).any(|vip| self.balanced.contains(&vip));
        (!ports.is_empty() && !is_balanced && !target.settings.blocks_packets()).then(|| {
            format!(
                "a service listens on {} of this node's address, but not of a VIP; if clients use it through the VIP, {}",
                list(&ports),
                binding_advice(&ports)
            )
        })
    }

    fn on(&self, addresses: impl Iterator<Item = IpAddr>) -> Ports {
        addresses.filter_map(|address| self.ports.get(&address)).flatten().copied().collect()
    }

    /// Returns the ports that are open on a VIP. By default, a socket on `::` accepts IPv4 too.
    fn on_vips(&self, target: &Target<'_>) -> Ports {
        let wildcards = |vip| [Family::of(vip), Family::V6].map(Family::unspecified);
        self.on(vips(target).chain(vips(target).flat_map(wildcards)))
    }
}

fn vips(target: &Target<'_>) -> impl Iterator<Item = IpAddr> {
    target.vips.iter().map(|vip| vip.address)
}

/// Returns how to make the services on `ports` reachable through a VIP.
fn binding_advice(ports: &Ports) -> &'static str {
    if ports.iter().any(|(_, protocol)| *protocol == "udp") {
        "bind it to the VIP too, with the sysctl `ip_nonlocal_bind`; on all addresses, a UDP service may reply from this \
         node's address, which clients reject"
    } else {
        "bind it to all addresses"
    }
}

fn list(ports: &Ports) -> String {
    let listed: Vec<String> =
        ports.iter().take(MAX_LISTED).map(|(port, protocol)| format!("{port}/{protocol}")).collect();
    format!("port {}", listed.join(", "))
}
