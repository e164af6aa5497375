//! Compares a configuration that is about to be loaded with the other nodes' reports.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::cluster::{Comparison, Effect, Inconsistency, NodeSettings};
use vrrpd_plan::{ClusterFacts, NewLint, Peers, PreemptingBackup};
use vrrpd_proto::vrrp::State;

use super::cluster::Cluster;
use super::purpose::Purpose;
use super::readiness::obstacles;
use super::report::NodeReport;
use super::rivals::{self, are_separated};
use super::router::VirtualRouter;
use super::topology::Topology;
use super::view::{Contact, NodeView};

/// What the plan of a reload needs to know about the other nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReloadQuery {
    #[serde(with = "crate::as_json")]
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
        let cluster = Cluster::new(views);
        let Some(local) = cluster.local() else { return ClusterFacts::unavailable() };
        let after = self.views_after_reload(views);
        let cluster_after = Cluster::new(&after);
        let edited = Topology::new(&cluster_after);
        let mut facts = ClusterFacts { disagreements: disagreements(&edited), ..ClusterFacts::default() };
        if let Some(own) = cluster_after.report(local) {
            rivals::add(&cluster, &own.settings, &mut facts);
        }
        let Some(reports) = after.iter().map(NodeView::report).collect::<Option<Vec<_>>>() else {
            return facts;
        };

        let pending_checks: Vec<_> = reports.iter().map(|report| self.pending_check(report)).collect();
        let mut peers = BTreeMap::new();
        // A backup need not have what the edit removes.
        add_missing_peers(&edited, &pending_checks, &mut peers);
        // The running settings apply if the edit renames an instance or separates it from its peers.
        if peers.len() < reports[local].instances.len() {
            add_missing_peers(&Topology::new(&cluster), &pending_checks, &mut peers);
        }
        let lints = new_weight_lints(&cluster, edited.comparison());
        ClusterFacts { peers, lints, compatible: compatible(edited.comparison(), local), ..facts }
    }

    fn views_after_reload(&self, views: &[NodeView]) -> Vec<NodeView> {
        let mut after = views.to_vec();
        for view in &mut after {
            if let Contact::Local(report) = &mut view.contact {
                let mut edited = NodeReport { settings: self.settings.clone(), ..NodeReport::clone(report) };
                // This was observed with the running `unicast_peer`, which the edit may correct.
                for instance in &mut edited.instances {
                    instance.master_not_in_peers = false;
                }
                *report = Arc::new(edited.escaped());
            }
        }
        after
    }

    /// Returns a changed check without a result. The node has probably just been given the same edit.
    fn pending_check<'a>(&self, report: &'a NodeReport) -> Option<&'a str> {
        let mut checks = report.checks.iter();
        let pending = checks.find(|check| check.is_pending() && self.changed_checks.contains(&check.name))?;
        Some(&pending.name)
    }
}

/// Describes the differences between the nodes, and the nodes that cannot be compared.
fn disagreements(topology: &Topology<'_>) -> Vec<String> {
    let mut findings = topology.drift().to_vec();
    findings.extend(topology.cluster().unknown_node_findings());
    findings.into_iter().map(|finding| finding.message).collect()
}

/// Returns the weights that the edit makes too small. Unlike a difference, that does not end when all nodes have the edit.
fn new_weight_lints(running: &Cluster<'_>, edited: &Comparison<'_>) -> Vec<NewLint> {
    if small_weights(edited).next().is_none() {
        return Vec::new();
    }

    let running = Topology::new(running);
    let known: HashSet<_> =
        small_weights(running.comparison()).map(|found| (found.node, &found.name)).collect();
    let mut lints = Vec::new();
    for found in small_weights(edited).filter(|found| !known.contains(&(found.node, &found.name))) {
        let text = format!("{} {}: {}", found.block.keyword(), found.name, found.text);
        lints.push(NewLint::new(found.code, &found.name, &text));
    }
    lints
}

fn small_weights<'c>(comparison: &'c Comparison<'_>) -> impl Iterator<Item = &'c Inconsistency> {
    comparison.inconsistencies().iter().filter(|found| found.code == "weight-too-small" && !found.is_allowed)
}

/// Adds the peers of the local instances that have no entry in `peers` yet.
fn add_missing_peers(
    topology: &Topology<'_>,
    pending_checks: &[Option<&str>],
    peers: &mut BTreeMap<String, Peers>,
) {
    for router in topology.routers() {
        if !peers.contains_key(router.name())
            && let Some(found) = peers_of(topology, router, pending_checks)
        {
            peers.insert(router.name().to_owned(), found);
        }
    }
}

/// Returns `None` if no other listed node has the instance, because its partner may be one that is not listed.
fn peers_of(
    topology: &Topology<'_>,
    router: &VirtualRouter<'_>,
    pending_checks: &[Option<&str>],
) -> Option<Peers> {
    let own = topology.cluster().local_member(router)?;
    if router.members().count() == 1 {
        return None;
    }

    let is_isolated =
        router.members().all(|member| member.node == own.node || are_separated(own.report, member.report));
    let mut peers = Peers { own_priority: own.report.priority, is_isolated, ..Peers::default() };
    for member in router.members().filter(|member| member.node != own.node) {
        let label = topology.cluster().label(member.node);
        let report = member.report;
        let pending_check = pending_checks[member.node];
        // Nothing has to move to a master, so the obstacles matter only if its health is in doubt.
        if member.is_master() && pending_check.is_none() && !report.has_unknown_entry() {
            peers.master_priority = Some(report.priority);
            continue;
        }

        let found = obstacles(topology, &[router], Some(own.node), member.node);
        if let Some(obstacle) = Purpose::Reload.blocker(&found) {
            peers.obstacles.push(obstacle.describe(label));
        } else if let Some(check) = pending_check {
            peers.obstacles.push(format!("check {check} has not passed on {label} yet"));
        } else {
            peers.has_standby = true;
        }

        if report.is_electable() && member.preempts() {
            peers.preempting.push(PreemptingBackup { node: label.to_owned(), priority: report.priority });
        }
        if report.is(State::Fault) && !report.maintenance {
            peers.faults.extend(report.unexpected_failures().cloned());
        }
    }
    Some(peers)
}

/// Returns the local instances that have a peer, unless any two nodes would reject each other's adverts.
fn compatible(comparison: &Comparison<'_>, local: usize) -> HashSet<String> {
    let mut names = HashSet::new();
    let mut inconsistencies = comparison.inconsistencies().iter();
    if inconsistencies
        .any(|found| matches!(found.effect, Effect::SplitBrain | Effect::SplitBrainWithoutLease))
    {
        return names;
    }

    for router in comparison.routers() {
        if router.members().len() > 1
            && let Some(own) = router.members().iter().find(|member| member.node == local)
        {
            names.insert(own.instance.name.clone());
        }
    }
    names
}
