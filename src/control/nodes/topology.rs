//! Which instances of the nodes belong together, and how their configurations differ.

use std::collections::{BTreeSet, HashMap, HashSet};

use vrrpd_model::cluster::{Comparison, GroupSettings, Node};

use super::cluster::Cluster;
use super::drift;
use super::missing_servers::MissingServers;
use super::node_config::NodeConfig;
use super::router::{Member, VirtualRouter};
use super::router_table::RouterTable;
use crate::api::ClusterFinding;

/// The virtual routers and configurations of a cluster.
#[derive(Debug)]
pub(super) struct Topology<'a> {
    cluster: &'a Cluster<'a>,
    comparison: Comparison<'a>,
    table: RouterTable<'a>,
    configs: Vec<NodeConfig<'a>>,
    /// The virtual servers that are lost in a move, by the nodes `[from, to]`.
    missing_servers: HashMap<[usize; 2], MissingServers>,
    drift: Vec<ClusterFinding>,
}

/// A sync group, or an instance that is in none. Its VIPs move together.
pub(super) struct ElectionGroup<'a> {
    pub(super) name: &'a str,
    pub(super) routers: Vec<&'a VirtualRouter<'a>>,
}

impl<'a> ElectionGroup<'a> {
    /// Iterates over the instances with which `node` takes part in the elections.
    pub(super) fn instances_on(&self, node: usize) -> impl Iterator<Item = Member<'a>> {
        self.routers.iter().filter_map(move |router| router.candidate(node))
    }

    pub(super) fn preempts_on(&self, node: usize) -> bool {
        self.instances_on(node).all(|member| member.preempts())
    }
}

impl<'a> Topology<'a> {
    /// Compares the nodes that have answered, in time linear in the number of instances.
    pub(super) fn new(cluster: &'a Cluster<'a>) -> Self {
        let mut compared = Vec::new();
        let mut nodes = Vec::new();
        let mut configs = Vec::new();
        for node in cluster.nodes() {
            let Some(report) = cluster.report(node) else {
                configs.push(NodeConfig::default());
                continue;
            };
            compared.push(node);
            nodes.push(Node { name: cluster.label(node), settings: &report.settings });
            configs.push(NodeConfig::new(&report.settings));
        }

        let mut missing_servers = HashMap::new();
        for (&from, source) in compared.iter().zip(&nodes) {
            for (&to, target) in compared.iter().zip(&nodes) {
                if from != to
                    && let Some(missing) = MissingServers::between(source.settings, target.settings)
                {
                    missing_servers.insert([from, to], missing);
                }
            }
        }

        let comparison = Comparison::new(&nodes);
        let mut table = RouterTable::new(cluster, &comparison, &compared);
        let drift = drift::record(cluster, comparison.inconsistencies(), &compared, &mut table);
        Self { cluster, comparison, table, configs, missing_servers, drift }
    }

    pub(super) fn cluster(&self) -> &'a Cluster<'a> {
        self.cluster
    }

    /// Returns the virtual routers of this node in configuration order, followed by those that only other nodes have.
    pub(super) fn routers(&self) -> &[VirtualRouter<'a>] {
        self.table.routers()
    }

    /// Returns the comparison of the nodes that have answered. Its node indexes skip the others.
    pub(super) fn comparison(&self) -> &Comparison<'a> {
        &self.comparison
    }

    pub(super) fn config(&self, node: usize) -> &NodeConfig<'a> {
        &self.configs[node]
    }

    pub(super) fn missing_servers(&self, from: usize, to: usize) -> Option<&MissingServers> {
        self.missing_servers.get(&[from, to])
    }

    /// Returns the differences between the running configurations.
    pub(super) fn drift(&self) -> &[ClusterFinding] {
        &self.drift
    }

    pub(super) fn sync_group(&self, member: Member<'_>) -> Option<&'a GroupSettings> {
        self.config(member.node).sync_group(&member.report.name)
    }

    pub(super) fn router_of(&self, member: Member<'_>) -> Option<&VirtualRouter<'a>> {
        Some(&self.routers()[self.table.position(member.node, &member.report.name)?])
    }

    /// Returns the virtual routers of a sync group of `node`.
    pub(super) fn routers_of(&self, node: usize, group: &GroupSettings) -> Vec<&VirtualRouter<'a>> {
        let positions: BTreeSet<usize> =
            group.members.iter().filter_map(|name| self.table.position(node, name)).collect();
        positions.into_iter().map(|position| &self.routers()[position]).collect()
    }

    /// Returns the sync groups and ungrouped instances of `node`.
    pub(super) fn election_groups(&self, node: usize) -> Vec<ElectionGroup<'_>> {
        let mut groups = Vec::new();
        let mut sync_groups = HashSet::new();
        for router in self.routers() {
            let Some(member) = router.member(node) else { continue };
            let Some(sync_group) = self.sync_group(member) else {
                groups.push(ElectionGroup { name: &member.report.name, routers: vec![router] });
                continue;
            };
            if sync_groups.insert(&sync_group.name) {
                groups.push(ElectionGroup {
                    name: &sync_group.name,
                    routers: self.routers_of(node, sync_group),
                });
            }
        }
        groups
    }
}
