//! The `vrrp_instance` block.

use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use vrrpd_model::config::{DrainScope, InitialState, Password};
use vrrpd_model::units::any_bytes::bytes_of;
use vrrpd_model::units::{Family, IfName, Priority, Version, Vrid};

use super::auth_hmac::AUTH_HMAC;
use super::line::{I32, Line, LineResult, U32, expected, number, plain_address};
use super::script_kind::ScriptKind;
use super::table::{Keyword, Table};
use super::{address, probe, route, rule, track, unicast_peer, vmac};
use crate::draft::{AuthType, HmacDraft, InstanceDraft, Located};
use crate::enforcement::Enforcement;
use crate::omitted_scripts::Tracker;
use crate::problem_kind::ProblemKind;

type Row = Keyword<InstanceDraft>;

/// Maximum announcement delay in seconds.
const MAX_DELAY_SECS: i64 = 4294;

pub(super) static VRRP_INSTANCE: Table<InstanceDraft> = Table::new(
    "vrrp_instance",
    &[
        // Identity and election.
        Row::words("virtual_router_id", "<1-255>", |d, l| {
            d.vrid = None;
            let value = number(l.first()?, 1, 255)?;
            d.vrid = Vrid::new(value).map(|vrid| Located::new(vrid, l.position()));
            Ok(())
        }),
        Row::words("interface", "<interface>", interface),
        Row::words("state", "MASTER|BACKUP", state),
        Row::words("priority", "<1-255>", |d, l| {
            d.priority = Some(Located::new(Priority::DEFAULT, l.position()));
            let value = number(l.first()?, 1, 255)?;
            d.priority = Priority::new(value).map(|priority| Located::new(priority, l.position()));
            Ok(())
        }),
        Row::words("version", "2|3", version),
        Row::words("native_ipv6", "", native_ipv6).bare_is_allowed(),
        Row::words("advert_int", "<seconds>", |d, l| {
            let interval = l.seconds(6, 10_000, 255_000_000)?;
            d.advert_int = Some(Located::new(interval, l.position()));
            Ok(())
        }),
        Row::words("down_timer_adverts", "<1-100>", |d, l| {
            d.down_timer_adverts = Some(l.number(1, 100)?);
            Ok(())
        }),
        Row::flag("preempt", |d| d.nopreempt = None),
        Row::flag_at("nopreempt", |d, at| d.nopreempt = Some(at)),
        Row::words("preempt_delay", "<seconds>", |d, l| {
            d.preempt_delay = None;
            let delay = l.seconds(6, 0, 1_000_000_000)?;
            d.preempt_delay = Some(Located::new(delay, l.position()));
            Ok(())
        }),
        Row::boolean("lower_prio_no_advert", |d, yes| d.lower_prio_no_advert = Some(yes)),
        Row::boolean("higher_prio_send_advert", |d, yes| d.higher_prio_send_advert = Some(yes)),
        Row::words("owner_ignore_adverts", "[<bool>]", |d, l| {
            d.owner_ignore_adverts = Some(Located::new(l.boolean()?, l.position()));
            Ok(())
        })
        .bare_is_allowed(),
        // Even `skip_check_adv_addr no` enables the option, because keepalived only checks the argument's
        // syntax.
        Row::words("skip_check_adv_addr", "[<bool>]", |d, l| {
            l.boolean()?;
            d.skip_check_adv_addr = true;
            Ok(())
        })
        .bare_is_allowed(),
        Row::words("timer_expired_backup", "[<1-254>]", timer_expired).bare_is_allowed(),
        Row::words("thread_timer_expired", "[<1-254>]", timer_expired)
            .bare_is_error()
            .deprecated("use `timer_expired_backup`"),
        Row::words("strict_mode", "[<bool>]", |d, l| {
            let value = l.boolean()?;
            d.strict = Some(Located::new(value, l.position()));
            Ok(())
        })
        .bare_is_allowed(),
        // Source and destination of adverts.
        Row::words("mcast_src_ip", "<address>", source),
        Row::words("unicast_src_ip", "<address>", |d, l| {
            d.unicast.get_or_insert(l.position());
            source(d, l)
        }),
        Row::flag("track_src_ip", |d| d.track_src_ip = true),
        Row::words("mcast_dst_ip", "<address>", mcast_dst_ip),
        Row::entries("unicast_peer", "{ <address> [min_ttl <n>] [max_ttl <n>] ... }", unicast_peer::peer)
            .when_opened(|d, statement, _| {
                d.unicast.get_or_insert(statement.position());
            }),
        Row::words("unicast_ttl", "<0-255>", |d, l| {
            let ttl = l.number(0, 255)?;
            d.unicast_ttl = Some(Located::new(ttl, l.position()));
            Ok(())
        }),
        Row::flag_at("unicast_fault_no_peer", |d, at| {
            d.unicast.get_or_insert(at);
            d.unicast_fault_no_peer = true;
        }),
        Row::flag_at("check_unicast_src", |d, at| {
            d.unicast.get_or_insert(at);
            d.check_unicast_src = true;
        }),
        Row::words("old_unicast_checksum", "[never]", old_unicast_checksum).bare_is_allowed(),
        Row::boolean("v3_checksum_as_v2", |d, yes| d.v3_checksum_as_v2 = Some(yes)),
        Row::words("kernel_rx_buf_size", "<bytes>", |d, l| {
            d.receive_buffer = Some(number(l.only()?, 0, U32)?);
            Ok(())
        })
        .bare_is_error(),
        Row::block("authentication", &AUTHENTICATION).secret(),
        Row::block("auth_hmac", &AUTH_HMAC).secret().when_opened(|d, statement, _| {
            d.hmac.get_or_insert_with(|| HmacDraft::new(statement.position()));
        }),
        // Addresses.
        Row::entries("virtual_ipaddress", "{ <address>[/<prefix>] [dev <interface>] ... }", address::listed),
        Row::entries("virtual_ipaddress_excluded", "{ <address>[/<prefix>] ... }", address::excluded),
        Row::flag_at("no_virtual_ipaddress", |d, at| d.no_virtual_ipaddress = Some(at)),
        Row::flag_at("promote_secondaries", |d, at| d.promote_secondaries = Some(at)),
        // vrrpd extensions.
        Row::boolean("reset_connections", |d, yes| d.reset_connections = yes),
        Row::boolean("fast_handover", |d, yes| d.fast_handover = Some(yes)),
        Row::words("drain_connections", "<1-3600>", |d, l| {
            d.drain_connections = Some(Duration::from_secs(l.number(1, DrainScope::MAX_SECONDS)?));
            Ok(())
        }),
        // Free text only follows a URL, and `Disclosure` hides the values of every line that has one.
        Row::words("probe", probe::USAGE, |d, l| {
            let value = probe::parse(l)?;
            d.probes.push(Located { value, position: l.position() });
            Ok(())
        })
        .quotable()
        .bare_is_allowed(),
        Row::words("client_probe", probe::USAGE, probe::parse_client_probe).quotable().bare_is_allowed(),
        Row::entries(
            "virtual_routes",
            "{ <prefix> [via <address>] [dev <interface>] ... }",
            route::virtual_route,
        ),
        Row::entries("virtual_rules", "{ [from <prefix>] [table <table>] ... }", rule::virtual_rule),
        Row::flag_at("accept", |d, at| d.accept = Some(Located::new(true, at))),
        Row::flag_at("no_accept", |d, at| d.accept = Some(Located::new(false, at))),
        // VMAC, ipvlan and VRF.
        Row::words("use_vmac", "[[name] <interface>] [<mac>] ...", vmac::use_vmac).bare_is_allowed(),
        Row::flag("use_vmac_addr", |d| d.use_vmac_addr = true),
        Row::flag_at("vmac_xmit_base", |d, at| d.vmac_xmit_base = Some(at)),
        Row::words("use_ipvlan", "[[name] <interface>] [<address>] ...", vmac::use_ipvlan)
            .bare_is_allowed()
            .non_repeatable(),
        Row::words("vrf", "<interface>", vrf).non_repeatable(),
        // Tracking.
        Row::flag("dont_track_primary", |d| d.dont_track_primary = true),
        Row::entries("track_interface", "{ <interface> [weight <n> [reverse]] ... }", |d, l| {
            track::interface(&mut d.tracks.interfaces, l)
        }),
        // Here, `<script>` is the name of a `vrrp_script`.
        Row::entries("track_script", "{ <script> [weight <n> [reverse|noreverse]] ... }", |d, l| {
            track::script(&mut d.tracks.scripts, || Tracker::Instance(d.name.value.clone()), l)
        })
        .quotable(),
        Row::entries("track_file", "{ <file> [weight <n> [reverse|noreverse]] ... }", |d, l| {
            track::file(&mut d.tracks.files, l)
        }),
        Row::entries("track_process", "{ <process> [weight <n> [reverse|noreverse]] ... }", |d, l| {
            track::process(&mut d.tracks.processes, l)
        }),
        Row::entries("track_bfd", "{ <bfd_instance> [weight <n> [reverse|noreverse]] ... }", |d, l| {
            track::bfd(&mut d.tracks.bfds, l)
        }),
        Row::flag("linkbeat_use_polling", |d| d.linkbeat_polling = true)
            .deprecated("use `linkbeat_interfaces`"),
        // Notification.
        Row::script("notify", ScriptKind::StateChange, |d, script| d.notify.every = script),
        Row::script("notify_master", ScriptKind::StateChange, |d, script| d.notify.master = script),
        Row::script("notify_backup", ScriptKind::StateChange, |d, script| d.notify.backup = script),
        Row::script("notify_fault", ScriptKind::StateChange, |d, script| d.notify.fault = script),
        Row::script("notify_stop", ScriptKind::Stop, |d, script| d.notify.stop = script),
        Row::script("notify_deleted", ScriptKind::Stop, |d, script| {
            d.notify.reports_deleted = true;
            d.notify.deleted = script;
        })
        .bare_is_allowed(),
        Row::script("notify_master_rx_lower_pri", ScriptKind::StateChange, |d, script| {
            d.notify.master_rx_lower_pri = script
        }),
        Row::script("notify_drain", ScriptKind::Extension, |d, script| d.notify.drain = script),
        Row::script("notify_alert", ScriptKind::Extension, |d, script| d.notify.alert = script),
        Row::boolean("smtp_alert", |d, yes| d.notify.smtp_alert = Some(yes)),
        Row::boolean("notify_priority_changes", |d, yes| d.notify.priority_changes = Some(yes)),
        // Gratuitous ARP and neighbour advertisements.
        Row::number("garp_master_delay", "<seconds>", 0..=MAX_DELAY_SECS, |d, n| d.garp.delay = Some(n)),
        Row::words("garp_master_repeat", "<number>", |d, l| {
            d.garp.repeat = Some(l.number_from_one(U32)?);
            Ok(())
        }),
        Row::words("garp_master_refresh", "<seconds>", |d, l| {
            d.garp.refresh = Some(0);
            d.garp.refresh = Some(l.number(0, U32)?);
            Ok(())
        }),
        Row::words("garp_master_refresh_repeat", "<number>", |d, l| {
            d.garp.refresh_repeat = Some(l.number_from_one(U32)?);
            Ok(())
        }),
        Row::number("garp_lower_prio_delay", "<seconds>", 0..=MAX_DELAY_SECS, |d, n| {
            d.garp.lower_prio_delay = Some(n)
        }),
        Row::number("garp_lower_prio_repeat", "<number>", 0..=I32, |d, n| d.garp.lower_prio_repeat = Some(n)),
        Row::words("garp_extra_if", "[all] <seconds>", extra_interval).bare_is_error(),
        Row::words("vmac_garp_intvl", "[all] <seconds>", extra_interval)
            .bare_is_error()
            .deprecated("use `garp_extra_if`"),
        // Obsolete keywords. `debug` has no effect in keepalived either.
        Row::words("debug", "<0-4>", |_, l| l.number::<u8>(0, 4).map(drop)),
        Row::words("lvs_sync_daemon_interface", "<interface>", |d, l| {
            let name = IfName::new(l.first()?);
            d.sync_interface = name.map(|name| Box::new(Located::new(name, l.position())));
            Ok(())
        })
        .deprecated("use `lvs_sync_daemon` in `global_defs`")
        .non_repeatable(),
    ],
);

pub(super) static AUTHENTICATION: Table<InstanceDraft> = Table::new(
    "vrrp_instance/authentication",
    &[Row::words("auth_type", "PASS|AH", auth_type), Row::words("auth_pass", "<1-8 characters>", auth_pass)],
);

fn interface(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let name = line.interface(word)?;
    if line.context.host.link(&name).is_some_and(|link| link.loopback) {
        return Err(expected(word, "an interface other than the loopback"));
    }
    draft.interface = Some(Located::new(name, word.position));
    Ok(())
}

fn state(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let master = draft.state.as_ref().is_some_and(|state| state.value == InitialState::Master);
    match &**word {
        "MASTER" => draft.state = Some(Located::new(InitialState::Master, word.position)),
        "BACKUP" if master => line.adjusted(word.position, "is already set to MASTER; BACKUP is ignored"),
        "BACKUP" => draft.state = Some(Located::new(InitialState::Backup, word.position)),
        other => {
            draft.state = Some(Located::new(InitialState::Backup, word.position));
            let (want, found) = ("MASTER or BACKUP".to_owned(), other.to_owned());
            let problem = ProblemKind::Expected { want, found, instead: "BACKUP is used" };
            // The priorities decide the election, whichever state the author meant.
            line.report_with(Enforcement::RejectsReload, word.position, problem);
        }
    }
    Ok(())
}

fn version(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let version = if line.number::<u8>(2, 3)? == 2 { Version::V2 } else { Version::V3 };
    let implied = (draft.family == Some(Family::V6)).then_some(Version::V3);
    let known = draft.version.as_ref().map(|known| known.value).or(implied);
    match known {
        Some(known) if known != version => {
            let what = format!("is already set to {}; {} is ignored", known.number(), version.number());
            line.adjusted(word.position, what);
        }
        _ => draft.version = Some(Located::new(version, word.position)),
    }
    Ok(())
}

fn native_ipv6(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    if !draft.accepts(Family::V6) {
        line.adjusted(line.position(), "conflicts with the instance's IPv4 addresses and is ignored");
    }
    Ok(())
}

fn timer_expired(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    const MAX_BACKUP_PRIORITY: u8 = 254;
    let position = line.position();
    let best = match line.arguments().first() {
        Some(word) => number(word, 1, i64::from(MAX_BACKUP_PRIORITY))?,
        None => MAX_BACKUP_PRIORITY,
    };
    draft.timer_expired_backup = Priority::new(best).map(|best| Located::new(best, position));
    Ok(())
}

fn source(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let source = plain_address(word)?;
    if !draft.accepts(Family::of(source)) {
        return Err(expected(word, "an address of the instance's address family"));
    }
    draft.source = Some(Located::new(source, word.position));
    Ok(())
}

fn mcast_dst_ip(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let group = plain_address(word)?;
    let link_local = |group: Ipv6Addr| group.is_multicast() && group.segments()[0] & 0xf == 2;
    let fits = match group {
        IpAddr::V4(group) => group.is_multicast(),
        IpAddr::V6(group) => link_local(group),
    };
    if !fits {
        return Err(expected(word, "an IPv4 multicast address or a link-local IPv6 multicast address"));
    }
    if !draft.accepts(Family::of(group)) {
        return Err(expected(word, "a multicast group of the instance's address family"));
    }
    draft.mcast_dst_ip = Some(Located::new(group, word.position));
    Ok(())
}

fn old_unicast_checksum(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.unicast.get_or_insert(line.position());
    match line.arguments().first() {
        Some(word) if &**word == "never" => draft.old_unicast_checksum = Some(false),
        Some(word) => return Err(line.unknown_option(word)),
        None => draft.old_unicast_checksum = Some(true),
    }
    Ok(())
}

fn vrf(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let name = line.interface(word)?;
    if line.context.host.link(&name).is_some_and(|link| link.loopback) {
        return Err(expected(word, "an interface other than the loopback"));
    }
    if draft.interface.is_some() {
        line.adjusted(word.position, "cannot be combined with `interface` and is ignored");
        return Ok(());
    }
    draft.vrf = Some(Located::new(name, word.position));
    Ok(())
}

fn extra_interval(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.garp.extra = Some(vmac::extra(line, 0)?);
    Ok(())
}

fn auth_type(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let kind = line.choice(&[("PASS", AuthType::Pass), ("AH", AuthType::Ah)], "PASS or AH")?;
    draft.auth_type = Some(Located::new(kind, word.position));
    Ok(())
}

fn auth_pass(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    const MAX_LEN: usize = 8;
    let word = line.first()?;
    let secret = bytes_of(word);
    // The password must never appear in an error message.
    if secret.len() > MAX_LEN {
        line.redundant(
            word.position,
            format!("is longer than {MAX_LEN} characters; only the first {MAX_LEN} are used"),
        );
    }
    draft.auth_pass = Password::new(&secret).map(|password| Located::new(password, word.position));
    Ok(())
}
