//! Finds the nodes that would be MASTER beside this one after a reload.
//!
//! Each node is compared with this one alone. A comparison of all nodes reports a difference only once, perhaps for a
//! node that is in maintenance.

use std::collections::{HashMap, HashSet};

use vrrpd_model::cluster::{Comparison, Effect, Inconsistency, Node, NodeSettings};
use vrrpd_model::text::visible_within;
use vrrpd_plan::{ClusterFacts, Partner, Rival};
use vrrpd_proto::vrrp::State;

use super::cluster::Cluster;
use super::drift::MAX_TEXT_LEN;
use super::report::{InstanceReport, NodeReport};

/// The index of this node in a comparison of two nodes. The other node has the index 1.
const OWN: usize = 0;

/// Fills in [`ClusterFacts::rivals`] and [`ClusterFacts::partners`] for a reload that applies `edited`.
pub(super) fn add(cluster: &Cluster<'_>, edited: &NodeSettings, facts: &mut ClusterFacts) {
    let Some(local) = cluster.local() else { return };
    let Some(own) = cluster.report(local) else { return };
    for node in cluster.nodes().filter(|node| *node != local) {
        let Some(peer) = cluster.report(node) else { continue };
        let label = cluster.label(node);
        let compare = |settings| {
            let own = Node { name: cluster.label(local), settings };
            Comparison::new(&[own, Node { name: label, settings: &peer.settings }])
        };

        let reports = Reports { label, own: by_name(own), peer: by_name(peer) };
        let before = compare(&own.settings);
        reports.add_partners(&before, facts);
        reports.add_rivals(&before, &compare(edited), facts);
    }
}

/// The instances of this node and of one other before the reload, by name.
struct Reports<'a> {
    /// The name of the other node.
    label: &'a str,
    own: HashMap<&'a str, &'a InstanceReport>,
    peer: HashMap<&'a str, &'a InstanceReport>,
}

impl Reports<'_> {
    fn add_partners(&self, before: &Comparison<'_>, facts: &mut ClusterFacts) {
        for (own, peer) in self.counterparts(before) {
            if can_be_master(peer) && (follows(own, peer) || follows(peer, own)) {
                let partner = Partner { node: self.label.to_owned(), source: peer.source };
                facts.partners.entry(own.name.clone()).or_default().push(partner);
            }
        }
    }

    fn add_rivals(&self, before: &Comparison<'_>, after: &Comparison<'_>, facts: &mut ClusterFacts) {
        // An edit that does not cause the split brain may be a step of its repair.
        let known: HashSet<_> =
            conflicts(before).map(|conflict| (conflict.peer, conflict.found.code)).collect();
        let mut separated = HashSet::new();
        for (own, peer) in self.counterparts(before) {
            if are_separated(own, peer) {
                separated.insert(peer.name.as_str());
            }
        }

        let shared = shared_instances(after);
        for conflict in conflicts(after) {
            let is_new =
                !known.contains(&(conflict.peer, conflict.found.code)) && !separated.contains(conflict.peer);
            let is_running = self.peer.get(conflict.peer).is_some_and(|peer| can_be_master(peer));
            if is_new && is_running && !self.moves_vip_within_master(&conflict, &shared) {
                let difference = visible_within(&conflict.found.text, MAX_TEXT_LEN);
                facts
                    .rivals
                    .insert(conflict.own.to_owned(), Rival { node: self.label.to_owned(), difference });
            }
        }
    }

    /// Whether `conflict` is a VIP that moves between two virtual routers with the same master, as in a sync group. Only
    /// that node then holds the VIP.
    fn moves_vip_within_master(&self, conflict: &Conflict<'_>, shared: &HashMap<&str, &str>) -> bool {
        let Some(&target) = shared.get(conflict.own) else { return false };
        let keeps_source = || shared.values().any(|name| *name == conflict.peer);
        let is_master = |name| self.peer.get(name).is_some_and(|peer| peer.is(State::Master));
        target != conflict.peer && is_master(target) == is_master(conflict.peer) && keeps_source()
    }

    /// Returns this node's report and the other's for each virtual router that both nodes run.
    fn counterparts(&self, before: &Comparison<'_>) -> Vec<(&InstanceReport, &InstanceReport)> {
        let mut counterparts = Vec::new();
        for (own, peer) in shared_instances(before) {
            counterparts.extend(self.own.get(own).copied().zip(self.peer.get(peer).copied()));
        }
        counterparts
    }
}

/// Two instances that have a common VIP, but cannot hold a common election.
struct Conflict<'a> {
    own: &'a str,
    peer: &'a str,
    found: &'a Inconsistency,
}

fn conflicts<'a>(comparison: &'a Comparison<'_>) -> impl Iterator<Item = Conflict<'a>> {
    comparison.inconsistencies().iter().filter_map(|found| {
        let rival =
            found.rival.as_deref().filter(|_| found.effect == Effect::SplitBrain && !found.is_allowed)?;
        let (own, peer) = if found.node == OWN { (&*found.name, rival) } else { (rival, &*found.name) };
        Some(Conflict { own, peer, found })
    })
}

/// Returns the other node's name for each instance of this node that both have.
fn shared_instances<'a>(comparison: &Comparison<'a>) -> HashMap<&'a str, &'a str> {
    let mut names = HashMap::new();
    for router in comparison.routers() {
        if let [own, peer] = router.members() {
            names.insert(own.instance.name.as_str(), peer.instance.name.as_str());
        }
    }
    names
}

fn by_name(report: &NodeReport) -> HashMap<&str, &InstanceReport> {
    report.instances.iter().map(|instance| (instance.name.as_str(), instance)).collect()
}

/// Whether an instance is MASTER, or becomes MASTER when it receives no adverts.
fn can_be_master(instance: &InstanceReport) -> bool {
    instance.is(State::Master) || instance.is_electable()
}

/// Whether `backup` accepts the adverts of `master`.
fn follows(backup: &InstanceReport, master: &InstanceReport) -> bool {
    master.is(State::Master)
        && !are_separated(backup, master)
        && backup.master.is_some()
        && backup.master == master.source
}

/// Whether both instances are MASTER, or one is and the other rejects its adverts.
pub(super) fn are_separated(own: &InstanceReport, peer: &InstanceReport) -> bool {
    if own.is(State::Master) {
        peer.is(State::Master) || peer.rejects_master
    } else {
        peer.is(State::Master) && own.rejects_master
    }
}
