//! The `global_defs` block: daemon-wide settings and the defaults for instances.

mod balancing;
mod firewall;
mod metrics;
mod nodes;
mod value;

use std::time::Duration;

use vrrpd_model::config::{ControlGroup, DrainScope, JsonVersion, Scheduling};
use vrrpd_model::units::Version;

use self::balancing::{lvs_flush_on_stop, lvs_sync_daemon, lvs_timeouts, marks_table};
use self::metrics::{metrics, metrics_names};
use self::nodes::nodes;
use self::value::{
    announce_gap, cpus, default_interface, delay_after_boot, dump_file, dynamic_interfaces, email_from,
    email_recipients, extra_interval, fifo, include_check, max_auto_priority, mcast_group4, mcast_group6,
    minimise, nice, open_email_recipients, path, process_name, remember, rt_priority, rttime, rx_bufs_policy,
    script_user, smtp_server, umask,
};
use super::line::{I32, U32, number};
use super::script_kind::ScriptKind;
use super::table::{Keyword, Table};
use crate::draft::GlobalDraft;

type Row = Keyword<GlobalDraft>;

/// keepalived's limit for delays in seconds: the most that fits in 32 bits of microseconds.
const MAX_DELAY_SECS: i64 = 4294;

pub(super) static GLOBAL_DEFS: Table<GlobalDraft> = Table::new(
    "global_defs",
    &[
        // The router ID, process names and interface settings.
        Row::text("router_id", "<name>", |g, name| g.model.router_id = Some(name)).bare_is_error(),
        Row::flag("process_names", |g| {
            g.model.process.worker_name = Some("keepalived_vrrp".to_owned());
            g.model.process.checkers.name = Some("keepalived_lvs".to_owned());
            g.model.process.bfd.name = Some("keepalived_bfd".to_owned());
        }),
        Row::words("process_name", "<name>", |g, l| process_name(&mut g.model.process.name, l)),
        Row::words("vrrp_process_name", "<name>", |g, l| process_name(&mut g.model.process.worker_name, l)),
        Row::words("checker_process_name", "<name>", |g, l| process_name(&mut checkers(g).name, l)),
        Row::words("lvs_process_name", "<name>", |g, l| process_name(&mut checkers(g).name, l)),
        Row::words("bfd_process_name", "<name>", |g, l| process_name(&mut bfd(g).name, l)),
        Row::words("dynamic_interfaces", "[allow_if_changes]", dynamic_interfaces).bare_is_allowed(),
        Row::words("default_interface", "<interface>", default_interface).bare_is_error(),
        // Instances: defaults that an instance may override.
        Row::words("vrrp_version", "2|3", |g, l| {
            g.vrrp.version = if l.number::<u8>(2, 3)? == 2 { Version::V2 } else { Version::V3 };
            Ok(())
        }),
        Row::words("vrrp_mcast_group4", "<address>", mcast_group4),
        Row::words("vrrp_mcast_group6", "<address>", mcast_group6),
        Row::words("vrrp_down_timer_adverts", "<1-100>", |g, l| {
            g.vrrp.down_timer_adverts = l.number(1, 100)?;
            Ok(())
        }),
        Row::number("vrrp_garp_master_delay", "<seconds>", 0..=MAX_DELAY_SECS, |g, n| g.garp.delay = n),
        Row::words("vrrp_garp_master_repeat", "<number>", |g, l| {
            g.garp.repeat = Some(l.number_from_one(U32)?);
            Ok(())
        }),
        Row::words("vrrp_garp_master_refresh", "<seconds>", |g, l| {
            g.garp.refresh = 0;
            g.garp.refresh = l.number(0, U32)?;
            Ok(())
        }),
        Row::words("vrrp_garp_master_refresh_repeat", "<number>", |g, l| {
            g.garp.refresh_repeat = l.number_from_one(U32)?;
            Ok(())
        }),
        Row::number("vrrp_garp_lower_prio_delay", "<seconds>", 0..=MAX_DELAY_SECS, |g, n| {
            g.garp.lower_prio_delay = Some(n)
        }),
        Row::number("vrrp_garp_lower_prio_repeat", "<number>", 0..=I32, |g, n| {
            g.garp.lower_prio_repeat = Some(n)
        }),
        Row::boolean("vrrp_min_garp", |g, yes| {
            if yes {
                minimise(&mut g.garp);
            }
        }),
        Row::words("vrrp_garp_interval", "<seconds>", |g, l| {
            g.has_garp_interval = true;
            announce_gap(&mut g.announce_gaps.arp, l)
        }),
        Row::words("vrrp_gna_interval", "<seconds>", |g, l| announce_gap(&mut g.announce_gaps.na, l)),
        Row::words("vrrp_garp_extra_if", "[all] <seconds>", extra_interval).bare_is_error(),
        Row::words("vrrp_vmac_garp_intvl", "[all] <seconds>", extra_interval)
            .bare_is_error()
            .deprecated("use `vrrp_garp_extra_if`"),
        Row::boolean("vrrp_lower_prio_no_advert", |g, yes| g.lower_prio_no_advert = yes),
        Row::boolean("vrrp_higher_prio_send_advert", |g, yes| g.higher_prio_send_advert = yes),
        Row::boolean("vrrp_owner_ignore_adverts", |g, yes| g.owner_ignore_adverts = yes),
        Row::flag("vrrp_check_unicast_src", |g| g.check_unicast_src = true),
        Row::boolean("vrrp_skip_check_adv_addr", |g, yes| g.skip_check_adv_addr = yes),
        Row::flag("v3_checksum_as_v2", |g| g.v3_checksum_as_v2 = true),
        Row::boolean("vrrp_strict", |g, yes| g.strict = yes),
        Row::flag("log_unknown_vrids", |g| g.model.log_unknown_vrids = true),
        // Startup and process scheduling.
        Row::words("vrrp_startup_delay", "<seconds>", |g, l| {
            let delay = l.seconds(6, 1_000, U32)?;
            g.model.startup_delay = g.model.startup_delay.max(delay);
            Ok(())
        }),
        Row::words("vrrp_delay_after_boot", "<seconds>", delay_after_boot),
        Row::words("vrrp_priority", "<-20..19>", |g, l| nice(&mut g.model.process.nice, l)).bare_is_error(),
        Row::flag("vrrp_no_swap", |g| g.model.process.no_swap = true),
        Row::words("vrrp_rt_priority", "<1-99>", |g, l| rt_priority(&mut g.model.process.rt_priority, l))
            .bare_is_error(),
        Row::words("vrrp_cpu_affinity", "<cpu> ...", |g, l| cpus(&mut g.model.process.cpus, l))
            .bare_is_error(),
        Row::words("vrrp_rlimit_rttime", "<microseconds>", |g, l| {
            rttime(&mut g.model.process.rlimit_rttime, l)
        }),
        Row::words("vrrp_rlimit_rtime", "<microseconds>", |g, l| {
            rttime(&mut g.model.process.rlimit_rttime, l)
        }),
        Row::words("checker_priority", "<-20..19>", |g, l| nice(&mut checkers(g).nice, l)).bare_is_error(),
        Row::flag("checker_no_swap", |g| checkers(g).no_swap = true),
        Row::words("checker_rt_priority", "<1-99>", |g, l| rt_priority(&mut checkers(g).rt_priority, l))
            .bare_is_error(),
        Row::words("checker_cpu_affinity", "<cpu> ...", |g, l| cpus(&mut checkers(g).cpus, l))
            .bare_is_error(),
        Row::words("checker_rlimit_rttime", "<microseconds>", |g, l| {
            rttime(&mut checkers(g).rlimit_rttime, l)
        }),
        Row::words("checker_rlimit_rtime", "<microseconds>", |g, l| {
            rttime(&mut checkers(g).rlimit_rttime, l)
        }),
        Row::words("bfd_priority", "<-20..19>", |g, l| nice(&mut bfd(g).nice, l)).bare_is_error(),
        Row::flag("bfd_no_swap", |g| bfd(g).no_swap = true),
        Row::words("bfd_rt_priority", "<1-99>", |g, l| rt_priority(&mut bfd(g).rt_priority, l))
            .bare_is_error(),
        Row::words("bfd_cpu_affinity", "<cpu> ...", |g, l| cpus(&mut bfd(g).cpus, l)).bare_is_error(),
        Row::words("bfd_rlimit_rttime", "<microseconds>", |g, l| rttime(&mut bfd(g).rlimit_rttime, l)),
        Row::words("bfd_rlimit_rtime", "<microseconds>", |g, l| rttime(&mut bfd(g).rlimit_rttime, l)),
        Row::words("max_auto_priority", "[<-1..99>]", max_auto_priority).bare_is_allowed(),
        Row::words("min_auto_priority_delay", "<microseconds>", |g, l| {
            let delay = Duration::from_micros(l.number::<u64>(1, 10_000_000)?);
            g.model.process.min_auto_priority_delay = Some(delay);
            Ok(())
        })
        .bare_is_error(),
        // Script settings.
        Row::words("script_user", "<user> [<group>]", script_user).bare_is_error(),
        Row::flag("enable_script_security", |g| g.model.script_security = true),
        Row::boolean("set_supplementary_groups", |g, yes| g.model.supplementary_groups = yes),
        Row::boolean("strict_script_exec", |g, yes| g.model.strict_script_exec = yes),
        Row::boolean("use_symlink_paths", |g, yes| g.model.symlink_paths = yes),
        Row::script("startup_script", ScriptKind::Global, |g, script| remember(g, "startup_script", script))
            .bare_is_error(),
        Row::number("startup_script_timeout", "<seconds>", 1..=1000, |g, n| {
            g.startup_timeout = Some(Duration::from_secs(n.into()))
        })
        .bare_is_error(),
        Row::script("shutdown_script", ScriptKind::Global, |g, script| {
            remember(g, "shutdown_script", script)
        })
        .bare_is_error(),
        Row::number("shutdown_script_timeout", "<seconds>", 1..=1000, |g, n| {
            g.shutdown_timeout = Some(Duration::from_secs(n.into()))
        })
        .bare_is_error(),
        Row::unique("notify_fifo", "<path> [<user> [<group>]]", |g, l| {
            g.notify.fifo.path = fifo(l)?;
            Ok(())
        }),
        Row::script("notify_fifo_script", ScriptKind::Global, |g, script| {
            remember(g, "notify_fifo_script", script.clone());
            g.notify.fifo.reader = script;
        })
        .bare_is_error(),
        Row::unique("vrrp_notify_fifo", "<path> [<user> [<group>]]", |g, l| {
            g.notify.vrrp_fifo.path = fifo(l)?;
            Ok(())
        }),
        Row::script("vrrp_notify_fifo_script", ScriptKind::Global, |g, script| {
            remember(g, "vrrp_notify_fifo_script", script.clone());
            g.notify.vrrp_fifo.reader = script;
        })
        .bare_is_error(),
        Row::unique("lvs_notify_fifo", "<path> [<user> [<group>]]", |g, l| {
            g.notify.lvs_fifo.path = fifo(l)?;
            Ok(())
        }),
        Row::script("lvs_notify_fifo_script", ScriptKind::Global, |g, script| {
            remember(g, "lvs_notify_fifo_script", script.clone());
            g.notify.lvs_fifo.reader = script;
        })
        .bare_is_error(),
        Row::boolean("vrrp_notify_priority_changes", |g, yes| g.notify.priority_changes = yes),
        Row::flag("fifo_write_vrrp_states_on_reload", |g| g.model.fifo_states_on_reload = true),
        // Mail settings.
        Row::words("notification_email_from", "<address>", email_from).bare_is_allowed(),
        Row::words("smtp_server", "<host> [<port>]", smtp_server),
        Row::words("smtp_helo_name", "<name>", |g, l| {
            g.model.mail.helo_name = l.arguments().first().map(|word| word.to_string());
            Ok(())
        })
        .bare_is_allowed(),
        Row::words("smtp_connect_timeout", "<seconds>", |g, l| {
            g.model.mail.timeout = Duration::from_secs(l.number_from_one(MAX_DELAY_SECS)?.into());
            Ok(())
        }),
        Row::entries("notification_email", "{ <address> ... }", email_recipients)
            .when_opened(open_email_recipients),
        Row::boolean("smtp_alert", |g, yes| g.notify.smtp_alert = Some(yes)),
        Row::boolean("smtp_alert_vrrp", |g, yes| g.notify.smtp_alert_vrrp = Some(yes)),
        Row::boolean("smtp_alert_checker", |g, yes| g.model.mail.checkers = Some(yes)),
        Row::flag("no_email_faults", |g| g.model.mail.faults = false),
        Row::boolean("no_checker_emails", |g, yes| g.model.balancing.real_server_mails_only = yes),
        // Virtual servers.
        Row::boolean("checker_log_all_failures", |g, yes| g.model.balancing.log_all_failures = yes),
        Row::words("lvs_timeouts", "[tcp <s>] [tcpfin <s>] [udp <s>]", lvs_timeouts).bare_is_error(),
        Row::flag("lvs_flush", |g| g.model.balancing.flush_at_start = true),
        Row::words("lvs_flush_on_stop", "[VS]", lvs_flush_on_stop).bare_is_allowed(),
        Row::words("lvs_flush_onstop", "[VS]", lvs_flush_on_stop).bare_is_allowed(),
        Row::unique("lvs_sync_daemon", "<interface> [inst <name>] ...", lvs_sync_daemon),
        Row::boolean("rs_init_notifies", |g, yes| g.model.balancing.notify_at_start = yes),
        Row::words("nftables_ipvs", "[<table>]", marks_table).non_repeatable().bare_is_allowed(),
        Row::words("nftables_ipvs_priority", "<number>", |g, l| {
            g.model.balancing.marks.priority = l.number(-2_147_483_648, 2_147_483_647)?;
            Ok(())
        }),
        Row::number("nftables_ipvs_start_fwmark", "<number>", 1..=U32, |g, n| {
            g.model.balancing.marks.first = n
        }),
        Row::number("lvs_netlink_cmd_rcv_bufs", "<bytes>", 0..=U32, |g, n| {
            g.model.balancing.netlink.requests.bytes = n
        })
        .bare_is_error(),
        Row::boolean("lvs_netlink_cmd_rcv_bufs_force", |g, yes| {
            g.model.balancing.netlink.requests.force = yes;
        }),
        Row::number("lvs_netlink_monitor_rcv_bufs", "<bytes>", 0..=U32, |g, n| {
            g.model.balancing.netlink.notices.bytes = n
        })
        .bare_is_error(),
        Row::boolean("lvs_netlink_monitor_rcv_bufs_force", |g, yes| {
            g.model.balancing.netlink.notices.force = yes;
        }),
        // Firewall, for `no_accept` and `use_vmac`.
        Row::words("vrrp_iptables", "[<in> [<out>]]", firewall::iptables).non_repeatable().bare_is_allowed(),
        Row::words("vrrp_ipsets", "[<set> ...]", firewall::ipsets).bare_is_allowed(),
        Row::words("nftables", "[<table>]", firewall::table).non_repeatable().bare_is_allowed(),
        Row::words("nftables_priority", "<number>", |g, l| {
            g.model.firewall.priority = l.number(-2_147_483_648, 2_147_483_647)?;
            Ok(())
        }),
        // vrrpd always matches interfaces by index, because names can change.
        Row::flag("nftables_ifindex", |_| {}),
        Row::flag("nftables_counters", |g| g.model.firewall.counters = true),
        Row::text("vmac_prefix", "<name>", |g, name| g.vmac_prefix = Some(name)).non_repeatable(),
        Row::text("vmac_addr_prefix", "<name>", |g, name| g.vmac_addr_prefix = Some(name)).non_repeatable(),
        Row::flag("disable_local_igmp", |g| g.model.place.disable_local_igmp = true),
        // Receive buffer sizes.
        Row::number("vrrp_netlink_cmd_rcv_bufs", "<bytes>", 0..=U32, |g, n| {
            g.model.netlink.requests.bytes = n
        })
        .bare_is_error(),
        Row::boolean("vrrp_netlink_cmd_rcv_bufs_force", |g, yes| g.model.netlink.requests.force = yes),
        Row::number("vrrp_netlink_monitor_rcv_bufs", "<bytes>", 0..=U32, |g, n| {
            g.model.netlink.notices.bytes = n
        })
        .bare_is_error(),
        Row::boolean("vrrp_netlink_monitor_rcv_bufs_force", |g, yes| g.model.netlink.notices.force = yes),
        Row::number("process_monitor_rcv_bufs", "<bytes>", 0..=U32, |g, n| {
            g.model.netlink.processes.bytes = n
        })
        .bare_is_error(),
        Row::boolean("process_monitor_rcv_bufs_force", |g, yes| g.model.netlink.processes.force = yes),
        Row::words("vrrp_rx_bufs_policy", "MTU|ADVERT|<bytes>", rx_bufs_policy).bare_is_error(),
        Row::words("vrrp_rx_bufs_multiplier", "<number>", |g, l| {
            l.at_most(1)?;
            g.receive_buffers.packets = l.number(1, U32)?;
            Ok(())
        })
        .bare_is_error(),
        // SNMP, D-Bus and dump files.
        Row::unique("snmp_socket", "<socket>", |g, l| {
            g.model.snmp.socket = Some(l.only()?.to_string());
            Ok(())
        }),
        Row::flag("enable_traps", |g| g.model.snmp.traps = true),
        Row::flag("enable_snmp_vrrp", |g| g.model.snmp.vrrp = true),
        Row::flag("enable_snmp_keepalived", |g| g.model.snmp.vrrp = true),
        Row::flag("enable_snmp_rfc", |g| {
            g.model.snmp.rfc_v2 = true;
            g.model.snmp.rfc_v3 = true;
        }),
        Row::flag("enable_snmp_rfcv2", |g| g.model.snmp.rfc_v2 = true),
        Row::flag("enable_snmp_rfcv3", |g| g.model.snmp.rfc_v3 = true),
        Row::flag("enable_snmp_checker", |g| g.model.snmp.checkers = true),
        Row::words("snmp_vs_stats_update_interval", "<seconds>", |g, l| {
            g.model.snmp.server_statistics = Some(l.seconds(6, 1_000, 30_000_000)?);
            Ok(())
        }),
        Row::words("snmp_rs_stats_update_interval", "<seconds>", |g, l| {
            g.model.snmp.real_server_statistics = Some(l.seconds(6, 1_000, 30_000_000)?);
            Ok(())
        }),
        Row::flag("enable_dbus", |g| g.model.message_bus.enabled = true),
        Row::text("dbus_service_name", "<name>", |g, name| g.model.message_bus.service_name = name)
            .bare_is_error(),
        Row::text("dbus_no_interface_name", "<name>", |g, name| g.model.message_bus.no_interface = name)
            .bare_is_error(),
        Row::boolean("data_use_instance", |g, yes| g.model.dumps.use_instance = yes),
        Row::words("json_version", "1|2", |g, l| {
            let version = l.number::<u8>(1, 2)?;
            g.model.dumps.json_version =
                if version == 1 { JsonVersion::Instances } else { JsonVersion::Everything };
            Ok(())
        })
        .bare_is_error(),
        Row::words("state_dump_file", "<path>", |g, l| dump_file(&mut g.model.dumps.state, l))
            .bare_is_error(),
        Row::words("stats_dump_file", "<path>", |g, l| dump_file(&mut g.model.dumps.stats, l))
            .bare_is_error(),
        Row::words("json_dump_file", "<path>", |g, l| dump_file(&mut g.model.dumps.json, l)).bare_is_error(),
        // vrrpd extensions. `@vrrpd control off` hides such a line from keepalived.
        Row::boolean("control", |g, yes| g.model.control = yes),
        Row::text("control_group", "<group>", |g, name| {
            g.model.control_group = Some(ControlGroup { name, gid: None })
        })
        .bare_is_error(),
        Row::boolean("publish_script_output", |g, yes| g.model.publish_script_output = yes),
        Row::seconds("notify_wait", |l| l.seconds(6, 0, 60_000_000), |g, wait| g.model.notify_wait = wait)
            .bare_is_error(),
        Row::boolean("warn_on_notify_failure", |g, yes| g.model.warn_on_notify_failure = yes),
        Row::boolean("fast_handover", |g, yes| g.fast_handover = Some(yes)),
        Row::words("drain_connections", "<1-3600>", |g, l| {
            g.drain_connections = Some(Duration::from_secs(l.number(1, DrainScope::MAX_SECONDS)?));
            Ok(())
        }),
        Row::boolean("seccomp", |g, yes| g.model.seccomp = yes),
        Row::script("notify_alert", ScriptKind::Extension, |g, script| {
            remember(g, "notify_alert", script.clone());
            g.notify.alert = script;
        })
        .bare_is_error(),
        Row::words("metrics", "<address>:<port> ...", metrics).bare_is_error(),
        Row::words("metrics_names", "vrrpd|mehdy|gen2brain ...", metrics_names).bare_is_error(),
        Row::words("nodes", "<address>:<port> ...", nodes).bare_is_error(),
        // Reading and reloading the configuration.
        Row::words("include_check", "[[+|-]<flag> ...]", include_check).bare_is_allowed(),
        Row::words("reload_check_config", "[<log file>]", |g, l| {
            g.all_problems_fatal = true;
            let report = l.arguments().first().map_or("/dev/null", |word| &**word);
            g.model.reload.report = Some(report.into());
            Ok(())
        })
        .bare_is_allowed(),
        Row::words("reload_time_file", "<path>", |g, l| {
            g.model.reload.time_file = Some(path(l)?.into());
            Ok(())
        })
        .bare_is_error(),
        Row::flag("reload_repeat", |g| g.model.reload.repeat = true),
        Row::words("reload_file", "[<path>]", |g, l| {
            let path = l.arguments().first().map_or("", |word| &**word);
            g.model.reload.marker = Some(path.into());
            Ok(())
        })
        .bare_is_allowed(),
        Row::text("config_save_dir", "<directory>", |g, path| g.model.reload.copies = Some(path.into())),
        // keepalived's processes read a temporary copy of the configuration. vrrpd's do not.
        Row::unique("tmp_config_directory", "<directory>", |_, _| Ok(())),
        Row::words("iproute_usr_dir", "<directory>", |_, l| {
            l.context.defined.iproute.usr = l.context.defined.directory.join(path(l)?);
            Ok(())
        })
        .bare_is_error(),
        Row::words("iproute_etc_dir", "<directory>", |_, l| {
            l.context.defined.iproute.etc = l.context.defined.directory.join(path(l)?);
            Ok(())
        })
        .bare_is_error(),
        Row::words("umask", "<mask>", umask),
        // The preprocessor has already applied the seed, so only validate it here.
        Row::words("random_seed", "<number>", |_, l| {
            l.arguments().first().map_or(Ok(()), |seed| number::<u32>(seed, 0, U32).map(drop))
        }),
    ],
);

fn checkers(draft: &mut GlobalDraft) -> &mut Scheduling {
    &mut draft.model.process.checkers
}

fn bfd(draft: &mut GlobalDraft) -> &mut Scheduling {
    &mut draft.model.process.bfd
}
