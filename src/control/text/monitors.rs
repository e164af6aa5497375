//! Formats the tables of health checks, client probes, tracked files, tracked processes and BFD sessions.

use chrono::{DateTime, Utc};
use vrrpd_proto::health::Code;

use super::format::{duration, paragraphs};
use super::style::Style;
use super::table::columns;
use crate::api::{BfdSession, Check, CheckState, ClientProbe, Monitors, TrackProcess};
use crate::diagnosis::Diagnosis;

pub(super) fn tables(monitors: &Monitors, now: DateTime<Utc>, style: Style) -> String {
    let check = |check: &Check| {
        let since = check.since.map_or("-".to_owned(), |since| duration(now - since.0));
        [check.name.clone(), check.state.to_string(), since, result_with_output(check)]
    };
    let client_probe = |one: &ClientProbe| {
        [one.name.clone(), one.state.to_string(), duration(now - one.since.0), one.detail.clone()]
    };
    let files = monitors.track_files.iter().map(|file| [file.name.clone(), file.value.to_string()]);
    let process =
        |one: &TrackProcess| [one.name.clone(), process_state(one).to_owned(), one.count.to_string()];
    let session = |one: &BfdSession| {
        let since = duration(now - one.since.0);
        [one.name.clone(), one.state.to_string(), since, one.neighbor.to_string(), one.detail.clone()]
    };
    paragraphs([
        columns(["CHECK", "STATE", "SINCE", "LAST RESULT"], monitors.checks.iter().map(check), style),
        columns(
            ["CLIENT PROBE", "STATE", "SINCE", "DETAIL"],
            monitors.client_probes.iter().map(client_probe),
            style,
        ),
        columns(["TRACKED FILE", "VALUE"], files, style),
        columns(["TRACKED PROCESS", "STATE", "COUNT"], monitors.track_processes.iter().map(process), style),
        columns(
            ["BFD SESSION", "STATE", "SINCE", "NEIGHBOR", ""],
            monitors.bfd_sessions.iter().map(session),
            style,
        ),
    ])
}

/// Returns the `monitors` whose failure is not among the causes of `diagnosis`.
pub(super) fn without_causes(monitors: &Monitors, diagnosis: &Diagnosis<'_>) -> Monitors {
    let mut rest = monitors.clone();
    for cause in &diagnosis.causes {
        let name = &cause.problem().object.name;
        match cause.problem().code.known() {
            Some(Code::CheckFailed) => rest.checks.retain(|check| check.name != *name),
            Some(Code::TrackFileFailed) => rest.track_files.retain(|file| file.name != *name),
            Some(Code::TrackProcessFailed) => rest.track_processes.retain(|process| process.name != *name),
            Some(Code::BfdDown) => rest.bfd_sessions.retain(|session| session.name != *name),
            _ => {}
        }
    }
    rest
}

fn result_with_output(check: &Check) -> String {
    if check.output.is_empty() { result(check) } else { format!("{}: {}", result(check), check.output) }
}

/// Describes how a check's last run ended, without its output.
pub(crate) fn result(check: &Check) -> String {
    match check.state {
        CheckState::Unused if !check.probes.is_empty() => "no instance tracks this check".to_owned(),
        CheckState::Unused => "no instance tracks this script".to_owned(),
        _ if check.detail.is_empty() => "no result yet".to_owned(),
        CheckState::Failing if !check.in_effect => {
            format!("{} (takes effect only after its first success)", check.detail)
        }
        _ => check.detail.clone(),
    }
}

pub(crate) fn process_state(process: &TrackProcess) -> &'static str {
    if process.quorum_met { "up" } else { "down" }
}
