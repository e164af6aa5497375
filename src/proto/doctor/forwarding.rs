//! Finds NAT virtual servers on a host that does not forward packets.

use std::net::SocketAddr;

use vrrpd_model::config::virtual_server::{Forwarding, Service, VirtualServer};
use vrrpd_model::units::Family;

use super::code::Code;
use super::report::{Finding, ServerFinding};
use super::shell::{SAVE_SYSCTL, Shell};
use crate::track::Interfaces;

/// Returns the virtual servers whose replies this host must forward in `family`.
pub(super) fn nat_servers<'a>(
    servers: &'a [VirtualServer],
    family: Family,
    interfaces: &Interfaces,
) -> Vec<&'a VirtualServer> {
    let needs_forwarding = |server: &&VirtualServer| {
        let sorry = server.sorry_server.iter().map(|sorry| (sorry.address, sorry.forwarding));
        let mut backends =
            server.real_servers.iter().map(|real| (real.address, real.forwarding)).chain(sorry);
        backends.any(|(address, method)| {
            let is_local = address.is_loopback() || interfaces.holding(address).is_some();
            method.or(server.forwarding).unwrap_or(Forwarding::Nat) == Forwarding::Nat
                && Family::of(address) == family
                && !is_local
        })
    };
    servers.iter().filter(needs_forwarding).collect()
}

/// Returns the finding for `servers`, which need forwarding in `family` while it is off.
pub(super) fn finding(servers: &[&VirtualServer], family: Family, shell: Shell<'_>) -> Option<ServerFinding> {
    let (first, others) = servers.split_first()?;
    let name = match &first.service {
        Service::Address { address, port } => SocketAddr::new(*address, *port).to_string(),
        Service::Fwmark(_) | Service::Group(_) => first.service.block_name(),
    };
    let users = match others.len() {
        0 => format!("virtual server {name} uses"),
        more => format!("virtual server {name} and {more} more use"),
    };
    let setting = match family {
        Family::V4 => "net.ipv4.ip_forward=1",
        Family::V6 => "net.ipv6.conf.all.forwarding=1",
    };
    let mut finding =
        Finding::new(Code::ForwardingOff, format!("{users} NAT, but {family} forwarding is off"));
    finding.commands.extend(shell.sysctl(&[setting.to_owned()]));
    finding.notes.push(SAVE_SYSCTL.to_owned());
    Some(ServerFinding { service: first.service.clone(), finding })
}
