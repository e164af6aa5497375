//! The service records of the state file, through which a simulated worker passes its services to a successor.

use crate::engine::{Engine, Event};
use crate::takeover::Condition;

/// What a worker has saved about its services.
#[derive(Clone, Debug, Default)]
pub(super) struct SavedServices {
    conditions: Vec<(String, Condition)>,
    /// Services that a reload has removed and that may still run, by takeover and number.
    left_running: Vec<(String, u64)>,
}

impl SavedServices {
    /// Saves the state only when the engine reports a change, as the real worker does.
    pub(super) fn update(&mut self, engine: &mut Engine) {
        let Some(conditions) = engine.take_services() else { return };
        self.conditions = conditions;
        let left_running = engine.left_running().map(|(takeover, service)| (takeover.to_owned(), service));
        self.left_running = left_running.collect();
    }

    /// The events that a successor handles before [`Event::Start`].
    pub(super) fn events(&self) -> Vec<Event<'static>> {
        vec![Event::LeftRunning(self.left_running.clone()), Event::Services(self.conditions.clone())]
    }
}
