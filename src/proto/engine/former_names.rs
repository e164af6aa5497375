//! Remembers the names that reloads have removed, so that notifications stay correct if a name returns.

use rustc_hash::FxHashMap;

use crate::vrrp::{InstanceId, State};

/// Beyond this many names, a reload forgets them all, so that generated configurations cannot exhaust the memory.
const MAX_NAMES: usize = 1024;

/// The names of removed or renamed instances, and of removed sync groups.
#[derive(Debug, Default)]
pub(super) struct FormerNames {
    /// The IDs of removed instances and sync groups, whose notify scripts may still be running.
    ids: FxHashMap<String, InstanceId>,
    /// The state that was last notified under each former name of an instance.
    states: FxHashMap<String, State>,
}

impl FormerNames {
    pub(super) fn limit(&mut self) {
        if self.ids.len().max(self.states.len()) > MAX_NAMES {
            *self = Self::default();
        }
    }

    pub(super) fn record_id(&mut self, name: &str, id: InstanceId) {
        self.ids.insert(name.to_owned(), id);
    }

    pub(super) fn take_id(&mut self, name: &str) -> Option<InstanceId> {
        self.ids.remove(name)
    }

    pub(super) fn record_state(&mut self, name: &str, state: State) {
        self.states.insert(name.to_owned(), state);
    }

    pub(super) fn take_state(&mut self, name: &str) -> Option<State> {
        self.states.remove(name)
    }
}
