//! The part of a plan that concerns load balancing.

use std::cell::LazyCell;
use std::net::SocketAddr;

use vrrpd_model::config::virtual_server::RealServer;
use vrrpd_model::config::{Model, VirtualServer};
use vrrpd_proto::balancer::{Successors, title};

use super::keywords;
use super::pair::Pair;
use super::report::{ImpactKind, Plan};

pub(super) fn add(models: Pair<&Model>, plan: &mut Plan) {
    add_groups(models, plan);
    add_virtual_servers(models, plan);
}

fn add_groups(models: Pair<&Model>, plan: &mut Plan) {
    for pair in models.children(|model| &model.virtual_server_groups, |group| &group.name) {
        let name = &pair.latest().name;
        plan.changes.extend(pair.change("virtual_server_group", name, None, keywords::whole));

        if let Pair::Kept(old, new) = pair
            && old.entries.iter().any(|entry| !new.entries.contains(entry))
        {
            let message =
                format!("traffic to the removed entries of virtual server group {name} is interrupted");
            plan.add_impact(ImpactKind::Interruption, name, message);
        }
    }
}

fn add_virtual_servers(models: Pair<&Model>, plan: &mut Plan) {
    let successors = LazyCell::new(|| Successors::new(models.latest()));
    for pair in match_virtual_servers(models) {
        let name = title(pair.latest());
        plan.changes.extend(pair.change("virtual_server", &name, None, keywords::virtual_server));

        let reals = match_real_servers(pair);
        for real in &reals {
            let address = endpoint(real.latest());
            plan.changes.extend(real.change("real_server", address, Some(&name), keywords::real_server));
        }

        let effects = if let Pair::Removed(old) = pair
            && let Some(old_model) = models.before()
            && renaming_keeps_services(old_model, models.latest())
            && let Some(new) = successors.complete(old_model, old)
        {
            let renamed = Pair::Kept(old, new);
            interruptions(renamed, &match_real_servers(renamed))
        } else {
            interruptions(pair, &reals)
        };
        for effect in effects {
            plan.add_impact(ImpactKind::Interruption, &name, format!("virtual server {name}: {effect}"));
        }
    }
}

fn match_virtual_servers(models: Pair<&Model>) -> Vec<Pair<&VirtualServer>> {
    models.children(|model| &model.virtual_servers, |server| (title(server), server.protocol, server.family))
}

fn match_real_servers(server: Pair<&VirtualServer>) -> Vec<Pair<&RealServer>> {
    server.children(|server| &server.real_servers, endpoint)
}

/// Whether a renamed virtual server keeps its IPVS services. With `nftables_ipvs`, another group name can mean another
/// firewall mark, and thus another IPVS service.
fn renaming_keeps_services(old: &Model, new: &Model) -> bool {
    old.global.balancing.marks.given.is_empty() && new.global.balancing.marks.given.is_empty()
}

fn interruptions(server: Pair<&VirtualServer>, reals: &[Pair<&RealServer>]) -> Vec<String> {
    let (old, new) = match server {
        Pair::Added(_) => return Vec::new(),
        Pair::Removed(_) => return vec!["its traffic is interrupted, because it is removed".to_owned()],
        Pair::Kept(old, new) => (old, new),
    };
    let of_real = |real: &Pair<&RealServer>| {
        let effect = match real {
            Pair::Removed(_) => "is removed, which interrupts any connections that it has",
            Pair::Kept(before, after)
                if before.forwarding.or(old.forwarding) != after.forwarding.or(new.forwarding) =>
            {
                "gets no traffic unless it is set up for the new lb_kind"
            }
            Pair::Kept(before, after)
                if after.checkers.iter().any(|one| before.checkers.iter().all(|old| old != one)) =>
            {
                "may go down, because its changed health checks have not been tried"
            }
            Pair::Kept(..) | Pair::Added(_) => return None,
        };
        Some(format!("real server {} {effect}", endpoint(real.latest())))
    };
    let total: u64 = new.real_servers.iter().map(|real| u64::from(real.weight.unwrap_or(new.weight))).sum();
    let may_lose_quorum = new.quorum > old.quorum || old != new && total < u64::from(new.quorum);
    reals
        .iter()
        .filter_map(of_real)
        .chain(may_lose_quorum.then(|| "it may lose its quorum".to_owned()))
        .collect()
}

fn endpoint(real: &RealServer) -> SocketAddr {
    SocketAddr::new(real.address, real.port)
}
