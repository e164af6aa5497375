//! The part of a plan that concerns load balancing.

use std::cell::LazyCell;
use std::net::SocketAddr;

use vrrpd_model::config::virtual_server::RealServer;
use vrrpd_model::config::{Model, VirtualServer};

use super::keywords;
use super::pair::Pair;
use super::report::{ImpactKind, Plan};
use crate::balancer::{Successors, title};

pub(super) fn add(models: Pair<&Model>, plan: &mut Plan) {
    for pair in models.children(|all| &all.virtual_server_groups, |one| &one.name) {
        let name = &pair.latest().name;
        plan.changes.extend(pair.change("virtual_server_group", name, None, keywords::whole));
        if matches!(pair, Pair::Kept(old, new) if old.entries.iter().any(|one| !new.entries.contains(one))) {
            let message =
                format!("traffic to the removed entries of virtual server group {name} is interrupted");
            plan.add_impact(ImpactKind::Interruption, name, message);
        }
    }
    let successors = LazyCell::new(|| Successors::new(models.latest()));
    let renamed = |server: &VirtualServer| {
        // With `nftables_ipvs`, another group name can mean another firewall mark, and thus another IPVS service.
        let has_no_marks = |model: &Model| model.global.balancing.marks.given.is_empty();
        let old = models.before().filter(|old| has_no_marks(old) && has_no_marks(models.latest()))?;
        successors.complete(old, server)
    };
    for pair in models.children(|all| &all.virtual_servers, |one| (title(one), one.protocol, one.family)) {
        let name = title(pair.latest());
        plan.changes.extend(pair.change("virtual_server", &name, None, keywords::virtual_server));
        let reals = pair.children(|one| &one.real_servers, endpoint);
        for real in &reals {
            plan.changes.extend(real.change(
                "real_server",
                endpoint(real.latest()),
                Some(&name),
                keywords::real_server,
            ));
        }
        let effects = if let Pair::Removed(old) = pair
            && let Some(new) = renamed(old)
        {
            let pair = Pair::Kept(old, new);
            interruptions(pair, &pair.children(|one| &one.real_servers, endpoint))
        } else {
            interruptions(pair, &reals)
        };
        for effect in effects {
            plan.add_impact(ImpactKind::Interruption, &name, format!("virtual server {name}: {effect}"));
        }
    }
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
