//! Lints for `vrrp_takeover` blocks whose services or VIPs can be active on two nodes at once.

use vrrpd_model::config::{Model, Preemption, VrrpInstance};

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

/// Finds the instances of one virtual router that do not use the same etcd lease as the others. Each instance
/// and each finding is paired with its node's index in `nodes`.
pub(super) fn compare_leases(
    nodes: &[Member<'_>],
    instances: &[(usize, &VrrpInstance)],
) -> Vec<(usize, Finding)> {
    // The name of the `vrrp_takeover` block is the lease's key in etcd.
    let lease_name = |&(node, instance): &(usize, &VrrpInstance)| {
        let mut takeovers = nodes[node].model.takeovers.iter();
        let leased =
            takeovers.find(|takeover| takeover.lease.is_some() && takeover.members.contains(&instance.name));
        leased.map(|takeover| takeover.name.as_str())
    };
    let Some((other, expected)) =
        instances.iter().find_map(|one| Some((nodes[one.0].name, lease_name(one)?)))
    else {
        return Vec::new();
    };
    let differing = instances.iter().filter_map(|one @ &(node, instance)| {
        let difference = match lease_name(one) {
            Some(name) if name == expected => return None,
            Some(name) => format!("this node a separate one in `{name}`"),
            None => "this node has none".to_owned(),
        };
        let text = format!(
            "{other} has a `lease` in vrrp_takeover `{expected}`, {difference}: both can hold the VIP at once"
        );
        let (block, name) = ("vrrp_instance", instance.name.clone());
        Some((node, Finding { code: "lease-differs", block, name, keyword: "virtual_ipaddress", text }))
    });
    differing.collect()
}
