//! Tracks the `MISC_CHECK` commands that keepalived would disable. vrrpd runs them, but ignores their
//! failures until they have succeeded once.

use std::collections::HashSet;

use vrrpd_model::config::Command;

use super::check::{Check, Verdict};
use super::check_plan::CheckPlan;

/// The `MISC_CHECK` commands that have succeeded once, so that their failures are no longer ignored. The
/// supervisor keeps the set across restarts of the checker process.
#[derive(Debug, Default)]
pub struct Proven {
    all: HashSet<Command>,
    /// The `MISC_CHECK` commands whose first success has not been reported to the supervisor yet.
    unreported: Vec<Command>,
}

impl Proven {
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

    /// Makes the failures of a new `MISC_CHECK` count at once if it replaces a check of the same program that
    /// has succeeded. Otherwise, editing the arguments would send traffic to dead servers again.
    pub(super) fn inherit(&mut self, plan: &CheckPlan, replaced: &[Check]) {
        let Some(command) = plan.unproven_command() else { return };
        let mut proven = replaced.iter().filter_map(|check| check.plan.unproven_command());
        if proven.any(|old| self.all.contains(old) && old.argv.first() == command.argv.first()) {
            self.insert(command);
        }
    }

    /// Records the first success of a `MISC_CHECK` whose failures were ignored until then.
    pub(super) fn record(&mut self, plan: &CheckPlan, verdict: &Verdict) {
        if let Some(command) = plan.unproven_command()
            && matches!(
                verdict,
                Verdict::Passed { is_first: true, .. } | Verdict::Passed { was_up: false, .. }
            )
        {
            self.insert(command);
        }
    }

    fn insert(&mut self, command: &Command) {
        if self.all.insert(command.clone()) {
            self.unreported.push(command.clone());
        }
    }
}
