//! The engine: routes each event to the component that it concerns, and applies the effects that the components request.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, info, warn};
use vrrpd_model::config::virtual_server::{BalancedTraffic, VirtualService};
use vrrpd_model::config::{Model, OwnInterface, Test};
use vrrpd_model::units::{IfIndex, IfName, Instant, LogLimit};

use super::action::{Action, Listen};
use super::check_queue::CheckQueue;
use super::commands::{
    AdminOverride, Clock, CommandEffect, CommandView, Commands, OperatorAction, OperatorCommand,
    OperatorReply, TargetOutcome, Unmanaged,
};
use super::election_coordinator::ElectionCoordinator;
use super::environment::Environment;
use super::event::Event;
use super::host::HostState;
use super::index::Index;
use super::instance_ref::InstanceRef;
use super::instances::Removed;
use super::operator::{Operator, TakeoverView};
use super::outages::Interruption;
use super::own_interfaces::OwnInterfaces;
use super::problems::ProblemView;
use super::reconfiguration::vips_ahead_of;
use super::reload::{ReloadPlan, ReloadStep};
use super::resignations::send_repetitions_last;
use super::resume::Resume;
use super::tracking::Tracking;
use super::view::{EngineView, Stage};
use crate::bfd;
use crate::health::Problem;
use crate::packet::{ClaimKind, Datagram};
use crate::takeover::coordinator::{Context, Coordinator, TakeoverEffect, TakeoverStep};
use crate::takeover::services::Condition;
use crate::track::{Link, LinkAddress};
use crate::vrrp::{
    self, Instance, InstanceId, InterfaceAddress, LeaseStatus, ResumeState, Routing, SendFailure, Slot,
    State, StepDown,
};

/// The smallest change of the wall clock that counts as a jump. A smaller change may be NTP slewing, which
/// adjusts the clock by up to 10 %; the clock is read at least every 2 s.
const MIN_CLOCK_JUMP: Duration = Duration::from_millis(500);

/// Minimum time between two log messages about clock jumps.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The VRRP state of one node. It takes [`Event`]s and returns [`Action`]s, and does no I/O.
#[derive(Debug)]
pub struct Engine {
    /// The running configuration, shared with the snapshots that are taken for dumps.
    model: Arc<Model>,
    index: Index,
    stage: Stage,
    reload: ReloadPlan,
    elections: ElectionCoordinator,
    takeovers: Coordinator,
    operator: Operator,
    host: HostState,
    tracking: Tracking,
    /// The IPVS services that the checker process manages; see [`Self::set_virtual_services`].
    virtual_services: Vec<VirtualService>,
    /// The end of `vrrp_startup_delay`.
    quiet_until: Instant,
    /// The Unix time that corresponds to [`Instant::ZERO`] of the monotonic clock.
    unix_at_zero: Duration,
    /// The earliest of all engine timers except those of the instances. It is cached because periodic
    /// adverts, sent or received, cannot change it.
    other_deadline: Option<Instant>,
    clock_log: LogLimit<()>,
}

/// Creation and queries.
impl Engine {
    /// Creates an engine that only collects state until [`Event::Start`]. `vrrp_startup_delay` counts from `now`.
    pub fn new(model: Model, now: Instant) -> Self {
        let mut engine = Self {
            model: Arc::default(),
            index: Index::default(),
            stage: Stage::Gathering,
            reload: ReloadPlan::default(),
            elections: ElectionCoordinator::default(),
            takeovers: Coordinator::default(),
            operator: Operator::default(),
            host: HostState::new(),
            tracking: Tracking::default(),
            virtual_services: Vec::new(),
            quiet_until: now + model.global.startup_delay,
            unix_at_zero: Duration::ZERO,
            other_deadline: None,
            clock_log: LogLimit::new(LOG_INTERVAL),
        };
        engine.configure(now, model, &mut Vec::new());
        for slot in engine.elections.instances().slots() {
            engine.elections.instances_mut().clear_pending(slot);
        }
        engine
    }

    /// Sets the IPVS services of the virtual servers, which are not in the model because the checker process
    /// manages them. Must precede [`Event::Start`] and each [`Event::Reload`].
    pub fn set_virtual_services(&mut self, services: Vec<VirtualService>) {
        self.virtual_services = services;
        self.index.set_virtual_servers(&self.model, &self.virtual_services);
    }

    /// Returns when to call [`Self::handle`] with [`Event::Due`]; `None` means never.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        match self.stage {
            Stage::Running => {
                Instant::earliest(&[self.elections.instances().deadline(), self.other_deadline])
            }
            Stage::HandingOver => self.elections.stop_deadline(),
            Stage::Gathering | Stage::Stopped => None,
        }
    }

    /// Returns one page of this node's health problems, starting at the cursor `first`, and the cursor of the next page.
    /// The first page starts at 0. Several pages may report the same problem; see [`crate::health::merge`].
    pub fn problems(&self, now: Instant, first: usize) -> (Vec<Problem>, Option<usize>) {
        let engine = self.view();
        if engine.stage == Stage::Running {
            ProblemView { now, engine }.page(first)
        } else {
            (Vec::new(), None)
        }
    }

    /// Returns a time before the next takeover at which the process should wake up, only to report a delay as
    /// [`Event::WokeLate`]. It may have passed.
    pub fn pause_check(&self) -> Option<Instant> {
        self.elections.instances().pause_check()
    }

    /// Whether the shutdown that [`Event::Stop`] began is complete.
    pub fn is_finished(&self) -> bool {
        self.stage == Stage::Stopped
    }

    /// Whether the shutdown has reached the instances. Reloads, commands and changes of the host are then ignored.
    #[inline]
    pub fn is_stopping(&self) -> bool {
        matches!(self.stage, Stage::HandingOver | Stage::Stopped)
    }

    /// Whether a reload has steps left. They run on the following [`Event::Due`]s.
    pub fn is_reloading(&self) -> bool {
        !self.reload.is_empty()
    }

    fn is_running(&self) -> bool {
        self.stage == Stage::Running
    }

    pub fn model(&self) -> &Model {
        &self.model
    }

    /// Returns the packets that the virtual servers receive, including those of [`Self::set_virtual_services`].
    pub fn balanced_traffic(&self) -> &BalancedTraffic {
        self.index.balanced_traffic()
    }

    /// Returns the instances in configuration order.
    pub fn instances(&self) -> impl Iterator<Item = &Instance> {
        self.elections.instances().iter()
    }

    /// Returns the IDs of the instances in configuration order.
    pub fn ids(&self) -> impl Iterator<Item = InstanceId> {
        self.elections.instances().ids()
    }

    /// Returns the view that answers all other queries.
    pub fn view(&self) -> EngineView<'_> {
        EngineView {
            model: &self.model,
            index: &self.index,
            stage: self.stage,
            host: &self.host,
            tracking: &self.tracking,
            instances: self.elections.instances(),
            groups: self.elections.groups(),
            impairments: self.elections.impairments(),
            drains: self.elections.drains(),
            hiccups: self.elections.outages().hiccups(),
            operator: &self.operator,
            takeovers: &self.takeovers,
            unix_at_zero: self.unix_at_zero,
        }
    }

    /// Returns whether [`EngineView::taps`] may have changed since the last call.
    pub fn take_taps_changed(&mut self) -> bool {
        self.elections.instances_mut().take_changed()
    }

    /// Whether [`Self::take_first_successes`], [`Self::take_replies`], [`Self::take_admin_states`],
    /// [`Self::take_unmanaged`] or [`Self::take_interruptions`] has anything to return.
    pub fn has_updates(&self) -> bool {
        self.tracking.has_first_successes()
            || self.operator.has_updates()
            || self.elections.outages().has_observations()
    }

    /// Returns the outages, hiccups and departures from MASTER since the last call.
    pub fn take_interruptions(&mut self) -> Vec<(InstanceId, Interruption)> {
        self.elections.outages_mut().take_observations()
    }

    /// Returns the track scripts that have succeeded for the first time since the last call. Until its first
    /// success, such a script did not affect its instances.
    pub fn take_first_successes(&mut self) -> Vec<Test> {
        self.tracking.take_first_successes()
    }

    /// Returns the replies to the operator commands that have ended since the last call, each with its
    /// command's ID.
    pub fn take_replies(&mut self) -> Vec<(u32, OperatorReply)> {
        self.operator.commands_mut().take_replies()
    }

    /// Returns the administrative states to save, if they have changed since the last call.
    pub fn take_admin_states(&mut self) -> Option<Vec<(InstanceRef, AdminOverride)>> {
        self.operator.admin_mut().take_changed(&self.model, self.elections.instances())
    }

    /// Returns the unmanaged services, if they have changed since the last call.
    pub fn take_unmanaged(&mut self) -> Option<Unmanaged> {
        self.operator.services_mut().take_changed()
    }

    /// Corrects the counters of sent adverts. This is no event, so that no status request sees the wrong count.
    pub fn record_send_failures(&mut self, failures: &[(InstanceId, SendFailure)]) {
        let instances = self.elections.instances_mut();
        let ids: Vec<_> = failures.iter().map(|(id, _)| *id).collect();
        let slots: BTreeMap<_, _> =
            instances.slots_of(&ids).into_iter().map(|slot| (instances.id(slot), slot)).collect();
        for (id, failure) in failures {
            if let Some(&slot) = slots.get(id) {
                instances[slot].record_send_failure(*failure);
            }
        }
    }

    /// Returns the name and state of every service, if any `vrrp_takeover` block has changed since the last
    /// call.
    pub fn take_services(&mut self) -> Option<Vec<(String, Condition)>> {
        // Before `Event::Start`, only the state that the previous VRRP process saved is valid.
        (self.stage != Stage::Gathering && self.takeovers.take_dirty())
            .then(|| self.view().services().collect())
    }
}

/// Methods that pass each incoming event to its handler.
impl Engine {
    /// Handles one event that happened at `now`, and appends the resulting actions to `out`. Never blocks or fails.
    #[inline]
    pub fn handle(&mut self, now: Instant, event: Event<'_>, out: &mut Vec<Action>) {
        if self.is_stopping() {
            return self.continue_stop(now, event, out);
        }
        match &event {
            Event::Due if self.advertise_fast(now, out) => {}
            Event::Packet(listen, datagram) if self.receive_fast(now, *listen, datagram) => {}
            _ => self.dispatch(now, event, out),
        }
    }

    /// The fast path of a master: sends the periodic adverts. Returns `false` if anything else is due.
    fn advertise_fast(&mut self, now: Instant, out: &mut Vec<Action>) -> bool {
        self.other_deadline.is_none_or(|at| at > now)
            && self.is_running()
            && !self.needs_every_event()
            && self.elections.instances_mut().advertise_fast(now, out)
    }

    fn receive_fast(&mut self, now: Instant, listen: Listen, datagram: &Datagram<'_>) -> bool {
        !self.needs_every_event()
            && self.elections.receive_fast(now, listen, datagram, &self.index, self.host.interfaces())
    }

    /// Whether `vrrp_takeover` blocks or switchovers must be advanced after each event. If so, periodic
    /// adverts cannot take the fast path.
    fn needs_every_event(&self) -> bool {
        self.has_takeovers() || self.operator.commands().is_active()
    }

    // Not inlined, so that the fast paths need neither its code nor its stack frame.
    #[inline(never)]
    fn dispatch(&mut self, now: Instant, event: Event<'_>, out: &mut Vec<Action>) {
        let first = out.len();
        self.expire_leases(now, out);
        match event {
            Event::Prepare(wanted) => self.prepare_interfaces(wanted, out),
            Event::Start(resume) => self.start(now, resume, out),
            Event::Due => self.run_timers(now, out),
            Event::Packet(listen, datagram) => {
                let is_timer_only =
                    self.with_elections(now, out, |all, cx| all.receive(listen, &datagram, cx));
                if is_timer_only && !self.needs_every_event() {
                    return;
                }
            }
            Event::Tapped(interface, datagram) => {
                self.with_elections(now, out, |all, cx| all.count_tapped(interface, &datagram, cx))
            }
            Event::Link(link) => self.update_link(now, link, out),
            Event::LinkGone(index) => self.remove_link(now, index, out),
            Event::Address(address) => self.on_address_added(now, address, out),
            Event::AddressGone(address) => self.on_address_deleted(now, &address, false, out),
            Event::ManagerRemovedAddress(address) => self.on_address_deleted(now, &address, true, out),
            Event::SecondaryGone(address) => self.on_secondary_deleted(now, &address, out),
            Event::Claimed(interface, message) => {
                self.with_elections(now, out, |all, cx| all.handle_claim(interface, &message, cx));
                if message.received.kind != ClaimKind::Probe {
                    let instances = self.elections.instances();
                    self.operator.commands_mut().record_announcement(interface, &message.received, instances);
                }
            }
            Event::RoutingGone(routing) => self.on_routing_deleted(now, &routing, false, out),
            Event::ManagerRemovedRouting(routing) => self.on_routing_deleted(now, &routing, true, out),
            Event::ScriptStarted(id) => self.tracking.record_script_start(now, id),
            Event::ScriptPostponed(id) => self.tracking.record_script_postponed(now, id),
            Event::ScriptEnded(id, outcome, output) => {
                let affected = self.tracking.record_script_exit(now, id, outcome, output);
                self.reassess_all(now, affected, out);
            }
            // The probes of a service fail once the shutdown has stopped it, which is no reason to enter FAULT.
            Event::Probed(_) if self.takeovers.is_shutting_down() => {}
            Event::Probed(results) => {
                let affected =
                    self.tracking.record_probe_results(now, results, self.elections.instances(), out);
                self.reassess_all(now, affected, out);
            }
            Event::ProbesExpected => self.tracking.probe_deadlines().expect(now),
            Event::ProbesSuspended => self.tracking.probe_deadlines().suspend(),
            Event::AgentFinished(id, result) => self.takeovers.handle_call_result(now, id, result),
            Event::EtcdResponse(response) => self.takeovers.handle_response(now, &response),
            Event::File { path, value } => {
                let affected = self.tracking.record_file_value(path, value);
                self.reassess_all(now, affected, out);
            }
            Event::Processes { of, count } => {
                let affected = self.tracking.record_process_count(now, of, count);
                self.reassess_all(now, affected, out);
            }
            Event::Bfd(update) => self.on_bfd_update(now, update, out),
            Event::Listening(listen) => {
                self.with_elections(now, out, |all, cx| all.on_socket_opened(listen, cx))
            }
            Event::ListenFailed(listen) => {
                self.with_elections(now, out, |all, cx| all.on_socket_failed(listen, cx))
            }
            Event::WokeLate(delay) => self.on_late_wakeup(now, delay),
            Event::Suspended(duration) => self.on_suspend(now, duration, out),
            Event::Clock(unix_at_zero) => self.set_clock(now, unix_at_zero, out),
            Event::Ipvs(status) => {
                self.host.set_balancer(status);
                self.reassess_all(now, self.elections.instances().slots(), out);
            }
            Event::Drain(event) => self.with_elections(now, out, |all, cx| all.handle_drain_event(event, cx)),
            Event::Reload(model) => self.begin_reload(now, *model, out),
            Event::Command(command) => self.accept_command(now, command, out),
            Event::ReportedMaster { instance, master } => self.on_reported_master(now, instance, master, out),
            Event::ClearCounters => {
                self.elections.instances_mut().iter_mut().for_each(Instance::clear_counters)
            }
            Event::Stop if !self.model.global.process.keep_at_stop && self.takeovers.begin_shutdown() => {
                // Probe results are ignored while the services are stopping.
                self.tracking.probe_deadlines().suspend();
            }
            Event::Stop => self.stop(now, out),
        }
        self.finish_event(now, out);
        send_repetitions_last(&mut out[first..]);
    }

    /// Lets `vrrp_takeover` blocks and operator commands react to an event, and updates the cached deadline.
    fn finish_event(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.has_takeovers() {
            self.advance_takeovers(now, out);
        }
        // The coordinator runs after each step of a switchover, because the peer waits only briefly for the
        // lease to be released.
        while self.is_running() && self.advance_commands(now, out) && self.has_takeovers() {
            self.advance_takeovers(now, out);
        }
        self.run_coordinator(now, out, |takeovers, cx| takeovers.announce_readiness(cx));
        self.operator.finish_service_commands(now, &self.takeovers);
        self.with_elections(now, out, ElectionCoordinator::review_failures);
        self.other_deadline = Instant::earliest(&[
            self.host.deadline(),
            self.tracking.deadline(),
            self.elections.pacing_mut().deadline(),
            self.elections.leftover_search().deadline(),
            self.is_reloading().then_some(now),
            self.elections.drains().deadline(),
            self.operator.deadline(),
            self.takeovers.deadline(),
        ]);
    }

    /// Runs all expired timers. A timer whose result can affect another timer runs first.
    fn run_timers(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.host.own_interfaces().deadline().is_some_and(|at| at <= now) {
            self.host.ensure_own_interfaces(now, out);
        }
        self.with_elections(now, out, ElectionCoordinator::run_timers);
        while let Some(affected) = self.tracking.run_next_quorum(now) {
            self.reassess_all(now, affected, out);
        }
        for link in self.host.take_delayed_links(now) {
            let name = link.name.clone();
            self.host.interfaces_mut().insert(link);
            self.on_interface_change(now, &name, out);
        }
        self.finish_reconfiguration(now, out);
        // This follows the instance timers, so that a stalled master has noticed its stall and does not
        // announce.
        self.elections.send_paced_announcements(now, out);
        self.with_elections(now, out, ElectionCoordinator::probe_for_leftover);
        self.with_elections(now, out, ElectionCoordinator::run_drain_timers);
        for _ in 0..CheckQueue::BATCH {
            let Some(affected) = self.tracking.run_next_check(now, out) else { break };
            self.reassess_all(now, affected, out);
        }
        let affected = self.tracking.expire_probes(now, out);
        self.reassess_all(now, affected, out);
        let expired = self.operator.admin_mut().expire(now, &self.model, self.elections.instances());
        self.with_elections(now, out, |all, cx| all.apply_admin_states(&expired, cx));
        self.operator.services_mut().expire(now, &mut self.takeovers);
        self.continue_reload(now, out);
    }

    /// Calls `act` on the elections, with access to the rest of the engine.
    fn with_elections<T>(
        &mut self,
        now: Instant,
        out: &mut Vec<Action>,
        act: impl FnOnce(&mut ElectionCoordinator, &mut Environment<'_>) -> T,
    ) -> T {
        let Self { elections, model, index, host, tracking, operator, takeovers, .. } = self;
        let mut cx = Environment { now, model, index, host, tracking, operator, takeovers, out };
        act(elections, &mut cx)
    }

    fn run_instance(
        &mut self,
        now: Instant,
        slot: Slot,
        out: &mut Vec<Action>,
        act: impl FnOnce(&mut Instance, &mut Vec<vrrp::Action>),
    ) {
        self.with_elections(now, out, |all, cx| all.run_instance(slot, cx, act));
    }

    /// Recomputes the priority and faults of the given instances. Does nothing before [`Event::Start`].
    fn reassess_all(&mut self, now: Instant, slots: impl IntoIterator<Item = Slot>, out: &mut Vec<Action>) {
        if self.is_running() {
            for slot in slots {
                self.with_elections(now, out, |all, cx| all.reassess_tracked(slot, cx));
            }
        }
    }
}

/// Methods that start, reload and shut down the VRRP engine.
impl Engine {
    /// Applies the configuration `model` to the engine's components, and returns the instances and the VMAC and ipvlan
    /// interfaces that it removes. No instance changes state yet.
    fn configure(
        &mut self,
        now: Instant,
        model: Model,
        out: &mut Vec<Action>,
    ) -> (Vec<Removed>, Vec<Arc<OwnInterface>>) {
        self.tracking.configure(now, &model, out);
        let removed = self.elections.configure(now, &model, |settings| {
            let mut instance = Instance::new(settings, self.quiet_until);
            instance.set_clock(self.unix_at_zero);
            instance
        });
        for slot in self.elections.masters() {
            self.tracking.waive_init_fail(slot);
        }
        self.takeovers.configure(&model, |slot| self.elections.instances()[slot].state());
        let removed_interfaces = self.host.configure(&model, out);
        self.elections.pacing_mut().set(now, &model.announce_limits, self.host.interfaces(), out);
        self.index = Index::new(&model, &self.virtual_services);
        self.model = Arc::new(model);
        (removed, removed_interfaces)
    }

    /// Creates the VMAC and ipvlan interfaces that the next start or reload needs.
    fn prepare_interfaces(&self, wanted: &[OwnInterface], out: &mut Vec<Action>) {
        // Before the start no interface is in use, so all of them may be changed.
        let none = OwnInterfaces::default();
        let in_use = if self.stage == Stage::Gathering { &none } else { self.host.own_interfaces() };
        in_use.prepare(wanted, self.host.interfaces(), out);
    }

    /// Starts every instance, in the state that the previous VRRP process left if there was one.
    fn start(&mut self, now: Instant, resume: &Resume, out: &mut Vec<Action>) {
        let Resume {
            instances,
            groups,
            admin_states,
            unmanaged,
            checks,
            services,
            left_running,
            takeovers,
            leases,
            drains: _,
            drain_progress: _,
            delayed_drain_scripts: _,
            is_stopping,
        } = resume;
        self.restore_admin_states(admin_states);
        self.operator.services_mut().restore(unmanaged.clone());
        self.tracking.resume_checks(checks);
        self.elections.groups_mut().resume(groups);
        self.takeovers.inherit_left_running(left_running);
        if *is_stopping {
            self.takeovers.resume_shutdown();
            self.tracking.cancel_first_runs();
        }
        self.stage = Stage::Running;
        self.operator.synchronize(self.clock(now, Duration::ZERO));
        self.host.start(now, &self.model, out);
        let mut by_key: HashMap<_, VecDeque<&ResumeState>> = HashMap::new();
        for state in instances {
            by_key.entry(&state.key).or_default().push_back(state);
        }
        let previous: Vec<Option<&ResumeState>> = self
            .instances()
            .map(|instance| by_key.get_mut(&instance.settings().key())?.pop_front())
            .collect();

        let model = self.model.clone();
        self.run_coordinator(now, out, |coordinator, cx| {
            coordinator.start(&model, &previous, services, takeovers, leases, cx)
        });
        self.elections.withhold_vips(now, &self.takeovers);
        self.operator.services_mut().apply_unmanaged(&mut self.takeovers);
        for (slot, saved) in Slot::enumerate(&previous) {
            let was_master = saved.is_some_and(|saved| saved.state == State::Master);
            if was_master || self.takeovers.is_resuming(slot) {
                self.tracking.assume_no_faults(slot);
            }
            self.operator.admin_mut().await_master(now, self.elections.instances().id(slot), was_master);
        }
        self.with_elections(now, out, |all, cx| all.start(&previous, cx));
        self.with_elections(now, out, |all, cx| all.resume_drains(resume, cx));
        self.takeovers.finish_start();
    }

    /// Switches to `model`. An instance that both configurations have keeps its state and misses no advert.
    fn begin_reload(&mut self, now: Instant, model: Model, out: &mut Vec<Action>) {
        self.finish_reload(now, out);
        let admin_states = self.operator.admin().before_reload(&self.model, self.elections.instances());
        let (removed, removed_interfaces) = self.configure(now, model, out);
        self.restore_admin_states(&admin_states);
        self.operator.services_mut().apply_unmanaged(&mut self.takeovers);
        self.elections.withhold_vips(now, &self.takeovers);
        self.run_coordinator(now, out, |takeovers, cx| takeovers.reapply_leases(cx));
        self.with_elections(now, out, |all, cx| all.assess_groups(cx));
        self.reload = ReloadPlan::new(&self.model, self.elections.instances(), removed, removed_interfaces);
        self.continue_reload(now, out);
    }

    fn restore_admin_states(&mut self, saved: &[(InstanceRef, AdminOverride)]) {
        let Self { model, elections, operator, .. } = self;
        operator.admin_mut().restore(saved, model, elections.instances(), elections.groups());
    }

    fn continue_reload(&mut self, now: Instant, out: &mut Vec<Action>) {
        for step in self.reload.next_batch() {
            if let ReloadStep::Stop(removed) = &step {
                self.takeovers.forget_alerts(removed.id);
            }
            self.with_elections(now, out, |all, cx| all.run_reload_step(step, cx));
        }
    }

    /// Completes a reload in progress, for operations that need all instances to run the same configuration.
    fn finish_reload(&mut self, now: Instant, out: &mut Vec<Action>) {
        while self.is_reloading() {
            self.continue_reload(now, out);
        }
    }

    fn stop(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.finish_reload(now, out);
        self.with_elections(now, out, ElectionCoordinator::begin_stop);
        self.run_coordinator(now, out, |takeovers, cx| takeovers.stop(cx));
        self.stage = Stage::HandingOver;
        self.finish_stop(out);
    }

    /// Passes an event to the masters that are waiting for their successors, and to the drains.
    fn continue_stop(&mut self, now: Instant, event: Event<'_>, out: &mut Vec<Action>) {
        if self.is_finished() {
            return;
        }
        match event {
            Event::Packet(listen, datagram) => {
                self.with_elections(now, out, |all, cx| all.receive(listen, &datagram, cx));
                self.finish_stop(out);
            }
            Event::Claimed(interface, message) => {
                self.with_elections(now, out, |all, cx| all.handle_claim(interface, &message, cx));
            }
            Event::Due => {
                self.with_elections(now, out, ElectionCoordinator::continue_stop);
                self.finish_stop(out);
            }
            Event::Drain(event) => {
                self.with_elections(now, out, |all, cx| all.handle_drain_event(event, cx));
                self.finish_stop(out);
            }
            _ => {}
        }
    }

    /// Completes the shutdown, unless clients still need the static routes and the VMAC interfaces.
    fn finish_stop(&mut self, out: &mut Vec<Action>) {
        if !self.elections.has_stopped() {
            return;
        }
        self.host.remove_statics(out);
        self.tracking.stop(out);
        out.extend(self.host.own_interfaces().all().map(Action::RemoveInterface));
        self.stage = Stage::Stopped;
    }
}

/// Changes on the host: links, addresses, routes, BFD sessions and clocks.
impl Engine {
    /// Records the state of a link. A change between up and down takes effect after its configured delay.
    fn update_link(&mut self, now: Instant, mut link: Link, out: &mut Vec<Action>) {
        let came_up = self.host.delay_link(now, &mut link, &self.index, self.is_running());
        let index = link.index;
        for name in self.host.interfaces_mut().insert(link).iter() {
            self.on_interface_change(now, name, out);
        }
        // The kernel drops the IPv6 addresses of a link that goes down, even if a delay hides the change from the instances.
        if came_up {
            self.host.statics().restore_on(index, out);
        }
    }

    fn remove_link(&mut self, now: Instant, index: IfIndex, out: &mut Vec<Action>) {
        self.elections.pacing_mut().forget_interface(index);
        if let Some(name) = self.host.remove_link(index) {
            self.on_interface_change(now, &name, out);
        }
    }

    /// Handles a change of the interface `name` or of an address on it.
    fn on_interface_change(&mut self, now: Instant, name: &IfName, out: &mut Vec<Action>) {
        if !self.is_running() {
            return;
        }
        self.host.ensure_own_interfaces_on(now, name, out);
        if self.index.has_statics_on(name) {
            self.host.update_statics(&self.model, out);
        }
        let affected = [self.index.on_interface(name), self.index.tracking_source()].concat();
        self.reassess_all(now, affected, out);
    }

    /// Handles an added or removed interface address. For a VIP, only the instances with `track_src_ip` recompute their
    /// priority and faults. Doing that for all instances would take quadratic time when a master adds thousands of
    /// VIPs.
    fn on_address_change(&mut self, now: Instant, name: &IfName, address: IpAddr, out: &mut Vec<Action>) {
        if !self.index.is_vip(address) {
            if let Some(interface) = self.host.interfaces().by_name(name).map(|link| link.index) {
                let has_own_address =
                    self.host.interfaces().addresses_on(interface).any(|(one, _)| !self.index.is_vip(one));
                self.host.reconfiguration_mut().update_activation(interface, has_own_address);
            }
            self.on_interface_change(now, name, out);
            self.reassess_all(now, self.index.with_source(address).to_vec(), out);
        } else if self.is_running() {
            self.host.ensure_own_interfaces_on(now, name, out);
            self.reassess_all(now, self.index.tracking_source().to_vec(), out);
        }
    }

    fn on_address_added(&mut self, now: Instant, added: LinkAddress, out: &mut Vec<Action>) {
        let has_returned = self.host.reconfiguration().affects(added.interface)
            && !self.index.is_vip(added.address)
            && !self.host.interfaces().has_address(added.interface, added.address);
        let Some(name) = self.host.interfaces_mut().insert_address(added) else { return };
        self.host.reconfiguration_mut().record_added(added.address);
        self.on_address_change(now, &name, added.address, out);
        if !has_returned {
            return;
        }
        for slot in self.elections.instances().slots() {
            let vips =
                vips_ahead_of(&added, self.elections.instances()[slot].vips().held(), self.host.interfaces());
            if !vips.is_empty() {
                let actions = [vrrp::Action::RemoveAddresses(vips.clone()), vrrp::Action::AddAddresses(vips)];
                self.run_instance(now, slot, out, |_, out| out.extend(actions));
            }
        }
    }

    /// Handles an address that another program deleted. An instance that loses a tracked VIP leaves MASTER,
    /// unless that program is a network manager.
    fn on_address_deleted(
        &mut self,
        now: Instant,
        deleted: &LinkAddress,
        by_manager: bool,
        out: &mut Vec<Action>,
    ) {
        let Some(name) = self.host.interfaces_mut().remove_address(deleted) else { return };
        let address = deleted.address;
        let interface = self.host.interfaces().by_name(&name).map(|link| link.index);
        let key = interface.zip(Some(address));
        let is_deleted = |vip: &InterfaceAddress| !vip.address.no_track && Some(vip.key()) == key;
        for slot in self.index.on_interface(&name).to_vec() {
            if self.elections.instances()[slot].vips().held().iter().any(is_deleted) {
                self.with_elections(now, out, |all, cx| {
                    all.on_resource_deleted(slot, "a VIP", &address, by_manager, cx)
                });
                let recurring = interface.filter(|index| self.host.removals_mut().record(now, *index));
                out.extend(recurring.map(Action::ReportRemover));
            }
        }
        let is_used = !self.index.on_interface(&name).is_empty() || !self.index.tracking_source().is_empty();
        if by_manager && is_used && !self.index.is_vip(address) {
            self.host.reconfiguration_mut().record_own_address(now, deleted.interface, address);
        }
        self.host.statics().on_address_deleted(deleted, out);
        self.on_address_change(now, &name, address, out);
    }

    /// Restores an address that the kernel removed with the primary address of its subnet, as happens when DHCP assigns
    /// another address. No instance leaves MASTER for it.
    fn on_secondary_deleted(&mut self, now: Instant, deleted: &LinkAddress, out: &mut Vec<Action>) {
        let Some(name) = self.host.interfaces_mut().remove_address(deleted) else { return };
        let address = deleted.address;
        let mut is_restored = self.host.statics().restore_address(deleted, out);
        for slot in self.index.on_interface(&name).to_vec() {
            self.run_instance(now, slot, out, |instance, out| {
                is_restored |= instance.vips().restore_address(deleted.interface, address, out);
            });
        }
        if is_restored {
            self.host.log_restored_secondary(now, &name, address);
        }
        self.on_address_change(now, &name, address, out);
    }

    /// Handles a route or rule that another program deleted. The instance that added it leaves MASTER,
    /// unless that program is a network manager. A static route or rule is restored.
    fn on_routing_deleted(
        &mut self,
        now: Instant,
        deleted: &Routing,
        by_manager: bool,
        out: &mut Vec<Action>,
    ) {
        for slot in self.elections.instances().slots() {
            if self.elections.instances()[slot].vips().held_routing().contains(deleted) {
                let kind = format!("virtual {deleted}");
                self.with_elections(now, out, |all, cx| {
                    all.on_resource_deleted(slot, &kind, deleted, by_manager, cx)
                });
            }
        }
        self.host.statics().on_routing_deleted(deleted, out);
    }

    /// Restores what a network manager has removed from masters, and faults those whose source address has not returned.
    fn finish_reconfiguration(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.host.expire_sources(now, &self.model) {
            self.reassess_all(now, self.elections.instances().slots(), out);
        }
        let Some(masters) = self.host.reconfiguration_mut().take_due(now) else { return };
        for slot in self.elections.instances().slots() {
            if masters.contains(&self.elections.instances().id(slot)) {
                let why = "a network manager removed a VIP, route or rule; restoring it";
                self.run_instance(now, slot, out, |instance, out| instance.restore_resources(now, why, out));
            }
        }
    }

    fn on_bfd_update(&mut self, now: Instant, update: bfd::SessionUpdate, out: &mut Vec<Action>) {
        let bfd::SessionUpdate { name, up, sent } = update;
        let affected = self.tracking.record_session(&name, up);
        if !self.is_running() {
            return;
        }
        let (state, latency) = (if up { "Up" } else { "Down" }, now.since(sent).as_micros());
        debug!("Received BFD event: instance {name} is in state {state} (delivered in {latency} usec)");
        for slot in affected {
            let (instance, state) = (&self.model.instances[slot].name, if up { "UP" } else { "DOWN" });
            info!("VRRP_Instance({instance}) Tracked BFD instance {name} is {state}");
            self.with_elections(now, out, |all, cx| all.reassess_tracked(slot, cx));
        }
    }

    fn on_late_wakeup(&mut self, now: Instant, delay: Duration) {
        self.tracking.probe_deadlines().record_stall(now, delay);
        let instances = self.elections.instances_mut();
        for slot in instances.slots() {
            if instances[slot].election_mut().handle_late_wakeup(now, delay) {
                instances.reschedule(slot);
            }
        }
    }

    /// Handles a resume from suspend. A master that was suspended for longer than its peers' timeout listens
    /// for a new master before it advertises.
    fn on_suspend(&mut self, now: Instant, duration: Duration, out: &mut Vec<Action>) {
        // Added here, so that the `Event::Clock` that follows is not taken for a jump.
        self.unix_at_zero += duration;
        self.operator.synchronize(self.clock(now, duration));
        if !self.is_running() {
            return;
        }
        warn!("this host was suspended for {:.1} s", duration.as_secs_f64());
        self.takeovers.record_suspend(duration);
        self.expire_leases(now, out);
        for slot in self.elections.masters() {
            self.with_elections(now, out, |all, cx| {
                all.run_member(slot, StepDown::Silent, cx, |instance, out| {
                    instance.run_election(now, out, |one, out| one.handle_suspend(now, duration, out))
                })
            });
        }
    }

    /// Handles a change of the wall clock.
    ///
    /// After a jump, masters announce their VIPs again: a hypervisor may have paused this machine, and a peer may have
    /// been MASTER meanwhile. Nothing more disruptive is done, because an administrator who sets the clock causes the
    /// same jump.
    fn set_clock(&mut self, now: Instant, unix_at_zero: Duration, out: &mut Vec<Action>) {
        let before = std::mem::replace(&mut self.unix_at_zero, unix_at_zero);
        for instance in self.elections.instances_mut().iter_mut() {
            instance.set_clock(unix_at_zero);
        }
        self.operator.synchronize(self.clock(now, Duration::ZERO));
        let jump = unix_at_zero.abs_diff(before);
        if before.is_zero() || jump < MIN_CLOCK_JUMP || !self.is_running() {
            return;
        }
        let first = out.len();
        for slot in self.elections.masters() {
            self.run_instance(now, slot, out, |instance, out| instance.handle_clock_jump(now, jump, out));
        }
        if out.len() > first
            && let Some(suppressed) = self.clock_log.admit(now, &())
        {
            info!(
                "the wall clock jumped by {:.1} s, so this host may have been paused; announcing the VIPs \
                 again{suppressed}",
                jump.as_secs_f64()
            );
        }
    }

    fn clock(&self, now: Instant, suspended: Duration) -> Clock {
        Clock { now, unix_at_zero: self.unix_at_zero, suspended }
    }
}

/// `vrrp_takeover` blocks: running their coordinator and applying its effects.
impl Engine {
    fn has_takeovers(&self) -> bool {
        self.is_running() && !self.takeovers.is_unused()
    }

    /// Handles expired etcd leases. Runs before every event, so that no instance advertises or announces a
    /// VIP after its lease has expired.
    fn expire_leases(&mut self, now: Instant, out: &mut Vec<Action>) {
        let is_running = self.is_running();
        self.run_coordinator(now, out, |takeovers, cx| takeovers.expire_leases(is_running, cx));
    }

    /// Advances each `vrrp_takeover` block until it has to wait, and completes a shutdown that was waiting
    /// for services.
    fn advance_takeovers(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.is_reloading() {
            return;
        }
        self.run_coordinator(now, out, |takeovers, cx| takeovers.clean_up(cx));
        for index in 0..self.takeovers.entries().len() {
            let mut has_progressed = true;
            while std::mem::take(&mut has_progressed) {
                for step in TakeoverStep::ROUND {
                    has_progressed |=
                        self.run_coordinator(now, out, |takeovers, cx| takeovers.advance(index, step, cx));
                }
            }
        }
        self.run_coordinator(now, out, |takeovers, cx| takeovers.report(cx));
        if self.takeovers.may_finish_shutdown() {
            self.stop(now, out);
        }
    }

    /// Calls `act` on the coordinator of the `vrrp_takeover` blocks with a view of the instances, then
    /// applies the effects that it returned.
    fn run_coordinator<T>(
        &mut self,
        now: Instant,
        out: &mut Vec<Action>,
        act: impl FnOnce(&mut Coordinator, &mut Context<'_>) -> T,
    ) -> T {
        let unix_time = self.unix_at_zero + now.since(Instant::ZERO);
        let view = TakeoverView::new(self.elections.instances(), &self.operator, unix_time);
        let mut cx = Context { now, view: &view, effects: Vec::new() };
        let result = act(&mut self.takeovers, &mut cx);
        for effect in cx.effects {
            self.apply_takeover_effect(now, effect, out);
        }
        result
    }

    fn apply_takeover_effect(&mut self, now: Instant, effect: TakeoverEffect, out: &mut Vec<Action>) {
        let instances = self.elections.instances_mut();
        match effect {
            TakeoverEffect::Service(call) => out.push(Action::Service(call)),
            TakeoverEffect::Fence(call) => out.push(Action::Fence(call)),
            TakeoverEffect::Query(query) => out.push(Action::QueryEtcd(query)),
            TakeoverEffect::Expire(id, at) => out.push(Action::Expire(id, at)),
            TakeoverEffect::AnnounceReady(vip) => out.push(Action::AnnounceByReply(vip)),
            TakeoverEffect::SetLease { slot, is_valid, is_without_etcd } => {
                instances[slot].election_mut().lease_mut().set(is_valid, is_without_etcd);
                instances.reschedule(slot);
            }
            TakeoverEffect::ClearLease(slot) => {
                *instances[slot].election_mut().lease_mut() = LeaseStatus::Unneeded;
                instances.reschedule(slot);
            }
            TakeoverEffect::ClearDoubt(slot) => instances[slot].election_mut().lease_mut().set_doubted(false),
            TakeoverEffect::Member(slot, command) => {
                self.with_elections(now, out, |all, cx| all.run_member_command(slot, command, cx));
            }
            TakeoverEffect::Reassess(slot) => {
                self.with_elections(now, out, |all, cx| all.reassess_without_group(slot, cx))
            }
            TakeoverEffect::NotifyGroup(slot) => self.elections.notify_group(slot, out),
            TakeoverEffect::NotifyAllGroups => self.elections.notify_all_groups(out),
            TakeoverEffect::FenceConfirmed(number, results) => {
                let outcomes = results
                    .into_iter()
                    .map(|fenced| (fenced.takeover, TargetOutcome::Fenced(fenced.node, fenced.result)));
                self.operator.reply(number, OperatorReply::Ended(outcomes.collect()));
            }
            TakeoverEffect::FenceRemoved(number, name) => {
                self.operator.reply(number, OperatorReply::Ended(vec![(name, TargetOutcome::Removed)]));
            }
        }
    }
}

/// Operator commands: running them and applying their effects.
impl Engine {
    fn accept_command(&mut self, now: Instant, mut command: OperatorCommand, out: &mut Vec<Action>) {
        self.finish_reload(now, out);
        if let Some(info) = command.info.synchronized(self.clock(now, Duration::ZERO)) {
            command.info = info;
        }
        if command.action == OperatorAction::ConfirmFenced {
            if !self.takeovers.confirm_fenced(now, command.id, &command.names) {
                let outcomes = vec![("".into(), TargetOutcome::NoFence)];
                self.operator.reply(command.id, OperatorReply::Ended(outcomes));
            }
            return;
        }
        let (commands, view) = self.commands_and_view();
        match commands.defer(&command, view) {
            Some(slots) => self.run_coordinator(now, out, |takeovers, cx| takeovers.probe_leases(&slots, cx)),
            None => self.execute_command(now, &command, out),
        }
    }

    fn execute_command(&mut self, now: Instant, command: &OperatorCommand, out: &mut Vec<Action>) {
        if let OperatorAction::Service(action) = command.action {
            if let Some(reply) = self.operator.services_mut().begin(now, command, action, &mut self.takeovers)
            {
                self.operator.reply(command.id, OperatorReply::Service(reply));
            }
            return;
        }
        let (commands, view) = self.commands_and_view();
        let targets = match commands.targets(command, view) {
            Ok(targets) => targets,
            Err(rejection) => return commands.reply(command.id, rejection),
        };
        let mut outcomes = Vec::new();
        for target in targets {
            let progress = self.run_commands(now, out, |commands, view, out| {
                commands.begin(now, command, &target, view, out)
            });
            let (commands, view) = self.commands_and_view();
            outcomes.extend(commands.conclude(now, command, target, progress, view));
        }
        self.operator.commands_mut().add_outcomes(command.id, outcomes);
    }

    /// Executes the deferred commands whose etcd probes have ended, and advances the switchovers. Returns
    /// whether the `vrrp_takeover` blocks must be advanced again.
    fn advance_commands(&mut self, now: Instant, out: &mut Vec<Action>) -> bool {
        let first = out.len();
        let mut has_changed = false;
        while let Some(command) = self.run_commands(now, out, |commands, view, _| commands.take_probed(view))
        {
            self.finish_reload(now, out);
            self.execute_command(now, &command, out);
            has_changed = true;
        }
        let mut next = 0;
        while let Some((index, mut switchover)) = self.operator.commands_mut().take_due(now, next) {
            let was_stopping = switchover.is_stopping();
            self.run_commands(now, out, |_, view, out| switchover.next_stage(now, view, out));
            let outcome = self.run_commands(now, out, |_, view, out| switchover.advance(now, view, out));
            has_changed |= was_stopping && !switchover.is_stopping();
            if let Some(mut outcome) = outcome {
                self.run_commands(now, out, |commands, view, out| {
                    switchover.update_failback(&mut outcome, view);
                    commands.finish(switchover, outcome, view, out);
                });
                next = index;
            } else {
                self.operator.commands_mut().put_back(index, switchover);
                next = index + 1;
            }
        }
        has_changed || out.len() > first
    }

    fn on_reported_master(&mut self, now: Instant, name: &str, master: IpAddr, out: &mut Vec<Action>) {
        if let Some(index) = self.model.instances.iter().position(|instance| instance.name == name) {
            self.with_elections(now, out, |all, cx| all.record_reported_master(Slot::new(index), master, cx));
        }
    }

    fn commands_and_view(&mut self) -> (&mut Commands, CommandView<'_>) {
        let Self { model, elections, operator, takeovers, .. } = self;
        operator.commands_and_view(model, elections.instances(), elections.groups(), takeovers)
    }

    /// Calls `act` on the operator commands in progress, with read access to the engine, then applies the
    /// changes that `act` requested.
    fn run_commands<T>(
        &mut self,
        now: Instant,
        out: &mut Vec<Action>,
        act: impl FnOnce(&mut Commands, CommandView<'_>, &mut Vec<CommandEffect>) -> T,
    ) -> T {
        let mut effects = Vec::new();
        let (commands, view) = self.commands_and_view();
        let result = act(commands, view, &mut effects);
        for effect in effects {
            self.with_elections(now, out, |all, cx| all.apply_command_effect(effect, cx));
        }
        result
    }
}

#[cfg(test)]
pub(super) mod tests;
