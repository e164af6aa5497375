//! Builds the reply of `/v1/nodes`, from which `vrrpd nodes`, the status page and the metrics are rendered.

use std::collections::HashSet;

use super::assessment::Assessment;
use super::cluster::Cluster;
use super::router::VirtualRouter;
use super::topology::Topology;
use super::view::{Contact, NodeView};
use crate::api::{ClusterInstance, ClusterNode, ClusterStatus, NodeInstance, SCHEMA, UnknownNode};

/// Limit on the virtual routers that only other nodes have. Their replies could otherwise add hundreds of thousands.
pub(super) const MAX_FOREIGN_ROUTERS: usize = 1000;
/// Limit on the findings of one kind and severity, in addition to one for each instance of this node.
const MAX_EXTRA_FINDINGS: usize = 1000;

/// Assesses the nodes and describes the result.
pub(super) fn overview(views: &[NodeView]) -> ClusterStatus {
    let cluster = Cluster::new(views);
    let topology = Topology::new(&cluster);
    let Assessment { mut vips, findings: all_findings, standbys } = Assessment::of_topology(&topology);

    let all_routers = topology.routers();
    let own = all_routers.iter().filter(|router| cluster.local_member(router).is_some()).count();
    let routers = all_routers.get(..own + MAX_FOREIGN_ROUTERS).unwrap_or(all_routers);
    let mut findings = Vec::new();
    for same_kind in all_findings.chunk_by(|first, next| first.rank() == next.rank()) {
        findings.extend(same_kind.iter().take(own + MAX_EXTRA_FINDINGS).cloned());
    }
    let omitted = (all_routers.len() - routers.len()) + (all_findings.len() - findings.len());

    let instances = instances(&cluster, routers, &standbys);
    vips.truncate(instances.len());
    for (vip, instance) in vips.iter_mut().zip(&instances) {
        vip.name.clone_from(&instance.name);
    }

    let mut nodes: Vec<ClusterNode> = views.iter().map(node).collect();
    for (router, instance) in routers.iter().zip(&instances) {
        for member in router.members() {
            nodes[member.node].instances.push(NodeInstance {
                name: instance.name.clone(),
                state: member.report.state.clone(),
                priority: member.report.priority,
                maintenance: member.report.maintenance,
                waits_for: member.report.waits_for.clone(),
            });
        }
    }

    let verdict = findings.iter().map(|finding| finding.severity.into()).max().unwrap_or_default();
    ClusterStatus { schema: SCHEMA, verdict, vips, nodes, instances, findings, omitted }
}

/// Names the virtual routers. If a name is taken, as after a change of the VRID on one node, that of the node is appended.
fn instances(
    cluster: &Cluster<'_>,
    routers: &[VirtualRouter<'_>],
    standbys: &[usize],
) -> Vec<ClusterInstance> {
    let mut taken = HashSet::new();
    let mut instances = Vec::new();
    for (router, &standbys) in routers.iter().zip(standbys) {
        let mut name = router.name().to_owned();
        if !taken.insert(router.name())
            && let Some(first) = router.members().next()
        {
            name += &format!(" ({})", cluster.label(first.node));
        }
        instances.push(ClusterInstance { name, standbys });
    }
    instances
}

/// Describes a node without its instances.
fn node(view: &NodeView) -> ClusterNode {
    let (last_seen, unknown) = match &view.contact {
        Contact::Local(_) => (None, None),
        Contact::Seen { at, .. } => (Some(*at), None),
        Contact::Unknown { reason, since, last_seen, .. } => {
            (*last_seen, Some(UnknownNode { reason: reason.clone(), since: *since }))
        }
    };
    ClusterNode {
        name: view.name().map(str::to_owned),
        address: view.address,
        is_self: view.is_local(),
        version: view.report().map(|report| report.version.clone()),
        last_seen,
        unknown,
        instances: Vec::new(),
    }
}
