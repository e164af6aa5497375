//! Rejects an edit after which this node and a running peer would both be MASTER.

use std::net::IpAddr;

use vrrpd_model::config::{Authentication, HmacMode, Transport, VrrpInstance};
use vrrpd_model::units::Family;
use vrrpd_proto::vrrp::State;

use super::edit::Edit;
use super::facts::{Facts, Partner, Rival};
use super::pair::Pair;
use super::report::{ImpactKind, Plan, PlanRejection, RejectionCode};
use super::risks::has_strict_lease;

/// Reports and returns the instances that would be a second master.
pub(super) fn add<'a>(edit: &Edit<'a>, facts: &Facts, plan: &mut Plan) -> Vec<Pair<&'a VrrpInstance>> {
    let inherits_maintenance = edit.inherits_maintenance(facts);
    let mut affected = Vec::new();
    for pair in edit.edited_instances() {
        let can_be_master = match pair.before() {
            Some(old) => !facts.maintenance.contains(&old.name) && !facts.is(&old.name, State::Fault),
            None => !inherits_maintenance,
        };
        if can_be_master && let Some(rival) = rival_of(pair, edit, facts) {
            report(&pair.before().unwrap_or(pair.latest()).name, &rival, facts, plan);
            affected.push(pair);
        }
    }
    affected
}

fn report(name: &str, Rival { node, difference }: &Rival, facts: &Facts, plan: &mut Plan) {
    let warning =
        format!("split brain: this node and {node} would both hold the VIPs of {name}: {difference}");
    if !facts.is_forced {
        let message = format!(
            "{warning}. Correct the edit, or apply it in the safe order that `vrrpd reload --dry-run` prints. \
             `vrrpd reload --force` applies it anyway"
        );
        plan.rejection.get_or_insert(PlanRejection { code: RejectionCode::NeedsForce, message });
    }

    if !plan.impacts.iter().any(|impact| impact.kind == ImpactKind::SplitBrain && impact.name == name) {
        plan.add_impact(ImpactKind::SplitBrain, name, warning);
    }
}

fn rival_of(pair: Pair<&VrrpInstance>, edit: &Edit<'_>, facts: &Facts) -> Option<Rival> {
    let new = pair.after()?;
    if let Some(rival) = facts.cluster.rivals.get(&new.name) {
        return Some(rival.clone());
    }
    if edit.new.takeover_of(new).is_some_and(has_strict_lease) {
        return None;
    }

    // The nodes' settings show no secrets, and no source address without `unicast_src_ip`. A common election proves that
    // the running values are the right ones.
    let old = pair.before()?;
    for Partner { node, source } in facts.cluster.partners.get(&old.name)? {
        let difference = if replaces_secret(old, new) {
            format!("{node} still has the old password or key")
        } else if let Some(source) = source
            && has_unicast_peer(old, *source) == Some(true)
            && has_unicast_peer(new, *source) == Some(false)
        {
            format!("its address {source} is no longer a `unicast_peer`")
        } else {
            continue;
        };
        return Some(Rival { node: node.clone(), difference });
    }
    None
}

/// Whether the edit changes the secret in the adverts, as opposed to a step of a key rotation.
fn replaces_secret(old: &VrrpInstance, new: &VrrpInstance) -> bool {
    match (&old.authentication, &new.authentication) {
        // VRRPv2 adverts over IPv6 have no field for the password.
        (Authentication::Pass(before), Authentication::Pass(after))
        | (Authentication::Ah(before), Authentication::Ah(after)) => {
            before != after && new.family == Family::V4
        }
        (Authentication::Hmac(before), Authentication::Hmac(after)) => {
            let is_signing = before.mode != HmacMode::ReceiveOnly && after.mode != HmacMode::ReceiveOnly;
            let old_key = before.keys.iter().find(|key| key.id == before.active);
            let new_key = after.keys.iter().find(|key| key.id == after.active);
            is_signing && before.active == after.active && old_key != new_key
        }
        _ => false,
    }
}

/// Returns `None` for an instance that uses multicast, or that stays in FAULT for lack of peers.
fn has_unicast_peer(instance: &VrrpInstance, address: IpAddr) -> Option<bool> {
    match &instance.transport {
        Transport::Unicast(unicast) if !unicast.peers.is_empty() => {
            Some(unicast.peers.iter().any(|peer| peer.address == address))
        }
        Transport::Unicast(_) | Transport::Multicast { .. } => None,
    }
}
