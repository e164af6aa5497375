//! Selects the outages, and the findings about the cluster, for which this node raises an alert if they last.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use vrrpd_proto::vrrp::{NodeAlert, State};

use super::cache::StateCache;
use super::identity::Identity;
use super::node_alerts::{NodeCondition, PollRound};
use crate::api::{ClusterFinding, Verification, VipStatus, VipVerdict};
use crate::nodes::{Assessment, NodeReport, NodeView};

/// Returns what the verdicts and the last replies of the other nodes show. This node's cached status must be up to date.
pub(crate) fn poll_round(cache: &StateCache) -> PollRound {
    let views = cache.node_views();
    let mut round = cluster_round(cache, &views);
    let vips = cache.vips();
    // This dates the problems of the verdicts.
    cache.verdict_problems(&vips, &[]);
    for ((described, _), vip) in cache.instances().zip(&vips) {
        add_outages(&mut round, described.identity, vip, first_peer(&views));
    }
    round
}

/// Returns what only the replies of the other nodes show, which is nothing without `nodes`.
fn cluster_round(cache: &StateCache, views: &[NodeView]) -> PollRound {
    let Some(own) = views.iter().find(|view| view.is_local()).and_then(NodeView::report) else {
        return PollRound::default();
    };

    let identities = identities_by_name(cache, own);
    let assessment = Assessment::of(views);

    PollRound {
        conditions: conditions(cache, &identities, assessment.findings, views),
        unknown: nodes_without_report(views),
        unresolved: unresolved(cache, &identities, &assessment.vips),
    }
}

fn add_outages(round: &mut PollRound, instance: Identity, vip: &VipStatus, peer: Option<IpAddr>) {
    for problem in vip.problems.iter().filter(|problem| problem.is_outage()) {
        if let Some(kind) = problem.kind.code().and_then(NodeAlert::of_outage) {
            round.conditions.push(NodeCondition {
                instance,
                kind,
                peer,
                sentence: problem.message.clone(),
                remedy: None,
            });
        }
    }

    // After an upgrade of the observer, its failures do not count for a while. A pager must not receive a recovery.
    if vip.verification == Verification::Pending {
        round.unresolved.push((instance, NodeAlert::ClientProbeFailed));
    }
    // A service in a crash loop recovers briefly, and its next failure is only a warning at first.
    if vip.verdict == VipVerdict::MasterFailing {
        round.unresolved.push((instance, NodeAlert::MasterFailing));
    }
}

/// Converts the findings that can raise an alert, keeping the first of each kind for each instance.
fn conditions(
    cache: &StateCache,
    identities: &HashMap<&str, Identity>,
    findings: Vec<ClusterFinding>,
    views: &[NodeView],
) -> Vec<NodeCondition> {
    let first_instance = cache.instances().next().map(|(described, _)| described.identity);
    let first_peer = first_peer(views);

    let mut seen = HashSet::new();
    let mut conditions = Vec::new();
    for finding in findings {
        let Some(kind) = finding.alert else { continue };
        let instance = match finding.instance.as_deref() {
            Some(name) => identities.get(name).copied(),
            // Only instances have notify scripts, so the first one reports what concerns none.
            None => first_instance,
        };
        let Some(instance) = instance else { continue };

        if seen.insert((instance, kind)) {
            let peer = finding.peer.map(|address| address.ip()).or(first_peer);
            conditions.push(NodeCondition {
                instance,
                kind,
                peer,
                sentence: finding.message,
                remedy: finding.remedy,
            });
        }
    }
    conditions
}

/// Indexes this node's instances by the escaped names in its report, because findings use those names.
fn identities_by_name<'a>(cache: &StateCache, own: &'a NodeReport) -> HashMap<&'a str, Identity> {
    let mut identities = HashMap::new();
    for (reported, (described, _)) in own.instances.iter().zip(cache.instances()) {
        identities.insert(reported.name.as_str(), described.identity);
    }
    identities
}

fn first_peer(views: &[NodeView]) -> Option<IpAddr> {
    let peer = views.iter().find(|view| !view.is_local())?;
    Some(peer.address.ip())
}

fn nodes_without_report(views: &[NodeView]) -> Vec<IpAddr> {
    views.iter().filter(|view| view.report().is_none()).map(|view| view.address.ip()).collect()
}

/// Returns the alerts whose cause persists although it may no longer be a finding.
fn unresolved(
    cache: &StateCache,
    identities: &HashMap<&str, Identity>,
    vips: &[VipStatus],
) -> Vec<(Identity, NodeAlert)> {
    let mut alerts = Vec::new();
    // Adverts or ARP can show another MASTER that does not answer polls.
    for (described, status) in cache.instances() {
        if status.state == State::Master
            && status.conflicts.iter().any(|(_, conflict)| conflict.shows_master())
        {
            alerts.push((described.identity, NodeAlert::SplitBrain));
        }
    }

    // When the last node fails too, a pager must not receive a recovery.
    for vip in vips {
        if matches!(vip.verdict, VipVerdict::NoMaster | VipVerdict::MasterFailing | VipVerdict::Unknown)
            && let Some(&instance) = identities.get(vip.name.as_str())
        {
            alerts.push((instance, NodeAlert::NoStandby));
        }
    }
    alerts
}
