//! Finds NAT real servers whose replies do not return through this host.
//!
//! Health checks do not reveal that, because they connect from this host's own address.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::{Forwarding, Protocol, VirtualServer};
use vrrpd_proto::balancer::{Selector, ServiceDestination, nat_destinations};

use super::code::Code;
use super::observation::{BalancerObservation, RealServerCounters};
use super::report::{Finding, MAX_LISTED, ServerFinding};
use super::virtual_servers::{backends, name_of};

/// Number of connections without any reply that counts as a fault. The replies to fewer may still be on their way.
const MIN_CONNECTIONS: u64 = 3;

const NOTES: [&str; 3] = [
    "the real server's route to the clients must lead through the MASTER, usually as a default route via a VIP",
    "a client in the real server's own subnet gets the replies directly; such clients need `lb_kind DR`",
    "after a repair, connect through the VIP again, because this finding comes from the counters of IPVS",
];

/// Whether the counters of IPVS are needed to examine `server`.
pub(super) fn needs_counters(server: &VirtualServer) -> bool {
    !backends(server, Forwarding::Nat).is_empty()
}

/// Returns one finding for each virtual server that has such real servers.
pub(super) fn findings(model: &Model, observed: &BalancerObservation) -> Vec<ServerFinding> {
    let mut findings = Vec::new();
    for server in model.virtual_servers.iter().filter(|server| needs_counters(server)) {
        let mut silent = BTreeSet::new();
        for entry in nat_destinations(model, server) {
            if expects_replies(&entry, observed) && observed.counters.get(&entry).is_some_and(lacks_replies) {
                silent.insert(SocketAddr::new(entry.destination.address, entry.destination.port));
            }
        }
        if !silent.is_empty() {
            findings
                .push(ServerFinding { service: server.service.clone(), finding: describe(server, &silent) });
        }
    }
    findings
}

/// Whether a working real server must reply. A UDP service such as syslog never does.
fn expects_replies(entry: &ServiceDestination, observed: &BalancerObservation) -> bool {
    match entry.service.selector {
        Selector::Address { protocol, .. } => protocol != Protocol::Udp,
        // A firewall mark selects packets of any protocol.
        Selector::Fwmark(_) => observed.connections.half_open.contains(&entry.destination.address),
    }
}

/// Whether the real server has never replied, or has not replied during the run.
fn lacks_replies(RealServerCounters { at_start, at_end }: &RealServerCounters) -> bool {
    if at_end.replies == 0 {
        return at_end.connections >= MIN_CONNECTIONS;
    }
    at_end.replies == at_start.replies
        && at_end.connections.saturating_sub(at_start.connections) >= MIN_CONNECTIONS
}

fn describe(server: &VirtualServer, silent: &BTreeSet<SocketAddr>) -> Finding {
    let mut names = Vec::new();
    for real in silent.iter().take(MAX_LISTED) {
        // Port 0 stands for the port that the client has connected to.
        names.push(if real.port() == 0 { real.ip().to_string() } else { real.to_string() });
    }
    let mut list = names.join(", ");
    if silent.len() > MAX_LISTED {
        list += &format!(" and {} more", silent.len() - MAX_LISTED);
    }

    let (noun, verb) = if silent.len() == 1 { ("real server", "gets") } else { ("real servers", "get") };
    let message = format!(
        "{noun} {list} of virtual server {} {verb} connections by NAT, but no reply returns through this host",
        name_of(server)
    );
    Finding { notes: NOTES.map(str::to_owned).into(), ..Finding::new(Code::NoReplies, message) }
}
