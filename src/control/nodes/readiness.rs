//! The one rule for whether a node can take over. `docs/dev/handover-internals.md` has a table of what it covers; a
//! case that is not in that table gets no heuristic.

use std::collections::BTreeSet;
use std::net::IpAddr;

use vrrpd_proto::health::Failure;
use vrrpd_proto::vrrp::State;

use super::obstacle::Obstacle;
use super::report::InstanceReport;
use super::router::{Member, VirtualRouter};
use super::topology::Topology;

/// Returns the obstacles to moving the VIPs of `routers` to the node `to`, the most fundamental of each router first.
/// `from` is the node that has them, if that is known. [`Purpose`](super::purpose::Purpose) decides which ones count.
pub(super) fn obstacles<'a>(
    topology: &'a Topology<'a>,
    routers: &[&'a VirtualRouter<'a>],
    from: Option<usize>,
    to: usize,
) -> Vec<Obstacle<'a>> {
    if topology.cluster().report(to).is_none() {
        return vec![Obstacle::NoReport];
    }

    let mut found = Vec::new();
    for router in routers {
        let source = from.and_then(|from| router.candidate(from));
        let target = router.candidate(to);
        if let Some(target) = target {
            add_state(target.report, &mut found);
            add_failures(target.report, source, &mut found);
            if target.report.is_unserving() {
                found.push(Obstacle::Unserving);
            }
        } else if router.with_other_vrid().any(|other| other.node == to && other.is_master()) {
            found.push(Obstacle::AlreadyMaster);
        }

        if let Some(from) = from
            && let Some(incompatibility) = router.incompatibility(from, to)
        {
            found.push(Obstacle::Incompatible(&incompatibility.description));
        }
        match target {
            Some(target) => found.extend(advert_reception(target.report)),
            None => found.push(Obstacle::NoInstance(router.name())),
        }

        if let Some(source) = source {
            found.extend(match target {
                Some(target) => missing_vips(topology, source, target),
                None => missing_member(topology, router, source, to),
            });
            found.extend(missing_servers(topology, source, to));
        }
        if let (Some(source), Some(target)) = (source, target) {
            found.extend(missing_services(topology, source, target));
            if source.has_lease() != target.has_lease()
                && !is_allowed(topology, "lease-differs", [source, target])
            {
                found.push(Obstacle::DifferentLease { has_lease: target.has_lease() });
            }
        }
    }
    found
}

fn add_state<'a>(target: &'a InstanceReport, found: &mut Vec<Obstacle<'a>>) {
    if target.maintenance {
        found.push(Obstacle::Maintenance);
    }
    match target.known_state() {
        Some(State::Master) => found.push(Obstacle::AlreadyMaster),
        Some(State::Init) => found.push(Obstacle::Starting),
        Some(State::Fault) if target.fails_only_role_checks() => found.push(Obstacle::RoleFault(target)),
        Some(State::Fault) => found.push(Obstacle::Fault(target)),
        Some(State::Backup) if target.abstains => found.push(Obstacle::Abstains(target)),
        // `NodeReport::parse` has recorded an unknown state among the failures.
        Some(State::Backup) | None => {}
    }
}

fn add_failures<'a>(target: &'a InstanceReport, source: Option<Member<'_>>, found: &mut Vec<Obstacle<'a>>) {
    // The obstacles for these states already name the failures.
    if target.is(State::Fault) || target.is(State::Backup) && target.abstains {
        return;
    }

    let mut unknown = Vec::new();
    let mut own = Vec::new();
    let mut shared = Vec::new();
    let mut roles = Vec::new();
    for failure in &target.failing {
        let is_shared = source.is_some_and(|source| source.report.failing.contains(failure));
        let is_role = target.role_checks.contains(failure);
        match failure {
            Failure::Other(_) => unknown.push(failure),
            // Both nodes have the same role.
            _ if is_role && is_shared => {}
            _ if is_role => roles.push(failure),
            _ if is_shared => shared.push(failure),
            _ => own.push(failure),
        }
    }

    if !own.is_empty() {
        let is_rising = own.iter().all(|failure| target.rising_checks.contains(failure));
        found.push(if is_rising { Obstacle::Rising(own) } else { Obstacle::Failing(own) });
    }
    if !unknown.is_empty() {
        found.push(Obstacle::HealthUnknown(unknown));
    }
    if !shared.is_empty() {
        found.push(Obstacle::SharedFailures(shared));
    }
    if !roles.is_empty() {
        found.push(Obstacle::OtherRole(roles));
    }
}

fn advert_reception(target: &InstanceReport) -> Option<Obstacle<'_>> {
    let would_take_over = target.is(State::Backup) && !target.abstains && target.waits_for.is_none();
    if target.rejects_master {
        Some(Obstacle::RejectsAdverts(target))
    } else if target.no_master && would_take_over {
        Some(Obstacle::NoAdverts(target))
    } else if target.no_master || target.is_listening() {
        Some(Obstacle::AdvertsUnconfirmed(target))
    } else {
        None
    }
}

fn missing_vips<'a>(topology: &Topology<'_>, source: Member<'_>, target: Member<'_>) -> Option<Obstacle<'a>> {
    if source.vips().eq(target.vips()) || is_allowed(topology, "addresses-differ", [source, target]) {
        return None;
    }

    let held: BTreeSet<IpAddr> = target.vips().collect();
    let missing: Vec<IpAddr> = source.vips().filter(|vip| !held.contains(vip)).collect();
    if missing.is_empty() { None } else { Some(Obstacle::MissingVips(missing)) }
}

/// Finds the VIPs of `source` that are on no node once its sync group has moved to a node without that member.
fn missing_member<'a>(
    topology: &Topology<'_>,
    router: &VirtualRouter<'_>,
    source: Member<'a>,
    to: usize,
) -> Option<Obstacle<'a>> {
    if topology.config(source.node).allows_other_groups() || topology.config(to).allows_other_groups() {
        return None;
    }
    let takes_it_alone = |member: Member<'_>| {
        (member.report.is_electable() || member.report.holds_vip) && topology.sync_group(member).is_none()
    };
    if router.members().any(takes_it_alone) {
        return None;
    }

    // The VIPs may have been moved to another instance.
    let vips: Vec<IpAddr> = source.vips().filter(|vip| !topology.config(to).has_vip(*vip)).collect();
    if vips.is_empty() { None } else { Some(Obstacle::MissingMember { name: &source.report.name, vips }) }
}

fn missing_servers<'a>(topology: &'a Topology<'_>, source: Member<'_>, to: usize) -> Option<Obstacle<'a>> {
    let names = topology.missing_servers(source.node, to)?.on(source.vips());
    if names.is_empty() { None } else { Some(Obstacle::MissingServers(names)) }
}

/// Finds the services that `target` lacks. Only their number must agree, because an edit may rename them.
fn missing_services<'a>(
    topology: &Topology<'_>,
    source: Member<'a>,
    target: Member<'_>,
) -> Option<Obstacle<'a>> {
    let wanted = &source.report.services;
    if wanted.len() <= target.report.services.len()
        || is_allowed(topology, "services-differ", [source, target])
    {
        return None;
    }

    let held: BTreeSet<&str> = target.report.services.iter().map(|service| service.name.as_str()).collect();
    let names = wanted.iter().map(|service| service.name.as_str());
    Some(Obstacle::MissingServices(names.filter(|name| !held.contains(name)).collect()))
}

fn is_allowed(topology: &Topology<'_>, lint: &str, pair: [Member<'_>; 2]) -> bool {
    pair.iter().any(|member| topology.config(member.node).allows(lint, &member.report.name))
}
