//! What the last command for each instance has changed, so that it can be undone if clients get no answer.

use rustc_hash::FxHashMap;

use super::message::AdminOverride;
use super::view::ElectionGroup;
use crate::vrrp::InstanceId;

/// The state of an instance or sync group before a command.
#[derive(Clone, Debug)]
pub(super) struct PriorState {
    command: u32,
    pub(super) was_master: bool,
    pub(super) admin: AdminOverride,
}

#[derive(Debug, Default)]
pub(super) struct UndoLog(FxHashMap<InstanceId, PriorState>);

impl UndoLog {
    /// Records the state of `group` before `command` changes it. An earlier command for the group can no longer be undone,
    /// for any of its instances.
    pub(super) fn record(&mut self, command: u32, group: ElectionGroup<'_>) {
        let prior = PriorState { command, was_master: group.is_master(), admin: group.admin_override() };
        for id in group.ids() {
            if let Some(earlier) = self.0.remove(&id).filter(|earlier| earlier.command != command) {
                self.0.retain(|_, other| other.command != earlier.command);
            }
            self.0.insert(id, prior.clone());
        }
    }

    pub(super) fn contains(&self, command: u32) -> bool {
        self.0.values().any(|prior| prior.command == command)
    }

    /// Returns the state of `group` before `command`, if that has changed it.
    pub(super) fn get(&self, command: u32, group: ElectionGroup<'_>) -> Option<&PriorState> {
        group.ids().find_map(|id| self.0.get(&id).filter(|prior| prior.command == command))
    }
}
