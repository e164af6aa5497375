//! Formats the tables of health checks, tracked files, tracked processes and BFD sessions.

use chrono::{DateTime, Utc};

use super::format::{duration, paragraphs, recent_time};
use super::style::Style;
use super::table::columns;
use crate::api::{BfdSession, Check, Monitors, TrackProcess};

pub(super) fn tables(monitors: &Monitors, now: DateTime<Utc>, style: Style) -> String {
    let check = |check: &Check| {
        let since = check.since.map_or("-".to_owned(), |since| duration(now - since.0));
        [check.name.clone(), check.state.clone(), since, result_with_output(check)]
    };
    let files = monitors.track_files.iter().map(|file| [file.name.clone(), file.value.to_string()]);
    let process =
        |one: &TrackProcess| [one.name.clone(), process_state(one).to_owned(), one.count.to_string()];
    let session = |one: &BfdSession| {
        let since = duration(now - one.since.0);
        [one.name.clone(), one.state.clone(), since, one.neighbor.to_string(), one.detail.clone()]
    };
    paragraphs([
        columns(["CHECK", "STATE", "SINCE", "LAST RESULT"], monitors.checks.iter().map(check), style),
        columns(["TRACKED FILE", "VALUE"], files, style),
        columns(["TRACKED PROCESS", "STATE", "COUNT"], monitors.track_processes.iter().map(process), style),
        columns(
            ["BFD SESSION", "STATE", "SINCE", "NEIGHBOR", ""],
            monitors.bfd_sessions.iter().map(session),
            style,
        ),
    ])
}

/// Returns a sentence for each failing check with probes, which gives the cause.
pub(super) fn failing_probes(monitors: &Monitors, now: DateTime<Utc>) -> impl Iterator<Item = String> {
    let failing = monitors.checks.iter().filter(|check| check.state == "failing" && !check.probes.is_empty());
    failing.filter_map(move |check| {
        let since = recent_time(check.since?, now);
        Some(format!("check {} failing since {since}: {}", check.name, result_with_output(check)))
    })
}

fn result_with_output(check: &Check) -> String {
    if check.output.is_empty() { result(check) } else { format!("{}: {}", result(check), check.output) }
}

/// Describes how a check's last run ended, without its output.
pub(crate) fn result(check: &Check) -> String {
    match &*check.state {
        "unused" if !check.probes.is_empty() => "no instance tracks this check".to_owned(),
        "unused" => "no instance tracks this script".to_owned(),
        _ if check.detail.is_empty() => "no result yet".to_owned(),
        "failing" if !check.in_effect => {
            format!("{} (takes effect only after its first success)", check.detail)
        }
        _ => check.detail.clone(),
    }
}

pub(crate) fn process_state(process: &TrackProcess) -> &'static str {
    if process.quorum_met { "up" } else { "down" }
}
