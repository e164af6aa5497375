//! Finds the VIPs that are on several nodes.

use vrrpd_proto::vrrp::NodeAlert;

use super::cluster::Cluster;
use super::router::{Member, VirtualRouter};
use crate::api::{ClusterFinding, FindingKind};

/// Returns a finding if the reports show a VIP of `router` on several nodes at the same time.
pub(super) fn find(cluster: &Cluster<'_>, router: &VirtualRouter<'_>) -> Option<ClusterFinding> {
    let masters: Vec<Member<'_>> = router.masters().collect();
    let first = *masters.first()?;
    for overlap in router.overlaps() {
        let Some(other) = overlap.members.iter().copied().find(Member::is_master) else { continue };
        // Both virtual routers must yield the same sentence, so that it is reported once.
        let pair = if first.node < other.node { [first, other] } else { [other, first] };
        if let Some(finding) = among(cluster, &overlap.vip.to_string(), &pair) {
            return Some(finding);
        }
    }
    among(cluster, router.name(), &masters).or_else(|| observed_by_master(cluster, router))
}

/// Returns a finding if several of `masters` have held the VIPs of `subject` at the same time.
fn among(cluster: &Cluster<'_>, subject: &str, masters: &[Member<'_>]) -> Option<ClusterFinding> {
    let mut holders = Vec::new();
    for &master in masters {
        if masters.iter().any(|&other| other.node != master.node && cluster.are_simultaneous([master, other]))
        {
            holders.push(master);
        }
    }
    if holders.is_empty() {
        return None;
    }

    let mut text = format!("{subject} has a split brain: the VIP is on {}", cluster.list(&holders));
    let blocked: Vec<Member<'_>> =
        holders.iter().copied().filter(|holder| holder.report.adverts_blocked).collect();
    if !blocked.is_empty() {
        text += &format!("; incoming adverts are dropped on {}", cluster.list(&blocked));
    }

    let instance = cluster.local_name(holders.iter().copied());
    Some(ClusterFinding {
        alert: instance.is_some().then_some(NodeAlert::SplitBrain),
        instance,
        peer: cluster.peer(holders.iter().map(|holder| holder.node)),
        ..ClusterFinding::new(FindingKind::SplitBrain, subject.to_owned(), text)
    })
}

/// Returns a finding if a master has seen a VIP on another host, through adverts, ARP or neighbor discovery.
fn observed_by_master(cluster: &Cluster<'_>, router: &VirtualRouter<'_>) -> Option<ClusterFinding> {
    let master = router.masters().find(|master| master.report.second_holder.is_some())?;
    let other = master.report.second_holder.as_ref()?;
    // The master's conflict outlasts the split brain by seconds, while this node knows that it has stepped down.
    if let Some(local) = cluster.local_member(router)
        && !local.is_master()
        && other.parse() == Ok(cluster.source(local))
    {
        return None;
    }

    let predicate = format!("has a split brain: the VIP is on {} and {other}", cluster.label(master.node));
    Some(cluster.finding(FindingKind::SplitBrain, router, [master.node], &predicate))
}
