//! Applies all rules to the nodes of a cluster, assuming that they share one LAN.

use std::collections::HashSet;

use super::conflicts::Conflicts;
use super::contested::{self, ContestedVip};
use super::groups::{self, SplitGroups};
use super::inconsistency::Inconsistency;
use super::node_instance::{InstanceId, NodeInstance};
use super::routers::Router;
use super::settings::Node;
use super::{allowed, checks, drains, election, matching, node_wide, takeovers, tolerated};

/// The virtual routers of a cluster, and the inconsistencies between its nodes.
#[derive(Debug)]
pub struct Comparison<'s> {
    nodes: Vec<Node<'s>>,
    /// The virtual routers, in groups that have the same VRID and address family.
    routers: Vec<Vec<Router<'s>>>,
    contested: Vec<ContestedVip<'s>>,
    found: Vec<Inconsistency>,
    split_groups: SplitGroups<'s>,
    /// The instances that are part of a split brain.
    split_brains: HashSet<InstanceId<'s>>,
}

impl<'s> Comparison<'s> {
    /// Compares `nodes`. All results refer to a node by its index in that list.
    pub fn new(nodes: &[Node<'s>]) -> Self {
        let routers = matching::routers_by_vrid(nodes);
        let contested = contested::find(&routers);
        let Conflicts { mut found, split_brains } = Conflicts::find(nodes, &routers, &contested);
        let split_groups = groups::find_split(nodes, &routers, &mut found);

        for same_vrid in &routers {
            tolerated::shared_vrid(nodes, same_vrid, &mut found);
            for router in same_vrid {
                tolerated::compare(nodes, router, &mut found);
                checks::compare(nodes, router, &mut found);
                drains::compare(nodes, router, &mut found);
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
        let (&winner, backups) = ranks.split_first()?;
        let outcome = if ranks.iter().any(|member| self.split_brains.contains(&member.id())) {
            "two nodes can be MASTER at the same time".to_owned()
        } else if let Some(group) = self.unstable_group(ranks) {
            format!("no stable MASTER, because the members of sync group `{group}` elect different nodes")
        } else {
            election::describe(&self.nodes, winner, backups)
        };
        Some(format!("{} (VRID {}): {outcome}", winner.instance.name, winner.instance.vrid))
    }

    /// Returns a sync group of one of `members` that is split, or in which an instance has a split brain.
    fn unstable_group(&self, members: &[NodeInstance<'s>]) -> Option<&'s str> {
        for member in members {
            if let Some(&group) = self.split_groups.get(&member.id()) {
                return Some(group);
            }
        }

        // A healthy cluster does not need the search through all sync groups.
        if self.split_brains.is_empty() {
            return None;
        }
        members.iter().find_map(|&member| self.group_with_split_brain(member))
    }

    /// Returns the sync group of `member` if any instance in that group has a split brain.
    fn group_with_split_brain(&self, member: NodeInstance<'s>) -> Option<&'s str> {
        let groups = &self.nodes[member.node].settings.sync_groups;
        let group = groups.iter().find(|group| group.members.contains(&member.instance.name))?;
        for name in &group.members {
            if self.split_brains.contains(&InstanceId { node: member.node, name }) {
                return Some(&group.name);
            }
        }
        None
    }
}
