//! `keepalived_check.data`: the virtual servers, their real servers and their health checks.

use std::net::Ipv4Addr;
use std::time::Duration;

use vrrpd_model::config::virtual_server::{
    CONNECT_TIMEOUT, Checker, Checksum, DELAY_LOOP, Forwarding, Protocol, RealServer, Service, Tunnel,
};
use vrrpd_model::config::{TableAtStop, VirtualServer};
use vrrpd_model::units::Family;
use vrrpd_proto::balancer::{BalancerSnapshot, RealServerSnapshot, VirtualServerSnapshot};
use vrrpd_proto::engine::Snapshot;

use super::global::{write_fifo, write_global};
use super::health_check::{weight_of, write_check, write_track_file};
use super::page::Page;
use super::values::{enabled, on, precise_seconds, yes};
use super::virtual_server_group::write_group;

/// Renders `keepalived_check.data` from the state that the checker process reports.
pub(super) fn check_data(snapshot: &Snapshot, balancer: &BalancerSnapshot) -> String {
    let mut page = Page::new(snapshot);
    let model = &snapshot.model;
    write_global(&mut page);
    write_ipvs_settings(&mut page);
    write_tls(&mut page);
    page.section("LVS Topology");
    page.top_level("System is compiled with LVS v1.2.1");
    for group in &model.virtual_server_groups {
        write_group(&mut page, group, balancer);
    }
    let servers = || model.virtual_servers.iter().zip(&balancer.servers);
    for (server, state) in servers() {
        write_virtual_server(&mut page, server, state);
    }
    if servers().any(|(server, _)| server.real_servers.iter().any(|real| !real.checkers.is_empty())) {
        page.section("Health checkers");
    }
    for (server, state) in servers() {
        for (real, real_state) in server.real_servers.iter().zip(&state.reals) {
            for (checker, check) in real.checkers.iter().zip(&real_state.checks) {
                page.top_level(format_args!("{} -> {}", state.name, real_state.name));
                write_check(&mut page, checker, check, state.is_suspended);
            }
        }
    }
    page.section_with("Checker track files", &model.track_files, |page, file| {
        write_track_file(page, file, balancer)
    });
    page.into_text()
}

fn write_ipvs_settings(page: &mut Page) {
    let global = &page.snapshot().model.global;
    let balancing = &global.balancing;
    page.object("Checkers log all failures", balancing.log_all_failures);
    let seconds = |timeout: Option<Duration>| timeout.map(|timeout| timeout.as_secs());
    page.optional_object("LVS TCP timeout", &seconds(balancing.timeouts.tcp));
    page.optional_object("LVS TCP FIN timeout", &seconds(balancing.timeouts.tcp_fin));
    page.optional_object("LVS UDP timeout", &seconds(balancing.timeouts.udp));
    page.object("LVS flush", balancing.flush_at_start);
    let at_stop = match balancing.at_stop {
        TableAtStop::Emptied => "disabled",
        TableAtStop::ServicesRemoved => "VS",
        TableAtStop::Flushed => "full",
    };
    page.object("LVS flush on stop", at_stop);
    for fifo in global.fifos.iter().filter(|fifo| fifo.virtual_servers_only) {
        write_fifo(page, "LVS", fifo);
    }
}

/// Writes the `SSL definitions` section if any `SSL_GET` check exists.
fn write_tls(page: &mut Page) {
    let model = &page.snapshot().model;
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
    page.top_level_if(all.iter().all(|(_, value)| value.is_none()), "Using autogen SSL context");
    for (key, value) in all {
        if let Some(value) = value {
            page.top_level(format_args!("{key} : {value}"));
        }
    }
}

fn write_virtual_server(page: &mut Page, server: &VirtualServer, state: &VirtualServerSnapshot) {
    let own = &server.defaults;
    page.top_level("------< Virtual server >------");
    match &server.service {
        Service::Address { address, port } => {
            page.object("VS VIP", format_args!("{address}, VPORT = {port}"));
        }
        Service::Fwmark(mark) => page.object("VS FWMARK", mark),
        Service::Group(_) => page.object("VS GROUP", &state.name),
    }
    page.optional_field("VirtualHost", &own.virtualhost);
    page.optional_field("SNMP name", &own.snmp_name.as_ref().map(|name| format!("'{name}'")));
    let family = if server.family == Some(Family::V6) { "inet6" } else { "inet" };
    page.field("Address family", family);
    page.field("connection timeout", precise_seconds(own.connect_timeout.unwrap_or(CONNECT_TIMEOUT)));
    page.field("delay_loop", precise_seconds(own.delay_loop.unwrap_or(DELAY_LOOP)));
    write_scheduler(page, server);
    page.field("protocol", server.protocol.map_or("none", Protocol::name));
    page.note(format_args!("alpha is {}", on(own.alpha == Some(true))));
    page.note(format_args!("omega is {}", on(server.omega)));
    write_retries(page, own.retry, own.delay_before_retry, own.warmup);
    page.note(format_args!("Inhibit on failure is {}", on(own.inhibit == Some(true))));
    page.field("quorum", format_args!("{}, hysteresis = {}", server.quorum, server.hysteresis));
    page.script_field("Quorum up notify script", server.quorum_up.as_ref());
    page.script_field("Quorum down notify script", server.quorum_down.as_ref());
    page.note_if(server.ha_suspend, "Using HA suspend");
    page.field("Using smtp notification", yes(state.smtp_alert));
    let method = server.forwarding.unwrap_or(Forwarding::Nat);
    // keepalived uses a different key for GUE and GRE tunnels.
    let has_tunnel_options = matches!(method, Forwarding::Tunnel(Tunnel::Gue { .. } | Tunnel::Gre { .. }));
    let key = if has_tunnel_options { "forwarding method" } else { "default forwarding method" };
    page.field(key, forwarding(method));
    if let (Some(sorry), Some((name, is_listed))) = (&server.sorry_server, &state.sorry) {
        page.field("sorry server", name);
        page.item(format_args!("forwarding method = {}", forwarding(sorry.forwarding.unwrap_or(method))));
        page.item(format_args!("Inhibit on failure is {}", on(sorry.inhibit)));
        page.item(format_args!("set = {}", u8::from(*is_listed)));
        page.item(format_args!("alive = {}", u8::from(!state.has_quorum)));
    }
    page.field("VS alive", 1);
    page.field("quorum_state_up", u8::from(state.has_quorum));
    page.field("reloaded", 0);
    for (real, state) in server.real_servers.iter().zip(&state.reals) {
        write_real_server(page, real, server, state);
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
            page.field("persistence granularity", Ipv4Addr::from_bits(granularity));
        }
    }
}

fn write_real_server(page: &mut Page, real: &RealServer, server: &VirtualServer, state: &RealServerSnapshot) {
    let (own, inherited) = (&real.defaults, &server.defaults);
    let port = match server.service {
        Service::Address { port, .. } if real.port == 0 => port,
        Service::Address { .. } | Service::Fwmark(_) | Service::Group(_) => real.port,
    };
    let weight = state.weight;
    page.note("------< Real server >------");
    let place = format_args!("{}, RPORT = {port}, WEIGHT = {weight} EFF WEIGHT = {weight}", real.address);
    page.field("RIP", place);
    let method = real.forwarding.or(server.forwarding).unwrap_or(Forwarding::Nat);
    page.field("forwarding method", forwarding(method));
    page.note(format_args!("Alpha is {}", on(own.alpha.or(inherited.alpha) == Some(true))));
    let timeout = own.connect_timeout.or(inherited.connect_timeout).unwrap_or(CONNECT_TIMEOUT);
    page.field("connection timeout", precise_seconds(timeout));
    let limits = format_args!("{} -> {}", real.lower_threshold, real.upper_threshold);
    page.field("connection limit range", limits);
    page.field("Delay loop", precise_seconds(own.delay_loop.or(inherited.delay_loop).unwrap_or(DELAY_LOOP)));
    let delay = own.delay_before_retry.or(inherited.delay_before_retry);
    write_retries(page, own.retry.or(inherited.retry), delay, own.warmup.or(inherited.warmup));
    let inhibits = own.inhibit.or(inherited.inhibit) == Some(true);
    page.note(format_args!("Inhibit on failure is {}", on(inhibits)));
    page.script_field("RS up notify script", real.notify_up.as_ref());
    page.script_field("RS down notify script", real.notify_down.as_ref());
    if let Some(name) = &own.virtualhost {
        page.note(format_args!(" VirtualHost = '{name}'"));
    }
    page.optional_field("SNMP name", &own.snmp_name);
    page.field("Using smtp notification", yes(state.smtp_alert));
    page.field("initial weight", real.weight.unwrap_or(server.weight));
    page.field("effective weight", weight);
    page.field("previous effective_weight", 0);
    page.field("alive", u8::from(state.is_alive));
    page.field("num failed checkers", state.checks.iter().filter(|check| !check.is_up).count());
    page.field("RS set", u8::from(state.is_listed));
    page.field("reloaded", 0);
    let model = &page.snapshot().model;
    let files = real.checkers.iter().filter_map(|checker| match checker {
        Checker::File(check) => {
            Some(format!("{}, weight {}", check.track_file, weight_of(check, &model.track_files)))
        }
        _ => None,
    });
    page.list("Tracked Files", files);
}

fn write_retries(page: &mut Page, retry: Option<u32>, delay: Option<Duration>, warmup: Option<Duration>) {
    page.optional_field("Retry count", &retry);
    page.optional_field("Retry delay", &delay.map(precise_seconds));
    page.optional_field("Warmup", &warmup.map(precise_seconds));
}

fn forwarding(method: Forwarding) -> String {
    let checksum_text = |checksum| match checksum {
        Checksum::None => ", no checksum",
        Checksum::Full => ", checksum",
        Checksum::Remote => ", remote checksum",
    };
    match method {
        Forwarding::Nat => "NAT".to_owned(),
        Forwarding::Direct => "DR".to_owned(),
        Forwarding::Tunnel(Tunnel::Ipip) => "TUN, type = IPIP".to_owned(),
        Forwarding::Tunnel(Tunnel::Gue { port, checksum }) => {
            format!("TUN, type = GUE, port = {port}{}", checksum_text(checksum))
        }
        Forwarding::Tunnel(Tunnel::Gre { checksum }) => format!("TUN, type = GRE{}", checksum_text(checksum)),
    }
}

#[cfg(test)]
mod tests;
