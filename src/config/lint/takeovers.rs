//! Lints for `vrrp_takeover` blocks whose services or VIPs can be active on two nodes at once.

use vrrpd_model::config::{Model, Preemption, StoreLoss, VrrpTakeover};

use super::routers::NodeInstance;
use super::{Finding, Member};

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    for takeover in model.takeovers.iter().filter(|takeover| takeover.lease.is_none()) {
        let Some(service) = takeover.services().next() else { continue };
        let mut members = model.instances.iter().filter(|instance| takeover.members.contains(&instance.name));
        if let Some(instance) = members.find(|instance| instance.preemption != Preemption::Never) {
            found.push(Finding {
                code: "services-with-preemption",
                block: "vrrp_takeover",
                name: takeover.name.clone(),
                keyword: "services",
                text: format!(
                    "`{}` preempts and there is no `lease`, so service `{}` can run on two nodes at once; add a `lease`, \
                     or `state BACKUP` and `nopreempt` on all nodes",
                    instance.name, service.name
                ),
            });
        }
    }
}

/// Returns the `vrrp_takeover` block of an instance, if that has a lease.
fn leased<'m>(nodes: &[Member<'m>], (node, instance): NodeInstance<'_>) -> Option<&'m VrrpTakeover> {
    let mut takeovers = nodes[node].model.takeovers.iter();
    takeovers.find(|takeover| takeover.lease.is_some() && takeover.members.contains(&instance.name))
}

/// Whether two instances need the same lease to become MASTER, even while etcd is down.
pub(super) fn share_strict_lease(nodes: &[Member<'_>], pair: [NodeInstance<'_>; 2]) -> bool {
    let is_strict =
        |one: &&VrrpTakeover| one.lease.as_ref().is_some_and(|lease| lease.on_loss != StoreLoss::Vrrp);
    let [first, second] = pair.map(|one| leased(nodes, one).filter(is_strict).map(|takeover| &takeover.name));
    first.is_some() && first == second
}

/// Finds the instances of one virtual router that do not use the same etcd lease as the others. Each instance
/// and each finding is paired with its node's index in `nodes`.
pub(super) fn compare_leases(nodes: &[Member<'_>], instances: &[NodeInstance<'_>]) -> Vec<(usize, Finding)> {
    // The name of the `vrrp_takeover` block is the lease's key in etcd.
    let lease_name = |one: &NodeInstance<'_>| leased(nodes, *one).map(|takeover| takeover.name.as_str());
    let Some((other, expected)) =
        instances.iter().find_map(|one| Some((nodes[one.0].name, lease_name(one)?)))
    else {
        return Vec::new();
    };
    let differing = instances.iter().filter_map(|one @ &(node, instance)| {
        let difference = match lease_name(one) {
            Some(name) if name == expected => return None,
            Some(name) => format!("{} has a separate lease in `{name}`", nodes[node].name),
            None => format!("{} has none", nodes[node].name),
        };
        let text = format!(
            "{other} has a `lease` in vrrp_takeover `{expected}` and {difference}, so both can hold the VIP at once; use \
             the same vrrp_takeover block on all nodes"
        );
        let (block, name) = ("vrrp_instance", instance.name.clone());
        Some((node, Finding { code: "lease-differs", block, name, keyword: "virtual_ipaddress", text }))
    });
    differing.collect()
}
