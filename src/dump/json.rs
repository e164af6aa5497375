//! `keepalived.json`: the instances and their counters. The keys, their order and their types are
//! keepalived's.

use std::time::Duration;

use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use vrrpd_control::state_number;
use vrrpd_model::config::{
    Authentication, Command, JsonVersion, ParameterMatch, Preemption, Probe, SyncGroup, Test, TrackScript,
    VirtualAddress,
};
use vrrpd_model::units::Priority;
use vrrpd_proto::engine::{InstanceSnapshot, Snapshot};
use vrrpd_proto::track::Quorum;
use vrrpd_proto::vrrp::{Counters, State};

use super::instance::{groups_by_member, not_inherited};
use super::route::{route, rule};
use super::scripts::Scripts;
use super::values::virtual_address;

/// A JSON object whose keys keep their order. As in keepalived, members that are null or an empty array are omitted.
struct Object(Vec<(&'static str, Value)>);

impl Serialize for Object {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let is_omitted = |value: &Value| value.is_null() || value.as_array().is_some_and(Vec::is_empty);
        serializer.collect_map(
            self.0.iter().filter(|(_, value)| !is_omitted(value)).map(|(key, value)| (key, value)),
        )
    }
}

/// The JSON array of all VRRP instances. The elements are built one at a time, because there may be tens of thousands.
struct Instances<'s>(&'s Snapshot);

impl Serialize for Instances<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(snapshot) = *self;
        let mut scripts = Scripts::new(&snapshot.model);
        let groups = groups_by_member(&snapshot.model);
        serializer.collect_seq(snapshot.instances.iter().map(|instance| {
            let group = groups.get(instance.settings.name.as_str()).copied();
            Instance { data: data(&mut scripts, snapshot, instance, group), stats: stats(&instance.counters) }
        }))
    }
}

#[derive(Serialize)]
struct Instance {
    data: Object,
    stats: Object,
}

/// The top-level object of `keepalived.json` with `json_version 2`.
#[derive(Serialize)]
struct DocumentV2<'s> {
    vrrp: Instances<'s>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    track_process: Vec<Object>,
}

/// Renders `keepalived.json`. Returns `None` if there are no instances, because keepalived writes no file
/// then.
pub(super) fn json(snapshot: &Snapshot) -> Option<String> {
    if snapshot.instances.is_empty() {
        return None;
    }
    let text = match snapshot.model.global.dumps.json_version {
        JsonVersion::Instances => serde_json::to_string(&Instances(snapshot)),
        JsonVersion::Everything => {
            let track_process = snapshot.quorums.iter().map(process).collect();
            serde_json::to_string(&DocumentV2 { vrrp: Instances(snapshot), track_process })
        }
    };
    // keepalived escapes slashes. They only occur inside strings, so a global replacement is safe.
    text.ok().map(|text| text.replace('/', "\\/") + "\n")
}

/// Returns the configuration and state of one VRRP instance, which is its `data` member in `keepalived.json`.
fn data(
    scripts: &mut Scripts,
    snapshot: &Snapshot,
    instance: &InstanceSnapshot,
    group: Option<&SyncGroup>,
) -> Object {
    let settings = &*instance.settings;
    let (announce, notify) = (&settings.announce, &settings.notify);
    let is_master = instance.state == State::Master;
    let address = |address: &VirtualAddress| virtual_address(address, settings, is_master);
    let own_interface = settings.own_interface.as_ref().map(|own| own.name.as_str());
    let preempt_delay = match settings.preemption {
        Preemption::Delayed(delay) => delay.as_secs(),
        Preemption::Immediate | Preemption::Never => 0,
    };
    let (auth_type, auth_data) = match &settings.authentication {
        Authentication::None | Authentication::Hmac(_) => (0, None),
        Authentication::Pass(_) => (1, Some("********")),
        Authentication::Ah(_) => (2, Some("********")),
    };
    let interfaces = not_inherited(&settings.track_interfaces, group.map(|group| &*group.track_interfaces));
    let processes = not_inherited(&settings.track_processes, group.map(|group| &*group.track_processes));
    let track_scripts = not_inherited(&settings.track_scripts, group.map(|group| &*group.track_scripts));
    Object(vec![
        ("iname", json!(settings.name)),
        ("dont_track_primary", json!(u8::from(settings.dont_track_primary))),
        ("skip_check_adv_addr", json!(u8::from(settings.skip_check_adv_addr))),
        ("strict_mode", json!(u8::from(settings.strict))),
        ("vmac_ifname", json!(own_interface.unwrap_or_default())),
        ("ifp_ifname", json!(own_interface.or(settings.interface.as_ref().map(|name| name.as_str())))),
        ("master_priority", json!(instance.last_master.map_or(0, Priority::get))),
        ("last_transition", json!(microseconds(snapshot.unix(instance.since)))),
        ("garp_delay", number(announce.delay)),
        ("garp_refresh", json!(announce.refresh.as_secs())),
        ("garp_rep", json!(announce.repeat.get())),
        ("garp_refresh_rep", json!(announce.refresh_repeat)),
        ("garp_lower_prio_delay", json!(announce.lower_prio_delay.as_secs())),
        ("garp_lower_prio_rep", json!(announce.lower_prio_repeat)),
        ("lower_prio_no_advert", json!(u8::from(settings.lower_prio_no_advert))),
        ("higher_prio_send_advert", json!(u8::from(settings.higher_prio_send_advert))),
        ("vrid", json!(settings.vrid.get())),
        ("base_priority", json!(settings.priority.get())),
        ("effective_priority", json!(instance.priority.get())),
        ("vipset", json!(is_master)),
        ("promote_secondaries", json!(settings.promote_secondaries)),
        ("adver_int", number(settings.advert_interval.duration())),
        ("master_adver_int", number(instance.master_interval.duration())),
        ("accept", json!(u8::from(settings.accept))),
        ("nopreempt", json!(settings.preemption == Preemption::Never)),
        ("preempt_delay", json!(preempt_delay)),
        ("state", json!(state_number(instance.state))),
        ("wantstate", json!(state_number(instance.state))),
        ("version", json!(settings.version().number())),
        ("smtp_alert", json!(notify.smtp_alert)),
        ("notify_deleted", json!(notify.reports_deleted)),
        ("script_backup", script_command(scripts, &notify.backup)),
        ("script_master", script_command(scripts, &notify.master)),
        ("script_fault", script_command(scripts, &notify.fault)),
        ("script_stop", script_command(scripts, &notify.stop)),
        ("script_deleted", script_command(scripts, &notify.deleted)),
        ("script", script_command(scripts, &notify.every)),
        ("script_master_rx_lower_pri", script_command(scripts, &notify.master_rx_lower_pri)),
        ("vips", settings.addresses.iter().map(address).collect()),
        ("evips", settings.excluded.iter().map(address).collect()),
        ("vroutes", settings.routes.iter().map(route).collect()),
        ("vrules", settings.rules.iter().map(rule).collect()),
        ("track_ifp", interfaces.map(|tracked| tracked.name.as_str()).collect()),
        (
            "track_script",
            track_scripts.filter_map(|tracked| test_command(scripts, snapshot, tracked)).collect(),
        ),
        ("track_process", processes.map(|tracked| tracked.name.as_str()).collect()),
        ("auth_type", json!(auth_type)),
        ("auth_data", json!(auth_data)),
    ])
}

fn script_command(scripts: &mut Scripts, script: &Option<Box<Command>>) -> Value {
    json!(script.as_ref().and_then(|script| scripts.command_line(script)))
}

/// Returns the command line of a track script, which `keepalived.json` lists instead of the script's name.
fn test_command(scripts: &mut Scripts, snapshot: &Snapshot, tracked: &TrackScript) -> Option<String> {
    let check = snapshot.checks.iter().find(|check| check.settings().name == tracked.name)?;
    match &check.settings().test {
        Test::Run(command) => scripts.command_line(command),
        Test::Readable(path) => Some(format!("<{path}")),
        Test::Probes(probes) | Test::Ranking(probes) => Some(Probe::summary(probes)),
    }
}

/// Converts a duration to seconds with microsecond precision.
fn microseconds(time: Duration) -> f64 {
    time.as_micros() as f64 / 1e6
}

/// Converts a duration to seconds. Whole numbers have no decimal point, because readers parse them as
/// integers.
fn number(seconds: Duration) -> Value {
    match seconds.subsec_nanos() {
        0 => seconds.as_secs().into(),
        _ => seconds.as_secs_f64().into(),
    }
}

fn stats(counters: &Counters) -> Object {
    Object(vec![
        ("advert_rcvd", json!(counters.received)),
        ("advert_sent", json!(counters.sent)),
        ("become_master", json!(counters.became_master)),
        ("release_master", json!(counters.released_master)),
        ("packet_len_err", json!(counters.length_errors)),
        ("advert_interval_err", json!(counters.interval_errors)),
        ("ip_ttl_err", json!(counters.hop_limit_errors)),
        ("invalid_type_rcvd", json!(counters.type_errors)),
        ("addr_list_err", json!(counters.address_list_errors)),
        ("invalid_authtype", json!(counters.auth_type_errors)),
        ("authtype_mismatch", json!(counters.auth_mismatches)),
        ("auth_failure", json!(counters.auth_failures)),
        ("auth_ext_missing", json!(counters.hmac_missing)),
        ("auth_ext_malformed", json!(counters.hmac_malformed)),
        ("auth_ext_unknown_key", json!(counters.hmac_unknown_keys)),
        ("auth_ext_invalid_hmac", json!(counters.hmac_invalid)),
        ("auth_ext_stale", json!(counters.hmac_stale)),
        ("auth_ext_replay", json!(counters.hmac_replays)),
        ("pri_zero_rcvd", json!(counters.release_received)),
        ("pri_zero_sent", json!(counters.release_sent)),
    ])
}

fn process(quorum: &Quorum) -> Object {
    let settings = quorum.settings();
    let is_changing = quorum.deadline().is_some();
    let param_match = match settings.parameter_match {
        None => "none",
        Some(ParameterMatch::Exact) => "exact",
        Some(ParameterMatch::Partial) => "partial",
        Some(ParameterMatch::Initial) => "initial",
    };
    Object(vec![
        ("process", json!(settings.process)),
        ("parameters", json!((!settings.parameters.is_empty()).then(|| settings.parameters.join(" ")))),
        ("param_match", json!(param_match)),
        ("min_processes", json!(settings.quorum)),
        ("max_processes", json!(settings.quorum_max)),
        ("current_processes", json!(quorum.processes())),
        ("have_quorum", json!(quorum.is_met())),
        ("weight", json!(if settings.reverse { -settings.weight.get() } else { settings.weight.get() })),
        ("terminate_delay", number(settings.terminate_delay)),
        ("fork_delay", number(settings.fork_delay)),
        ("fork_delay_timer_running", json!(is_changing && !quorum.is_met())),
        ("terminate_delay_timer_running", json!(is_changing && quorum.is_met())),
        ("full_command", json!(settings.full_command)),
    ])
}
