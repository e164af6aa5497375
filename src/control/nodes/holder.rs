//! Finds the node that holds the VIPs of a virtual router. Other nodes' reports are seconds old, so this node's state and
//! the adverts that it receives take precedence.

use std::net::IpAddr;

use super::cluster::Cluster;
use super::obstacle::Obstacle;
use super::purpose::Purpose;
use super::readiness::obstacles;
use super::router::{Member, VirtualRouter};
use super::topology::Topology;

/// The holder of a virtual router's VIPs.
#[derive(Clone, Copy)]
pub(super) enum Holder<'a> {
    Node(Member<'a>),
    /// A router that gives no report, such as keepalived.
    Address(IpAddr),
    None,
    Unknown,
}

impl<'a> Holder<'a> {
    pub(super) fn of(router: &VirtualRouter<'a>, cluster: &Cluster<'_>) -> Self {
        let local = cluster.local_member(router);
        if let Some(local) = local
            && local.is_master()
        {
            return Self::Node(local);
        }

        if let Some(local) = local
            && let Some(address) = local.report.master
            && let Some(sender) = sender(router, cluster, address)
            && !withholds_vips(sender)
        {
            return Self::Node(sender);
        }
        if let Some(master) = router.masters().next().or_else(|| with_other_vrid(router, local)) {
            return Self::Node(master);
        }

        for member in local.into_iter().chain(router.members()) {
            if let Some(address) = member.report.master
                && sender(router, cluster, address).is_none()
            {
                return Self::Address(address);
            }
        }

        // The partner of a single member may be a node that is not listed.
        let has_all_reports = cluster.is_complete() && router.members().count() > 1;
        let is_on_none = router.members().any(|member| member.report.no_master)
            || has_all_reports && cluster.are_simultaneous(router.members());
        if is_on_none { Self::None } else { Self::Unknown }
    }

    /// Returns the holder's instance, if its node gives a report.
    pub(super) fn member(self) -> Option<Member<'a>> {
        if let Self::Node(master) = self { Some(master) } else { None }
    }
}

fn sender<'a>(router: &VirtualRouter<'a>, cluster: &Cluster<'_>, address: IpAddr) -> Option<Member<'a>> {
    router.members().find(|member| cluster.source(*member) == address)
}

/// Whether a node advertises without the VIPs, as it does while its services start or stop.
fn withholds_vips(member: Member<'_>) -> bool {
    !member.is_master() && (member.report.no_master || member.report.waits_for.is_some())
}

/// Returns a master that has a VIP of `router` under another VRID.
fn with_other_vrid<'a>(router: &VirtualRouter<'a>, local: Option<Member<'_>>) -> Option<Member<'a>> {
    for overlap in router.overlaps() {
        // The holder of another node's VIP must not hide that this node's own VIPs have no master.
        if let Some(master) = overlap.members.iter().copied().find(Member::is_master)
            && master.has_vip(overlap.vip)
            && local.is_none_or(|local| local.has_vip(overlap.vip))
        {
            return Some(master);
        }
    }
    None
}

/// Describes the state of each of `members`, none of which is MASTER.
pub(super) fn why_not_master<'m>(
    topology: &Topology<'_>,
    router: &VirtualRouter<'_>,
    members: impl IntoIterator<Item = Member<'m>>,
) -> Vec<String> {
    let mut reasons = Vec::new();
    for member in members {
        let label = topology.cluster().label(member.node);
        let obstacle = Purpose::Standby.blocker(&obstacles(topology, &[router], None, member.node));
        reasons.push(match (&member.report.waits_for, obstacle) {
            (Some(what), _) => format!("{label} is waiting for {what}"),
            (None, None | Some(Obstacle::NoAdverts(_))) => format!("{label} is BACKUP"),
            (None, Some(obstacle)) => obstacle.describe(label),
        });
    }
    reasons
}

/// Explains why `master` keeps the VIPs although it is failing. `backups` are the healthy nodes that could take over.
pub(super) fn why_still_master(
    cluster: &Cluster<'_>,
    master: Member<'_>,
    backups: &[Member<'_>],
) -> Option<String> {
    let (label, priority) = (cluster.label(master.node), master.report.priority);
    if !cluster.is_listed() {
        return Some(format!(
            "no backup has preempted its priority {priority}, so the `weight` is too small, or the backups have \
             `nopreempt` or fail too"
        ));
    }

    let best = backups.iter().max_by_key(|backup| backup.report.priority)?;
    let (best_label, best_priority) = (cluster.label(best.node), best.report.priority);
    if best_priority <= priority {
        Some(format!(
            "the `weight` is too small for a failover, because {label} still has priority {priority} and {best_label} \
             has {best_priority}"
        ))
    } else if !best.preempts() {
        Some(format!("{best_label} does not take over, because it has `nopreempt`"))
    } else {
        None
    }
}
