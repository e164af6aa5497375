//! Reports the VIPs, routes and rules of a master that the kernel has rejected as health problems.

use std::time::Duration;

use rustc_hash::FxHashMap;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Engine;
use vrrpd_proto::health::{Code, ObjectKind, Problem, Severity};
use vrrpd_proto::vrrp::Instance;
use vrrpd_sys::kernel::{Addresses, RejectedRouting, RoutingTables};

/// How long a rejection must last to be reported. A route may only be waiting for another instance's VIP, or for
/// duplicate address detection.
const GRACE_PERIOD: Duration = Duration::from_secs(2);

/// Returns a problem for each master that lacks a VIP, and for each that lacks a route or rule.
pub(super) fn problems(
    now: Instant,
    engine: &Engine,
    addresses: &Addresses,
    routing: &RoutingTables,
) -> Vec<Problem> {
    let mut by_owner: FxHashMap<_, Vec<&RejectedRouting>> = FxHashMap::default();
    for rejected in routing.rejected() {
        by_owner.entry(rejected.owner).or_default().push(rejected);
    }
    if by_owner.is_empty() && !addresses.has_rejections() {
        return Vec::new();
    }
    let of_instance = |(id, instance)| {
        let rejected = by_owner.get(&Some(id)).map_or(&[][..], Vec::as_slice);
        [missing_vip(instance, addresses), missing_routing(instance, rejected)]
    };
    let all = engine.ids().zip(engine.instances()).flat_map(of_instance).flatten();
    all.filter(|problem| now.since(problem.since()) >= GRACE_PERIOD).collect()
}

fn missing_vip(instance: &Instance, addresses: &Addresses) -> Option<Problem> {
    let rejected =
        instance.vips().held().iter().filter_map(|vip| Some((&vip.address, addresses.rejection(vip)?)));
    let (vip, (since, error)) = rejected.min_by_key(|(vip, (since, _))| (vip.no_track, *since))?;
    Some(problem(instance, *since, !vip.no_track, &format!("VIP {}: {error}", vip.prefix)))
}

fn missing_routing(instance: &Instance, rejected: &[&RejectedRouting]) -> Option<Problem> {
    let mut rejected = rejected.to_vec();
    rejected.sort_by_key(|one| (!one.routing.is_tracked(), one.since));
    // An instance drops a route without removing it when the route's interface is deleted.
    let RejectedRouting { routing, since, error, .. } =
        rejected.into_iter().find(|one| instance.vips().held_routing().contains(&one.routing))?;
    Some(problem(instance, *since, routing.is_tracked(), &format!("{routing}: {error}")))
}

fn problem(instance: &Instance, since: Instant, is_tracked: bool, detail: &str) -> Problem {
    let name = &instance.settings().name;
    // `no_track` declares that the instance works without this address, route or rule.
    let severity = if is_tracked { Severity::Critical } else { Severity::Warning };
    let cause = format!("Instance {name} is MASTER without its {detail}");
    Problem::new(Code::VipMissing, ObjectKind::Instance, name, since, cause)
        .with_severity(severity)
        .affecting([name])
}
