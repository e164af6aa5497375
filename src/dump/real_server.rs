//! The `Real server` entries of `keepalived_check.data`.

use std::time::Duration;

use vrrpd_model::config::VirtualServer;
use vrrpd_model::config::virtual_server::{
    CONNECT_TIMEOUT, Checker, Checksum, DELAY_LOOP, Forwarding, RealServer, Service, Tunnel,
};
use vrrpd_proto::balancer::RealServerSnapshot;
use vrrpd_proto::engine::Snapshot;

use super::health_check::weight_of;
use super::page::Page;
use super::scripts::Scripts;
use super::values::{on, precise_seconds, yes};

pub(super) fn write_real_server(
    page: &mut Page,
    scripts: &mut Scripts,
    snapshot: &Snapshot,
    real: &RealServer,
    server: &VirtualServer,
    standing: &RealServerSnapshot,
) {
    let (own, inherited) = (&real.defaults, &server.defaults);
    let port = match server.service {
        Service::Address { port, .. } if real.port == 0 => port,
        Service::Address { .. } | Service::Fwmark(_) | Service::Group(_) => real.port,
    };
    let weight = standing.weight;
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
    for (key, script) in
        [("RS up notify script", &real.notify_up), ("RS down notify script", &real.notify_down)]
    {
        let command = script.as_ref().and_then(|script| scripts.command(script));
        page.optional_field(key, &command);
    }
    if let Some(name) = &own.virtualhost {
        page.note(format_args!(" VirtualHost = '{name}'"));
    }
    page.optional_field("SNMP name", &own.snmp_name);
    page.field("Using smtp notification", yes(standing.smtp_alert));
    page.field("initial weight", real.weight.unwrap_or(server.weight));
    page.field("effective weight", weight);
    page.field("previous effective_weight", 0);
    page.field("alive", u8::from(standing.is_alive));
    page.field("num failed checkers", standing.checks.iter().filter(|check| !check.is_up).count());
    page.field("RS set", u8::from(standing.is_listed));
    page.field("reloaded", 0);
    let model = &snapshot.model;
    let files = real.checkers.iter().filter_map(|checker| match checker {
        Checker::File(check) => {
            Some(format!("{}, weight {}", check.track_file, weight_of(check, &model.track_files)))
        }
        _ => None,
    });
    page.list("Tracked Files", files);
}

pub(super) fn write_retries(
    page: &mut Page,
    retry: Option<u32>,
    delay_before_retry: Option<Duration>,
    warmup: Option<Duration>,
) {
    page.optional_field("Retry count", &retry);
    page.optional_field("Retry delay", &delay_before_retry.map(precise_seconds));
    page.optional_field("Warmup", &warmup.map(precise_seconds));
}

pub(super) fn forwarding(method: Forwarding) -> String {
    let word = |checksum| match checksum {
        Checksum::None => ", no checksum",
        Checksum::Full => ", checksum",
        Checksum::Remote => ", remote checksum",
    };
    match method {
        Forwarding::Nat => "NAT".to_owned(),
        Forwarding::Direct => "DR".to_owned(),
        Forwarding::Tunnel(Tunnel::Ipip) => "TUN, type = IPIP".to_owned(),
        Forwarding::Tunnel(Tunnel::Gue { port, checksum }) => {
            format!("TUN, type = GUE, port = {port}{}", word(checksum))
        }
        Forwarding::Tunnel(Tunnel::Gre { checksum }) => format!("TUN, type = GRE{}", word(checksum)),
    }
}
