//! One switchover: VIPs that move to a peer, or back, at an operator's command or because of a client probe.

use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::{IfIndex, Instant, Priority};

use super::message::{
    Abort, AdminOverride, DegradedPeer, IncompletePeer, MoveMethod, OperatorAction, OperatorCommand,
    TargetOutcome,
};
use super::service_move::ServiceMove;
use super::unheard::REPORT_VALIDITY;
use super::view::{CommandEffect, CommandView, ElectionGroup};
use super::vip_check::VipCheck;
use super::weights::degraded_priorities;
use super::yielding::YieldConditions;
use crate::engine::instances::InstanceTable;
use crate::packet::ReceivedClaim;
use crate::vrrp::{
    AdminState, AdvertStatus, Announcement, Conflict, DegradedPriorities, Instance, InstanceId, MovePurpose,
    Slot, State, SwitchoverRole,
};

/// How much longer an automatic switchover waits for a successor, so that a poll can show one whose adverts are dropped.
const POLL_TIME: Duration = Duration::from_secs(1);
/// Time for the peer to receive the advert of an undo and remove the VIPs, before the command returns.
const SETTLE_TIME: Duration = Duration::from_millis(250);
/// The same time for a peer that this node does not outrank. A later advert of that peer would win the election.
const OVERRULING_SETTLE_TIME: Duration = Duration::from_secs(1);

/// How a command moves the VIPs away from this node.
#[derive(Clone, Copy, Debug)]
pub(super) struct SwitchoverOptions {
    /// `--release`: remove the VIPs before a peer has become MASTER.
    pub(super) release: bool,
    /// `--force`: proceed even if a service fails to stop or is unmanaged, or the peer seems to be unfit.
    pub(super) force: bool,
    /// The next master has reported that its checks are no worse than those of this node, and that it has the VIPs.
    pub(super) is_verified: bool,
    /// Clients get no answer from this node, so it sends priority 0 instead of waiting to be preempted.
    pub(super) is_urgent: bool,
    /// The administrative state to set once the VIPs have moved.
    pub(super) state: AdminState,
}

impl SwitchoverOptions {
    /// Returns the options for leaving a node that answers no client, for a peer that is known to be healthy.
    pub(super) fn urgent(state: AdminState) -> Self {
        Self { release: false, force: false, is_verified: true, is_urgent: true, state }
    }
}

/// A switchover or maintenance command in progress for one instance or sync group.
#[derive(Debug)]
pub(in crate::engine) struct Switchover {
    number: u32,
    name: Arc<str>,
    members: Vec<InstanceId>,
    stage: Stage,
    since: Instant,
    /// The deadline of the switchover's current stage. Unused in [`Stage::Services`], which has its own deadlines.
    until: Instant,
    /// The administrative state to set once the VIPs have moved.
    final_state: AdminOverride,
    /// The administrative state to set if the VIPs stay on this node, or return to it.
    master_state: AdminOverride,
    /// `maintenance --force`: the VIPs are released even if no peer takes over.
    is_final: bool,
    /// The evidence of a second master when the command began. Releasing the VIPs clears it from the instance.
    split_brain: Option<Conflict>,
    /// Set while the successor has yet to show that it has all VIPs.
    vip_check: Option<VipCheck>,
    /// Whether an instance that is being switched over may have changed state since the last check of its progress.
    is_touched: bool,
    /// The results of the operator's command for its other targets, by instance or sync group name.
    outcomes: Vec<(Arc<str>, TargetOutcome)>,
}

#[derive(Debug)]
enum Stage {
    /// The instances have services, so a [`ServiceMove`] with its own phases and deadlines runs the
    /// switchover.
    Services(ServiceMove),
    /// This node is MASTER and waits for its `vrrp_takeover` block, which has no services, to become
    /// inactive.
    Stopping,
    /// This node is MASTER with the lowest priority until a backup preempts it.
    Yielding,
    /// This node has sent priority 0, and keeps the VIPs until a peer has them (`fast_handover`).
    Offered,
    /// This node has released the VIPs, and takes them back if no peer does.
    Released,
    /// This node waits to become MASTER again after `vrrpd switchover --back`.
    Returning,
    /// This node is taking the VIPs back from a peer that does not serve them.
    Reclaiming {
        cause: ReclaimCause,
        /// Whether the peer is still removing the VIPs. Afterwards, this node awaits its lease or its services.
        is_settling: bool,
    },
}

/// Why the VIPs are taken back.
#[derive(Debug)]
enum ReclaimCause {
    /// The supervisor undoes a move.
    Undo,
    Degraded(DegradedPeer),
    Incomplete(IncompletePeer),
}

impl Switchover {
    /// Creates a switchover for one instance or sync group. A method such as [`Self::away`] must
    /// then begin it.
    pub(super) fn new(
        now: Instant,
        command: &OperatorCommand,
        name: Arc<str>,
        group: ElectionGroup<'_>,
    ) -> Self {
        Self {
            number: command.id,
            name,
            members: group.ids().collect(),
            stage: Stage::Returning,
            since: now,
            until: now + group.election_timeout(),
            final_state: command.with(AdminState::Ordinary),
            master_state: group.unserving().unwrap_or_default(),
            is_final: false,
            split_brain: group.split_brain(),
            vip_check: None,
            is_touched: true,
            outcomes: Vec::new(),
        }
    }

    /// Begins to move the VIPs from this node, which is MASTER, to a peer. Returns the command's outcome as
    /// the error if it ends at once.
    pub(super) fn away(
        mut self,
        group: ElectionGroup<'_>,
        SwitchoverOptions { release, force, is_verified, is_urgent, state }: SwitchoverOptions,
        out: &mut Vec<CommandEffect>,
    ) -> Result<Self, TargetOutcome> {
        let takeovers = group.takeovers();
        self.final_state.state = state;
        self.is_final = force && state == AdminState::Maintenance;
        if !self.is_final && takeovers.is_pinned() {
            return Err(TargetOutcome::EtcdUnreachable);
        }
        if !force && takeovers.is_fence_agent_running() {
            return Err(TargetOutcome::FenceAgentRunning);
        }
        if !force && let Some(service) = takeovers.unmanaged_service() {
            return Err(TargetOutcome::Unmanaged(service));
        }
        if !self.is_final
            && let Some(error) = takeovers.grant_error()
        {
            return Err(TargetOutcome::LeaseUnavailable(error));
        }
        if release && self.is_final && !takeovers.has_services() {
            out.push(group.set_state(self.final_state.clone()));
            return Err(TargetOutcome::InMaintenance(AdvertStatus::Unknown));
        }
        let purpose = match state {
            AdminState::Maintenance => MovePurpose::Maintenance,
            _ if self.final_state.is_unserving() => MovePurpose::Failover,
            _ => MovePurpose::Switchover,
        };
        // An operator's switchover does not show that this node has been repaired.
        if purpose == MovePurpose::Switchover && self.master_state.is_unserving() {
            self.final_state = self.master_state.clone();
        }
        info!("({}) handing the VIPs over to another node", self.name);
        let trusts_peer = force || is_verified;
        self.vip_check = (!trusts_peer).then(|| VipCheck::new(group));
        // The peer runs `notify_master` even if it is refused, so such a script must then run here again.
        let may_stay_master = !trusts_peer && !group.may_move_cloud_address();
        out.extend(group.set_switchover_role(|instance| {
            let priority = instance.election().priority();
            let degraded = degraded_priorities(instance.settings());
            // A node that is degraded itself, such as after a service failure, could not keep the VIPs from that peer.
            let accepts_any = trusts_peer || !degraded.is_below(priority);
            SwitchoverRole::Leaving {
                purpose,
                is_release: release,
                refuses: if accepts_any { DegradedPriorities::default() } else { degraded },
                needs_all_vips_below: (may_stay_master && group.needs_all_vips(instance)).then_some(priority),
            }
        }));
        let conditions = YieldConditions {
            release,
            preempts: group.preempts(),
            has_owner: group.has_owner(),
            has_takeover: !takeovers.is_empty(),
        };
        self.stage = if conditions.can_yield() && !is_urgent {
            out.push(group.set_state(self.final_state.with(AdminState::Yielding)));
            Stage::Yielding
        } else if takeovers.has_services() {
            out.push(CommandEffect::RefreshClaimFilter);
            Stage::Services(ServiceMove::away(self.since, group, self.final_state.clone(), force, release))
        } else if !takeovers.is_empty() {
            self.until = self.until + takeovers.time_to_stop();
            Stage::Stopping
        } else if purpose == MovePurpose::Failover && !group.is_stalled(self.since) {
            // Even without `fast_handover`: only the observer may be at fault, so the VIPs must not be on no node.
            out.extend(group.offer(self.since + POLL_TIME, self.final_state.clone()));
            Stage::Offered
        } else if !release && group.can_offer_vips(self.since) {
            out.extend(group.offer(self.since, self.final_state.with(AdminState::Hold)));
            Stage::Offered
        } else {
            out.extend(group.release(self.final_state.with(AdminState::Hold)));
            Stage::Released
        };
        Ok(self)
    }

    /// Begins to wait for this node to become MASTER after `vrrpd switchover --back`. Returns the command's
    /// outcome as the error if it ends at once.
    pub(super) fn back(mut self, group: ElectionGroup<'_>) -> Result<Self, TargetOutcome> {
        if !group.preempts() {
            return Err(group.stays_backup(self.since));
        }
        self.until = self.since + group.return_timeout();
        Ok(self)
    }

    /// Begins to undo a move to a peer, by taking the VIPs back at once. `prior` is the state before that move.
    pub(super) fn reclaim(
        mut self,
        group: ElectionGroup<'_>,
        prior: AdminOverride,
        out: &mut Vec<CommandEffect>,
    ) -> Self {
        self.master_state = Some(prior).filter(AdminOverride::is_unserving).unwrap_or_default();
        self.begin_reclaim(self.since, ReclaimCause::Undo, !group.outranks_master(), group, out);
        self
    }

    /// Begins to undo the return of the VIPs, and to restore the maintenance or hold `prior`. Returns the command's outcome
    /// as the error if it ends at once.
    pub(super) fn restore(
        mut self,
        group: ElectionGroup<'_>,
        prior: AdminOverride,
        out: &mut Vec<CommandEffect>,
    ) -> Result<Self, TargetOutcome> {
        let options = SwitchoverOptions::urgent(prior.state);
        self.final_state = AdminOverride { master_priority: None, ..prior };
        self.away(group, options, out)
    }

    pub(super) fn number(&self) -> u32 {
        self.number
    }

    pub(super) fn includes(&self, id: InstanceId) -> bool {
        self.members.contains(&id)
    }

    /// Returns the slots of the switchover's instances that are still configured.
    pub(super) fn slots(&self, instances: &InstanceTable) -> Vec<Slot> {
        instances.slots_of(&self.members)
    }

    pub(super) fn deadline(&self) -> Instant {
        if let Some(deadline) = self.vip_deadline() {
            return deadline;
        }
        self.service_move().map_or(self.until, ServiceMove::deadline)
    }

    fn vip_deadline(&self) -> Option<Instant> {
        self.vip_check.as_ref()?.deadline()
    }

    pub(super) fn has_services(&self) -> bool {
        self.service_move().is_some()
    }

    /// Whether a later command may end this switchover, because that only waits for something that can take minutes:
    /// the peer's services, or a `preempt_delay`.
    pub(super) fn is_cancelled_by(&self, action: OperatorAction) -> bool {
        match action {
            OperatorAction::Return | OperatorAction::LeaveMaintenance => {
                self.service_move().is_some_and(ServiceMove::awaits_peer)
            }
            OperatorAction::SwitchOver { release }
            | OperatorAction::ForceSwitchOver { release }
            | OperatorAction::VerifiedMove { release, .. }
            | OperatorAction::EnterMaintenance { release, .. } => {
                release && matches!(self.stage, Stage::Yielding)
            }
            OperatorAction::Announce
            | OperatorAction::BeginUnserving
            | OperatorAction::EndUnserving
            | OperatorAction::ConfirmFenced
            | OperatorAction::Failover
            | OperatorAction::Pause
            | OperatorAction::Service(_)
            | OperatorAction::Undo => false,
        }
    }

    /// Whether the instances' `vrrp_takeover` blocks must stop their services, so that a peer can take over.
    pub(crate) fn is_stopping(&self) -> bool {
        match &self.stage {
            Stage::Stopping => true,
            Stage::Services(services) => services.is_stopping(),
            Stage::Yielding
            | Stage::Offered
            | Stage::Released
            | Stage::Returning
            | Stage::Reclaiming { .. } => false,
        }
    }

    /// Whether a command with `--force` is stopping the instances' services.
    pub(crate) fn is_forcing_stop(&self) -> bool {
        self.service_move().is_some_and(|services| services.is_stopping() && services.is_forced())
    }

    /// Whether the command waits for the instances to become MASTER again.
    pub(crate) fn is_returning(&self) -> bool {
        matches!(self.stage, Stage::Returning | Stage::Reclaiming { .. })
    }

    fn service_move(&self) -> Option<&ServiceMove> {
        if let Stage::Services(services) = &self.stage { Some(services) } else { None }
    }

    pub(super) fn touch(&mut self, id: InstanceId) {
        self.is_touched |= self.includes(id);
    }

    /// Returns whether the switchover must be advanced, because an instance may have changed state or a
    /// deadline has passed. Clears the record of the state change.
    pub(super) fn take_due(&mut self, now: Instant) -> bool {
        // A switchover with services is always due, because their progress does not call `touch`.
        let follows_services = matches!(self.stage, Stage::Services(_) | Stage::Reclaiming { .. });
        std::mem::take(&mut self.is_touched) || now >= self.deadline() || follows_services
    }

    pub(super) fn record_announcement(
        &mut self,
        interface: IfIndex,
        received: &ReceivedClaim,
        instances: &InstanceTable,
    ) {
        let Stage::Services(services) = &mut self.stage else { return };
        let Some(watch) = services.watch() else { return };
        // The MAC address is not compared: with `use_vmac` all nodes have the same one.
        let matches =
            |vip: &Announcement| vip.interface == interface && vip.address == received.claim.address;
        for slot in instances.slots_of(&self.members) {
            if instances[slot].vips().announceable().iter().any(matches) {
                watch.record(instances.id(slot), received.kind);
            }
        }
    }

    /// Enters the switchover's next stage if the current stage is complete. The engine must apply the changes
    /// in `out` before [`Self::advance`] is called.
    pub(crate) fn next_stage(&mut self, now: Instant, view: CommandView<'_>, out: &mut Vec<CommandEffect>) {
        let slots = self.slots(view.instances);
        let group = ElectionGroup::new(view, &slots);
        // This comes first, because the role `Refused` does not tell why the peer was refused.
        if let Some(check) = &mut self.vip_check
            && let Some(peer) = check.examine(now, group)
        {
            let own_priority = check.own_priority();
            return self.refuse_incomplete(now, peer, own_priority, group, out);
        }
        if let Some(peer) = group.degraded_peer() {
            return self.refuse_degraded(now, peer, group, out);
        }

        match self.stage {
            Stage::Stopping if group.is_master() && group.takeovers().is_stopped() => {
                self.stage = Stage::Released;
                self.since = now;
                // With a short advert interval, the wait for a peer's lease outlasts an election.
                let wait = group.instances().map(|instance| instance.election().successor_wait()).max();
                self.until = now + wait.unwrap_or_default() + group.election_timeout();
                out.extend(group.release(self.final_state.with(AdminState::Hold)));
            }
            // The VIPs were removed without a successor for each of them, so there is an outage to report.
            Stage::Offered if !group.is_master() && !group.follows_a_master() => {
                self.stage = Stage::Released;
                self.since = now;
                if self.final_state.is_unserving() {
                    self.until = self.until.max(now + REPORT_VALIDITY);
                    out.push(CommandEffect::AwaitReportedMaster(slots.clone()));
                }
            }
            Stage::Returning if group.is_master() && group.takeovers().has_services() => {
                self.stage = Stage::Services(ServiceMove::starting(now, group));
            }
            _ => {}
        }
    }

    /// Undoes the move to a peer whose checks are probably failing.
    fn refuse_degraded(
        &mut self,
        now: Instant,
        peer: DegradedPeer,
        group: ElectionGroup<'_>,
        out: &mut Vec<CommandEffect>,
    ) {
        warn!(
            "({}) handover aborted: {} has priority {}, so its checks are probably failing; taking the VIP back",
            self.name, peer.address, peer.priority
        );
        self.begin_reclaim(now, ReclaimCause::Degraded(peer), false, group, out);
    }

    /// Undoes the move to a peer that lacks a VIP. `own_priority` is this node's before the switchover.
    fn refuse_incomplete(
        &mut self,
        now: Instant,
        peer: IncompletePeer,
        own_priority: Priority,
        group: ElectionGroup<'_>,
        out: &mut Vec<CommandEffect>,
    ) {
        warn!("({}) handover aborted: {} does not advertise all VIPs of this node", self.name, peer.address);
        // A peer that has preempted this node, and outranks it, was BACKUP only because of a switchover hold.
        let is_futile = matches!(self.stage, Stage::Yielding) && peer.priority > own_priority;
        let overrules = peer.priority >= own_priority;

        let cause = ReclaimCause::Incomplete(peer);
        if is_futile {
            out.push(group.set_state(self.master_state.clone()));
            self.enter_last_stage(Stage::Reclaiming { cause, is_settling: false }, now, out);
        } else {
            self.begin_reclaim(now, cause, overrules, group, out);
        }
    }

    /// Begins to take the VIPs back from a peer. With `overrules`, that succeeds even if this node does not outrank it.
    fn begin_reclaim(
        &mut self,
        now: Instant,
        cause: ReclaimCause,
        overrules: bool,
        group: ElectionGroup<'_>,
        out: &mut Vec<CommandEffect>,
    ) {
        out.push(group.set_state(self.master_state.clone()));
        out.extend(group.set_switchover_role(|_| SwitchoverRole::Reclaiming { overrules }));
        out.push(CommandEffect::Reclaim(group.slots().to_vec()));

        let settle_time = if overrules { OVERRULING_SETTLE_TIME } else { SETTLE_TIME };
        self.enter_last_stage(Stage::Reclaiming { cause, is_settling: true }, now + settle_time, out);
    }

    fn enter_last_stage(&mut self, stage: Stage, until: Instant, out: &mut Vec<CommandEffect>) {
        if self.has_services() {
            out.push(CommandEffect::RefreshClaimFilter);
        }
        self.vip_check = None;
        self.stage = stage;
        self.until = until;
    }

    /// Returns the command's outcome once this node holds the VIPs again, or has failed to take them back.
    fn advance_reclaim(&mut self, now: Instant, group: ElectionGroup<'_>) -> Option<TargetOutcome> {
        let Stage::Reclaiming { cause, is_settling } = &mut self.stage else { return None };
        let takeovers = group.takeovers();
        if *is_settling {
            if now < self.until {
                return None;
            }
            *is_settling = false;
            self.until = now + group.return_timeout() + takeovers.time_to_take_over();
        }

        let is_back = group.is_fully_up();
        let has_failed = if group.is_master() { takeovers.is_start_stalled() } else { !group.needs_lease() };
        (is_back || has_failed || now >= self.until).then(|| match cause {
            ReclaimCause::Degraded(peer) => TargetOutcome::PeerDegraded { peer: *peer, is_back },
            ReclaimCause::Incomplete(peer) => TargetOutcome::PeerLacksVips { peer: peer.clone(), is_back },
            ReclaimCause::Undo if is_back => TargetOutcome::IsMaster,
            ReclaimCause::Undo => group.stays_backup(now),
        })
    }

    /// Advances the switchover, and returns its outcome when it is over.
    pub(crate) fn advance(
        &mut self,
        now: Instant,
        view: CommandView<'_>,
        out: &mut Vec<CommandEffect>,
    ) -> Option<TargetOutcome> {
        let slots = self.slots(view.instances);
        if slots.is_empty() {
            return Some(TargetOutcome::Removed);
        }
        let group = ElectionGroup::new(view, &slots);
        if let Stage::Reclaiming { .. } = self.stage {
            return self.advance_reclaim(now, group);
        }
        if self.vip_deadline().is_some() {
            return None;
        }
        if let Stage::Services(services) = &mut self.stage {
            let has_released = services.awaits_peer();
            let outcome = services.advance(now, group, out)?;
            let takeovers = group.takeovers();
            if has_released && takeovers.has_failed_stop() {
                let is_accepted = services.is_forced() || takeovers.can_be_fenced();
                let warning = TargetOutcome::LeftRunning { error: takeovers.stop_error(), is_accepted };
                self.outcomes.push((self.name.clone(), warning));
            }
            return Some(outcome);
        }
        if let Some(deadline) = group.handover_deadline() {
            self.until = self.until.max(deadline);
            return None;
        }
        let outcome = self.outcome(now, group)?;
        match outcome {
            TargetOutcome::Moved(..) => {
                out.push(group.set_state(self.final_state.clone()));
                if group.instances().any(|instance| instance.has_seen_other_vips(now)) {
                    self.outcomes.push((self.name.clone(), TargetOutcome::OtherVips));
                }
            }
            TargetOutcome::NoPeerTookOver(..) | TargetOutcome::NotMaster(..) if self.is_final => {
                out.push(group.set_state(self.final_state.clone()));
                return Some(TargetOutcome::ForcedOut(Abort::NoPeer));
            }
            TargetOutcome::NoPeerTookOver(..) | TargetOutcome::NotMaster(..) => {
                out.push(group.set_state(self.master_state.clone()))
            }
            _ => {}
        }
        Some(outcome)
    }

    /// Returns the outcome of a switchover without services, or `None` while it is in progress.
    fn outcome(&self, now: Instant, group: ElectionGroup<'_>) -> Option<TargetOutcome> {
        let is_master = group.is_master();
        let master = group.current_master();
        let is_late = now >= self.until;
        let elapsed = now.since(self.since);
        let handed_over = |outage| TargetOutcome::Moved(master, outage, group.failback(&self.final_state));
        match self.stage {
            Stage::Services(_) | Stage::Reclaiming { .. } => None,
            Stage::Stopping | Stage::Yielding if is_master => {
                is_late.then_some(TargetOutcome::NoPeerTookOver(elapsed, MoveMethod::Yield))
            }
            Stage::Offered if is_master => Some(TargetOutcome::NoPeerTookOver(elapsed, MoveMethod::Offer)),
            Stage::Offered => Some(handed_over(Duration::ZERO)),
            Stage::Released if is_master => Some(TargetOutcome::NoPeerTookOver(elapsed, MoveMethod::Release)),
            Stage::Released if group.has_reported_master() => Some(handed_over(Duration::ZERO)),
            // This node may have lost its link or its lease meanwhile.
            Stage::Stopping | Stage::Yielding | Stage::Released if master.is_none() => {
                is_late.then(|| group.not_master(now))
            }
            Stage::Stopping | Stage::Yielding => {
                (is_late || !group.awaits_priority()).then(|| handed_over(Duration::ZERO))
            }
            Stage::Released => {
                let is_settled = |member: &Instance| {
                    member.election().backup().follows_a_master() || member.state() == State::Fault
                };
                (is_late || group.instances().all(is_settled)).then(|| handed_over(elapsed))
            }
            Stage::Returning if is_master => Some(TargetOutcome::IsMaster),
            Stage::Returning => is_late.then(|| group.stays_backup(now)),
        }
    }

    /// Updates the advice in a switchover's `outcome` on how to move the VIPs back. Call this after the final
    /// administrative state has been set, because until then the node may still have priority 1.
    pub(crate) fn update_failback(&self, outcome: &mut TargetOutcome, view: CommandView<'_>) {
        if let TargetOutcome::Moved(.., way_back) | TargetOutcome::Unconfirmed { failback: way_back, .. } =
            outcome
        {
            *way_back = ElectionGroup::new(view, &self.slots(view.instances)).failback(&self.final_state);
        }
    }

    pub(super) fn add_outcomes(&mut self, outcomes: Vec<(Arc<str>, TargetOutcome)>) {
        self.outcomes.extend(outcomes);
    }

    /// Returns the results of an operator command for all its targets, ending with this switchover's `outcome`.
    pub(super) fn into_outcomes(mut self, outcome: TargetOutcome) -> Vec<(Arc<str>, TargetOutcome)> {
        let outcome = match (outcome, self.split_brain) {
            (
                TargetOutcome::NoPeerTookOver(..) | TargetOutcome::RolledBack(Abort::NoPeer, true),
                Some(conflict),
            ) => TargetOutcome::SplitBrain(conflict),
            (TargetOutcome::ForcedOut(Abort::NoPeer), Some(_)) => {
                TargetOutcome::InMaintenance(AdvertStatus::Unknown)
            }
            (outcome, _) => outcome,
        };
        self.outcomes.push((self.name, outcome));
        self.outcomes
    }
}
