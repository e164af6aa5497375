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
use super::report::{Rejection, RejectionCode};
use super::risks::has_strict_lease;

/// The running instances that must be in maintenance, each with the edit that requires it.
pub(super) type Affected<'a> = Vec<(Pair<&'a VrrpInstance>, String)>;

pub(super) fn affected<'a>(edit: &Edit<'a>) -> Affected<'a> {
    let mut reasons: HashMap<&str, String> = HashMap::new();
    let mut require = |instances: &'a [String], reason: &String| {
        for name in instances {
            reasons.entry(name).or_insert_with(|| reason.clone());
        }
    };
    let running = |new: &VrrpTakeover| edit.old.model.takeovers.iter().find(|old| old.name == new.name);
    for pair in &edit.instances {
        let before = pair.before().and_then(|old| edit.old.takeover_of(old));
        let after = pair.after().and_then(|new| edit.new.takeover_of(new));
        let joined = after.and_then(running);
        let Some(reason) = change_of_instance(*pair, before, after, joined.is_some()) else { continue };
        require(pair.before().map_or(&[], |old| std::slice::from_ref(&old.name)), &reason);
        for takeover in before.into_iter().chain(joined) {
            require(&takeover.members, &reason);
        }
    }
    for from in &edit.old.model.takeovers {
        if let Some((service, to)) = moved_service(edit, from) {
            let reason = format!("moves service {} to vrrp_takeover {}", service.name, to.name);
            require(&from.members, &reason);
            require(&running(to).unwrap_or(to).members, &reason);
        }
    }
    edit.instances.iter().filter_map(|pair| Some((*pair, reasons.remove(&*pair.before()?.name)?))).collect()
}

/// Returns the rejection, unless all `affected` instances are in maintenance and their services have stopped.
pub(super) fn rejection<'a>(edit: &Edit<'a>, affected: &Affected<'a>, facts: &Facts) -> Option<Rejection> {
    let instances = || affected.iter().filter_map(|(pair, reason)| Some((pair.before()?, reason)));
    let in_service: Vec<_> = instances().filter(|(one, _)| !facts.maintenance.contains(&one.name)).collect();
    let message = if let Some((_, reason)) = in_service.first() {
        let units: BTreeSet<&str> = in_service.iter().map(|(one, _)| edit.old.unit_of(one)).collect();
        format!(
            "the edit {reason}, which could run a service on two nodes or get a node fenced unless {} is in maintenance; \
             `vrrpd reload --dry-run` prints the safe order",
            Vec::from_iter(units).join(" and ")
        )
    } else {
        let mut takeovers =
            instances().filter_map(|(one, reason)| Some((&edit.old.takeover_of(one)?.name, reason)));
        let (name, reason) = takeovers.find(|(name, _)| facts.active_takeovers.contains(*name))?;
        format!(
            "the edit {reason}, but a service of {name} may still be running here; reload again when `vrrpd status` shows \
             that it has stopped"
        )
    };
    Some(Rejection { code: RejectionCode::NeedsMaintenance, message })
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

/// Returns a service of the running block `from` that another block gets, whose master may be another node.
fn moved_service<'a>(edit: &Edit<'a>, from: &'a VrrpTakeover) -> Option<(&'a VrrpService, &'a VrrpTakeover)> {
    let takeovers = &edit.new.model.takeovers;
    let has_name = |model: &Model, service: &VrrpService| {
        model.takeovers.iter().flat_map(VrrpTakeover::services).any(|one| one.name == service.name)
    };
    let is_renamed = |old: &VrrpService, new: &VrrpService| {
        (&old.agent, &old.params) == (&new.agent, &new.params)
            && !has_name(edit.new.model, old)
            && !has_name(edit.old.model, new)
    };
    takeovers.iter().filter(|to| to.name != from.name).find_map(|to| {
        let service = from
            .services()
            .find(|old| to.services().any(|new| new.name == old.name || is_renamed(old, new)))?;
        Some((&**service, to))
    })
}
