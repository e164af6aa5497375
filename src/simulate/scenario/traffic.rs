//! Combines the IPVS tables of the nodes into the traffic that the clients of a virtual server see.
//!
//! Timelines list changes instead of complete sets. Thousands of real servers that come up one after another would
//! otherwise take quadratic time and memory.

use std::collections::{BTreeMap, BTreeSet};

use super::time::Time;

/// A timeline of the nodes that hold a VIP. Each entry applies from its time until the next entry.
pub(super) type Owners = Vec<(Time, Vec<usize>)>;

/// A real server that starts or stops getting traffic.
#[derive(Clone, Debug)]
pub(super) struct ServerChange {
    pub(super) name: String,
    pub(super) gets_traffic: bool,
}

/// The changes to the real servers of one virtual server on one node, oldest first.
pub(super) type Timeline = Vec<(Time, ServerChange)>;

/// A period during which the traffic of a virtual server does not change.
pub(super) struct Period {
    /// The numbers of the nodes that clients reach.
    pub(super) nodes: Vec<usize>,
    /// The changes to the real servers since the previous period.
    pub(super) changes: Vec<ServerChange>,
}

/// A change to the IPVS table of one node.
struct NodeChange<'t> {
    node: usize,
    server: &'t ServerChange,
}

/// The real servers that get traffic from each node, at one point in time.
#[derive(Default)]
struct ActiveServers<'t> {
    by_node: BTreeMap<usize, BTreeSet<&'t str>>,
}

impl<'t> ActiveServers<'t> {
    fn apply(&mut self, change: &NodeChange<'t>) {
        let servers = self.by_node.entry(change.node).or_default();
        set_member(servers, &change.server.name, change.server.gets_traffic);
    }

    fn nodes_with_servers(&self) -> Vec<usize> {
        self.by_node.iter().filter(|(_, servers)| !servers.is_empty()).map(|(node, _)| *node).collect()
    }

    fn on_nodes(&self, nodes: &[usize]) -> impl Iterator<Item = &BTreeSet<&'t str>> {
        nodes.iter().filter_map(|node| self.by_node.get(node))
    }
}

/// Merges the timelines in `tables`, which are by node number. Clients reach the nodes that hold the VIP or, if no
/// instance manages that address, all nodes that have a real server.
pub(super) fn merge(owners: Option<&Owners>, tables: &BTreeMap<usize, &Timeline>) -> Vec<(Time, Period)> {
    let mut active = ActiveServers::default();
    let mut reachable = BTreeSet::new();
    let mut periods: Vec<(Time, Period)> = Vec::new();
    for (at, node_changes) in changes_by_time(owners, tables) {
        let mut affected = BTreeSet::new();
        for change in node_changes {
            active.apply(&change);
            affected.insert(change.server.name.as_str());
        }

        let nodes = match owners {
            Some(owners) => owners_at(owners, at),
            None => active.nodes_with_servers(),
        };
        let have_nodes_changed = periods.last().is_none_or(|(_, previous)| previous.nodes != nodes);
        if have_nodes_changed {
            // Any real server of the previous or the new nodes may gain or lose traffic.
            affected.extend(reachable.iter().copied());
            affected.extend(active.on_nodes(&nodes).flatten().copied());
        }

        let mut changes = Vec::new();
        for name in affected {
            let gets_traffic = active.on_nodes(&nodes).any(|servers| servers.contains(name));
            if set_member(&mut reachable, name, gets_traffic) {
                changes.push(ServerChange { name: name.to_owned(), gets_traffic });
            }
        }
        if have_nodes_changed || !changes.is_empty() {
            periods.push((at, Period { nodes, changes }));
        }
    }
    periods
}

/// Groups the changes in `tables` by time. The start of the scenario and every move of the VIP also get an entry.
fn changes_by_time<'t>(
    owners: Option<&Owners>,
    tables: &BTreeMap<usize, &'t Timeline>,
) -> BTreeMap<Time, Vec<NodeChange<'t>>> {
    let mut changes = BTreeMap::from([(Time::default(), Vec::new())]);
    if let Some(owners) = owners {
        for (at, _) in owners {
            changes.insert(*at, Vec::new());
        }
    }

    for (&node, &timeline) in tables {
        for (at, server) in timeline {
            changes.entry(*at).or_default().push(NodeChange { node, server });
        }
    }
    changes
}

fn owners_at(owners: &Owners, at: Time) -> Vec<usize> {
    let past = &owners[..owners.partition_point(|(since, _)| *since <= at)];
    match past.last() {
        Some((_, nodes)) => nodes.clone(),
        None => Vec::new(),
    }
}

/// Inserts or removes `name`. Returns whether `set` has changed.
pub(super) fn set_member<'n>(set: &mut BTreeSet<&'n str>, name: &'n str, is_member: bool) -> bool {
    if is_member { set.insert(name) } else { set.remove(name) }
}
