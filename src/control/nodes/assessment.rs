//! Draws conclusions from the reports of all nodes.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use vrrpd_model::cluster::{Block, Comparison, ContestedVip, Effect, Inconsistency, Node, NodeInstance};

use super::cluster::{Cluster, Member};
use super::drift;
use super::finding::Finding;
use super::report::{InstanceReport, NodeReport};
use super::router::VirtualRouter;
use super::verdict::{SharedVip, assess};
use super::view::NodeView;
use crate::api::VipStatus;

/// The differences that would let two nodes both be MASTER. The key is the name of the virtual router, and the node that
/// differs from this one, or `None` if two other electable nodes differ.
pub(super) type LatentSplits<'a> = HashMap<(&'a str, Option<usize>), String>;

/// The instances that hold a VIP of this node under another VRID, or else could be elected to, by the name of this
/// node's virtual router.
pub(super) type Rivals<'a> = HashMap<&'a str, Member<'a>>;

/// The virtual routers of a cluster and what is wrong with them.
#[derive(Debug)]
pub struct Assessment<'a> {
    /// The virtual routers of this node in configuration order, followed by those that only other nodes have.
    pub routers: Vec<VirtualRouter<'a>>,
    /// The verdict on each of `routers`.
    pub vips: Vec<VipStatus>,
    /// The findings, the most serious kind first.
    pub findings: Vec<Finding>,
    pub(super) latent_splits: LatentSplits<'a>,
    pub(super) rivals: Rivals<'a>,
    pub(super) cluster: Cluster<'a>,
}

impl<'a> Assessment<'a> {
    /// Assesses a cluster, in time linear in the number of instances.
    pub fn of(views: &'a [NodeView]) -> Self {
        let cluster = Cluster::new(views);
        let known: Vec<(usize, &NodeReport)> =
            views.iter().enumerate().filter_map(|(node, view)| Some((node, view.report()?))).collect();
        let nodes = known
            .iter()
            .map(|(node, report)| Node { name: cluster.label(*node), settings: &report.settings });
        let comparison = Comparison::new(&nodes.collect::<Vec<_>>());
        let table = Table::new(views, &known, &comparison);

        let mut findings: Vec<Finding> = cluster.unknown_nodes().collect();
        let mut overlaps = Overlaps::default();
        for &ContestedVip { vip, first, second } in comparison.contested_vips() {
            let position =
                |member: NodeInstance<'_>| table.position(known[member.node].0, &member.instance.name);
            if let (Some(first), Some(second)) = (position(first), position(second)) {
                overlaps.add(&cluster, &table.routers, vip, [first, second]);
            }
        }
        let Overlaps { shared, rivals } = overlaps;
        // Virtual routers with one name but different VRIDs can yield the same sentence. This node's comes first.
        let (mut sentences, mut vips) = (HashSet::new(), Vec::new());
        for (position, router) in table.routers.iter().enumerate() {
            let (vip, found) = assess(&cluster, router, shared.get(&position));
            vips.push(vip);
            findings.extend(found.into_iter().filter(|finding| sentences.insert(finding.text.clone())));
        }
        let located = comparison.inconsistencies().iter().map(|found| {
            let nodes = (known[found.node].0, found.other.map(|other| known[other].0));
            (found, nodes, table.position_of(&cluster, found, nodes))
        });
        let behind_nat: HashSet<usize> = located
            .clone()
            .filter_map(|(found, nodes, position)| {
                position.filter(|position| drift::shows_nat(found, nodes, &table.routers[*position]))
            })
            .collect();
        let mut latent_splits = HashMap::new();
        for (found, nodes, position) in located {
            if !(found.may_be_nat && position.is_some_and(|position| behind_nat.contains(&position))) {
                let router = position.map(|position| &table.routers[position]);
                let Some(finding) = drift::finding(&cluster, found, nodes, router) else { continue };
                if let (Effect::SplitBrain, Some(router), (node, Some(other))) = (found.effect, router, nodes)
                {
                    let is_electable =
                        |node: usize| router.instances[node].is_some_and(InstanceReport::is_electable);
                    let peer = if cluster.is_local(node) {
                        Some(other)
                    } else {
                        cluster.is_local(other).then_some(node)
                    };
                    if peer.is_some() || (is_electable(node) && is_electable(other)) {
                        latent_splits.entry((router.name, peer)).or_insert_with(|| finding.text.clone());
                    }
                }
                findings.push(finding);
            }
        }
        findings.sort_by_key(|finding| finding.kind);
        Self { routers: table.routers, vips, findings, latent_splits, rivals, cluster }
    }
}

/// What follows from the VIPs that belong to two virtual routers.
#[derive(Default)]
struct Overlaps<'a> {
    /// The state of a shared VIP, by the position of each virtual router.
    shared: HashMap<usize, SharedVip<'a>>,
    rivals: Rivals<'a>,
}

impl<'a> Overlaps<'a> {
    /// Records that the two `routers` at `positions` both have `vip`, though possibly not on all their nodes.
    fn add(
        &mut self,
        cluster: &Cluster<'_>,
        routers: &[VirtualRouter<'a>],
        vip: IpAddr,
        positions: [usize; 2],
    ) {
        let pair = positions.map(|position| &routers[position]);
        let masters: Vec<Member<'_>> = pair.iter().filter_map(|router| router.masters().next()).collect();
        let split_brain = cluster.split_brain(&vip.to_string(), &masters).map(SharedVip::SplitBrain);
        let electable = pair.iter().flat_map(|router| router.members()).filter(|(_, one)| one.is_electable());
        let rival = masters.iter().copied().chain(electable).find(|(node, _)| !cluster.is_local(*node));
        let lists_vip =
            |member: Member<'_>| cluster.settings(member).is_some_and(|one| one.vips().any(|own| own == vip));
        let holder = masters.iter().copied().find(|master| lists_vip(*master));
        for (position, router) in positions.into_iter().zip(pair) {
            let local = router.members().find(|(node, _)| cluster.is_local(*node));
            self.rivals.extend(local.and(rival).map(|rival| (router.name, rival)));
            // The holder of `vip` must not hide that this node's own VIPs have no master.
            let is_unserved = router.masters().next().is_none() && !local.is_none_or(lists_vip);
            if let Some(split_brain) = &split_brain {
                self.shared.insert(position, split_brain.clone());
            } else if let Some(holder) = holder.filter(|_| !is_unserved) {
                self.shared.entry(position).or_insert(SharedVip::HeldBy(holder));
            }
        }
    }
}

/// The reported instances, grouped into virtual routers.
struct Table<'a> {
    routers: Vec<VirtualRouter<'a>>,
    /// For each node, the index in `routers` of each instance name.
    positions: Vec<HashMap<&'a str, usize>>,
}

impl<'a> Table<'a> {
    /// `known` has the nodes of `comparison`, each with its index in `views`.
    fn new(views: &[NodeView], known: &[(usize, &'a NodeReport)], comparison: &Comparison<'_>) -> Self {
        let mut matched = HashMap::new();
        for (number, router) in comparison.routers().enumerate() {
            matched.extend(
                router
                    .members()
                    .iter()
                    .map(|member| ((known[member.node].0, member.instance.name.as_str()), number)),
            );
        }
        let mut table = Self { routers: Vec::new(), positions: vec![HashMap::new(); views.len()] };
        let mut local_first = known.to_vec();
        local_first.sort_by_key(|(node, _)| !views[*node].is_local());
        let mut placed = HashMap::new();
        for (node, report) in local_first {
            for instance in &report.instances {
                let Some(number) = matched.get(&(node, instance.name.as_str())) else { continue };
                let position = *placed.entry(*number).or_insert(table.routers.len());
                table.insert(position, node, instance);
            }
        }
        table
    }

    fn insert(&mut self, position: usize, node: usize, instance: &'a InstanceReport) {
        if position == self.routers.len() {
            self.routers
                .push(VirtualRouter { name: &instance.name, instances: vec![None; self.positions.len()] });
        }
        self.routers[position].instances[node] = Some(instance);
        self.positions[node].insert(&instance.name, position);
    }

    fn position(&self, node: usize, name: &str) -> Option<usize> {
        self.positions[node].get(name).copied()
    }

    /// Returns the position of the virtual router that an inconsistency between two nodes concerns. Of two with different
    /// VRIDs, it prefers this node's.
    fn position_of(
        &self,
        cluster: &Cluster<'_>,
        found: &Inconsistency,
        (node, other): (usize, Option<usize>),
    ) -> Option<usize> {
        match (other, &found.rival) {
            (Some(other), Some(rival)) if cluster.is_local(other) => self.position(other, rival),
            _ => self.position(node, &found.name).filter(|_| found.block == Block::Instance),
        }
    }
}
