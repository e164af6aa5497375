//! Simulates the files in which the VRRP process saves the state of its services, so that it can resume after
//! a restart.

use vrrpd_proto::engine::{Engine, Resume, SavedTakeover};
use vrrpd_proto::takeover::services::{CallId, Condition};

/// The state of the services that the VRRP process saves for its next restart.
#[derive(Clone, Debug, Default)]
pub(super) struct SavedServices {
    conditions: Vec<(String, Condition)>,
    /// Services that a reload has removed and that may still run, as (`vrrp_takeover` name, service number).
    left_running: Vec<(String, u64)>,
    takeovers: Vec<SavedTakeover>,
}

impl SavedServices {
    /// Saves the service states, but only when the engine reports a change, as the real VRRP process does.
    pub(super) fn update(&mut self, engine: &mut Engine) {
        if let Some(takeovers) = engine.view().saved_takeovers() {
            self.takeovers = takeovers;
        }
        let Some(conditions) = engine.take_services() else { return };
        self.conditions = conditions;
        let left_running =
            engine.view().left_running().map(|(takeover, service)| (takeover.to_owned(), service));
        self.left_running = left_running.collect();
    }

    /// Discards the saved service states, because a new daemon does not trust those of a killed daemon.
    pub(super) fn forget_conditions(&mut self) {
        self.conditions.clear();
    }

    /// Drops each saved resource agent call for which `adopt` finds no running agent.
    pub(super) fn adopt_calls(&mut self, mut adopt: impl FnMut(CallId) -> bool) {
        for takeover in &mut self.takeovers {
            if takeover.call().is_some_and(|call| !adopt(call.id)) {
                takeover.forget_call();
            }
        }
    }

    /// Replaces the services in `resume` with the saved ones, so that a change which the engine failed to report is
    /// lost, as it would be in the daemon.
    pub(super) fn apply_to(&self, resume: Resume) -> Resume {
        let Self { conditions: services, left_running, takeovers } = self.clone();
        Resume { services, left_running, takeovers, ..resume }
    }
}
