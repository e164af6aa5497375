//! The state file and the takeover file, through which a simulated worker passes its services to a successor.

use vrrpd_proto::engine::{Engine, Event, SavedTakeover};
use vrrpd_proto::takeover::services::{CallId, Condition};

/// What a worker has saved about its services.
#[derive(Clone, Debug, Default)]
pub(super) struct SavedServices {
    conditions: Vec<(String, Condition)>,
    /// Services that a reload has removed and that may still run, by takeover and number.
    left_running: Vec<(String, u64)>,
    takeovers: Vec<SavedTakeover>,
}

impl SavedServices {
    /// Saves conditions only when the engine reports a change, as the real worker does.
    pub(super) fn update(&mut self, engine: &mut Engine) {
        if let Some(takeovers) = engine.saved_takeovers() {
            self.takeovers = takeovers;
        }
        let Some(conditions) = engine.take_services() else { return };
        self.conditions = conditions;
        let left_running = engine.left_running().map(|(takeover, service)| (takeover.to_owned(), service));
        self.left_running = left_running.collect();
    }

    /// A new daemon does not trust the conditions that a killed one has left.
    pub(super) fn forget_conditions(&mut self) {
        self.conditions.clear();
    }

    /// Drops each saved call for which `adopt` finds no agent process.
    pub(super) fn adopt_calls(&mut self, mut adopt: impl FnMut(CallId) -> bool) {
        for takeover in &mut self.takeovers {
            if takeover.call().is_some_and(|call| !adopt(call.id)) {
                takeover.forget_call();
            }
        }
    }

    /// The events that a successor handles before [`Event::Start`].
    pub(super) fn events(&self) -> Vec<Event<'static>> {
        vec![
            Event::LeftRunning(self.left_running.clone()),
            Event::Takeovers(self.takeovers.clone()),
            Event::Services(self.conditions.clone()),
        ]
    }
}
