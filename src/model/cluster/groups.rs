//! Compares the sync groups of the nodes.

use std::collections::{BTreeSet, HashMap};

use super::inconsistency::{Block, Inconsistency};
use super::routers::Router;
use super::settings::{Node, NodeSettings};
use crate::units::{Family, Vrid};

/// Maps a node index and an instance name to the instance's sync group. Only split groups are listed: those in which
/// different nodes win the elections of different members.
pub(super) type SplitGroups<'s> = HashMap<(usize, &'s str), &'s str>;

/// Checks that all nodes have the same sync groups.
pub(super) fn compare(nodes: &[Node<'_>], found: &mut Vec<Inconsistency>) {
    let groups_of = |settings: &NodeSettings| -> BTreeSet<BTreeSet<(Vrid, Family)>> {
        let instances = settings.instances_by_name();
        let vrid = |name: &String| instances.get(name.as_str()).map(|one| (one.vrid, one.family));
        settings.sync_groups.iter().map(|group| group.members.iter().filter_map(vrid).collect()).collect()
    };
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

/// Finds sync groups in which no node has the highest priority for all members.
pub(super) fn find_split<'s>(
    nodes: &[Node<'s>],
    routers: &[Vec<Router<'s>>],
    found: &mut Vec<Inconsistency>,
) -> SplitGroups<'s> {
    let winners = winners_of_preempting(routers);
    let mut split = SplitGroups::new();
    for (node, Node { name, settings }) in nodes.iter().enumerate() {
        for group in &settings.sync_groups {
            let members = group.members.iter();
            let elections: Vec<(&String, &BTreeSet<usize>)> =
                members.filter_map(|member| Some((member, winners.get(&(node, member.as_str()))?))).collect();
            let won = elections.iter().find(|(_, winners)| winners.contains(&node));
            let lost = elections.iter().find(|(_, winners)| !winners.contains(&node));
            let (Some((ours, _)), Some((theirs, others))) = (won, lost) else { continue };
            let wins_all = |other: usize| elections.iter().all(|(_, winners)| winners.contains(&other));
            if (0..nodes.len()).any(wins_all) {
                continue;
            }
            let other = others.first().copied();
            let text = format!(
                "sync group `{}` flaps: {name} has the highest priority for `{ours}` and {} for `{theirs}`; give one \
                 node the highest priority for all members",
                group.name,
                other.map_or("another node", |other| nodes[other].name)
            );
            let code = "never-master";
            found.push(Inconsistency::new(node, other, code, Block::SyncGroup, &group.name, "group", text));
            split.extend(group.members.iter().map(|member| ((node, member.as_str()), group.name.as_str())));
        }
    }
    split
}

/// Maps the node index and name of each instance that preempts to the nodes with the highest priority for its virtual router.
fn winners_of_preempting<'s>(routers: &[Vec<Router<'s>>]) -> HashMap<(usize, &'s str), BTreeSet<usize>> {
    let mut all = HashMap::new();
    // An instance that only one node has is never preempted.
    for members in routers.iter().flatten().map(Router::members).filter(|members| members.len() > 1) {
        let highest = members.iter().map(|(_, one)| one.priority).max();
        let winners = members.iter().filter(|(_, one)| Some(one.priority) == highest);
        let winners: BTreeSet<usize> = winners.map(|(node, _)| *node).collect();
        let preempting = members.iter().filter(|(_, one)| !one.nopreempt);
        all.extend(preempting.map(|&(node, one)| ((node, one.name.as_str()), winners.clone())));
    }
    all
}
