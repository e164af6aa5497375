//! Finds UDP virtual servers whose flows would stay assigned to a failed real server.

use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::{GroupEntry, Protocol, RealServer, Service, VirtualServer};

use super::code::Code;
use super::observation::BalancerObservation;
use super::report::{Finding, ServerFinding};
use super::shell::{SAVE_SYSCTL, Shell};
use super::virtual_servers::name_of;

const SYSCTL: &str = "net.ipv4.vs.expire_nodest_conn";
const LOAD_MODULE: &str =
    "the sysctl exists only with the module `ip_vs`, so list that in a file in /etc/modules-load.d";

/// Returns one finding for all such virtual servers, because one sysctl repairs them all.
pub(super) fn finding(
    model: &Model,
    observed: &BalancerObservation,
    shell: Shell<'_>,
) -> Option<ServerFinding> {
    if observed.expire_nodest_conn != Some(false) {
        return None;
    }
    let mut affected = model
        .virtual_servers
        .iter()
        .filter(|server| has_udp_flows(model, server, observed) && can_fail_over(server));
    let first = affected.next()?;
    let others = match affected.count() {
        0 => String::new(),
        more => format!(" and {more} more"),
    };

    let message = format!(
        "UDP flows of virtual server {}{others} would stay on a failed real server, because {SYSCTL} is 0",
        name_of(first)
    );
    let mut finding = Finding::new(Code::UdpFlowsStuck, message);
    finding.notes.extend([SAVE_SYSCTL, LOAD_MODULE].map(str::to_owned));
    finding.commands.extend(shell.sysctl(&[format!("{SYSCTL}=1")]));
    Some(ServerFinding { service: first.service.clone(), finding })
}

/// Whether IPVS tracks UDP flows for `server`. With `ops`, it schedules each datagram separately.
fn has_udp_flows(model: &Model, server: &VirtualServer, observed: &BalancerObservation) -> bool {
    if server.one_packet {
        return false;
    }
    if has_address(model, &server.service) {
        return server.effective_protocol() == Protocol::Udp;
    }
    // A firewall mark selects packets of any protocol.
    server.real_servers.iter().any(|real| observed.connections.with_udp.contains(&real.address))
}

fn has_address(model: &Model, service: &Service) -> bool {
    match service {
        Service::Address { .. } => true,
        Service::Fwmark(_) => false,
        Service::Group(name) => {
            let Some(group) = model.virtual_server_groups.iter().find(|group| group.name == *name) else {
                return false;
            };
            group.entries.iter().any(|entry| matches!(entry, GroupEntry::Range { .. }))
        }
    }
}

/// Whether a health check can remove a real server while another server is left for its flows.
fn can_fail_over(server: &VirtualServer) -> bool {
    // With `inhibit_on_failure`, the real server stays in the table, and the sysctl has no effect.
    let is_removable = |real: &RealServer| {
        !real.checkers.is_empty() && real.defaults.inhibit.or(server.defaults.inhibit) != Some(true)
    };
    let has_alternative = server.real_servers.len() > 1 || server.sorry_server.is_some();
    has_alternative && server.real_servers.iter().any(is_removable)
}
