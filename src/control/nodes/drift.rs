//! Turns the inconsistencies that `vrrpd check --cluster` would report, and those that only adverts show, into findings.

use std::collections::HashSet;

use vrrpd_model::cluster::{Block, Effect, Inconsistency};
use vrrpd_model::text::visible_within;
use vrrpd_proto::vrrp::{NodeAlert, State};

use super::cluster::Cluster;
use super::router::{Incompatibility, Member, VirtualRouter};
use super::router_table::RouterTable;
use crate::api::{ClusterFinding, FindingKind};

/// Limit on the description of a difference, which may list any number of addresses.
pub(super) const MAX_TEXT_LEN: usize = 600;

/// Returns the findings for `inconsistencies`, and records in `table` those that separate an election. `compared` has
/// the index in `cluster` of each node that was compared.
pub(super) fn record(
    cluster: &Cluster<'_>,
    inconsistencies: &[Inconsistency],
    compared: &[usize],
    table: &mut RouterTable<'_>,
) -> Vec<ClusterFinding> {
    let mut differences = Vec::new();
    let mut behind_nat = HashSet::new();
    for found in inconsistencies {
        let difference = Difference::locate(found, compared, cluster, table);
        if let Some(position) = difference.position
            && difference.shows_nat(&table.routers()[position])
        {
            behind_nat.insert(position);
        }
        differences.push(difference);
    }

    differences.retain(|difference| difference.is_drift(cluster, &behind_nat));
    // A different VRID or VIP already explains why a node has no partner.
    let of_instances =
        differences.iter().filter(|difference| difference.position.is_some() && difference.other.is_some());
    let explained: HashSet<usize> = of_instances.flat_map(Difference::nodes).collect();
    differences.retain(|difference| {
        difference.found.effect != Effect::NoPartner || !explained.contains(&difference.node)
    });

    let mut findings = Vec::new();
    for difference in differences {
        let router = difference.position.map(|position| &table.routers()[position]);
        let finding = difference.finding(cluster, router);
        if difference.found.effect == Effect::SplitBrain
            && let Some(position) = difference.position
            && let Some(other) = difference.other
        {
            let description = finding.message.clone();
            let nodes = [difference.node, other];
            table.router_mut(position).add_incompatibility(Incompatibility { nodes, description });
        }
        findings.push(finding);
    }

    for position in 0..table.routers().len() {
        findings.extend(record_missing_peers(cluster, table.router_mut(position)));
    }
    findings
}

/// Records each backup whose `unicast_peer` lacks its master. The settings show that only with `unicast_src_ip`.
fn record_missing_peers(cluster: &Cluster<'_>, router: &mut VirtualRouter<'_>) -> Vec<ClusterFinding> {
    let mut findings = Vec::new();
    let backups: Vec<Member<'_>> =
        router.members().filter(|member| member.report.master_not_in_peers).collect();
    for backup in backups {
        let Some(address) = backup.report.master else { continue };
        let Some(master) = router.members().find(|member| cluster.source(*member) == address) else {
            continue;
        };
        let nodes = [backup.node, master.node];
        if router.incompatibility(backup.node, master.node).is_some() {
            continue;
        }

        let [from, to] = nodes.map(|node| cluster.label(node));
        let text =
            format!("differs: {from} sends no adverts to {to}; add {address} to `unicast_peer` on {from}");
        let mut finding = cluster.finding(FindingKind::ConfigDrift, router, nodes, &text);
        finding.alert = finding.instance.is_some().then_some(NodeAlert::ConfigDrift);
        router.add_incompatibility(Incompatibility { nodes, description: finding.message.clone() });
        findings.push(finding);
    }
    findings
}

/// An inconsistency, with its nodes as indexes into the cluster.
struct Difference<'a> {
    found: &'a Inconsistency,
    node: usize,
    other: Option<usize>,
    /// The virtual router that it concerns. Of two with different VRIDs, this node's is preferred.
    position: Option<usize>,
}

impl<'a> Difference<'a> {
    fn locate(
        found: &'a Inconsistency,
        compared: &[usize],
        cluster: &Cluster<'_>,
        table: &RouterTable<'_>,
    ) -> Self {
        let node = compared[found.node];
        let other = found.other.map(|other| compared[other]);
        let position = match (other, &found.rival) {
            (Some(other), Some(rival)) if cluster.is_local(other) => table.position(other, rival),
            _ if found.block == Block::Instance => table.position(node, &found.name),
            _ => None,
        };
        Self { found, node, other, position }
    }

    fn nodes(&self) -> impl Iterator<Item = usize> {
        std::iter::once(self.node).chain(self.other)
    }

    /// Whether this predicts that a backup receives no adverts from the master, although it evidently does. The
    /// configured unicast addresses of `router` are then not those in the packets.
    fn shows_nat(&self, router: &VirtualRouter<'_>) -> bool {
        let Some(own) = router.member(self.node) else { return false };
        let Some(other) = self.other.and_then(|other| router.member(other)) else { return false };

        // A missing peer affects only the adverts of `node`, and a shared source address those of both nodes.
        let affects_both = self.found.keyword == "unicast_src_ip";
        let other_follows = own.is_master() && other.report.is(State::Backup);
        let own_follows = other.is_master() && own.report.is(State::Backup);
        self.found.may_be_nat && (other_follows || affects_both && own_follows)
    }

    fn is_drift(&self, cluster: &Cluster<'_>, behind_nat: &HashSet<usize>) -> bool {
        let is_nat =
            self.found.may_be_nat && self.position.is_some_and(|position| behind_nat.contains(&position));
        if self.found.is_allowed || is_nat {
            return false;
        }
        match self.found.effect {
            Effect::PoorPriorities => false,
            // The partner may be the node that does not answer.
            Effect::NoPartner => cluster.is_complete(),
            Effect::SplitBrain | Effect::SplitBrainWithoutLease | Effect::Difference => true,
        }
    }

    fn finding(&self, cluster: &Cluster<'_>, router: Option<&VirtualRouter<'_>>) -> ClusterFinding {
        let found = self.found;
        let subject = match (found.block, router) {
            (Block::Instance, Some(router)) => router.name().to_owned(),
            (Block::SyncGroup, _) if !found.name.is_empty() => format!("sync group {}", found.name),
            (Block::VirtualServer, _) => format!("virtual server {}", found.name),
            _ => "the configuration".to_owned(),
        };
        let difference = visible_within(found.summary.as_ref().unwrap_or(&found.text), MAX_TEXT_LEN);
        let text = format!("{subject} differs: {difference}");

        let instance = router.and_then(|router| cluster.local_name(router.members()));
        // Each node is compared only with the first, so a difference between two others concerns this node as well.
        let concerns_this_node =
            instance.is_some() || router.is_none() || self.nodes().any(|node| cluster.is_local(node));
        ClusterFinding {
            instance,
            peer: cluster.peer(self.nodes()),
            alert: concerns_this_node.then_some(NodeAlert::ConfigDrift),
            ..ClusterFinding::new(FindingKind::ConfigDrift, subject, text)
        }
    }
}
