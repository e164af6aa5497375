//! Compares the settings that belong to no instance: the virtual servers, the IPVS sync daemon and the `nodes` line.

use std::collections::{BTreeMap, BTreeSet};

use super::inconsistency::{Block, Effect, Inconsistency, Missing, list, missing_addresses};
use super::routers::Router;
use super::servers::ServerSettings;
use super::settings::Node;

/// Checks that every node shares a virtual router with another.
pub(super) fn check_partners(
    nodes: &[Node<'_>],
    routers: &[Vec<Router<'_>>],
    found: &mut Vec<Inconsistency>,
) {
    if nodes.len() < 2 {
        return;
    }

    let mut paired = BTreeSet::new();
    for router in routers.iter().flatten() {
        if router.members().len() > 1 {
            paired.extend(router.members().iter().map(|member| member.node));
        }
    }

    for (node, Node { name, settings }) in nodes.iter().enumerate() {
        if paired.contains(&node) {
            continue;
        }

        let instance = settings.instances.first().map_or("", |instance| &instance.name);
        let text = format!(
            "{name} has no failover partner: no other node has an instance with the same VRID and VIP"
        );
        let inconsistency =
            Inconsistency::new(node, None, "alone", Block::Instance, instance, "virtual_ipaddress", text);
        found.push(Inconsistency { effect: Effect::NoPartner, ..inconsistency });
    }
}

/// The virtual servers of one node. Those that differ only in their protocol have the same name.
struct NodeServers<'s> {
    node: usize,
    by_name: BTreeMap<&'s str, Vec<&'s ServerSettings>>,
}

impl<'s> NodeServers<'s> {
    /// Returns `None` if the node's virtual servers are not known.
    fn of(nodes: &[Node<'s>], node: usize) -> Option<Self> {
        let mut by_name: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for server in nodes[node].settings.virtual_servers.as_ref()? {
            by_name.entry(server.name()).or_default().push(server);
        }
        Some(Self { node, by_name })
    }
}

/// Checks that all nodes have the same virtual servers, protocols, real servers and group entries.
pub(super) fn compare_servers(nodes: &[Node<'_>], found: &mut Vec<Inconsistency>) {
    let mut known = (0..nodes.len()).filter_map(|node| NodeServers::of(nodes, node));
    let Some(first) = known.next() else { return };

    for second in known {
        let names: BTreeSet<&str> = first.by_name.keys().chain(second.by_name.keys()).copied().collect();
        for name in names {
            found.extend(compare_server(nodes, name, &first, &second));
        }
    }
}

/// Compares the virtual server `name`, which at least one of the two nodes has.
fn compare_server(
    nodes: &[Node<'_>],
    name: &str,
    first: &NodeServers<'_>,
    second: &NodeServers<'_>,
) -> Option<Inconsistency> {
    let on_first = first.by_name.get(name);
    let on_second = second.by_name.get(name);
    if on_first == on_second {
        return None;
    }

    let a = nodes[first.node].name;
    let b = nodes[second.node].name;
    let text;
    let summary;
    if let (Some(on_first), Some(on_second)) = (on_first, on_second) {
        let what = ServerSettings::difference(on_first, on_second)?;
        text = format!("virtual server {name} has different {what} on {a} and {b}");
        summary = format!("{a} and {b} have different {what}");
    } else {
        let (has, lacks) = if on_first.is_some() { (a, b) } else { (b, a) };
        text = format!("virtual server {name} is defined on {has} but not on {lacks}");
        summary = format!("{has} has it and {lacks} does not");
    }

    let inconsistency = Inconsistency::new(
        second.node,
        Some(first.node),
        "servers-differ",
        Block::VirtualServer,
        name,
        "real_server",
        text,
    );
    Some(Inconsistency { summary: Some(summary), ..inconsistency })
}

/// Checks that the nodes that have an IPVS sync daemon receive each other's connections.
pub(super) fn compare_sync_daemons(nodes: &[Node<'_>], found: &mut Vec<Inconsistency>) {
    let first_daemon =
        nodes.iter().enumerate().find_map(|(index, node)| Some((index, node.settings.sync_daemon?)));
    let Some((first, expected)) = first_daemon else { return };

    for (node, Node { name, settings }) in nodes.iter().enumerate().skip(first + 1) {
        let Some(daemon) = settings.sync_daemon else { continue };
        if daemon == expected {
            continue;
        }

        let text = format!(
            "`lvs_sync_daemon` has `{expected}` on {} but `{daemon}` on {name}, so a failover can break established \
             connections",
            nodes[first].name
        );
        let code = "sync-daemon-differs";
        found.push(Inconsistency::new(node, Some(first), code, Block::Global, "", "lvs_sync_daemon", text));
    }
}

/// Checks that the nodes that have a `nodes` line list the same addresses in it.
pub(super) fn compare_node_lists(nodes: &[Node<'_>], found: &mut Vec<Inconsistency>) {
    let Some(first) = nodes.iter().position(|node| !node.settings.nodes.is_empty()) else { return };
    let expected = &nodes[first].settings.nodes;

    for (node, Node { name, settings }) in nodes.iter().enumerate().skip(first + 1) {
        if settings.nodes.is_empty() {
            continue;
        }

        let differences = missing_addresses(nodes[first].name, expected, name, &settings.nodes);
        for Missing { has, lacks, addresses } in differences {
            let missing = list(addresses);
            let text = format!(
                "`nodes` lists {missing} on {has} but not on {lacks}; use the same line on all nodes"
            );
            found.push(Inconsistency {
                summary: Some(format!("{has} lists {missing} in `nodes` and {lacks} does not")),
                ..Inconsistency::new(node, Some(first), "nodes-differ", Block::Global, "", "nodes", text)
            });
        }
    }
}
