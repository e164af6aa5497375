//! What the findings about virtual servers have in common.

use std::net::{IpAddr, SocketAddr};

use vrrpd_model::config::virtual_server::{Forwarding, Service, VirtualServer};

/// Returns the name of a virtual server in a finding.
pub(super) fn name_of(server: &VirtualServer) -> String {
    match &server.service {
        Service::Address { address, port } => SocketAddr::new(*address, *port).to_string(),
        Service::Fwmark(_) | Service::Group(_) => server.service.block_name(),
    }
}

/// Returns the addresses of the real and sorry servers that have the forwarding method `wanted`.
pub(super) fn backends(server: &VirtualServer, wanted: Forwarding) -> Vec<IpAddr> {
    let is_wanted = |own: Option<Forwarding>| own.or(server.forwarding).unwrap_or(Forwarding::Nat) == wanted;
    let reals = server.real_servers.iter().filter(|real| is_wanted(real.forwarding));
    let sorry = server.sorry_server.iter().filter(|sorry| is_wanted(sorry.forwarding));
    reals.map(|real| real.address).chain(sorry.map(|sorry| sorry.address)).collect()
}

/// Whether the IPVS services of `server` may match by firewall mark. With `nftables_ipvs`, those of any group do.
pub(super) fn may_have_mark(server: &VirtualServer) -> bool {
    !matches!(server.service, Service::Address { .. })
}
