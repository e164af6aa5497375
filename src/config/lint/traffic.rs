//! Compares the settings that decide where traffic goes after a failover: prefix lengths, routes, rules and forwarding
//! methods. Running nodes do not exchange these, so only configuration files are compared.

use std::collections::BTreeSet;
use std::net::IpAddr;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::cluster::Comparison;
use vrrpd_model::config::virtual_server::{Forwarding, Protocol};
use vrrpd_model::config::{Prefix, Route, RouteTable, Rule, RuleAction, VirtualServer, VrrpInstance};

use super::{Finding, Member};

/// An instance with the name of its node.
#[derive(Clone, Copy)]
struct Side<'m> {
    node: &'m str,
    instance: &'m VrrpInstance,
}

/// Adds the differences between the first node and each later one, with the index of the later node.
pub(super) fn compare(nodes: &[Member<'_>], comparison: &Comparison<'_>, found: &mut Vec<(usize, Finding)>) {
    let instances: Vec<_> = nodes.iter().map(instances_by_name).collect();
    for router in comparison.routers() {
        let mut first = None;
        for member in router.members() {
            let Some(&instance) = instances[member.node].get(member.instance.name.as_str()) else { continue };
            let side = Side { node: nodes[member.node].name, instance };
            let Some(first) = first else {
                first = Some(side);
                continue;
            };
            for finding in [prefixes(first, side), routes(first, side), rules(first, side)] {
                found.extend(finding.map(|finding| (member.node, finding)));
            }
        }
    }

    let Some(first) = nodes.first() else { return };
    for (index, node) in nodes.iter().enumerate().skip(1) {
        found.extend(forwarding(first, node).into_iter().map(|finding| (index, finding)));
    }
}

fn instances_by_name<'m>(node: &Member<'m>) -> FxHashMap<&'m str, &'m VrrpInstance> {
    node.model.instances.iter().map(|instance| (instance.name.as_str(), &**instance)).collect()
}

fn of_instance(side: Side<'_>, code: &'static str, keyword: &'static str, text: String) -> Finding {
    Finding { code, block: "vrrp_instance", name: side.instance.name.clone(), keyword, text }
}

fn prefixes(first: Side<'_>, second: Side<'_>) -> Option<Finding> {
    let on_first: FxHashSet<Prefix> = first.instance.all_addresses().map(|vip| vip.prefix).collect();
    let lengths: FxHashMap<IpAddr, u8> = on_first.iter().map(|vip| (vip.address(), vip.length())).collect();
    for vip in second.instance.all_addresses().filter(|vip| !on_first.contains(&vip.prefix)) {
        let address = vip.prefix.address();
        let Some(length) = lengths.get(&address) else { continue };
        let text = format!(
            "VIP {address} has the prefix length {length} on {} and {} on {}; use the same length on all nodes",
            first.node,
            vip.prefix.length(),
            second.node
        );
        let is_excluded = second.instance.excluded.contains(vip);
        let keyword = if is_excluded { "virtual_ipaddress_excluded" } else { "virtual_ipaddress" };
        return Some(of_instance(second, "prefix-differs", keyword, text));
    }
    None
}

fn routes(first: Side<'_>, second: Side<'_>) -> Option<Finding> {
    let keys = |side: Side<'_>| side.instance.routes.iter().map(RouteKey::of).collect::<FxHashSet<_>>();
    for (has, lacks) in [(first, second), (second, first)] {
        let known = keys(lacks);
        if let Some(route) = has.instance.routes.iter().find(|route| !known.contains(&RouteKey::of(route))) {
            let text = format!(
                "{} has the {route}, which is missing or different on {}; use the same `virtual_routes` on all nodes",
                has.node, lacks.node
            );
            return Some(of_instance(second, "routes-differ", "virtual_routes", text));
        }
    }
    None
}

/// What decides where a route sends packets. The interface, source address and metric may differ between nodes.
#[derive(PartialEq, Eq, Hash)]
struct RouteKey {
    destination: Prefix,
    from: Option<Prefix>,
    kind: u8,
    tos: u8,
    table: String,
    gateways: BTreeSet<IpAddr>,
}

impl RouteKey {
    fn of(route: &Route) -> Self {
        let table = match &route.table {
            RouteTable::Number(number) => number.to_string(),
            RouteTable::Vrf(name) => format!("vrf {name}"),
        };
        let next_hops = route.next_hops.iter().filter_map(|hop| hop.gateway);
        let gateways = next_hops.chain(route.gateway).collect();
        Self {
            destination: route.destination,
            from: route.from,
            kind: route.kind.0,
            tos: route.tos,
            table,
            gateways,
        }
    }
}

fn rules(first: Side<'_>, second: Side<'_>) -> Option<Finding> {
    for (has, lacks) in [(first, second), (second, first)] {
        let known: Vec<Rule> = lacks.instance.rules.iter().map(without_local_values).collect();
        if let Some(rule) =
            has.instance.rules.iter().find(|rule| !known.contains(&without_local_values(rule)))
        {
            let text = format!(
                "{} has `{}`, which is missing or different on {}; use the same `virtual_rules` on all nodes",
                has.node,
                describe_rule(rule),
                lacks.node
            );
            return Some(of_instance(second, "rules-differ", "virtual_rules", text));
        }
    }
    None
}

/// Clears the values that may differ between nodes. A default preference depends on the order of the instances.
fn without_local_values(rule: &Rule) -> Rule {
    Rule { priority: 0, incoming: None, outgoing: None, protocol: 0, no_track: false, ..rule.clone() }
}

fn describe_rule(rule: &Rule) -> String {
    match rule.action {
        RuleAction::Table(table) => format!("{rule} table {table}"),
        _ => rule.to_string(),
    }
}

/// Returns a finding for each virtual server in which the two nodes reach a real server by different methods.
fn forwarding(first: &Member<'_>, second: &Member<'_>) -> Vec<Finding> {
    let identity = |server: &VirtualServer| (server.service.block_name(), server.protocol);
    let on_first: FxHashMap<(String, Option<Protocol>), &VirtualServer> =
        first.model.virtual_servers.iter().map(|server| (identity(server), server)).collect();

    let mut findings = Vec::new();
    for server in &second.model.virtual_servers {
        let Some(counterpart) = on_first.get(&identity(server)) else { continue };
        let Some(address) = differently_forwarded(counterpart, server) else { continue };
        let name = server.service.block_name();
        let text = format!(
            "virtual server {name} reaches {address} with different forwarding methods on {} and {}; use the same \
             `lb_kind` on all nodes",
            first.name, second.name
        );
        findings.push(Finding {
            code: "servers-differ",
            block: "virtual_server",
            name,
            keyword: "lb_kind",
            text,
        });
    }
    findings
}

/// Returns the address of a real server that both virtual servers have, with different forwarding methods.
fn differently_forwarded(first: &VirtualServer, second: &VirtualServer) -> Option<IpAddr> {
    let methods: FxHashMap<(IpAddr, u16), Option<Forwarding>> =
        first.real_servers.iter().map(|real| ((real.address, real.port), real.forwarding)).collect();
    for real in &second.real_servers {
        if methods.get(&(real.address, real.port)).is_some_and(|method| *method != real.forwarding) {
            return Some(real.address);
        }
    }
    None
}
