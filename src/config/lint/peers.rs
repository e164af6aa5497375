//! The whole settings of a virtual router's instances, for the lints that running nodes do not apply to each other.

use std::cmp::Reverse;

use rustc_hash::FxHashMap;
use vrrpd_model::cluster::Comparison;
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::Priority;

use super::Member;
use super::health_checks::HealthChecks;

/// One node's instance of a virtual router.
pub(super) struct Peer<'m> {
    /// Index of the node.
    pub(super) node: usize,
    /// Name of the node.
    pub(super) name: &'m str,
    pub(super) instance: &'m VrrpInstance,
    /// The effective priority while every check passes.
    pub(super) priority: Priority,
    /// The health checks of the node.
    pub(super) checks: &'m HealthChecks<'m>,
}

/// Returns the instances of each virtual router, sorted by falling priority. `checks` has one entry for each node.
pub(super) fn by_router<'m>(
    nodes: &[Member<'m>],
    checks: &'m [HealthChecks<'m>],
    comparison: &Comparison<'_>,
) -> Vec<Vec<Peer<'m>>> {
    let instances: Vec<_> = nodes.iter().map(instances_by_name).collect();
    let mut routers = Vec::new();
    for router in comparison.routers() {
        let mut peers = Vec::new();
        for member in router.members() {
            let node = member.node;
            let Some(&instance) = instances[node].get(member.instance.name.as_str()) else { continue };
            let priority = member.instance.healthy_priority();
            peers.push(Peer { node, name: nodes[node].name, instance, priority, checks: &checks[node] });
        }
        peers.sort_by_key(|peer| Reverse(peer.priority));
        routers.push(peers);
    }
    routers
}

pub(super) fn instances_by_name<'m>(node: &Member<'m>) -> FxHashMap<&'m str, &'m VrrpInstance> {
    node.model.instances.iter().map(|instance| (instance.name.as_str(), &**instance)).collect()
}
