//! Combines the `client_probe` lines of each instance, and checks that their option `failover` can work.

use rustc_hash::FxHashMap;
use vrrpd_model::config::{ClientProbe, ClientProbeTiming, Model};

use crate::context::Context;
use crate::draft::{ClientProbeLine, InstanceDraft};
use crate::problem_kind::ProblemKind;

/// The `client_probe` lines of one instance.
pub(super) struct InstanceLines {
    instance: String,
    lines: Vec<ClientProbeLine>,
}

/// Removes the `client_probe` lines from the drafts of the instances.
pub(super) fn take_from_instances(instances: &mut [InstanceDraft]) -> Vec<InstanceLines> {
    let mut taken = Vec::new();
    for draft in instances.iter_mut().filter(|draft| !draft.client_probes.is_empty()) {
        let lines = std::mem::take(&mut draft.client_probes);
        taken.push(InstanceLines { instance: draft.name.value.clone(), lines });
    }
    taken
}

/// Returns the client probes of `model`. A `failover` that cannot work is reported and ignored, but its probe runs.
pub(super) fn complete(
    taken: Vec<InstanceLines>,
    model: &Model,
    context: &mut Context<'_>,
) -> Vec<ClientProbe> {
    if taken.is_empty() {
        return Vec::new();
    }
    let unmovable = unmovable_instances(model);

    let mut client_probes = Vec::new();
    for InstanceLines { instance, lines } in taken {
        let mut failover = false;
        if let Some(position) = lines.iter().find_map(|line| line.failover) {
            match unmovable.get(instance.as_str()).map(String::as_str).or_else(|| polling_problem(model)) {
                Some(reason) => {
                    context.problems.add(position, ProblemKind::IgnoredFailover { reason: reason.to_owned() })
                }
                None => failover = true,
            }
        }

        let timing = lines.iter().map(|line| line.timing).reduce(ClientProbeTiming::max).unwrap_or_default();
        let probes = lines.into_iter().map(|line| line.probe).collect();
        client_probes.push(ClientProbe { instance, probes, timing, failover });
    }
    client_probes
}

/// Describes why the nodes cannot exchange the results of their probes, with the remedy.
fn polling_problem(model: &Model) -> Option<&'static str> {
    if model.global.nodes.is_empty() {
        return Some(
            "without `nodes` a master cannot read the probe results of the other nodes; add `nodes` to \
             `global_defs`",
        );
    }
    if !model.global.control {
        return Some(
            "with `control off` the other nodes cannot poll this node, and `vrrpd switchover --back` is unavailable; \
             remove `control off` or `failover`",
        );
    }
    None
}

/// Returns the instances that a client probe must not move, each with the reason and the remedy.
fn unmovable_instances(model: &Model) -> FxHashMap<&str, String> {
    let mut reasons = FxHashMap::default();
    for instance in &model.instances {
        if let Some(check) = model.role_checks.tracked_by(instance) {
            let reason = format!(
                "`{}` tracks `{check}`, which has `selects_role`, and a switchover does not move that role; remove \
                 `failover`",
                instance.name
            );
            reasons.insert(instance.name.as_str(), reason);
        }
    }

    for takeover in &model.takeovers {
        for member in &takeover.members {
            let reason = format!(
                "`vrrp_takeover {}` applies to `{member}`, and a client probe must not stop its services or move its \
                 lease; remove `failover`",
                takeover.name
            );
            reasons.insert(member.as_str(), reason);
        }
    }

    for group in &model.sync_groups {
        let Some(cause) = group.members.iter().find_map(|member| reasons.get(member.as_str())) else {
            continue;
        };
        let reason = format!("the sync group `{}` moves as a whole: {cause}", group.name);
        for member in &group.members {
            reasons.entry(member.as_str()).or_insert_with(|| reason.clone());
        }
    }
    reasons
}
