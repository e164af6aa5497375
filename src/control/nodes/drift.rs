//! Turns the inconsistencies that `vrrpd check --cluster` would report into findings.

use vrrpd_model::cluster::{Block, Effect, Inconsistency};
use vrrpd_model::text::visible_within;
use vrrpd_proto::vrrp::State;

use super::cluster::Cluster;
use super::finding::{Finding, FindingKind};
use super::router::VirtualRouter;

/// Limit on the description of a difference, which may list any number of addresses.
const MAX_TEXT_LEN: usize = 600;

/// Returns the finding for an inconsistency between two nodes of `cluster`, unless it is allowed or is not a
/// difference. `router` is the virtual router that it concerns, if any.
pub(super) fn finding(
    cluster: &Cluster<'_>,
    found: &Inconsistency,
    (node, other): (usize, Option<usize>),
    router: Option<&VirtualRouter<'_>>,
) -> Option<Finding> {
    match found.effect {
        _ if found.is_allowed => return None,
        Effect::PoorPriorities => return None,
        // The partner may be the node that does not answer.
        Effect::NoPartner if !cluster.is_complete() => return None,
        Effect::NoPartner | Effect::SplitBrain | Effect::SplitBrainWithoutLease | Effect::Difference => {}
    }
    let subject = match (found.block, router) {
        (Block::Instance, Some(router)) => router.name.to_owned(),
        (Block::SyncGroup, _) if !found.name.is_empty() => format!("sync group {}", found.name),
        (Block::VirtualServer, _) => format!("virtual server {}", found.name),
        _ => "the configuration".to_owned(),
    };
    let compared = || std::iter::once(node).chain(other);
    let difference = visible_within(found.summary.as_ref().unwrap_or(&found.text), MAX_TEXT_LEN);
    let instance = router.and_then(|router| cluster.local_name(router.members()));
    // Each node is compared only with the first, so a difference between two others concerns this node as well.
    let alerts = instance.is_some() || router.is_none() || compared().any(|node| cluster.is_local(node));
    let text = format!("{subject} differs: {difference}");
    Some(Finding {
        kind: FindingKind::ConfigDrift,
        subject,
        instance,
        peer: cluster.peer(compared()),
        alerts,
        text,
    })
}

/// Whether `found` predicts that a backup receives no adverts from the master, although it evidently does. The
/// configured unicast addresses of `router` are then not those in the packets.
pub(super) fn shows_nat(
    found: &Inconsistency,
    (node, other): (usize, Option<usize>),
    router: &VirtualRouter<'_>,
) -> bool {
    let is = |node: Option<usize>, state| {
        node.and_then(|node| router.instances[node]).is_some_and(|one| one.is(state))
    };
    let follows = |master, backup| is(master, State::Master) && is(backup, State::Backup);
    // A missing peer affects only the adverts of `node`, and a shared source address those of both nodes.
    found.may_be_nat
        && (follows(Some(node), other) || found.keyword == "unicast_src_ip" && follows(other, Some(node)))
}
