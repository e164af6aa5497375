//! Accepts commands for instances and sync groups, tracks those in progress, and collects their replies.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::text::nearest;
use vrrpd_model::units::{IfIndex, Instant};

use super::message::{
    AdminOverride, CommandInfo, OperatorAction, OperatorCommand, OperatorReply, TargetOutcome,
};
use super::switchover::{Switchover, SwitchoverOptions};
use super::undo_log::UndoLog;
use super::view::{CommandEffect, CommandView, ElectionGroup};
use crate::engine::instances::InstanceTable;
use crate::packet::ReceivedClaim;
use crate::vrrp::{AdminState, AdvertStatus, Announcement, InstanceId, Slot, SwitchoverRole};

/// Minimum time between two `announce` commands for one instance.
const ANNOUNCE_GAP: Duration = Duration::from_secs(1);

/// The operator commands in progress, and the replies that have not been fetched yet.
#[derive(Debug, Default)]
pub(in crate::engine) struct Commands {
    replies: Vec<(u32, OperatorReply)>,
    /// The instances that ran `announce` within the last [`ANNOUNCE_GAP`], and when.
    announced: Vec<(InstanceId, Instant)>,
    switchovers: Vec<Switchover>,
    /// Operator commands that wait for an etcd health probe, each with its instances. The probe's timeout limits the
    /// wait.
    deferred: Vec<(OperatorCommand, Vec<InstanceId>)>,
    undo_log: UndoLog,
}

/// An instance or sync group that a command applies to.
#[derive(Debug)]
pub(in crate::engine) struct Target {
    name: Arc<str>,
    slots: Vec<Slot>,
}

/// How far an operator command has got for one instance or sync group. Some outcomes are known only after the
/// engine has applied the requested changes.
#[derive(Debug)]
pub(in crate::engine) enum Progress {
    /// The instance or sync group has no outcome yet. A switchover adds its outcome to the reply when it
    /// ends.
    NoOutcome,
    Ended(TargetOutcome),
    EnteredMaintenance,
    LeftMaintenance,
    MayReturn,
    /// `switchover --back` has ended the rank unserving.
    Serving,
}

impl Commands {
    /// Whether a switchover or maintenance command is in progress.
    #[inline]
    pub(crate) fn is_active(&self) -> bool {
        !self.switchovers.is_empty() || !self.deferred.is_empty()
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.switchovers.iter().map(Switchover::deadline).min()
    }

    pub(crate) fn has_replies(&self) -> bool {
        !self.replies.is_empty()
    }

    pub(crate) fn take_replies(&mut self) -> Vec<(u32, OperatorReply)> {
        std::mem::take(&mut self.replies)
    }

    pub(crate) fn reply(&mut self, number: u32, reply: OperatorReply) {
        self.replies.push((number, reply));
    }

    /// Adds outcomes to the reply for command `number`. The reply is sent when all switchovers of the command have ended.
    pub(crate) fn add_outcomes(&mut self, number: u32, outcomes: Vec<(Arc<str>, TargetOutcome)>) {
        match self.switchovers.iter_mut().find(|switchover| switchover.number() == number) {
            Some(switchover) => switchover.add_outcomes(outcomes),
            None => self.reply(number, OperatorReply::Ended(outcomes)),
        }
    }

    /// Returns the switchovers that include the instance `id`.
    pub(crate) fn switchovers_of(&self, id: InstanceId) -> impl Iterator<Item = &Switchover> {
        self.switchovers.iter().filter(move |switchover| switchover.includes(id))
    }

    /// Marks the switchover of the instance `id` to be checked again, because the instance may have changed
    /// state.
    pub(crate) fn touch(&mut self, id: InstanceId) {
        for switchover in &mut self.switchovers {
            switchover.touch(id);
        }
    }

    /// Returns the VIPs that a switchover is moving to a peer together with their services. The peer confirms
    /// that the services have started by sending gratuitous ARP for these VIPs.
    pub(crate) fn moving_vips<'a>(
        &self,
        instances: &'a InstanceTable,
    ) -> impl Iterator<Item = &'a Announcement> {
        let moves = self.switchovers.iter().filter(|switchover| switchover.has_services());
        moves
            .flat_map(|switchover| switchover.slots(instances))
            .flat_map(|slot| instances[slot].vips().announceable())
    }

    /// Passes another host's VIP announcement to the switchovers that are waiting for a peer.
    pub(crate) fn record_announcement(
        &mut self,
        interface: IfIndex,
        received: &ReceivedClaim,
        instances: &InstanceTable,
    ) {
        for switchover in &mut self.switchovers {
            switchover.record_announcement(interface, received, instances);
        }
    }

    /// Defers an operator command that would give up an etcd lease, until a probe shows whether a peer could
    /// acquire that lease. Returns the slots of the instances to probe.
    ///
    /// A command with an unknown name or a busy instance is not deferred, so that it is rejected at once.
    pub(crate) fn defer(&mut self, command: &OperatorCommand, view: CommandView<'_>) -> Option<Vec<Slot>> {
        let needs_peer = matches!(
            command.action,
            OperatorAction::SwitchOver { .. }
                | OperatorAction::ForceSwitchOver { .. }
                | OperatorAction::VerifiedMove { .. }
                | OperatorAction::EnterMaintenance { force: false, .. }
        );
        let slots = named_slots(&command.names, view).ok()?;
        let group = ElectionGroup::new(view, &slots);
        if !needs_peer
            || !group.takeovers().peer_needs_grant()
            || group.ids().any(|id| self.is_busy(id, command))
        {
            return None;
        }
        self.deferred.push((command.clone(), group.ids().collect()));
        Some(slots)
    }

    /// Removes and returns an operator command that was waiting for etcd health probes, once they have all ended.
    pub(crate) fn take_probed(&mut self, view: CommandView<'_>) -> Option<OperatorCommand> {
        let is_probed = |ids: &[InstanceId]| view.takeovers.select(&view.instances.slots_of(ids)).is_probed();
        let index = self.deferred.iter().position(|(_, ids)| is_probed(ids))?;
        Some(self.deferred.remove(index).0)
    }

    /// Returns the instances and sync groups that an operator command applies to, or a reply that rejects the command.
    pub(crate) fn targets(
        &self,
        command: &OperatorCommand,
        view: CommandView<'_>,
    ) -> Result<Vec<Target>, OperatorReply> {
        let slots = named_slots(&command.names, view)?;
        if command.action == OperatorAction::Announce {
            let target = |slot| Target { name: instance_name(slot, view), slots: vec![slot] };
            return Ok(slots.into_iter().map(target).collect());
        }

        if command.action == OperatorAction::Undo && !self.undo_log.contains(command.id) {
            return Err(OperatorReply::Ended(vec![("".into(), TargetOutcome::Superseded)]));
        }

        let targets = self.group_targets(slots, command, view)?;
        let is_on_hold =
            |target: &Target| ElectionGroup::new(view, &target.slots).admin_state() == AdminState::Hold;
        if command.action == OperatorAction::Return
            && command.names.is_empty()
            && !targets.iter().any(is_on_hold)
        {
            let is_master = view.instances.iter().any(|instance| instance.is_master());
            return Err(OperatorReply::Ended(vec![("".into(), TargetOutcome::NothingToUndo { is_master })]));
        }
        Ok(targets)
    }

    /// Returns one target for each sync group or ungrouped instance among `slots`, or a reply if any of them is busy.
    fn group_targets(
        &self,
        slots: Vec<Slot>,
        command: &OperatorCommand,
        view: CommandView<'_>,
    ) -> Result<Vec<Target>, OperatorReply> {
        let mut targets = Vec::new();
        let mut seen = HashSet::new();
        for slot in slots {
            if seen.contains(&slot) {
                continue;
            }

            let slots = view.groups.election_group(slot);
            // The only member of a sync group is reported under its own name.
            let name = match view.groups.name(slot) {
                Some(group) if slots.len() > 1 => group,
                _ => instance_name(slot, view),
            };
            if slots.iter().any(|slot| self.is_busy(view.instances.id(*slot), command)) {
                return Err(OperatorReply::Busy(name));
            }

            seen.extend(slots.iter().copied());
            targets.push(Target { name, slots });
        }
        Ok(targets)
    }

    /// Whether `command` must be rejected for instance `id`, because an earlier one is in progress that it cannot cancel.
    fn is_busy(&self, id: InstanceId, command: &OperatorCommand) -> bool {
        self.switchovers_of(id).any(|switchover| !switchover.is_cancelled_by(command.action))
            || self.deferred.iter().any(|(_, ids)| ids.contains(&id))
    }

    /// Begins an operator command for one instance or sync group. Call [`Self::conclude`] after the engine
    /// has applied the changes in `out`.
    pub(crate) fn begin(
        &mut self,
        now: Instant,
        command: &OperatorCommand,
        target: &Target,
        view: CommandView<'_>,
        out: &mut Vec<CommandEffect>,
    ) -> Progress {
        let group = ElectionGroup::new(view, &target.slots);
        self.cancel(command.action, group, view, out);
        if sets_admin_state(command.action, group) {
            self.undo_log.record(command.id, group);
        }
        let is_master = group.is_master();
        // A command without names skips the targets to which it does not apply.
        let is_for_all = command.names.is_empty();
        let options = match command.action {
            OperatorAction::ConfirmFenced | OperatorAction::Service(_) => return Progress::NoOutcome,
            OperatorAction::Announce => {
                return self.announce(now, group, out).map_or(Progress::NoOutcome, Progress::Ended);
            }
            OperatorAction::Undo => {
                return self
                    .undo(now, command, target, group, out)
                    .map_or(Progress::NoOutcome, Progress::Ended);
            }
            OperatorAction::BeginUnserving => {
                if group.admin_state() != AdminState::Maintenance {
                    out.push(group.set_state(command.with(AdminState::Hold)));
                }
                return Progress::NoOutcome;
            }
            OperatorAction::EndUnserving => {
                if group.unserving().is_some() {
                    out.push(group.set_state(AdminOverride::default()));
                }
                return Progress::NoOutcome;
            }
            // Maintenance already keeps the node from taking over, and must not end by accident.
            OperatorAction::Pause if group.admin_state() == AdminState::Maintenance => {
                return Progress::Ended(TargetOutcome::InMaintenance(group.adverts(now)));
            }
            OperatorAction::Pause => {
                let pause = AdminOverride { began_as_master: is_master, ..command.with(AdminState::Hold) };
                out.push(group.set_state(pause));
                return Progress::Ended(TargetOutcome::Paused);
            }
            OperatorAction::Return if group.admin_state() == AdminState::Hold => {
                out.push(group.set_state(AdminOverride::default()));
                return if group.unserving().is_some() { Progress::Serving } else { Progress::MayReturn };
            }
            OperatorAction::Return if is_for_all => return Progress::NoOutcome,
            OperatorAction::Return if is_master => {
                return Progress::Ended(TargetOutcome::NothingToUndo { is_master });
            }
            OperatorAction::Return => return Progress::Ended(group.stays_backup(now)),
            OperatorAction::LeaveMaintenance => {
                if group.admin_state() != AdminState::Ordinary {
                    out.push(group.set_state(AdminOverride::default()));
                }
                return Progress::LeftMaintenance;
            }
            OperatorAction::EnterMaintenance { release, .. }
            | OperatorAction::VerifiedMove { maintenance: true, release }
                if !is_master =>
            {
                // This comes first, because the new state would start the drain's time limit and run `notify_drain`.
                if release {
                    out.push(CommandEffect::EndDrains(group.ids().collect()));
                }
                out.push(group.set_state(renewed_maintenance(command, group)));
                return Progress::EnteredMaintenance;
            }
            OperatorAction::SwitchOver { .. }
            | OperatorAction::ForceSwitchOver { .. }
            | OperatorAction::VerifiedMove { .. }
            | OperatorAction::Failover
                if !is_master =>
            {
                return if is_for_all { Progress::NoOutcome } else { Progress::Ended(group.not_master(now)) };
            }
            OperatorAction::SwitchOver { release } => SwitchoverOptions {
                release,
                force: false,
                is_verified: false,
                is_urgent: false,
                state: AdminState::Hold,
            },
            OperatorAction::ForceSwitchOver { release } => SwitchoverOptions {
                release,
                force: true,
                is_verified: false,
                is_urgent: false,
                state: AdminState::Hold,
            },
            OperatorAction::EnterMaintenance { release, force } => SwitchoverOptions {
                release,
                force,
                is_verified: false,
                is_urgent: false,
                state: AdminState::Maintenance,
            },
            OperatorAction::VerifiedMove { release, maintenance } => {
                let state = if maintenance { AdminState::Maintenance } else { AdminState::Hold };
                SwitchoverOptions { release, force: false, is_verified: true, is_urgent: false, state }
            }
            OperatorAction::Failover => SwitchoverOptions::urgent(AdminState::Hold),
        };
        let started = Switchover::new(now, command, target.name.clone(), group).away(group, options, out);
        self.track(started).map_or(Progress::NoOutcome, Progress::Ended)
    }

    /// Returns the outcome of an operator command for one instance or sync group. Returns `None` if there is nothing to
    /// report, or if the command started a switchover, which reports its outcome when it ends.
    pub(crate) fn conclude(
        &mut self,
        now: Instant,
        command: &OperatorCommand,
        target: Target,
        progress: Progress,
        view: CommandView<'_>,
    ) -> Option<(Arc<str>, TargetOutcome)> {
        let group = ElectionGroup::new(view, &target.slots);
        let outcome = match progress {
            Progress::NoOutcome => return None,
            Progress::Ended(outcome) => outcome,
            Progress::EnteredMaintenance => match group.adverts(now) {
                AdvertStatus::From(peer, _) if group.takeovers().has_services() => {
                    TargetOutcome::InMaintenanceUnverified(peer)
                }
                master => TargetOutcome::InMaintenance(master),
            },
            Progress::LeftMaintenance if group.is_fully_up() => TargetOutcome::IsMaster,
            Progress::LeftMaintenance if group.is_in_fault() => {
                TargetOutcome::RejoinedInFault(group.adverts(now))
            }
            Progress::LeftMaintenance => {
                TargetOutcome::Rejoined(group.priority(), group.preempts(), group.adverts(now))
            }
            Progress::Serving if group.is_master() => TargetOutcome::IsMaster,
            Progress::Serving
                if group.follows_a_master() && !(group.preempts() && group.outranks_master()) =>
            {
                TargetOutcome::IsStandby(group.priority(), group.adverts(now))
            }
            Progress::MayReturn | Progress::Serving => {
                self.track(Switchover::new(now, command, target.name.clone(), group).back(group))?
            }
        };
        Some((target.name, outcome))
    }

    /// Stores a switchover that has started, or returns its outcome if it ended at once.
    fn track(&mut self, started: Result<Switchover, TargetOutcome>) -> Option<TargetOutcome> {
        started.map(|switchover| self.switchovers.push(switchover)).err()
    }

    /// Restores the state of `group` before `command`. Returns the outcome, unless a switchover reports it later or the
    /// command has not changed the group.
    fn undo(
        &mut self,
        now: Instant,
        command: &OperatorCommand,
        target: &Target,
        group: ElectionGroup<'_>,
        out: &mut Vec<CommandEffect>,
    ) -> Option<TargetOutcome> {
        let prior = self.undo_log.get(command.id, group)?.clone();
        let switchover = Switchover::new(now, command, target.name.clone(), group);
        if prior.was_master {
            self.track(Ok(switchover.reclaim(group, prior.admin, out)))
        } else if group.is_master() && prior.admin.state != AdminState::Ordinary {
            self.track(switchover.restore(group, prior.admin, out))
        } else {
            out.push(group.set_state(prior.admin));
            Some(TargetOutcome::Restored)
        }
    }

    fn announce(
        &mut self,
        now: Instant,
        group: ElectionGroup<'_>,
        out: &mut Vec<CommandEffect>,
    ) -> Option<TargetOutcome> {
        let (&slot, instance) = group.slots().iter().zip(group.instances()).next()?;
        let id = group.id(slot);
        self.announced.retain(|(_, at)| now.since(*at) < ANNOUNCE_GAP);
        Some(if !instance.is_master() || instance.election().is_silent(now) {
            TargetOutcome::NotMaster(instance.state(), instance.adverts(now))
        } else if self.announced.iter().any(|(other, _)| *other == id) {
            TargetOutcome::TooSoon
        } else {
            self.announced.push((id, now));
            out.push(CommandEffect::Announce(slot));
            TargetOutcome::Announced
        })
    }

    /// Cancels the switchovers of the instance or sync group `group` that give way to `action`.
    fn cancel(
        &mut self,
        action: OperatorAction,
        group: ElectionGroup<'_>,
        view: CommandView<'_>,
        out: &mut Vec<CommandEffect>,
    ) {
        for id in group.ids() {
            let gives_way =
                |switchover: &Switchover| switchover.includes(id) && switchover.is_cancelled_by(action);
            if let Some(index) = self.switchovers.iter().position(gives_way) {
                if group.admin_state() == AdminState::Yielding {
                    out.push(group.set_state(AdminOverride::default()));
                }
                let switchover = self.switchovers.remove(index);
                self.finish(switchover, TargetOutcome::Cancelled, view, out);
            }
        }
    }

    /// Removes and returns the first switchover at or after index `start` that must be advanced, with its
    /// index.
    ///
    /// The caller passes the switchover to [`Self::put_back`] or [`Self::finish`]. It is removed meanwhile so
    /// that the state changes that it causes do not mark it as due again.
    pub(crate) fn take_due(&mut self, now: Instant, start: usize) -> Option<(usize, Switchover)> {
        let index = (start..self.switchovers.len()).find(|index| self.switchovers[*index].take_due(now))?;
        Some((index, self.switchovers.remove(index)))
    }

    pub(crate) fn put_back(&mut self, index: usize, switchover: Switchover) {
        self.switchovers.insert(index, switchover);
    }

    /// Adds the outcome of a finished switchover to the reply for its operator command.
    pub(crate) fn finish(
        &mut self,
        switchover: Switchover,
        outcome: TargetOutcome,
        view: CommandView<'_>,
        out: &mut Vec<CommandEffect>,
    ) {
        out.extend(
            ElectionGroup::new(view, &switchover.slots(view.instances))
                .set_switchover_role(|_| SwitchoverRole::Idle),
        );
        if switchover.has_services() {
            out.push(CommandEffect::RefreshClaimFilter);
        }
        self.add_outcomes(switchover.number(), switchover.into_outcomes(outcome));
    }
}

/// Whether `action` sets the administrative state of `group`, so that an earlier command can no longer be undone. A mere
/// repetition of `maintenance on` does not count, because a playbook may repeat it during the drain.
fn sets_admin_state(action: OperatorAction, group: ElectionGroup<'_>) -> bool {
    match action {
        OperatorAction::EnterMaintenance { force: true, .. } | OperatorAction::LeaveMaintenance => true,
        OperatorAction::EnterMaintenance { .. }
        | OperatorAction::VerifiedMove { maintenance: true, .. }
        | OperatorAction::Pause => group.admin_state() != AdminState::Maintenance,
        OperatorAction::SwitchOver { .. }
        | OperatorAction::ForceSwitchOver { .. }
        | OperatorAction::VerifiedMove { .. }
        | OperatorAction::Failover => group.is_master(),
        OperatorAction::Return => group.admin_state() == AdminState::Hold,
        OperatorAction::Announce
        | OperatorAction::BeginUnserving
        | OperatorAction::EndUnserving
        | OperatorAction::ConfirmFenced
        | OperatorAction::Service(_)
        | OperatorAction::Undo => false,
    }
}

/// Returns the maintenance that `command` sets. If the instances are in maintenance already, that keeps its start
/// time, and also its author and reason unless the command gives a new reason.
fn renewed_maintenance(command: &OperatorCommand, group: ElectionGroup<'_>) -> AdminOverride {
    let mut maintenance = command.with(AdminState::Maintenance);
    if let Some(AdminOverride { info: earlier, .. }) = group.maintenance() {
        let keeps_reason = command.info.reason.is_empty() && !earlier.reason.is_empty();
        let CommandInfo { by, reason, .. } =
            CommandInfo::clone(if keeps_reason { earlier } else { &command.info });
        maintenance.info = Arc::new(CommandInfo { at: earlier.at, by, reason, ..*command.info });
    }
    maintenance
}

fn instance_name(slot: Slot, view: CommandView<'_>) -> Arc<str> {
    view.model.instances[slot].name.as_str().into()
}

/// Returns the sorted slots of the named instances and sync group members, or of all instances if there are
/// no names.
fn named_slots(names: &[String], view: CommandView<'_>) -> Result<Vec<Slot>, OperatorReply> {
    if names.is_empty() {
        return Ok(view.instances.slots().collect());
    }
    let instances = || view.model.instances.iter().map(|instance| instance.name.as_str());
    let mut slots = Vec::new();
    for name in names {
        if let Some(index) = instances().position(|instance| instance == name) {
            slots.push(Slot::new(index));
        } else if let Some(members) = view.groups.members_of(name) {
            slots.extend(members);
        } else {
            let groups = view.model.sync_groups.iter().map(|group| group.name.as_str());
            let similar = nearest(name, instances().chain(groups));
            return Err(OperatorReply::Unknown(name.clone(), similar.map(str::to_owned)));
        }
    }
    slots.sort_unstable();
    slots.dedup();
    Ok(slots)
}
