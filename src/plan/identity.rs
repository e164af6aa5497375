//! The rule that keeps a reload from running a service twice or getting a node fenced: the identity of a `vrrp_takeover`
//! block may change only while its instances are in maintenance.
//!
//! The identity is everything by which the nodes agree on who runs the services: the block's name, its instances, its
//! etcd cluster and its fencing. Backups follow the rule too, because one that no longer recognizes its master takes over.

use std::collections::{BTreeSet, HashMap};

use vrrpd_model::cluster::incompatible_keyword;
use vrrpd_model::config::{LeaseStore, Model, VrrpInstance, VrrpService, VrrpTakeover};

use super::edit::Edit;
use super::facts::Facts;
use super::keywords;
use super::pair::Pair;
use super::report::{PlanRejection, RejectionCode};
use super::risks::has_strict_lease;

/// A running instance that must be in maintenance.
pub(super) struct Affected<'a> {
    pub(super) instance: Pair<&'a VrrpInstance>,
    /// The instance in the running configuration.
    running: &'a VrrpInstance,
    /// The edit that requires the maintenance.
    reason: String,
}

/// Why each instance must be in maintenance, by its name in the running configuration.
type Reasons<'a> = HashMap<&'a str, String>;

pub(super) fn affected<'a>(edit: &Edit<'a>) -> Vec<Affected<'a>> {
    let mut reasons = Reasons::new();
    add_changed_instances(edit, &mut reasons);
    add_moved_services(edit, &mut reasons);

    let mut affected = Vec::new();
    for &instance in &edit.instances {
        if let Some(running) = instance.before()
            && let Some(reason) = reasons.remove(running.name.as_str())
        {
            affected.push(Affected { instance, running, reason });
        }
    }
    affected
}

/// Requires maintenance for each instance whose identity changes, and for the members of its old and new block.
fn add_changed_instances<'a>(edit: &Edit<'a>, reasons: &mut Reasons<'a>) {
    for &pair in &edit.instances {
        let before = pair.before().and_then(|old| edit.old.takeover_of(old));
        let after = pair.after().and_then(|new| edit.new.takeover_of(new));
        let joined = after.and_then(|takeover| running_takeover(edit, &takeover.name));
        let Some(reason) = change_of_instance(pair, before, after, joined.is_some()) else { continue };

        if let Some(old) = pair.before() {
            require_maintenance(reasons, [&old.name], &reason);
        }
        if let Some(before) = before {
            require_maintenance(reasons, &before.members, &reason);
        }
        if let Some(joined) = joined {
            require_maintenance(reasons, &joined.members, &reason);
        }
    }
}

/// Requires maintenance for the members of both blocks between which a service moves.
fn add_moved_services<'a>(edit: &Edit<'a>, reasons: &mut Reasons<'a>) {
    for from in &edit.old.model.takeovers {
        let Some(MovedService { service, to }) = moved_service(edit, from) else { continue };
        let reason = format!("moves service {} to vrrp_takeover {}", service.name, to.name);
        let target = running_takeover(edit, &to.name).unwrap_or(to);

        require_maintenance(reasons, &from.members, &reason);
        require_maintenance(reasons, &target.members, &reason);
    }
}

/// Records `reason` for those `instances` that have none yet.
fn require_maintenance<'a>(
    reasons: &mut Reasons<'a>,
    instances: impl IntoIterator<Item = &'a String>,
    reason: &str,
) {
    for name in instances {
        reasons.entry(name).or_insert_with(|| reason.to_owned());
    }
}

fn running_takeover<'a>(edit: &Edit<'a>, name: &str) -> Option<&'a VrrpTakeover> {
    edit.old.model.takeovers.iter().find(|takeover| takeover.name == name)
}

/// Returns the rejection, unless all `affected` instances are in maintenance and their services have stopped.
pub(super) fn rejection<'a>(
    edit: &Edit<'a>,
    affected: &[Affected<'a>],
    facts: &Facts,
) -> Option<PlanRejection> {
    let message =
        missing_maintenance(edit, affected, facts).or_else(|| running_service(edit, affected, facts))?;
    Some(PlanRejection { code: RejectionCode::NeedsMaintenance, message })
}

/// Returns an error message if some `affected` instances are not in maintenance.
fn missing_maintenance<'a>(edit: &Edit<'a>, affected: &[Affected<'a>], facts: &Facts) -> Option<String> {
    let in_service: Vec<_> =
        affected.iter().filter(|affected| !facts.maintenance.contains(&affected.running.name)).collect();
    let reason = &in_service.first()?.reason;
    let groups: BTreeSet<&str> =
        in_service.iter().map(|affected| edit.old.election_group_of(affected.running)).collect();

    Some(format!(
        "the edit {reason}, which could run a service on two nodes or get a node fenced unless {} is in maintenance; \
         `vrrpd reload --dry-run` prints the safe order",
        Vec::from_iter(groups).join(" and ")
    ))
}

/// Returns an error message if a service of the `affected` instances may not have stopped yet.
fn running_service(edit: &Edit<'_>, affected: &[Affected<'_>], facts: &Facts) -> Option<String> {
    for Affected { running, reason, .. } in affected {
        if let Some(VrrpTakeover { name, .. }) = edit.old.takeover_of(running)
            && facts.active_takeovers.contains(name)
        {
            return Some(format!(
                "the edit {reason}, but a service of {name} may still be running here; reload again when \
                 `vrrpd status` shows that it has stopped"
            ));
        }
    }
    None
}

/// `before` and `after` are the instance's blocks, and `is_running` is set if the running configuration has the latter.
fn change_of_instance(
    instance: Pair<&VrrpInstance>,
    before: Option<&VrrpTakeover>,
    after: Option<&VrrpTakeover>,
    is_running: bool,
) -> Option<String> {
    let name = &instance.latest().name;
    let (old, new, after) = match (instance, before, after) {
        (Pair::Removed(_), Some(_), _) => return Some(format!("removes instance {name}")),
        (_, Some(_), None) => return Some(format!("leaves instance {name} without its vrrp_takeover")),
        (_, None, Some(after)) if is_running => {
            return Some(format!("adds instance {name} to {}", after.name));
        }
        (Pair::Kept(old, new), _, Some(after)) => (old, new, after),
        _ => return None,
    };
    let adverts = || incompatible_keyword(old, new).filter(|_| !has_strict_lease(after)).map(str::to_owned);
    match keywords::instance_identity(old, new).into_iter().next().or_else(adverts) {
        Some(setting) => Some(format!("changes instance {name} ({setting})")),
        None => change_of_takeover(before, after),
    }
}

fn change_of_takeover(before: Option<&VrrpTakeover>, after: &VrrpTakeover) -> Option<String> {
    if let Some(before) = before.filter(|before| before.name != after.name) {
        return Some(format!("replaces vrrp_takeover {} with {}", before.name, after.name));
    }
    let fenced_as = |one: &VrrpTakeover| one.fence.as_ref().map(|fences| fences.own.clone());
    let what = match (before.and_then(|one| one.lease.as_ref()), &after.lease) {
        (None, Some(_)) => "adds a lease to",
        (Some(_), None) => "removes the lease of",
        (Some(old), Some(new)) if !share_endpoint(old, new) => "replaces all etcd endpoints of",
        _ if before.and_then(fenced_as) != fenced_as(after) => "changes the fencing of",
        _ => return None,
    };
    Some(format!("{what} {}", after.name))
}

/// Whether two `lease` blocks evidently name the same etcd cluster.
fn share_endpoint(old: &LeaseStore, new: &LeaseStore) -> bool {
    old.servers.iter().any(|one| new.servers.contains(one))
        || old.hosts.iter().any(|one| new.hosts.contains(one))
}

struct MovedService<'a> {
    service: &'a VrrpService,
    /// The block that has the service in the new configuration.
    to: &'a VrrpTakeover,
}

/// Returns a service of the running block `from` that another block gets, whose master may be another node.
fn moved_service<'a>(edit: &Edit<'a>, from: &'a VrrpTakeover) -> Option<MovedService<'a>> {
    for to in &edit.new.model.takeovers {
        if to.name == from.name {
            continue;
        }
        for service in from.services() {
            if to.services().any(|new| new.name == service.name || is_renamed(edit, service, new)) {
                return Some(MovedService { service, to });
            }
        }
    }
    None
}

/// Whether the service `new` is the service `old` under another name.
fn is_renamed(edit: &Edit<'_>, old: &VrrpService, new: &VrrpService) -> bool {
    old.agent == new.agent
        && old.params == new.params
        && !has_service(edit.new.model, &old.name)
        && !has_service(edit.old.model, &new.name)
}

fn has_service(model: &Model, name: &str) -> bool {
    model.takeovers.iter().flat_map(VrrpTakeover::services).any(|service| service.name == name)
}
