//! The administrative state of each instance: the lasting effect of `maintenance` and `switchover`.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use tracing::info;
use vrrpd_model::config::{InstanceKey, Model, VrrpInstance};
use vrrpd_model::units::{Instant, Priority};

use super::message::{AdminOverride, Clock};
use super::weights::degraded_priorities;
use crate::engine::instances::Instances;
use crate::vrrp::{AdminState, InstanceId};

/// The administrative states that operators have set.
#[derive(Debug, Default)]
pub(in crate::engine) struct AdminStates {
    /// The administrative state of each instance for which an operator has set one.
    by_id: FxHashMap<InstanceId, AdminOverride>,
    /// Whether an administrative state has changed since the states were last saved.
    has_changed: bool,
    /// When the first administrative state with a time limit expires.
    first_expiry: Option<Instant>,
}

impl AdminStates {
    pub(crate) fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    pub(crate) fn get(&self, id: InstanceId) -> Option<&AdminOverride> {
        self.by_id.get(&id)
    }

    pub(crate) fn state(&self, id: InstanceId) -> AdminState {
        self.get(id).map_or(AdminState::Ordinary, |entry| entry.state)
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.has_changed
    }

    /// Returns when the first administrative state expires.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.first_expiry
    }

    pub(crate) fn set(&mut self, id: InstanceId, state: &AdminOverride) {
        if *state == AdminOverride::default() {
            self.by_id.remove(&id);
        } else {
            self.by_id.insert(id, state.clone());
        }
        self.has_changed = true;
        self.first_expiry = Instant::earliest(&[self.first_expiry, state.info.expires]);
    }

    /// Records the priority that the master of the instance `id` advertises, if the instance is on hold. The first
    /// one is the priority at the handover. Returns that priority if `priority` is lower, so that the hold must end.
    pub(crate) fn record_master(
        &mut self,
        id: InstanceId,
        settings: &VrrpInstance,
        priority: Priority,
    ) -> Option<Priority> {
        let hold = self.by_id.get_mut(&id).filter(|entry| entry.state == AdminState::Hold)?;
        self.has_changed |= hold.master_priority.is_none();
        let at_handover = *hold.master_priority.get_or_insert(priority);
        // After a forced handover to a degraded peer, its next failure would only return it to the same priority.
        if priority > at_handover && degraded_priorities(settings).contains(at_handover) {
            hold.master_priority = Some(priority);
            self.has_changed = true;
        }
        (priority < at_handover).then_some(at_handover)
    }

    /// Updates the time limits after a start, a suspend or a step of the wall clock.
    pub(crate) fn synchronize(&mut self, clock: Clock) {
        for entry in self.by_id.values_mut() {
            if let Some(info) = entry.info.synchronized(clock) {
                entry.info = info;
                self.has_changed = true;
            }
        }
        self.first_expiry = self.by_id.values().filter_map(|entry| entry.info.expires).min();
    }

    /// Clears [`AdminState::Hold`] for an instance that has become MASTER, or whose master's priority has fallen.
    pub(crate) fn end_hold(&mut self, id: InstanceId) {
        if self.state(id) == AdminState::Hold {
            self.set(id, &AdminOverride::default());
        }
    }

    /// Drops the administrative state of an instance that a reload has removed.
    pub(crate) fn remove(&mut self, id: InstanceId, name: &str) {
        if let Some(state) = self.by_id.remove(&id) {
            self.discard(name, &state);
        }
    }

    /// Resets the administrative states whose time limit has passed, and returns the indexes of their
    /// instances.
    pub(crate) fn expire(&mut self, now: Instant, model: &Model, instances: &Instances) -> Vec<usize> {
        let mut expired = Vec::new();
        if self.first_expiry.is_none_or(|expiry| expiry > now) {
            return expired;
        }
        for (slot, id) in instances.ids().enumerate() {
            if let Some(AdminOverride { state, info, .. }) = self.get(id)
                && info.expires.is_some_and(|expires| expires <= now)
            {
                info!(
                    "({}) {} ended: the time given with --for has passed",
                    model.instances[slot].name,
                    describe(*state)
                );
                self.by_id.remove(&id);
                expired.push(slot);
            }
        }
        self.has_changed = true;
        self.update_first_expiry(instances);
        expired
    }

    /// Applies the administrative states that the previous VRRP process saved.
    pub(crate) fn restore(&mut self, saved: &[(InstanceKey, AdminOverride)], instances: &Instances) {
        let mut saved: HashMap<_, _> = saved.iter().map(|(key, state)| (key, state)).collect();
        for (id, instance) in instances.ids().zip(instances.iter()) {
            if let Some(state) = saved.remove(&instance.settings().key()) {
                self.set(id, state);
            }
        }
        for state in saved.into_values() {
            self.discard("a saved instance", state);
        }
        self.has_changed = true;
        self.update_first_expiry(instances);
    }

    /// Returns the administrative states to save across restarts of the VRRP process, if any has changed
    /// since the last call.
    pub(crate) fn take_changed(
        &mut self,
        instances: &Instances,
    ) -> Option<Vec<(InstanceKey, AdminOverride)>> {
        if !std::mem::take(&mut self.has_changed) {
            return None;
        }
        self.update_first_expiry(instances);
        Some(self.save(instances))
    }

    /// Returns the administrative states that outlast the VRRP process.
    pub(crate) fn save(&self, instances: &Instances) -> Vec<(InstanceKey, AdminOverride)> {
        let saved = instances.ids().zip(instances.iter()).filter_map(|(id, instance)| {
            let state = self
                .get(id)
                .filter(|state| matches!(state.state, AdminState::Maintenance | AdminState::Hold))?;
            Some((instance.settings().key(), state.clone()))
        });
        saved.collect()
    }

    fn discard(&mut self, name: &str, state: &AdminOverride) {
        if state.state != AdminState::Ordinary {
            info!("{} of {name} ended: the instance is no longer configured", describe(state.state));
            self.has_changed = true;
        }
    }

    fn update_first_expiry(&mut self, instances: &Instances) {
        self.first_expiry = instances.ids().filter_map(|id| self.get(id)?.info.expires).min();
    }
}

/// Names an administrative state in log messages.
fn describe(state: AdminState) -> &'static str {
    if state == AdminState::Maintenance { "maintenance" } else { "switchover hold" }
}
