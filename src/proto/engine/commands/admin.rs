//! The administrative state of each instance: the lasting effect of `maintenance` and `switchover`.

use std::collections::HashMap;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tracing::info;
use vrrpd_model::config::{InstanceKey, Model};
use vrrpd_model::units::Instant;

use super::message::AdminOverride;
use crate::engine::instances::Instances;
use crate::vrrp::{AdminState, InstanceId};

/// The administrative states that operators have set.
#[derive(Debug, Default)]
pub(in crate::engine) struct AdminStates {
    /// The administrative state of each instance for which an operator has set one.
    by_id: FxHashMap<InstanceId, AdminOverride>,
    /// Whether an administrative state has changed since the states were last saved.
    has_changed: bool,
    /// When the first administrative state with a time limit expires, since the Unix epoch.
    first_expiry: Option<Duration>,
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

    /// Returns when the first administrative state expires. `unix_at_zero` is the wall clock at
    /// [`Instant::ZERO`].
    pub(crate) fn deadline(&self, unix_at_zero: Duration) -> Option<Instant> {
        self.first_expiry.map(|expiry| Instant::ZERO + expiry.saturating_sub(unix_at_zero))
    }

    pub(crate) fn set(&mut self, id: InstanceId, state: &AdminOverride) {
        if *state == AdminOverride::default() {
            self.by_id.remove(&id);
        } else {
            self.by_id.insert(id, state.clone());
        }
        self.has_changed = true;
        let expiry = state.info.until.map(Duration::from_secs);
        self.first_expiry = self.first_expiry.into_iter().chain(expiry).min();
    }

    /// Clears [`AdminState::Hold`] for an instance that has become MASTER, which means that its peer is gone.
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
    pub(crate) fn expire(&mut self, unix_time: Duration, model: &Model, instances: &Instances) -> Vec<usize> {
        let mut expired = Vec::new();
        if self.first_expiry.is_none_or(|expiry| expiry > unix_time) {
            return expired;
        }
        for (slot, id) in instances.ids().enumerate() {
            if let Some(AdminOverride { state, info }) = self.get(id)
                && info.until.is_some_and(|until| Duration::from_secs(until) <= unix_time)
            {
                info!("({}) the time is over for which it was ordered: {state}", model.instances[slot].name);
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
            self.discard("an instance", state);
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
        let saved = instances.ids().zip(instances.iter()).filter_map(|(id, instance)| {
            let state = self
                .get(id)
                .filter(|state| matches!(state.state, AdminState::Maintenance | AdminState::Hold))?;
            Some((instance.settings().key(), state.clone()))
        });
        Some(saved.collect())
    }

    fn discard(&mut self, name: &str, state: &AdminOverride) {
        if state.state != AdminState::Ordinary {
            info!("({name}) is no longer configured; what was ordered of it is forgotten: {}", state.state);
            self.has_changed = true;
        }
    }

    fn update_first_expiry(&mut self, instances: &Instances) {
        let expiries = instances.ids().filter_map(|id| self.get(id)?.info.until);
        self.first_expiry = expiries.min().map(Duration::from_secs);
    }
}
