//! Lists the objects that a reload adds, removes or changes, except virtual servers.

use std::hash::Hash;
use std::sync::Arc;

use vrrpd_model::config::{Model, Route, Rule, VirtualAddress, VrrpInstance, VrrpTakeover};

use super::edit::Edit;
use super::keywords::{self, whole};
use super::pair::{Pair, match_remaining};
use super::report::Change;

pub(super) fn list(edit: &Edit<'_>) -> Vec<Change> {
    let models = edit.models();
    let mut changes = Vec::from_iter(models.change("global", "settings", None, keywords::global));
    for pair in edit.edited_instances() {
        changes.extend(pair.change("instance", &pair.latest().name, None, keywords::instance));
        changes.extend(of_resources(pair));
    }

    changes.extend(of_statics(models));
    changes.extend(of_sync_groups(models));
    changes.extend(of_checks(models));
    changes.extend(of_tracked_files(models));
    changes.extend(of_tracked_processes(models));
    changes.extend(of_bfd_sessions(models));

    for pair in match_takeovers(models) {
        changes.extend(pair.change("takeover", &pair.latest().name, None, keywords::takeover));
        changes.extend(of_services(pair));
    }
    changes
}

fn of_sync_groups(models: Pair<&Model>) -> Vec<Change> {
    entries(models, "sync_group", None, |model| &model.sync_groups, |group| &group.name, keywords::sync_group)
}

fn of_checks(models: Pair<&Model>) -> Vec<Change> {
    entries(models, "check", None, |model| &model.scripts, |check| &check.name, keywords::check)
}

fn of_tracked_files(models: Pair<&Model>) -> Vec<Change> {
    entries(models, "tracked_file", None, |model| &model.track_files, |file| &file.name, whole)
}

fn of_tracked_processes(models: Pair<&Model>) -> Vec<Change> {
    entries(models, "tracked_process", None, |model| &model.track_processes, |process| &process.name, whole)
}

fn of_bfd_sessions(models: Pair<&Model>) -> Vec<Change> {
    entries(models, "bfd_session", None, |model| &model.bfd_instances, |session| &session.name, whole)
}

/// Matches `vrrp_takeover` blocks by name, and renamed ones by the name of their first service.
fn match_takeovers(models: Pair<&Model>) -> Vec<Pair<&VrrpTakeover>> {
    let by_name = models.children(|model| &model.takeovers, |takeover| &takeover.name);
    match_remaining(by_name, |takeover| Some(&takeover.services().next()?.name))
}

fn of_services(takeover: Pair<&VrrpTakeover>) -> Vec<Change> {
    let parent = Some(&*takeover.latest().name);
    entries(
        takeover,
        "service",
        parent,
        |takeover| takeover.services().map(Arc::as_ref),
        |service| &service.name,
        keywords::service,
    )
}

/// Lists the changes to the VIPs, routes and rules of an instance.
pub(super) fn of_resources(instance: Pair<&VrrpInstance>) -> Vec<Change> {
    let parent = Some(&*instance.latest().name);
    [
        entries(instance, "vip", parent, VrrpInstance::all_addresses, address, whole),
        entries(instance, "route", parent, |one| &one.routes, route, whole),
        entries(instance, "rule", parent, |one| &one.rules, rule, whole),
    ]
    .concat()
}

/// Lists the changes to static addresses, routes and rules.
pub(super) fn of_statics(models: Pair<&Model>) -> Vec<Change> {
    [
        entries(models, "static_address", None, |one| &one.statics.addresses, address, whole),
        entries(models, "static_route", None, |one| &one.statics.routes, route, whole),
        entries(models, "static_rule", None, |one| &one.statics.rules, rule, whole),
    ]
    .concat()
}

/// Lists the changes to the objects in one `list` of `owner`, which are matched by name.
fn entries<P: Copy, T: Copy, N: Hash + Eq + ToString, I: IntoIterator<Item = T>>(
    owner: Pair<P>,
    kind: &'static str,
    parent: Option<&str>,
    list: impl Fn(P) -> I,
    name: fn(T) -> N,
    settings: fn(T, T) -> Vec<String>,
) -> Vec<Change> {
    let pairs = owner.children(list, name).into_iter();
    pairs.filter_map(|pair| pair.change(kind, name(pair.latest()), parent, settings)).collect()
}

fn address(address: &VirtualAddress) -> String {
    address.prefix.to_string()
}

fn route(route: &Route) -> String {
    route.to_string().replacen("route ", "", 1)
}

fn rule(rule: &Rule) -> String {
    rule.to_string().replacen("rule ", "", 1)
}
