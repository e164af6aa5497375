//! `keepalived_check.data`: the virtual servers, their real servers and their health checks.

use vrrpd_model::config::virtual_server::{
    CONNECT_TIMEOUT, Checker, DELAY_LOOP, Forwarding, GroupEntry, Protocol, Service, SorryServer, Tunnel,
};
use vrrpd_model::config::{Model, TableAtStop, VirtualServer, VirtualServerGroup};
use vrrpd_model::units::Family;
use vrrpd_proto::balancer::{BalancerSnapshot, VirtualServerSnapshot};
use vrrpd_proto::engine::Snapshot;

use super::global::write_global;
use super::health_check::{write_check, write_track_file};
use super::page::Page;
use super::real_server::{forwarding, write_real_server, write_retries};
use super::scripts::Scripts;
use super::values::{enabled, on, precise_seconds, yes};

/// Renders `keepalived_check.data` from the state that the checker process reports.
pub(super) fn check_data(snapshot: &Snapshot, standing: &BalancerSnapshot) -> String {
    let mut page = Page::default();
    let mut scripts = Scripts::new(&snapshot.model);
    let model: &Model = &snapshot.model;
    write_global(&mut page, &mut scripts, snapshot);
    write_ipvs_settings(&mut page, &mut scripts, snapshot);
    write_tls(&mut page, snapshot);
    page.section("LVS Topology");
    page.remark("System is compiled with LVS v1.2.1");
    for group in &model.virtual_server_groups {
        write_group(&mut page, snapshot, group, standing);
    }
    let servers = || model.virtual_servers.iter().zip(&standing.servers);
    for (server, standing) in servers() {
        write_virtual_server(&mut page, &mut scripts, snapshot, server, standing);
    }
    if servers().any(|(server, _)| server.real_servers.iter().any(|real| !real.checkers.is_empty())) {
        page.section("Health checkers");
    }
    for (server, standing) in servers() {
        for (real, real_standing) in server.real_servers.iter().zip(&standing.reals) {
            for (checker, check) in real.checkers.iter().zip(&real_standing.checks) {
                page.remark(format_args!("{} -> {}", standing.name, real_standing.name));
                write_check(&mut page, &mut scripts, snapshot, checker, check, standing.is_suspended);
            }
        }
    }
    if !model.track_files.is_empty() {
        page.section("Checker track files");
    }
    for file in &model.track_files {
        write_track_file(&mut page, snapshot, file, standing);
    }
    page.into_text()
}

fn write_ipvs_settings(page: &mut Page, scripts: &mut Scripts, snapshot: &Snapshot) {
    let global = &snapshot.model.global;
    let balancing = &global.balancing;
    page.object("Checkers log all failures", balancing.log_all_failures);
    let timeouts = balancing.timeouts;
    for (key, timeout) in [
        ("LVS TCP timeout", timeouts.tcp),
        ("LVS TCP FIN timeout", timeouts.tcp_fin),
        ("LVS UDP timeout", timeouts.udp),
    ] {
        page.optional_object(key, &timeout.map(|timeout| timeout.as_secs()));
    }
    page.object("LVS flush", balancing.flush_at_start);
    let at_stop = match balancing.at_stop {
        TableAtStop::Emptied => "disabled",
        TableAtStop::ServicesRemoved => "VS",
        TableAtStop::Flushed => "full",
    };
    page.object("LVS flush on stop", at_stop);
    for fifo in global.fifos.iter().filter(|fifo| fifo.virtual_servers_only) {
        let account = scripts.account(fifo.account.as_ref());
        page.object("LVS notify fifo", format_args!("{}, uid:gid {account}", fifo.path));
        if let Some(command) = fifo.reader.as_ref().and_then(|reader| scripts.command(reader)) {
            page.object("LVS notify fifo script", command);
        }
    }
}

/// Writes the `SSL definitions` section if any `SSL_GET` check exists.
fn write_tls(page: &mut Page, snapshot: &Snapshot) {
    let model = &snapshot.model;
    let mut checkers =
        model.virtual_servers.iter().flat_map(|server| &server.real_servers).flat_map(|real| &real.checkers);
    if !checkers.any(|checker| matches!(checker, Checker::Http(check) if check.tls)) {
        return;
    }
    let tls = &model.global.balancing.tls;
    page.section("SSL definitions");
    // Dumps must not contain secrets.
    let password = tls.password.as_ref().map(|_| "********".to_owned());
    let all = [
        ("Password", &password),
        ("CA-file", &tls.ca),
        ("Certificate file", &tls.certificate),
        ("Key file", &tls.key),
    ];
    page.remark_if(all.iter().all(|(_, value)| value.is_none()), "Using autogen SSL context");
    for (key, value) in all {
        if let Some(value) = value {
            page.remark(format_args!("{key} : {value}"));
        }
    }
}

fn write_group(
    page: &mut Page,
    snapshot: &Snapshot,
    group: &VirtualServerGroup,
    standing: &BalancerSnapshot,
) {
    let users: Vec<(&VirtualServer, &VirtualServerSnapshot)> = snapshot
        .model
        .virtual_servers
        .iter()
        .zip(&standing.servers)
        .filter(|(server, _)| matches!(&server.service, Service::Group(name) if *name == group.name))
        .collect();
    let family_of = |server: &VirtualServer| server.family.unwrap_or(Family::V4);
    let has = |family: Family| {
        group.entries.iter().any(|entry| match entry.family() {
            Some(own) => own == family,
            None => users.iter().any(|(server, _)| family_of(server) == family),
        })
    };
    let (four, six) = (yes(has(Family::V4)), yes(has(Family::V6)));
    page.remark("------< Virtual server group >------");
    let families = format_args!("{}, IPv4 = {four}, IPv6 = {six}", group.name);
    page.object("Virtual Server Group", families);
    // Counts the real servers in the IPVS table, over the group's virtual servers that `chosen` selects.
    let listed = |chosen: &dyn Fn(&VirtualServer) -> bool| -> usize {
        let chosen = users.iter().filter(|(server, _)| chosen(server));
        chosen.flat_map(|(_, standing)| &standing.reals).filter(|real| real.is_listed).count()
    };
    let by = |protocol: Protocol| listed(&|server| server.protocol == Some(protocol));
    let by_protocol =
        format!("Alive: {} tcp, {} udp, {} sctp", by(Protocol::Tcp), by(Protocol::Udp), by(Protocol::Sctp));
    for entry in &group.entries {
        match entry {
            GroupEntry::Range { first, last, port } => {
                let range = if first == last { first.to_string() } else { format!("{first}-{last}") };
                let kind = if first == last { "VIP" } else { "VIP Range" };
                page.field(kind, format_args!("{range}, VPORT = {port}"));
                page.item(&by_protocol);
            }
            GroupEntry::Fwmark { mark, family } => {
                let only = match family {
                    Some(Family::V4) => " IPv4",
                    Some(Family::V6) => " IPv6",
                    None => "",
                };
                page.field("FWMARK", format_args!("{mark}{only}"));
                let by = |family: Family| listed(&|server| family_of(server) == family);
                let (four, six) = (by(Family::V4), by(Family::V6));
                page.item(format_args!("Alive: {four} IPv4, {six} IPv6"));
            }
        }
        page.item("reloaded = False");
    }
}

fn write_virtual_server(
    page: &mut Page,
    scripts: &mut Scripts,
    snapshot: &Snapshot,
    server: &VirtualServer,
    standing: &VirtualServerSnapshot,
) {
    let own = &server.defaults;
    page.remark("------< Virtual server >------");
    match &server.service {
        Service::Address { address, port } => {
            page.object("VS VIP", format_args!("{address}, VPORT = {port}"));
        }
        Service::Fwmark(mark) => page.object("VS FWMARK", mark),
        Service::Group(_) => page.object("VS GROUP", &standing.name),
    }
    page.optional_field("VirtualHost", &own.virtualhost);
    page.optional_field("SNMP name", &own.snmp_name.as_ref().map(|name| format!("'{name}'")));
    let family = if server.family == Some(Family::V6) { "inet6" } else { "inet" };
    page.field("Address family", family);
    page.field("connection timeout", precise_seconds(own.connect_timeout.unwrap_or(CONNECT_TIMEOUT)));
    page.field("delay_loop", precise_seconds(own.delay_loop.unwrap_or(DELAY_LOOP)));
    write_scheduler(page, server);
    page.field("protocol", server.protocol.map_or("none", protocol_name));
    page.note(format_args!("alpha is {}", on(own.alpha == Some(true))));
    page.note(format_args!("omega is {}", on(server.omega)));
    write_retries(page, own.retry, own.delay_before_retry, own.warmup);
    page.note(format_args!("Inhibit on failure is {}", on(own.inhibit == Some(true))));
    page.field("quorum", format_args!("{}, hysteresis = {}", server.quorum, server.hysteresis));
    for (key, script) in
        [("Quorum up notify script", &server.quorum_up), ("Quorum down notify script", &server.quorum_down)]
    {
        let command = script.as_ref().and_then(|script| scripts.command(script));
        page.optional_field(key, &command);
    }
    page.note_if(server.ha_suspend, "Using HA suspend");
    page.field("Using smtp notification", yes(standing.smtp_alert));
    let method = server.forwarding.unwrap_or(Forwarding::Nat);
    // keepalived uses a different key for GUE and GRE tunnels.
    let with_more = matches!(method, Forwarding::Tunnel(Tunnel::Gue { .. } | Tunnel::Gre { .. }));
    let key = if with_more { "forwarding method" } else { "default forwarding method" };
    page.field(key, forwarding(method));
    if let (Some(sorry), Some((name, is_listed))) = (&server.sorry_server, &standing.sorry) {
        write_sorry_server(page, sorry, name, *is_listed, standing.has_quorum, method);
    }
    page.field("VS alive", 1);
    page.field("quorum_state_up", u8::from(standing.has_quorum));
    page.field("reloaded", 0);
    for (real, standing) in server.real_servers.iter().zip(&standing.reals) {
        write_real_server(page, scripts, snapshot, real, server, standing);
    }
}

fn write_scheduler(page: &mut Page, server: &VirtualServer) {
    let name = server.scheduler.as_deref().unwrap_or("wlc");
    page.field("lvs_sched", name);
    page.field("Hashed", enabled(false));
    let [first, second, third] = server.scheduler_flags.map(enabled);
    if matches!(name, "sh" | "mh") {
        page.field(&format!("{name}-port"), second);
        page.field(&format!("{name}-fallback"), first);
    } else {
        page.field("flag-1", first);
        page.field("flag-2", second);
        page.field("flag-3", third);
    }
    page.field("One packet scheduling", enabled(server.one_packet));
    page.optional_field("persistence timeout", &server.persistence.map(|time| time.as_secs()));
    if let Some(granularity) = server.granularity.filter(|_| server.persistence.is_some()) {
        if server.family == Some(Family::V6) {
            page.field("persistence granularity", granularity);
        } else {
            page.field("persistence granularity", std::net::Ipv4Addr::from_bits(granularity));
        }
    }
}

fn write_sorry_server(
    page: &mut Page,
    sorry: &SorryServer,
    name: &str,
    is_listed: bool,
    has_quorum: bool,
    method: Forwarding,
) {
    page.field("sorry server", name);
    page.item(format_args!("forwarding method = {}", forwarding(sorry.forwarding.unwrap_or(method))));
    page.item(format_args!("Inhibit on failure is {}", on(sorry.inhibit)));
    page.item(format_args!("set = {}", u8::from(is_listed)));
    page.item(format_args!("alive = {}", u8::from(!has_quorum)));
}

fn protocol_name(protocol: Protocol) -> &'static str {
    match protocol {
        Protocol::Tcp => "TCP",
        Protocol::Udp => "UDP",
        Protocol::Sctp => "SCTP",
    }
}

#[cfg(test)]
#[path = "virtual_server_tests.rs"]
mod tests;
