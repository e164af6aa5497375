//! Formats routes and routing rules as keepalived's dumps do.

use std::net::IpAddr;

use vrrpd_model::config::{
    Encap, NextHop, Placing, Realms, Route, RouteMetric, RouteTable, Rule, RuleAction, Tunnel,
};

use super::values::{enabled, prefix};

/// The kernel's route type numbers, with keepalived's names.
const KINDS: &[(u8, &str)] = &[
    (2, "local"),
    (3, "broadcast"),
    (4, "anycast"),
    (5, "multicast"),
    (6, "blackhole"),
    (7, "unreachable"),
    (8, "prohibit"),
    (9, "throw"),
    (10, "nat"),
    (11, "xresolve"),
];
/// The route metrics in the order in which keepalived prints them.
const METRICS: &[(RouteMetric, &str)] = &[
    (RouteMetric::Rtt, "rtt"),
    (RouteMetric::RttVar, "rttvar"),
    (RouteMetric::RtoMin, "rto_min"),
    (RouteMetric::Features, "features"),
    (RouteMetric::Mtu, "mtu"),
    (RouteMetric::Window, "window"),
    (RouteMetric::SsThresh, "ssthresh"),
    (RouteMetric::Cwnd, "cwnd"),
    (RouteMetric::AdvMss, "advmss"),
    (RouteMetric::Reordering, "reordering"),
    (RouteMetric::HopLimit, "hoplimit"),
    (RouteMetric::InitCwnd, "initcwnd"),
    (RouteMetric::InitRwnd, "initrwnd"),
    (RouteMetric::QuickAck, "quickack"),
    (RouteMetric::FastOpenNoCookie, "fastopen_no_cookie"),
];
/// The bottom-of-stack bit of an MPLS label stack entry (RFC 3032).
const BOTTOM: u32 = 0x100;

/// Formats a route as one line.
pub(super) fn route(route: &Route) -> String {
    let mut parts = vec![placing(route.placing).to_owned()];
    parts.extend(KINDS.iter().find(|(kind, _)| *kind == route.kind.0).map(|(_, name)| (*name).to_owned()));
    parts.push(prefix(route.destination));
    parts.extend(route.from.map(|from| format!("from {}", prefix(from))));
    parts.extend(route.source.map(|source| format!("src {source}")));
    parts.extend((route.tos != 0).then(|| format!("tos {}", route.tos)));
    parts.extend(route.encap.as_ref().map(encap));
    parts.extend(route.gateway.map(via));
    parts.extend(route.dev.as_ref().map(|dev| format!("dev {dev}")));
    parts.extend(table(route));
    // For a `no_track` route, keepalived prints the protocol only if it was configured.
    let has_protocol = !route.no_track || route.protocol != Route::KEEPALIVED;
    parts.extend(has_protocol.then(|| format!("proto {}", route.protocol)));
    parts.extend(route.scope.map(|scope| format!("scope {scope}")));
    parts.extend(route.metric.map(|metric| format!("metric {metric}")));
    parts.extend(route.onlink.then(|| "onlink".to_owned()));
    parts.extend(route.realms.map(realms));
    parts.extend(route.expires.map(|seconds| format!("expires {seconds}sec")));
    if let Some(control) = &route.congestion_control {
        // keepalived prints no space before `lock`, and one after it.
        parts.push(format!("congctl {}{}", control.name, if control.locked { "lock " } else { "" }));
    }
    parts.extend(metrics(route));
    parts.extend(route.preference.map(preference));
    parts.extend(route.ttl_propagate.map(|on| format!("ttl-propagate {}", enabled(on))));
    parts.extend(route.next_hops.iter().map(next_hop));
    parts.extend(route.no_track.then(|| "no_track".to_owned()));
    parts.join(" ")
}

fn placing(placing: Placing) -> &'static str {
    match placing {
        Placing::Add => "add",
        Placing::Append => "append",
        Placing::Prepend => "prepend",
    }
}

fn via(gateway: IpAddr) -> String {
    format!("via {} {gateway}", if gateway.is_ipv4() { "inet" } else { "inet6" })
}

fn table(route: &Route) -> Option<String> {
    match &route.table {
        RouteTable::Number(Route::MAIN) => None,
        RouteTable::Number(number) => Some(format!("table {number}")),
        RouteTable::Vrf(name) => Some(format!("vrf {name}")),
    }
}

/// Formats `realms FROM/TO`, or `realm TO` if there is no source realm.
fn realms(realms: Realms) -> String {
    if realms.from == 0 {
        format!("realm {}", realms.to)
    } else {
        format!("realms {}/{}", realms.from, realms.to)
    }
}

fn metrics(route: &Route) -> impl Iterator<Item = String> + '_ {
    METRICS.iter().filter_map(|(metric, name)| {
        let found = route.metrics.get(metric)?;
        let value = match metric {
            RouteMetric::Rtt => format!("{}ms", found.value / 8),
            RouteMetric::RttVar => format!("{}ms", found.value / 4),
            RouteMetric::RtoMin => format!("{}ms", found.value),
            RouteMetric::Features if found.value == RouteMetric::ECN => "ecn".to_owned(),
            _ => found.value.to_string(),
        };
        Some(format!("{name} {}{value}", if found.locked { "lock " } else { "" }))
    })
}

fn preference(number: u8) -> String {
    let name = match number {
        0 => "medium",
        1 => "high",
        3 => "low",
        _ => return format!("pref {number}"),
    };
    format!("pref {name}")
}

fn next_hop(hop: &NextHop) -> String {
    let mut parts = vec!["nexthop".to_owned()];
    parts.extend(hop.gateway.map(via));
    parts.extend(hop.dev.as_ref().map(|dev| format!("dev {dev}")));
    parts.extend((hop.weight > 0).then(|| format!("weight {}", u16::from(hop.weight) + 1)));
    parts.extend(hop.onlink.then(|| "onlink".to_owned()));
    // For a next hop, keepalived prints only the destination realm.
    parts.extend(hop.realms.map(|realms| format!("realm {}", realms.to)));
    parts.extend(hop.encap.as_ref().map(encap));
    parts.join(" ")
}

fn encap(encap: &Encap) -> String {
    match encap {
        Encap::Ip(to) => format!("encap ip{}", tunnel(to, "tos", "ttl")),
        Encap::Ip6(to) => format!("encap ip6{}", tunnel(to, "tc", "hoplimit")),
        Encap::Mpls(labels) => format!("encap mpls {}", stack(labels)),
        // keepalived prints the big-endian locator without converting it to host byte order.
        Encap::Ila(locator) => format!("encap ila {}", u64::from_ne_bytes(locator.to_be_bytes())),
    }
}

fn tunnel(tunnel: &Tunnel, tos: &str, ttl: &str) -> String {
    let mut parts = Vec::new();
    parts.extend(tunnel.id.map(|id| format!(" id {id}")));
    parts.extend(tunnel.destination.map(|address| format!(" dst {address}")));
    parts.extend(tunnel.source.map(|address| format!(" src {address}")));
    parts.extend(tunnel.tos.map(|number| format!(" {tos} {number}")));
    parts.extend(tunnel.ttl.map(|number| format!(" {ttl} {number}")));
    parts.extend(tunnel.flags.map(|flags| format!(" flags 0x{flags:x}")));
    parts.concat()
}

/// Formats MPLS labels as hexadecimal label stack entries.
fn stack(labels: &[u32]) -> String {
    let last = labels.len().saturating_sub(1);
    let entry = |(index, label): (usize, &u32)| (label << 12) | if index == last { BOTTOM } else { 0 };
    labels.iter().enumerate().map(entry).map(|entry| format!("{entry:x}")).collect::<Vec<_>>().join("/")
}

/// Formats a rule as one line.
pub(super) fn rule(rule: &Rule) -> String {
    let mut parts = Vec::new();
    parts.extend(rule.invert.then(|| "not".to_owned()));
    parts.push(format!("from {}", rule.from.map_or("all".to_owned(), prefix)));
    parts.extend(rule.to.map(|to| format!("to {}", prefix(to))));
    parts.push(format!("priority {} tos 0x{:x}", rule.priority, rule.tos));
    parts.extend(mark(rule));
    parts.extend(rule.incoming.as_ref().map(|name| format!("iif {name}")));
    parts.extend(rule.outgoing.as_ref().map(|name| format!("oif {name}")));
    parts.extend(rule.suppress_prefix_length.map(|length| format!("suppress_prefixlen {length}")));
    parts.extend(rule.suppress_group.map(|group| format!("suppress_ifgroup {group}")));
    parts.extend(rule.tunnel_id.map(|id| format!("tunnel-id {id}")));
    parts.extend(rule.users.map(|(first, last)| format!("uidrange {first}-{last}")));
    parts.extend((rule.action == RuleAction::L3mdev).then(|| "l3mdev".to_owned()));
    // For a `no_track` rule, keepalived prints the protocol only if it was configured.
    let has_protocol = !rule.no_track || rule.protocol != Route::KEEPALIVED;
    parts.extend(has_protocol.then(|| format!("protocol {}", rule.protocol)));
    parts.extend(rule.ip_protocol.map(|number| format!("ipproto {number}")));
    parts.extend(rule.source_ports.map(|(first, last)| format!("sport {first}-{last}")));
    parts.extend(rule.destination_ports.map(|(first, last)| format!("dport {first}-{last}")));
    parts.extend(rule.realms.map(realms));
    parts.push(action(rule.action));
    parts.extend(rule.no_track.then(|| "no_track".to_owned()));
    parts.join(" ")
}

fn mark(rule: &Rule) -> Option<String> {
    let mark = rule.mark?;
    Some(rule.mask.map_or(format!("fwmark 0x{mark:x}"), |mask| format!("fwmark 0x{mark:x}/0x{mask:x}")))
}

fn action(action: RuleAction) -> String {
    match action {
        RuleAction::Table(number) => format!("lookup {number}"),
        RuleAction::L3mdev => "lookup 0".to_owned(),
        RuleAction::Goto(preference) => format!("goto {preference}"),
        RuleAction::Nop => "nop".to_owned(),
        RuleAction::Blackhole => "type blackhole".to_owned(),
        RuleAction::Unreachable => "type unreachable".to_owned(),
        RuleAction::Prohibit => "type prohibit".to_owned(),
    }
}
