//! Draws conclusions from the reports of all nodes.

use std::collections::HashSet;

use super::backups::BackupClassifier;
use super::cluster::Cluster;
use super::drained_servers;
use super::router::{Member, VirtualRouter};
use super::topology::Topology;
use super::verdict::assess;
use super::view::NodeView;
use crate::api::{ClusterFinding, VipStatus};

/// The state of a cluster's virtual routers, and what is wrong with them.
#[derive(Debug)]
pub struct Assessment {
    /// The verdicts on this node's virtual routers in configuration order, followed by those that only others have.
    pub vips: Vec<VipStatus>,
    /// The findings, the most serious first.
    pub findings: Vec<ClusterFinding>,
    /// The number of standbys for each of `vips`.
    pub(super) standbys: Vec<usize>,
}

impl Assessment {
    /// Assesses a cluster, in time linear in the number of instances.
    pub fn of(views: &[NodeView]) -> Self {
        Self::of_topology(&Topology::new(&Cluster::new(views)))
    }

    pub(super) fn of_topology(topology: &Topology<'_>) -> Self {
        let mut classifier = BackupClassifier::new(topology);
        let mut vips = Vec::new();
        let mut standbys = Vec::new();
        let mut findings = topology.cluster().unknown_node_findings();
        // Virtual routers with one name but different VRIDs can yield the same sentence. This node's comes first.
        let mut sentences = HashSet::new();
        for router in topology.routers() {
            let verdict = assess(topology, router, &mut classifier);
            vips.push(verdict.status);
            standbys.push(verdict.standbys);
            findings.extend(
                verdict.findings.into_iter().filter(|finding| sentences.insert(finding.message.clone())),
            );
        }

        findings.extend_from_slice(topology.drift());
        findings.extend(drained_servers::findings(topology.cluster()));
        findings.sort_by_key(ClusterFinding::rank);
        Self { vips, findings, standbys }
    }
}

/// Returns the verdict on each instance of a node without a `nodes` line. Its report needs no settings.
pub(crate) fn local_verdicts(own: &NodeView) -> Vec<VipStatus> {
    let Some(own_report) = own.report() else { return Vec::new() };
    let cluster = Cluster::unlisted(own);
    let topology = Topology::new(&cluster);

    let mut vips = Vec::new();
    for report in &own_report.instances {
        let router = VirtualRouter::new(Member { node: 0, report, settings: None });
        vips.push(assess(&topology, &router, &mut BackupClassifier::new(&topology)).status);
    }
    vips
}
