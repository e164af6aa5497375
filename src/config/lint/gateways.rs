//! The lint for a router whose VIPs on different links do not move together.

use rustc_hash::FxHashSet;
use vrrpd_model::config::{Model, Route, RouteTable, VrrpInstance};

use super::Finding;
use super::health_checks::HealthChecks;

pub(super) fn lint(model: &Model, checks: &HealthChecks<'_>) -> Option<Finding> {
    let outside = only_default_route(model)?;
    let mut groups = model.sync_groups.iter().filter(|group| group.members.len() > 1);
    if groups.any(|group| group.members.contains(&outside.name)) {
        return None;
    }
    // A node that checks a server is a proxy, which need not forward anything.
    if model.instances.iter().any(|instance| checks.tracks_server(instance)) {
        return None;
    }
    separate_inside(model, outside)
}

/// Returns the instance that has a default route, if there is exactly one.
fn only_default_route(model: &Model) -> Option<&VrrpInstance> {
    let mut instances = model.instances.iter().filter(|instance| instance.routes.iter().any(is_default));
    let first = instances.next()?;
    instances.next().is_none().then_some(first)
}

/// Reports an instance on another link that can stay behind when `outside` moves to another node.
fn separate_inside(model: &Model, outside: &VrrpInstance) -> Option<Finding> {
    let uplink = outside.interface.as_ref()?;
    let links_of_outside: FxHashSet<_> = outside.track_interfaces.iter().map(|entry| &entry.name).collect();
    for inside in model.instances.iter().filter(|instance| instance.family == outside.family) {
        let Some(link) = inside.interface.as_ref().filter(|link| *link != uplink) else { continue };
        let track_each_other = links_of_outside.contains(link)
            && inside.track_interfaces.iter().any(|entry| entry.name == *uplink);
        if track_each_other {
            continue;
        }

        let text = format!(
            "`{}` on {link} and `{}`, which has the default route, end up on different nodes if one link fails; put both \
             into one `vrrp_sync_group`",
            inside.name, outside.name
        );
        return Some(Finding::of_instance(&inside.name, "gateway-splits", "interface", text));
    }
    None
}

fn is_default(route: &Route) -> bool {
    route.destination.length() == 0 && route.table == RouteTable::Number(Route::MAIN)
}
