//! Starts, reloads and shuts down all `vrrp_takeover` blocks, and dispatches agent results and etcd responses
//! to them.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::{Model, VrrpTakeover};
use vrrpd_model::units::Instant;

use super::alerts::Alerts;
use super::effect::{MemberCommand, NodeConfirmation, TakeoverEffect};
use super::entry::{TakeoverEntry, TakeoverStep};
use super::readiness::Readiness;
use super::removed::{PendingConfirmation, Removed};
use super::saved::SavedTakeover;
use super::selection::Selection;
use super::session::{EtcdSession, SavedLease};
use super::view::{Context, InstanceView};
use crate::takeover::fence::{Fencing, SharedCalls};
use crate::takeover::lease::QueryReply;
use crate::takeover::services::{CallId, CallResult, Condition, Takeover};
use crate::vrrp::{Instance, InstanceConditions, InstanceId, ResumeState, Slot, State};

/// The state of all `vrrp_takeover` blocks in the running configuration.
#[derive(Debug, Default)]
pub(crate) struct Coordinator {
    entries: Vec<TakeoverEntry>,
    removed: Removed,
    /// During startup, the slots of the instances that continue as MASTER after a restart of the VRRP
    /// worker.
    resuming: Vec<Slot>,
    /// The VRRP instances that needed an etcd lease before the last reload. Removed ones stay, because their IDs may
    /// be reused.
    leased: BTreeSet<InstanceId>,
    fence_calls: SharedCalls,
    alerts: Alerts,
    readiness: Readiness,
    next_call: u32,
    next_query: u32,
    /// The daemon is shutting down, and exits as soon as all services have stopped.
    is_shutting_down: bool,
    /// The state that is saved for a restart of the VRRP worker is out of date.
    is_dirty: bool,
    /// A reload has happened, and the etcd leases and fence agents that it removed have yet to be released.
    needs_cleanup: bool,
}

impl Coordinator {
    /// Returns the `vrrp_takeover` blocks in configuration order.
    pub(crate) fn entries(&self) -> &[TakeoverEntry] {
        &self.entries
    }

    /// Returns the `vrrp_takeover` block that the VRRP instance in `slot` belongs to.
    pub(crate) fn of_member(&self, slot: Slot) -> Option<&TakeoverEntry> {
        self.entries.iter().find(|entry| entry.members().contains(&slot))
    }

    /// Returns the `vrrp_takeover` blocks that the instances in `slots` belong to.
    pub(crate) fn select<'a>(&'a self, slots: &'a [Slot]) -> Selection<'a> {
        Selection::new(&self.entries, slots)
    }

    /// Whether no `vrrp_takeover` block is configured, and no removed block still needs cleanup.
    #[inline]
    pub(crate) fn is_unused(&self) -> bool {
        self.entries.is_empty() && !self.needs_cleanup && !self.removed.has_leases() && self.alerts.is_empty()
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        let entries = self.entries.iter().filter_map(TakeoverEntry::deadline);
        entries
            .chain(self.removed.deadline())
            .chain(self.alerts.deadline())
            .chain(self.readiness.deadline())
            .min()
    }

    /// Adjusts the priority, faults and eligibility in `conditions` of a VRRP instance to the state of its
    /// services.
    pub(crate) fn restrict(&self, slot: Slot, instance: &Instance, conditions: &mut InstanceConditions) {
        if let Some(entry) = self.of_member(slot) {
            entry.restrict(instance.election(), self.is_resuming(slot), conditions);
        }
    }

    /// Returns the slots of the instances whose VIPs must wait for services to start.
    pub(crate) fn withheld_members(&self) -> impl Iterator<Item = Slot> {
        let withheld = self.entries.iter().filter(|entry| !entry.services().permits_vips());
        withheld.flat_map(|entry| entry.members().iter().copied())
    }

    /// Applies a configuration. A `vrrp_takeover` block whose name is unchanged keeps its state.
    ///
    /// `state` returns the VRRP state of the instance in a slot of `model`.
    pub(crate) fn configure(&mut self, model: &Model, state: impl Fn(Slot) -> State) {
        if self.entries.is_empty() && model.takeovers.is_empty() && self.leased.is_empty() {
            return;
        }
        self.is_dirty = true;
        self.needs_cleanup = true;

        let mut before = std::mem::take(&mut self.entries);
        for settings in &model.takeovers {
            let members = member_slots(settings, model);
            let Some(index) = before.iter().position(|entry| entry.name() == settings.name) else {
                let has_vips = members.iter().any(|slot| state(*slot) == State::Master);
                self.entries.push(TakeoverEntry::new(settings, members, has_vips));
                continue;
            };

            let mut entry = before.swap_remove(index);
            if settings.lease.is_none() {
                self.removed.add_lease(&mut entry);
            }
            if settings.fence.is_none() {
                self.removed.add_fencing(&mut entry);
            }
            entry.reconfigure(settings, members);
            self.entries.push(entry);
        }

        for entry in before {
            self.remove_entry(entry);
        }
    }

    fn remove_entry(&mut self, mut entry: TakeoverEntry) {
        self.removed.add_lease(&mut entry);
        self.removed.add_fencing(&mut entry);

        for (service, condition) in entry.services().conditions() {
            if condition == Condition::Running {
                warn!("service {service} is no longer configured, and is left running");
            }
        }
    }

    /// Forgets the alerts of an instance that a reload has stopped, so that its replacement raises them again.
    pub(crate) fn forget_alerts(&mut self, member: InstanceId) {
        self.alerts.forget(member);
    }

    /// Passes the state of each etcd lease to its instances during a reload, before any instance acts on the
    /// new configuration.
    pub(crate) fn reapply_leases(&self, cx: &mut Context<'_>) {
        for entry in &self.entries {
            entry.reapply_lease(cx);
        }
    }

    /// Records the services that a reload had removed and the previous VRRP worker could not stop. Each is
    /// given as the name of its `vrrp_takeover` block and a hash of its settings.
    pub(crate) fn inherit_left_running(&mut self, services: &[(String, u64)]) {
        for entry in &mut self.entries {
            let mut own = Vec::new();
            for (takeover, service) in services {
                if takeover == entry.name() {
                    own.push(*service);
                }
            }
            entry.services_mut().assume_left_running(own);
        }
    }

    /// Resumes the inherited leases and services before the first instance starts. `previous` has the saved
    /// state of each instance, by slot.
    pub(crate) fn start(
        &mut self,
        model: &Model,
        previous: &[Option<&ResumeState>],
        conditions: &[(String, Condition)],
        takeovers: &[SavedTakeover],
        leases: &[SavedLease],
        cx: &mut Context<'_>,
    ) {
        for call in takeovers.iter().filter_map(SavedTakeover::call) {
            self.next_call = self.next_call.max(call.id.0.wrapping_add(1));
        }

        let conditions: HashMap<_, _> = conditions.iter().cloned().collect();
        for entry in &mut self.entries {
            entry.resume_lease(leases, cx);
            let saved = takeovers.iter().find(|saved| saved.name() == entry.name()).cloned();
            self.resuming.extend(entry.resume_services(cx, model, previous, saved, &conditions));
        }
    }

    /// Whether the instance in `slot` continues as MASTER after a restart of the VRRP worker. Only
    /// meaningful until [`Self::finish_start`].
    pub(crate) fn is_resuming(&self, slot: Slot) -> bool {
        self.resuming.contains(&slot)
    }

    /// Ends the startup phase of the `vrrp_takeover` blocks. Call it when all VRRP instances have started.
    pub(crate) fn finish_start(&mut self) {
        self.resuming.clear();
    }

    /// Returns whether the state to save for a restart of the VRRP worker has changed since the last call.
    pub(crate) fn take_dirty(&mut self) -> bool {
        std::mem::take(&mut self.is_dirty)
    }

    pub(crate) fn save(&self, view: &dyn InstanceView) -> Vec<SavedTakeover> {
        self.entries.iter().map(|entry| entry.save(view)).collect()
    }

    pub(crate) fn saved_leases(&self) -> impl Iterator<Item = SavedLease> {
        self.entries.iter().filter_map(|entry| {
            let (id, until) = entry.session()?.lease().resume_state()?;
            Some(SavedLease { takeover: entry.name().to_owned(), id, until })
        })
    }

    /// After a reload, releases removed leases, aborts removed fencing, and unblocks the VIPs of instances
    /// that no longer have services.
    pub(crate) fn clean_up(&mut self, cx: &mut Context<'_>) {
        if std::mem::take(&mut self.needs_cleanup) {
            for slot in Slot::all(cx.view.count()) {
                if self.of_member(slot).is_none() {
                    cx.effects.push(TakeoverEffect::Member(slot, MemberCommand::AllowVips));
                }
            }
            cx.effects.push(TakeoverEffect::NotifyAllGroups);
            self.clear_unneeded_leases(cx);
            self.end_removed_fencing(cx);
        }
        self.removed.release_leases(&mut self.next_query, cx);
    }

    fn clear_unneeded_leases(&mut self, cx: &mut Context<'_>) {
        let with_lease = self.entries.iter().filter(|entry| entry.needs_lease());
        let leased = with_lease.flat_map(TakeoverEntry::members).map(|slot| cx.view.id(*slot)).collect();
        let mut before = std::mem::replace(&mut self.leased, leased);

        for slot in Slot::all(cx.view.count()) {
            let id = cx.view.id(slot);
            if before.remove(&id) && !self.leased.contains(&id) {
                cx.effects.extend([TakeoverEffect::ClearLease(slot), TakeoverEffect::Expire(id, None)]);
            }
        }
        self.leased.append(&mut before);
    }

    /// Kills the fence agents whose configuration was removed, and replies to the `vrrpd fenced` commands
    /// that no remaining `vrrp_takeover` block will answer.
    fn end_removed_fencing(&mut self, cx: &mut Context<'_>) {
        let commands = self.removed.take_fence_commands();
        cx.effects.extend(self.fence_calls.merge(commands).map(TakeoverEffect::Fence));

        for PendingConfirmation { command_id, takeover } in self.removed.take_confirmations() {
            if !self.fencings().flat_map(Fencing::command_ids).any(|other| other == command_id) {
                cx.effects.push(TakeoverEffect::FenceRemoved(command_id, takeover));
            }
        }
    }

    /// Runs one update step for the `vrrp_takeover` block at `index`. Returns whether it changed something,
    /// in which case all steps must run again.
    pub(crate) fn advance(&mut self, index: usize, step: TakeoverStep, cx: &mut Context<'_>) -> bool {
        let Self { entries, fence_calls, next_call, next_query, is_shutting_down, is_dirty, .. } = self;
        let Some(entry) = entries.get_mut(index) else { return false };
        match step {
            TakeoverStep::Fence => entry.advance_fencing([next_query, next_call], fence_calls, cx),
            TakeoverStep::SyncLease => entry.sync_lease(cx),
            TakeoverStep::QueryEtcd => {
                entry.query_etcd(next_query, cx);
                false
            }
            TakeoverStep::Services => entry.advance_services(*is_shutting_down, next_call, is_dirty, cx),
            TakeoverStep::Election => entry.update_election(cx),
        }
    }

    /// Replies to finished `vrrpd fenced` commands, and raises or clears alerts. Call it after
    /// [`Self::advance`] has run for all blocks.
    pub(crate) fn report(&mut self, cx: &mut Context<'_>) {
        self.reply_to_confirmations(cx);
        self.alerts.update(&self.entries, cx);
    }

    /// Sends the gratuitous ARPs or neighbor advertisements that are due to announce that all services have
    /// started.
    pub(crate) fn announce_readiness(&mut self, cx: &mut Context<'_>) {
        self.readiness.announce(&self.entries, cx);
    }

    /// Ends the etcd leases that have expired. If the engine `is_running`, the VRRP instances that depend on
    /// them leave MASTER.
    pub(crate) fn expire_leases(&mut self, is_running: bool, cx: &mut Context<'_>) {
        for entry in &mut self.entries {
            let Some(session) = entry.session_mut() else { continue };
            if session.lease_mut().expire_if_due(cx.now) && is_running {
                entry.sync_lease(cx);
            }
        }
    }

    /// Shortens the etcd leases by the time for which the machine was suspended.
    pub(crate) fn record_suspend(&mut self, duration: Duration) {
        for session in self.sessions_mut() {
            session.lease_mut().account_for_suspend(duration);
        }
    }

    /// Tests whether etcd would grant a peer the leases that the VRRP instances in `slots` hold.
    pub(crate) fn probe_leases(&mut self, slots: &[Slot], cx: &mut Context<'_>) {
        for entry in &mut self.entries {
            if entry.members().iter().any(|slot| slots.contains(slot))
                && let Some(session) = entry.session_mut()
                && session.peer_needs_grant()
            {
                session.probe_mut().request(cx.now);
                entry.advance_probe(&mut self.next_query, cx);
            }
        }
    }

    /// Passes an etcd response to the component that sent the request: the health probe, fencing or the
    /// lease.
    pub(crate) fn handle_response(&mut self, now: Instant, response: &QueryReply) {
        for session in self.sessions_mut() {
            if session.handle_probe_response(now, response) {
                return;
            }
        }
        for fencing in self.fencings_mut() {
            if fencing.handle_reply(now, response) {
                return;
            }
        }

        for session in self.sessions_mut() {
            session.lease_mut().handle_reply(now, response.clone());
        }
        self.removed.handle_response(now, response);
    }

    /// Passes the result of a resource agent or fence agent to the component that started it. The result is
    /// dropped if a reload has removed that component.
    pub(crate) fn handle_call_result(&mut self, now: Instant, id: CallId, result: CallResult) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.has_call(id)) {
            entry.handle_exit(now, id, result);
            self.is_dirty = true;
        } else if let CallResult::Ended(outcome, _) = result {
            for (id, outcome) in self.fence_calls.handle_exit(id, outcome) {
                for fencing in self.fencings_mut() {
                    if fencing.handle_exit(now, id, outcome) {
                        break;
                    }
                }
            }
        } else if result == CallResult::Postponed {
            for id in self.fence_calls.postponed(id) {
                for fencing in self.fencings_mut() {
                    if fencing.postpone(now, id) {
                        break;
                    }
                }
            }
        }
    }

    /// Records the operator's confirmation that `nodes` are powered off. Returns `false` if fencing is not
    /// configured.
    pub(crate) fn confirm_fenced(&mut self, now: Instant, number: u32, nodes: &[String]) -> bool {
        for fencing in self.fencings_mut() {
            for node in nodes {
                fencing.confirm(now, number, node);
            }
        }
        self.fencings().next().is_some()
    }

    /// Replies to each `vrrpd fenced` command that all `vrrp_takeover` blocks have processed.
    fn reply_to_confirmations(&mut self, cx: &mut Context<'_>) {
        let confirmed: BTreeSet<u32> = self.fencings().flat_map(Fencing::confirmed).collect();
        let pending: BTreeSet<u32> = self.fencings().flat_map(Fencing::unconfirmed).collect();
        for &number in confirmed.difference(&pending) {
            cx.effects.push(TakeoverEffect::FenceConfirmed(number, self.take_confirmations(number)));
        }
    }

    /// Takes the results of the `vrrpd fenced` command `number` from all `vrrp_takeover` blocks.
    fn take_confirmations(&mut self, number: u32) -> Vec<NodeConfirmation> {
        let mut confirmations = Vec::new();
        for entry in &mut self.entries {
            let name: Arc<str> = entry.name().into();
            let Some(fencing) = entry.fencing_mut() else { continue };
            for (node, result) in fencing.take_confirmed(number) {
                confirmations.push(NodeConfirmation { takeover: name.clone(), node: node.into(), result });
            }
        }

        // A node need not be listed in every `vrrp_takeover` block, so it is reported as unknown only if
        // none lists it.
        let mut listed = Vec::new();
        for confirmation in &confirmations {
            if confirmation.is_listed() {
                listed.push(confirmation.node.clone());
            }
        }
        confirmations.retain(|confirmation| confirmation.is_listed() || !listed.contains(&confirmation.node));
        confirmations
    }

    /// Returns the services of the `vrrp_takeover` block that lists `service`.
    pub(crate) fn of_service(&self, service: &str) -> Option<&Takeover> {
        self.entries.iter().map(TakeoverEntry::services).find(|takeover| takeover.has_service(service))
    }

    /// Returns the services of the `vrrp_takeover` block that lists `service`, and marks their saved state as outdated.
    pub(crate) fn of_service_mut(&mut self, service: &str) -> Option<&mut Takeover> {
        let entry = self.entries.iter_mut().find(|entry| entry.services().has_service(service))?;
        self.is_dirty = true;
        Some(entry.services_mut())
    }

    /// Clears the failures of the removed services of the `vrrp_takeover` block `name`. Returns whether it exists.
    pub(crate) fn forget_removed(&mut self, name: &str) -> bool {
        let Some(entry) = self.entries.iter_mut().find(|entry| entry.name() == name) else { return false };
        entry.services_mut().forget_removed();
        self.is_dirty = true;
        true
    }

    /// Suspends or resumes the monitoring of `service`. Returns whether the service exists.
    pub(crate) fn set_managed(&mut self, service: &str, is_managed: bool) -> bool {
        let Some(takeover) = self.of_service_mut(service) else { return false };
        takeover.set_managed(service, is_managed).is_ok()
    }

    pub(crate) fn is_shutting_down(&self) -> bool {
        self.is_shutting_down
    }

    /// Continues a shutdown during which the previous VRRP worker died: no service is started any more.
    pub(crate) fn resume_shutdown(&mut self) {
        self.is_shutting_down = true;
    }

    /// Begins to stop the services for a daemon shutdown. Returns whether the shutdown must wait for them, or for a
    /// fence agent.
    pub(crate) fn begin_shutdown(&mut self) -> bool {
        let is_busy = !self.is_idle();
        if is_busy && !self.is_shutting_down {
            if self.entries.iter().any(TakeoverEntry::is_rebooting_peer) {
                info!(
                    "waiting for the fence agent before the shutdown, so that the fenced node does not stay powered off"
                );
            } else {
                info!("stopping the services before the shutdown");
            }
        }
        self.is_shutting_down |= is_busy;
        is_busy
    }

    /// Whether a shutdown has been waiting for the services, and all of them have now stopped.
    pub(crate) fn may_finish_shutdown(&self) -> bool {
        self.is_shutting_down && self.is_idle()
    }

    /// Aborts fencing and releases all leases, as the daemon exits.
    pub(crate) fn stop(&mut self, cx: &mut Context<'_>) {
        let mut commands = Vec::new();
        for fencing in self.fencings_mut() {
            fencing.stop(&mut commands);
        }
        cx.effects.extend(self.fence_calls.merge(commands).map(TakeoverEffect::Fence));

        for entry in &mut self.entries {
            entry.release_lease(&mut self.next_query, cx);
        }
        self.removed.abandon_queries(cx.now);
        self.removed.release_leases(&mut self.next_query, cx);
    }

    fn is_idle(&self) -> bool {
        self.entries.iter().all(|entry| entry.services().is_idle() && !entry.is_rebooting_peer())
    }

    fn sessions_mut(&mut self) -> impl Iterator<Item = &mut EtcdSession> {
        self.entries.iter_mut().filter_map(TakeoverEntry::session_mut)
    }

    fn fencings(&self) -> impl Iterator<Item = &Fencing> {
        self.entries.iter().filter_map(TakeoverEntry::fencing)
    }

    fn fencings_mut(&mut self) -> impl Iterator<Item = &mut Fencing> {
        self.entries.iter_mut().filter_map(TakeoverEntry::fencing_mut)
    }
}

/// Returns the instances of a `vrrp_takeover` block in configuration order.
fn member_slots(settings: &VrrpTakeover, model: &Model) -> Vec<Slot> {
    let mut members = Vec::new();
    for (slot, instance) in Slot::enumerate(&model.instances) {
        if settings.members.iter().any(|name| **name == *instance.name) {
            members.push(slot);
        }
    }
    members
}
