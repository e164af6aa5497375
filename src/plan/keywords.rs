//! Names the keywords in which two versions of a block differ. Only values that cannot be secret are shown.

use std::fmt::Display;
use std::time::Duration;

use vrrpd_model::config::virtual_server::RealServer;
use vrrpd_model::config::{
    GlobalDefs, LeaseStore, Model, ProcessOptions, Scheduling, Snmp, SyncGroup, Transport, VirtualServer,
    VrrpInstance, VrrpScript, VrrpService, VrrpTakeover,
};

use super::edit::keeps_own_interface;

/// Lists the keywords of the fields that differ. The remaining fields follow `except`, so that a new field does not
/// compile until it is listed.
macro_rules! differing {
    ($type:ident, $old:expr, $new:expr, { $($field:ident: $keyword:expr),* } except { $($other:ident),* }) => {{
        let $type { $($field,)* $($other: _,)* } = $old;
        let mut keywords = Vec::from_iter([$((*$field != $new.$field).then_some($keyword)),*].into_iter().flatten());
        keywords.dedup();
        keywords
    }};
}

fn value<T: PartialEq + Display>(keyword: &str, old: T, new: T) -> Option<String> {
    (old != new).then(|| format!("{keyword} {old} -> {new}"))
}

fn optional<T: Display>(keyword: &str, old: Option<T>, new: Option<T>) -> Option<String> {
    let [old, new] = [old, new].map(|one| one.map_or("unset".to_owned(), |one| one.to_string()));
    value(keyword, old, new)
}

/// Shows a time in seconds, as the configuration has it.
fn seconds(keyword: &str, old: Duration, new: Duration) -> Option<String> {
    value(keyword, old.as_secs_f64(), new.as_secs_f64())
}

fn optional_seconds(keyword: &str, old: Option<Duration>, new: Option<Duration>) -> Option<String> {
    optional(keyword, old.map(|time| time.as_secs_f64()), new.map(|time| time.as_secs_f64()))
}

fn join<const N: usize>(values: [Option<String>; N], keywords: Vec<&str>) -> Vec<String> {
    values.into_iter().flatten().chain(keywords.into_iter().map(str::to_owned)).collect()
}

/// Compares a small object as a whole.
pub(super) fn whole<T: PartialEq>(old: T, new: T) -> Vec<String> {
    Vec::from_iter((old != new).then(|| "options".to_owned()))
}

/// Lists the differences that change how peers recognize an instance.
pub(super) fn instance_identity(old: &VrrpInstance, new: &VrrpInstance) -> Vec<String> {
    let transport = |one: &VrrpInstance| match &one.transport {
        Transport::Multicast { group } => format!("multicast {group}"),
        Transport::Unicast(_) => "unicast".to_owned(),
    };
    let values = [
        value("virtual_router_id", old.vrid, new.vrid),
        value("address family", old.family, new.family),
        optional("interface", old.interface.as_ref(), new.interface.as_ref()),
        optional("vrf", old.vrf.as_ref(), new.vrf.as_ref()),
        value("adverts", transport(old), transport(new)),
        optional("source address", old.source, new.source),
    ];
    join(values, Vec::from_iter((!keeps_own_interface(old, new)).then_some("use_vmac or use_ipvlan")))
}

pub(super) fn instance(old: &VrrpInstance, new: &VrrpInstance) -> Vec<String> {
    let values = [
        value("name", &old.name, &new.name),
        value("priority", old.priority, new.priority),
        value("version", old.version().number(), new.version().number()),
        value(
            "advert_int",
            old.advert_interval.duration().as_secs_f64(),
            new.advert_interval.duration().as_secs_f64(),
        ),
        old.listed_scripts().ne(new.listed_scripts()).then(|| "track_script".to_owned()),
    ];
    let is_unicast = [old, new].iter().any(|one| matches!(one.transport, Transport::Unicast(_)));
    let keywords = differing!(VrrpInstance, old, new, {
        transport: if is_unicast { "unicast_peer" } else { "mcast_dst_ip" },
        xmit_base: "vmac_xmit_base", initial_state: "state", down_timer_adverts: "down_timer_adverts",
        preemption: "nopreempt or preempt_delay", track_source: "track_src_ip", authentication: "authentication",
        authentication_unusable: "authentication", v3_checksum_as_v2: "v3_checksum_as_v2",
        promote_secondaries: "promote_secondaries", reset_connections: "reset_connections",
        dont_track_primary: "dont_track_primary", track_interfaces: "track_interface",
        track_files: "track_file", track_processes: "track_process", track_bfds: "track_bfd", notify: "notify*",
        announce: "garp_*", skip_check_adv_addr: "skip_check_adv_addr", lower_prio_no_advert: "lower_prio_no_advert",
        higher_prio_send_advert: "higher_prio_send_advert", owner_ignore_adverts: "owner_ignore_adverts",
        timer_expired_backup: "timer_expired_backup", strict: "strict_mode", accept: "accept",
        fast_handover: "fast_handover", is_ranked: "probe", drain_connections: "drain_connections",
        receive_buffer: "kernel_rx_buf_size", addresses: "virtual_ipaddress", repeated: "virtual_ipaddress",
        excluded: "virtual_ipaddress_excluded"
    } except {
        name, vrid, family, interface, vrf, source, own_interface, vmac_for_addresses, address_interfaces, priority,
        advert_interval, routes, rules, track_scripts
    });
    [instance_identity(old, new), join(values, keywords)].concat()
}

pub(super) fn sync_group(old: &SyncGroup, new: &SyncGroup) -> Vec<String> {
    let keywords = differing!(SyncGroup, old, new, {
        track_interfaces: "track_interface", track_scripts: "track_script", track_files: "track_file",
        track_processes: "track_process", track_bfds: "track_bfd", tracking_weight: "sync_group_tracking_weight",
        notify: "notify*"
    } except { name, members });
    join([value("group", old.members.join(" "), new.members.join(" "))], keywords)
}

pub(super) fn check(old: &VrrpScript, new: &VrrpScript) -> Vec<String> {
    let keywords = differing!(VrrpScript, old, new, {
        test: if new.probes().is_empty() { "script" } else { "probe" },
        reverse: "reverse", init_fail: "init_fail"
    } except { name, weight, interval, timeout, rise, fall, unproven });
    let values = [
        value("weight", old.weight.get(), new.weight.get()),
        seconds("interval", old.interval, new.interval),
        optional_seconds("timeout", old.timeout, new.timeout),
        value("rise", old.rise, new.rise),
        value("fall", old.fall, new.fall),
    ];
    join(values, keywords)
}

pub(super) fn takeover(old: &VrrpTakeover, new: &VrrpTakeover) -> Vec<String> {
    let order = |one: &VrrpTakeover| {
        let mut names: Vec<&str> = one.services().map(|service| &*service.name).collect();
        names.insert(one.above.len(), "address");
        names.join(" ")
    };
    let keywords = differing!(VrrpTakeover, old, new, {
        fail_limit: "fail_limit", fail_time: "fail_limit", fence: "fence"
    } except { name, members, above, below, lease });
    let lease = match (old.lease.as_deref(), new.lease.as_deref()) {
        (Some(old), Some(new)) => differing!(LeaseStore, old, new, {
            servers: "etcd", hosts: "etcd", ttl: "ttl", on_loss: "on_store_loss", access: "etcd TLS or credentials"
        } except {}),
        (None, None) => Vec::new(),
        _ => vec!["lease"],
    };
    join(
        [value("name", &old.name, &new.name), value("services", order(old), order(new))],
        [lease, keywords].concat(),
    )
}

pub(super) fn service(old: &VrrpService, new: &VrrpService) -> Vec<String> {
    let keywords = differing!(VrrpService, old, new, {
        agent: "agent", params: "params", on_fail: "on_fail"
    } except {
        name, start_timeout, stop_timeout, timeout, interval, has_default_start_timeout, has_default_stop_timeout
    });
    let start = |one: &VrrpService| service_timeout(one.start_timeout, one.has_default_start_timeout);
    let stop = |one: &VrrpService| service_timeout(one.stop_timeout, one.has_default_stop_timeout);
    let values = [
        value("start_timeout", start(old), start(new)),
        value("stop_timeout", stop(old), stop(new)),
        seconds("timeout", old.timeout, new.timeout),
        seconds("interval", old.interval, new.interval),
    ];
    join(values, keywords)
}

/// A default timeout can be extended, so it differs from a configured one of the same length.
fn service_timeout(timeout: Duration, is_default: bool) -> String {
    let seconds = timeout.as_secs_f64();
    if is_default { format!("{seconds} (default)") } else { seconds.to_string() }
}

pub(super) fn virtual_server(old: &VirtualServer, new: &VirtualServer) -> Vec<String> {
    let keywords = differing!(VirtualServer, old, new, {
        scheduler_flags: "scheduler flags", one_packet: "ops", forwarding: "lb_kind",
        granularity: "persistence_granularity", engine: "persistence_engine",
        defaults: "check defaults", ha_suspend: "ha_suspend", omega: "omega",
        quorum_up: "quorum_up", quorum_down: "quorum_down", sorry_server: "sorry_server"
    } except { service, family, protocol, scheduler, persistence, weight, quorum, hysteresis, real_servers });
    let values = [
        optional("lb_algo", old.scheduler.as_ref(), new.scheduler.as_ref()),
        optional_seconds("persistence_timeout", old.persistence, new.persistence),
        value("weight", old.weight, new.weight),
        value("quorum", old.quorum, new.quorum),
        value("hysteresis", old.hysteresis, new.hysteresis),
    ];
    join(values, keywords)
}

pub(super) fn real_server(old: &RealServer, new: &RealServer) -> Vec<String> {
    let keywords = differing!(RealServer, old, new, {
        forwarding: "lb_kind", upper_threshold: "uthreshold", lower_threshold: "lthreshold", defaults: "check defaults",
        notify_up: "notify_up", notify_down: "notify_down", checkers: "health checks"
    } except { address, port, weight });
    join([optional("weight", old.weight, new.weight)], keywords)
}

/// Compares the settings that belong to no named block. `startup_delay` is omitted, because it can depend on the uptime.
pub(super) fn global(old: &Model, new: &Model) -> Vec<String> {
    let top_level = differing!(Model, old, new, {
        link_delays: "interface_up_down_delays", linkbeats: "linkbeat_interfaces", announce_limits: "garp_group",
        bfd_interfaces: "interfaces of BFD sessions", allowed_lints: "`vrrpd: allow` comments",
        role_checks: "selects_role", client_probes: "client_probe"
    } except {
        global, scripts, omitted_scripts, formerly_ignored_checks, checks_without_script, track_files, track_processes,
        instances, sync_groups, takeovers, statics, bfd_instances, virtual_server_groups, virtual_servers,
        instances_with_rejected_vips, unmonitored_units
    });
    let global = differing!(GlobalDefs, &old.global, new.global, {
        router_id: "router_id", dynamic_interfaces: "dynamic_interfaces", script_user: "script_user",
        supplementary_groups: "set_supplementary_groups", strict_script_exec: "strict_script_exec",
        script_security: "enable_script_security",
        symlink_paths: "use_symlink_paths", log_unknown_vrids: "log_unknown_vrids", fifos: "notify FIFOs",
        fifo_states_on_reload: "notify FIFOs", child_wait_time: "child_wait_time", use_pid_dir: "use_pid_dir",
        pid_directory: "use_pid_dir", process: "process settings", dumps: "dump files", firewall: "nftables",
        netlink: "netlink buffers", reload: "reload_*", balancing: "lvs_* or SSL", control: "control",
        control_group: "control_group", publish_script_output: "publish_script_output", seccomp: "seccomp",
        metrics: "metrics", nodes: "nodes", message_bus: "D-Bus settings",
        notify_wait: "notify_wait", warn_on_notify_failure: "warn_on_notify_failure"
    } except { place, startup_delay, has_fast_handover, has_drain_connections, mail, snmp });
    join([], [global, mail_and_snmp(&old.global, &new.global), top_level].concat())
}

/// Compares the email and SNMP settings. `smtp_alert` and its variants count as email settings, although
/// `Snmp::mail_alerts` stores them for the MIB.
fn mail_and_snmp(old: &GlobalDefs, new: &GlobalDefs) -> Vec<&'static str> {
    let mut keywords = Vec::new();
    if old.mail != new.mail || old.snmp.mail_alerts != new.snmp.mail_alerts {
        keywords.push("email settings");
    }
    let old_snmp = Snmp { mail_alerts: new.snmp.mail_alerts, ..old.snmp.clone() };
    if old_snmp != new.snmp {
        keywords.push("SNMP settings");
    }
    keywords
}

/// Lists the changed settings that a reload accepts but does not apply.
pub(super) fn needing_restart(old: &GlobalDefs, new: &GlobalDefs) -> Vec<&'static str> {
    let main = differing!(ProcessOptions, &old.process, new.process, {
        name: "process_name", worker_name: "vrrp_process_name", rt_priority: "vrrp_rt_priority",
        rlimit_rttime: "vrrp_rlimit_rttime", nice: "vrrp_priority", no_swap: "vrrp_no_swap", cpus: "vrrp_cpu_affinity",
        max_auto_priority: "max_auto_priority", min_auto_priority_delay: "min_auto_priority_delay", umask: "umask",
        startup: "startup_script"
    } except { checkers, bfd, keep_at_stop, keep_table, without_vrrp, runs_checker, shutdown });
    let checker = differing!(Scheduling, &old.process.checkers, new.process.checkers, {
        name: "checker_process_name", rt_priority: "checker_rt_priority", rlimit_rttime: "checker_rlimit_rttime",
        nice: "checker_priority", no_swap: "checker_no_swap", cpus: "checker_cpu_affinity"
    } except {});
    let bfd = differing!(Scheduling, &old.process.bfd, new.process.bfd, {
        name: "bfd_process_name", rt_priority: "bfd_rt_priority", rlimit_rttime: "bfd_rlimit_rttime",
        nice: "bfd_priority", no_swap: "bfd_no_swap", cpus: "bfd_cpu_affinity"
    } except {});
    let moves_pid_files = old.use_pid_dir != new.use_pid_dir || old.pid_directory != new.pid_directory;
    [main, checker, bfd, Vec::from_iter(moves_pid_files.then_some("use_pid_dir"))].concat()
}
