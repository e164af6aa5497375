//! `keepalived.json`: the instances and their counters. The keys, their order and their types are
//! keepalived's.

use std::time::Duration;

use serde::Serialize;
use serde_json::Value;
use vrrpd_model::config::{
    Authentication, Command, JsonVersion, ParameterMatch, Preemption, SyncGroup, Test, TrackProcess,
    VirtualAddress, VrrpInstance,
};
use vrrpd_model::units::Priority;
use vrrpd_proto::engine::{InstanceSnapshot, Snapshot};
use vrrpd_proto::track::Quorum;
use vrrpd_proto::vrrp::{Counters, State};

use super::instance::{groups_by_member, not_inherited};
use super::route::route;
use super::rule::rule;
use super::scripts::Scripts;
use super::values::virtual_address;

/// One instance with its counters.
#[derive(Serialize)]
struct Instance<'a> {
    data: InstanceData<'a>,
    stats: Stats,
}

/// The top-level object of `json_version 2`.
#[derive(Serialize)]
struct DocumentV2<'a> {
    vrrp: Vec<Instance<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    track_process: Vec<Process<'a>>,
}

#[derive(Serialize)]
struct InstanceData<'a> {
    iname: &'a str,
    dont_track_primary: u8,
    skip_check_adv_addr: u8,
    strict_mode: u8,
    vmac_ifname: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    ifp_ifname: Option<&'a str>,
    master_priority: u8,
    last_transition: f64,
    garp_delay: Value,
    garp_refresh: u64,
    garp_rep: u32,
    garp_refresh_rep: u32,
    garp_lower_prio_delay: u64,
    garp_lower_prio_rep: u32,
    lower_prio_no_advert: u8,
    higher_prio_send_advert: u8,
    vrid: u8,
    base_priority: u8,
    effective_priority: u8,
    vipset: bool,
    promote_secondaries: bool,
    adver_int: Value,
    master_adver_int: Value,
    accept: u8,
    nopreempt: bool,
    preempt_delay: u64,
    state: u8,
    wantstate: u8,
    version: u8,
    smtp_alert: bool,
    notify_deleted: bool,
    #[serde(flatten)]
    hooks: Hooks,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    vips: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    evips: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    vroutes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    vrules: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    track_ifp: Vec<&'a str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    track_script: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    track_process: Vec<&'a str>,
    auth_type: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    auth_data: Option<&'static str>,
}

#[derive(Serialize)]
struct Hooks {
    #[serde(skip_serializing_if = "Option::is_none")]
    script_backup: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    script_master: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    script_fault: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    script_stop: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    script_deleted: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    script: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    script_master_rx_lower_pri: Option<String>,
}

#[derive(Serialize)]
struct Stats {
    advert_rcvd: u64,
    advert_sent: u64,
    become_master: u64,
    release_master: u64,
    packet_len_err: u64,
    advert_interval_err: u64,
    ip_ttl_err: u64,
    invalid_type_rcvd: u64,
    addr_list_err: u64,
    invalid_authtype: u64,
    authtype_mismatch: u64,
    auth_failure: u64,
    auth_ext_missing: u64,
    auth_ext_malformed: u64,
    auth_ext_unknown_key: u64,
    auth_ext_invalid_hmac: u64,
    auth_ext_stale: u64,
    auth_ext_replay: u64,
    pri_zero_rcvd: u64,
    pri_zero_sent: u64,
}

#[derive(Serialize)]
struct Process<'a> {
    process: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    parameters: Option<String>,
    param_match: &'static str,
    min_processes: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_processes: Option<u32>,
    current_processes: u32,
    have_quorum: bool,
    weight: i16,
    terminate_delay: Value,
    fork_delay: Value,
    fork_delay_timer_running: bool,
    terminate_delay_timer_running: bool,
    full_command: bool,
}

/// Renders `keepalived.json`. Returns `None` if there are no instances, because keepalived writes no file
/// then.
pub(super) fn json(snapshot: &Snapshot) -> Option<String> {
    let mut scripts = Scripts::new(&snapshot.model);
    let groups = groups_by_member(&snapshot.model);
    let instances: Vec<Instance<'_>> = snapshot
        .instances
        .iter()
        .map(|instance| {
            json_instance(
                &mut scripts,
                snapshot,
                instance,
                groups.get(instance.settings.name.as_str()).copied(),
            )
        })
        .collect();
    if instances.is_empty() {
        return None;
    }
    let text = match snapshot.model.global.dumps.json_version {
        JsonVersion::Instances => serde_json::to_string(&instances),
        JsonVersion::Everything => {
            let track_process = snapshot.quorums.iter().map(process).collect();
            serde_json::to_string(&DocumentV2 { vrrp: instances, track_process })
        }
    };
    // keepalived escapes slashes. They only occur inside strings, so a global replacement is safe.
    text.ok().map(|text| text.replace('/', "\\/") + "\n")
}

fn json_instance<'s>(
    scripts: &mut Scripts,
    snapshot: &Snapshot,
    instance: &'s InstanceSnapshot,
    group: Option<&SyncGroup>,
) -> Instance<'s> {
    let settings = &*instance.settings;

    let (announce, notify) = (&settings.announce, &settings.notify);
    let holds = instance.state == State::Master;
    let shown = |one: &VirtualAddress| virtual_address(one, settings, holds);
    let own_interface = settings.own_interface.as_ref().map(|own| own.name.as_str());
    let (auth_type, auth_data) = match &settings.authentication {
        Authentication::None | Authentication::Hmac(_) => (0, None),
        Authentication::Pass(_) => (1, Some("********")),
        Authentication::Ah(_) => (2, Some("********")),
    };
    let data = InstanceData {
        iname: &settings.name,
        dont_track_primary: settings.dont_track_primary.into(),
        skip_check_adv_addr: settings.skip_check_adv_addr.into(),
        strict_mode: settings.strict.into(),
        vmac_ifname: own_interface.unwrap_or_default(),
        ifp_ifname: own_interface.or(settings.interface.as_ref().map(|name| name.as_str())),
        master_priority: instance.last_master.map_or(0, Priority::get),
        last_transition: microseconds(snapshot.unix(instance.since)),
        garp_delay: number(announce.delay),
        garp_refresh: announce.refresh.as_secs(),
        garp_rep: announce.repeat.get(),
        garp_refresh_rep: announce.refresh_repeat,
        garp_lower_prio_delay: announce.lower_prio_delay.as_secs(),
        garp_lower_prio_rep: announce.lower_prio_repeat,
        lower_prio_no_advert: settings.lower_prio_no_advert.into(),
        higher_prio_send_advert: settings.higher_prio_send_advert.into(),
        vrid: settings.vrid.get(),
        base_priority: settings.priority.get(),
        effective_priority: instance.priority.get(),
        vipset: holds,
        promote_secondaries: settings.promote_secondaries,
        adver_int: number(settings.advert_interval.duration()),
        master_adver_int: number(instance.master_interval.duration()),
        accept: settings.accept.into(),
        nopreempt: settings.preemption == Preemption::Never,
        preempt_delay: match settings.preemption {
            Preemption::Delayed(delay) => delay.as_secs(),
            Preemption::Immediate | Preemption::Never => 0,
        },
        state: state(instance.state),
        wantstate: state(instance.state),
        version: settings.version().number(),
        smtp_alert: notify.smtp_alert,
        notify_deleted: notify.reports_deleted,
        hooks: Hooks {
            script_backup: script_command(scripts, &notify.backup),
            script_master: script_command(scripts, &notify.master),
            script_fault: script_command(scripts, &notify.fault),
            script_stop: script_command(scripts, &notify.stop),
            script_deleted: script_command(scripts, &notify.deleted),
            script: script_command(scripts, &notify.every),
            script_master_rx_lower_pri: script_command(scripts, &notify.master_rx_lower_pri),
        },
        vips: settings.addresses.iter().map(shown).collect(),
        evips: settings.excluded.iter().map(shown).collect(),
        vroutes: settings.routes.iter().map(route).collect(),
        vrules: settings.rules.iter().map(rule).collect(),
        track_ifp: not_inherited(&settings.track_interfaces, group.map(|group| &*group.track_interfaces))
            .map(|tracked| tracked.name.as_str())
            .collect(),
        track_script: tracked_commands(scripts, snapshot, settings, group),
        track_process: not_inherited(&settings.track_processes, group.map(|group| &*group.track_processes))
            .map(|tracked| tracked.name.as_str())
            .collect(),
        auth_type,
        auth_data,
    };
    Instance { data, stats: stats(&instance.counters) }
}

fn script_command(scripts: &mut Scripts, hook: &Option<Box<Command>>) -> Option<String> {
    scripts.command_line(hook.as_ref()?)
}

/// Returns the command lines of the scripts that the instance tracks itself. keepalived lists these
/// instead of their names.
fn tracked_commands(
    scripts: &mut Scripts,
    snapshot: &Snapshot,
    settings: &VrrpInstance,
    group: Option<&SyncGroup>,
) -> Vec<String> {
    let tracked = not_inherited(&settings.track_scripts, group.map(|group| &*group.track_scripts));
    let checks = tracked.filter_map(|tracked| {
        snapshot.checks.iter().map(|check| check.settings()).find(|script| script.name == tracked.name)
    });
    let command = |test: &Test| match test {
        Test::Run(command) => scripts.command_line(command),
        Test::Readable(path) => Some(format!("<{path}")),
    };
    checks.map(|script| &script.test).filter_map(command).collect()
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

fn state(state: State) -> u8 {
    match state {
        State::Init => 0,
        State::Backup => 1,
        State::Master => 2,
        State::Fault => 3,
    }
}

fn stats(counters: &Counters) -> Stats {
    Stats {
        advert_rcvd: counters.received,
        advert_sent: counters.sent,
        become_master: counters.became_master,
        release_master: counters.released_master,
        packet_len_err: counters.length_errors,
        advert_interval_err: counters.interval_errors,
        ip_ttl_err: counters.hop_limit_errors,
        invalid_type_rcvd: counters.type_errors,
        addr_list_err: counters.address_list_errors,
        invalid_authtype: counters.auth_type_errors,
        authtype_mismatch: counters.auth_mismatches,
        auth_failure: counters.auth_failures,
        auth_ext_missing: counters.hmac_missing,
        auth_ext_malformed: counters.hmac_malformed,
        auth_ext_unknown_key: counters.hmac_unknown_keys,
        auth_ext_invalid_hmac: counters.hmac_invalid,
        auth_ext_stale: counters.hmac_stale,
        auth_ext_replay: counters.hmac_replays,
        pri_zero_rcvd: counters.release_received,
        pri_zero_sent: counters.release_sent,
    }
}

fn process(quorum: &Quorum) -> Process<'_> {
    let settings: &TrackProcess = quorum.settings();
    let changes = quorum.deadline().is_some();
    Process {
        process: &settings.process,
        parameters: (!settings.parameters.is_empty()).then(|| settings.parameters.join(" ")),
        param_match: match settings.parameter_match {
            None => "none",
            Some(ParameterMatch::Exact) => "exact",
            Some(ParameterMatch::Partial) => "partial",
            Some(ParameterMatch::Initial) => "initial",
        },
        min_processes: settings.quorum,
        max_processes: settings.quorum_max,
        current_processes: quorum.processes(),
        have_quorum: quorum.is_met(),
        weight: if settings.reverse { -settings.weight.get() } else { settings.weight.get() },
        terminate_delay: number(settings.terminate_delay),
        fork_delay: number(settings.fork_delay),
        fork_delay_timer_running: changes && !quorum.is_met(),
        terminate_delay_timer_running: changes && quorum.is_met(),
        full_command: settings.full_command,
    }
}
