//! `MISC_CHECK` commands that keepalived would have disabled and that have succeeded at least once.

use std::collections::HashSet;

use vrrpd_model::config::Command;

use super::check::{Check, Verdict};
use super::check_plan::CheckPlan;

/// The commands whose failures now take effect. The set outlives the checker process, through the supervisor.
#[derive(Debug, Default)]
pub struct Proven {
    all: HashSet<Command>,
    /// Successes that the supervisor has not been notified of yet.
    unreported: Vec<Command>,
}

impl Proven {
    /// Adds commands that succeeded in an earlier checker process. It affects only checks that are created later.
    pub fn extend(&mut self, commands: impl IntoIterator<Item = Command>) {
        self.all.extend(commands);
    }

    /// Returns the commands that have started to succeed since the last call.
    pub fn take_unreported(&mut self) -> Vec<Command> {
        std::mem::take(&mut self.unreported)
    }

    /// Whether a new check with this plan must ignore failures until its first success.
    pub(super) fn is_unproven(&self, plan: &CheckPlan) -> bool {
        plan.unproven_command().is_some_and(|command| !self.all.contains(command))
    }

    /// Lets a check with this plan take effect at once if it replaces a check of the same program that has succeeded.
    /// Otherwise, editing the arguments would return dead servers to the pool.
    pub(super) fn inherit(&mut self, plan: &CheckPlan, replaced: &[Check]) {
        let Some(command) = plan.unproven_command() else { return };
        let mut proven = replaced.iter().filter_map(|check| check.plan.unproven_command());
        if proven.any(|old| self.all.contains(old) && old.argv.first() == command.argv.first()) {
            self.insert(command);
        }
    }

    /// Records the result of a check.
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
