//! Compares the virtual and real servers of the `Model` with a recorded dump of keepalived.
//!
//! The dump is recorded because keepalived exits before it writes one if the kernel lacks IPVS. The `Model`
//! keeps the settings of each level separately, so inherited values are resolved here as keepalived does.

use std::fmt::Write;
use std::path::Path;
use std::time::Duration;

use vrrpd::config::model::virtual_server::{
    Checksum, Defaults, Forwarding, Protocol, RealServer, Service, Tunnel,
};
use vrrpd::config::model::{Model, VirtualServer};
use vrrpd::config::{Level, Request, read};

use super::compare::{Difference, Expected};
use super::text::{Dump, Object};
use super::values::{command, enabled, flag, one};
use crate::compat::differential::lab::ID;

/// A recorded excerpt of keepalived's dump: the sections on virtual servers and health checks.
const RECORDED: &str = include_str!("../../../../fixtures/dumps/lvs.data");
/// The defaults of `connect_timeout` and `delay_loop`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const DELAY_LOOP: Duration = Duration::from_secs(60);

/// The expected fields of an object, by key.
type Fields = Vec<(&'static str, Expected)>;

/// Compares a recorded dump of keepalived with the `Model` that vrrpd parses from the same configuration. Returns the
/// number of compared fields, and the differences.
pub(crate) fn compare_recorded() -> (usize, Vec<String>) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/dumps/lvs.conf");
    let level = Level::Offline;
    let reading = read(&Request {
        file: &file,
        config_id: ID,
        has_explicit_id: true,
        strict_includes: false,
        level,
        vrrp_only: false,
        namespace: None,
    });
    let model = reading.model.unwrap();
    let dump = Dump::parse(&with_real_servers_as_objects());
    let theirs: Vec<&Object> = dump.objects.iter().filter(|object| is_server(object)).collect();
    let ours: Vec<(String, Fields)> =
        model.virtual_servers.iter().flat_map(|server| all_of(server, &model)).collect();
    let mut errors = Vec::new();
    let names = (theirs.iter().map(|object| title(object)), ours.iter().map(|(title, _)| title.clone()));
    let names: (Vec<String>, Vec<String>) = (names.0.collect(), names.1.collect());
    if names.0 != names.1 {
        errors.push(format!("recorded/lvs: keepalived has {:?}, we have {:?}", names.0, names.1));
        return (0, errors);
    }
    for (theirs, (title, fields)) in theirs.iter().zip(&ours) {
        errors.extend(fields.iter().filter_map(|(key, ours)| difference(theirs, title, key, ours)));
    }
    (ours.iter().map(|(_, fields)| fields.len()).sum(), errors)
}

/// Returns keepalived's recorded dump, re-indented so that each real server is parsed as a separate entry.
fn with_real_servers_as_objects() -> String {
    let lines = RECORDED.lines().filter(|line| !line.contains("------<"));
    lines.fold(String::new(), |mut text, line| {
        let line = line.strip_prefix("   RIP = ").map_or(line.to_owned(), |rest| format!(" RIP = {rest}"));
        writeln!(text, "{line}").unwrap();
        text
    })
}

fn is_server(object: &Object) -> bool {
    ["VS VIP", "VS GROUP", "RIP"].contains(&object.kind.as_str())
}

/// Returns the heading of an entry in keepalived's dump, without a real server's current weight.
fn title(object: &Object) -> String {
    let name = object.name.split(", WEIGHT").next().unwrap_or(&object.name);
    format!("{} = {name}", object.kind)
}

fn difference(theirs: &Object, title: &str, key: &str, ours: &Expected) -> Option<String> {
    let found = theirs.values(key).map(<[String]>::to_vec);
    // The sorry server's address is followed by its runtime state.
    let found = found.map(|values| if key == "sorry server" { values[..1].to_vec() } else { values });
    (found != *ours).then(|| {
        let shown =
            |values: &Expected| values.as_ref().map_or("nothing".to_owned(), |values| format!("{values:?}"));
        let (theirs, ours) = (shown(&found), shown(ours));
        let difference = Difference { object: title.to_owned(), key: key.to_owned(), theirs, ours };
        format!("recorded/lvs: {difference}")
    })
}

fn all_of(server: &VirtualServer, model: &Model) -> Vec<(String, Fields)> {
    let virtual_server = (opening(server), virtual_fields(server, model));
    let service_port = match server.service {
        Service::Address { port, .. } => port,
        Service::Fwmark(_) | Service::Group(_) => 0,
    };
    let real = |real: &RealServer| {
        // Port 0 means the port of the virtual server.
        let port = if real.port == 0 { service_port } else { real.port };
        (format!("RIP = {}, RPORT = {port}", real.address), real_fields(real, server, model))
    };
    std::iter::once(virtual_server).chain(server.real_servers.iter().map(real)).collect()
}

fn opening(server: &VirtualServer) -> String {
    match &server.service {
        Service::Address { address, port } => format!("VS VIP = {address}, VPORT = {port}"),
        Service::Fwmark(mark) => format!("VS FWMARK = {mark}"),
        Service::Group(name) => format!("VS GROUP = [{name}]:0"),
    }
}

fn virtual_fields(server: &VirtualServer, model: &Model) -> Fields {
    let own = &server.defaults;
    let mut fields = vec![
        ("VirtualHost", own.virtualhost.as_ref().and_then(one)),
        ("connection timeout", one(seconds(own.connect_timeout.unwrap_or(CONNECT_TIMEOUT)))),
        ("delay_loop", one(seconds(own.delay_loop.unwrap_or(DELAY_LOOP)))),
        ("lvs_sched", one(server.scheduler.as_deref().unwrap_or("wlc"))),
        ("One packet scheduling", enabled(server.one_packet)),
        ("persistence timeout", server.persistence.and_then(|time| one(time.as_secs()))),
        ("protocol", server.protocol.and_then(|protocol| one(protocol_name(protocol)))),
        ("omega is ON", flag(server.omega)),
        ("alpha is ON", flag(own.alpha == Some(true))),
        ("Inhibit on failure is ON", flag(own.inhibit == Some(true))),
        ("quorum", one(format!("{}, hysteresis = {}", server.quorum, server.hysteresis))),
        ("Quorum up notify script", server.quorum_up.as_ref().and_then(|script| one(command(script, model)))),
        (
            "Quorum down notify script",
            server.quorum_down.as_ref().and_then(|script| one(command(script, model))),
        ),
        ("default forwarding method", one(forwarding(server.forwarding))),
        ("sorry server", sorry_server(server)),
    ];
    fields.extend(retries(own, &Defaults::default()));
    fields
}

fn real_fields(real: &RealServer, server: &VirtualServer, model: &Model) -> Fields {
    let (own, above) = (&real.defaults, &server.defaults);
    let timeout = own.connect_timeout.or(above.connect_timeout).unwrap_or(CONNECT_TIMEOUT);
    let delay = own.delay_loop.or(above.delay_loop).unwrap_or(DELAY_LOOP);
    let mut fields = vec![
        ("forwarding method", one(forwarding(real.forwarding.or(server.forwarding)))),
        ("connection timeout", one(seconds(timeout))),
        ("Delay loop", one(seconds(delay))),
        ("connection limit range", one(format!("{} -> {}", real.lower_threshold, real.upper_threshold))),
        ("Alpha is ON", flag(own.alpha.or(above.alpha) == Some(true))),
        ("Inhibit on failure is ON", flag(own.inhibit.or(above.inhibit) == Some(true))),
        ("initial weight", one(real.weight.unwrap_or(server.weight))),
        ("RS up notify script", real.notify_up.as_ref().and_then(|script| one(command(script, model)))),
        ("RS down notify script", real.notify_down.as_ref().and_then(|script| one(command(script, model)))),
    ];
    fields.extend(retries(own, above));
    fields
}

fn retries(own: &Defaults, above: &Defaults) -> Fields {
    let delay = own.delay_before_retry.or(above.delay_before_retry);
    vec![
        ("Retry count", own.retry.or(above.retry).and_then(one)),
        ("Retry delay", delay.and_then(|delay| one(seconds(delay)))),
        ("Warmup", own.warmup.or(above.warmup).and_then(|warmup| one(seconds(warmup)))),
    ]
}

fn sorry_server(server: &VirtualServer) -> Expected {
    let sorry = server.sorry_server.as_ref()?;
    let protocol =
        server.protocol.map_or("none".to_owned(), |protocol| protocol_name(protocol).to_lowercase());
    one(format!("[{}]:{protocol}:{}", sorry.address, sorry.port))
}

fn protocol_name(protocol: Protocol) -> &'static str {
    match protocol {
        Protocol::Tcp => "TCP",
        Protocol::Udp => "UDP",
        Protocol::Sctp => "SCTP",
    }
}

fn forwarding(method: Option<Forwarding>) -> String {
    let tunnel = match method {
        None | Some(Forwarding::Nat) => return "NAT".to_owned(),
        Some(Forwarding::Direct) => return "DR".to_owned(),
        Some(Forwarding::Tunnel(tunnel)) => tunnel,
    };
    match tunnel {
        Tunnel::Ipip => "TUN".to_owned(),
        Tunnel::Gue { port, checksum } => {
            format!("TUN, type = GUE, port = {port}{}", checksum_suffix(checksum))
        }
        Tunnel::Gre { checksum } => format!("TUN, type = GRE{}", checksum_suffix(checksum)),
    }
}

fn checksum_suffix(checksum: Checksum) -> &'static str {
    match checksum {
        Checksum::None => "",
        Checksum::Full => ", checksum",
        Checksum::Remote => ", remote checksum",
    }
}

fn seconds(time: Duration) -> String {
    format!("{:.6}", time.as_secs_f64())
}
