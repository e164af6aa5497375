//! The time of the next run of each client probe.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::InstanceId;

#[derive(Default)]
pub(super) struct Schedule {
    by_time: BTreeSet<(Instant, InstanceId)>,
    by_instance: FxHashMap<InstanceId, Instant>,
}

impl Schedule {
    pub(super) fn set(&mut self, id: InstanceId, at: Instant) {
        self.remove(id);
        self.by_time.insert((at, id));
        self.by_instance.insert(id, at);
    }

    /// Returns whether the instance was in the schedule.
    pub(super) fn remove(&mut self, id: InstanceId) -> bool {
        self.by_instance.remove(&id).is_some_and(|at| self.by_time.remove(&(at, id)))
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Removes and returns an instance whose run is due.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<InstanceId> {
        let &(_, id) = self.by_time.first().filter(|(at, _)| *at <= now)?;
        self.remove(id);
        Some(id)
    }
}
