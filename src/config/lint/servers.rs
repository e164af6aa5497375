//! Lints for virtual servers that are unreachable, or whose health checks are missing, wrong or too slow.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::virtual_server::{
    Checker, Forwarding, GroupEntry, RealServer, Service, VirtualServer,
};
use vrrpd_model::config::{Model, Prefix, VirtualServerGroup};
use vrrpd_model::text::seconds;

use super::Finding;

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    if model.virtual_servers.is_empty() {
        return;
    }
    found.extend(model.virtual_server_groups.iter().filter_map(|group| oversized(model, group)));
    let vips = model.instances.iter().flat_map(|instance| instance.all_addresses());
    let (mut held, mut preferred) = (HashSet::new(), HashMap::new());
    for vip in vips {
        held.insert(vip.prefix.address());
        // Unlike IPv4, IPv6 has no primary address that the kernel would prefer as the source.
        if vip.prefix.address().is_ipv6() && vip.preferred_lifetime != 0 {
            preferred.insert(vip.prefix.address(), vip.prefix);
        }
    }
    for server in &model.virtual_servers {
        let mut add = |code, keyword, text| {
            found.push(Finding { code, block: "virtual_server", name: name(&server.service), keyword, text });
        };
        if let Service::Address { address, .. } = server.service
            && !held.is_empty()
            && !held.contains(&address)
        {
            let text = format!(
                "{address} is not a VIP of any instance, so this virtual server does not fail over; add \
                 it to `virtual_ipaddress`"
            );
            add("virtual-server-without-address", "virtual_server", text);
        }
        if let Some(vip) = source_of_checks(server, &preferred) {
            let text = format!(
                "the master may send its health checks from {vip}, which the real servers also have, so that all of \
                 them fail; add `preferred_lft 0` to that VIP"
            );
            add("checks-from-vip", "virtual_server", text);
        }
        if let Some(real) = server.real_servers.iter().find(|real| has_relative_path(real)) {
            let text = format!(
                "a `path` in the health check of {} does not start with `/`, so most web servers reject the request",
                real.address
            );
            add("url-without-slash", "real_server", text);
        }
        if let Some(real) = unchecked_among_checked(server) {
            let text = format!(
                "real server {} has no health check, unlike the others, so it keeps receiving connections when it fails",
                real.address
            );
            add("unchecked-real-server", "real_server", text);
        }
        let slow = server.real_servers.iter().find_map(|real| {
            let (timeout, pause) = slowest(server, real)?;
            (timeout > pause).then_some((real, timeout, pause))
        });
        if let Some((real, timeout, pause)) = slow {
            let text = format!(
                "a health check of {} can take {}, longer than its interval of {}; lower its timeout or \
                 raise `delay_loop`",
                real.address,
                seconds(timeout),
                seconds(pause)
            );
            add("slow-real-server-check", "delay_loop", text);
        }
    }
}

/// Returns the VIP of `server`, if the kernel may choose it as the source address for the check of a real server that has
/// this VIP too. `preferred` has the VIPs that are candidates.
fn source_of_checks(server: &VirtualServer, preferred: &HashMap<IpAddr, Prefix>) -> Option<Prefix> {
    let Service::Address { address, .. } = server.service else { return None };
    let vip = *preferred.get(&address)?;
    let is_affected = |real: &RealServer| {
        let mut connections = real.checkers.iter().filter_map(Checker::connection);
        real.forwarding.or(server.forwarding).is_some_and(|forwarding| forwarding != Forwarding::Nat)
            && Prefix::new(real.address, vip.length()).is_some_and(|prefix| prefix.subnet() == vip.subnet())
            && connections.any(|connection| connection.source.is_none())
    };
    server.real_servers.iter().any(is_affected).then_some(vip)
}

/// A request may also have a whole URL or `*` as its target.
fn has_relative_path(real: &RealServer) -> bool {
    let is_relative = |path: &str| !path.starts_with('/') && !path.contains("://") && path != "*";
    real.checkers
        .iter()
        .any(|checker| matches!(checker, Checker::Http(check) if check.urls.iter().any(|url| is_relative(&url.path))))
}

/// Returns a real server that receives connections without a health check, if another one has a check.
fn unchecked_among_checked(server: &VirtualServer) -> Option<&RealServer> {
    let is_unchecked =
        |real: &&RealServer| real.checkers.is_empty() && real.weight.unwrap_or(server.weight) > 0;
    let unchecked = server.real_servers.iter().find(is_unchecked)?;
    server.real_servers.iter().any(|real| !real.checkers.is_empty()).then_some(unchecked)
}

/// Reports a group that has more addresses than a virtual server can use.
fn oversized(model: &Model, group: &VirtualServerGroup) -> Option<Finding> {
    let limit = VirtualServerGroup::MAX_ADDRESSES;
    let count = group.entries.iter().map(GroupEntry::address_count).fold(0, u128::saturating_add);
    let uses_group =
        |server: &VirtualServer| matches!(&server.service, Service::Group(name) if *name == group.name);
    // nftables matches a range of any size.
    let is_marked = || model.global.balancing.marks.given.keys().any(|(name, _)| *name == group.name);
    if count <= limit as u128 || is_marked() || !model.virtual_servers.iter().any(uses_group) {
        return None;
    }
    let text = format!(
        "the group has {count} addresses, but only the first {limit} are load balanced; use smaller ranges, or \
         set `nftables_ipvs` in `global_defs`"
    );
    let block = "virtual_server_group";
    Some(Finding { code: "server-group-too-large", block, name: group.name.clone(), keyword: block, text })
}

/// Formats a service as it is written after `virtual_server`.
pub fn name(service: &Service) -> String {
    service.block_name()
}

/// Returns the longest configured health check timeout of a real server, with that check's interval.
fn slowest(server: &VirtualServer, real: &RealServer) -> Option<(Duration, Duration)> {
    let timeouts = real.checkers.iter().filter_map(|checker| {
        let defaults = [&real.defaults, &server.defaults];
        let general = || defaults.iter().find_map(|one| one.connect_timeout);
        let (schedule, timeout) = match checker {
            Checker::Tcp(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Http(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Smtp(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Dns(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Udp(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Ping(check) => (&check.schedule, check.connection.timeout.or_else(general)),
            Checker::Misc(check) => (&check.schedule, check.timeout),
            Checker::File(_) | Checker::Bfd(_) => return None,
        };
        let pause = schedule.delay_loop.or_else(|| defaults.iter().find_map(|one| one.delay_loop))?;
        Some((timeout?, pause))
    });
    timeouts.max()
}
