//! Assembles the plan of a reload.

use std::collections::BTreeSet;

use vrrpd_model::cluster::incompatible_keyword;
use vrrpd_model::config::{Model, VrrpInstance, VrrpScript};

use super::edit::Edit;
use super::facts::Facts;
use super::pair::Pair;
use super::report::{ImpactKind, Plan};
use super::{
    changes, election, identity, interruptions, keywords, moves, procedure, risks, second_master, servers,
    tracks,
};

/// Returns the checks to try for [`Facts::probes`]: those with probes that are new, changed or tracked differently.
pub fn changed_probes(old: &Model, new: &Model) -> Vec<VrrpScript> {
    if new.scripts.iter().all(|script| script.probes().is_empty()) {
        return Vec::new();
    }
    let edit = Edit::new(old, new);
    let instances = edit.instances.iter().filter_map(|pair| Some((pair.before(), pair.after()?)));
    let names: BTreeSet<&str> =
        instances.flat_map(|(old, new)| tracks::changed_checks(&edit, old, new)).collect();
    let scripts = names.into_iter().filter_map(|name| edit.new.script(name));
    scripts.filter(|script| !script.probes().is_empty()).cloned().collect()
}

/// Plans the reload from `old` to `new`. Both may omit the virtual servers that are unchanged.
pub fn plan(old: &Model, new: &Model, facts: &Facts) -> Plan {
    let edit = Edit::new(old, new);
    let affected = identity::affected(&edit);
    let mut plan = Plan {
        changes: changes::list(&edit),
        disagreements: facts.cluster.disagreements.clone(),
        needs_restart: keywords::needing_restart(&old.global, &new.global),
        rejection: identity::rejection(&edit, &affected, facts),
        ..Plan::default()
    };
    for (name, result) in &facts.probes {
        if let Err(reason) = result
            && !new.role_checks.scripts.contains(name)
        {
            plan.add_impact(ImpactKind::ProbeFails, name, format!("check {name} fails: {reason}"));
        }
    }
    for lint in facts.lints.iter().chain(&facts.cluster.lints) {
        plan.add_impact(ImpactKind::Lint, &lint.name, lint.message.clone());
    }
    servers::add(edit.models(), &mut plan);
    interruptions::add(&edit, facts, &mut plan);
    election::add(&edit, facts, &mut plan);
    risks::add(&edit, facts, &mut plan);
    add_inherited_maintenance(&edit, facts, &mut plan);

    let mut isolated = add_split_brains(&edit, facts, &mut plan);
    isolated.extend(moves::add(&edit, facts, &mut plan));
    isolated.extend(second_master::add(&edit, facts, &mut plan));
    isolated.extend(affected.iter().map(|affected| affected.instance));
    if !isolated.is_empty() {
        plan.procedure = procedure::with_maintenance(&edit, &isolated, !affected.is_empty());
    } else if !plan.disagreements.is_empty() && !plan.changes.is_empty() {
        plan.procedure = procedure::rolling();
    }
    if edit.edited_instances().any(|pair| changes_advertised_vips(pair, facts)) {
        plan.procedure.insert(0, procedure::stop_old_keepalived());
    }
    plan.impacts.sort();
    plan.impacts.dedup();
    plan
}

/// Whether the adverts of an instance get other VIPs, and its peers are not known to accept that.
fn changes_advertised_vips(pair: Pair<&VrrpInstance>, facts: &Facts) -> bool {
    let Pair::Kept(old, new) = pair else { return false };
    let vips = |one: &VrrpInstance| BTreeSet::from_iter(one.advertised_vips());
    !facts.cluster.compatible.contains(&new.name) && vips(old) != vips(new)
}

/// Reports the new instances that start in maintenance because the whole node is in it.
fn add_inherited_maintenance(edit: &Edit<'_>, facts: &Facts, plan: &mut Plan) {
    if !edit.inherits_maintenance(facts) {
        return;
    }
    for pair in &edit.instances {
        if let Pair::Added(VrrpInstance { name, .. }) = *pair {
            let message = format!(
                "{name} starts in maintenance like all other instances, and does not take over until \
                 `vrrpd maintenance off --all`"
            );
            plan.add_impact(ImpactKind::VipMove, name, message);
        }
    }
}

/// Reports and returns the instances that stop exchanging adverts with nodes that lack the edit.
fn add_split_brains<'a>(edit: &Edit<'a>, facts: &Facts, plan: &mut Plan) -> Vec<Pair<&'a VrrpInstance>> {
    let mut isolated = Vec::new();
    for pair in edit.edited_instances() {
        if let Pair::Kept(old @ VrrpInstance { name, .. }, new) = pair
            // The reports of the peers contain no passwords.
            && (!facts.cluster.compatible.contains(&new.name) || old.authentication != new.authentication)
            && let Some(keyword) = incompatible_keyword(old, new)
        {
            let message = incompatibility_warning(old, new, keyword, facts);
            plan.add_impact(ImpactKind::SplitBrain, name, message);
            isolated.push(pair);
        } else if let Pair::Kept(
            VrrpInstance { name, interface: Some(old), .. },
            VrrpInstance { interface: Some(new), .. },
        ) = pair
            && old != new
        {
            let message = format!(
                "split brain if {new} is on another network than {old}: {name} then receives no adverts from a node \
                 without this edit, so one of them must be in maintenance"
            );
            plan.add_impact(ImpactKind::SplitBrain, name, message);
            isolated.push(pair);
        }
    }
    isolated
}

/// Words the warning for an edit of `keyword`. Secrets cannot be compared between nodes, so an edit of the
/// authentication may cause a mismatch or repair one.
fn incompatibility_warning(old: &VrrpInstance, new: &VrrpInstance, keyword: &str, facts: &Facts) -> String {
    let name = &old.name;
    let is_isolated = facts.cluster.peers.get(name).is_some_and(|peers| peers.is_isolated);
    if is_isolated && facts.cluster.compatible.contains(&new.name) {
        return format!(
            "vrrpd cannot verify that the new `{keyword}` setting of {name} matches the other nodes; check with \
             `vrrpd status` that they exchange adverts again"
        );
    }
    format!(
        "split brain if another node still has the old `{keyword}` setting: {name} cannot exchange adverts with that \
         node, so one of them must be in maintenance"
    )
}
