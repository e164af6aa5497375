//! One `vrrp_takeover` block with its lease and fencing: decides whether its services should run, and how
//! their state affects the VRRP election of its instances.

use std::collections::HashMap;
use std::time::Duration;

use tracing::warn;
use vrrpd_model::config::{Model, VrrpTakeover};
use vrrpd_model::units::{Instant, Priority, master_down, skew};

use super::advert_preemption::{AdvertPreemption, Contest};
use super::effect::{MemberCommand, TakeoverEffect};
use super::lease_preemption::LeasePreemption;
use super::saved::SavedTakeover;
use super::session::{EtcdSession, SavedLease, unique_lease_id};
use super::start_gate::StartGate;
use super::view::{Context, InstanceView};
use crate::takeover::fence::{Fencing, NodeState, SharedCalls};
use crate::takeover::lease::{BlockedBy, Challenge, Intent, Lease, Query, QueryId};
use crate::takeover::services::{
    CallId, CallResult, Condition, Goal, ServiceCommand, StandbyProbes, Takeover,
};
use crate::vrrp::{
    AdminState, AwaitedMaster, Election, InstanceConditions, Peer, ResumeState, Slot, State, TakeoverAlert,
};

/// One step in updating a `vrrp_takeover` block. The effects of each step must be applied to the instances
/// before the next step runs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum TakeoverStep {
    /// Fence the nodes that may still run the services.
    Fence,
    /// Pass the state of the etcd lease to the VRRP instances.
    SyncLease,
    /// Acquire, renew or release the etcd lease, and probe etcd.
    QueryEtcd,
    /// Start, monitor or stop the services.
    Services,
    /// Update the priority and eligibility of the instances from the state of their services.
    Election,
}

impl TakeoverStep {
    /// The steps that update a `vrrp_takeover` block, in execution order. They are repeated until none
    /// changes anything.
    pub(crate) const ROUND: [Self; 6] = [
        Self::Fence,
        Self::SyncLease,
        Self::QueryEtcd,
        // The instances leave MASTER as soon as the lease is being released.
        Self::SyncLease,
        Self::Services,
        Self::Election,
    ];
}

/// The state of one `vrrp_takeover` block.
#[derive(Debug)]
pub(crate) struct TakeoverEntry {
    services: Takeover,
    standby_probes: StandbyProbes,
    /// The slots of the VRRP instances that belong to this `vrrp_takeover` block.
    members: Vec<Slot>,
    session: Option<EtcdSession>,
    /// The state of the etcd lease that was last passed to the VRRP instances.
    applied: AppliedLease,
    lease_preemption: LeasePreemption,
    advert_preemption: AdvertPreemption,
    fencing: Option<Fencing>,
    /// Until when the instances have the lowest priority because this node failed to fence a peer.
    fence_penalty_until: Option<Instant>,
    start_gate: StartGate,
    /// The most recent target state of the `vrrp_takeover` block's services: running or stopped.
    target: Goal,
    restrictions: Restrictions,
    /// Whether an instance was in maintenance when the services were last advanced.
    was_in_maintenance: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct AppliedLease {
    valid_until: Option<Instant>,
    /// The instances may be MASTER without etcd (`on_store_loss`).
    is_without_etcd: bool,
}

/// The restrictions that a `vrrp_takeover` block puts on its instances in the VRRP election.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Restrictions {
    /// The instances stay in INIT until services left by an earlier run of the daemon have been stopped.
    awaits_cleanup: bool,
    /// The instances have the lowest priority because a service or fencing has failed.
    is_penalized: bool,
    /// The VRRP instances must not become MASTER, because a service has failed recently or is unmanaged.
    abstains: bool,
    /// The instances have the highest priority, because a service has failed to stop for a preempting master.
    refuses_preemption: bool,
    awaited_master: Option<AwaitedMaster>,
}

impl TakeoverEntry {
    /// Creates the state of a `vrrp_takeover` block. Set `has_vips` if one of its instances is already MASTER
    /// and must keep its VIPs.
    pub(super) fn new(settings: &VrrpTakeover, members: Vec<Slot>, has_vips: bool) -> Self {
        let mut entry = Self {
            services: Takeover::new(settings.clone(), has_vips, |_| Condition::Unknown),
            standby_probes: StandbyProbes::default(),
            members,
            session: EtcdSession::new(settings),
            applied: AppliedLease::default(),
            lease_preemption: LeasePreemption::default(),
            advert_preemption: AdvertPreemption::default(),
            fencing: None,
            fence_penalty_until: None,
            start_gate: StartGate::default(),
            target: Goal::Stop,
            restrictions: Restrictions::default(),
            was_in_maintenance: false,
        };
        entry.configure_fencing(settings);
        entry
    }

    /// Applies a reload to a `vrrp_takeover` block. If `settings` has no lease or no fencing, the caller must
    /// first call [`Self::take_session`] or [`Self::take_fencing`].
    pub(super) fn reconfigure(&mut self, settings: &VrrpTakeover, members: Vec<Slot>) {
        match &mut self.session {
            Some(session) => session.reconfigure(settings),
            None => self.session = EtcdSession::new(settings),
        }
        self.services.reconfigure(settings.clone());
        self.configure_fencing(settings);
        self.members = members;
    }

    fn configure_fencing(&mut self, settings: &VrrpTakeover) {
        let Some(fences) = &settings.fence else { return };
        let fencing = self.fencing.get_or_insert_with(|| Fencing::new(&settings.name, fences.clone()));
        fencing.reconfigure(fences);
        if let Some(lease) = &settings.lease {
            fencing.set_lease_ttl(lease.ttl);
        }
    }

    /// Removes the etcd lease from a `vrrp_takeover` block, and resets the state that depends on the lease.
    pub(super) fn take_session(&mut self) -> Option<EtcdSession> {
        self.applied = AppliedLease::default();
        self.lease_preemption = LeasePreemption::default();
        self.fence_penalty_until = None;
        self.session.take()
    }

    /// Removes the fencing state, and ends any priority penalty for a failure to fence.
    pub(super) fn take_fencing(&mut self) -> Option<Fencing> {
        self.fence_penalty_until = None;
        self.fencing.take()
    }

    pub(crate) fn name(&self) -> &str {
        &self.services.settings().name
    }

    /// Returns the slots of the VRRP instances that belong to this `vrrp_takeover` block.
    pub(crate) fn members(&self) -> &[Slot] {
        &self.members
    }

    pub(crate) fn services(&self) -> &Takeover {
        &self.services
    }

    pub(super) fn services_mut(&mut self) -> &mut Takeover {
        &mut self.services
    }

    pub(super) fn session(&self) -> Option<&EtcdSession> {
        self.session.as_ref()
    }

    pub(super) fn session_mut(&mut self) -> Option<&mut EtcdSession> {
        self.session.as_mut()
    }

    pub(crate) fn fencing(&self) -> Option<&Fencing> {
        self.fencing.as_ref()
    }

    pub(super) fn fencing_mut(&mut self) -> Option<&mut Fencing> {
        self.fencing.as_mut()
    }

    /// Returns until when the instances have the lowest priority because this node failed to fence a peer.
    pub(super) fn fence_penalty_until(&self) -> Option<Instant> {
        self.fence_penalty_until
    }

    /// Whether the instances may be MASTER only while this node holds an etcd lease.
    pub(crate) fn needs_lease(&self) -> bool {
        self.session.is_some()
    }

    /// Returns why this node does not get the etcd lease although it won the VRRP election, and since when.
    pub(crate) fn lease_blocker(&self) -> Option<(Instant, &BlockedBy)> {
        self.session()?.lease().blocked_by()
    }

    /// Returns why etcd does not, or would not, grant the lease, and since when.
    pub(crate) fn etcd_error(&self) -> Option<&(Instant, String)> {
        self.session()?.etcd_error()
    }

    /// Whether a priority 0 advert would let a peer start services that still run on this node.
    pub(crate) fn must_keep_advertising(&self) -> bool {
        self.services.settings().lease.is_none() && !self.services.is_stopped()
    }

    /// Whether this master refuses to be preempted, because a service failed to stop.
    pub(crate) fn refuses_preemption(&self) -> bool {
        self.advert_preemption.is_refusing() || self.lease_preemption.is_refusing(&self.services)
    }

    /// Whether a peer can fence this node: fencing is configured, and the last test of this node's fence agent passed.
    pub(super) fn can_be_fenced(&self) -> bool {
        self.fencing().is_some_and(|fencing| fencing.self_check_problem().is_none())
    }

    /// Whether the `vrrp_takeover` block's instances hold their VIPs and all its services have started.
    pub(super) fn is_fully_up(&self, view: &dyn InstanceView) -> bool {
        self.elections(view).any(|member| member.reported_state() == State::Master)
            && self.services.is_complete()
    }

    /// Whether the condition for `alert` currently holds, such as an etcd error, stuck fencing or a failed service
    /// stop.
    pub(super) fn has_alert(&self, alert: TakeoverAlert) -> bool {
        let lease = self.session().map(EtcdSession::lease);
        match alert {
            TakeoverAlert::Etcd => lease.is_some_and(Lease::is_failing) || self.etcd_error().is_some(),
            TakeoverAlert::Path => lease.is_some_and(Lease::is_held_by_unreachable_node),
            TakeoverAlert::Unguarded => {
                lease.is_some_and(Lease::has_unleased_master)
                    || self.session().is_some_and(|session| session.probe().unleased_master_since().is_some())
            }
            TakeoverAlert::Fence => self.fencing().is_some_and(Fencing::is_stuck),
            TakeoverAlert::Unclean => self.services.has_failed_stop(),
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[
            self.services.deadline(),
            self.standby_probes.deadline(),
            self.session().and_then(EtcdSession::deadline),
            self.fencing().and_then(Fencing::deadline),
            self.fence_penalty_until,
            self.start_gate.deadline(),
        ])
    }

    /// Adjusts the priority, faults and eligibility in `conditions` of the VRRP instance `member` to the
    /// state of its services.
    ///
    /// `is_resuming` is set while the instance continues as MASTER after a restart of the VRRP worker.
    pub(super) fn restrict(&self, member: &Election, is_resuming: bool, conditions: &mut InstanceConditions) {
        conditions.has_services = self.services.settings().services().next().is_some();
        conditions.awaited_master = self.restrictions.awaited_master;
        conditions.waiting |= self.restrictions.awaits_cleanup;
        if self.restrictions.is_penalized {
            conditions.priority = Priority::clamped(1);
        }

        if member.state() != State::Master && !is_resuming {
            conditions.abstains = self.restrictions.abstains;
            return;
        }
        if !self.services.is_stopped() {
            defer_leaving(member, is_resuming, conditions);
        }
        if self.restrictions.refuses_preemption {
            conditions.priority = Priority::OWNER;
        }
    }

    /// Returns the state to save for a restart of the VRRP worker.
    pub(super) fn save(&self, view: &dyn InstanceView) -> SavedTakeover {
        SavedTakeover::of(&self.services, self.is_master(view))
    }

    /// Resumes the etcd lease of the previous VRRP worker. Instances without a valid lease will give up their
    /// VIPs.
    pub(super) fn resume_lease(&mut self, saved: &[SavedLease], cx: &mut Context<'_>) {
        let saved = saved.iter().find(|saved| saved.takeover == self.name());
        let Some(lease) = self.session.as_mut().map(EtcdSession::lease_mut) else { return };
        if let Some(SavedLease { id, until, .. }) = saved {
            lease.resume(cx.now, *id, until.filter(|until| *until > cx.now));
        }

        self.applied.valid_until = lease.valid_until();
        for slot in &self.members {
            self.apply_lease(*slot, cx);
        }
    }

    /// Resumes the services of the previous VRRP worker, and returns the slots of the instances that
    /// continue as MASTER.
    ///
    /// `previous` has the saved state of each instance by slot, and `conditions` that of each service by
    /// name.
    pub(super) fn resume_services(
        &mut self,
        cx: &Context<'_>,
        model: &Model,
        previous: &[Option<&ResumeState>],
        saved: Option<SavedTakeover>,
        conditions: &HashMap<String, Condition>,
    ) -> Vec<Slot> {
        let Context { now, view, .. } = *cx;
        let mut masters = self.members.clone();
        masters.retain(|slot| previous[*slot].is_some_and(|state| state.state == State::Master));
        let may_resume = self.session.is_none() || self.applied.valid_until.is_some();
        let has_vips = may_resume && !masters.is_empty();
        let is_withheld = match &saved {
            Some(saved) => may_resume && self.were_all_withheld(now, model, previous, saved),
            None => false,
        };

        if has_vips
            && let Some(fencing) = &mut self.fencing
            && let Some(session) = &self.session
            && let Some((lease, _)) = session.lease().resume_state()
        {
            fencing.resume(lease);
        }

        let settings = self.services.settings().clone();
        let condition = |name: &str| conditions.get(name).copied().unwrap_or_default();
        let left_running = self.services.left_running().collect();
        let saved = saved.unwrap_or_else(|| SavedTakeover::blank(&settings));
        self.services = saved.resume(&settings, has_vips, condition, left_running);
        self.restrictions = Restrictions {
            awaits_cleanup: !self.services.is_stopped() && !has_vips && !is_withheld,
            is_penalized: self.services.penalty_until().is_some(),
            abstains: self.services.abstains(),
            ..Restrictions::default()
        };
        if is_withheld && self.services.is_unstarted() {
            // The previous VRRP process may have been waiting for another master, whose adverts this one has not seen.
            self.start_gate = StartGate::closed_until(now, now + self.longest_master_down(view));
        }

        if is_withheld {
            self.members.clone()
        } else if has_vips {
            masters
        } else {
            Vec::new()
        }
    }

    /// Whether all instances were advertising but withholding their VIPs when the previous VRRP worker died.
    fn were_all_withheld(
        &self,
        now: Instant,
        model: &Model,
        previous: &[Option<&ResumeState>],
        saved: &SavedTakeover,
    ) -> bool {
        self.members.iter().all(|slot| {
            previous[*slot].is_some_and(|state| saved.was_withheld(now, &model.instances[*slot], state))
        })
    }

    /// Passes the state of the etcd lease to the instances during a reload, before any of them acts on the
    /// new configuration.
    ///
    /// A MASTER without a valid lease continues until the reload has finished.
    pub(super) fn reapply_lease(&self, cx: &mut Context<'_>) {
        if self.session.is_none() {
            return;
        }
        for slot in &self.members {
            if self.applied.valid_until.is_some() || cx.view.instance(*slot).state() != State::Master {
                self.apply_lease(*slot, cx);
                cx.effects.push(TakeoverEffect::Member(*slot, MemberCommand::ReapplyVips));
            }
        }
    }

    /// Fences peers as needed. Returns whether that has changed whether this node may start services or
    /// acquire the etcd lease.
    pub(super) fn advance_fencing(
        &mut self,
        ids: [&mut u32; 2],
        calls: &mut SharedCalls,
        cx: &mut Context<'_>,
    ) -> bool {
        let now = cx.now;
        let node = self.node_name(cx.view);
        let Some(fencing) = &mut self.fencing else { return false };
        let Some(session) = &self.session else { return false };
        let was_clear = fencing.is_clear();
        let was_backing_off = fencing.is_backing_off();

        let node_state = node_state(session.lease(), &self.services, &node, cx.view);
        let mut commands = Vec::new();
        fencing.set_switching_power(calls.is_switching_power());
        let request = fencing.poll(now, node_state, ids, &mut commands);
        cx.effects.extend(calls.merge(commands).map(TakeoverEffect::Fence));
        if let Some(request) = request {
            cx.effects.push(session.query(request, &node, true));
        }

        self.fence_penalty_until.take_if(|until| *until <= now || fencing.is_clear());
        let must_resign = fencing.take_resignation();
        let has_changed = fencing.is_clear() != was_clear || fencing.is_backing_off() != was_backing_off;
        if must_resign {
            // Without the penalty this node would preempt the next master, and fail to fence again.
            self.fence_penalty_until = Some(now + self.services.settings().fail_time);
            self.command_members(MemberCommand::Resign, cx);
            self.notify_group(cx);
        }
        has_changed
    }

    /// Passes a change of the etcd lease to the instances. Returns whether they gained or lost the right to
    /// be MASTER.
    pub(super) fn sync_lease(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(lease) = self.session().map(EtcdSession::lease) else { return false };
        let current =
            AppliedLease { valid_until: lease.valid_until(), is_without_etcd: lease.is_held_without_etcd() };
        let is_valid = current.valid_until.is_some();
        let before = std::mem::replace(&mut self.applied, current);
        if before == current && self.elections(cx.view).all(|member| member.lease().is_lacking() != is_valid)
        {
            return false;
        }

        for slot in &self.members {
            self.apply_lease(*slot, cx);
        }
        if is_valid && before.valid_until.is_some() {
            return false;
        }

        let command = if !is_valid {
            MemberCommand::LoseLease
        } else if self.lease_intent(cx.view).is_acquiring() {
            MemberCommand::Claim
        } else {
            MemberCommand::Refresh
        };
        self.command_members(command, cx);
        self.notify_group(cx);
        true
    }

    fn apply_lease(&self, slot: Slot, cx: &mut Context<'_>) {
        let Some(session) = &self.session else { return };
        let is_valid = self.applied.valid_until.is_some();
        let is_without_etcd = self.applied.is_without_etcd;

        cx.effects.push(TakeoverEffect::SetLease { slot, is_valid, is_without_etcd });
        if is_valid {
            cx.effects.push(TakeoverEffect::Expire(cx.view.id(slot), session.lease().expires()));
        }
    }

    /// Sends the lease queries and health probes that are due to etcd.
    pub(super) fn query_etcd(&mut self, next_id: &mut u32, cx: &mut Context<'_>) {
        let Context { now, view, .. } = *cx;
        let can_be_fenced = self.can_be_fenced();
        let is_fencing = self.is_fencing() || self.is_fence_agent_running();
        let Some(lease) = self.session.as_mut().map(EtcdSession::lease_mut) else { return };

        for slot in &self.members {
            if view.instance(*slot).election().lease().is_doubted() {
                lease.record_rival();
                cx.effects.push(TakeoverEffect::ClearDoubt(*slot));
            }
        }

        let members = self.members.iter().map(|slot| view.instance(*slot));
        self.lease_preemption.update(
            now,
            lease.challenger(),
            members,
            &self.services,
            can_be_fenced,
            is_fencing,
        );

        self.advance_lease(self.lease_intent(view), next_id, cx);
        self.advance_probe(next_id, cx);
    }

    fn advance_lease(&mut self, intent: Intent, next_id: &mut u32, cx: &mut Context<'_>) {
        let node = self.node_name(cx.view);
        let Some(session) = &mut self.session else { return };
        session.advance_lease(intent, &node, self.services.is_clean(), next_id, cx);
    }

    /// Sends the etcd probe if it is due.
    pub(super) fn advance_probe(&mut self, next_id: &mut u32, cx: &mut Context<'_>) {
        let node = self.node_name(cx.view);
        let followers = self.elections(cx.view).filter(|member| member.backup().follows_a_master());
        let master_down = followers.map(master_down_interval).max();

        let Some(session) = &mut self.session else { return };
        session.probe_mut().set_master(master_down);
        session.advance_probe(&node, next_id, cx);
    }

    /// Releases the etcd lease at shutdown. If no lease is left and no service may run here, deletes the etcd
    /// record that marks this node for fencing.
    pub(super) fn release_lease(&mut self, next_id: &mut u32, cx: &mut Context<'_>) {
        let Some(session) = &mut self.session else { return };
        session.lease_mut().abandon_query(cx.now);
        self.advance_lease(Intent::Release, next_id, cx);

        if let Some(session) = &self.session
            && let Some(fencing) = &self.fencing
            && session.lease().resume_state().is_none()
            && self.services.is_clean()
            && let Some(lease) = fencing.remaining_record()
        {
            let request = (QueryId::allocate(next_id), Query::Release(lease));
            cx.effects.push(session.query(request, &self.node_name(cx.view), true));
        }
    }

    /// Decides whether to acquire, keep or release the etcd lease.
    fn lease_intent(&self, view: &dyn InstanceView) -> Intent {
        let is_master = self.is_master(view);
        // After this node has failed to fence, other nodes get their turn.
        let is_backing_off = self.fencing().is_some_and(Fencing::is_backing_off);
        // A node that is still stopping its services must keep its old lease, which prevents peers from fencing it.
        let is_stopping = self.fencing.is_some() && !self.services.is_stopped();
        let may_compete = !is_backing_off && !is_stopping;
        let priority = self.elections(view).map(Election::priority).min().unwrap_or(Priority::DEFAULT);
        let is_elected =
            may_compete && self.elections(view).all(|member| member.backup().is_ready_to_claim());
        if !is_master && !is_elected {
            return if !self.services.is_stopped() {
                Intent::Keep
            } else if may_compete && self.elections(view).all(|member| member.backup().is_about_to_claim()) {
                Intent::Prepare(priority)
            } else {
                Intent::Release
            };
        }

        let skew = self.elections(view).map(skew_time).max().unwrap_or_default();
        if !is_master && let Some(claim) = self.preemption_claim(view) {
            Intent::Preempt(skew, claim)
        } else {
            Intent::Acquire(skew, priority)
        }
    }

    /// Returns the preemption request to write to etcd, if an instance receives adverts from a lower-priority
    /// master.
    fn preemption_claim(&self, view: &dyn InstanceView) -> Option<Challenge> {
        // Each of these instances outranks its peer, so their minimum outranks the minimum of the peers.
        // Instances that receive no adverts have no peer to compare with.
        let preempting = self.elections(view).filter(|member| member.backup().preempted_master().is_some());
        let priority = preempting.map(Election::priority).min()?;
        Some(Challenge { priority, is_manual: self.members.iter().any(|slot| view.is_moving_back(*slot)) })
    }

    /// Starts or stops services to reach their target state, and sets `is_dirty` if their saved state is now
    /// out of date.
    ///
    /// Returns whether the VIPs must be added or removed as a result.
    pub(super) fn advance_services(
        &mut self,
        is_shutting_down: bool,
        next_call: &mut u32,
        is_dirty: &mut bool,
        cx: &mut Context<'_>,
    ) -> bool {
        let Context { now, view, .. } = *cx;
        self.follow_other_masters(is_shutting_down, cx);
        self.target = self.choose_target(is_shutting_down, view);

        let is_in_maintenance = self.members.iter().any(|slot| view.is_in_maintenance(*slot));
        if self.was_in_maintenance && !is_in_maintenance {
            // The work may have started a service, as package upgrades do.
            self.services.verify(now);
        }
        self.was_in_maintenance = is_in_maintenance;

        let mut commands = Vec::new();
        let left_running = self.services.left_running().count();
        let is_due = self.services.deadline().is_some_and(|at| at <= now);
        self.services.poll(now, self.target, next_call, &mut commands);
        *is_dirty |= is_due || !commands.is_empty() || self.services.left_running().count() != left_running;

        // In maintenance, the operator may run a service by hand.
        let is_standby = self.target == Goal::Stop && !is_in_maintenance && !is_shutting_down;
        let stopped = if is_standby && self.services.is_idle() {
            self.services.stopped_with_monitor()
        } else {
            Vec::new()
        };
        let mut probes = Vec::new();
        self.standby_probes.poll(now, &stopped, next_call, &mut probes);

        // A probe is killed before the next action on its service begins.
        probes.append(&mut commands);
        self.forward_service_commands(probes, cx)
    }

    /// Whether `id` identifies a call of one of the block's resource agents.
    pub(super) fn has_call(&self, id: CallId) -> bool {
        self.services.has_call(id) || self.standby_probes.has_call(id)
    }

    /// Processes the result of a resource agent. A service that is found running on a backup is probed again, as at
    /// startup, and then stopped.
    pub(super) fn handle_exit(&mut self, now: Instant, id: CallId, result: CallResult) {
        if self.services.has_call(id) {
            self.services.handle_exit(now, id, result);
        } else if let Some(service) = self.standby_probes.handle_exit(now, id, result) {
            let takeover = &self.services.settings().name;
            warn!(
                "({takeover}) service {} is running although this node is not MASTER; stopping it",
                service.name
            );
            self.services.verify(now);
        }
    }

    /// Turns the commands of the services into effects. Returns whether the VIPs must be added or removed.
    fn forward_service_commands(&self, commands: Vec<ServiceCommand>, cx: &mut Context<'_>) -> bool {
        let mut have_vips_changed = false;
        for command in commands {
            let member_command = match command {
                ServiceCommand::AssignVips => MemberCommand::AllowVips,
                ServiceCommand::WithholdVips => {
                    MemberCommand::WithholdVips(self.advert_preemption.challenger())
                }
                command => {
                    cx.effects.push(TakeoverEffect::Service(command));
                    continue;
                }
            };
            self.command_members(member_command, cx);
            have_vips_changed = true;
        }

        if have_vips_changed {
            self.notify_group(cx);
        }
        have_vips_changed
    }

    /// Whether the instances must leave MASTER even if a service fails to stop.
    fn must_leave(&self, is_shutting_down: bool, view: &dyn InstanceView) -> bool {
        let is_forced = |slot: &Slot| view.is_in_maintenance(*slot) || view.is_forced_away(*slot);
        (is_shutting_down && !self.is_rebooting_peer()) || self.members.iter().any(is_forced)
    }

    /// Follows the other masters, which decide whether the services may start here, and whether they must stop.
    fn follow_other_masters(&mut self, is_shutting_down: bool, cx: &mut Context<'_>) {
        let Context { now, view, .. } = *cx;
        let members: Vec<&Election> =
            self.members.iter().map(|slot| view.instance(*slot).election()).collect();
        let has_lease = self.session().is_some_and(|session| !session.lease().is_held_without_etcd());
        self.start_gate.update(now, &members, has_lease, self.services.settings());

        if !self.is_master(view) {
            self.advert_preemption = AdvertPreemption::Idle;
            return;
        }
        let contest = Contest {
            challenger: members.iter().find_map(|member| member.challenger(now)),
            services: &self.services,
            ignores_failed_stops: self.can_be_fenced() || self.must_leave(is_shutting_down, view),
            master_down: self.longest_master_down(view),
        };
        let was_challenged = self.advert_preemption.is_challenged();
        self.advert_preemption.update(now, &contest);

        if self.advert_preemption.is_challenged() && !was_challenged && !self.services.is_stopped() {
            self.command_members(MemberCommand::AnswerChallenger, cx);
        }
    }

    fn choose_target(&self, is_shutting_down: bool, view: &dyn InstanceView) -> Goal {
        if !self.is_master(view) {
            return Goal::Stop;
        }

        let is_preempted =
            self.lease_preemption.is_in_progress() || self.advert_preemption.challenger().is_some();
        let has_fault = self.elections(view).any(|member| member.conditions().defers_fault);
        let is_moving =
            is_preempted || has_fault || self.members.iter().any(|slot| view.is_moving_away(*slot));

        if self.must_leave(is_shutting_down, view) || (is_moving && self.can_be_fenced()) {
            Goal::Leave
        } else if is_moving {
            Goal::Move
        } else if self.is_fencing() || is_shutting_down || !self.start_gate.is_open() {
            Goal::Hold
        } else {
            Goal::Run
        }
    }

    /// Updates the priority and eligibility of the instances from the state of their services. Returns
    /// whether anything changed.
    pub(super) fn update_election(&mut self, cx: &mut Context<'_>) -> bool {
        let is_stopped = self.services.is_stopped();
        let has_given_up = is_stopped && self.services.is_giving_up();
        if has_given_up {
            self.services.finish_giving_up(cx.now);
        }

        let restrictions = Restrictions {
            awaits_cleanup: self.restrictions.awaits_cleanup && !is_stopped,
            is_penalized: self.services.penalty_until().is_some() || self.fence_penalty_until.is_some(),
            abstains: self.target == Goal::Stop && self.services.abstains(),
            refuses_preemption: self.advert_preemption.is_refusing(),
            awaited_master: self.start_gate.awaited_master(),
        };
        let has_changed = self.restrictions != restrictions;
        let begins_to_refuse = restrictions.refuses_preemption && !self.restrictions.refuses_preemption;
        self.restrictions = restrictions;

        // Instances in maintenance or with a deferred fault leave MASTER once the services have stopped.
        let may_leave = is_stopped && matches!(self.target, Goal::Leave | Goal::Move);
        let must_reassess = has_changed || may_leave || self.has_left_early(cx.view);
        if must_reassess {
            cx.effects.extend(self.members.iter().copied().map(TakeoverEffect::Reassess));
        }
        if begins_to_refuse {
            self.command_members(MemberCommand::AnswerChallenger, cx);
        }
        if has_given_up {
            self.command_members(MemberCommand::Resign, cx);
        }
        let has_yielded = self.yield_to_challenger(may_leave, cx);
        if must_reassess || has_given_up || has_yielded {
            self.notify_group(cx);
        }

        has_changed || has_given_up || has_yielded
    }

    /// Whether the instances have left MASTER while [`Self::restrict`] was still deferring a fault or maintenance.
    fn has_left_early(&self, view: &dyn InstanceView) -> bool {
        self.target == Goal::Stop && self.members.iter().any(|slot| is_deferring(*slot, view))
    }

    /// Steps down for a preempting node, if the services allow that. Returns whether the instances leave MASTER.
    fn yield_to_challenger(&mut self, may_leave: bool, cx: &mut Context<'_>) -> bool {
        let has_stopped = may_leave && (self.target == Goal::Leave || self.services.is_clean());
        let successor = match self.advert_preemption.successor(has_stopped) {
            None if may_leave => self.take_lease_challenger(cx.now),
            successor => successor,
        };
        let Some(successor) = successor else { return false };

        self.advert_preemption = AdvertPreemption::Idle;
        self.command_members(MemberCommand::YieldTo(successor), cx);
        true
    }

    /// Ends the preemption through etcd, and returns the higher-priority node if it still requests the lease.
    fn take_lease_challenger(&mut self, now: Instant) -> Option<Peer> {
        self.session()?.lease().challenger()?;
        let challenger = self.lease_preemption.finish(now)?;
        Some(Peer { address: challenger.address, priority: challenger.challenge.priority })
    }

    fn command_members(&self, command: MemberCommand, cx: &mut Context<'_>) {
        cx.effects.extend(self.members.iter().map(|slot| TakeoverEffect::Member(*slot, command)));
    }

    fn notify_group(&self, cx: &mut Context<'_>) {
        if let Some(&slot) = self.members.first() {
            cx.effects.push(TakeoverEffect::NotifyGroup(slot));
        }
    }

    fn elections<'a>(&'a self, view: &'a dyn InstanceView) -> impl Iterator<Item = &'a Election> {
        self.members.iter().map(|slot| view.instance(*slot).election())
    }

    fn is_master(&self, view: &dyn InstanceView) -> bool {
        self.elections(view).any(Election::is_master)
    }

    fn longest_master_down(&self, view: &dyn InstanceView) -> Duration {
        self.elections(view).map(master_down_interval).max().unwrap_or_default()
    }

    /// Whether the services must wait, because another node may still run them.
    fn is_fencing(&self) -> bool {
        self.fencing().is_some_and(|fencing| !fencing.is_clear())
    }

    /// Whether a handover must wait, because the next master may be about to lose power.
    pub(super) fn is_fence_agent_running(&self) -> bool {
        self.fencing().is_some_and(Fencing::is_agent_running)
    }

    /// Whether a shutdown must wait, because it could leave a peer powered off.
    pub(super) fn is_rebooting_peer(&self) -> bool {
        self.fencing().is_some_and(Fencing::is_rebooting_peer)
    }

    /// Returns this node's name in etcd: the source address of the first instance's adverts.
    fn node_name(&self, view: &dyn InstanceView) -> String {
        match self.elections(view).next().and_then(Election::source) {
            Some(source) => source.to_string(),
            None => "a node without an address".to_owned(),
        }
    }
}

/// Returns the state of this node's lease and services, on which fencing depends.
fn node_state(lease: &Lease, services: &Takeover, node: &str, view: &dyn InstanceView) -> NodeState {
    let (confirmed_lease, has_unconfirmed_lease) = match lease.resume_state() {
        Some((id, Some(_valid_until))) => (Some(id), false),
        Some((_, None)) => (None, true),
        None => (None, false),
    };
    let failed_stop = if services.has_failed_stop() {
        Some(unique_lease_id("stop", &services.settings().name, node, view.unix_time()))
    } else {
        None
    };

    NodeState { lease: confirmed_lease, has_unconfirmed_lease, is_clean: services.is_clean(), failed_stop }
}

/// Keeps `member` MASTER despite a fault or maintenance, because its services must stop first. Any other advert, or
/// silence, would let a peer start them meanwhile.
fn defer_leaving(member: &Election, is_resuming: bool, conditions: &mut InstanceConditions) {
    if conditions.admin_state == AdminState::Maintenance {
        conditions.admin_state = AdminState::Ordinary;
    }
    if !conditions.faults.is_empty() && conditions.can_advertise() {
        conditions.faults.clear();
        conditions.defers_fault = true;
        if !is_resuming {
            conditions.priority = member.priority();
        }
    }
}

/// Whether [`TakeoverEntry::restrict`] is deferring a fault or the maintenance mode of the instance.
fn is_deferring(slot: Slot, view: &dyn InstanceView) -> bool {
    let conditions = view.instance(slot).election().conditions();
    conditions.defers_fault
        || (view.is_in_maintenance(slot) && conditions.admin_state != AdminState::Maintenance)
}

fn master_down_interval(member: &Election) -> Duration {
    master_down(member.priority(), member.known_master().interval(), member.settings().down_timer_adverts)
}

fn skew_time(member: &Election) -> Duration {
    skew(member.priority(), member.settings().advert_interval)
}
