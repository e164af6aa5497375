//! Creates health checks. Their initial state depends on data that is also kept here: the values of tracked files, the
//! states of BFD sessions, and which `MISC_CHECK` commands have ever succeeded. The failures of a command that
//! keepalived would disable are ignored until its first success.

use std::collections::{HashMap, HashSet};

use vrrpd_model::config::Command;

use super::CheckId;
use super::check::{Check, CheckResult, InitialState};
use super::check_plan::{CheckPlan, Subject};

/// Creates health checks, each with a unique ID and an initial state that reflects the last known file values
/// and BFD states.
#[derive(Debug, Default)]
pub(super) struct CheckFactory {
    next_id: u32,
    /// The last value of each tracked file, by path.
    file_values: HashMap<String, i32>,
    /// Whether each BFD session is up, by instance name.
    sessions: HashMap<String, bool>,
    succeeded: SucceededCommands,
}

impl CheckFactory {
    /// Returns an unused ID for a health check or a virtual server.
    pub(super) fn new_id(&mut self) -> u32 {
        let id = self.next_id;
        self.next_id = id.wrapping_add(1);
        id
    }

    /// Leaves the IDs below `first` to the virtual servers of earlier checker processes.
    pub(super) fn start_ids_at(&mut self, first: u32) {
        self.next_id = first;
    }

    pub(super) fn new_checks(&mut self, plans: Vec<CheckPlan>, initial: InitialState) -> Vec<Check> {
        plans.into_iter().map(|plan| self.new_check(plan, initial)).collect()
    }

    /// Creates a health check. A `FILE_CHECK` or `BFD_CHECK` starts from the last known state of its file or
    /// session.
    pub(super) fn new_check(&mut self, plan: CheckPlan, initial: InitialState) -> Check {
        let id = CheckId(self.new_id());
        let is_unproven = self.succeeded.is_unproven(&plan);
        let mut check = Check::new(id, plan, initial, is_unproven);
        match &check.plan.subject {
            Subject::Probes { .. } => {}
            Subject::File { path, .. } => {
                if let Some((path, value)) = self.file_values.get_key_value(path) {
                    check.apply_file_value(path, *value);
                }
            }
            Subject::Session(name) => check.is_up = self.sessions.get(name).copied().unwrap_or(check.is_up),
        }
        check
    }

    pub(super) fn record_file_value(&mut self, path: String, value: i32) {
        self.file_values.insert(path, value);
    }

    pub(super) fn record_session(&mut self, name: String, is_up: bool) {
        self.sessions.insert(name, is_up);
    }

    pub(super) fn file_values(&self) -> &HashMap<String, i32> {
        &self.file_values
    }

    pub(super) fn sessions(&self) -> &HashMap<String, bool> {
        &self.sessions
    }

    pub(super) fn succeeded_commands(&mut self) -> &mut SucceededCommands {
        &mut self.succeeded
    }
}

/// The `MISC_CHECK` commands that have succeeded once, so that their failures are no longer ignored. The
/// supervisor keeps the set across restarts of the checker process.
#[derive(Debug, Default)]
pub struct SucceededCommands {
    all: HashSet<Command>,
    /// The `MISC_CHECK` commands whose first success has not been reported to the supervisor yet.
    unreported: Vec<Command>,
}

impl SucceededCommands {
    /// Adds `MISC_CHECK` commands that succeeded in an earlier checker process. This affects only checks that
    /// are created later.
    pub fn extend(&mut self, commands: impl IntoIterator<Item = Command>) {
        self.all.extend(commands);
    }

    /// Returns the `MISC_CHECK` commands that have had their first success since the last call.
    pub fn take_unreported(&mut self) -> Vec<Command> {
        std::mem::take(&mut self.unreported)
    }

    /// Whether a new health check with these settings must ignore failures until its first success.
    pub(super) fn is_unproven(&self, plan: &CheckPlan) -> bool {
        plan.unproven_command().is_some_and(|command| !self.all.contains(command))
    }

    /// Marks a new `MISC_CHECK` command as having succeeded if the check that it replaces ran the same program with
    /// success. Its failures then count at once, so editing a script's arguments does not send traffic to dead servers.
    pub(super) fn inherit(&mut self, plan: &CheckPlan, replaced: &[Check]) {
        let Some(command) = plan.unproven_command() else { return };
        let mut commands = replaced.iter().filter_map(|check| check.plan.unproven_command());
        if commands.any(|old| self.all.contains(old) && old.argv.first() == command.argv.first()) {
            self.insert(command);
        }
    }

    /// Records the first success of a `MISC_CHECK` whose failures were ignored until then.
    pub(super) fn record(&mut self, plan: &CheckPlan, result: &CheckResult) {
        let CheckResult::Passed { was_up, is_first } = *result else { return };
        if let Some(command) = plan.unproven_command().filter(|_| is_first || !was_up) {
            self.insert(command);
        }
    }

    fn insert(&mut self, command: &Command) {
        if self.all.insert(command.clone()) {
            self.unreported.push(command.clone());
        }
    }
}
