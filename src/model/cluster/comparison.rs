//! Applies all rules to the nodes of a cluster, assuming that they share one LAN.

use std::collections::HashSet;

use super::groups::{self, SplitGroups};
use super::inconsistency::{Effect, Inconsistency};
use super::routers::{self, ContestedVip, NodeInstance, Router};
use super::settings::Node;
use super::split_brain::{self, Mismatch, Side};
use super::{allowed, checks, election, leases, node_wide, takeovers, tolerated};

/// The virtual routers of a cluster, and the inconsistencies between its nodes.
#[derive(Debug)]
pub struct Comparison<'s> {
    nodes: Vec<Node<'s>>,
    /// The virtual routers, in groups that have the same VRID and address family.
    routers: Vec<Vec<Router<'s>>>,
    contested: Vec<ContestedVip<'s>>,
    found: Vec<Inconsistency>,
    split_groups: SplitGroups<'s>,
    /// The instances that are part of a split brain, by node index and name.
    split_brains: HashSet<(usize, &'s str)>,
}

impl<'s> Comparison<'s> {
    /// Compares `nodes`. All results refer to a node by its index in that list.
    pub fn new(nodes: &[Node<'s>]) -> Self {
        let routers = routers::by_vrid(nodes);
        let contested = routers::contested_vips(&routers);
        let mut conflicts = Conflicts { nodes, found: Vec::new(), split_brains: HashSet::new() };
        for router in routers.iter().flatten() {
            conflicts.check_adverts(router);
        }
        for vip in &contested {
            conflicts.add_contested_vip(vip);
        }
        let Conflicts { mut found, split_brains, .. } = conflicts;
        let split_groups = groups::find_split(nodes, &routers, &mut found);
        for same_vrid in &routers {
            tolerated::shared_vrid(nodes, same_vrid, &mut found);
            for router in same_vrid {
                tolerated::compare(nodes, router, &mut found);
                checks::compare(nodes, router, &mut found);
                election::check_priorities(nodes, &election::ranking(router), &mut found);
            }
        }
        takeovers::compare(nodes, &routers, &mut found);
        node_wide::check_partners(nodes, &routers, &mut found);
        groups::compare(nodes, &mut found);
        node_wide::compare_servers(nodes, &mut found);
        node_wide::compare_sync_daemons(nodes, &mut found);
        node_wide::compare_node_lists(nodes, &mut found);
        allowed::mark(nodes, &routers, &mut found);
        Self { nodes: nodes.to_vec(), routers, contested, found, split_groups, split_brains }
    }

    /// Iterates over the virtual routers by VRID and address family.
    pub fn routers(&self) -> impl Iterator<Item = &Router<'s>> {
        self.routers.iter().flatten()
    }

    /// Returns the VIPs that belong to two virtual routers.
    pub fn contested_vips(&self) -> &[ContestedVip<'s>] {
        &self.contested
    }

    /// Returns everything that the rules have found.
    pub fn inconsistencies(&self) -> &[Inconsistency] {
        &self.found
    }

    /// Returns one line per virtual router that names the expected MASTER and its backups.
    pub fn roles(&self) -> Vec<String> {
        self.routers().filter_map(|router| self.role(&election::ranking(router))).collect()
    }

    fn role(&self, ranks: &[NodeInstance<'s>]) -> Option<String> {
        let (&winner @ (_, best), backups) = ranks.split_first()?;
        let outcome =
            if ranks.iter().any(|(node, one)| self.split_brains.contains(&(*node, one.name.as_str()))) {
                "two nodes can be MASTER at the same time".to_owned()
            } else if let Some(group) = self.unstable_group(ranks) {
                format!("no stable MASTER, because the members of sync group `{group}` elect different nodes")
            } else {
                election::describe(&self.nodes, winner, backups)
            };
        Some(format!("{} (VRID {}): {outcome}", best.name, best.vrid))
    }

    /// Returns a sync group of one of `members` that is split, or in which an instance has a split brain.
    fn unstable_group(&self, members: &[NodeInstance<'s>]) -> Option<&'s str> {
        let split =
            |&(node, one): &NodeInstance<'s>| self.split_groups.get(&(node, one.name.as_str())).copied();
        let with_split_brain = |&(node, one): &NodeInstance<'s>| {
            let groups = &self.nodes[node].settings.sync_groups;
            let group = groups.iter().find(|group| group.members.contains(&one.name))?;
            let mut siblings = group.members.iter();
            siblings
                .any(|name| self.split_brains.contains(&(node, name.as_str())))
                .then_some(group.name.as_str())
        };
        let candidates = if self.split_brains.is_empty() { &[] } else { members };
        members.iter().find_map(split).or_else(|| candidates.iter().find_map(with_split_brain))
    }
}

/// Collects the pairs of instances that cannot hold a common election.
struct Conflicts<'n, 's> {
    nodes: &'n [Node<'s>],
    found: Vec<Inconsistency>,
    split_brains: HashSet<(usize, &'s str)>,
}

impl<'s> Conflicts<'_, 's> {
    /// Adds an inconsistency for the first instance of `pair`.
    fn add(
        &mut self,
        pair: [NodeInstance<'s>; 2],
        Mismatch { code, keyword, text, may_be_nat, .. }: Mismatch,
    ) {
        let [member, (other, counterpart)] = pair;
        let effect = if leases::share_strict_lease(member.1, counterpart) {
            Effect::SplitBrainWithoutLease
        } else {
            self.split_brains.extend(pair.map(|(node, one)| (node, one.name.as_str())));
            Effect::SplitBrain
        };
        self.found.push(Inconsistency {
            rival: Some(counterpart.name.clone()),
            effect,
            may_be_nat,
            ..Inconsistency::of_instance(member, other, code, keyword, text)
        });
    }

    /// Checks that every node of a virtual router accepts the adverts of every other.
    fn check_adverts(&mut self, router: &Router<'s>) {
        let nodes = self.nodes;
        let side = |(node, instance): NodeInstance<'s>| Side { node: nodes[node].name, instance };
        let mut distinct: Vec<NodeInstance<'s>> = Vec::new();
        let mut reported = HashSet::new();
        for &second in router.members().iter().filter(|(_, one)| !split_brain::stays_in_fault(one)) {
            if distinct.iter().any(|(_, one)| split_brain::are_interchangeable(one, second.1)) {
                continue;
            }
            for &first in &distinct {
                for mismatch in split_brain::compare(side(first), side(second)) {
                    let pair = if mismatch.is_on_first { [first, second] } else { [second, first] };
                    if reported.insert((pair[0].0, mismatch.code)) {
                        self.add(pair, mismatch);
                    }
                }
            }
            distinct.push(second);
        }
    }

    fn add_contested_vip(&mut self, &ContestedVip { vip, first, second }: &ContestedVip<'s>) {
        let describe = |(node, one): NodeInstance<'_>| {
            let family =
                if first.1.family == second.1.family { String::new() } else { format!(" ({})", one.family) };
            format!("VRID {}{family} on {}", one.vrid, self.nodes[node].name)
        };
        let text = format!(
            "VIP {vip} has {} and {}; list it in an instance with the same `virtual_router_id` on all nodes",
            describe(first),
            describe(second)
        );
        self.add([second, first], Mismatch::new("vrid-differs", "virtual_router_id", text));
    }
}
