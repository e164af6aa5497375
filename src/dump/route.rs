//! Formats routes and routing rules as keepalived's dumps do.

use std::fmt::Display;
use std::net::IpAddr;

use vrrpd_model::config::{
    Encap, NextHop, Placing, Realms, Route, RouteMetric, RouteTable, Rule, RuleAction, Tunnel,
};

use super::ip_line::IpLine;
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
    let mut line = IpLine::default();
    line.push(placing(route.placing));
    if let Some(&(_, name)) = KINDS.iter().find(|(kind, _)| *kind == route.kind.0) {
        line.push(name);
    }
    line.push(prefix(route.destination));
    line.optional_field("from", route.from.map(prefix));
    line.optional_field("src", route.source);
    if route.tos != 0 {
        line.field("tos", route.tos);
    }

    line.extend(route.encap.as_ref().map(encap));
    line.extend(route.gateway.map(via));
    line.optional_field("dev", route.dev.as_ref());
    line.extend(table(route));
    // For a `no_track` route, keepalived prints the protocol only if it was configured.
    if !route.no_track || route.protocol != Route::KEEPALIVED {
        line.field("proto", route.protocol);
    }
    line.optional_field("scope", route.scope);
    line.optional_field("metric", route.metric);
    line.flag("onlink", route.onlink);
    line.extend(route.realms.map(realms));

    if let Some(seconds) = route.expires {
        line.push(format!("expires {seconds}sec"));
    }
    if let Some(control) = &route.congestion_control {
        // keepalived prints no space before `lock`, and one after it.
        line.push(format!("congctl {}{}", control.name, if control.locked { "lock " } else { "" }));
    }
    line.extend(metrics(route));
    line.extend(route.preference.map(preference));
    line.optional_field("ttl-propagate", route.ttl_propagate.map(enabled));

    line.extend(route.next_hops.iter().map(next_hop));
    line.flag("no_track", route.no_track);
    line.into_text()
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
    let mut line = IpLine::default();
    line.push("nexthop");
    line.extend(hop.gateway.map(via));
    line.optional_field("dev", hop.dev.as_ref());
    if hop.weight > 0 {
        line.field("weight", u16::from(hop.weight) + 1);
    }
    line.flag("onlink", hop.onlink);
    // For a next hop, keepalived prints only the destination realm.
    line.optional_field("realm", hop.realms.map(|realms| realms.to));
    line.extend(hop.encap.as_ref().map(encap));
    line.into_text()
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
    let mut line = IpLine::default();
    line.flag("not", rule.invert);
    line.field("from", rule.from.map_or("all".to_owned(), prefix));
    line.optional_field("to", rule.to.map(prefix));
    line.field("priority", rule.priority);
    line.push(format!("tos 0x{:x}", rule.tos));
    line.extend(mark(rule));

    line.optional_field("iif", rule.incoming.as_ref());
    line.optional_field("oif", rule.outgoing.as_ref());
    line.optional_field("suppress_prefixlen", rule.suppress_prefix_length);
    line.optional_field("suppress_ifgroup", rule.suppress_group);
    line.optional_field("tunnel-id", rule.tunnel_id);
    line.optional_field("uidrange", rule.users.map(range));
    line.flag("l3mdev", rule.action == RuleAction::L3mdev);

    // For a `no_track` rule, keepalived prints the protocol only if it was configured.
    if !rule.no_track || rule.protocol != Route::KEEPALIVED {
        line.field("protocol", rule.protocol);
    }
    line.optional_field("ipproto", rule.ip_protocol);
    line.optional_field("sport", rule.source_ports.map(range));
    line.optional_field("dport", rule.destination_ports.map(range));
    line.extend(rule.realms.map(realms));

    line.push(action(rule.action));
    line.flag("no_track", rule.no_track);
    line.into_text()
}

fn range<T: Display>((first, last): (T, T)) -> String {
    format!("{first}-{last}")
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
