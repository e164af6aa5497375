//! The `vrrpd_*` metrics of the daemon and its instances. They follow Prometheus's naming conventions: base
//! units, `_total` and `_info`.

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::vrrp::{AdminState, Counters, NodeAlert, Reason, State};

use super::exposition::{Exposition, LabelSet};
use super::series::{InstanceView, Labelled, Vip};
use crate::api::{InstanceState, Timestamp, VipStatus};
use crate::state::{AdvertDelays, STATES, StateCache, family_name};

pub(super) const UP_HELP: &str =
    "Whether the daemon and its VRRP process respond. If not, no state is exported.";

/// Writes the metrics of the daemon, its instances, sync groups and track scripts.
pub(super) fn write(
    out: &mut Exposition,
    cache: &StateCache,
    instances: &[InstanceView<'_>],
    addresses: &[Vip<'_>],
    verdicts: &[VipStatus],
) {
    daemon(out, cache);

    let named = Labelled::new(instances, |(described, _)| LabelSet::new(&[("name", &described.name)]));
    instance_info(out, instances);
    states(out, cache, instances, &named);
    priorities(out, &named);
    admin_states(out, &named);
    conflicts(out, cache, instances);
    masters(out, instances);

    vip_states(out, addresses, verdicts);

    transitions(out, cache, instances);
    adverts(out, &named);
    releases(out, &named);
    packet_errors(out, instances, &named);
    groups(out, instances);

    let mut passes = out.gauge("vrrpd_script_ok", "Whether the vrrp_script passes.");
    for check in &cache.global().scripts {
        if let Some(ok) = check.passes {
            passes.sample(&[("script", &check.name)], u8::from(ok));
        }
    }

    delays(out, &cache.global().delays);
    out.counter("vrrpd_connections_reset_total", "TCP connections reset, so that their clients reconnect.")
        .sample(&[], cache.global().connections_reset);

    let mut family = out.counter("vrrpd_outage_seconds_total", "Duration of the outages that have ended.");
    for (described, _) in instances {
        let seconds = cache.outages.total(described.identity).as_secs_f64();
        family.sample(&[("name", &described.name)], format_args!("{seconds:.3}"));
    }
}

fn daemon(out: &mut Exposition, cache: &StateCache) {
    out.gauge("vrrpd_up", UP_HELP).sample(&[], 1);
    out.gauge("vrrpd_build_info", "The version of the running daemon.")
        .sample(&[("version", env!("CARGO_PKG_VERSION"))], 1);
    let daemon = cache.daemon();
    let help = "Starts of the VRRP process. 1 if it has never been restarted.";
    out.counter("vrrpd_worker_starts_total", help).sample(&[], daemon.worker_starts);
    let is_applied = daemon.reload.is_none_or(|(_, applied)| applied);
    let help = "Whether the last reload was applied. If not, the previous configuration is still running.";
    out.gauge("vrrpd_config_last_reload_successful", help).sample(&[], u8::from(is_applied));
    let help = "Unix time at which the running configuration was loaded.";
    let since = seconds(cache.clock().at(daemon.configured));
    out.gauge("vrrpd_config_last_reload_success_timestamp_seconds", help).sample(&[], since);
}

/// Formats a time as Unix seconds with millisecond precision.
fn seconds(Timestamp(at): Timestamp) -> String {
    format!("{}.{:03}", at.timestamp(), at.timestamp_subsec_millis())
}

fn instance_info(out: &mut Exposition, instances: &[InstanceView<'_>]) {
    let mut info = out.gauge(
        "vrrpd_instance_info",
        "The interface, VRID, address family, VRRP version and sync group of the instance.",
    );
    for (described, _) in instances {
        let labels = [
            ("name", described.name.as_str()),
            ("interface", described.interface.as_deref().unwrap_or_default()),
            ("vrid", &described.vrid.to_string()),
            ("family", family_name(described.family)),
            ("version", &described.version.to_string()),
            ("group", described.group.as_deref().unwrap_or_default()),
        ];
        info.sample(&labels, 1);
    }
}

fn states(out: &mut Exposition, cache: &StateCache, instances: &[InstanceView<'_>], named: &Labelled<'_>) {
    let help = "1 for the current state of the instance, 0 for the other states.";
    let mut family = out.gauge("vrrpd_instance_state", help);
    for (described, status) in instances {
        for state in STATES {
            let is_set = u8::from(state == status.state);
            family
                .sample(&[("name", &described.name), ("state", InstanceState::from(state).as_str())], is_set);
        }
    }

    let since = out.gauge(
        "vrrpd_instance_state_timestamp_seconds",
        "Unix time at which the instance entered its current state.",
    );
    named.write(since, |described, status| seconds(cache.entered(&described.name, status).0));
}

fn transitions(out: &mut Exposition, cache: &StateCache, instances: &[InstanceView<'_>]) {
    let mut family =
        out.counter("vrrpd_transitions_total", "State changes of the instance, by new state and reason.");
    let mut counted: FxHashMap<&str, Vec<(&str, &str)>> = FxHashMap::default();
    for (name, to, reason, count) in cache.transitions() {
        family.sample(&[("name", name), ("to", to), ("reason", reason)], count);
        counted.entry(name).or_default().push((to, reason));
    }

    // Prometheus's `increase` misses the first event of a series that appears with the value 1.
    let (master, backup) = (InstanceState::Master, InstanceState::Backup);
    for (described, _) in instances {
        let counted = counted.remove(described.name.as_str()).unwrap_or_default();
        let automatic: &[&str] =
            if described.has_failover { &[Reason::ClientProbe(None).code()] } else { &[] };
        for (to, reasons) in [
            (backup.as_str(), automatic),
            (master.as_str(), &Reason::TAKEOVER_CODES[..]),
            (backup.as_str(), &Reason::COMMANDED_CODES[..]),
        ] {
            for &reason in reasons.iter().filter(|reason| !counted.contains(&(to, reason))) {
                family.sample(&[("name", &described.name), ("to", to), ("reason", reason)], 0);
            }
        }
    }
}

fn priorities(out: &mut Exposition, named: &Labelled<'_>) {
    let priority = out.gauge(
        "vrrpd_instance_priority",
        "The effective priority of the instance, including the weights of tracked objects.",
    );
    named.write(priority, |_, status| status.priority.get());

    let configured =
        out.gauge("vrrpd_instance_configured_priority", "The configured priority of the instance.");
    named.write(configured, |described, _| described.priority);
}

fn admin_states(out: &mut Exposition, named: &Labelled<'_>) {
    let maintenance = out.gauge("vrrpd_instance_maintenance", "Whether the instance is in maintenance.");
    named.write(maintenance, |_, status| u8::from(has_admin_state(status, AdminState::Maintenance)));

    let help = "Whether preemption is suspended for the instance after a switchover.";
    let hold = out.gauge("vrrpd_instance_hold", help);
    named.write(hold, |_, status| u8::from(has_admin_state(status, AdminState::Hold)));
}

fn conflicts(out: &mut Exposition, cache: &StateCache, instances: &[InstanceView<'_>]) {
    let help = "1 while the instance is in conflict with another host, as in split brain.";
    let mut conflicts = out.gauge("vrrpd_instance_conflict", help);
    for (described, status) in instances {
        let on_link = status.conflicts.iter().map(|(_, conflict)| conflict.code());
        let from_nodes = cache.node_alerts.kinds(described.identity).map(NodeAlert::code);
        for kind in on_link.chain(from_nodes) {
            conflicts.sample(&[("name", &described.name), ("kind", kind)], 1);
        }
    }
}

fn masters(out: &mut Exposition, instances: &[InstanceView<'_>]) {
    let mut master = out.gauge(
        "vrrpd_instance_master_info",
        "The address of the MASTER from which a backup receives adverts.",
    );
    for (described, status) in instances {
        if status.state == State::Backup
            && let Some((address, _)) = status.master
        {
            master.sample(&[("name", &described.name), ("address", &address.to_string())], 1);
        }
    }
}

fn has_admin_state(status: &InstanceStatus, kind: AdminState) -> bool {
    status.admin_override.as_ref().is_some_and(|active| active.state == kind)
}

/// Writes whether this node holds each VIP, serves it, and could take it over.
fn vip_states(out: &mut Exposition, addresses: &[Vip<'_>], verdicts: &[VipStatus]) {
    let unanswered: FxHashSet<&String> =
        verdicts.iter().filter(|verdict| verdict.is_unanswered).map(|verdict| &verdict.name).collect();

    let mut seen = FxHashSet::default();
    let mut series = Vec::new();
    for Vip { instance: (described, status), address, .. } in addresses {
        let address = address.split('/').next().unwrap_or_default();
        // The same VIP may be configured on two interfaces.
        if !seen.insert((&described.name, address)) {
            continue;
        }

        // An instance in maintenance, or kept out of the election by its services, cannot take over a VIP.
        let is_eligible = !status.abstains() && !has_admin_state(status, AdminState::Maintenance);
        let is_held = is_eligible && status.state == State::Master;
        series.push(VipSeries {
            labels: LabelSet::new(&[("address", address), ("name", &described.name)]),
            is_held,
            is_served: is_held && !unanswered.contains(&described.name),
            is_ready: is_held || is_eligible && status.state == State::Backup,
        });
    }

    let mut family = out.gauge("vrrpd_address_held", "Whether this node holds the VIP.");
    for vip in &series {
        family.sample_of(&vip.labels, u8::from(vip.is_held));
    }

    let help = "Whether this node holds the VIP, and knows of no failing client probe.";
    let mut family = out.gauge("vrrpd_address_served", help);
    for vip in &series {
        family.sample_of(&vip.labels, u8::from(vip.is_served));
    }

    let help = "Whether this node holds the VIP or is eligible to take it over.";
    let mut family = out.gauge("vrrpd_address_ready", help);
    for vip in &series {
        family.sample_of(&vip.labels, u8::from(vip.is_ready));
    }
}

/// The labels and values of one VIP.
struct VipSeries {
    labels: LabelSet,
    is_held: bool,
    is_served: bool,
    is_ready: bool,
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

fn total_rejections(counters: &Counters) -> u64 {
    rejections(counters).iter().map(|(_, count)| count).sum()
}

fn adverts(out: &mut Exposition, named: &Labelled<'_>) {
    let help = "Adverts sent. An advert to several unicast peers counts once.";
    let sent = out.counter("vrrpd_adverts_sent_total", help);
    named.write(sent, |_, status| status.counters.sent);

    let received = out.counter("vrrpd_adverts_received_total", "Adverts received and accepted.");
    named.write(received, |_, status| status.counters.received);
}

fn releases(out: &mut Exposition, named: &Labelled<'_>) {
    let sent = out.counter("vrrpd_releases_sent_total", "Adverts sent with priority 0, to release the VIPs.");
    named.write(sent, |_, status| status.counters.release_sent);

    let received = out.counter("vrrpd_releases_received_total", "Adverts received with priority 0.");
    named.write(received, |_, status| status.counters.release_received);
}

fn packet_errors(out: &mut Exposition, instances: &[InstanceView<'_>], named: &Labelled<'_>) {
    let rejected = out.counter("vrrpd_packets_rejected_total", "VRRP packets rejected.");
    named.write(rejected, |_, status| total_rejections(&status.counters));

    let help = "Adverts whose VIP list differs from the configured one.";
    let mismatches = out.counter("vrrpd_address_list_mismatches_total", help);
    named.write(mismatches, |_, status| status.counters.address_list_errors);

    let help = "VRRP packets rejected, by reason.";
    let mut family = out.counter("vrrpd_packets_rejected_by_reason_total", help);
    for (described, status) in instances {
        for (reason, count) in rejections(&status.counters) {
            if count > 0 {
                family.sample(&[("name", &described.name), ("reason", reason)], count);
            }
        }
    }
}

/// Writes the state of each sync group. All members have the same state, so the first one represents the
/// group.
fn groups(out: &mut Exposition, instances: &[InstanceView<'_>]) {
    let help = "1 for the current state of the sync group, 0 for the other states.";
    let mut family = out.gauge("vrrpd_group_state", help);
    let mut seen = FxHashSet::default();
    for (described, status) in instances {
        let Some(group) = described.group.as_deref().filter(|group| seen.insert(*group)) else { continue };
        for one in STATES {
            family.sample(
                &[("group", group), ("state", InstanceState::from(one).as_str())],
                u8::from(one == status.state),
            );
        }
    }
}

fn delays(out: &mut Exposition, delays: &AdvertDelays) {
    let help = "Delay between the scheduled and the actual sending of an advert.";
    let mut family = out.family("vrrpd_advert_delay_seconds", "histogram", help);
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
