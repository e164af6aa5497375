//! The `check` group of KEEPALIVED-MIB: virtual server groups, virtual servers, real servers and global IPVS
//! settings.

use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::{
    CONNECT_TIMEOUT, Checksum, DELAY_LOOP, Forwarding, GroupEntry, Protocol, RealServer, Service, Tunnel,
    VirtualServer, VirtualServerGroup,
};
use vrrpd_model::units::Family;

use super::columns::{family, numbered};
use crate::mib::objects::{RowBuilder, Table};
use crate::mib::value::{KEEPALIVED, Value};
use crate::mib::variable::{NumberType, Server, ServerVariable, Variable};

fn check(rest: &[u32]) -> Table {
    Table::new(&[&KEEPALIVED[..], &[3], rest].concat())
}

pub(super) fn tables(model: &Model) -> Vec<Table> {
    let (mut servers, mut reals) = (check(&[3, 1]), check(&[4, 1]));
    for (index, server) in numbered(&model.virtual_servers) {
        let row = service_columns(servers.row(&[index]), server, &model.virtual_server_groups);
        let variable = |of, variable| Variable::Server(index - 1, of, variable);
        let row = settings(row, server)
            .dynamic(11, variable(Server::Virtual, ServerVariable::IsAlive))
            .dynamic(21, variable(Server::Virtual, ServerVariable::Up))
            .dynamic(23, variable(Server::Virtual, ServerVariable::HasQuorum));
        statistics(row, index - 1, Server::Virtual, [27, 28, 30, 32, 38, 41, 74]);
        // The sorry server comes first.
        if let Some(sorry) = &server.sorry_server {
            let row = reals.row(&[index, 1]).integer(2, 2).address(3, Some(sorry.address));
            let row = row.gauge(5, sorry.port).optional(40, sorry.forwarding.or(server.forwarding).map(kind));
            real_server_statistics(row, index - 1, Server::Sorry);
        }
        for (position, real) in numbered(&server.real_servers) {
            let row = reals.row(&[index, position + u32::from(server.sorry_server.is_some())]);
            let of = Server::Real(position - 1);
            let row = real_server_columns(row, server, real)
                .dynamic(6, variable(of, ServerVariable::RealIsUp))
                .dynamic(7, variable(of, ServerVariable::Weight))
                .dynamic(13, variable(of, ServerVariable::Failed))
                .dynamic(63, variable(of, ServerVariable::NotRun));
            real_server_statistics(row, index - 1, of);
        }
    }
    let mut tables = groups(&model.virtual_server_groups).to_vec();
    tables.extend([servers, reals, sync_daemon(model), timeouts(model)]);
    tables
}

fn groups(groups: &[VirtualServerGroup]) -> [Table; 2] {
    let (mut names, mut members) = (check(&[1, 1]), check(&[2, 1]));
    for (index, group) in numbered(groups) {
        names.row(&[index]).text(2, &group.name);
        for (position, entry) in numbered(&group.entries) {
            let row = members.row(&[index, position]);
            match entry {
                GroupEntry::Fwmark { mark, .. } => row.integer(2, 1).gauge(3, *mark),
                GroupEntry::Range { first, last, port } if first == last => {
                    row.integer(2, 2).address(4, Some(*first)).gauge(8, *port)
                }
                GroupEntry::Range { first, last, port } => row
                    .integer(2, 3)
                    .integer(4, family(*first))
                    .value(6, Value::address(*first))
                    .value(7, Value::address(*last))
                    .gauge(8, *port),
            };
        }
    }
    [names, members]
}

fn service_columns<'t>(
    row: RowBuilder<'t>,
    server: &VirtualServer,
    groups: &[VirtualServerGroup],
) -> RowBuilder<'t> {
    let row = match &server.service {
        Service::Address { address, port } => {
            row.integer(2, 2).value(6, Value::address(*address)).gauge(7, *port)
        }
        Service::Fwmark(mark) => row.integer(2, 1).gauge(4, *mark),
        Service::Group(name) => row.integer(2, 3).text(3, name),
    };
    let protocol = server.protocol.map(|protocol| match protocol {
        Protocol::Tcp => 1,
        Protocol::Udp => 2,
        Protocol::Sctp => 3,
    });
    row.integer(5, if is_v6(server, groups) { 2 } else { 1 }).optional(8, protocol.map(Value::Integer))
}

fn is_v6(server: &VirtualServer, groups: &[VirtualServerGroup]) -> bool {
    let of_group = |name: &String| {
        let group = groups.iter().find(|group| group.name == *name);
        group.and_then(|group| group.entries.iter().find_map(GroupEntry::family))
    };
    let family = match &server.service {
        Service::Address { address, .. } => Some(Family::of(*address)),
        Service::Group(name) => of_group(name).or(server.family),
        Service::Fwmark(_) => server.family,
    };
    family == Some(Family::V6)
}

fn settings<'t>(row: RowBuilder<'t>, server: &VirtualServer) -> RowBuilder<'t> {
    const SCHEDULERS: [&str; 14] =
        ["rr", "wrr", "lc", "wlc", "lblc", "lblcr", "dh", "sh", "sed", "nq", "fo", "ovf", "mh", "twos"];
    let scheduler = server.scheduler.as_deref().unwrap_or("wlc");
    let number = (1..).zip(SCHEDULERS).find(|(_, name)| *name == scheduler).map_or(99, |(number, _)| number);
    let own = &server.defaults;
    let delay = own.delay_loop.unwrap_or(DELAY_LOOP);
    let pause = own.delay_before_retry.unwrap_or_default();
    let warmup = own.warmup.unwrap_or_default();
    let [first, second, third] = server.scheduler_flags;
    let row = row
        .integer(9, number)
        .optional(10, server.forwarding.map(kind))
        .optional(12, own.virtualhost.as_deref().map(Value::from))
        .truth(13, server.persistence.is_some())
        .optional(14, server.persistence.map(|time| Value::gauge(time.as_secs())))
        .optional(15, server.granularity.map(|mask| Value::Octets(mask.to_be_bytes().to_vec())))
        .gauge(16, delay.as_secs())
        .truth(17, server.ha_suspend)
        .truth(18, own.alpha == Some(true))
        .truth(19, server.omega)
        .gauge(20, server.real_servers.len())
        .gauge(22, server.quorum)
        .script(24, server.quorum_up.as_ref())
        .script(25, server.quorum_down.as_ref())
        .gauge(26, server.hysteresis)
        .truth(37, server.one_packet);
    let row = row.truth(52, false).truth(53, first).truth(54, second).truth(55, third).truth(62, first);
    let row = row
        .truth(63, second)
        .integer(56, if own.inhibit == Some(true) { 2 } else { 1 })
        .gauge(57, own.retry.unwrap_or_default())
        .gauge(58, pause.as_secs())
        .gauge(59, warmup.as_secs())
        .integer(60, server.weight)
        .truth(61, own.smtp_alert == Some(true))
        .gauge(64, delay.as_micros())
        .gauge(65, pause.as_micros())
        .gauge(66, warmup.as_micros())
        .gauge(67, own.connect_timeout.unwrap_or(CONNECT_TIMEOUT).as_micros())
        .optional(71, own.snmp_name.as_deref().map(Value::from));
    tunnel(row, [68, 69, 70], server.forwarding)
}

/// Adds the connection and traffic counters of a real or sorry server to its row in `realServerTable`.
fn real_server_statistics(mut row: RowBuilder<'_>, position: u32, server: Server) {
    for which in 0..3 {
        row = row.dynamic(15 + which, Variable::Server(position, server, ServerVariable::Connections(which)));
    }
    statistics(row, position, server, [14, 18, 20, 22, 27, 30, 58]);
}

/// Adds the IPVS traffic counters to an SNMP table row. They form seven groups of columns, and `first` has
/// the number at which each group starts.
fn statistics(row: RowBuilder<'_>, position: u32, server: Server, first: [u8; 7]) {
    // `long` and `long_rates` are 64-bit columns, and `halves` splits each 64-bit rate into two 32-bit columns.
    let [connections, packets, bytes, rates, long, halves, long_rates] = first;
    let count = |which, form| Variable::Server(position, server, ServerVariable::Count(which, form));
    let mut row = row
        .dynamic(connections, count(0, NumberType::Gauge))
        .dynamic(packets, count(1, NumberType::Counter))
        .dynamic(packets + 1, count(2, NumberType::Counter))
        .dynamic(bytes, count(3, NumberType::Counter64))
        .dynamic(bytes + 1, count(4, NumberType::Counter64));
    for which in 0..3 {
        row = row.dynamic(long + which, count(which, NumberType::Counter64));
    }
    for which in 0..5 {
        row = row
            .dynamic(rates + which, count(5 + which, NumberType::Gauge))
            .dynamic(halves + 2 * which, count(5 + which, NumberType::Low))
            .dynamic(halves + 2 * which + 1, count(5 + which, NumberType::High))
            .dynamic(long_rates + which, count(5 + which, NumberType::Counter64));
    }
}

fn real_server_columns<'t>(row: RowBuilder<'t>, server: &VirtualServer, real: &RealServer) -> RowBuilder<'t> {
    let (own, inherited) = (&real.defaults, &server.defaults);
    let method = real.forwarding.or(server.forwarding);
    let delay = own.delay_loop.or(inherited.delay_loop).unwrap_or(DELAY_LOOP);
    let pause = own.delay_before_retry.or(inherited.delay_before_retry).unwrap_or_default();
    let warmup = own.warmup.or(inherited.warmup).unwrap_or_default();
    let timeout = own.connect_timeout.or(inherited.connect_timeout).unwrap_or(CONNECT_TIMEOUT);
    let limit = |limit: u32| (limit != 0).then_some(Value::Gauge(limit));
    let is_set = |of: Option<bool>, inherited: Option<bool>| of.or(inherited) == Some(true);
    let row = row
        .integer(2, 1)
        .address(3, Some(real.address))
        .gauge(5, port(server, real))
        .optional(8, limit(real.upper_threshold))
        .optional(9, limit(real.lower_threshold))
        .integer(10, if is_set(own.inhibit, inherited.inhibit) { 2 } else { 1 })
        .script(11, real.notify_up.as_ref())
        .script(12, real.notify_down.as_ref())
        .optional(40, method.map(kind))
        .optional(41, own.virtualhost.as_deref().map(Value::from))
        .truth(42, is_set(own.alpha, inherited.alpha))
        .gauge(43, own.retry.or(inherited.retry).unwrap_or_default())
        .gauge(44, pause.as_secs())
        .gauge(45, warmup.as_secs())
        .gauge(46, delay.as_secs())
        .truth(47, is_set(own.smtp_alert, inherited.smtp_alert))
        .gauge(48, pause.as_micros())
        .gauge(49, warmup.as_micros())
        .gauge(50, delay.as_micros())
        .gauge(51, timeout.as_micros())
        .optional(55, own.snmp_name.as_deref().map(Value::from));
    tunnel(row, [52, 53, 54], method)
}

/// Returns the real server's port, which defaults to that of the virtual server.
fn port(server: &VirtualServer, real: &RealServer) -> u16 {
    match server.service {
        Service::Address { port, .. } if real.port == 0 => port,
        _ => real.port,
    }
}

fn kind(method: Forwarding) -> Value {
    Value::Integer(match method {
        Forwarding::Nat => 1,
        Forwarding::Direct => 2,
        Forwarding::Tunnel(_) => 3,
    })
}

fn tunnel<'t>(row: RowBuilder<'t>, columns: [u8; 3], method: Option<Forwarding>) -> RowBuilder<'t> {
    let Some(Forwarding::Tunnel(tunnel)) = method else { return row };
    let (code, port, checksum) = match tunnel {
        Tunnel::Ipip => (1, None, None),
        Tunnel::Gue { port, checksum } => (2, Some(port), Some(checksum)),
        Tunnel::Gre { checksum } => (3, None, Some(checksum)),
    };
    let checksum = checksum.map(|checksum| match checksum {
        Checksum::None => 1,
        Checksum::Full => 2,
        Checksum::Remote => 3,
    });
    row.integer(columns[0], code)
        .optional(columns[1], port.map(Value::gauge))
        .optional(columns[2], checksum.map(Value::Integer))
}

fn sync_daemon(model: &Model) -> Table {
    let mut table = check(&[6]);
    let daemon = model.global.balancing.sync_daemon.as_ref();
    let row = table.row(&[0]).truth(1, daemon.is_some());
    let Some(daemon) = daemon else { return table };
    row.text(2, daemon.interface.as_str())
        .optional(3, daemon.instance.as_deref().map(Value::from))
        .optional(4, daemon.id.map(Value::integer))
        .optional(5, daemon.max_length.map(Value::integer))
        .optional(6, daemon.port.map(Value::integer))
        .optional(7, daemon.ttl.map(Value::integer))
        .address(8, daemon.group);
    table
}

fn timeouts(model: &Model) -> Table {
    let timeouts = &model.global.balancing.timeouts;
    let seconds = |time: Option<Duration>| time.map(|time| Value::integer(time.as_secs()));
    let mut table = check(&[7]);
    table
        .row(&[0])
        .optional(1, seconds(timeouts.tcp))
        .optional(2, seconds(timeouts.tcp_fin))
        .optional(3, seconds(timeouts.udp));
    table
}
