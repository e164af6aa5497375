//! Passes events to the instances, keeps their sync groups consistent, and forwards their actions.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::IpAddr;
use std::sync::Arc;

use tracing::info;
use vrrpd_model::config::{Model, VrrpInstance};
use vrrpd_model::units::{IfIndex, Instant};

use super::action::{Action, Listen};
use super::assess;
use super::assessor::Assessor;
use super::before::Before;
use super::causes::CauseMemory;
use super::claims;
use super::commands::{CommandEffect, HoldReview};
use super::drain_transitions::{self, FormerMaster, drain_settings};
use super::environment::Environment;
use super::foreign_routers::ForeignRouters;
use super::group::SyncGroups;
use super::group_health::GroupHealth;
use super::impairments::ImpairmentTable;
use super::index::Index;
use super::instances::{InstanceTable, Recipient, Removed};
use super::leftover_search::LeftoverSearch;
use super::outages::OutageWatch;
use super::own_interfaces::parent_announcement;
use super::pacing::Pacing;
use super::reload::ReloadStep;
use super::resume::Resume;
use super::vmac_wait::VmacWait;
use super::{shutdown, taps};
use crate::drain::{
    Departure, DrainCoordinator, DrainEffect, DrainEvent, InstanceEffect, may_follow_failure,
};
use crate::packet::neighbour::ProbeMark;
use crate::packet::vrrp::{stated_interval, vrid};
use crate::packet::{Datagram, NeighborMessage};
use crate::takeover::coordinator::{Coordinator, MemberCommand, TakeoverEntry};
use crate::track::Interfaces;
use crate::vrrp::{
    self, CallSpacing, Conflict, EffectSink, Election, ElectionCalls, Handover, Instance, InstanceConditions,
    InstanceId, InterfaceAddress, LeaveCause, Left, NoticeKind, Pause, Peer, ResumeState, Slot, State,
    StepDown, fast_handover,
};

/// A step that may change the state of an [`Election`].
type ElectionStep = fn(&mut Election, Instant, &mut dyn EffectSink);

/// All instances and sync groups of a node.
#[derive(Debug, Default)]
pub(super) struct ElectionCoordinator {
    instances: InstanceTable,
    groups: SyncGroups,
    pacing: Pacing,
    leftover_search: LeftoverSearch,
    call_spacing: CallSpacing,
    foreign_routers: ForeignRouters,
    impairments: ImpairmentTable,
    causes: CauseMemory,
    vmac_wait: VmacWait,
    drains: DrainCoordinator,
    outages: OutageWatch,
    /// Whether the packet being handled has had no other effect so far than to restart an instance's timer.
    is_timer_only: bool,
    /// Reused buffer for the actions of an instance.
    instance_actions: Vec<vrrp::Action>,
}

/// Running an instance.
impl ElectionCoordinator {
    pub(super) fn instances(&self) -> &InstanceTable {
        &self.instances
    }

    pub(super) fn instances_mut(&mut self) -> &mut InstanceTable {
        &mut self.instances
    }

    pub(super) fn groups(&self) -> &SyncGroups {
        &self.groups
    }

    pub(super) fn groups_mut(&mut self) -> &mut SyncGroups {
        &mut self.groups
    }

    pub(super) fn pacing_mut(&mut self) -> &mut Pacing {
        &mut self.pacing
    }

    pub(super) fn leftover_search(&self) -> &LeftoverSearch {
        &self.leftover_search
    }

    pub(super) fn impairments(&self) -> &ImpairmentTable {
        &self.impairments
    }

    pub(super) fn drains(&self) -> &DrainCoordinator {
        &self.drains
    }

    pub(super) fn outages(&self) -> &OutageWatch {
        &self.outages
    }

    pub(super) fn outages_mut(&mut self) -> &mut OutageWatch {
        &mut self.outages
    }

    pub(super) fn masters(&self) -> Vec<Slot> {
        self.instances.slots().filter(|slot| self.instances[*slot].is_master()).collect()
    }

    /// Notifies the state of an instance's sync group, if that has changed.
    pub(super) fn notify_group(&mut self, slot: Slot, out: &mut Vec<Action>) {
        self.groups.notify(slot, &self.instances, out);
    }

    pub(super) fn notify_all_groups(&mut self, out: &mut Vec<Action>) {
        self.groups.notify_all(&self.instances, out);
    }

    /// Calls `act` on the instance in `slot`, and forwards the instance's actions. The caller
    /// must update the instance's sync group.
    pub(super) fn run_instance(
        &mut self,
        slot: Slot,
        cx: &mut Environment<'_>,
        act: impl FnOnce(&mut Instance, &mut Vec<vrrp::Action>),
    ) {
        let id = self.instances.id(slot);
        let before = Before::of(self.instances[slot].election(), cx.now);
        act(&mut self.instances[slot], &mut self.instance_actions);

        let election = self.instances[slot].election();
        let has_changed =
            (election.state(), election.reported_state()) != (before.state, before.reported_state);
        let left = if before.state == State::Master { election.left() } else { None };
        self.is_timer_only &= self.instance_actions.is_empty() && !has_changed;
        if has_changed {
            self.record_transition(slot, before, left, cx);
        }
        if self.instances[slot].state() == State::Fault {
            self.causes.record_faults(id, &self.instances[slot].election().conditions().faults);
        }
        cx.operator.commands_mut().touch(id);

        if let Some(pause) = self.instances[slot].election().last_pause()
            && before.last_pause != Some(pause)
        {
            self.handle_pause(slot, pause, before, cx);
        }

        // A drain's rules and routes must be in place before the VIPs move, and stay until they have.
        let after_vips = self.update_drain(slot, before, left, cx);
        self.forward_actions(id, cx);
        self.apply_drain_effects(after_vips, cx);
        self.limit_drain_if_commanded(slot, cx);
        self.instances.reschedule(slot);
    }

    /// Records a change of an instance's state, and adds the probes that follow it to the buffered actions.
    fn record_transition(
        &mut self,
        slot: Slot,
        before: Before,
        left: Option<Left>,
        cx: &mut Environment<'_>,
    ) {
        let (id, state) = (self.instances.id(slot), self.instances[slot].state());
        self.explain_transition(slot, before, cx);
        self.instances.record_transition(slot, cx.now);

        if state == State::Master {
            let name = &self.instances[slot].settings().name;
            cx.operator.admin_mut().record_takeover(cx.now, id, name, before.state);
            if before.state != State::Master {
                self.search_if_master_fell_silent(slot, cx.now);
            }
        } else {
            self.leftover_search.end(id);
        }

        // After a priority 0 advert, there is no other master yet.
        let has_yielded = (before.reported_state, state) == (State::Master, State::Backup)
            && left.is_some_and(|left| !left.has_resigned);
        if has_yielded || before.was_handing_over {
            let mark = if before.was_handing_over { ProbeMark::HandedOver } else { ProbeMark::Released };
            let probes =
                claims::probes_after_yielding(&self.instances[slot], mark, cx.host.interfaces(), cx.index);
            self.instance_actions.extend(probes.map(vrrp::Action::Probe));
        }
        self.instances[slot]
            .probe_former_master(cx.now, |vip| claims::probe(vip, cx.host.interfaces(), cx.index));
    }

    /// Passes the result of an event to `drain_connections`. Returns the effects that must follow the instance's actions.
    fn update_drain(
        &mut self,
        slot: Slot,
        before: Before,
        left: Option<Left>,
        cx: &mut Environment<'_>,
    ) -> Vec<DrainEffect> {
        let id = self.instances.id(slot);
        if drain_transitions::must_not_probe(id, &self.instances[slot], &self.drains) {
            self.instance_actions.retain(|action| !matches!(action, vrrp::Action::Probe(_)));
        }
        if self.instances[slot].settings().drain_connections.is_none() {
            return Vec::new();
        }

        if let Some(preparation) =
            drain_transitions::prepare_takeover(id, &self.instances[slot], &self.drains, cx)
        {
            self.apply_drain_effects(vec![preparation], cx);
            self.is_timer_only = false;
        }

        let mut effects = Vec::new();
        let after_vips = if let Some(left) = left {
            self.watch_failure(slot, left, cx.now);
            let group = self.group_health(slot).condition(&self.assessor(cx), cx);
            let probed = drain_transitions::probed_instances(slot, &self.instances, &self.groups, cx);
            let former = FormerMaster { id, instance: &self.instances[slot], left, group, probed };
            drain_transitions::leave(former, &mut self.drains, cx, &mut effects)
        } else if before.state != State::Master && self.instances[slot].is_master() {
            let instance = &self.instances[slot];
            drain_transitions::take_over(id, instance, before.predecessor, &mut self.drains, cx, &mut effects)
        } else {
            return Vec::new();
        };
        self.apply_drain_effects(effects, cx);
        after_vips
    }

    #[inline]
    fn limit_drain_if_commanded(&mut self, slot: Slot, cx: &mut Environment<'_>) {
        let id = self.instances.id(slot);
        if let Some(time) = self.instances[slot].settings().drain_connections
            && cx.operator.admin().is_out_of_service(id)
        {
            let mut effects = Vec::new();
            self.drains.start_limit(cx.now, id, time, &mut effects);
            self.apply_drain_effects(effects, cx);
        }
    }

    fn group_health(&self, slot: Slot) -> GroupHealth<'_> {
        GroupHealth::of(slot, &self.instances, &self.groups, &self.impairments)
    }

    /// Like [`Self::run_instance`], for the instance's election.
    fn run_election(
        &mut self,
        slot: Slot,
        cx: &mut Environment<'_>,
        act: impl FnOnce(&mut Election, Instant, &mut dyn EffectSink),
    ) {
        let now = cx.now;
        self.run_instance(slot, cx, |instance, out| {
            instance.run_election(now, out, |election, out| act(election, now, out))
        });
    }

    /// Makes one instance leave MASTER, without its sync group.
    fn leave(&mut self, slot: Slot, cause: LeaveCause, cx: &mut Environment<'_>) {
        self.run_election(slot, cx, |election, now, out| election.leave(now, cause, out));
    }

    /// Makes the members of one sync group, or a single instance, perform `step`, and then notifies the group.
    fn run_together(&mut self, slots: &[Slot], cx: &mut Environment<'_>, step: ElectionStep) {
        for slot in slots {
            self.run_election(*slot, cx, step);
        }
        if let Some(slot) = slots.first() {
            self.notify_group(*slot, cx.out);
        }
    }

    /// Adds the root cause to the buffered notification of an instance's state change, and updates its outage.
    fn explain_transition(&mut self, slot: Slot, before: Before, cx: &Environment<'_>) {
        let index = self.instance_actions.iter().rposition(|action| action.transition().is_some());
        let (mut causes, mut outages) = (std::mem::take(&mut self.causes), std::mem::take(&mut self.outages));
        let circumstances = self.assessor(cx).circumstances(slot);
        let cause = index.and_then(|_| causes.describe(cx.now, &circumstances));
        outages.record_transition(cx.now, &circumstances, &self.impairments, before, cause.as_ref());
        self.causes = causes;
        self.outages = outages;

        if let Some(vrrp::Action::Notify(notice) | vrrp::Action::RecordTransition(notice)) =
            index.map(|index| &mut self.instance_actions[index])
        {
            notice.cause = cause;
        }
    }

    /// Moves the buffered actions of the instance `id` to `cx.out`. Announcements go through the rate limiter.
    fn forward_actions(&mut self, id: InstanceId, cx: &mut Environment<'_>) {
        for action in self.instance_actions.drain(..) {
            match action {
                vrrp::Action::RemoveAddresses(removed) => {
                    // The kernel's notifications of our own removals are not passed to the engine.
                    cx.host.interfaces_mut().forget(removed.iter().map(InterfaceAddress::key));
                    self.pacing.forget(id, &removed);
                    let link_local = parent_announcement(&removed, cx.host.interfaces());
                    cx.out.push(Action::Vrrp(id, vrrp::Action::RemoveAddresses(removed)));
                    if let Some(address) = link_local {
                        let addresses = Arc::new([address]);
                        cx.out.push(Action::Vrrp(id, vrrp::Action::Announce { addresses, repeat: 1 }));
                    }
                }
                vrrp::Action::Announce { addresses, repeat } => {
                    self.pacing.announce(cx.now, id, addresses, repeat, cx.host.interfaces(), cx.out);
                }
                action => cx.out.push(Action::Vrrp(id, action)),
            }
        }
    }

    /// Calls `act` on an instance and keeps its sync group consistent: if the instance leaves MASTER, the
    /// other members step down as `how` specifies.
    pub(super) fn run_member(
        &mut self,
        slot: Slot,
        how: StepDown,
        cx: &mut Environment<'_>,
        act: impl FnOnce(&mut Instance, &mut Vec<vrrp::Action>),
    ) {
        let now = cx.now;
        let was_master = self.instances[slot].is_master();
        let was_handing_over = self.instances[slot].election().is_handing_over();
        let was_overlapping = self.is_overlapping(slot);
        let first = cx.out.len();
        self.run_instance(slot, cx, act);
        if !self.groups.is_member(slot) {
            return;
        }
        let election = self.instances[slot].election();
        let has_left = was_master && election.state() == State::Backup;
        let has_lost_election = has_left && election.backup().follows_a_master();
        // A member that a reload added runs its own election, and may find a master while its group is MASTER.
        if has_left || (election.backup().follows_a_master() && self.groups.has_master(slot, &self.instances))
        {
            for sibling in self.groups.siblings(slot) {
                if self.instances[sibling].is_master() {
                    self.run_election(sibling, cx, |election, now, out| {
                        if has_lost_election {
                            election.send_parting_advert(now, None, out);
                        }
                        election.step_down(now, how, out);
                    });
                }
            }
            self.notify_group(slot, cx.out);
        } else if !was_overlapping && self.is_overlapping(slot) {
            for sibling in self.groups.siblings(slot) {
                self.run_election(sibling, cx, fast_handover::join_overlap);
            }
            self.notify_group(slot, cx.out);
        } else if was_handing_over && election.script_state() == State::Master {
            self.notify_group(slot, cx.out);
        } else if cx.out[first..].iter().any(is_lower_priority_notice) {
            for sibling in self.groups.siblings(slot) {
                self.run_instance(sibling, cx, |instance, out| {
                    instance.announce_after_lower_priority(now, out)
                });
            }
        }
    }
}

/// Timers and packets.
impl ElectionCoordinator {
    /// Runs the expired timers of the instances.
    pub(super) fn run_timers(&mut self, cx: &mut Environment<'_>) {
        let now = cx.now;
        while let Some(slot) = self.instances.due(now) {
            if self.instances.socket_retry_at(slot).is_some_and(|at| at <= now) {
                // The instance stays in FAULT until `Event::Listening` confirms the new attempt.
                self.instances.schedule_socket_retry(slot, now);
                let wanted = self.assessor(cx).wanted_socket(slot);
                cx.out.extend(wanted.map(Action::Listen));
            }

            let earlier_pause = self.instances[slot].election().last_pause();
            self.run_instance_timer(slot, cx);
            // The advert after a new pause is due at once if the rules for which it waits exist already.
            debug_assert!(
                self.instances.due(now) != Some(slot)
                    || self.instances[slot].election().last_pause() != earlier_pause,
                "slot {slot} makes no progress"
            );
        }
    }

    /// Handles all expired timers of an instance.
    fn run_instance_timer(&mut self, slot: Slot, cx: &mut Environment<'_>) {
        let now = cx.now;
        self.inquire_if_due(slot, cx);
        let election = self.instances[slot].election();
        if election.backup().is_due_to_claim(now) && !election.backup().waits_for_lease() {
            self.handle_master_down(slot, cx);
        }
        if self.instances[slot].take_due_call(now, &mut self.call_spacing) {
            self.call_election(slot, cx);
        }
        // A master that finds that it was stalled may step down, and its group with it.
        self.run_member(slot, StepDown::Silent, cx, |instance, out| instance.due(now, out));
    }

    /// Handles the expired master-down timer of a backup. It becomes MASTER only when its whole sync group is ready and
    /// it has its etcd lease.
    fn handle_master_down(&mut self, slot: Slot, cx: &mut Environment<'_>) {
        let election = self.instances[slot].election();
        let siblings = self.groups.siblings(slot);
        let is_ready =
            |sibling: &Instance| sibling.is_master() || sibling.election().backup().is_ready_to_claim();
        if !siblings.iter().all(|sibling| is_ready(&self.instances[*sibling])) {
            return self.run_election(slot, cx, |election, now, _| election.wait_for_group(now));
        }
        if election.lease().is_lacking() {
            return self.run_election(slot, cx, |election, now, _| election.wait_for_lease(now));
        }
        for member in self.groups.election_group(slot) {
            self.run_election(member, cx, Election::claim);
        }
        self.notify_group(slot, cx.out);
    }

    /// Starts the search for leftover VIPs if the instance, which has just become MASTER, replaces a silent master. The
    /// other members of its sync group follow it, and their transition does not show the silence.
    fn search_if_master_fell_silent(&mut self, slot: Slot, now: Instant) {
        let instance = &self.instances[slot];
        let is_searching = instance.leftover_probes_sent().is_some();
        if instance.election().last_transition().follows_silence() && !is_searching {
            self.leftover_search.begin(now, &self.groups.election_group(slot), &mut self.instances);
        }
    }

    /// Sends the next probe for a VIP that a silent master may have left behind, if one is due.
    pub(super) fn probe_for_leftover(&mut self, cx: &mut Environment<'_>) {
        let now = cx.now;
        let Some(slot) = self.leftover_search.take_turn(now, &self.instances) else { return };
        if drain_transitions::must_not_probe(self.instances.id(slot), &self.instances[slot], &self.drains) {
            return;
        }
        let candidate = self.instances[slot].take_leftover_candidate();
        if self.instances[slot].leftover_probes_sent().is_none() {
            self.leftover_search.end(self.instances.id(slot));
        }

        let Some(vip) = candidate else { return };
        let Some(probe) = claims::probe(&vip, cx.host.interfaces(), cx.index) else { return };
        self.run_instance(slot, cx, |instance, out| instance.probe_for_leftover(now, &vip, probe, out));
    }

    /// Sends the announcements that the rate limit has postponed until now.
    pub(super) fn send_paced_announcements(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.pacing.deadline().is_some_and(|at| at <= now) {
            let instance = |id| self.instances.ids().zip(self.instances.iter()).find(|(own, _)| *own == id);
            let may_announce =
                |id| instance(id).is_some_and(|(_, instance)| !instance.election().is_silent(now));
            self.pacing.due(now, may_announce, out);
        }
    }

    /// The fast path of a backup: accepts an advert that repeats the previous one. Returns `false` for any other packet.
    pub(super) fn receive_fast(
        &mut self,
        now: Instant,
        listen: Listen,
        datagram: &Datagram<'_>,
        index: &Index,
        interfaces: &Interfaces,
    ) -> bool {
        let Ok(vrid) = vrid(datagram.payload) else { return false };
        let recipient = self.instances.recipient(listen, vrid, datagram, index, interfaces);
        let Recipient::Slot(slot) = recipient else { return false };
        let is_repeat = !self.groups.has_master(slot, &self.instances)
            && !drain_transitions::is_locating(
                &self.instances[slot],
                datagram.source,
                interfaces,
                &self.drains,
            )
            && self.instances[slot].receive_repeated(now, datagram);
        if is_repeat {
            self.instances.reschedule(slot);
        }
        is_repeat
    }

    /// Passes a packet to its instance. Returns whether it did nothing but restart a timer.
    pub(super) fn receive(
        &mut self,
        listen: Listen,
        datagram: &Datagram<'_>,
        cx: &mut Environment<'_>,
    ) -> bool {
        let now = cx.now;
        self.is_timer_only = true;
        let Ok(vrid) = vrid(datagram.payload) else { return true };
        let recipient = self.instances.recipient(listen, vrid, datagram, cx.index, cx.host.interfaces());
        match recipient {
            Recipient::Slot(slot) => {
                self.pass_advert_to_drains(slot, datagram, cx);
                if self.vmac_wait.includes(slot) && self.instances[slot].is_advert_of_master(now, datagram) {
                    self.vmac_wait.record_successor(slot);
                }
                let has_client_probes = !cx.model.client_probes.is_empty();
                let is_unheard = has_client_probes && !self.instances[slot].hears(now, datagram.source);
                let earlier_master = self.instances[slot].election().master();
                self.run_member(slot, StepDown::Silent, cx, |instance, out| {
                    instance.receive(now, datagram, out)
                });
                if is_unheard && self.instances[slot].hears(now, datagram.source) {
                    cx.out.push(Action::MasterChanged(self.instances.id(slot)));
                }
                self.review_hold(slot, earlier_master, cx);
                if self.instances[slot].is_master() {
                    self.foreign_routers.record_delivery(now, slot, datagram.source);
                } else {
                    self.outages.record_non_master(now, self.instances.id(slot), &self.instances[slot]);
                }
            }
            Recipient::OtherSocket => {}
            Recipient::None => {
                if cx.model.global.log_unknown_vrids && cx.index.with_vrid(vrid).is_empty() {
                    self.foreign_routers.log_unknown_vrid(now, vrid, datagram.source);
                }
                let shared = self.foreign_routers.inspect(now, vrid, datagram, cx.index, &self.instances);
                let Some((slot, vip)) = shared else { return true };
                let conflict =
                    Conflict::ForeignRouter(datagram.source, vrid, vip, self.instances[slot].settings().vrid);
                self.run_instance(slot, cx, |instance, out| {
                    instance.record_router_conflict(now, conflict, stated_interval(datagram), out);
                });
            }
        }
        self.is_timer_only
    }

    fn pass_advert_to_drains(&mut self, slot: Slot, datagram: &Datagram<'_>, cx: &mut Environment<'_>) {
        let (id, instance, mut effects) = (self.instances.id(slot), &self.instances[slot], Vec::new());
        let advert = drain_transitions::LazyAdvert::new(datagram);
        if self.drains.needs_adverts(id) {
            drain_transitions::receive_advert(cx.now, id, instance, &advert, &mut self.drains, &mut effects);
            self.is_timer_only = false;
        }
        drain_transitions::locate_master(id, instance, &advert, &mut self.drains, cx, &mut effects);
        if drain_transitions::receive_rival_advert(id, instance, &advert, &mut self.drains, cx, &mut effects)
        {
            // The whole sync group announces its VIPs now, before the rival's other adverts have arrived.
            for sibling in self.groups.siblings(slot) {
                let (id, instance) = (self.instances.id(sibling), &self.instances[sibling]);
                drain_transitions::suspect_rival(id, instance, &mut self.drains, cx, &mut effects);
            }
        }
        self.is_timer_only &= effects.is_empty();
        self.apply_drain_effects(effects, cx);
    }

    pub(super) fn handle_drain_event(&mut self, event: DrainEvent, cx: &mut Environment<'_>) {
        let mut effects = Vec::new();
        let Self { instances, drains, .. } = self;
        match event {
            DrainEvent::Signal(interface, signal) => {
                drain_transitions::receive_signal(interface, signal, instances, drains, cx, &mut effects);
            }
            DrainEvent::AdvertsUnsent(ids) => {
                for slot in instances.slots_of(&ids) {
                    let (id, instance) = (instances.id(slot), &instances[slot]);
                    drain_transitions::record_lost_adverts(id, instance, cx.now, drains, cx, &mut effects);
                }
            }
            event => drains.handle(cx.now, event, &mut effects),
        }
        self.apply_drain_effects(effects, cx);
    }

    pub(super) fn run_drain_timers(&mut self, cx: &mut Environment<'_>) {
        let mut effects = Vec::new();
        self.drains.due(cx.now, &mut effects);
        self.apply_drain_effects(effects, cx);
    }

    /// A change of state has no [`InstanceEffect`], so the instance's own actions may still be buffered then.
    fn apply_drain_effects(&mut self, effects: Vec<DrainEffect>, cx: &mut Environment<'_>) {
        let mut by_instance: BTreeMap<InstanceId, Vec<InstanceEffect>> = BTreeMap::new();
        for effect in effects {
            match effect {
                DrainEffect::Perform(id, action) => cx.out.push(Action::Drain(id, action)),
                DrainEffect::Count(targets) => cx.out.push(Action::CountConnections(targets)),
                DrainEffect::Record(id, hiccup) => self.outages.record_hiccup(id, hiccup),
                DrainEffect::Save(id, progress) => cx.out.push(Action::SaveDrain(id, progress)),
                DrainEffect::Instance(id, effect) => by_instance.entry(id).or_default().push(effect),
            }
        }

        // Finding instances by ID visits all of them, so it is done once.
        let ids: Vec<InstanceId> = by_instance.keys().copied().collect();
        for slot in self.instances.slots_of(&ids) {
            for effect in by_instance.remove(&self.instances.id(slot)).unwrap_or_default() {
                self.apply_instance_effect(slot, effect, cx);
            }
        }
    }

    fn apply_instance_effect(&mut self, slot: Slot, effect: InstanceEffect, cx: &mut Environment<'_>) {
        let (now, instance, actions) = (cx.now, &mut self.instances[slot], &mut self.instance_actions);
        match effect {
            InstanceEffect::Announce => instance.announce_after_drain(now, actions),
            InstanceEffect::Notify => instance.notify_drain(actions),
            InstanceEffect::RearmGroupScript => self.groups.rearm_drain_script(slot),
            InstanceEffect::RepeatPartingAdvert => {
                instance.run_election(now, actions, |election, out| election.repeat_parting_advert(now, out));
            }
            InstanceEffect::RulesSettled => self.end_wait_for_rules(slot),
        }

        self.forward_actions(self.instances.id(slot), cx);
        if effect == InstanceEffect::Notify {
            self.groups.notify_drain(slot, cx.out);
        }
    }

    /// Passes an advert that was captured ahead of the firewall to its master.
    pub(super) fn count_tapped(
        &mut self,
        interface: IfIndex,
        datagram: &Datagram<'_>,
        cx: &mut Environment<'_>,
    ) {
        let now = cx.now;
        let slot = taps::recipient(interface, datagram, &self.instances, cx.index, cx.host.interfaces());
        let Some((slot, link)) = slot.zip(cx.host.interfaces().by_index(interface)) else { return };
        let name = link.name.clone();
        self.run_instance(slot, cx, |instance, out| instance.count_tapped(now, &name, datagram, out));
    }

    /// Passes an ARP or neighbor discovery message about a VIP to the master that holds the VIP.
    pub(super) fn handle_claim(
        &mut self,
        interface: IfIndex,
        message: &NeighborMessage,
        cx: &mut Environment<'_>,
    ) {
        let now = cx.now;
        let Some(link) = cx.host.interfaces().by_index(interface) else { return };
        let name = link.name.clone();
        // The index has only one instance for each VIP, but instances on different links may share one.
        let others = cx.index.on_interface(&name).iter().copied();
        let found =
            cx.index.with_vip(message.received.claim.address).into_iter().chain(others).find_map(|slot| {
                let instance = &self.instances[slot];
                Some((slot, claims::sighting(instance, interface, message, cx.host.interfaces(), cx.index)?))
            });
        if let Some((slot, seen)) = found {
            // That host would answer an ordinary gratuitous ARP request, and draw the virtual MAC address back.
            cx.out
                .extend(self.instances[slot].vip_drawn_to_leftover(now, &seen).map(Action::AnnounceByReply));
            self.run_member(slot, StepDown::Silent, cx, |instance, out| {
                instance.handle_claim(now, &name, &seen, out)
            });
            if self.is_overlapping(slot) {
                self.shorten_overlap_if_announced(slot, now);
                cx.out.push(Action::ReadClaims);
            }
        }
    }

    pub(super) fn on_socket_failed(&mut self, listen: Listen, cx: &mut Environment<'_>) {
        self.instances.record_failed_socket(listen);
        for slot in self.instances.slots() {
            if self.instances.socket(slot) == Some(listen) {
                self.instances.schedule_socket_retry(slot, cx.now);
                self.reassess(slot, cx);
            }
        }
    }

    pub(super) fn on_socket_opened(&mut self, listen: Listen, cx: &mut Environment<'_>) {
        self.instances.record_open_socket(listen);
        for slot in self.instances.slots() {
            if self.instances.socket_retry_at(slot).is_some()
                && self.assessor(cx).wanted_socket(slot) == Some(listen)
            {
                self.instances.cancel_socket_retry(slot);
                self.reassess(slot, cx);
            }
        }
        self.instances.close_if_unused(listen, cx.out);
    }

    /// Handles a VIP, route or rule of a master that another program has deleted. The instance leaves MASTER, unless that
    /// program is a network manager or services run here. `kind` and `lost` describe the resource for the log.
    pub(super) fn on_resource_deleted(
        &mut self,
        slot: Slot,
        kind: &str,
        lost: &dyn Display,
        by_manager: bool,
        cx: &mut Environment<'_>,
    ) {
        let now = cx.now;
        if by_manager && cx.host.reconfiguration_mut().schedule(now, self.instances.id(slot)) {
            return;
        }
        let keeps_advertising =
            cx.takeovers.of_member(slot).is_some_and(TakeoverEntry::must_keep_advertising);
        self.run_member(slot, StepDown::Resign, cx, |instance, out| {
            if keeps_advertising {
                let why = format!(
                    "{lost} was removed by another process; restoring it, because the services are running on this node"
                );
                instance.restore_resources(now, &why, out);
            } else {
                instance.run_election(now, out, |election, out| election.resign_for_removal(now, kind, out));
            }
        });
    }
}

/// Priorities, faults and administrative states.
impl ElectionCoordinator {
    fn assessor<'a>(&'a self, cx: &'a Environment<'_>) -> Assessor<'a> {
        let Environment { model, index, host, tracking, operator, takeovers, .. } = cx;
        let (instances, groups, admin) = (&self.instances, &self.groups, operator.admin());
        Assessor { model, index, host, tracking, instances, groups, admin, takeovers }
    }

    /// Recomputes the priority and faults of an instance, and those of its whole sync group if the group's
    /// health has changed.
    pub(super) fn reassess(&mut self, slot: Slot, cx: &mut Environment<'_>) {
        let own = self.assessor(cx).assess_own(slot);
        self.record_impairments(slot, &own, self.instances.pending(slot).is_some(), cx);
        let has_group_changed = self.groups.record_health(slot, &own);
        self.apply_conditions(slot, self.assessor(cx).restrict(slot, own), cx);
        let mut outages = std::mem::take(&mut self.outages);
        outages.review(cx.now, &self.assessor(cx).circumstances(slot), &self.impairments);
        self.outages = outages;
        if has_group_changed {
            for sibling in self.groups.siblings(slot) {
                self.apply_conditions(sibling, self.assessor(cx).assess(sibling), cx);
            }
            self.notify_group(slot, cx.out);
        }
    }

    /// Like [`Self::reassess`], after a tracked object may have changed. A reload calls no election, because it can
    /// withhold a weight until the first result of a new check.
    pub(super) fn reassess_tracked(&mut self, slot: Slot, cx: &mut Environment<'_>) {
        let before = self.instances[slot].election().priority();
        self.reassess(slot, cx);
        if self.instances[slot].election().priority() != before {
            self.run_calls(slot, cx, |calls, election, now, out| {
                calls.handle_priority_change(election, now, before, out)
            });
        }
    }

    fn apply_conditions(&mut self, slot: Slot, conditions: InstanceConditions, cx: &mut Environment<'_>) {
        let now = cx.now;
        if self.instances.pending(slot).is_some() {
            return;
        }
        self.instances.update_socket(slot, conditions.path.as_ref(), cx.out);
        if *self.instances[slot].election().conditions() == conditions {
            self.instances.reschedule(slot);
        } else {
            // A master that finds that it was stalled may step down, and its group with it.
            self.run_member(slot, StepDown::Silent, cx, |instance, out| {
                instance.update(now, conditions, out)
            });
        }
    }

    /// Recomputes the priority and faults of one instance without updating its sync group. The caller does this for
    /// every member of the group, so that each one sends its own priority 0 advert.
    pub(super) fn reassess_without_group(&mut self, slot: Slot, cx: &mut Environment<'_>) {
        let now = cx.now;
        let conditions = self.assessor(cx).assess(slot);
        self.run_instance(slot, cx, |instance, out| instance.update(now, conditions, out));
    }

    /// Records the health of all sync group members, before any of them acts on a new configuration.
    pub(super) fn assess_groups(&mut self, cx: &Environment<'_>) {
        for slot in self.instances.slots() {
            if self.groups.is_member(slot) {
                let own = self.assessor(cx).assess_own(slot);
                self.groups.record_health(slot, &own);
            }
        }
    }

    /// Like [`Assessor::assess`], for an instance that is being started or reconfigured.
    fn assess_new_settings(&mut self, slot: Slot, cx: &Environment<'_>) -> InstanceConditions {
        let own = self.assessor(cx).assess_own(slot);
        self.record_impairments(slot, &own, true, cx);
        self.assessor(cx).restrict(slot, own)
    }

    fn record_impairments(
        &mut self,
        slot: Slot,
        own: &InstanceConditions,
        is_initial: bool,
        cx: &Environment<'_>,
    ) {
        let penalties = assess::penalties(&cx.model.instances[slot], &self.assessor(cx).host_view(slot));
        self.impairments.record(cx.now, self.instances.id(slot), &own.faults, penalties, is_initial);
    }

    fn review_hold(&mut self, slot: Slot, earlier_master: Option<Peer>, cx: &mut Environment<'_>) {
        if !cx.operator.admin().follows_adverts() {
            return;
        }
        let members = self.groups.election_group(slot);
        if HoldReview::new(cx.now, &members, &self.instances, cx.operator.admin_mut())
            .review(slot, earlier_master)
        {
            self.is_timer_only = false;
            self.apply_admin_states(&[slot], cx);
        }
    }

    /// Handles a poll which shows that another node is MASTER for the instance.
    pub(super) fn record_reported_master(&mut self, slot: Slot, master: IpAddr, cx: &mut Environment<'_>) {
        let members = self.groups.election_group(slot);
        if HoldReview::new(cx.now, &members, &self.instances, cx.operator.admin_mut()).record_report(master) {
            self.apply_admin_states(&[slot], cx);
            cx.out.extend(members.iter().map(|member| Action::MasterChanged(self.instances.id(*member))));
        }
    }

    /// Applies changed administrative states (maintenance or switchover) to the given instances and their
    /// sync groups.
    pub(super) fn apply_admin_states(&mut self, slots: &[Slot], cx: &mut Environment<'_>) {
        let mut affected: Vec<Slot> =
            slots.iter().flat_map(|slot| self.groups.election_group(*slot)).collect();
        affected.sort_unstable();
        affected.dedup();
        for slot in &affected {
            self.reassess_without_group(*slot, cx);
        }
        for slot in affected {
            self.notify_group(slot, cx.out);
        }
    }

    pub(super) fn apply_command_effect(&mut self, effect: CommandEffect, cx: &mut Environment<'_>) {
        match effect {
            CommandEffect::SetState(slots, state) => {
                for slot in &slots {
                    cx.operator.admin_mut().set(self.instances.id(*slot), &state);
                }
                self.apply_admin_states(&slots, cx);
            }
            CommandEffect::Release(slots) => self.run_together(&slots, cx, |election, now, out| {
                election.leave(now, LeaveCause::Released, out)
            }),
            CommandEffect::Offer(slots, deadline) => {
                for slot in &slots {
                    self.run_election(*slot, cx, |election, now, out| {
                        fast_handover::offer(election, now, deadline, out)
                    });
                }
                if let Some(slot) = slots.first() {
                    self.notify_group(*slot, cx.out);
                }
            }
            CommandEffect::SetSwitchoverRole(slot, switchover_role) => {
                let overruled = self.instances[slot].election().switchover_role().overrules();
                self.instances[slot].set_switchover_role(switchover_role);
                if overruled != switchover_role.overrules() {
                    self.reassess_without_group(slot, cx);
                }
                self.review_hold(slot, None, cx);
            }
            CommandEffect::Reclaim(slots) => self.run_together(&slots, cx, Election::reclaim),
            CommandEffect::AwaitReportedMaster(slots) => {
                for slot in &slots {
                    cx.operator.admin_mut().unheard_mut().await_report(cx.now, self.instances.id(*slot));
                }
                self.apply_admin_states(&slots, cx);
            }
            CommandEffect::EndDrains(ids) => {
                let mut effects = Vec::new();
                self.drains.release(cx.now, &ids, &mut effects);
                self.apply_drain_effects(effects, cx);
            }
            CommandEffect::Announce(slot) => {
                self.run_instance(slot, cx, |instance, out| instance.vips().announce_again(out));
            }
            CommandEffect::DeferToBackups(slot) => {
                self.run_election(slot, cx, |election, _, _| election.defer_to_other_backups());
            }
            CommandEffect::RefreshClaimFilter => cx.out.push(Action::RefreshClaimFilter),
        }
    }

    /// Executes a command from the coordinator of the instance's `vrrp_takeover` block.
    pub(super) fn run_member_command(
        &mut self,
        slot: Slot,
        command: MemberCommand,
        cx: &mut Environment<'_>,
    ) {
        match command {
            MemberCommand::Claim => self.run_election(slot, cx, Election::claim),
            MemberCommand::Refresh => self.run_instance(slot, cx, |_, _| {}),
            MemberCommand::LoseLease => self.leave(slot, LeaveCause::LeaseEnded, cx),
            MemberCommand::AnswerChallenger => self.run_election(slot, cx, Election::answer_with_advert),
            MemberCommand::YieldTo(challenger) => {
                self.run_election(slot, cx, |one, now, out| one.yield_to_challenger(now, challenger, out))
            }
            MemberCommand::Resign => self.leave(slot, LeaveCause::ServicesFailed, cx),
            MemberCommand::AllowVips => self.run_election(slot, cx, |one, _, out| one.allow_vips(out)),
            MemberCommand::WithholdVips(challenger) => {
                self.run_election(slot, cx, |one, _, out| one.withhold_vips(challenger, out))
            }
            MemberCommand::ReapplyVips => {
                self.run_instance(slot, cx, |one, out| one.vips().reapply_vips(out))
            }
            MemberCommand::Alert { alert, is_over } => {
                self.run_instance(slot, cx, |one, out| one.notify_alert(alert, is_over, out))
            }
        }
    }
}

/// Hiccups: failures from which a master recovers within seconds.
impl ElectionCoordinator {
    fn handle_pause(&mut self, slot: Slot, pause: Pause, before: Before, cx: &mut Environment<'_>) {
        self.outages.record_hiccup(self.instances.id(slot), pause.hiccup());
        let (id, instance) = (self.instances.id(slot), &self.instances[slot]);
        if instance.settings().drain_connections.is_none() {
            return;
        }

        // The master's announcements draw the clients back, so they must follow these rules.
        let mut effects = Vec::new();
        if before.state == State::Master {
            drain_transitions::suspect_rival(id, instance, &mut self.drains, cx, &mut effects);
        }
        self.is_timer_only = false;
        self.apply_drain_effects(effects, cx);
        self.end_wait_for_rules(slot);
    }

    /// Lets a master advertise after a pause, unless its rules are still being installed.
    fn end_wait_for_rules(&mut self, slot: Slot) {
        if !self.drains.awaits_rules(self.instances.id(slot)) {
            self.instances[slot].election_mut().end_wait_for_rules();
            self.instances.reschedule(slot);
        }
    }

    /// Begins to watch whether the failure, if any, that has made an instance leave MASTER is a hiccup.
    fn watch_failure(&mut self, slot: Slot, left: Left, now: Instant) {
        // A stalled master can leave, and then enter FAULT in the same event.
        if !may_follow_failure(left) && self.instances[slot].state() != State::Fault {
            return;
        }

        if let Some((since, cause)) = self.group_health(slot).possible_hiccup() {
            self.drains.watch_failure(now, self.instances.id(slot), since, cause);
        }
    }

    /// Passes the health of the instances to their drains and forwardings. A run of a check can change it without
    /// changing a fault or a priority, so this follows every event.
    pub(super) fn review_failures(&mut self, cx: &mut Environment<'_>) {
        let ids = self.drains.depending_on_health(!self.impairments.is_empty());
        let mut effects = Vec::new();
        for slot in self.instances.slots_of(&ids) {
            let health = self.group_health(slot).health(&self.assessor(cx), cx);
            self.drains.record_health(cx.now, self.instances.id(slot), health, &mut effects);
        }
        self.apply_drain_effects(effects, cx);
    }

    fn inquire_if_due(&mut self, slot: Slot, cx: &mut Environment<'_>) {
        if let Some(master) = self.instances[slot].election_mut().take_due_inquiry(cx.now)
            && let Some(settings) = drain_settings(self.instances.id(slot), &self.instances[slot], cx)
        {
            let mut effects = Vec::new();
            self.drains.inquire(cx.now, &settings, master, &mut effects);
            self.apply_drain_effects(effects, cx);
        }
    }
}

/// `fast_handover` for a whole sync group.
impl ElectionCoordinator {
    fn is_overlapping(&self, slot: Slot) -> bool {
        self.instances[slot].election().handover().is_some_and(Handover::is_overlapping)
    }

    /// Calls an election for every member, because a backup group takes over only when all its timers have expired.
    fn call_election(&mut self, slot: Slot, cx: &mut Environment<'_>) {
        let members = self.groups.election_group(slot);
        let may_call = |instance: &Instance| instance.calls().may_call(instance.election(), cx.now);
        if members.iter().all(|member| may_call(&self.instances[*member])) {
            for member in members {
                self.run_calls(member, cx, ElectionCalls::call);
            }
        }
    }

    /// Like [`Self::run_election`], for the instance's election calls.
    fn run_calls(
        &mut self,
        slot: Slot,
        cx: &mut Environment<'_>,
        act: impl FnOnce(&mut ElectionCalls, &mut Election, Instant, &mut dyn EffectSink),
    ) {
        let now = cx.now;
        self.run_instance(slot, cx, |instance, out| {
            instance.run_with_calls(now, out, |calls, election, out| act(calls, election, now, out))
        });
    }

    /// Shortens the overlap once the successor has announced the VIPs of every member. The first overlap that ends
    /// releases the whole group.
    fn shorten_overlap_if_announced(&mut self, slot: Slot, now: Instant) {
        let is_announced =
            |slot: &Slot| self.instances[*slot].election().handover().is_some_and(Handover::is_announced);
        if is_announced(&slot)
            && self.groups.with_siblings(slot).iter().all(is_announced)
            && let Some(handover) = self.instances[slot].election_mut().handover_mut()
        {
            handover.shorten_overlap(now);
            self.instances.reschedule(slot);
        }
    }
}

/// Start, reload and shutdown.
impl ElectionCoordinator {
    /// Creates and reorders the instances and sync groups for `model`, and returns the instances that it removes.
    pub(super) fn configure(
        &mut self,
        now: Instant,
        model: &Model,
        create: impl Fn(Arc<VrrpInstance>) -> Instance,
    ) -> Vec<Removed> {
        let removed = self.instances.configure(now, &model.instances, create);
        self.groups.configure(model, &mut self.instances);

        let has_fifo = model.global.fifos.iter().any(|fifo| !fifo.virtual_servers_only);
        for (slot, settings) in Slot::enumerate(&model.instances) {
            let has_scripts =
                has_fifo || settings.notify.has_any_except_drain() || self.groups.has_scripts(slot);
            self.instances[slot].calls_mut().set_has_scripts(has_scripts);
        }
        removed
    }

    /// Starts every instance, each with the state that a `previous` VRRP process has saved for it.
    pub(super) fn start(&mut self, previous: &[Option<&ResumeState>], cx: &mut Environment<'_>) {
        self.assess_groups(cx);
        let first = cx.out.len();
        // Masters resume before the other instances remove the VIPs of an earlier run, which may be the same ones.
        let mut slots: Vec<Slot> = self.instances.slots().collect();
        slots.sort_by_key(|slot| previous[*slot].is_none_or(|saved| saved.state != State::Master));
        for slot in slots {
            self.start_instance(slot, previous[slot], cx);
        }
        self.groups.notify_start(first, &self.instances, cx.out);
    }

    /// Continues the drains of a previous VRRP process, after the instances have started.
    pub(super) fn resume_drains(&mut self, previous: &Resume, cx: &mut Environment<'_>) {
        if previous.drains.is_empty() {
            return;
        }
        let mut effects = Vec::new();
        let Self { instances, groups, drains, .. } = self;
        for slot in instances.slots() {
            drain_transitions::resume(slot, previous, instances, groups, drains, cx, &mut effects);
        }
        self.apply_drain_effects(effects, cx);
    }

    fn start_instance(&mut self, slot: Slot, previous: Option<&ResumeState>, cx: &mut Environment<'_>) {
        let now = cx.now;
        let conditions = self.assess_new_settings(slot, cx);
        let resources = assess::resources(self.instances[slot].settings(), cx.host.interfaces());
        self.instances.update_socket(slot, conditions.path.as_ref(), cx.out);
        let is_resuming = cx.takeovers.is_resuming(slot);
        self.run_instance(slot, cx, |instance, out| {
            instance.start(now, conditions, resources, previous, is_resuming, out)
        });
    }

    /// Makes instances become MASTER without adding their VIPs if they have services that must start before the VIPs.
    pub(super) fn withhold_vips(&mut self, now: Instant, takeovers: &Coordinator) {
        for slot in takeovers.withheld_members() {
            // An instance that is not MASTER has no VIPs to remove, so there are no actions.
            if !self.instances[slot].is_master() {
                self.instances[slot]
                    .run_election(now, &mut Vec::new(), |one, out| one.withhold_vips(None, out));
            }
        }
    }

    pub(super) fn run_reload_step(&mut self, step: ReloadStep, cx: &mut Environment<'_>) {
        match step {
            ReloadStep::Stop(removed) => {
                let Removed { id, mut instance, listen } = *removed;
                let settings = drain_settings(id, &instance, cx).filter(|_| instance.is_master());
                instance.end(cx.now, NoticeKind::Deleted, &mut self.instance_actions);
                let mut effects = Vec::new();
                let mut after_vips = match settings {
                    Some(settings) => {
                        self.drains.leave(cx.now, settings, Departure::Reset, Vec::new(), &mut effects)
                    }
                    None => Vec::new(),
                };
                self.drains.remove(cx.now, id, &mut after_vips);
                self.apply_drain_effects(effects, cx);
                self.forward_actions(id, cx);
                self.apply_drain_effects(after_vips, cx);

                self.impairments.remove(id);
                self.leftover_search.end(id);
                self.causes.remove(id);
                self.outages.remove(id);
                self.instances.release_socket(listen, cx.out);
            }
            ReloadStep::EnsureInterfaces => cx.host.ensure_own_interfaces(cx.now, cx.out),
            ReloadStep::Retire(slot) => self.retire(slot, cx),
            ReloadStep::AddStatics => cx.host.reload_statics(cx.model, cx.out),
            ReloadStep::Keep(slot) => self.keep_instance(slot, cx, Self::reassess),
            ReloadStep::Reconfigure(slot) => {
                // The instance may have become MASTER with its old settings since its `Retire` step.
                self.retire(slot, cx);
                self.instances.clear_pending(slot);
                self.keep_instance(slot, cx, Self::reconfigure_instance);
            }
            ReloadStep::Start(slot) => {
                self.instances.clear_pending(slot);
                self.instances[slot].mark_from_reload();
                self.start_instance(slot, None, cx);
            }
            ReloadStep::NotifyGroups if cx.model.global.fifo_states_on_reload => {
                self.groups.notify_all_or_repeat(&self.instances, cx.out);
            }
            ReloadStep::NotifyGroups => self.notify_all_groups(cx.out),
            ReloadStep::RemoveInterface(interface) => cx.out.push(Action::RemoveInterface(interface)),
        }
    }

    fn retire(&mut self, slot: Slot, cx: &mut Environment<'_>) {
        let next = self.assessor(cx).assess_own(slot);
        self.run_instance(slot, cx, |instance, out| instance.retire(&next, out));
    }

    /// Applies a reload to a VRRP instance that is in both the old and the new configuration: calls `update`, and
    /// restores missing routes. With `fifo_write_vrrp_states_on_reload`, it also writes an unchanged state to the
    /// notify FIFOs.
    ///
    /// As in keepalived, a deleted `no_track` address or rule is not restored: the address may have moved to another
    /// host.
    fn keep_instance(
        &mut self,
        slot: Slot,
        cx: &mut Environment<'_>,
        update: fn(&mut Self, Slot, &mut Environment<'_>),
    ) {
        let instance = &self.instances[slot];
        let before = instance.state();
        let routes: Vec<_> =
            instance.vips().held_routing().iter().filter(|routing| routing.is_route()).cloned().collect();
        update(self, slot, cx);
        if !routes.is_empty() {
            // After `update`: a new address may be what makes a gateway reachable.
            self.run_instance(slot, cx, |instance, out| instance.vips().restore_routes(&routes.into(), out));
        }
        if cx.model.global.fifo_states_on_reload && self.instances[slot].state() == before {
            self.run_instance(slot, cx, |instance, out| instance.notify_kept_state(out));
        }
    }

    fn reconfigure_instance(&mut self, slot: Slot, cx: &mut Environment<'_>) {
        let now = cx.now;
        let settings = cx.model.instances[slot].clone();
        info!("({}) configuration changed", settings.name);
        let conditions = self.assess_new_settings(slot, cx);
        self.instances.update_socket(slot, conditions.path.as_ref(), cx.out);
        let is_resized = settings.receive_buffer != self.instances[slot].settings().receive_buffer;
        let path = conditions.path.clone();
        if settings.priority < self.instances[slot].settings().priority {
            let mut effects = Vec::new();
            drain_transitions::demote(
                slot,
                &self.instances,
                &self.groups,
                &mut self.drains,
                cx,
                &mut effects,
            );
            self.apply_drain_effects(effects, cx);
        }
        self.run_instance(slot, cx, |instance, out| instance.reconfigure(now, settings, conditions, out));
        let id = self.instances.id(slot);
        if self.drains.involves(id) && drain_settings(id, &self.instances[slot], cx).is_none() {
            let mut effects = Vec::new();
            self.drains.cancel(cx.now, id, &mut effects);
            self.apply_drain_effects(effects, cx);
        }
        // The socket also depends on the new settings, because `auth_type AH` is another IP protocol.
        self.instances.update_socket(slot, path.as_ref(), cx.out);
        if is_resized {
            self.instances.resize_receive_buffer(slot, cx.out);
        }
    }

    /// Notifies the shutdown and stops the instances, except for the masters with `fast_handover`. Those offer their
    /// VIPs, and [`Self::continue_stop`] stops them.
    pub(super) fn begin_stop(&mut self, cx: &mut Environment<'_>) {
        let now = cx.now;
        let first = cx.out.len();
        let mut drain_effects = Vec::new();
        self.drains.begin_stop(now, &mut drain_effects);
        for (slot, wait) in Slot::enumerate(shutdown::successor_waits(&self.instances, &self.groups)) {
            self.instances.cancel_socket_retry(slot);
            let is_resigning = self.instances[slot].is_master() && !cx.model.global.process.keep_at_stop;
            if is_resigning && fast_handover::is_possible(self.instances[slot].election(), now) {
                self.run_instance(slot, cx, |instance, out| instance.begin_stop(now, now + wait, out));
                continue;
            }

            // The successor of a lease holder cannot advertise until the shutdown has revoked the lease.
            let has_lease = cx.takeovers.of_member(slot).is_some_and(TakeoverEntry::needs_lease);
            if is_resigning && self.instances[slot].settings().has_vmac() && !has_lease {
                self.vmac_wait.begin(now, slot);
            }
            self.run_instance(slot, cx, |instance, out| instance.end(now, NoticeKind::Stopped, out));
        }
        cx.out[first..].sort_by_key(shutdown::action_order);
        self.groups.notify_stop(cx.out);
        self.apply_drain_effects(drain_effects, cx);
    }

    /// Returns when to call [`Self::continue_stop`].
    pub(super) fn stop_deadline(&self) -> Option<Instant> {
        Instant::earliest(&[self.instances.deadline(), self.vmac_wait.deadline(), self.drains.deadline()])
    }

    /// Whether the shutdown waits for no more successors and drains.
    pub(super) fn has_stopped(&self) -> bool {
        self.vmac_wait.deadline().is_none()
            && !self.drains.delays_stop()
            && !self.instances.iter().any(Instance::is_master)
    }

    /// Stops the masters whose handover has ended, each with its sync group, and runs the remaining timers.
    pub(super) fn continue_stop(&mut self, cx: &mut Environment<'_>) {
        self.vmac_wait.expire(cx.now);

        let has_ended = |slot: &Slot| {
            self.instances[*slot].election().handover().is_some_and(|handover| handover.deadline() <= cx.now)
        };
        let mut stopping: Vec<Slot> = self.instances.slots().filter(has_ended).collect();
        for members in self.groups.member_lists() {
            if members.iter().any(has_ended) {
                stopping.extend(members);
            }
        }
        stopping.retain(|slot| self.instances[*slot].is_master());
        stopping.sort_unstable();
        stopping.dedup();

        let now = cx.now;
        let first = cx.out.len();
        for slot in stopping {
            self.run_instance(slot, cx, |instance, out| instance.end(now, NoticeKind::Stopped, out));
        }
        cx.out[first..].sort_by_key(shutdown::action_order);
        self.run_timers(cx);
        self.run_drain_timers(cx);
    }
}

fn is_lower_priority_notice(action: &Action) -> bool {
    matches!(action, Action::Vrrp(_, vrrp::Action::Notify(notice)) if notice.kind == NoticeKind::LowerPriorityAdvert)
}
