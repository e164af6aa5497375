//! The administrative state of each instance: the lasting effect of `maintenance` and `switchover`.

use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use tracing::info;
use vrrpd_model::config::{Model, VrrpInstance};
use vrrpd_model::units::{Instant, Priority};

use super::message::{AdminOverride, Clock};
use super::unheard::UnheardMasters;
use super::weights::degraded_priorities;
use crate::engine::InstanceRef;
use crate::engine::group::SyncGroups;
use crate::engine::instances::InstanceTable;
use crate::vrrp::{AdminState, InstanceId, Slot, State};

/// For how long after a takeover the hold that it has ended can resume. That exceeds the verification of a move.
const HOLD_RESUME_TIME: Duration = Duration::from_secs(120);

/// The administrative states that operators and automatic switchovers have set.
#[derive(Debug, Default)]
pub(in crate::engine) struct AdminStateTable {
    /// The administrative state of each instance for which an operator has set one.
    by_id: FxHashMap<InstanceId, AdminOverride>,
    /// Whether an administrative state has changed since the states were last saved.
    has_changed: bool,
    /// When the first administrative state with a time limit expires.
    first_expiry: Option<Instant>,
    unheard: UnheardMasters,
    /// The holds that have ended because their instances became MASTER, and when.
    ended_holds: FxHashMap<InstanceId, (AdminOverride, Instant)>,
}

impl AdminStateTable {
    pub(crate) fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    pub(crate) fn get(&self, id: InstanceId) -> Option<&AdminOverride> {
        self.by_id.get(&id)
    }

    pub(crate) fn state(&self, id: InstanceId) -> AdminState {
        self.get(id).map_or(AdminState::Ordinary, |entry| entry.state)
    }

    /// Whether the instance is in maintenance, on hold after a switchover, or unserving.
    pub(crate) fn is_out_of_service(&self, id: InstanceId) -> bool {
        self.get(id).is_some_and(|entry| is_lasting(entry) && !entry.is_pause())
    }

    pub(crate) fn is_unserving(&self, id: InstanceId) -> bool {
        self.get(id).is_some_and(AdminOverride::is_unserving)
    }

    pub(crate) fn pause(&self, id: InstanceId) -> Option<&AdminOverride> {
        self.get(id).filter(|entry| entry.is_pause())
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.has_changed
    }

    pub(crate) fn unheard(&self) -> &UnheardMasters {
        &self.unheard
    }

    pub(crate) fn unheard_mut(&mut self) -> &mut UnheardMasters {
        &mut self.unheard
    }

    /// Whether an advert can change an administrative state.
    pub(crate) fn follows_adverts(&self) -> bool {
        !self.by_id.is_empty() || !self.ended_holds.is_empty()
    }

    /// Returns when to call [`Self::expire`].
    pub(crate) fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[self.first_expiry, self.unheard.deadline()])
    }

    pub(crate) fn set(&mut self, id: InstanceId, state: &AdminOverride) {
        self.ended_holds.remove(&id);
        if !state.is_unserving() {
            self.unheard.end(id);
        } else if !self.is_unserving(id) {
            self.unheard.begin(id);
        }

        if *state == AdminOverride::default() {
            self.by_id.remove(&id);
        } else {
            self.by_id.insert(id, state.clone());
        }
        self.has_changed = true;
        self.first_expiry = Instant::earliest(&[self.first_expiry, state.info.expires]);
    }

    /// Records the priority that the master of the instance `id` advertises, if the instance is on hold. The first
    /// one is the priority at the move. Returns that priority if `priority` is lower, so that the hold must end.
    pub(crate) fn record_master(
        &mut self,
        id: InstanceId,
        settings: &VrrpInstance,
        priority: Priority,
    ) -> Option<Priority> {
        // An address owner's priority never falls, and a master that undoes its move has it only briefly.
        if priority.is_owner() {
            return None;
        }
        let hold = self.by_id.get_mut(&id).filter(|entry| is_operator_hold(entry))?;
        self.has_changed |= hold.master_priority.is_none();
        let at_move = *hold.master_priority.get_or_insert(priority);
        // After a forced move to a degraded peer, its next failure would only return it to the same priority.
        if priority > at_move && degraded_priorities(settings).contains(at_move) {
            hold.master_priority = Some(priority);
            self.has_changed = true;
        }
        (priority < at_move).then_some(at_move)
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

    /// Keeps an instance that starts as unserving out of the election, until an advert or a poll shows whether there is a
    /// master.
    pub(crate) fn await_master(&mut self, now: Instant, id: InstanceId, was_master: bool) {
        if !self.is_unserving(id) {
            return;
        }
        self.unheard.begin(id);
        if !was_master {
            self.unheard.await_report(now, id);
        }
    }

    /// Ends the hold or the pause of the instance `name`, which has become MASTER.
    pub(crate) fn record_takeover(&mut self, now: Instant, id: InstanceId, name: &str, earlier: State) {
        if let Some(hold) = self.get(id).filter(|entry| is_operator_hold(entry)).cloned() {
            self.end_hold(id);
            self.ended_holds.insert(id, (hold, now));
        }
        // A master that resumes after an upgrade comes from INIT.
        if earlier == State::Backup {
            self.end_pause(id, name);
        }
    }

    /// Restores the hold that a recent takeover has ended. Returns whether there was one.
    pub(crate) fn resume_hold(&mut self, now: Instant, id: InstanceId) -> bool {
        let Some((hold, ended_at)) = self.ended_holds.remove(&id) else { return false };
        let is_recent = now.since(ended_at) < HOLD_RESUME_TIME;
        if is_recent {
            self.set(id, &AdminOverride { master_priority: None, ..hold });
        }
        is_recent
    }

    /// Ends the hold after an operator's switchover, if the instance has one.
    pub(crate) fn end_hold(&mut self, id: InstanceId) {
        if self.get(id).is_some_and(is_operator_hold) {
            self.set(id, &AdminOverride::default());
        }
    }

    /// Ends the pause of the instance `name`, if it has one, because its VIPs have moved. The operator has chosen only
    /// their former place, and the pause would keep them on a node that may be unable to serve.
    pub(crate) fn end_pause(&mut self, id: InstanceId, name: &str) {
        if self.pause(id).is_some() {
            info!("({name}) pause of automatic moves ended: the VIPs have moved");
            self.set(id, &AdminOverride::default());
        }
    }

    /// Resets the administrative states and ends the abstentions whose time limit has passed, and returns the slots of
    /// their instances.
    pub(crate) fn expire(&mut self, now: Instant, model: &Model, instances: &InstanceTable) -> Vec<Slot> {
        let mut expired = instances.slots_of(&self.unheard.expire(now));
        if self.first_expiry.is_none_or(|expiry| expiry > now) {
            return expired;
        }
        for (slot, id) in Slot::enumerate(instances.ids()) {
            if let Some(entry) = self.get(id)
                && entry.info.expires.is_some_and(|expires| expires <= now)
            {
                info!(
                    "({}) {} ended: the time given with --for has passed",
                    model.instances[slot].name,
                    describe(entry)
                );
                self.by_id.remove(&id);
                self.unheard.end(id);
                expired.push(slot);
            }
        }
        self.has_changed = true;
        self.update_first_expiry(instances);
        expired
    }

    /// Returns what [`Self::restore`] needs after a reload. Instances without an administrative state are included, so
    /// that none of them is mistaken for the successor of a removed one.
    pub(crate) fn before_reload(
        &self,
        model: &Model,
        instances: &InstanceTable,
    ) -> Vec<(InstanceRef, AdminOverride)> {
        if self.is_empty() {
            return Vec::new();
        }
        let states = self.lasting(instances).map(Option::unwrap_or_default);
        InstanceRef::of_all(&model.instances).into_iter().zip(states).collect()
    }

    /// Applies the states from before a start or a reload to the instances of `model`, which may have been edited.
    pub(crate) fn restore(
        &mut self,
        saved: &[(InstanceRef, AdminOverride)],
        model: &Model,
        instances: &InstanceTable,
        groups: &SyncGroups,
    ) {
        if saved.is_empty() {
            return;
        }
        let mut states = carry_over(saved, &InstanceRef::of_all(&model.instances));
        // Each member gets its own copy, so that the maintenance outlasts a later change of the group.
        for members in groups.member_lists() {
            if let Some(maintenance) =
                members.iter().find_map(|slot| states[*slot].filter(|one| is_maintenance(one)))
            {
                for slot in members {
                    states[*slot] = states[*slot].filter(|one| is_maintenance(one)).or(Some(maintenance));
                }
            }
        }
        let before = std::mem::take(&mut self.by_id);
        for (id, state) in instances.ids().zip(states) {
            // A switchover in progress finds its instances by ID.
            let transient = before.get(&id).filter(|state| !is_lasting(state));
            self.by_id
                .extend(state.filter(|one| is_lasting(one)).or(transient).map(|state| (id, state.clone())));
        }
        for id in before.keys().filter(|id| !self.by_id.get(id).is_some_and(AdminOverride::is_unserving)) {
            self.unheard.end(*id);
        }
        self.has_changed = true;
        self.update_first_expiry(instances);
    }

    /// Returns the administrative states to save across restarts of the VRRP process, if any has changed
    /// since the last call.
    pub(crate) fn take_changed(
        &mut self,
        model: &Model,
        instances: &InstanceTable,
    ) -> Option<Vec<(InstanceRef, AdminOverride)>> {
        if !std::mem::take(&mut self.has_changed) {
            return None;
        }
        self.update_first_expiry(instances);
        Some(self.save(model, instances))
    }

    /// Returns the administrative states that outlast the VRRP process.
    pub(crate) fn save(&self, model: &Model, instances: &InstanceTable) -> Vec<(InstanceRef, AdminOverride)> {
        let states = self.lasting(instances).zip(&model.instances);
        states.filter_map(|(state, settings)| state.map(|state| (InstanceRef::of(settings), state))).collect()
    }

    /// Returns the state to save for each instance, if it has one.
    fn lasting(&self, instances: &InstanceTable) -> impl Iterator<Item = Option<AdminOverride>> {
        let covers_node = self.by_id.values().any(|one| one.covers_node)
            && instances.ids().all(|id| self.state(id) == AdminState::Maintenance);
        instances.ids().map(move |id| {
            self.get(id).filter(|one| is_lasting(one)).map(|one| AdminOverride { covers_node, ..one.clone() })
        })
    }

    fn update_first_expiry(&mut self, instances: &InstanceTable) {
        self.first_expiry = instances.ids().filter_map(|id| self.get(id)?.info.expires).min();
    }
}

/// Returns the state that each of the `configured` instances inherits: that of its predecessor, or else the maintenance
/// of an instance from which it has received a VIP, or else that of the whole node.
fn carry_over<'a>(
    saved: &'a [(InstanceRef, AdminOverride)],
    configured: &[InstanceRef],
) -> Vec<Option<&'a AdminOverride>> {
    let successors = InstanceRef::successors(saved.iter().map(|(instance, _)| instance), configured);
    let mut states: Vec<Option<&AdminOverride>> = vec![None; configured.len()];
    let mut moved_vips = FxHashMap::default();
    for ((old, state), successor) in saved.iter().zip(successors) {
        if let Some(slot) = successor {
            states[slot] = Some(state);
            if is_maintenance(state) {
                let kept: FxHashSet<_> = configured[slot].vips().iter().collect();
                moved_vips
                    .extend(old.vips().iter().filter(|vip| !kept.contains(vip)).map(|vip| (vip, state)));
            }
        } else if is_lasting(state) {
            let name = old.name().unwrap_or("a saved instance");
            info!("{} of {name} ended: the instance is no longer configured", describe(state));
        }
    }
    // Only a remaining instance passes it on, so that an unrelated configuration does not start in maintenance.
    let of_node = states.iter().copied().flatten().find(|state| state.covers_node);
    for (state, instance) in states.iter_mut().zip(configured).filter(|(state, _)| state.is_none()) {
        *state = instance.vips().iter().find_map(|vip| moved_vips.get(vip).copied()).or(of_node);
    }
    states
}

fn is_maintenance(state: &AdminOverride) -> bool {
    state.state == AdminState::Maintenance
}

fn is_operator_hold(state: &AdminOverride) -> bool {
    state.state == AdminState::Hold && !state.is_unserving() && !state.is_pause()
}

/// Whether a state outlasts the command that set it.
fn is_lasting(state: &AdminOverride) -> bool {
    matches!(state.state, AdminState::Maintenance | AdminState::Hold)
}

/// Names an administrative state in log messages.
fn describe(state: &AdminOverride) -> &'static str {
    if is_maintenance(state) {
        "maintenance"
    } else if state.is_pause() {
        "pause of automatic moves"
    } else {
        "switchover hold"
    }
}
