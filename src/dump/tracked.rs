//! The tracked scripts, files, processes and BFD sessions in `keepalived.data`: their settings, their state,
//! and the instances that track them.

use std::sync::Arc;

use vrrpd_model::config::{BfdInstance, ParameterMatch, Test, TrackFile, VrrpInstance};
use vrrpd_model::units::Weight;
use vrrpd_proto::engine::Snapshot;
use vrrpd_proto::track::{Quorum, ScriptMonitor, ScriptState};

use super::page::Page;
use super::scripts::Scripts;
use super::values::{seconds, weighted};

pub(super) fn write_script(
    page: &mut Page,
    scripts: &mut Scripts,
    snapshot: &Snapshot,
    with_state: bool,
    check: &ScriptMonitor,
) {
    let script = &**check.settings();
    let (command, account) = match &script.test {
        Test::Run(command) => (scripts.command_line(command).unwrap_or_default(), command.account.as_ref()),
        Test::Readable(path) => (format!("<{path}"), None),
    };
    page.object("VRRP Script", &script.name);
    page.field("Command", command);
    if let Test::Run(command) = &script.test {
        let file = scripts.executed(command);
        page.optional_field("Path", &file);
    }
    page.field("Interval", seconds(script.interval));
    page.field("Timeout", seconds(script.timeout.unwrap_or_default()));
    page.field("Weight", weight(script.weight, script.reverse));
    page.field("Rise", script.rise);
    page.field("Fall", script.fall);
    if with_state {
        let up = check.state() == ScriptState::Up;
        page.field("Result", result(check));
        page.field("Init state", if check.has_result() { "unknown" } else { "INIT" });
        page.field("Status", if up { "GOOD" } else { "BAD" });
    }
    page.field("Script uid:gid", scripts.account(account));
    let tracks = |instance: &VrrpInstance| {
        let found = instance.track_scripts.iter().find(|tracked| tracked.name == script.name)?;
        Some((found.weight, found.reverse))
    };
    write_tracking(page, snapshot, tracks);
    if with_state {
        let state = match check.kills() {
            None => "idle",
            Some(0) => "running",
            Some(1) => "requested termination",
            Some(_) => "forcing termination",
        };
        page.field("State", state);
    }
}

pub(super) fn write_track_file(page: &mut Page, snapshot: &Snapshot, with_state: bool, file: &TrackFile) {
    page.object("Track file", &file.name);
    page.field("File", &file.path);
    if with_state {
        page.field("Status", snapshot.numbers.get(&*file.path).unwrap_or(&0));
    }
    page.field("Weight", weight(file.weight, file.reverse));
    let tracks = |instance: &VrrpInstance| {
        let found = instance.track_files.iter().find(|tracked| tracked.name == file.name)?;
        Some((found.weight, found.reverse))
    };
    write_tracking(page, snapshot, tracks);
}

pub(super) fn write_process(page: &mut Page, snapshot: &Snapshot, with_state: bool, quorum: &Quorum) {
    let process = &**quorum.settings();
    page.object("VRRP Track process", &process.name);
    page.field("Process", &process.process);
    if !process.parameters.is_empty() {
        page.field("Parameters", process.parameters.join(" "));
    }
    match process.parameter_match {
        None => {}
        Some(ParameterMatch::Exact) => page.note("Param match"),
        Some(ParameterMatch::Partial) => page.field("Param match", "partial"),
        Some(ParameterMatch::Initial) => page.field("Param match", "initial"),
    }
    page.field("Min processes", process.quorum);
    if let Some(maximum) = process.quorum_max {
        page.field("Max processes", maximum);
    }
    if with_state {
        page.field("Current processes", quorum.processes());
        page.field("Have quorum", quorum.is_met());
    }
    page.field("Weight", weight(process.weight, process.reverse));
    page.field("Terminate delay", format_args!("{:.6}s", process.terminate_delay.as_secs_f64()));
    page.field("Fork delay", format_args!("{:.6}s", process.fork_delay.as_secs_f64()));
    if with_state {
        for (name, runs) in [("Fork", !quorum.is_met()), ("Terminate", quorum.is_met())] {
            let runs = runs && quorum.deadline().is_some();
            page.note(format_args!("{name} delay timer {}running", if runs { "" } else { "not " }));
        }
    }
    page.field("Full command", process.full_command);
    let tracks = |instance: &VrrpInstance| {
        let found = instance.track_processes.iter().find(|tracked| tracked.name == process.name)?;
        Some((found.weight, found.reverse))
    };
    write_tracking(page, snapshot, tracks);
}

pub(super) fn write_bfd_session(
    page: &mut Page,
    snapshot: &Snapshot,
    with_state: bool,
    session: &BfdInstance,
) {
    page.object("VRRP Track BFD", &session.name);
    page.field("Weight", weight(session.weight, session.reverse));
    if with_state {
        let up = snapshot.sessions.get(&session.name).copied().unwrap_or(false);
        page.note(format_args!("Bfd is {}", if up { "up" } else { "down" }));
    }
    page.note("Tracking VRRP instances :");
    let tracks = |instance: &VrrpInstance| {
        let found = instance.track_bfds.iter().find(|tracked| tracked.name == session.name)?;
        Some((found.weight, found.reverse))
    };
    write_tracking(page, snapshot, tracks);
}

/// Writes the list of instances that track an object. `tracks` returns an instance's weight for the object,
/// or `None` if it does not track it.
fn write_tracking(
    page: &mut Page,
    snapshot: &Snapshot,
    tracks: impl Fn(&VrrpInstance) -> Option<(Weight, bool)>,
) {
    let instances = snapshot.model.instances.iter();
    let of = |instance: &Arc<VrrpInstance>| {
        let (weight, reverse) = tracks(instance)?;
        Some(weighted(&format!("{},", instance.name), weight, reverse))
    };
    page.list("Tracking instances :", instances.filter_map(of));
}

fn weight(weight: Weight, reverse: bool) -> String {
    format!("{}{}", weight.get(), if reverse { " reverse" } else { "" })
}

/// Returns keepalived's `Result` counter of a track script, which rises with each success and falls with each
/// failure. The script is up while the counter is at least `rise`.
fn result(check: &ScriptMonitor) -> u32 {
    let maximum = (check.settings().rise.get() - 1).saturating_add(check.settings().fall.get());
    match check.state() {
        ScriptState::Up => maximum.saturating_sub(check.contrary_results()),
        ScriptState::Down | ScriptState::Unknown | ScriptState::Unproven => check.contrary_results(),
    }
}
