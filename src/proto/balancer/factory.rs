//! Creates health checks, and keeps the tracked file values and BFD session states from which a new check
//! starts.

use std::collections::HashMap;

use super::CheckId;
use super::check::{Check, InitialState};
use super::check_plan::{CheckPlan, Subject};
use super::proven::Proven;

/// Creates health checks, each with a unique ID and an initial state that reflects the last known file values
/// and BFD states.
#[derive(Debug, Default)]
pub(super) struct CheckFactory {
    next_id: u32,
    /// The last value of each tracked file, by path.
    file_values: HashMap<String, i32>,
    /// Whether each BFD session is up, by instance name.
    sessions: HashMap<String, bool>,
    proven: Proven,
}

impl CheckFactory {
    /// Returns an unused ID for a health check or a virtual server.
    pub(super) fn new_id(&mut self) -> u32 {
        let id = self.next_id;
        self.next_id = id.wrapping_add(1);
        id
    }

    /// Creates a health check. A `FILE_CHECK` or `BFD_CHECK` starts from the last known state of its file or
    /// session.
    pub(super) fn new_check(&mut self, plan: CheckPlan, initial: InitialState) -> Check {
        let id = CheckId(self.new_id());
        let is_unproven = self.proven.is_unproven(&plan);
        let mut check = Check::new(id, plan, initial, is_unproven);
        match &check.plan.subject {
            Subject::Probes { .. } => {}
            Subject::File { path, .. } => {
                if let Some((path, value)) = self.file_values.get_key_value(path) {
                    check.apply_file_value(path, *value);
                }
            }
            Subject::Session(name) => {
                if let Some(is_up) = self.sessions.get(name) {
                    check.is_up = *is_up;
                }
            }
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

    pub(super) fn proven(&mut self) -> &mut Proven {
        &mut self.proven
    }
}
