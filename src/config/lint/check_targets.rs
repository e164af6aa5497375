//! Lints for health checks that test another host than their own node.

use std::net::IpAddr;

use rustc_hash::FxHashSet;
use vrrpd_model::config::{InstanceVip, Model, Transport, VipIndex, VrrpInstance};

use super::Finding;
use super::health_checks::{HealthChecks, Script, TrackedScript};

pub(super) fn lint(model: &Model, checks: &HealthChecks<'_>, found: &mut Vec<Finding>) {
    if checks.tracked().all(|script| script.destinations.is_empty()) {
        return;
    }

    let vips = VipIndex::new(model);
    let mut reported = FxHashSet::default();
    for instance in &model.instances {
        for tracked in checks.tracked_by(instance) {
            let finding = own_vip(tracked.script, instance, &vips)
                .or_else(|| other_node(tracked, |address| is_peer(instance, address)));
            if let Some(finding) = finding
                && reported.insert(tracked.script.name())
            {
                found.push(finding);
            }
        }
    }
}

/// Reports a check of a VIP whose location depends on that check.
fn own_vip<'m>(script: &Script<'_>, tracker: &'m VrrpInstance, vips: &VipIndex<'m>) -> Option<Finding> {
    let InstanceVip { vip, instance } = script
        .destinations
        .iter()
        .find_map(|destination| vips.own_vip(&tracker.name, destination.address))?;
    let text = format!(
        "`{}` probes {vip}, a VIP of `{instance}`, so a backup checks the master instead of itself; probe `localhost` or \
         the node's own address",
        script.name()
    );
    Some(Finding::of_script(script.name(), "probe-of-own-vip", script.keyword(), text))
}

/// Whether `address` is a `unicast_peer` that is certainly not this node. A shared list can include the node itself.
pub(super) fn is_peer(instance: &VrrpInstance, address: IpAddr) -> bool {
    let Transport::Unicast(unicast) = &instance.transport else { return false };
    let is_other = instance.source.map_or(unicast.peers.len() == 1, |own| own != address);
    is_other && unicast.peers.iter().any(|peer| peer.address == address)
}

/// Reports a check that fails when another node does. `is_other` recognizes the addresses of those nodes.
pub(super) fn other_node(
    tracked: TrackedScript<'_, '_>,
    is_other: impl Fn(IpAddr) -> bool,
) -> Option<Finding> {
    let script = tracked.script;
    if tracked.reverse || script.selects_role {
        return None;
    }

    // A ping with a weight or a second destination detects that this node is isolated.
    let ping_is_decisive = tracked.weight.is_fault() && script.destinations.len() == 1;
    let mut certain =
        script.destinations.iter().filter(|one| !one.is_guess && (ping_is_decisive || !one.is_ping()));
    let address = certain.find(|destination| is_other(destination.address))?.address;

    let text = format!(
        "`{}` probes {address}, which is another node, so this node's check fails just when it must take over; probe \
         `localhost` or this node's own address",
        script.name()
    );
    Some(Finding::of_script(script.name(), "check-of-other-host", script.keyword(), text))
}
