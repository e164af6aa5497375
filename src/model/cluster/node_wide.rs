//! Compares the settings that belong to no instance: the virtual servers, the IPVS sync daemon and the `nodes` line.

use std::collections::{BTreeMap, BTreeSet};

use super::inconsistency::{Block, Effect, Inconsistency, list};
use super::routers::Router;
use super::servers::ServerSettings;
use super::settings::Node;

/// Checks that every node shares a virtual router with another.
pub(super) fn check_partners(
    nodes: &[Node<'_>],
    routers: &[Vec<Router<'_>>],
    found: &mut Vec<Inconsistency>,
) {
    let shared = routers.iter().flatten().map(Router::members).filter(|members| members.len() > 1);
    let paired: BTreeSet<usize> = shared.flatten().map(|(node, _)| *node).collect();
    for (node, Node { name, settings }) in nodes.iter().enumerate() {
        if nodes.len() > 1 && !paired.contains(&node) {
            let instance = settings.instances.first().map_or("", |one| &one.name);
            let text = format!(
                "{name} has no failover partner: no other node has an instance with the same VRID and VIP"
            );
            found.push(Inconsistency {
                effect: Effect::NoPartner,
                ..Inconsistency::new(
                    node,
                    None,
                    "alone",
                    Block::Instance,
                    instance,
                    "virtual_ipaddress",
                    text,
                )
            });
        }
    }
}

/// Checks that all nodes have the same virtual servers, protocols, real servers and group entries.
pub(super) fn compare_servers(nodes: &[Node<'_>], found: &mut Vec<Inconsistency>) {
    let mut known = nodes.iter().enumerate().filter_map(|(node, Node { settings, .. })| {
        let mut by_name: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for server in settings.virtual_servers.as_ref()? {
            by_name.entry(server.name()).or_default().push(server);
        }
        Some((node, by_name))
    });
    let Some((first, theirs)) = known.next() else { return };
    for (node, ours) in known {
        let (a, b) = (nodes[first].name, nodes[node].name);
        let names: BTreeSet<&str> = theirs.keys().chain(ours.keys()).copied().collect();
        let lacks = |has, lacks| {
            (format!("is defined on {has} but not on {lacks}"), format!("{has} has it and {lacks} does not"))
        };
        let differs = |what| {
            (format!("has different {what} on {a} and {b}"), format!("{a} and {b} have different {what}"))
        };
        for name in names.into_iter().filter(|name| theirs.get(name) != ours.get(name)) {
            let (text, summary) = match (theirs.get(name), ours.get(name)) {
                (_, None) => lacks(a, b),
                (None, _) => lacks(b, a),
                (Some(one), Some(other)) => match ServerSettings::difference(one, other) {
                    Some(what) => differs(what),
                    None => continue,
                },
            };
            let code = "servers-differ";
            let text = format!("virtual server {name} {text}");
            found.push(Inconsistency {
                summary: Some(summary),
                ..Inconsistency::new(node, Some(first), code, Block::VirtualServer, name, "real_server", text)
            });
        }
    }
}

/// Checks that the nodes that have an IPVS sync daemon receive each other's connections.
pub(super) fn compare_sync_daemons(nodes: &[Node<'_>], found: &mut Vec<Inconsistency>) {
    let mut daemons =
        nodes.iter().enumerate().filter_map(|(node, one)| Some((node, one.settings.sync_daemon?)));
    let Some((first, theirs)) = daemons.next() else { return };
    for (node, ours) in daemons.filter(|(_, ours)| *ours != theirs) {
        let (a, b) = (nodes[first].name, nodes[node].name);
        let text = format!(
            "`lvs_sync_daemon` has `{theirs}` on {a} but `{ours}` on {b}, so a failover can break established \
             connections"
        );
        let code = "sync-daemon-differs";
        found.push(Inconsistency::new(node, Some(first), code, Block::Global, "", "lvs_sync_daemon", text));
    }
}

/// Checks that the nodes that have a `nodes` line list the same addresses in it.
pub(super) fn compare_node_lists(nodes: &[Node<'_>], found: &mut Vec<Inconsistency>) {
    let lists = nodes.iter().map(|node| node.settings.nodes.iter().collect::<BTreeSet<_>>());
    let mut lists = lists.enumerate().filter(|(_, addresses)| !addresses.is_empty());
    let Some((first, theirs)) = lists.next() else { return };
    for (node, ours) in lists {
        let (a, b) = (nodes[first].name, nodes[node].name);
        for (has, lacks, missing) in [(a, b, &theirs - &ours), (b, a, &ours - &theirs)] {
            if missing.is_empty() {
                continue;
            }
            let missing = list(missing);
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
