//! The tracked scripts, files, processes and BFD sessions in `keepalived.data`: their settings, their state,
//! and the instances that track them.

use vrrpd_model::config::{BfdInstance, ParameterMatch, Probe, Test, TrackFile, Tracked, VrrpInstance};
use vrrpd_model::units::Weight;
use vrrpd_proto::track::{Quorum, ScriptMonitor, ScriptState};

use super::page::Page;
use super::values::{seconds, weight, weighted};

pub(super) fn write_script(page: &mut Page, with_state: bool, check: &ScriptMonitor) {
    let script = &**check.settings();
    let (command, account) = match &script.test {
        Test::Run(command) => {
            (page.scripts().command_line(command).unwrap_or_default(), command.account.as_ref())
        }
        Test::Readable(path) => (format!("<{path}"), None),
        Test::Probes(probes) | Test::Ranking(probes) => (Probe::summary(probes), None),
    };
    page.object("VRRP Script", &script.name);
    page.field("Command", command);
    if let Test::Run(command) = &script.test {
        let file = page.scripts().executed(command);
        page.optional_field("Path", &file);
    }
    page.field("Interval", seconds(script.interval));
    page.field("Timeout", seconds(script.timeout.unwrap_or_default()));
    page.field("Weight", weight(script.weight.get(), script.reverse));
    page.field("Rise", script.rise);
    page.field("Fall", script.fall);
    if with_state {
        let up = check.state() == ScriptState::Up;
        page.field("Result", result(check));
        page.field("Init state", if check.has_result() { "unknown" } else { "INIT" });
        page.field("Status", if up { "GOOD" } else { "BAD" });
    }
    let account = page.scripts().account(account);
    page.field("Script uid:gid", account);
    write_tracking(page, |instance| {
        let found = instance.track_scripts.iter().find(|tracked| tracked.name == script.name)?;
        Some((found.weight, found.reverse))
    });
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

pub(super) fn write_track_file(page: &mut Page, with_state: bool, file: &TrackFile) {
    page.object("Track file", &file.name);
    page.field("File", &file.path);
    if with_state {
        page.field("Status", page.snapshot().file_values.get(&*file.path).unwrap_or(&0));
    }
    page.field("Weight", weight(file.weight.get(), file.reverse));
    write_tracking(page, |instance| weight_in(&instance.track_files, &file.name));
}

pub(super) fn write_process(page: &mut Page, with_state: bool, quorum: &Quorum) {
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
    page.optional_field("Max processes", &process.quorum_max);
    if with_state {
        page.field("Current processes", quorum.processes());
        page.field("Have quorum", quorum.is_met());
    }
    page.field("Weight", weight(process.weight.get(), process.reverse));
    page.field("Terminate delay", format_args!("{:.6}s", process.terminate_delay.as_secs_f64()));
    page.field("Fork delay", format_args!("{:.6}s", process.fork_delay.as_secs_f64()));
    if with_state {
        for (name, runs) in [("Fork", !quorum.is_met()), ("Terminate", quorum.is_met())] {
            let runs = runs && quorum.deadline().is_some();
            page.note(format_args!("{name} delay timer {}running", if runs { "" } else { "not " }));
        }
    }
    page.field("Full command", process.full_command);
    write_tracking(page, |instance| weight_in(&instance.track_processes, &process.name));
}

pub(super) fn write_bfd_session(page: &mut Page, with_state: bool, session: &BfdInstance) {
    page.object("VRRP Track BFD", &session.name);
    page.field("Weight", weight(session.weight.get(), session.reverse));
    if with_state {
        let up = page.snapshot().sessions.get(&session.name).copied().unwrap_or(false);
        page.note(format_args!("Bfd is {}", if up { "up" } else { "down" }));
    }
    page.note("Tracking VRRP instances :");
    write_tracking(page, |instance| weight_in(&instance.track_bfds, &session.name));
}

/// Returns the weight and `reverse` flag of the tracked file, process or BFD session with this name.
fn weight_in(tracked: &[Tracked], name: &str) -> Option<(Weight, bool)> {
    tracked.iter().find(|tracked| tracked.name == name).map(|tracked| (tracked.weight, tracked.reverse))
}

/// Writes the list of instances that track an object. `tracks` returns an instance's weight for the object,
/// or `None` if it does not track it.
fn write_tracking(page: &mut Page, tracks: impl Fn(&VrrpInstance) -> Option<(Weight, bool)>) {
    let tracking = page.snapshot().model.instances.iter().filter_map(|instance| {
        let (weight, reverse) = tracks(instance)?;
        Some(weighted(&format!("{},", instance.name), weight, reverse))
    });
    page.list("Tracking instances :", tracking);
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
