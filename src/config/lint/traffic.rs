//! Compares the settings that decide where traffic goes after a failover: prefix lengths, routes, rules and real
//! servers. Running nodes do not exchange these, so only configuration files are compared.

use std::collections::BTreeSet;
use std::net::IpAddr;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::cluster::Comparison;
use vrrpd_model::config::{Prefix, Route, RouteTable, Rule, RuleAction, VrrpInstance};

use super::peers::instances_by_name;
use super::{Finding, Member, real_servers};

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
        found.extend(real_servers::compare(first, node).into_iter().map(|finding| (index, finding)));
    }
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
