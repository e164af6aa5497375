//! Compares the sync groups of the nodes.

use std::collections::{BTreeSet, HashMap};

use super::inconsistency::{Block, Inconsistency};
use super::node_instance::InstanceId;
use super::routers::Router;
use super::settings::{GroupSettings, Node, NodeSettings, RouterId};

/// Maps an instance to the name of its sync group. Only split groups are listed: those in which different nodes win the
/// elections of different members.
pub(super) type SplitGroups<'s> = HashMap<InstanceId<'s>, &'s str>;

/// Maps each instance that preempts to the nodes with the highest priority for its virtual router.
type Winners<'s> = HashMap<InstanceId<'s>, BTreeSet<usize>>;

/// The expected result of the election for one member of a sync group.
struct Election<'a> {
    member: &'a str,
    winners: &'a BTreeSet<usize>,
}

/// Checks that all nodes have the same sync groups.
pub(super) fn compare(nodes: &[Node<'_>], found: &mut Vec<Inconsistency>) {
    let Some(first) = nodes.first() else { return };
    let expected = groups_of(first.settings);

    for (node, Node { name, settings }) in nodes.iter().enumerate().skip(1) {
        if groups_of(settings) != expected {
            let text = format!(
                "the sync groups on {name} differ from those on {}; define the same groups on all nodes",
                first.name
            );
            let group = settings.sync_groups.first().map_or("", |group| &group.name);
            let code = "groups-differ";
            found.push(Inconsistency::new(node, Some(0), code, Block::SyncGroup, group, "group", text));
        }
    }
}

/// Returns the members of each sync group in a form that does not depend on the names that a node uses.
fn groups_of(settings: &NodeSettings) -> BTreeSet<BTreeSet<RouterId>> {
    let instances = settings.instances_by_name();
    let mut groups = BTreeSet::new();
    for group in &settings.sync_groups {
        let mut members = BTreeSet::new();
        for name in &group.members {
            if let Some(instance) = instances.get(name.as_str()) {
                members.insert(instance.router_id());
            }
        }
        groups.insert(members);
    }
    groups
}

/// Finds sync groups in which no node has the highest priority for all members.
pub(super) fn find_split<'s>(
    nodes: &[Node<'s>],
    routers: &[Vec<Router<'s>>],
    found: &mut Vec<Inconsistency>,
) -> SplitGroups<'s> {
    let winners = winners_of_preempting(routers);
    let mut split = SplitGroups::new();
    for (node, Node { settings, .. }) in nodes.iter().enumerate() {
        for group in &settings.sync_groups {
            let Some(inconsistency) = check_group(nodes, node, group, &winners) else { continue };
            found.push(inconsistency);
            for name in &group.members {
                split.insert(InstanceId { node, name }, &group.name);
            }
        }
    }
    split
}

/// Reports a sync group of `node` if that node wins some of the members' elections, and no node wins all of them.
fn check_group<'s>(
    nodes: &[Node<'s>],
    node: usize,
    group: &'s GroupSettings,
    winners: &Winners<'s>,
) -> Option<Inconsistency> {
    let mut elections = Vec::new();
    for name in &group.members {
        if let Some(winners) = winners.get(&InstanceId { node, name }) {
            elections.push(Election { member: name, winners });
        }
    }

    let won = elections.iter().find(|election| election.winners.contains(&node))?;
    let lost = elections.iter().find(|election| !election.winners.contains(&node))?;
    for candidate in 0..nodes.len() {
        if elections.iter().all(|election| election.winners.contains(&candidate)) {
            return None;
        }
    }

    let other = lost.winners.first().copied();
    let other_name = other.map_or("another node", |other| nodes[other].name);
    let text = format!(
        "sync group `{}` flaps: {} has the highest priority for `{}` and {other_name} for `{}`; give one \
         node the highest priority for all members",
        group.name, nodes[node].name, won.member, lost.member
    );
    let inconsistency =
        Inconsistency::new(node, other, "never-master", Block::SyncGroup, &group.name, "group", text);
    Some(Inconsistency { loses_vip: true, ..inconsistency })
}

fn winners_of_preempting<'s>(routers: &[Vec<Router<'s>>]) -> Winners<'s> {
    let mut all = Winners::new();
    for router in routers.iter().flatten() {
        // An instance that only one node has is never preempted.
        if router.members().len() < 2 {
            continue;
        }

        let winners = nodes_with_highest_priority(router);
        for member in router.members() {
            if member.instance.preempts() {
                all.insert(member.id(), winners.clone());
            }
        }
    }
    all
}

fn nodes_with_highest_priority(router: &Router<'_>) -> BTreeSet<usize> {
    let highest = router.members().iter().map(|member| member.instance.healthy_priority()).max();
    let mut nodes = BTreeSet::new();
    for member in router.members() {
        if Some(member.instance.healthy_priority()) == highest {
            nodes.insert(member.node);
        }
    }
    nodes
}
