//! `vrrpRouteTable` and `vrrpRouteNextHopTable` of KEEPALIVED-MIB: the static routes, then the routes of each
//! instance.

use vrrpd_model::config::{Encap, Model, Realms, Route, RouteMetric, RouteTable};
use vrrpd_model::units::IfName;

use super::columns::{numbered, scope, vrrp};
use crate::mib::objects::{RowBuilder, Table};
use crate::mib::value::Value;
use crate::mib::variable::Variable;

pub(super) fn tables(model: &Model) -> [Table; 2] {
    let (mut routes, mut hops) = (vrrp(7), vrrp(11));
    let mut write = |index: [u32; 2], route: &Route| {
        add_route(&mut routes, index, route);
        add_next_hops(&mut hops, index, route);
    };
    for (position, route) in numbered(&model.statics.routes) {
        write([0, position], route);
    }
    for (index, instance) in numbered(&model.instances) {
        for (position, route) in numbered(&instance.routes) {
            write([index, position], route);
        }
    }
    [routes, hops]
}

fn add_route(table: &mut Table, index: [u32; 2], route: &Route) {
    // The MIB's `RouteType` uses 2 for ECMP, and swaps the kernel's types 3 and 6.
    let kind = match route.kind.0 {
        _ if !route.next_hops.is_empty() => 2,
        3 => 6,
        6 => 3,
        other => other.into(),
    };
    let row = table
        .row(&index)
        .prefix(2, Some(route.destination))
        .optional(5, route.gateway.map(Value::address))
        .optional(7, route.source.map(Value::address))
        .gauge(8, route.metric.unwrap_or_default())
        .integer(9, scope(route.scope.unwrap_or_default()))
        .integer(10, kind);
    let row = device(row, 11, route.dev.as_ref());
    let row = match route.table {
        RouteTable::Number(number) => row.gauge(13, number),
        RouteTable::Vrf(_) => row,
    };
    let row = row
        .installed(14, index[0])
        .optional(15, route.from.map(|from| Value::address(from.address())))
        .optional(16, route.from.map(|from| Value::gauge(from.length())))
        .optional(17, (route.tos != 0).then(|| Value::gauge(route.tos)))
        // The MIB numbers routing protocols one higher than the kernel.
        .integer(18, i32::from(route.protocol) + 1);
    let row = metrics(row, route)
        .optional(42, route.congestion_control.as_ref().map(|control| control.name.as_str().into()))
        .optional(43, route.preference.map(|kernel| Value::Integer(preference(kernel))));
    encapsulation(realms(row, [44, 45], route.realms), 46, route.encap.as_ref());
}

/// Converts the kernel's route preference to the MIB's: 1 for low, 2 for medium, 3 for high.
fn preference(kernel: u8) -> i32 {
    match kernel {
        0 => 2,
        1 => 3,
        _ => 1,
    }
}

fn add_next_hops(table: &mut Table, index: [u32; 2], route: &Route) {
    for (position, hop) in numbered(&route.next_hops) {
        let row = table.row(&[index[0], index[1], position]).address(2, hop.gateway);
        let row = device(row, 4, hop.dev.as_ref()).gauge(6, u32::from(hop.weight) + 1).truth(7, hop.onlink);
        encapsulation(realms(row, [8, 9], hop.realms), 10, hop.encap.as_ref());
    }
}

/// Adds the ifIndex of an interface and, in the next column, its name.
fn device<'t>(row: RowBuilder<'t>, column: u8, device: Option<&IfName>) -> RowBuilder<'t> {
    match device {
        Some(device) => {
            row.dynamic(column, Variable::IfIndex(device.to_string())).text(column + 1, device.as_str())
        }
        None => row,
    }
}

fn realms<'t>(row: RowBuilder<'t>, [to, from]: [u8; 2], realms: Option<Realms>) -> RowBuilder<'t> {
    let given = |realm: u16| (realm != 0).then(|| Value::gauge(realm));
    row.optional(to, realms.and_then(|realms| given(realms.to)))
        .optional(from, realms.and_then(|realms| given(realms.from)))
}

fn metrics<'t>(row: RowBuilder<'t>, route: &Route) -> RowBuilder<'t> {
    let value = |metric| route.metrics.get(&metric).map(|metric| metric.value);
    let is_set = |metric, bit| value(metric).is_some_and(|value| value & bit != 0);
    let mut row = row
        .truth(19, is_set(RouteMetric::Features, RouteMetric::ECN))
        .truth(20, is_set(RouteMetric::QuickAck, 1))
        .optional(21, route.expires.map(Value::integer));
    // Each entry: column, metric, divisor from the kernel's unit to the MIB's, and the column of the lock
    // flag.
    for (column, metric, divisor, lock) in [
        (22, RouteMetric::Mtu, 1, Some(23)),
        (24, RouteMetric::HopLimit, 1, None),
        (25, RouteMetric::AdvMss, 1, Some(26)),
        (27, RouteMetric::Rtt, 8, Some(28)),
        (29, RouteMetric::RttVar, 4, Some(30)),
        (31, RouteMetric::Reordering, 1, Some(32)),
        (33, RouteMetric::Window, 1, None),
        (34, RouteMetric::Cwnd, 1, Some(35)),
        (36, RouteMetric::SsThresh, 1, Some(37)),
        (38, RouteMetric::RtoMin, 1, Some(39)),
        (40, RouteMetric::InitCwnd, 1, None),
        (41, RouteMetric::InitRwnd, 1, None),
    ] {
        if let Some(metric) = route.metrics.get(&metric) {
            row = row.gauge(column, metric.value / divisor);
            if let Some(lock) = lock {
                row = row.truth(lock, metric.locked);
            }
        }
    }
    row.optional(55, is_set(RouteMetric::FastOpenNoCookie, 1).then_some(Value::truth(true)))
}

/// Adds the nine SNMP columns for the tunnel encapsulation of a route or next hop, starting at column
/// `first`.
fn encapsulation<'t>(row: RowBuilder<'t>, first: u8, encap: Option<&Encap>) -> RowBuilder<'t> {
    let tunnel = match encap {
        None => return row,
        Some(Encap::Mpls(labels)) => {
            let labels: Vec<String> = labels.iter().map(ToString::to_string).collect();
            return row.integer(first, 1).text(first + 1, &labels.join("/"));
        }
        Some(Encap::Ila(locator)) => {
            return row.integer(first, 3).value(first + 8, Value::Counter64(*locator));
        }
        Some(Encap::Ip(tunnel) | Encap::Ip6(tunnel)) => tunnel,
    };
    row.integer(first, if matches!(encap, Some(Encap::Ip(_))) { 2 } else { 4 })
        .optional(first + 2, tunnel.id.map(Value::Counter64))
        .optional(first + 3, tunnel.destination.map(Value::address))
        .optional(first + 4, tunnel.source.map(Value::address))
        .optional(first + 5, tunnel.tos.map(Value::gauge))
        .optional(first + 6, tunnel.ttl.map(Value::gauge))
        .optional(first + 7, tunnel.flags.map(Value::gauge))
}
