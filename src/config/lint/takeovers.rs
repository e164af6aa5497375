//! Lints for `vrrp_takeover` blocks whose services or VIPs can be active on two nodes at once.

use vrrpd_model::config::{Model, Preemption};

use super::Finding;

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
