//! Finds NAT virtual servers on a host that does not forward packets.

use std::net::IpAddr;

use vrrpd_model::config::virtual_server::{Forwarding, VirtualServer};
use vrrpd_model::units::Family;
use vrrpd_proto::track::Interfaces;

use super::code::Code;
use super::report::{Finding, ServerFinding};
use super::shell::{SAVE_SYSCTL, Shell};
use super::virtual_servers::{backends, name_of};

/// Returns the virtual servers whose replies this host must forward in `family`.
pub(super) fn nat_servers<'a>(
    servers: &'a [VirtualServer],
    family: Family,
    interfaces: &Interfaces,
) -> Vec<&'a VirtualServer> {
    let is_forwarded = |address: IpAddr| {
        Family::of(address) == family && !address.is_loopback() && interfaces.holding(address).is_none()
    };
    let needs_forwarding =
        |server: &&VirtualServer| backends(server, Forwarding::Nat).into_iter().any(is_forwarded);
    servers.iter().filter(needs_forwarding).collect()
}

/// Returns the finding for `servers`, which need forwarding in `family` while it is off.
pub(super) fn finding(servers: &[&VirtualServer], family: Family, shell: Shell<'_>) -> Option<ServerFinding> {
    let (first, others) = servers.split_first()?;
    let name = name_of(first);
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
