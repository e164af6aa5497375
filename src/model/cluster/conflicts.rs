//! Collects the pairs of instances that cannot hold a common election.

use std::collections::HashSet;

use super::contested::ContestedVip;
use super::inconsistency::{Effect, Inconsistency};
use super::mismatch::{Mismatch, Side};
use super::node_instance::{InstanceId, NodeInstance};
use super::routers::Router;
use super::settings::Node;
use super::{leases, split_brain};

/// The inconsistencies that make two nodes MASTER, unless a lease prevents it.
#[derive(Default)]
pub(super) struct Conflicts<'s> {
    pub(super) found: Vec<Inconsistency>,
    /// The instances that are part of a split brain.
    pub(super) split_brains: HashSet<InstanceId<'s>>,
}

impl<'s> Conflicts<'s> {
    pub(super) fn find(
        nodes: &[Node<'s>],
        routers: &[Vec<Router<'s>>],
        contested: &[ContestedVip<'s>],
    ) -> Self {
        let mut conflicts = Self::default();
        for router in routers.iter().flatten() {
            conflicts.check_adverts(nodes, router);
        }
        for vip in contested {
            conflicts.add_contested_vip(nodes, vip);
        }
        conflicts
    }

    /// Checks that every node of a virtual router accepts the adverts of every other.
    fn check_adverts(&mut self, nodes: &[Node<'s>], router: &Router<'s>) {
        let mut distinct: Vec<NodeInstance<'s>> = Vec::new();
        let mut reported = HashSet::new();
        for &second in router.members() {
            if split_brain::stays_in_fault(second.instance) {
                continue;
            }
            if distinct.iter().any(|first| split_brain::are_interchangeable(first.instance, second.instance))
            {
                continue;
            }

            for &first in &distinct {
                for mismatch in split_brain::compare(Side::of(nodes, first), Side::of(nodes, second)) {
                    let (member, rival) =
                        if mismatch.is_on_first { (first, second) } else { (second, first) };
                    if reported.insert((member.node, mismatch.code)) {
                        self.add(member, rival, mismatch);
                    }
                }
            }
            distinct.push(second);
        }
    }

    fn add_contested_vip(&mut self, nodes: &[Node<'s>], contested: &ContestedVip<'s>) {
        let ContestedVip { vip, first, second } = *contested;
        let families_differ = first.instance.family != second.instance.family;
        let text = format!(
            "VIP {vip} has {} and {}; list it in an instance with the same `virtual_router_id` on all nodes",
            describe_vrid(Side::of(nodes, first), families_differ),
            describe_vrid(Side::of(nodes, second), families_differ)
        );
        self.add(second, first, Mismatch::new("vrid-differs", "virtual_router_id", text));
    }

    /// Adds an inconsistency that is to be corrected in `member`.
    fn add(&mut self, member: NodeInstance<'s>, rival: NodeInstance<'s>, mismatch: Mismatch) {
        let effect = if leases::share_strict_lease(member.instance, rival.instance) {
            Effect::SplitBrainWithoutLease
        } else {
            self.split_brains.insert(member.id());
            self.split_brains.insert(rival.id());
            Effect::SplitBrain
        };

        self.found.push(Inconsistency {
            rival: Some(rival.instance.name.clone()),
            effect,
            may_be_nat: mismatch.may_be_nat,
            ..Inconsistency::of_instance(member, rival.node, mismatch.code, mismatch.keyword, mismatch.text)
        });
    }
}

fn describe_vrid(side: Side<'_>, with_family: bool) -> String {
    let Side { node, instance } = side;
    if with_family {
        format!("VRID {} ({}) on {node}", instance.vrid, instance.family)
    } else {
        format!("VRID {} on {node}", instance.vrid)
    }
}
