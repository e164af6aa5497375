//! The IPVS keywords of `global_defs`.

use std::time::Duration;

use vrrpd_model::config::{FirewallMarks, SyncDaemon, TableAtStop};

use super::value::names;
use crate::draft::GlobalDraft;
use crate::keyword::line::{Line, LineResult, Rejected, address, expected, interface_name, number};
use crate::problem_kind::ProblemKind;
use crate::text::Word;

/// Maximum IPVS connection timeout in seconds (31 days).
const MAX_TIMEOUT_SECS: i64 = 2_678_400;

pub(super) fn lvs_timeouts(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    let timeouts = &mut draft.model.balancing.timeouts;
    for pair in line.arguments().chunks(2) {
        let [key, value] = pair else {
            return Err(line.missing("seconds after each of tcp, tcpfin and udp"));
        };
        let timeout = match &**key {
            "tcp" => &mut timeouts.tcp,
            "tcpfin" => &mut timeouts.tcp_fin,
            "udp" => &mut timeouts.udp,
            _ => return Err(line.unknown_option(key)),
        };
        let seconds = number::<u32>(value, 0, MAX_TIMEOUT_SECS)?;
        // The kernel treats 0 as "unchanged".
        *timeout = (seconds > 0).then(|| Duration::from_secs(seconds.into()));
    }
    Ok(())
}

pub(super) fn lvs_flush_on_stop(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.model.balancing.at_stop = match line.arguments().first() {
        None => TableAtStop::Flushed,
        Some(word) if &**word == "VS" => TableAtStop::ServicesRemoved,
        Some(word) => return Err(line.unknown_option(word)),
    };
    Ok(())
}

/// Parses `INTERFACE [inst NAME] [id N] ...`, or the old form `INTERFACE NAME [N]`.
pub(super) fn lvs_sync_daemon(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    let [interface, options @ ..] = line.arguments() else { return Err(line.missing("an interface")) };
    let mut daemon = SyncDaemon::on(interface_name(interface)?);
    let is_option = |word: &Word| matches!(&**word, "inst" | "id" | "maxlen" | "port" | "ttl" | "group");
    if let Some(instance) = options.first().filter(|word| !is_option(word)) {
        daemon.instance = Some(instance.to_string());
        if let Some(id) = options.get(1) {
            line.adjusted_with_warning(id.position, "expects the keyword `id` before the sync ID");
            daemon.id = number(id, 0, 255).ok();
        }
    } else {
        for pair in options.chunks(2) {
            option(&mut daemon, pair, line)?;
        }
    }
    draft.model.balancing.sync_daemon = Some(daemon);
    draft.sync_daemon = Some(line.position());
    Ok(())
}

fn option(daemon: &mut SyncDaemon, pair: &[Word], line: &mut Line<'_, '_>) -> LineResult {
    let [name, value] = pair else {
        let Some(name) = pair.first() else { return Ok(()) };
        let (keyword, what) = (format!("lvs_sync_daemon {}", &**name), "a value");
        let problem = match &**name {
            "inst" => ProblemKind::MissingWord { keyword, what, early: true },
            _ => ProblemKind::Incomplete { keyword, what },
        };
        line.report(name.position, problem);
        return Ok(());
    };
    match &**name {
        "id" => daemon.id = Some(number(value, 0, 255)?),
        "maxlen" => daemon.max_length = Some(number(value, 1, 65_507)?),
        "port" => daemon.port = Some(number(value, 1, 65_535)?),
        "ttl" => daemon.ttl = Some(number(value, 1, 255)?),
        "inst" if daemon.instance.is_some() => {
            return Err(Rejected::repeated(name.position, "inst"));
        }
        "inst" => daemon.instance = Some(value.to_string()),
        "group" => match address(value)? {
            group if group.is_multicast() => daemon.group = Some(group),
            _ => return Err(expected(value, "a multicast address")),
        },
        _ => return Err(line.unknown_option(name)),
    }
    Ok(())
}

/// Parses `nftables_ipvs [<table>]`.
pub(super) fn marks_table(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    names(line, 254)?;
    let name = line.arguments().first().map_or(FirewallMarks::TABLE, |word| word);
    draft.model.balancing.marks.table = Some(name.to_owned());
    Ok(())
}
