//! The `vrrpd_*` metrics of the daemon and its instances. They follow Prometheus's naming conventions: base
//! units, `_total` and `_info`.

use std::collections::HashSet;
use std::fmt::Display;
use std::time::Duration;

use vrrpd_model::units::Family;
use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::vrrp::{AdminState, Counters, State};

use super::exposition::{Exposition, Kind};
use super::series::{InstanceView, Vip};
use crate::api::Timestamp;
use crate::state::{AdvertDelays, StateCache, state_name};

const STATES: [State; 4] = [State::Init, State::Backup, State::Master, State::Fault];

/// Help text of `vrrpd_up`.
pub(super) const UP_HELP: &str = "Whether the daemon answers; if not, all other metrics are omitted.";

/// Writes the metrics of the daemon, its instances, sync groups and track scripts.
pub(super) fn write(
    out: &mut Exposition,
    cache: &StateCache,
    instances: &[InstanceView<'_>],
    addresses: &[Vip<'_>],
) {
    daemon(out, cache);
    states(out, cache, instances);
    served(out, addresses);
    transitions(out, cache);
    packets(out, instances);
    groups(out, instances);
    let mut passes = out.family("vrrpd_script_ok", Kind::Gauge, "Whether a check passes.");
    for check in &cache.global().checks {
        if let Some(ok) = check.passes {
            passes.sample(&[("script", &check.name)], u8::from(ok));
        }
    }
    delays(out, &cache.global().delays);
}

fn daemon(out: &mut Exposition, cache: &StateCache) {
    out.single("vrrpd_up", Kind::Gauge, UP_HELP, 1);
    let version = env!("CARGO_PKG_VERSION");
    out.family("vrrpd_build_info", Kind::Gauge, "Which daemon runs.").sample(&[("version", version)], 1);
    let daemon = cache.daemon();
    let help = "Workers that were started; 1 if none has died.";
    out.single("vrrpd_worker_starts_total", Kind::Counter, help, daemon.workers);
    let runs = daemon.reload.is_none_or(|(_, applied)| applied);
    let help = "Whether the configuration of the last reload runs; if not, the one before it does.";
    out.single("vrrpd_config_last_reload_successful", Kind::Gauge, help, u8::from(runs));
    let help = "Since when the configuration runs.";
    let since = seconds(cache.unix(daemon.configured));
    out.single("vrrpd_config_last_reload_success_timestamp_seconds", Kind::Gauge, help, since);
}

/// Formats a duration as seconds with millisecond precision.
fn seconds(time: Duration) -> String {
    format!("{}.{:03}", time.as_secs(), time.subsec_millis())
}

/// Writes a metric family with one sample for each instance that has a value.
fn each<T: Display>(
    out: &mut Exposition,
    (name, kind, help): (&'static str, Kind, &'static str),
    instances: &[InstanceView<'_>],
    value: impl Fn(&InstanceView<'_>) -> Option<T>,
) {
    let mut family = out.family(name, kind, help);
    for instance_view in instances {
        if let Some(value) = value(instance_view) {
            family.sample(&[("name", &instance_view.0.name)], value);
        }
    }
}

fn states(out: &mut Exposition, cache: &StateCache, instances: &[InstanceView<'_>]) {
    let mut info = out.family("vrrpd_instance_info", Kind::Gauge, "What an instance is.");
    for (described, _) in instances {
        let labels = [
            ("name", described.name.as_str()),
            ("interface", described.interface.as_deref().unwrap_or_default()),
            ("vrid", &described.vrid.to_string()),
            ("family", if described.family == Family::V4 { "ipv4" } else { "ipv6" }),
            ("version", &described.version.to_string()),
            ("group", described.group.as_deref().unwrap_or_default()),
        ];
        info.sample(&labels, 1);
    }
    let mut state =
        out.family("vrrpd_instance_state", Kind::Gauge, "1 for the state of an instance, 0 for others.");
    for (described, status) in instances {
        for one in STATES {
            let is_set = u8::from(one == status.state);
            state.sample(&[("name", &described.name), ("state", state_name(one))], is_set);
        }
    }
    let since = ("vrrpd_instance_state_timestamp_seconds", Kind::Gauge, "When it entered that state.");
    each(out, since, instances, |(described, status)| {
        let Timestamp(at) = cache.entered(&described.name, status).0;
        Some(format!("{}.{:03}", at.timestamp(), at.timestamp_subsec_millis()))
    });
    let priority = ("vrrpd_instance_priority", Kind::Gauge, "The priority that counts.");
    each(out, priority, instances, |(_, status)| Some(status.priority.get()));
    let configured =
        ("vrrpd_instance_configured_priority", Kind::Gauge, "The priority of the configuration.");
    each(out, configured, instances, |(described, _)| Some(described.priority));
    let maintenance = ("vrrpd_instance_maintenance", Kind::Gauge, "Whether it is in maintenance.");
    each(out, maintenance, instances, |(_, status)| {
        Some(u8::from(has_admin_state(status, AdminState::Maintenance)))
    });
    let hold = (
        "vrrpd_instance_hold",
        Kind::Gauge,
        "Whether it leaves its addresses to another node since a switchover.",
    );
    each(out, hold, instances, |(_, status)| Some(u8::from(has_admin_state(status, AdminState::Hold))));
    let mut conflict = out.family(
        "vrrpd_instance_conflict",
        Kind::Gauge,
        "1 while an instance is in conflict with another host.",
    );
    for (described, status) in instances {
        for (_, what) in &status.conflicts {
            conflict.sample(&[("name", &described.name), ("kind", what.code())], 1);
        }
    }
    let mut master = out.family("vrrpd_instance_master_info", Kind::Gauge, "Whom a backup follows.");
    for (described, status) in instances.iter().filter(|(_, status)| status.state == State::Backup) {
        if let Some((address, _)) = status.master {
            master.sample(&[("name", &described.name), ("address", &address.to_string())], 1);
        }
    }
}

fn has_admin_state(status: &InstanceStatus, duty: AdminState) -> bool {
    status.ordered.as_ref().is_some_and(|ordered| ordered.duty == duty)
}

fn served(out: &mut Exposition, addresses: &[Vip<'_>]) {
    let families: [(_, _, &[State]); 2] = [
        ("vrrpd_address_served", "Whether this node has the address.", &[State::Master]),
        (
            "vrrpd_address_ready",
            "Whether this node has the address or would take it over.",
            &[State::Master, State::Backup],
        ),
    ];
    for (name, help, states) in families {
        let mut family = out.family(name, Kind::Gauge, help);
        let mut seen = HashSet::new();
        for held in addresses {
            let (described, status) = held.instance;
            let address = held.address.split('/').next().unwrap_or_default();
            // The same VIP may be configured on two interfaces.
            if seen.insert((&described.name, address)) {
                // An instance in maintenance, or kept out of the election by its services, cannot take over a
                // VIP.
                let abstains = status.takeover.as_ref().is_some_and(|takeover| takeover.abstains);
                let is_set = states.contains(&status.state)
                    && !has_admin_state(status, AdminState::Maintenance)
                    && !abstains;
                let is_set = u8::from(is_set);
                family.sample(&[("address", address), ("name", &described.name)], is_set);
            }
        }
    }
}

fn transitions(out: &mut Exposition, cache: &StateCache) {
    let mut family =
        out.family("vrrpd_transitions_total", Kind::Counter, "Changes of state, by what led to them.");
    for (name, to, reason, count) in cache.transitions() {
        family.sample(&[("name", name), ("to", to), ("reason", reason)], count);
    }
}

/// Returns the counters of rejected packets, each with its `reason` label.
fn rejections(counters: &Counters) -> [(&'static str, u64); 15] {
    [
        ("length", counters.length_errors),
        ("hop_limit", counters.hop_limit_errors),
        ("type", counters.type_errors),
        ("interval", counters.interval_errors),
        ("version", counters.version_errors),
        ("checksum", counters.checksum_errors),
        ("source", counters.source_errors),
        ("authentication_type", counters.auth_type_errors),
        ("authentication_mismatch", counters.auth_mismatches),
        ("authentication", counters.auth_failures),
        ("hmac_missing", counters.hmac_missing),
        ("hmac_malformed", counters.hmac_malformed),
        ("hmac_unknown_key", counters.hmac_unknown_keys),
        ("hmac_invalid", counters.hmac_invalid),
        ("hmac_stale_or_replayed", counters.hmac_stale + counters.hmac_replays),
    ]
}

fn packets(out: &mut Exposition, instances: &[InstanceView<'_>]) {
    type Getter = fn(&Counters) -> u64;
    let families: [(_, _, Getter); 6] = [
        ("vrrpd_adverts_sent_total", "Adverts sent; those for several peers count once.", |c| c.sent),
        ("vrrpd_adverts_received_total", "Adverts that were accepted.", |c| c.received),
        ("vrrpd_releases_sent_total", "Adverts of priority 0 sent: the addresses were given up.", |c| {
            c.release_sent
        }),
        ("vrrpd_releases_received_total", "Adverts of priority 0 received.", |c| c.release_received),
        ("vrrpd_packets_rejected_total", "Packets that were rejected.", |c| {
            rejections(c).iter().map(|(_, count)| count).sum()
        }),
        (
            "vrrpd_address_list_mismatches_total",
            "Adverts with other addresses than ours, which count all the same.",
            |c| c.address_list_errors,
        ),
    ];
    for (name, help, count) in families {
        each(out, (name, Kind::Counter, help), instances, |(_, status)| Some(count(&status.counters)));
    }
    let help = "Packets that were rejected, by what was wrong with them.";
    let mut family = out.family("vrrpd_packets_rejected_by_reason_total", Kind::Counter, help);
    for (described, status) in instances {
        for (reason, count) in rejections(&status.counters).into_iter().filter(|(_, count)| *count > 0) {
            family.sample(&[("name", &described.name), ("reason", reason)], count);
        }
    }
}

/// Writes the state of each sync group. All members have the same state, so the first one represents the
/// group.
fn groups(out: &mut Exposition, instances: &[InstanceView<'_>]) {
    let help = "1 for the state of a sync group, 0 for others.";
    let mut family = out.family("vrrpd_group_state", Kind::Gauge, help);
    let mut seen = HashSet::new();
    for (described, status) in instances {
        let Some(group) = described.group.as_deref().filter(|group| seen.insert(*group)) else { continue };
        for one in STATES {
            family.sample(&[("group", group), ("state", state_name(one))], u8::from(one == status.state));
        }
    }
}

fn delays(out: &mut Exposition, delays: &AdvertDelays) {
    let help = "How much later than planned adverts were sent.";
    let mut family = out.family("vrrpd_advert_delay_seconds", Kind::Histogram, help);
    let mut all = 0;
    for (limit, count) in AdvertDelays::LIMITS.iter().map(|limit| limit.as_secs_f64()).zip(delays.counts) {
        all += count;
        family.sample_with_suffix("_bucket", &[("le", &limit.to_string())], all);
    }
    all += delays.beyond;
    family.sample_with_suffix("_bucket", &[("le", "+Inf")], all);
    family.sample_with_suffix("_sum", &[], delays.sum.as_secs_f64());
    family.sample_with_suffix("_count", &[], all);
}
