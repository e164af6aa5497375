//! Lists the objects that a reload adds, removes or changes, except virtual servers.

use std::hash::Hash;

use vrrpd_model::config::{Model, Route, Rule, VirtualAddress, VrrpInstance};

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
    let top_level = [
        of_statics(models),
        entries(models, "sync_group", None, |all| &all.sync_groups, |one| &one.name, keywords::sync_group),
        entries(models, "check", None, |all| &all.scripts, |one| &one.name, keywords::check),
        entries(models, "tracked_file", None, |all| &all.track_files, |one| &one.name, whole),
        entries(models, "tracked_process", None, |all| &all.track_processes, |one| &one.name, whole),
        entries(models, "bfd_session", None, |all| &all.bfd_instances, |one| &one.name, whole),
    ];
    changes.extend(top_level.into_iter().flatten());
    let takeovers = models.children(|all| &all.takeovers, |one| &one.name);
    for pair in match_remaining(takeovers, |one| Some(&one.services().next()?.name)) {
        let name = &pair.latest().name;
        changes.extend(pair.change("takeover", name, None, keywords::takeover));
        for service in pair.children(|one| one.services().map(|one| &**one), |one| &one.name) {
            changes.extend(service.change("service", &service.latest().name, Some(name), keywords::service));
        }
    }
    changes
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
