//! Starts, reloads and shuts down all `vrrp_takeover` blocks, and dispatches agent results and etcd responses
//! to them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;

use super::alerts::Alerts;
use super::effect::{MemberCommand, TakeoverEffect};
use super::entry::{TakeoverEntry, TakeoverStep};
use super::permit::{Permit, SavedLease};
use super::readiness::Readiness;
use super::saved::SavedTakeover;
use super::selection::Selection;
use super::view::InstanceView;
use crate::takeover::fence::{self, ConfirmationResult, Fencing, SharedCalls};
use crate::takeover::lease::{Intent, QueryReply};
use crate::takeover::services::{CallId, CallResult, Condition, Takeover};
use crate::vrrp::{Instance, InstanceConditions, InstanceId, ResumeState, State};

/// The state of all `vrrp_takeover` blocks in the running configuration.
#[derive(Debug, Default)]
pub(crate) struct Coordinator {
    entries: Vec<TakeoverEntry>,
    inherited: Inherited,
    removed: Removed,
    /// During startup, the indices of the instances that continue as MASTER after a restart of the VRRP
    /// worker.
    resuming: Vec<usize>,
    /// The VRRP instances that needed an etcd lease before the last reload.
    leased: Vec<InstanceId>,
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

/// The service and lease state inherited from the previous VRRP worker, kept until [`Coordinator::start`].
#[derive(Debug, Default)]
struct Inherited {
    /// The last known state of each service, by name.
    conditions: HashMap<String, Condition>,
    takeovers: Vec<SavedTakeover>,
    leases: Vec<SavedLease>,
}

/// Pending cleanup for the etcd leases and fencing settings that a reload has removed.
#[derive(Debug, Default)]
struct Removed {
    /// The etcd leases to release, each with whether its services have stopped. If they have not, this node
    /// stays recorded in etcd as needing to be fenced.
    leases: Vec<(Permit, bool)>,
    /// Commands that kill the fence agents that were running.
    fence_orders: Vec<fence::FenceCommand>,
    /// The `vrrpd fenced` commands in progress, each as its ID and the name of a `vrrp_takeover` block.
    confirmations: Vec<(u32, Arc<str>)>,
}

impl Removed {
    fn add_lease(&mut self, entry: &mut TakeoverEntry) {
        let is_clean = entry.services().is_clean();
        self.leases.extend(entry.take_permit().map(|permit| (permit, is_clean)));
    }

    fn add_fencing(&mut self, entry: &mut TakeoverEntry) {
        let Some(mut fencing) = entry.take_fencing() else { return };
        fencing.stop(&mut self.fence_orders);
        let numbers = fencing.unconfirmed().chain(fencing.confirmed());
        self.confirmations.extend(numbers.map(|number| (number, entry.name().into())));
    }
}

impl Coordinator {
    /// Returns the `vrrp_takeover` blocks in configuration order.
    pub(crate) fn entries(&self) -> &[TakeoverEntry] {
        &self.entries
    }

    /// Returns the `vrrp_takeover` block that the VRRP instance at index `slot` belongs to.
    pub(crate) fn of_member(&self, slot: usize) -> Option<&TakeoverEntry> {
        self.entries.iter().find(|entry| entry.members().contains(&slot))
    }

    /// Returns the `vrrp_takeover` blocks that the instances at the indices `slots` belong to.
    pub(crate) fn select<'a>(&'a self, slots: &'a [usize]) -> Selection<'a> {
        Selection::new(&self.entries, slots)
    }

    /// Whether no `vrrp_takeover` block is configured, and no removed block still needs cleanup.
    #[inline]
    pub(crate) fn is_unused(&self) -> bool {
        self.entries.is_empty()
            && !self.needs_cleanup
            && self.removed.leases.is_empty()
            && self.alerts.is_empty()
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        let removed = self.removed.leases.iter().filter_map(|(permit, _)| permit.lease().deadline());
        let entries = self.entries.iter().filter_map(TakeoverEntry::deadline);
        entries.chain(removed).chain(self.alerts.deadline()).chain(self.readiness.deadline()).min()
    }

    /// Adjusts the priority, faults and eligibility in `conditions` of a VRRP instance to the state of its
    /// services.
    pub(crate) fn restrict(&self, slot: usize, instance: &Instance, conditions: &mut InstanceConditions) {
        if let Some(entry) = self.of_member(slot) {
            entry.restrict(instance, self.is_resuming(slot), conditions);
        }
    }

    /// Returns the indices of the instances whose VIPs must wait for services to start.
    pub(crate) fn withheld_members(&self) -> impl Iterator<Item = usize> {
        let closed = self.entries.iter().filter(|entry| !entry.services().permits_vips());
        closed.flat_map(|entry| entry.members().iter().copied())
    }

    /// Applies a configuration. A `vrrp_takeover` block whose name is unchanged keeps its state.
    ///
    /// `state` returns the VRRP state of the instance at an index of `model`.
    pub(crate) fn configure(&mut self, model: &Model, state: impl Fn(usize) -> State) {
        if self.entries.is_empty() && model.takeovers.is_empty() {
            return;
        }
        self.is_dirty = true;
        self.needs_cleanup = true;
        let mut before = std::mem::take(&mut self.entries);
        for settings in &model.takeovers {
            let is_member =
                |slot: &usize| settings.members.iter().any(|name| **name == *model.instances[*slot].name);
            let members: Vec<usize> = (0..model.instances.len()).filter(is_member).collect();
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
        for mut entry in before {
            self.removed.add_lease(&mut entry);
            self.removed.add_fencing(&mut entry);
            for (service, condition) in entry.services().conditions() {
                if condition == Condition::Running {
                    warn!("service {service} is no longer configured, and left as it is");
                }
            }
        }
    }

    /// Passes the state of each etcd lease to its instances during a reload, before any instance acts on the
    /// new configuration.
    pub(crate) fn reapply_leases(&self, view: &dyn InstanceView, out: &mut Vec<TakeoverEffect>) {
        for entry in &self.entries {
            entry.reapply_lease(view, out);
        }
    }

    /// Records the state in which the previous VRRP worker left each service.
    pub(crate) fn inherit_conditions(&mut self, conditions: Vec<(String, Condition)>) {
        self.inherited.conditions = conditions.into_iter().collect();
    }

    pub(crate) fn inherit_takeovers(&mut self, takeovers: Vec<SavedTakeover>) {
        self.inherited.takeovers = takeovers;
    }

    pub(crate) fn inherit_leases(&mut self, leases: Vec<SavedLease>) {
        self.inherited.leases = leases;
    }

    /// Records the services that a reload had removed and the previous VRRP worker could not stop. Each is
    /// given as the name of its `vrrp_takeover` block and a hash of its settings.
    pub(crate) fn inherit_left_running(&mut self, services: &[(String, u64)]) {
        for entry in &mut self.entries {
            let own = services.iter().filter(|(takeover, _)| takeover == entry.name());
            let own = own.map(|(_, service)| *service).collect();
            entry.services_mut().assume_left_running(own);
        }
    }

    /// Resumes the inherited leases and services before the first instance starts. `previous` has the saved
    /// state of each instance, by index.
    pub(crate) fn start(
        &mut self,
        now: Instant,
        model: &Model,
        previous: &[Option<&ResumeState>],
        view: &dyn InstanceView,
        out: &mut Vec<TakeoverEffect>,
    ) {
        let Inherited { conditions, mut takeovers, leases } = std::mem::take(&mut self.inherited);
        let adopted = takeovers.iter().filter_map(SavedTakeover::call);
        self.next_call = adopted.map(|call| call.id.0.wrapping_add(1)).fold(self.next_call, u32::max);
        for entry in &mut self.entries {
            entry.resume_lease(now, &leases, view, out);
            let index = takeovers.iter().position(|saved| saved.name() == entry.name());
            let saved = index.map(|index| takeovers.swap_remove(index));
            self.resuming.extend(entry.resume_services(now, model, previous, saved, &conditions));
        }
    }

    /// Whether the instance at index `slot` continues as MASTER after a restart of the VRRP worker. Only
    /// meaningful until [`Self::finish_start`].
    pub(crate) fn is_resuming(&self, slot: usize) -> bool {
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
            let (id, until) = entry.permit()?.lease().resume_state()?;
            Some((entry.name().to_owned(), id, until))
        })
    }

    /// After a reload, releases removed leases, aborts removed fencing, and unblocks the VIPs of instances
    /// that no longer have services.
    pub(crate) fn clean_up(&mut self, now: Instant, view: &dyn InstanceView, out: &mut Vec<TakeoverEffect>) {
        if std::mem::take(&mut self.needs_cleanup) {
            let free = (0..view.count()).filter(|slot| self.of_member(*slot).is_none());
            out.extend(free.map(|slot| TakeoverEffect::Member(slot, MemberCommand::AllowVips)));
            out.push(TakeoverEffect::NotifyAllGroups);
            self.clear_unneeded_leases(view, out);
            self.end_removed_fencing(out);
        }
        self.release_removed_leases(now, out);
    }

    fn clear_unneeded_leases(&mut self, view: &dyn InstanceView, out: &mut Vec<TakeoverEffect>) {
        let with_lease = self.entries.iter().filter(|entry| entry.needs_lease());
        let leased = with_lease.flat_map(TakeoverEntry::members).map(|slot| view.id(*slot)).collect();
        let before = std::mem::replace(&mut self.leased, leased);
        for slot in 0..view.count() {
            let id = view.id(slot);
            if before.contains(&id) && !self.leased.contains(&id) {
                out.extend([TakeoverEffect::ClearLease(slot), TakeoverEffect::Expire(id, None)]);
            }
        }
    }

    /// Kills the fence agents whose configuration was removed, and replies to the `vrrpd fenced` commands
    /// that no remaining `vrrp_takeover` block will answer.
    fn end_removed_fencing(&mut self, out: &mut Vec<TakeoverEffect>) {
        let orders = std::mem::take(&mut self.removed.fence_orders);
        out.extend(self.fence_calls.merge(orders).map(TakeoverEffect::Fence));
        let mut confirmations = std::mem::take(&mut self.removed.confirmations);
        confirmations.sort_unstable();
        confirmations.dedup_by_key(|(number, _)| *number);
        for (number, takeover) in confirmations {
            let mut pending =
                self.fencings().flat_map(|fencing| fencing.unconfirmed().chain(fencing.confirmed()));
            if !pending.any(|other| other == number) {
                out.push(TakeoverEffect::FenceRemoved(number, takeover));
            }
        }
    }

    fn release_removed_leases(&mut self, now: Instant, out: &mut Vec<TakeoverEffect>) {
        self.removed.leases.retain_mut(|(permit, is_clean)| {
            let query = permit.advance_lease(
                now,
                Intent::Release,
                &mut self.next_query,
                "",
                Duration::ZERO,
                *is_clean,
            );
            out.extend(query.map(TakeoverEffect::Query));
            permit.lease().resume_state().is_some()
        });
    }

    /// Runs one update step for the `vrrp_takeover` block at `index`. Returns whether it changed something,
    /// in which case all steps must run again.
    pub(crate) fn advance(
        &mut self,
        now: Instant,
        index: usize,
        step: TakeoverStep,
        view: &dyn InstanceView,
        out: &mut Vec<TakeoverEffect>,
    ) -> bool {
        let Self { entries, fence_calls, next_call, next_query, is_shutting_down, is_dirty, .. } = self;
        let Some(entry) = entries.get_mut(index) else { return false };
        match step {
            TakeoverStep::Fence => {
                entry.advance_fencing(now, [next_query, next_call], fence_calls, view, out)
            }
            TakeoverStep::SyncLease => entry.sync_lease(view, out),
            TakeoverStep::QueryStore => {
                entry.query_store(now, next_query, view, out);
                false
            }
            TakeoverStep::Services => {
                entry.advance_services(now, *is_shutting_down, next_call, is_dirty, view, out)
            }
            TakeoverStep::Election => entry.update_election(now, out),
        }
    }

    /// Replies to finished `vrrpd fenced` commands, and raises or clears alerts. Call it after
    /// [`Self::advance`] has run for all blocks.
    pub(crate) fn report(&mut self, now: Instant, view: &dyn InstanceView, out: &mut Vec<TakeoverEffect>) {
        self.reply_to_confirmations(out);
        self.alerts.update(now, &self.entries, view, out);
    }

    /// Sends the gratuitous ARPs or neighbor advertisements that are due to announce that all services have
    /// started.
    pub(crate) fn announce_readiness(
        &mut self,
        now: Instant,
        view: &dyn InstanceView,
        out: &mut Vec<TakeoverEffect>,
    ) {
        self.readiness.announce(now, &self.entries, view, out);
    }

    /// Ends the etcd leases that have expired. If the engine `is_running`, the VRRP instances that depend on
    /// them leave MASTER.
    pub(crate) fn expire_leases(
        &mut self,
        now: Instant,
        is_running: bool,
        view: &dyn InstanceView,
        out: &mut Vec<TakeoverEffect>,
    ) {
        for entry in &mut self.entries {
            if entry.permit_mut().is_some_and(|permit| permit.lease_mut().expire_if_due(now)) && is_running {
                entry.sync_lease(view, out);
            }
        }
    }

    /// Shortens the etcd leases by the time for which the machine was suspended.
    pub(crate) fn record_suspend(&mut self, duration: Duration) {
        for permit in self.entries.iter_mut().filter_map(TakeoverEntry::permit_mut) {
            permit.lease_mut().account_for_suspend(duration);
        }
    }

    /// Tests whether etcd would grant a peer the leases that the VRRP instances at the indices `slots` hold.
    pub(crate) fn probe_leases(
        &mut self,
        now: Instant,
        slots: &[usize],
        view: &dyn InstanceView,
        out: &mut Vec<TakeoverEffect>,
    ) {
        for entry in &mut self.entries {
            if entry.members().iter().any(|slot| slots.contains(slot))
                && let Some(permit) = entry.permit_mut().filter(|permit| permit.peer_needs_grant())
            {
                permit.request_probe(now);
                entry.advance_probe(now, &mut self.next_query, view, out);
            }
        }
    }

    /// Passes an etcd response to the component that sent the request: the health probe, fencing or the
    /// lease.
    pub(crate) fn handle_response(&mut self, now: Instant, response: &QueryReply) {
        let mut permits = self.entries.iter_mut().filter_map(TakeoverEntry::permit_mut);
        if permits.any(|permit| permit.handle_probe_response(now, response))
            || self.fencings_mut().any(|fencing| fencing.handle_reply(now, response))
        {
            return;
        }
        let removed = self.removed.leases.iter_mut().map(|(permit, _)| permit);
        for permit in self.entries.iter_mut().filter_map(TakeoverEntry::permit_mut).chain(removed) {
            permit.lease_mut().handle_reply(now, response.clone());
        }
    }

    /// Passes the result of a resource agent or fence agent to the component that started it. The result is
    /// dropped if a reload has removed that component.
    pub(crate) fn handle_call_result(&mut self, now: Instant, id: CallId, result: CallResult) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.services().has_call(id)) {
            entry.services_mut().handle_exit(now, id, result);
            self.is_dirty = true;
        } else if let CallResult::Ended(outcome, _) = result {
            for (id, outcome) in self.fence_calls.handle_exit(id, outcome) {
                let mut fencings = self.entries.iter_mut().filter_map(TakeoverEntry::fencing_mut);
                let _ = fencings.any(|fencing| fencing.handle_exit(now, id, outcome));
            }
        } else if result == CallResult::Postponed {
            for id in self.fence_calls.postponed(id) {
                let mut fencings = self.entries.iter_mut().filter_map(TakeoverEntry::fencing_mut);
                let _ = fencings.any(|fencing| fencing.postpone(now, id));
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
    fn reply_to_confirmations(&mut self, out: &mut Vec<TakeoverEffect>) {
        let is_pending =
            |number: u32| self.fencings().flat_map(Fencing::unconfirmed).any(|other| other == number);
        let mut finished: Vec<u32> =
            self.fencings().flat_map(Fencing::confirmed).filter(|number| !is_pending(*number)).collect();
        finished.sort_unstable();
        finished.dedup();
        for number in finished {
            let mut results: Vec<(Arc<str>, Arc<str>, ConfirmationResult)> = Vec::new();
            for entry in &mut self.entries {
                let name: Arc<str> = entry.name().into();
                let confirmed =
                    entry.fencing_mut().into_iter().flat_map(|fencing| fencing.take_confirmed(number));
                results.extend(confirmed.map(|(node, result)| (name.clone(), node.into(), result)));
            }
            // A node need not be listed in every `vrrp_takeover` block, so it is reported as unknown only if
            // none lists it.
            let is_unknown = |result: &ConfirmationResult| matches!(result, ConfirmationResult::Unknown(_));
            let known: Vec<Arc<str>> = results
                .iter()
                .filter(|(.., result)| !is_unknown(result))
                .map(|(_, node, _)| node.clone())
                .collect();
            results.retain(|(_, node, result)| !is_unknown(result) || !known.contains(node));
            out.push(TakeoverEffect::FenceConfirmed(number, results));
        }
    }

    /// Returns the services of the `vrrp_takeover` block that lists `service`.
    pub(crate) fn of_service(&self, service: &str) -> Option<&Takeover> {
        self.index_of_service(service).map(|index| self.entries[index].services())
    }

    /// Like [`Self::of_service`], but mutable, for a `vrrpd service` command.
    pub(crate) fn of_service_mut(&mut self, service: &str) -> Option<&mut Takeover> {
        let index = self.index_of_service(service)?;
        self.is_dirty = true;
        Some(self.entries[index].services_mut())
    }

    fn index_of_service(&self, service: &str) -> Option<usize> {
        self.entries
            .iter()
            .position(|entry| entry.services().settings().services().any(|own| own.name == service))
    }

    /// Suspends or resumes the monitoring of `service`. Returns whether the service exists.
    pub(crate) fn set_managed(&mut self, service: &str, is_managed: bool) -> bool {
        let exists = self
            .entries
            .iter_mut()
            .any(|entry| entry.services_mut().set_managed(service, is_managed).is_ok());
        self.is_dirty |= exists;
        exists
    }

    /// Continues a shutdown during which the previous VRRP worker died: no service is started any more.
    pub(crate) fn resume_shutdown(&mut self) {
        self.is_shutting_down = true;
    }

    /// Begins to stop the services for a daemon shutdown. Returns whether the shutdown must wait for them.
    pub(crate) fn begin_shutdown(&mut self) -> bool {
        let is_busy = !self.is_idle();
        if is_busy && !self.is_shutting_down {
            info!("services stop first");
        }
        self.is_shutting_down |= is_busy;
        is_busy
    }

    /// Whether a shutdown has been waiting for the services, and all of them have now stopped.
    pub(crate) fn may_finish_shutdown(&self) -> bool {
        self.is_shutting_down && self.is_idle()
    }

    /// Aborts fencing and releases all leases, as the daemon exits.
    pub(crate) fn stop(&mut self, now: Instant, view: &dyn InstanceView, out: &mut Vec<TakeoverEffect>) {
        let mut orders = Vec::new();
        for fencing in self.fencings_mut() {
            fencing.stop(&mut orders);
        }
        out.extend(self.fence_calls.merge(orders).map(TakeoverEffect::Fence));
        for entry in &mut self.entries {
            entry.release_lease(now, &mut self.next_query, view, out);
        }
        for (permit, _) in &mut self.removed.leases {
            permit.lease_mut().abandon_query(now);
        }
        self.release_removed_leases(now, out);
    }

    fn is_idle(&self) -> bool {
        self.entries.iter().all(|entry| entry.services().is_idle())
    }

    fn fencings(&self) -> impl Iterator<Item = &Fencing> {
        self.entries.iter().filter_map(TakeoverEntry::fencing)
    }

    fn fencings_mut(&mut self) -> impl Iterator<Item = &mut Fencing> {
        self.entries.iter_mut().filter_map(TakeoverEntry::fencing_mut)
    }
}
