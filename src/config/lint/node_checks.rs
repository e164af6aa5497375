//! Compares what the health checks of the nodes test.

use std::net::IpAddr;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::config::VipIndex;

use super::check_targets::{is_peer, other_node};
use super::destination::{Destination, Request};
use super::health_checks::{Script, Subject, TrackedScript};
use super::peers::Peer;
use super::subnets::covers;
use super::{Finding, Member};

/// Adds at most one finding for each script of each node, with the index of that node.
pub(super) fn compare(nodes: &[Member<'_>], routers: &[Vec<Peer<'_>>], found: &mut Vec<(usize, Finding)>) {
    let owners = node_addresses(nodes);
    let vips: Vec<VipIndex<'_>> = nodes.iter().map(|node| VipIndex::new(node.model)).collect();
    let mut reported = FxHashSet::default();

    for peers in routers {
        let [preferred, _, ..] = &peers[..] else { continue };
        for peer in peers {
            // The lints of a single node cover the unicast peers.
            let is_other = |address| {
                owners.get(&address).is_some_and(|owner| *owner != Some(peer.node) && owner.is_some())
                    && !is_peer(peer.instance, address)
            };
            for tracked in peer.checks.tracked_by(peer.instance) {
                let script = tracked.script;
                let finding = other_node(tracked, is_other)
                    .or_else(|| constant_failure(peer, tracked))
                    .or_else(|| different_test(preferred, peer, script));
                if let Some(finding) = finding
                    && reported.insert((peer.node, script.name()))
                {
                    found.push((peer.node, finding));
                }
            }
        }

        if let Some((script, address)) = common_host(peers)
            && !owners.contains_key(&address)
            && !vips[preferred.node].contains(address)
            && reported.insert((preferred.node, script.name()))
        {
            let text = format!(
                "`{}` probes {address} on every node, so it fails on all of them at once and never moves the VIPs; probe \
                 `localhost` or each node's own address",
                script.name()
            );
            found.push((
                preferred.node,
                Finding::of_script(script.name(), "check-of-other-host", script.keyword(), text),
            ));
        }
    }
}

/// Maps the nodes' own addresses to the index of the node, or to `None` if several nodes have the address.
fn node_addresses(nodes: &[Member<'_>]) -> FxHashMap<IpAddr, Option<usize>> {
    let mut owners = FxHashMap::default();
    for (index, node) in nodes.iter().enumerate() {
        let sources = node.model.instances.iter().filter_map(|instance| instance.source);
        for address in sources.chain(node.model.metrics_node_addresses()) {
            let owner = owners.entry(address).or_insert(Some(index));
            if *owner != Some(index) {
                *owner = None;
            }
        }
    }
    owners
}

/// Returns the only check of a virtual router, if all nodes aim it at one host on the subnet of a VIP.
fn common_host<'c, 'm>(peers: &'c [Peer<'m>]) -> Option<(&'c Script<'m>, IpAddr)> {
    let (script, address) = only_destination(peers.first()?)?;
    let is_common = peers.iter().all(|peer| only_destination(peer).is_some_and(|(_, own)| own == address));

    let instance = peers.first()?.instance;
    let is_on_subnet = instance.all_addresses().any(|vip| covers(vip.prefix, address));
    let is_gateway = instance.routes.iter().any(|route| route.gateway == Some(address));
    let is_reported = peers.iter().any(|peer| is_peer(peer.instance, address));
    (is_common && is_on_subnet && !is_gateway && !is_reported).then_some((script, address))
}

/// Returns the only script of an instance other than pings, if it contacts a single host.
fn only_destination<'c, 'm>(peer: &'c Peer<'m>) -> Option<(&'c Script<'m>, IpAddr)> {
    let mut scripts =
        peer.checks.tracked_by(peer.instance).filter(|tracked| tracked.script.subject != Subject::Network);
    let script = scripts.next()?.script;
    if scripts.next().is_some() || !peer.instance.track_processes.is_empty() || script.selects_role {
        return None;
    }
    match &script.destinations[..] {
        [only] if !only.is_guess => Some((script, only.address)),
        _ => None,
    }
}

/// Reports a `script` of `peer` that cannot have the same result as the script with its name on the preferred node.
fn different_test(preferred: &Peer<'_>, peer: &Peer<'_>, script: &Script<'_>) -> Option<Finding> {
    let name = script.name();
    let counterpart = preferred.checks.get(name)?;
    let (a, b) = (preferred.name, peer.name);

    let difference = if is_program(counterpart, "true") && !is_program(script, "true") {
        format!("always succeeds on {a}, but not on {b}")
    } else {
        let what = local_difference(&counterpart.destinations, &script.destinations)?;
        format!("probes different {what} on {a} and {b}")
    };
    let text = format!("`{name}` {difference}; use the same test on all nodes");
    Some(Finding::of_script(name, "check-tests-differ", script.keyword(), text))
}

/// Reports `/bin/false`. In a single file that may be a way to park the node, but a cluster then lacks that node.
fn constant_failure(peer: &Peer<'_>, tracked: TrackedScript<'_, '_>) -> Option<Finding> {
    let name = tracked.script.name();
    (is_program(tracked.script, "false") && !tracked.reverse).then(|| {
        let text = format!(
            "`{name}` always fails on {}, whatever the state of its service; restore the test",
            peer.name
        );
        Finding::of_script(name, "check-cannot-pass", "script", text)
    })
}

fn is_program(script: &Script<'_>, program: &str) -> bool {
    script.command_line().is_some_and(|line| line.program() == program)
}

/// Names what differs between two requests of the same kind to the loopback address.
fn local_difference(first: &[Destination], second: &[Destination]) -> Option<&'static str> {
    let ([first], [second]) = (first, second) else { return None };
    if !first.address.is_loopback() || !second.address.is_loopback() {
        return None;
    }

    let ports_differ = first.port? != second.port?;
    match (&first.request, &second.request) {
        (Request::Http { path, .. }, Request::Http { path: other, .. }) if !ports_differ && path != other => {
            Some("paths")
        }
        (one, other) if one == other && ports_differ => Some("ports"),
        _ => None,
    }
}
