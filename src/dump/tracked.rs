//! The tracked scripts, files, processes and BFD sessions in `keepalived.data`: their settings, their state,
//! and the instances that track them.

use std::sync::Arc;

use vrrpd_model::config::{BfdInstance, ParameterMatch, Test, TrackFile, VrrpInstance};
use vrrpd_model::units::Weight;
use vrrpd_proto::track::{Check, Quorum, Verdict};

use super::Data;
use super::values::{seconds, weighted};

impl Data<'_> {
    pub(super) fn script(&mut self, check: &Check) {
        let script = &**check.settings();
        let (command, account) = match &script.test {
            Test::Run(command) => (self.words(command).unwrap_or_default(), command.account.as_ref()),
            Test::Readable(path) => (format!("<{path}"), None),
        };
        self.page.object("VRRP Script", &script.name);
        self.page.field("Command", command);
        if let Test::Run(command) = &script.test {
            let file = self.executed(command);
            self.page.fields("Path", &file);
        }
        self.page.field("Interval", seconds(script.interval));
        self.page.field("Timeout", seconds(script.timeout.unwrap_or_default()));
        self.page.field("Weight", weight(script.weight, script.reverse));
        self.page.field("Rise", script.rise);
        self.page.field("Fall", script.fall);
        if self.moment {
            let up = check.verdict() == Verdict::Up;
            self.page.field("Result", result(check));
            self.page.field("Init state", if check.is_judged() { "unknown" } else { "INIT" });
            self.page.field("Status", if up { "GOOD" } else { "BAD" });
        }
        self.page.field("Script uid:gid", self.account(account));
        let tracks = |instance: &VrrpInstance| {
            let found = instance.track_scripts.iter().find(|tracked| tracked.name == script.name)?;
            Some((found.weight, found.reverse))
        };
        self.tracking(tracks);
        if self.moment {
            let state = match check.kills() {
                None => "idle",
                Some(0) => "running",
                Some(1) => "requested termination",
                Some(_) => "forcing termination",
            };
            self.page.field("State", state);
        }
    }

    pub(super) fn file(&mut self, file: &TrackFile) {
        self.page.object("Track file", &file.name);
        self.page.field("File", &file.path);
        if self.moment {
            self.page.field("Status", self.snapshot.numbers.get(&*file.path).unwrap_or(&0));
        }
        self.page.field("Weight", weight(file.weight, file.reverse));
        let tracks = |instance: &VrrpInstance| {
            let found = instance.track_files.iter().find(|tracked| tracked.name == file.name)?;
            Some((found.weight, found.reverse))
        };
        self.tracking(tracks);
    }

    pub(super) fn process(&mut self, quorum: &Quorum) {
        let process = &**quorum.settings();
        self.page.object("VRRP Track process", &process.name);
        self.page.field("Process", &process.process);
        if !process.parameters.is_empty() {
            self.page.field("Parameters", process.parameters.join(" "));
        }
        match process.parameter_match {
            None => {}
            Some(ParameterMatch::Exact) => self.page.note("Param match"),
            Some(ParameterMatch::Partial) => self.page.field("Param match", "partial"),
            Some(ParameterMatch::Initial) => self.page.field("Param match", "initial"),
        }
        self.page.field("Min processes", process.quorum);
        if let Some(maximum) = process.quorum_max {
            self.page.field("Max processes", maximum);
        }
        if self.moment {
            self.page.field("Current processes", quorum.processes());
            self.page.field("Have quorum", quorum.is_met());
        }
        self.page.field("Weight", weight(process.weight, process.reverse));
        self.page.field("Terminate delay", format_args!("{:.6}s", process.terminate_delay.as_secs_f64()));
        self.page.field("Fork delay", format_args!("{:.6}s", process.fork_delay.as_secs_f64()));
        if self.moment {
            for (name, runs) in [("Fork", !quorum.is_met()), ("Terminate", quorum.is_met())] {
                let runs = runs && quorum.deadline().is_some();
                self.page.note(format_args!("{name} delay timer {}running", if runs { "" } else { "not " }));
            }
        }
        self.page.field("Full command", process.full_command);
        let tracks = |instance: &VrrpInstance| {
            let found = instance.track_processes.iter().find(|tracked| tracked.name == process.name)?;
            Some((found.weight, found.reverse))
        };
        self.tracking(tracks);
    }

    pub(super) fn session(&mut self, session: &BfdInstance) {
        self.page.object("VRRP Track BFD", &session.name);
        self.page.field("Weight", weight(session.weight, session.reverse));
        if self.moment {
            let up = self.snapshot.sessions.get(&session.name).copied().unwrap_or(false);
            self.page.note(format_args!("Bfd is {}", if up { "up" } else { "down" }));
        }
        self.page.note("Tracking VRRP instances :");
        let tracks = |instance: &VrrpInstance| {
            let found = instance.track_bfds.iter().find(|tracked| tracked.name == session.name)?;
            Some((found.weight, found.reverse))
        };
        self.tracking(tracks);
    }

    /// Lists the instances for which `tracks` returns a weight.
    fn tracking(&mut self, tracks: impl Fn(&VrrpInstance) -> Option<(Weight, bool)>) {
        let instances = self.snapshot.model.instances.iter();
        let of = |instance: &Arc<VrrpInstance>| {
            let (weight, reverse) = tracks(instance)?;
            Some(weighted(&format!("{},", instance.name), weight, reverse))
        };
        self.page.list("Tracking instances :", instances.filter_map(of));
    }
}

fn weight(weight: Weight, reverse: bool) -> String {
    format!("{}{}", weight.get(), if reverse { " reverse" } else { "" })
}

/// Returns keepalived's `Result` counter, which rises with each success and falls with each failure. The
/// script is good from `rise` upwards.
fn result(check: &Check) -> u32 {
    let maximum = (check.settings().rise.get() - 1).saturating_add(check.settings().fall.get());
    match check.verdict() {
        Verdict::Up => maximum.saturating_sub(check.against()),
        Verdict::Down | Verdict::Unknown | Verdict::Unproven => check.against(),
    }
}
