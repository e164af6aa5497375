//! Compares how two nodes use the real servers that both have.

use std::net::IpAddr;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::config::VirtualServer;
use vrrpd_model::config::virtual_server::{Checker, Protocol, RealServer};

use super::{Finding, Member};

/// Returns a finding on `second` for each virtual server with a real server that the nodes use differently.
pub(super) fn compare(first: &Member<'_>, second: &Member<'_>) -> Vec<Finding> {
    let identity = |server: &VirtualServer| (server.service.block_name(), server.protocol);
    let on_first: FxHashMap<(String, Option<Protocol>), &VirtualServer> =
        first.model.virtual_servers.iter().map(|server| (identity(server), server)).collect();

    let mut findings = Vec::new();
    for server in &second.model.virtual_servers {
        let Some(counterpart) = on_first.get(&identity(server)) else { continue };
        let Some(Difference { address, what }) = find_difference(counterpart, server) else { continue };
        let name = server.service.block_name();
        let text = format!(
            "real server {address} of virtual server {name} has {what} on {} and {}; use the same settings on all \
             nodes",
            first.name, second.name
        );
        findings.push(Finding {
            code: "servers-differ",
            block: "virtual_server",
            name,
            keyword: "real_server",
            text,
        });
    }
    findings
}

struct Difference {
    /// The address of the real server.
    address: IpAddr,
    what: &'static str,
}

fn find_difference(first: &VirtualServer, second: &VirtualServer) -> Option<Difference> {
    let on_first: FxHashMap<(IpAddr, u16), &RealServer> =
        first.real_servers.iter().map(|real| ((real.address, real.port), real)).collect();
    for real in &second.real_servers {
        let Some(counterpart) = on_first.get(&(real.address, real.port)) else { continue };
        let what = if counterpart.forwarding.or(first.forwarding) != real.forwarding.or(second.forwarding) {
            "different forwarding methods (`lb_kind`)"
        } else if check_targets(counterpart) != check_targets(real) {
            "different health checks"
        } else if is_drained(first, counterpart) != is_drained(second, real) {
            "different weights, of which one is 0,"
        } else {
            continue;
        };
        return Some(Difference { address: real.address, what });
    }
    None
}

/// Other weights may differ, so that each node prefers the real servers near it.
fn is_drained(server: &VirtualServer, real: &RealServer) -> bool {
    real.weight.unwrap_or(server.weight) == 0
}

/// What a health check tests. Its timing and its source address may differ between nodes.
#[derive(PartialEq, Eq, Hash)]
struct CheckTarget<'m> {
    kind: std::mem::Discriminant<Checker>,
    address: IpAddr,
    port: u16,
    paths: Vec<&'m str>,
}

fn check_targets(real: &RealServer) -> FxHashSet<CheckTarget<'_>> {
    let mut targets = FxHashSet::default();
    for checker in &real.checkers {
        let connection = checker.connection();
        let paths = match checker {
            Checker::Http(check) => check.urls.iter().map(|url| url.path.as_str()).collect(),
            _ => Vec::new(),
        };
        targets.insert(CheckTarget {
            kind: std::mem::discriminant(checker),
            address: connection.and_then(|connection| connection.address).unwrap_or(real.address),
            port: connection.and_then(|connection| connection.port).unwrap_or(real.port),
            paths,
        });
    }
    targets
}
