//! Compares a configuration that is about to be loaded with the other nodes' reports.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::cluster::{Comparison, Effect, Node, NodeSettings};
use vrrpd_proto::plan::{ClusterFacts, Peers, Standby};
use vrrpd_proto::vrrp::State;

use super::assessment::Assessment;
use super::finding::FindingKind;
use super::report::{InstanceReport, NodeReport};
use super::router::{Obstacle, VirtualRouter};
use super::view::{Contact, NodeView};

/// What the plan of a reload needs to know about the other nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReloadQuery {
    #[serde(with = "crate::state::as_json")]
    settings: NodeSettings,
    changed_checks: Vec<String>,
}

impl ReloadQuery {
    /// Creates the query for a configuration with these settings, which changes the probes of the named checks.
    pub fn new(settings: NodeSettings, changed_checks: Vec<String>) -> Self {
        Self { settings, changed_checks }
    }

    /// Answers the query from the latest reports.
    pub(crate) fn answer(&self, views: &[NodeView]) -> ClusterFacts {
        let local = views.iter().position(NodeView::is_local);
        let Some((local, report)) = local.and_then(|local| Some((local, views[local].report()?))) else {
            return ClusterFacts::unavailable();
        };
        let mut after = views.to_vec();
        after[local].contact = Contact::Local(Arc::new(
            NodeReport { settings: self.settings.clone(), ..report.clone() }.escaped(),
        ));
        let Assessment { routers, cluster, .. } = Assessment::of(views);
        let drift =
            Assessment::of(&after).findings.into_iter().filter(|one| one.kind == FindingKind::ConfigDrift);
        let disagreements = drift.chain(cluster.unknown_nodes()).map(|finding| finding.text).collect();
        let Some(reports) = after.iter().map(NodeView::report).collect::<Option<Vec<_>>>() else {
            return ClusterFacts { disagreements, ..ClusterFacts::default() };
        };
        let nodes = reports.iter().enumerate().map(|(node, report)| self.peer(cluster.label(node), report));
        let nodes: Vec<_> = nodes.collect();
        let peers =
            routers.iter().filter_map(|router| Some((router.name.to_owned(), peers(router, &nodes, local)?)));
        ClusterFacts { peers: peers.collect(), disagreements, compatible: compatible(&reports, local) }
    }

    fn peer<'a>(&self, label: &'a str, report: &'a NodeReport) -> Peer<'a> {
        let pending = report
            .checks
            .iter()
            .find(|one| one.state == "pending" && self.changed_checks.contains(&one.name));
        Peer {
            label,
            preempts: report.settings.instances.iter().map(|one| (&*one.name, one.preempts())).collect(),
            pending_check: pending.map(|check| &*check.name),
        }
    }
}

struct Peer<'a> {
    label: &'a str,
    preempts: HashMap<&'a str, bool>,
    /// A changed check without a result. The node has probably just been given the same edit.
    pending_check: Option<&'a str>,
}

impl Peer<'_> {
    /// Returns why the node cannot be relied on to hold the VIPs. A lower priority is no reason.
    fn obstacle(&self, instance: &InstanceReport) -> Option<String> {
        let obstacle = Obstacle::of(instance, Some(instance)).filter(|_| !instance.is(State::Master));
        let pending = || Some(format!("check {} has not passed on {} yet", self.pending_check?, self.label));
        obstacle.map(|obstacle| obstacle.describe(self.label)).or_else(pending)
    }
}

/// Returns `None` if no other listed node has the instance, because its partner may be one that is not listed.
fn peers(router: &VirtualRouter<'_>, nodes: &[Peer<'_>], local: usize) -> Option<Peers> {
    let mut peers = Peers { own_priority: router.instances[local]?.priority, ..Peers::default() };
    for (node, instance) in router.members().filter(|(node, _)| *node != local) {
        let (node, priority) = (&nodes[node], instance.priority);
        if let Some(obstacle) = node.obstacle(instance) {
            peers.obstacles.push(obstacle);
            if instance.is(State::Fault) && !instance.maintenance {
                peers.faults.extend_from_slice(&instance.failing);
            }
        } else if instance.is(State::Master) {
            peers.master_priority = Some(priority);
        } else {
            let preempts = node.preempts.get(&*instance.name) != Some(&false);
            peers.standbys.push(Standby { node: node.label.to_owned(), priority, preempts });
        }
    }
    (router.members().count() > 1).then_some(peers)
}

/// Returns the local instances that have a peer, unless any two nodes would reject each other's adverts.
fn compatible(reports: &[&NodeReport], local: usize) -> HashSet<String> {
    let nodes: Vec<_> = reports.iter().map(|report| Node { name: "", settings: &report.settings }).collect();
    let comparison = Comparison::new(&nodes);
    let mut effects = comparison.inconsistencies().iter().map(|found| found.effect);
    if effects.any(|effect| matches!(effect, Effect::SplitBrain | Effect::SplitBrainWithoutLease)) {
        return HashSet::new();
    }
    let members =
        comparison.routers().map(|router| router.members()).filter(|members| members.len() > 1).flatten();
    members.filter(|member| member.node == local).map(|member| member.instance.name.clone()).collect()
}
