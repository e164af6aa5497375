//! Builds the reply of `/v1/nodes`, from which `vrrpd nodes`, the status page and the metrics are rendered.

use std::collections::HashSet;

use super::assessment::Assessment;
use super::finding::Finding;
use super::router::VirtualRouter;
use super::view::{Contact, NodeView};
use crate::api::{
    ClusterFinding, ClusterInstance, ClusterNode, ClusterStatus, NodeInstance, SCHEMA, UnknownNode, VipStatus,
};

/// Limit on the virtual routers that only other nodes have. Their replies could otherwise add hundreds of thousands.
pub(super) const MAX_FOREIGN_ROUTERS: usize = 1000;
/// Limit on the findings of one kind, in addition to one for each instance of this node.
const MAX_EXTRA_FINDINGS: usize = 1000;

/// Assesses the nodes and describes the result.
pub(super) fn overview(views: &[NodeView]) -> ClusterStatus {
    let Assessment { mut routers, vips, findings: all_findings, .. } = Assessment::of(views);
    let total = routers.len() + all_findings.len();
    let own =
        routers.iter().filter(|router| router.members().any(|(node, _)| views[node].is_local())).count();
    routers.truncate(own + MAX_FOREIGN_ROUTERS);
    let kinds = all_findings.chunk_by(|one, next| one.kind == next.kind);
    let findings: Vec<ClusterFinding> =
        kinds.flat_map(|kind| kind.iter().take(own + MAX_EXTRA_FINDINGS)).map(finding).collect();
    let omitted = total - routers.len() - findings.len();
    let instances = instances(&routers, views);
    let nodes = views.iter().enumerate().map(|(index, view)| {
        let states = routers.iter().zip(&instances).filter_map(|(router, instance)| {
            let report = router.instances[index]?;
            Some(NodeInstance {
                name: instance.name.clone(),
                state: report.state.clone(),
                priority: report.priority,
                maintenance: report.maintenance,
                waits_for: report.waits_for.clone(),
            })
        });
        node(view, states.collect())
    });
    let nodes = nodes.collect();
    let verdict = findings.iter().map(|finding| finding.severity).max().unwrap_or_default();
    let vips = vips
        .into_iter()
        .zip(&instances)
        .map(|(vip, one)| VipStatus { name: one.name.clone(), ..vip })
        .collect();
    ClusterStatus { schema: SCHEMA, verdict, vips, nodes, instances, findings, omitted }
}

/// Names the virtual routers. If a name is taken, as after a change of the VRID on one node, that of the node is appended.
fn instances(routers: &[VirtualRouter<'_>], views: &[NodeView]) -> Vec<ClusterInstance> {
    let mut taken = HashSet::new();
    let instance = |router: &VirtualRouter<'_>| {
        let is_new = taken.insert(router.name.to_owned());
        let name = match router.members().next() {
            Some((node, _)) if !is_new => format!("{} ({})", router.name, views[node].label(views)),
            _ => router.name.to_owned(),
        };
        ClusterInstance { name, standbys: router.standbys() }
    };
    routers.iter().map(instance).collect()
}

fn node(view: &NodeView, instances: Vec<NodeInstance>) -> ClusterNode {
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
        instances,
    }
}

fn finding(Finding { kind, subject, text, .. }: &Finding) -> ClusterFinding {
    ClusterFinding {
        kind: kind.as_str().to_owned(),
        severity: kind.severity().into(),
        subject: subject.clone(),
        message: text.clone(),
    }
}
