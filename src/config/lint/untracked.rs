//! Lints for health checks that no instance tracks.

use rustc_hash::FxHashSet;
use vrrpd_model::config::{Model, VrrpInstance};

use super::Finding;
use super::health_checks::{HealthChecks, Subject};

/// The code of a check that is probably missing from an instance.
pub const UNTRACKED_CHECK: &str = "untracked-check";
/// The code of a check that is probably a spare one.
pub const UNUSED_CHECK: &str = "unused-check";

pub(super) fn lint(model: &Model, checks: &HealthChecks<'_>, found: &mut Vec<Finding>) {
    // A file without instances may be included by a file whose instances track the script.
    if model.instances.is_empty() {
        return;
    }
    let coverage = Coverage::of(model, checks);
    // An ignored `track_script` entry has already been reported as an error.
    let omitted: FxHashSet<&str> =
        model.omitted_scripts.iter().map(|omitted| omitted.name.as_str()).collect();

    for script in checks.untracked().filter(|script| !omitted.contains(script.name())) {
        let is_needed =
            if script.tests_service() { coverage.lacks_service_check } else { coverage.lacks_any_check };
        let (code, text) = if is_needed {
            let text = "no instance tracks this script, so it never runs and cannot cause a failover; add it to a \
                        `track_script` block";
            (UNTRACKED_CHECK, text)
        } else {
            (
                UNUSED_CHECK,
                "no instance tracks this script, so it never runs; remove it, or add it to a `track_script` block",
            )
        };
        found.push(Finding::of_script(script.name(), code, "vrrp_script", text.to_owned()));
    }

    if coverage.lacks_service_check {
        lint_processes(model, found);
    }
}

fn lint_processes(model: &Model, found: &mut Vec<Finding>) {
    let entries = model.instances.iter().flat_map(|instance| &instance.track_processes);
    let tracked: FxHashSet<&str> = entries.map(|entry| entry.name.as_str()).collect();
    for process in model.track_processes.iter().filter(|process| !tracked.contains(process.name.as_str())) {
        let text = "no instance tracks this process, so it cannot cause a failover; add it to a `track_process` block";
        let (block, name) = ("vrrp_track_process", process.name.clone());
        found.push(Finding { code: UNTRACKED_CHECK, block, name, keyword: block, text: text.to_owned() });
    }
}

/// What the instance or sync group with the fewest checks lacks.
struct Coverage {
    /// It tracks no script or process.
    lacks_any_check: bool,
    /// It tracks no process, and no script other than pings.
    lacks_service_check: bool,
}

impl Coverage {
    fn of(model: &Model, checks: &HealthChecks<'_>) -> Self {
        let has_any_check = |instance: &VrrpInstance| {
            !instance.track_scripts.is_empty() || !instance.track_processes.is_empty()
        };
        let has_service_check = |instance: &VrrpInstance| {
            !instance.track_processes.is_empty()
                || checks.tracked_by(instance).any(|tracked| tracked.script.subject != Subject::Network)
        };
        Self {
            lacks_any_check: !holds_for_all(model, has_any_check),
            lacks_service_check: !holds_for_all(model, has_service_check),
        }
    }
}

/// Whether every instance, or another member of its sync group, meets a `condition`.
fn holds_for_all(model: &Model, condition: impl Fn(&VrrpInstance) -> bool) -> bool {
    let meeting = model.instances.iter().filter(|instance| condition(instance));
    let mut covered: FxHashSet<&str> = meeting.map(|instance| instance.name.as_str()).collect();
    for group in &model.sync_groups {
        if group.members.iter().any(|member| covered.contains(member.as_str())) {
            covered.extend(group.members.iter().map(String::as_str));
        }
    }
    covered.len() >= model.instances.len()
}
