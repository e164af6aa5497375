//! Sync groups: membership, shared faults, and the group's own notifications.
//!
//! All members change state within one event: to MASTER when the last of them is ready, to BACKUP when one receives an
//! advert from a higher-priority master, and to FAULT while one has a fault. The member that caused the change goes first,
//! then the others in the order of the group, and then the group's notify scripts run.

use std::collections::HashMap;
use std::sync::Arc;

use tracing::info;
use vrrpd_model::config::{Model, NotifyScripts, SyncGroup};

use super::action::Action;
use super::instances::InstanceTable;
use crate::vrrp::{
    self, Fault, InstanceConditions, InstanceId, Notice, NoticeKind, Reason, Slot, State, Subject,
};

/// All `vrrp_sync_group` blocks.
#[derive(Debug, Default)]
pub(super) struct SyncGroups {
    groups: Vec<Group>,
    /// The sync group and health of each instance, in configuration order; empty if there are no groups.
    members: Vec<Member>,
}

#[derive(Debug)]
struct Group {
    id: InstanceId,
    name: Arc<str>,
    /// The slots of the group's members, in the order in which the group lists them.
    members: Vec<Slot>,
    /// The IDs of the members, by which a reload recognizes a renamed group.
    member_ids: Vec<InstanceId>,
    scripts: Arc<NotifyScripts>,
    /// The state that was last reported to the group's notify scripts.
    notified: Option<State>,
    /// Whether the shutdown has been notified.
    has_stopped: bool,
    /// Whether `notify_drain` has run since the group was last MASTER.
    has_notified_drain: bool,
    /// The combined health of the sync group's members.
    health: Health,
}

#[derive(Clone, Copy, Debug, Default)]
struct Member {
    group: Option<usize>,
    health: Health,
}

/// Whether an instance has a fault or still waits for a track script. Either condition affects its whole sync
/// group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Health {
    has_fault: bool,
    is_waiting: bool,
}

impl Health {
    fn of(own: &InstanceConditions) -> Self {
        Self { has_fault: !own.faults.is_empty(), is_waiting: own.waiting }
    }

    fn or(self, other: Self) -> Self {
        Self { has_fault: self.has_fault || other.has_fault, is_waiting: self.is_waiting || other.is_waiting }
    }
}

impl SyncGroups {
    /// Applies the sync groups of `model`, whose instances must already be in `instances`. A group keeps its ID
    /// if it keeps its name, or else one of its members.
    ///
    /// [`Self::record_health`] must follow for every member.
    pub(super) fn configure(&mut self, model: &Model, instances: &mut InstanceTable) {
        let mut before = HashMap::new();
        for group in self.groups.drain(..) {
            before.insert(group.name.clone(), group);
        }
        let same_name: Vec<_> =
            model.sync_groups.iter().map(|group| before.remove(group.name.as_str())).collect();

        // The remaining groups have been renamed or removed.
        let mut former_names = HashMap::new();
        for group in before.values() {
            instances.release_id(&group.name, group.id);
            for id in &group.member_ids {
                former_names.insert(*id, &*group.name);
            }
        }

        let names = model.instances.iter().map(|instance| instance.name.as_str());
        let slots: HashMap<&str, Slot> = names.zip(instances.slots()).collect();
        for (settings, previous) in model.sync_groups.iter().zip(same_name) {
            let members = member_slots(settings, &slots);
            let group = Group::new(settings, members, previous, &former_names, instances);
            self.groups.push(group);
        }

        self.record_membership(instances);
    }

    /// Records the group of each instance, and resets the health of all members.
    fn record_membership(&mut self, instances: &mut InstanceTable) {
        let count = if self.groups.is_empty() { 0 } else { instances.len() };
        self.members = vec![Member::default(); count];
        for (index, group) in self.groups.iter().enumerate() {
            for &slot in &group.members {
                self.members[slot].group = Some(index);
            }
        }

        for (slot, instance) in Slot::enumerate(instances.iter_mut()) {
            instance.election_mut().set_grouped(self.is_member(slot));
        }
    }

    pub(super) fn is_member(&self, slot: Slot) -> bool {
        self.index_of(slot).is_some()
    }

    /// Returns the name of the instance's group.
    pub(super) fn name(&self, slot: Slot) -> Option<Arc<str>> {
        self.index_of(slot).map(|group| self.groups[group].name.clone())
    }

    /// Returns the ID of the instance's group.
    pub(super) fn id(&self, slot: Slot) -> Option<InstanceId> {
        self.index_of(slot).map(|group| self.groups[group].id)
    }

    /// Returns the ID of the instance's group.
    pub(super) fn id_of(&self, slot: Slot) -> Option<InstanceId> {
        self.index_of(slot).map(|group| self.groups[group].id)
    }

    /// Returns the notify scripts of the instance's group.
    pub(super) fn scripts(&self, slot: Slot) -> Option<&NotifyScripts> {
        self.index_of(slot).map(|group| &*self.groups[group].scripts)
    }

    /// Whether the instance is in a group that has notify scripts.
    pub(super) fn has_scripts(&self, slot: Slot) -> bool {
        self.scripts(slot).is_some_and(NotifyScripts::has_any_except_drain)
    }

    /// Returns the slots of the members of the group `name`, if there is such a group.
    pub(super) fn members_of(&self, name: &str) -> Option<&[Slot]> {
        self.groups.iter().find(|group| *group.name == *name).map(|group| group.members.as_slice())
    }

    /// Returns the slots of the members of each group.
    pub(super) fn member_lists(&self) -> impl Iterator<Item = &[Slot]> {
        self.groups.iter().map(|group| group.members.as_slice())
    }

    /// Returns the other members of the instance's sync group, in the order in which the group lists them.
    pub(super) fn siblings(&self, slot: Slot) -> Vec<Slot> {
        self.with_siblings(slot).iter().copied().filter(|other| *other != slot).collect()
    }

    /// Returns the instance, followed by the other members of its sync group. They move together.
    pub(super) fn election_group(&self, slot: Slot) -> Vec<Slot> {
        std::iter::once(slot).chain(self.siblings(slot)).collect()
    }

    /// Whether the instance is in a group of which any member is MASTER.
    #[inline]
    pub(super) fn has_master(&self, slot: Slot, instances: &InstanceTable) -> bool {
        self.with_siblings(slot).iter().any(|slot| instances[*slot].is_master())
    }

    /// Returns the first member of the instance's sync group that has a fault of its own.
    pub(super) fn failed_member(&self, slot: Slot) -> Option<Slot> {
        self.with_siblings(slot).iter().copied().find(|member| self.members[*member].health.has_fault)
    }

    /// Records a member's own faults. Returns whether the health of its sync group has changed.
    pub(super) fn record_health(&mut self, slot: Slot, own: &InstanceConditions) -> bool {
        let Some(group) = self.index_of(slot) else { return false };
        let health = Health::of(own);
        if std::mem::replace(&mut self.members[slot].health, health) == health {
            return false;
        }
        let group = &mut self.groups[group];
        let combined =
            group.members.iter().map(|slot| self.members[*slot].health).fold(Health::default(), Health::or);
        std::mem::replace(&mut group.health, combined) != combined
    }

    /// Passes the health of a sync group on to one member's `conditions`: the member enters FAULT if another
    /// member has a fault, and waits while another member waits for a track script.
    pub(super) fn restrict(&self, slot: Slot, conditions: &mut InstanceConditions) {
        let Some(group) = self.index_of(slot).map(|group| &self.groups[group]) else { return };
        conditions.waiting |= group.health.is_waiting;
        if group.health.has_fault && conditions.faults.is_empty() {
            conditions.faults.push(Fault::SyncGroup(group.name.clone()));
        }
    }

    /// Returns the ID and name of each group, and the state that was last notified for it.
    pub(super) fn notified(&self) -> impl Iterator<Item = (InstanceId, &Arc<str>, Option<State>)> {
        self.groups.iter().map(|group| (group.id, &group.name, group.notified))
    }

    /// Returns the notification of each group's last notified state, with the current settings.
    pub(super) fn last_notices(&self) -> impl Iterator<Item = (InstanceId, Notice)> {
        self.groups
            .iter()
            .filter_map(|group| Some((group.id, group.notice(NoticeKind::Entered(group.notified?)))))
    }

    /// Records the states that the previous VRRP process has notified, so that they are not notified again.
    pub(super) fn resume(&mut self, notified: &[(Arc<str>, State)]) {
        let notified: HashMap<_, _> = notified.iter().cloned().collect();
        for group in &mut self.groups {
            group.notified = notified.get(&group.name).copied();
        }
    }

    /// Emits a notification for the instance's sync group if all its members are in the same state, and that
    /// state has not been reported yet.
    pub(super) fn notify(&mut self, slot: Slot, instances: &InstanceTable, out: &mut Vec<Action>) {
        if let Some(group) = self.index_of(slot) {
            out.extend(self.groups[group].notify_change(instances));
        }
    }

    /// Emits a notification for each sync group whose members have all reached a state that has not been
    /// reported yet.
    pub(super) fn notify_all(&mut self, instances: &InstanceTable, out: &mut Vec<Action>) {
        out.extend(self.groups.iter_mut().filter_map(|group| group.notify_change(instances)));
    }

    /// Like [`Self::notify_all`], and repeats the state of the other groups on the notify FIFOs
    /// (`fifo_write_vrrp_states_on_reload`).
    pub(super) fn notify_all_or_repeat(&mut self, instances: &InstanceTable, out: &mut Vec<Action>) {
        for group in &mut self.groups {
            if let Some(change) = group.notify_change(instances) {
                out.push(change);
            } else if let Some(state) = group.notified {
                out.push(group.notification(NoticeKind::Kept(state)));
            }
        }
    }

    /// Emits the initial notification of every sync group. Groups in BACKUP are notified before their
    /// members, so their actions are inserted into `out` at index `first`.
    pub(super) fn notify_start(&mut self, first: usize, instances: &InstanceTable, out: &mut Vec<Action>) {
        let backups =
            self.groups.iter_mut().filter(|group| group.common_state(instances) == Some(State::Backup));
        let early: Vec<Action> = backups.filter_map(|group| group.notify_change(instances)).collect();
        out.splice(first..first, early);
        self.notify_all(instances, out);
    }

    /// Runs the `notify_drain` script of the instance's sync group, unless the drain of another member has done so. The
    /// successor takes over all members together.
    pub(super) fn notify_drain(&mut self, slot: Slot, out: &mut Vec<Action>) {
        let Some(index) = self.index_of(slot) else { return };
        let group = &mut self.groups[index];
        if group.scripts.drain.is_some() && !group.has_notified_drain {
            group.has_notified_drain = true;
            out.push(group.notification(NoticeKind::Draining));
        }
    }

    /// Lets [`Self::notify_drain`] run the script of an instance's sync group once more.
    pub(super) fn rearm_drain_script(&mut self, slot: Slot) {
        if let Some(index) = self.index_of(slot) {
            self.groups[index].has_notified_drain = false;
        }
    }

    /// Emits the last notification of each sync group.
    pub(super) fn notify_stop(&mut self, out: &mut Vec<Action>) {
        for group in &mut self.groups {
            group.has_stopped = true;
            out.push(group.notification(NoticeKind::Stopped));
        }
    }

    #[inline]
    fn index_of(&self, slot: Slot) -> Option<usize> {
        self.members.get(slot.index())?.group
    }

    /// Returns all members of the instance's group, or none if it has no group.
    #[inline]
    pub(super) fn with_siblings(&self, slot: Slot) -> &[Slot] {
        self.index_of(slot).map_or(&[], |group| &self.groups[group].members)
    }
}

fn member_slots(settings: &SyncGroup, slots: &HashMap<&str, Slot>) -> Vec<Slot> {
    settings.members.iter().filter_map(|name| slots.get(name.as_str()).copied()).collect()
}

impl Group {
    /// `previous` is the group that had this name before a reload. `former_names` maps the members of renamed and
    /// removed groups to the names of those groups.
    fn new(
        settings: &SyncGroup,
        members: Vec<Slot>,
        previous: Option<Group>,
        former_names: &HashMap<InstanceId, &str>,
        instances: &mut InstanceTable,
    ) -> Self {
        let member_ids: Vec<_> = members.iter().map(|slot| instances.id(*slot)).collect();
        let id = match &previous {
            Some(group) => group.id,
            None => {
                let former_name = member_ids.iter().find_map(|id| former_names.get(id).copied());
                instances.new_id(former_name.unwrap_or(&settings.name))
            }
        };

        Self {
            id,
            name: settings.name.as_str().into(),
            members,
            member_ids,
            scripts: settings.notify.clone(),
            notified: previous.as_ref().and_then(|group| group.notified),
            has_stopped: false,
            has_notified_drain: previous.is_some_and(|group| group.has_notified_drain),
            health: Health::default(),
        }
    }

    fn notify_change(&mut self, instances: &InstanceTable) -> Option<Action> {
        if self.has_stopped {
            return None;
        }
        let state = self.common_state(instances).filter(|state| *state != State::Init)?;
        let before = self.notified.replace(state);
        if before == Some(state) {
            return None;
        }
        if state == State::Master {
            self.has_notified_drain = false;
        }
        if before.is_some() {
            info!("VRRP_Group({}) Syncing instances to {state} state", self.name);
        }
        Some(self.notification(NoticeKind::Entered(state)))
    }

    fn common_state(&self, instances: &InstanceTable) -> Option<State> {
        let mut states = self.members.iter().map(|slot| instances[*slot].election().script_state());
        let first = states.next()?;
        states.all(|state| state == first).then_some(first)
    }

    fn notification(&self, kind: NoticeKind) -> Action {
        Action::Vrrp(self.id, vrrp::Action::Notify(self.notice(kind)))
    }

    fn notice(&self, kind: NoticeKind) -> Notice {
        let (name, scripts) = (self.name.clone(), self.scripts.clone());
        Notice { name, kind, subject: Subject::Group, scripts, reason: Reason::Group, cause: None }
    }
}

#[cfg(test)]
mod tests;
