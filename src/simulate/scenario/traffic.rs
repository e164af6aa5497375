//! Combines the IPVS tables of the nodes into the traffic that the clients of a virtual server see.
//!
//! Timelines list changes instead of complete sets. Thousands of real servers that come up one after another would
//! otherwise take quadratic time and memory.

use std::collections::{BTreeMap, BTreeSet};

use super::time::Time;

/// A timeline of the nodes that hold a VIP. Each entry applies from its time until the next entry.
pub(super) type Owners = Vec<(Time, Vec<usize>)>;

/// A real server that starts (`true`) or stops getting traffic.
pub(super) type ServerChange = (String, bool);

/// The changes to the real servers of one virtual server on one node, oldest first.
pub(super) type Timeline = Vec<(Time, ServerChange)>;

/// The numbers of the nodes that clients reach, and the changes to the real servers since the previous period.
pub(super) type Period = (Vec<usize>, Vec<ServerChange>);

/// Merges the timelines in `tables`, which are by node number. Clients reach the nodes that hold the VIP or, if no
/// instance manages that address, all nodes that have a real server.
pub(super) fn merge(owners: Option<&Owners>, tables: &BTreeMap<usize, &Timeline>) -> Vec<(Time, Period)> {
    let mut steps: BTreeMap<Time, Vec<(usize, &ServerChange)>> =
        BTreeMap::from([(Time::default(), Vec::new())]);
    steps.extend(owners.into_iter().flatten().map(|(at, _)| (*at, Vec::new())));
    for (node, timeline) in tables {
        for (at, change) in *timeline {
            steps.entry(*at).or_default().push((*node, change));
        }
    }
    let mut by_node: BTreeMap<usize, BTreeSet<&str>> = BTreeMap::new();
    let mut reachable = BTreeSet::new();
    let mut periods: Vec<(Time, Period)> = Vec::new();
    for (at, changes) in steps {
        let mut affected = BTreeSet::new();
        for (node, (name, gets_traffic)) in changes {
            set_member(by_node.entry(node).or_default(), name, *gets_traffic);
            affected.insert(name.as_str());
        }
        let nodes: Vec<usize> = match owners {
            Some(owners) => {
                let past = &owners[..owners.partition_point(|(since, _)| *since <= at)];
                past.last().map(|(_, nodes)| nodes.clone()).unwrap_or_default()
            }
            None => {
                by_node.iter().filter(|(_, servers)| !servers.is_empty()).map(|(node, _)| *node).collect()
            }
        };
        let tables = || nodes.iter().filter_map(|node| by_node.get(node));
        let have_nodes_changed = periods.last().is_none_or(|(_, (before, _))| *before != nodes);
        if have_nodes_changed {
            affected.extend(reachable.iter().copied());
            affected.extend(tables().flatten().copied());
        }
        let mut changes = Vec::new();
        for name in affected {
            let gets_traffic = tables().any(|servers| servers.contains(name));
            if set_member(&mut reachable, name, gets_traffic) {
                changes.push((name.to_owned(), gets_traffic));
            }
        }
        if have_nodes_changed || !changes.is_empty() {
            periods.push((at, (nodes, changes)));
        }
    }
    periods
}

/// Inserts or removes `name`. Returns whether `set` has changed.
pub(super) fn set_member<'n>(set: &mut BTreeSet<&'n str>, name: &'n str, is_member: bool) -> bool {
    if is_member { set.insert(name) } else { set.remove(name) }
}
