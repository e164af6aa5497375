//! The engine: routes each event to the component that it concerns, and applies the effects that the components request.

use std::cmp::Reverse;
use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, info, warn};
use vrrpd_model::config::virtual_server::Service;
use vrrpd_model::config::{Model, OmittedScript, OwnInterface, Test};
use vrrpd_model::units::{IfIndex, IfName, Instant, LogLimit, Priority};

use super::action::{Action, Listen, ScriptId};
use super::assess::{self, Contribution, HostView, contributions};
use super::causes::{Causes, Circumstances};
use super::check_queue::CheckQueue;
use super::claims;
use super::commands::{
    AdminOverride, AdminStates, Clock, CommandEffect, CommandView, Commands, OperatorAction, OperatorCommand,
    OperatorReply, ServiceCommands, TargetOutcome, Unmanaged,
};
use super::event::{Event, FailedVirtualServers, IpvsStatus};
use super::foreign_routers::ForeignRouters;
use super::group::SyncGroups;
use super::index::Index;
use super::instance_ref::InstanceRef;
use super::instances::{Instances, Recipient, Removed};
use super::own_interfaces::{OwnInterfaces, parent_announcement};
use super::pacing::Pacing;
use super::problems::{Impairments, ProblemView};
use super::reconfiguration::{Reconfiguration, vips_ahead_of};
use super::reload::{ReloadPlan, ReloadStep};
use super::removals::Removals;
use super::resume::Resume;
use super::snapshot::{InstanceSnapshot, InstanceStatus, Snapshot};
use super::statics::StaticResources;
use super::takeover_status::TakeoverStatus;
use super::taps::{self, Tap};
use super::tracking::Tracking;
use crate::bfd;
use crate::health::Problem;
use crate::packet::vrrp::{stated_interval, vrid};
use crate::packet::{ClaimKind, Datagram, ReceivedClaim};
use crate::takeover::coordinator::{
    Context, Coordinator, InstanceView, MemberCommand, SavedLease, SavedTakeover, TakeoverEffect,
    TakeoverEntry, TakeoverStep,
};
use crate::takeover::lease::BlockedBy;
use crate::takeover::services::Condition;
use crate::track::{Interfaces, Link, LinkAddress, LinkDelays, ScriptMonitor};
use crate::vrrp::{
    self, AdminState, Announcement, Conflict, Fault, Instance, InstanceConditions, InstanceId,
    InterfaceAddress, NoticeKind, Reason, ResumeState, Routing, State, StepDown, SwitchoverRole,
};

/// The smallest change of the wall clock that counts as a jump. A smaller change may be NTP slewing, which
/// adjusts the clock by up to 10 %; the clock is read at least every 2 s.
const MIN_CLOCK_JUMP: Duration = Duration::from_millis(500);

/// Minimum time between two log messages about clock jumps, or about restored VIPs on one interface.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The VRRP state of one node. It takes [`Event`]s and returns [`Action`]s, and does no I/O.
#[derive(Debug)]
pub struct Engine {
    /// The running configuration, shared with the snapshots that are taken for dumps.
    model: Arc<Model>,
    index: Index,
    stage: Stage,
    reload: ReloadPlan,

    instances: Instances,
    groups: SyncGroups,
    takeovers: Coordinator,
    commands: Commands,
    admin: AdminStates,
    service_commands: ServiceCommands,

    interfaces: Interfaces,
    link_delays: LinkDelays,
    tracking: Tracking,
    impairments: Impairments,
    balancer: IpvsStatus,
    /// The IPVS services that the checker process manages; see [`Self::set_virtual_services`].
    virtual_services: Vec<Service>,

    own_interfaces: OwnInterfaces,
    statics: StaticResources,
    pacing: Pacing,
    foreign_routers: ForeignRouters,
    removals: Removals,
    reconfiguration: Reconfiguration,
    causes: Causes,

    /// The end of `vrrp_startup_delay`.
    quiet_until: Instant,
    /// The Unix time that corresponds to [`Instant::ZERO`] of the monotonic clock.
    unix_at_zero: Duration,
    /// The earliest of all engine timers except those of the instances. It is cached because periodic
    /// adverts, sent or received, cannot change it.
    other_deadline: Option<Instant>,
    /// Whether the event being handled is a received packet whose only effect so far was to restart an
    /// instance's timer.
    is_timer_only: bool,
    clock_log: LogLimit<()>,
    restore_log: LogLimit<IfName>,
    /// Reused buffer for the actions of an instance.
    instance_actions: Vec<vrrp::Action>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The engine collects interfaces, addresses and tracked values. No instance has started yet.
    Gathering,
    Running,
    Stopped,
}

/// Methods that create the VRRP engine and query its state.
impl Engine {
    /// Creates an engine that only collects state until [`Event::Start`]. `vrrp_startup_delay` counts from `now`.
    pub fn new(model: Model, now: Instant) -> Self {
        let mut engine = Self {
            model: Arc::default(),
            index: Index::default(),
            stage: Stage::Gathering,
            reload: ReloadPlan::default(),
            instances: Instances::default(),
            groups: SyncGroups::default(),
            takeovers: Coordinator::default(),
            commands: Commands::default(),
            admin: AdminStates::default(),
            service_commands: ServiceCommands::default(),
            interfaces: Interfaces::default(),
            link_delays: LinkDelays::default(),
            tracking: Tracking::default(),
            impairments: Impairments::default(),
            balancer: IpvsStatus::All,
            virtual_services: Vec::new(),
            own_interfaces: OwnInterfaces::default(),
            statics: StaticResources::default(),
            pacing: Pacing::default(),
            foreign_routers: ForeignRouters::default(),
            removals: Removals::default(),
            reconfiguration: Reconfiguration::default(),
            causes: Causes::default(),
            quiet_until: now + model.global.startup_delay,
            unix_at_zero: Duration::ZERO,
            other_deadline: None,
            is_timer_only: false,
            clock_log: LogLimit::new(LOG_INTERVAL),
            restore_log: LogLimit::new(LOG_INTERVAL),
            instance_actions: Vec::new(),
        };
        engine.own_interfaces.replace(&model);
        engine.configure(now, model, &mut Vec::new());
        for slot in 0..engine.instances.len() {
            engine.instances.clear_pending(slot);
        }
        engine
    }

    /// Sets the IPVS services of the virtual servers, which are not in the model because the checker process
    /// manages them. Must precede [`Event::Start`] and each [`Event::Reload`].
    pub fn set_virtual_services(&mut self, services: Vec<Service>) {
        self.virtual_services = services;
        self.index.set_virtual_servers(&self.model, &self.virtual_services);
    }

    /// Returns when to call [`Self::handle`] with [`Event::Due`]; `None` means never.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[self.instances.deadline(), self.other_deadline]).filter(|_| self.is_running())
    }

    /// Returns a time before the next takeover at which the process should wake up, only to report a delay as
    /// [`Event::WokeLate`]. It may have passed.
    pub fn pause_check(&self) -> Option<Instant> {
        self.instances.pause_check()
    }

    /// Whether the shutdown that [`Event::Stop`] began is complete.
    pub fn is_finished(&self) -> bool {
        self.stage == Stage::Stopped
    }

    /// Whether a reload has steps left. They run on the following [`Event::Due`]s.
    pub fn is_reloading(&self) -> bool {
        !self.reload.is_empty()
    }

    pub fn model(&self) -> &Model {
        &self.model
    }

    /// Returns the instances in configuration order.
    pub fn instances(&self) -> impl Iterator<Item = &Instance> {
        self.instances.iter()
    }

    /// Returns the IDs of the instances in configuration order.
    pub fn ids(&self) -> impl Iterator<Item = InstanceId> {
        self.instances.ids()
    }

    /// Returns the ID, name and state of every instance in configuration order.
    pub fn states(&self) -> impl Iterator<Item = (InstanceId, Arc<str>, State)> {
        let instances = self.ids().zip(self.instances());
        instances.map(|(id, instance)| (id, instance.settings().name.as_str().into(), instance.state()))
    }

    /// Whether an interface called `name` exists.
    pub fn has_interface(&self, name: &IfName) -> bool {
        self.interfaces.by_name(name).is_some()
    }

    /// Whether `address` is a static address, or a VIP that an instance holds at the moment.
    pub fn holds(&self, address: &InterfaceAddress) -> bool {
        self.held_addresses().any(|held| held == address)
    }

    /// Returns the static addresses, and the VIPs that the instances hold at the moment.
    pub fn held_addresses(&self) -> impl Iterator<Item = &InterfaceAddress> {
        self.instances().flat_map(|instance| instance.held().iter()).chain(&*self.statics.held().addresses)
    }

    /// Whether `routing` is a static route or rule, or a virtual one that an instance holds at the moment.
    pub fn holds_routing(&self, routing: &Routing) -> bool {
        self.instances().any(|instance| instance.held_routing().contains(routing))
            || self.statics.held().routing.contains(routing)
    }

    /// Whether `address` is a configured VIP that `interface` does not have with any prefix length.
    pub fn lacks_virtual_address(&self, interface: IfIndex, address: IpAddr) -> bool {
        self.index.is_vip(address) && !self.interfaces.has_address(interface, address)
    }

    /// Whether the interface `name` exists and has any IPv6 address.
    pub fn has_ipv6_address(&self, name: &IfName) -> bool {
        self.interfaces.by_name(name).is_some_and(|link| self.interfaces.has_ipv6_address(link.index))
    }

    /// Returns the VIPs that masters currently announce.
    pub fn announced(&self) -> impl Iterator<Item = &Announcement> {
        self.instances().flat_map(Instance::announced)
    }

    /// Returns the VIPs to watch for other hosts' ARP and neighbour advertisements, which are reported as
    /// [`Event::Claimed`]. These are the VIPs that this node defends as MASTER, and those that a switchover
    /// is moving to a peer.
    pub fn watched(&self) -> impl Iterator<Item = (IfIndex, IpAddr)> {
        let defended = self.instances().flat_map(Instance::defended);
        let moving = self.moving_vips().map(|vip| (vip.interface, vip.address));
        defended.flat_map(|vip| claims::watched(vip, &self.interfaces)).chain(moving)
    }

    /// Returns the adverts to capture ahead of the firewall, which are reported as [`Event::Tapped`]: those for the
    /// virtual routers of which this node is MASTER.
    pub fn taps(&self) -> impl Iterator<Item = Tap> {
        (0..self.instances.len()).filter_map(|slot| taps::of(slot, &self.instances, &self.interfaces))
    }

    /// Returns whether [`Self::taps`] may have changed since the last call.
    pub fn take_taps_changed(&mut self) -> bool {
        self.instances.take_changed()
    }

    /// Returns the VIPs that a switchover is moving to a peer together with their services. The peer confirms
    /// that the services have started by sending gratuitous ARP for these VIPs.
    pub fn moving_vips(&self) -> impl Iterator<Item = &Announcement> {
        self.commands.moving_vips(&self.instances)
    }

    /// Returns the names of the `vrrp_takeover` blocks that have an etcd lease configured.
    pub fn leased_takeovers(&self) -> impl Iterator<Item = &str> {
        self.takeovers.entries().iter().filter(|entry| entry.needs_lease()).map(TakeoverEntry::name)
    }

    /// Returns why the instance at index `slot` cannot acquire its etcd lease although it won the election,
    /// and since when.
    pub fn lease_blocker(&self, slot: usize) -> Option<(Instant, &BlockedBy)> {
        self.takeovers.of_member(slot)?.lease_blocker()
    }

    /// Returns the `vrrp_script` blocks in configuration order.
    pub fn checks(&self) -> impl Iterator<Item = &ScriptMonitor> {
        self.tracking.checks()
    }

    /// Returns the checks whose probes the checker process must run. Their results come as [`Event::Probed`].
    pub fn probed_checks(&self) -> impl Iterator<Item = (ScriptId, &ScriptMonitor)> {
        self.tracking.probed_checks()
    }

    /// Returns the names of the instances that track the `vrrp_script` at this index of [`Self::checks`].
    pub fn check_trackers(&self, check: usize) -> impl Iterator<Item = &str> {
        self.tracking.check_trackers(check).iter().map(|slot| self.model.instances[*slot].name.as_str())
    }

    /// Returns the track scripts that the configuration names but that are not in effect, each with the time since
    /// which that is so.
    pub fn omitted_checks(&self) -> &[(Instant, OmittedScript)] {
        self.tracking.omitted_checks()
    }

    /// Returns the value of each tracked file in configuration order; 0 for a file that has not been read.
    pub fn file_values(&self) -> impl Iterator<Item = i32> {
        self.model.track_files.iter().map(|file| self.tracking.file_value(&file.path))
    }

    /// Returns the process count of each `vrrp_track_process` and whether it meets the quorum, in configuration order.
    pub fn quorums(&self) -> impl Iterator<Item = (u32, bool)> {
        self.tracking.quorums().iter().map(|quorum| (quorum.processes(), quorum.is_met()))
    }

    /// Returns a copy of the engine's state for dumps. It lacks the service, lease and fencing details that
    /// [`Self::statuses`] returns.
    pub fn snapshot(&self) -> Snapshot {
        let instance = |slot| InstanceSnapshot {
            settings: self.instances[slot].settings().clone(),
            status: self.basic_status(slot),
        };
        Snapshot {
            model: self.model.clone(),
            unix_at_zero: self.unix_at_zero,
            instances: (0..self.instances.len()).map(instance).collect(),
            checks: self.checks().cloned().collect(),
            quorums: self.tracking.quorums().to_vec(),
            file_values: self.tracking.file_values().clone(),
            sessions: self.tracking.sessions().clone(),
            interfaces: self.interfaces.clone(),
        }
    }

    /// Returns the name, status and priority adjustments of up to `limit` instances, beginning at index
    /// `first`.
    pub fn statuses(&self, first: usize, limit: usize) -> Vec<(Arc<str>, InstanceStatus, Vec<Contribution>)> {
        let status = |slot| {
            let instance = &self.instances[slot];
            let mut status = self.basic_status(slot);
            status.is_preempting = instance.preempted_master().is_some();
            if let Some(entry) = self.takeovers.of_member(slot) {
                let services =
                    TakeoverStatus::of(entry.services(), instance.is_master(), &self.service_commands);
                status.add_takeover(entry, services);
            }
            let adjustments = contributions(&self.model.instances[slot], &self.host_view(slot));
            (instance.settings().name.as_str().into(), status, adjustments)
        };
        (first..self.instances.len()).take(limit).map(status).collect()
    }

    /// Returns one page of this node's health problems, starting at the cursor `first`, and the cursor of the next page.
    /// The first page starts at 0. Several pages may report the same problem; see [`crate::health::merge`].
    pub fn problems(&self, now: Instant, first: usize) -> (Vec<Problem>, Option<usize>) {
        let view = ProblemView {
            now,
            unix_at_zero: self.unix_at_zero,
            model: &self.model,
            instances: &self.instances,
            groups: &self.groups,
            impairments: &self.impairments,
            tracking: &self.tracking,
            interfaces: &self.interfaces,
            admin: &self.admin,
            takeovers: &self.takeovers,
            service_commands: &self.service_commands,
        };
        if self.is_running() { view.page(first) } else { (Vec::new(), None) }
    }

    fn basic_status(&self, slot: usize) -> InstanceStatus {
        let admin = self.admin.get(self.instances.id(slot));
        InstanceStatus::of(&self.instances[slot], self.instances.since(slot), admin)
    }

    fn is_running(&self) -> bool {
        self.stage == Stage::Running
    }

    fn masters(&self) -> Vec<usize> {
        (0..self.instances.len()).filter(|slot| self.instances[*slot].is_master()).collect()
    }
}

/// Replies to operator commands, and the state that a restarted VRRP process needs.
impl Engine {
    /// Whether [`Self::take_first_successes`], [`Self::take_replies`], [`Self::take_admin_states`] or [`Self::take_unmanaged`] has
    /// anything to return.
    pub fn has_updates(&self) -> bool {
        self.tracking.has_first_successes()
            || self.commands.has_replies()
            || self.admin.has_changed()
            || self.service_commands.has_changed()
    }

    /// Returns the track scripts that have succeeded for the first time since the last call. Until its first
    /// success, such a script did not affect its instances.
    pub fn take_first_successes(&mut self) -> Vec<Test> {
        self.tracking.take_first_successes()
    }

    /// Returns the replies to the operator commands that have ended since the last call, each with its
    /// command's ID.
    pub fn take_replies(&mut self) -> Vec<(u32, OperatorReply)> {
        self.commands.take_replies()
    }

    /// Returns the administrative states to save, if they have changed since the last call.
    pub fn take_admin_states(&mut self) -> Option<Vec<(InstanceRef, AdminOverride)>> {
        self.admin.take_changed(&self.model, &self.instances)
    }

    /// Returns the unmanaged services, if they have changed since the last call.
    pub fn take_unmanaged(&mut self) -> Option<Unmanaged> {
        self.service_commands.take_changed()
    }

    /// Returns the name and state of every service, if any `vrrp_takeover` block has changed since the last
    /// call.
    pub fn take_services(&mut self) -> Option<Vec<(String, Condition)>> {
        // Before `Event::Start`, only the state that the previous VRRP process saved is valid.
        (self.stage != Stage::Gathering && self.takeovers.take_dirty()).then(|| self.services().collect())
    }

    /// Returns the name and last known state of every service.
    pub fn services(&self) -> impl Iterator<Item = (String, Condition)> {
        let conditions = self.takeovers.entries().iter().flat_map(|entry| entry.services().conditions());
        conditions.map(|(name, condition)| (name.to_owned(), condition))
    }

    /// Returns the services that a reload removed and that have not stopped, each as the name of its
    /// `vrrp_takeover` block and a number that identifies the service.
    pub fn left_running(&self) -> impl Iterator<Item = (&str, u64)> {
        let entries = self.takeovers.entries().iter();
        entries.flat_map(|entry| entry.services().left_running().map(|service| (entry.name(), service)))
    }

    /// Returns the etcd leases to save, which a restarted VRRP process receives in [`Resume::leases`].
    pub fn leases(&self) -> impl Iterator<Item = SavedLease> {
        self.takeovers.saved_leases()
    }

    /// Returns the state of the `vrrp_takeover` blocks to save for [`Resume::takeovers`]. Returns `None`
    /// before [`Event::Start`], while the state that the previous VRRP process saved is still valid.
    pub fn saved_takeovers(&self) -> Option<Vec<SavedTakeover>> {
        let (instances, admin, commands) = (&self.instances, &self.admin, &self.commands);
        let view = TakeoverView { instances, admin, commands, unix_time: self.unix_at_zero };
        (self.stage != Stage::Gathering).then(|| self.takeovers.save(&view))
    }

    /// Returns the ID and name of each sync group, and the state that was last notified for it.
    pub fn groups(&self) -> impl Iterator<Item = (InstanceId, &Arc<str>, Option<State>)> {
        self.groups.notified()
    }

    /// Returns the state from which another engine resumes, provided that all actions so far have been performed.
    pub fn save(&self) -> Resume {
        let state = |instance: &Instance| ResumeState {
            key: instance.settings().key(),
            state: instance.notified_state(),
            last_advert: instance.last_advert().unwrap_or(Instant::ZERO),
            is_notify_pending: instance.must_renotify(),
            replay: instance.replay_state(),
        };
        Resume {
            instances: self.instances().map(state).collect(),
            groups: self.groups().filter_map(|(_, name, state)| Some((name.clone(), state?))).collect(),
            admin_states: self.admin.save(&self.model, &self.instances),
            unmanaged: self.service_commands.save(),
            checks: self.tracking.save_checks(),
            services: self.services().collect(),
            left_running: self.left_running().map(|(name, service)| (name.to_owned(), service)).collect(),
            takeovers: self.saved_takeovers().unwrap_or_default(),
            leases: self.leases().collect(),
            is_stopping: self.takeovers.is_shutting_down(),
        }
    }
}

/// Methods that pass each incoming event to its handler.
impl Engine {
    /// Handles one event that happened at `now`, and appends the resulting actions to `out`. Never blocks or fails.
    #[inline]
    pub fn handle(&mut self, now: Instant, event: Event<'_>, out: &mut Vec<Action>) {
        if self.stage == Stage::Stopped {
            return;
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
            && self.instances.advertise_fast(now, out)
    }

    /// The fast path of a backup: accepts an advert that repeats the previous one. Returns `false` for any other packet.
    fn receive_fast(&mut self, now: Instant, listen: Listen, datagram: &Datagram<'_>) -> bool {
        let Ok(vrid) = vrid(datagram.payload) else { return false };
        let recipient = self.instances.recipient(listen, vrid, datagram, &self.index, &self.interfaces);
        let Recipient::Slot(slot) = recipient else { return false };
        let is_repeat = !self.needs_every_event()
            && !self.groups.has_master(slot, &self.instances)
            && self.instances[slot].receive_repeated(now, datagram);
        if is_repeat {
            self.instances.reschedule(slot);
        }
        is_repeat
    }

    /// Whether `vrrp_takeover` blocks or switchovers must be advanced after each event. If so, periodic
    /// adverts cannot take the fast path.
    fn needs_every_event(&self) -> bool {
        self.has_takeovers() || self.commands.is_active()
    }

    // Not inlined, so that the fast paths need neither its code nor its stack frame.
    #[inline(never)]
    fn dispatch(&mut self, now: Instant, event: Event<'_>, out: &mut Vec<Action>) {
        self.expire_leases(now, out);
        self.is_timer_only = matches!(event, Event::Packet(..)) && !self.needs_every_event();
        match event {
            Event::Prepare(wanted) => self.prepare_interfaces(wanted, out),
            Event::Start(resume) => self.start(now, resume, out),
            Event::Due => self.run_timers(now, out),
            Event::Packet(listen, datagram) => self.receive(now, listen, &datagram, out),
            Event::Tapped(interface, datagram) => self.count_tapped(now, interface, &datagram, out),
            Event::Link(link) => self.update_link(now, link, out),
            Event::LinkGone(index) => self.remove_link(now, index, out),
            Event::Address(address) => self.on_address_added(now, address, out),
            Event::AddressGone(address) => self.on_address_deleted(now, &address, false, out),
            Event::ManagerRemovedAddress(address) => self.on_address_deleted(now, &address, true, out),
            Event::SecondaryGone(address) => self.on_secondary_deleted(now, &address, out),
            Event::Claimed(interface, received) => {
                self.defend_vip(now, interface, &received, out);
                if received.kind != ClaimKind::Probe {
                    self.commands.record_announcement(interface, &received, &self.instances);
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
            Event::Probed(results) => {
                let affected = self.tracking.record_probe_results(now, results, out);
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
            Event::Listening(listen) => self.on_socket_opened(now, listen, out),
            Event::ListenFailed(listen) => self.on_socket_failed(now, listen, out),
            Event::WokeLate(delay) => self.on_late_wakeup(now, delay),
            Event::Suspended(duration) => self.on_suspend(now, duration, out),
            Event::Clock(unix_at_zero) => self.set_clock(now, unix_at_zero, out),
            Event::Ipvs(status) => {
                self.balancer = status;
                self.reassess_all(now, 0..self.instances.len(), out);
            }
            Event::Reload(model) => self.begin_reload(now, *model, out),
            Event::Command(command) => self.accept_command(now, command, out),
            Event::ClearCounters => self.instances.iter_mut().for_each(Instance::clear_counters),
            Event::Stop if !self.model.global.process.keep_at_stop && self.takeovers.begin_shutdown() => {
                // The checker process exits while the services are still stopping.
                self.tracking.probe_deadlines().suspend();
            }
            Event::Stop => self.stop(now, out),
        }
        if !self.is_timer_only {
            self.finish_event(now, out);
        }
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
        for (number, reply) in self.service_commands.take_replies(now, &self.takeovers) {
            self.commands.reply(number, OperatorReply::Service(reply));
        }
        self.other_deadline = Instant::earliest(&[
            self.own_interfaces.deadline(),
            self.tracking.deadline(),
            self.link_delays.deadline(),
            self.reconfiguration.deadline(),
            self.pacing.deadline(),
            self.is_reloading().then_some(now),
            self.commands.deadline(),
            self.admin.deadline(),
            self.service_commands.deadline(),
            self.takeovers.deadline(),
        ]);
    }

    /// Runs all expired timers. A timer whose result can affect another timer runs first.
    fn run_timers(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.own_interfaces.deadline().is_some_and(|at| at <= now) {
            self.own_interfaces.ensure_all(now, &self.interfaces, out);
        }
        while let Some(slot) = self.instances.due(now) {
            if self.instances.socket_retry_at(slot).is_some_and(|at| at <= now) {
                // The instance stays in FAULT until `Event::Listening` confirms the new attempt.
                self.instances.schedule_socket_retry(slot, now);
                out.extend(self.wanted_socket(slot).map(Action::Listen));
            }
            self.run_instance_timer(now, slot, out);
            debug_assert!(self.instances.due(now) != Some(slot), "slot {slot} makes no progress");
        }
        while let Some(affected) = self.tracking.run_next_quorum(now) {
            self.reassess_all(now, affected, out);
        }
        if self.link_delays.deadline().is_some_and(|at| at <= now) {
            for name in self.link_delays.take_due(now) {
                let Some(link) = self.interfaces.by_name(&name) else { continue };
                self.interfaces.insert(Link { up: !link.up, ..link.clone() });
                self.on_interface_change(now, &name, out);
            }
        }
        self.finish_reconfiguration(now, out);
        // This follows the instance timers, so that a stalled master has noticed its stall and does not
        // announce.
        if self.pacing.deadline().is_some_and(|at| at <= now) {
            let instance = |id| self.instances.ids().zip(self.instances.iter()).find(|(own, _)| *own == id);
            let may_announce = |id| instance(id).is_some_and(|(_, instance)| !instance.is_stalled(now));
            self.pacing.due(now, may_announce, out);
        }
        for _ in 0..CheckQueue::BATCH {
            let Some(affected) = self.tracking.run_next_check(now, out) else { break };
            self.reassess_all(now, affected, out);
        }
        let affected = self.tracking.expire_probes(now, out);
        self.reassess_all(now, affected, out);
        let expired = self.admin.expire(now, &self.model, &self.instances);
        self.apply_admin_states(now, &expired, out);
        self.service_commands.expire(now, &mut self.takeovers);
        self.continue_reload(now, out);
    }
}

/// Methods that start, reload and shut down the VRRP engine.
impl Engine {
    /// Applies the configuration `model` to the engine's components, and returns the VRRP instances that it removes. No
    /// instance changes state yet.
    fn configure(&mut self, now: Instant, model: Model, out: &mut Vec<Action>) -> Vec<Removed> {
        self.tracking.configure(now, &model, out);
        let removed = self.instances.configure(now, &model.instances, |settings| {
            let mut instance = Instance::new(settings, self.quiet_until);
            instance.set_clock(self.unix_at_zero);
            instance
        });
        for slot in self.masters() {
            self.tracking.waive_init_fail(slot);
        }
        self.groups.configure(&model, &mut self.instances);
        self.takeovers.configure(&model, |slot| self.instances[slot].state());
        self.statics.remove_unwanted(&model.statics, &mut self.interfaces, out);
        self.link_delays.set(&model.all_link_delays());
        self.pacing.set(now, &model.announce_limits, &self.interfaces, out);
        self.index = Index::new(&model, &self.virtual_services);
        self.model = Arc::new(model);
        removed
    }

    /// Creates the VMAC and ipvlan interfaces that the next start or reload needs.
    fn prepare_interfaces(&self, wanted: &[OwnInterface], out: &mut Vec<Action>) {
        match self.stage {
            // Before the start no interface is in use, so all of them may be changed.
            Stage::Gathering => OwnInterfaces::default().prepare(wanted, &self.interfaces, out),
            Stage::Running | Stage::Stopped => self.own_interfaces.prepare(wanted, &self.interfaces, out),
        }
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
            is_stopping,
        } = resume;
        self.admin.restore(admin_states, &self.model, &self.instances, &self.groups);
        self.service_commands.restore(unmanaged.clone());
        self.tracking.resume_checks(checks);
        self.groups.resume(groups);
        self.takeovers.inherit_left_running(left_running);
        if *is_stopping {
            self.takeovers.resume_shutdown();
            self.tracking.cancel_first_runs();
        }
        self.stage = Stage::Running;
        self.synchronize_time_limits(now, Duration::ZERO);
        self.own_interfaces.ensure_all(now, &self.interfaces, out);
        self.statics.add_missing(&self.model.statics, &self.interfaces, out);
        let mut by_key: HashMap<_, VecDeque<&ResumeState>> = HashMap::new();
        for state in instances {
            by_key.entry(&state.key).or_default().push_back(state);
        }
        let previous: Vec<Option<&ResumeState>> = self
            .instances()
            .map(|instance| by_key.get_mut(&instance.settings().key())?.pop_front())
            .collect();
        let was_master = |slot: usize| previous[slot].is_some_and(|saved| saved.state == State::Master);

        let model = self.model.clone();
        self.run_coordinator(now, out, |coordinator, cx| {
            coordinator.start(&model, &previous, services, takeovers, leases, cx)
        });
        self.withhold_vips();
        self.service_commands.apply_unmanaged(&mut self.takeovers);
        for slot in 0..self.instances.len() {
            if was_master(slot) || self.takeovers.is_resuming(slot) {
                self.tracking.assume_no_faults(slot);
            }
        }
        self.assess_groups();

        let first = out.len();
        // Masters resume before the other instances remove the VIPs of an earlier run, which may be the same ones.
        let mut slots: Vec<usize> = (0..self.instances.len()).collect();
        slots.sort_by_key(|slot| !was_master(*slot));
        for slot in slots {
            self.start_instance(now, slot, previous[slot], out);
        }
        self.takeovers.finish_start();
        self.groups.notify_start(first, &self.instances, out);
    }

    fn start_instance(
        &mut self,
        now: Instant,
        slot: usize,
        previous: Option<&ResumeState>,
        out: &mut Vec<Action>,
    ) {
        let conditions = self.assess_new_settings(now, slot);
        let resources = assess::resources(self.instances[slot].settings(), &self.interfaces);
        self.instances.update_socket(slot, conditions.path.as_ref(), out);
        let is_resuming = self.takeovers.is_resuming(slot);
        self.run_instance(now, slot, out, |instance, out| {
            instance.start(now, conditions, resources, previous, is_resuming, out)
        });
    }

    /// Makes instances become MASTER without adding their VIPs if they have services that must start before the VIPs.
    fn withhold_vips(&mut self) {
        for slot in self.takeovers.withheld_members() {
            // An instance that is not MASTER has no VIPs to remove, so there are no actions.
            if !self.instances[slot].is_master() {
                self.instances[slot].withhold_vips(&mut Vec::new());
            }
        }
    }

    /// Switches to `model`. An instance that both configurations have keeps its state and misses no advert.
    fn begin_reload(&mut self, now: Instant, model: Model, out: &mut Vec<Action>) {
        self.finish_reload(now, out);
        let removed_interfaces = self.own_interfaces.replace(&model);
        let admin_states = self.admin.before_reload(&self.model, &self.instances);
        let removed = self.configure(now, model, out);
        self.admin.restore(&admin_states, &self.model, &self.instances, &self.groups);
        self.service_commands.apply_unmanaged(&mut self.takeovers);
        self.withhold_vips();
        self.run_coordinator(now, out, |takeovers, cx| takeovers.reapply_leases(cx));
        self.assess_groups();
        self.reload = ReloadPlan::new(&self.model, &self.instances, removed, removed_interfaces);
        self.continue_reload(now, out);
    }

    fn continue_reload(&mut self, now: Instant, out: &mut Vec<Action>) {
        for step in self.reload.next_batch() {
            self.run_reload_step(now, step, out);
        }
    }

    /// Completes a reload in progress, for operations that need all instances to run the same configuration.
    fn finish_reload(&mut self, now: Instant, out: &mut Vec<Action>) {
        while self.is_reloading() {
            self.continue_reload(now, out);
        }
    }

    fn run_reload_step(&mut self, now: Instant, step: ReloadStep, out: &mut Vec<Action>) {
        match step {
            ReloadStep::Stop(removed) => {
                let (id, mut instance, listen) = *removed;
                instance.end(now, NoticeKind::Deleted, &mut self.instance_actions);
                self.forward_actions(now, id, out);
                self.takeovers.forget_alerts(id);
                self.impairments.remove(id);
                self.causes.remove(id);
                self.instances.release_socket(listen, out);
            }
            ReloadStep::EnsureInterfaces => self.own_interfaces.ensure_all(now, &self.interfaces, out),
            ReloadStep::Retire(slot) => self.retire(now, slot, out),
            ReloadStep::AddStatics => self.statics.reload(&self.model.statics, &self.interfaces, out),
            ReloadStep::Keep(slot) => self.keep_instance(now, slot, out, Self::reassess),
            ReloadStep::Reconfigure(slot) => {
                // The instance may have become MASTER with its old settings since its `Retire` step.
                self.retire(now, slot, out);
                self.instances.clear_pending(slot);
                self.keep_instance(now, slot, out, Self::reconfigure_instance);
            }
            ReloadStep::Start(slot) => {
                self.instances.clear_pending(slot);
                self.instances[slot].mark_from_reload();
                self.start_instance(now, slot, None, out);
            }
            ReloadStep::NotifyGroups => self.groups.notify_all(&self.instances, out),
            ReloadStep::RemoveInterface(interface) => out.push(Action::RemoveInterface(interface)),
        }
    }

    fn retire(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        let next = self.assess_own(slot);
        self.run_instance(now, slot, out, |instance, out| instance.retire(&next, out));
    }

    /// Applies a reload to a VRRP instance that is in both the old and the new configuration: calls `update`, and
    /// restores missing routes. With `fifo_write_vrrp_states_on_reload`, it also writes an unchanged state to the
    /// notify FIFOs.
    ///
    /// As in keepalived, a deleted `no_track` address or rule is not restored: the address may have moved to another
    /// host.
    fn keep_instance(
        &mut self,
        now: Instant,
        slot: usize,
        out: &mut Vec<Action>,
        update: fn(&mut Self, Instant, usize, &mut Vec<Action>),
    ) {
        let instance = &self.instances[slot];
        let before = instance.state();
        let routes: Vec<_> =
            instance.held_routing().iter().filter(|routing| routing.is_route()).cloned().collect();
        update(self, now, slot, out);
        if !routes.is_empty() {
            // After `update`: a new address may be what makes a gateway reachable.
            self.run_instance(now, slot, out, |instance, out| instance.restore_routes(&routes.into(), out));
        }
        if self.model.global.fifo_states_on_reload && self.instances[slot].state() == before {
            self.run_instance(now, slot, out, Instance::notify_kept_state);
        }
    }

    fn reconfigure_instance(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        let settings = self.model.instances[slot].clone();
        info!("({}) configuration changed", settings.name);
        let conditions = self.assess_new_settings(now, slot);
        self.instances.update_socket(slot, conditions.path.as_ref(), out);
        let is_resized = settings.receive_buffer != self.instances[slot].settings().receive_buffer;
        let path = conditions.path.clone();
        self.run_instance(now, slot, out, |instance, out| {
            instance.reconfigure(now, settings, conditions, out)
        });
        // The socket also depends on the new settings, because `auth_type AH` is another IP protocol.
        self.instances.update_socket(slot, path.as_ref(), out);
        if is_resized {
            self.instances.resize_receive_buffer(slot, out);
        }
    }

    fn stop(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.finish_reload(now, out);
        let first = out.len();
        for slot in 0..self.instances.len() {
            self.run_instance(now, slot, out, |instance, out| instance.end(now, NoticeKind::Stopped, out));
        }
        out[first..].sort_by_key(shutdown_order);
        self.groups.notify_stop(out);
        self.run_coordinator(now, out, |takeovers, cx| takeovers.stop(cx));
        self.statics.remove_all(out);
        self.tracking.stop(out);
        out.extend(self.own_interfaces.all().map(Action::RemoveInterface));
        self.stage = Stage::Stopped;
    }
}

/// Methods that pass events to VRRP instances and their sync groups.
impl Engine {
    /// Calls `act` on the instance at index `slot`, and appends the instance's actions to `out`. The caller
    /// must update the instance's sync group.
    fn run_instance(
        &mut self,
        now: Instant,
        slot: usize,
        out: &mut Vec<Action>,
        act: impl FnOnce(&mut Instance, &mut Vec<vrrp::Action>),
    ) {
        let id = self.instances.id(slot);
        let instance = &mut self.instances[slot];
        let before = (instance.state(), instance.reported_state());
        act(instance, &mut self.instance_actions);
        let after = (instance.state(), instance.reported_state());
        self.is_timer_only &= self.instance_actions.is_empty() && after == before;
        if after != before {
            self.instances.record_transition(slot, now);
            self.attach_cause(now, slot);
            if after.0 == State::Master {
                self.admin.end_hold(id);
            }
        }
        if after.0 == State::Fault {
            self.causes.record_faults(id, self.instances[slot].faults());
        }
        self.commands.touch(id);
        self.forward_actions(now, id, out);
        self.instances.reschedule(slot);
    }

    /// Adds the root cause to the buffered notification of the state change that an instance has just made.
    fn attach_cause(&mut self, now: Instant, slot: usize) {
        let is_entry = |action: &vrrp::Action| matches!(action, vrrp::Action::Notify(notice) if matches!(notice.kind, NoticeKind::Entered(_)));
        let Some(index) = self.instance_actions.iter().rposition(is_entry) else { return };
        let mut causes = std::mem::take(&mut self.causes);
        let cause = causes.describe(now, &self.circumstances(slot));
        self.causes = causes;
        if let Some(vrrp::Action::Notify(notice)) = self.instance_actions.get_mut(index) {
            notice.cause = cause;
        }
    }

    fn circumstances(&self, slot: usize) -> Circumstances<'_> {
        let instance = &self.instances[slot];
        let command_of = |slot| self.admin.get(self.instances.id(slot)).map(|admin| &*admin.info);
        let command = match instance.reason() {
            Reason::Maintenance | Reason::MaintenanceHandover(..) | Reason::Switchover(_) => {
                command_of(slot).or_else(|| self.groups.siblings(slot).into_iter().find_map(command_of))
            }
            _ => None,
        };
        let needs_member = matches!(instance.reason(), Reason::Fault | Reason::Services);
        let failed_member = needs_member.then(|| self.groups.failed_member(slot)).flatten();
        Circumstances {
            id: self.instances.id(slot),
            instance,
            settings: &self.model.instances[slot],
            host: self.host_view(slot),
            group: self.groups.name(slot),
            failed_member: failed_member
                .map(|member| (&*self.model.instances[member], self.host_view(member))),
            command,
            takeover: self.takeovers.of_member(slot),
        }
    }

    /// Moves the buffered actions of the instance `id` to `out`. Announcements go through the rate limiter.
    fn forward_actions(&mut self, now: Instant, id: InstanceId, out: &mut Vec<Action>) {
        for action in self.instance_actions.drain(..) {
            match action {
                vrrp::Action::RemoveAddresses(removed) => {
                    // The kernel's notifications of our own removals are not passed to the engine.
                    self.interfaces.forget(removed.iter().map(InterfaceAddress::key));
                    self.pacing.forget(id, &removed);
                    let link_local = parent_announcement(&removed, &self.interfaces);
                    out.push(Action::Vrrp(id, vrrp::Action::RemoveAddresses(removed)));
                    if let Some(address) = link_local {
                        let addresses = Arc::new([address]);
                        out.push(Action::Vrrp(id, vrrp::Action::Announce { addresses, repeat: 1 }));
                    }
                }
                vrrp::Action::Announce { addresses, repeat } => {
                    self.pacing.announce(now, id, addresses, repeat, &self.interfaces, out);
                }
                action => out.push(Action::Vrrp(id, action)),
            }
        }
    }

    /// Calls `act` on an instance and keeps its sync group consistent: if the instance leaves MASTER, the
    /// other members step down as `how` specifies.
    fn run_member(
        &mut self,
        now: Instant,
        slot: usize,
        how: StepDown,
        out: &mut Vec<Action>,
        act: impl FnOnce(&mut Instance, &mut Vec<vrrp::Action>),
    ) {
        let was_master = self.instances[slot].is_master();
        let first = out.len();
        self.run_instance(now, slot, out, act);
        if !self.groups.is_member(slot) {
            return;
        }
        let instance = &self.instances[slot];
        let has_left = was_master && instance.state() == State::Backup;
        // A member that a reload added runs its own election, and may find a master while its group is MASTER.
        if has_left || (instance.follows_a_master() && self.groups.has_master(slot, &self.instances)) {
            for sibling in self.groups.siblings(slot) {
                if self.instances[sibling].is_master() {
                    self.run_instance(now, sibling, out, |instance, out| instance.step_down(now, how, out));
                }
            }
            self.groups.notify(slot, &self.instances, out);
        } else if out[first..].iter().any(is_lower_priority_notice) {
            for sibling in self.groups.siblings(slot) {
                self.run_instance(now, sibling, out, |instance, out| {
                    instance.announce_after_lower_priority(now, out)
                });
            }
        }
    }

    /// Handles an expired timer of an instance. A backup becomes MASTER only when its whole sync group is
    /// ready and it has its etcd lease.
    fn run_instance_timer(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        let instance = &self.instances[slot];
        // An instance that waits for a lease still has other timers.
        if !instance.is_due_to_claim(now) || instance.waits_for_lease() {
            // A master that finds that it was stalled may step down, and its group with it.
            return self.run_member(now, slot, StepDown::Silent, out, |instance, out| instance.due(now, out));
        }
        let siblings = self.groups.siblings(slot);
        let is_ready = |sibling: &Instance| sibling.is_master() || sibling.is_ready_to_claim();
        if !siblings.iter().all(|sibling| is_ready(&self.instances[*sibling])) {
            return self.run_instance(now, slot, out, |instance, _| instance.wait_for_group(now));
        }
        if instance.lacks_lease() {
            return self.run_instance(now, slot, out, |instance, _| instance.wait_for_lease(now));
        }
        for member in std::iter::once(slot).chain(siblings) {
            self.run_instance(now, member, out, |instance, out| instance.claim(now, out));
        }
        self.groups.notify(slot, &self.instances, out);
    }

    fn receive(&mut self, now: Instant, listen: Listen, datagram: &Datagram<'_>, out: &mut Vec<Action>) {
        let Ok(vrid) = vrid(datagram.payload) else { return };
        match self.instances.recipient(listen, vrid, datagram, &self.index, &self.interfaces) {
            Recipient::Slot(slot) => {
                self.run_member(now, slot, StepDown::Silent, out, |instance, out| {
                    instance.receive(now, datagram, out)
                });
                self.review_hold(now, slot, out);
                if self.instances[slot].is_master() {
                    self.foreign_routers.record_delivery(now, slot, datagram.source);
                }
            }
            Recipient::OtherSocket => {}
            Recipient::None => {
                if self.model.global.log_unknown_vrids && self.index.with_vrid(vrid).is_empty() {
                    self.foreign_routers.log_unknown_vrid(now, vrid, datagram.source);
                }
                let shared = self.foreign_routers.inspect(now, vrid, datagram, &self.index, &self.instances);
                let Some((slot, vip)) = shared else { return };
                let conflict =
                    Conflict::ForeignRouter(datagram.source, vrid, vip, self.instances[slot].settings().vrid);
                self.run_instance(now, slot, out, |instance, out| {
                    instance.record_router_conflict(now, conflict, stated_interval(datagram), out);
                });
            }
        }
    }

    /// Passes an advert that was captured ahead of the firewall to its master.
    fn count_tapped(
        &mut self,
        now: Instant,
        interface: IfIndex,
        datagram: &Datagram<'_>,
        out: &mut Vec<Action>,
    ) {
        let slot = taps::recipient(interface, datagram, &self.instances, &self.index, &self.interfaces);
        let Some((slot, link)) = slot.zip(self.interfaces.by_index(interface)) else { return };
        let name = link.name.clone();
        self.run_instance(now, slot, out, |instance, out| instance.count_tapped(now, &name, datagram, out));
    }

    /// Passes an ARP or neighbor discovery message about a VIP to the master that holds the VIP.
    fn defend_vip(
        &mut self,
        now: Instant,
        interface: IfIndex,
        received: &ReceivedClaim,
        out: &mut Vec<Action>,
    ) {
        let Some(name) = self.interfaces.by_index(interface).map(|link| link.name.clone()) else { return };
        // The index has only one instance for each VIP, but instances on different links may share one.
        let others = self.index.on_interface(&name).iter().copied();
        let found = self.index.with_vip(received.claim.address).into_iter().chain(others).find_map(|slot| {
            let instance = &self.instances[slot];
            Some((slot, claims::sighting(instance, interface, received, &self.interfaces, &self.index)?))
        });
        if let Some((slot, seen)) = found {
            self.run_instance(now, slot, out, |instance, out| instance.handle_claim(now, &name, &seen, out));
        }
    }
}

/// Methods that compute each instance's priority and faults from the state of the host.
impl Engine {
    /// Recomputes the priority and faults of the given instances. Does nothing before [`Event::Start`].
    fn reassess_all(&mut self, now: Instant, slots: impl IntoIterator<Item = usize>, out: &mut Vec<Action>) {
        if self.is_running() {
            for slot in slots {
                self.reassess(now, slot, out);
            }
        }
    }

    /// Recomputes the priority and faults of an instance, and those of its whole sync group if the group's
    /// health has changed.
    fn reassess(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        let own = self.assess_own(slot);
        self.record_impairments(now, slot, &own, self.instances.pending(slot).is_some());
        let has_group_changed = self.groups.record_health(slot, &own);
        self.apply_conditions(now, slot, self.restrict(slot, own), out);
        if has_group_changed {
            for sibling in self.groups.siblings(slot) {
                self.apply_conditions(now, sibling, self.assess(sibling), out);
            }
            self.groups.notify(slot, &self.instances, out);
        }
    }

    fn apply_conditions(
        &mut self,
        now: Instant,
        slot: usize,
        conditions: InstanceConditions,
        out: &mut Vec<Action>,
    ) {
        if self.instances.pending(slot).is_some() {
            return;
        }
        self.instances.update_socket(slot, conditions.path.as_ref(), out);
        if self.instances[slot].has_conditions(&conditions) {
            self.instances.reschedule(slot);
        } else {
            // A master that finds that it was stalled may step down, and its group with it.
            self.run_member(now, slot, StepDown::Silent, out, |instance, out| {
                instance.update(now, conditions, out)
            });
        }
    }

    /// Recomputes the priority and faults of one instance without updating its sync group. The caller does this for
    /// every member of the group, so that each one sends its own priority 0 advert.
    fn reassess_without_group(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        let conditions = self.assess(slot);
        self.run_instance(now, slot, out, |instance, out| instance.update(now, conditions, out));
    }

    /// Records the health of all sync group members, before any of them acts on a new configuration.
    fn assess_groups(&mut self) {
        for slot in 0..self.instances.len() {
            if self.groups.is_member(slot) {
                let own = self.assess_own(slot);
                self.groups.record_health(slot, &own);
            }
        }
    }

    /// Returns an instance's priority, faults and advert interface, with its sync group, administrative state
    /// and `vrrp_takeover` block taken into account.
    fn assess(&self, slot: usize) -> InstanceConditions {
        self.restrict(slot, self.assess_own(slot))
    }

    /// Like [`Self::assess`], for an instance that is being started or reconfigured.
    fn assess_new_settings(&mut self, now: Instant, slot: usize) -> InstanceConditions {
        let own = self.assess_own(slot);
        self.record_impairments(now, slot, &own, true);
        self.restrict(slot, own)
    }

    fn record_impairments(&mut self, now: Instant, slot: usize, own: &InstanceConditions, is_initial: bool) {
        let penalties = assess::penalties(&self.model.instances[slot], &self.host_view(slot));
        self.impairments.record(now, self.instances.id(slot), &own.faults, penalties, is_initial);
    }

    /// Returns an instance's priority, faults and advert interface as determined by the host's interfaces and
    /// tracked objects. Uses the newest configuration, even if a reload in progress has not reached the
    /// instance yet.
    fn assess_own(&self, slot: usize) -> InstanceConditions {
        let settings = &self.model.instances[slot];
        let has_socket_failed = self.instances.socket_retry_at(slot).is_some();
        let mut own = assess::assess(settings, has_socket_failed, &self.host_view(slot));
        match &self.balancer {
            // An address owner would become MASTER at once, and take the VIP from a node whose IPVS table is ready.
            IpvsStatus::NotYet => own.waiting |= self.index.is_balanced(settings),
            IpvsStatus::Except(unserved) if self.has_only_failed_servers(slot, unserved) => {
                own.faults.push(Fault::CannotBalance(unserved.reason.clone()));
            }
            IpvsStatus::All | IpvsStatus::Except(_) => {}
        }
        own
    }

    /// Adds the restrictions from an instance's sync group, administrative state and `vrrp_takeover` block to
    /// `conditions`.
    fn restrict(&self, slot: usize, mut conditions: InstanceConditions) -> InstanceConditions {
        self.groups.restrict(slot, &mut conditions);
        if !self.admin.is_empty() {
            // The most restrictive administrative state in a sync group applies to all its members.
            let members = self.groups.siblings(slot).into_iter().chain([slot]);
            conditions.admin_state =
                members.map(|slot| self.admin.state(self.instances.id(slot))).max().unwrap_or_default();
            if conditions.admin_state == AdminState::Yielding {
                conditions.priority = Priority::clamped(1);
            }
        }
        self.takeovers.restrict(slot, &self.instances[slot], &mut conditions);
        conditions
    }

    /// Whether an instance's VIPs belong to virtual servers, and IPVS has rejected all of those. Returns
    /// `false` if any virtual server of the instance's sync group works, because FAULT would release every
    /// VIP of the group, usually on all nodes.
    fn has_only_failed_servers(&self, slot: usize, unserved: &FailedVirtualServers) -> bool {
        // The index is checked too, because no checker process updates `unserved` once the last virtual server is removed.
        let Some(failed) = &unserved.addresses else {
            return self.index.is_balanced(&self.model.instances[slot]);
        };
        let balanced = |slot: usize| self.index.balanced_vips(&self.model.instances[slot]);
        let mut group = std::iter::once(slot).chain(self.groups.siblings(slot)).flat_map(balanced);
        balanced(slot).next().is_some() && group.all(|address| failed.contains(&address))
    }

    fn host_view(&self, slot: usize) -> HostView<'_> {
        let instance = &self.instances[slot];
        let is_kept = |source: &IpAddr| instance.is_master() && self.reconfiguration.keeps_source(*source);
        HostView {
            interfaces: &self.interfaces,
            index: &self.index,
            tracking: &self.tracking,
            tracks: self.tracking.tracks(slot),
            last_interface: instance.advert_interface(),
            kept_source: instance.source().filter(is_kept),
        }
    }
}

/// Changes on the host: links, addresses, routes, sockets, BFD sessions and clocks.
impl Engine {
    /// Records the state of a link. A change between up and down takes effect after its configured delay.
    fn update_link(&mut self, now: Instant, mut link: Link, out: &mut Vec<Action>) {
        let old = self.interfaces.by_name(&link.name).filter(|old| old.index == link.index);
        // The kernel's previous state differs from the recorded one while a delay is running.
        let was_up = old.is_some_and(|old| old.up != self.link_delays.is_pending(&link.name));
        let came_up = link.up && !was_up && self.is_running();
        let index = link.index;
        let is_monitored = self.is_running() && !self.own_interfaces.awaits(&link.name);
        let effective = old.map(|old| old.up).filter(|_| is_monitored);
        if effective.is_some() && was_up != link.up && !self.index.on_interface(&link.name).is_empty() {
            info!("Netlink reports {} {}", link.name, if link.up { "up" } else { "down" });
        }
        link.up = self.link_delays.update(now, &link.name, link.up, effective);
        for name in self.interfaces.insert(link).iter() {
            self.on_interface_change(now, name, out);
        }
        // The kernel drops the routes of a link that goes down, even if a delay hides the change from the instances.
        if came_up {
            self.statics.restore_on(index, out);
            for slot in 0..self.instances.len() {
                self.run_instance(now, slot, out, |instance, out| instance.restore_routing(index, out));
            }
        }
    }

    fn remove_link(&mut self, now: Instant, index: IfIndex, out: &mut Vec<Action>) {
        self.pacing.forget_interface(index);
        self.removals.forget(index);
        if let Some(name) = self.interfaces.remove(index) {
            self.link_delays.forget(&name);
            info!("Interface {name} deleted");
            self.on_interface_change(now, &name, out);
        }
    }

    /// Handles a change of the interface `name` or of an address on it.
    fn on_interface_change(&mut self, now: Instant, name: &IfName, out: &mut Vec<Action>) {
        if !self.is_running() {
            return;
        }
        self.own_interfaces.ensure(name, now, &self.interfaces, out);
        if self.index.has_statics_on(name) {
            self.statics.remove_unwanted(&self.model.statics, &mut self.interfaces, out);
            self.statics.add_missing(&self.model.statics, &self.interfaces, out);
        }
        let affected = [self.index.on_interface(name), self.index.tracking_source()].concat();
        self.reassess_all(now, affected, out);
    }

    /// Handles an added or removed interface address. For a VIP, only the instances with `track_src_ip` recompute their
    /// priority and faults. Doing that for all instances would take quadratic time when a master adds thousands of
    /// VIPs.
    fn on_address_change(&mut self, now: Instant, name: &IfName, address: IpAddr, out: &mut Vec<Action>) {
        if !self.index.is_vip(address) {
            self.on_interface_change(now, name, out);
        } else if self.is_running() {
            self.own_interfaces.ensure(name, now, &self.interfaces, out);
            self.reassess_all(now, self.index.tracking_source().to_vec(), out);
        }
    }

    fn on_address_added(&mut self, now: Instant, added: LinkAddress, out: &mut Vec<Action>) {
        let has_returned = self.reconfiguration.affects(added.interface)
            && !self.index.is_vip(added.address)
            && !self.interfaces.has_address(added.interface, added.address);
        let Some(name) = self.interfaces.insert_address(added) else { return };
        self.on_address_change(now, &name, added.address, out);
        if !has_returned {
            return;
        }
        for slot in 0..self.instances.len() {
            let vips = vips_ahead_of(&added, self.instances[slot].held(), &self.interfaces);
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
        let Some(name) = self.interfaces.remove_address(deleted) else { return };
        let address = deleted.address;
        let interface = self.interfaces.by_name(&name).map(|link| link.index);
        let key = interface.zip(Some(address));
        let is_deleted = |vip: &InterfaceAddress| !vip.address.no_track && Some(vip.key()) == key;
        for slot in self.index.on_interface(&name).to_vec() {
            if self.instances[slot].held().iter().any(is_deleted) {
                if !(by_manager && self.reconfiguration.schedule(now, self.instances.id(slot))) {
                    let keeps_advertising = self.must_keep_advertising(slot);
                    self.run_member(now, slot, StepDown::Resign, out, |instance, out| {
                        if keeps_advertising {
                            instance.reassign(now, &address, out);
                        } else {
                            instance.address_lost(now, out);
                        }
                    });
                }
                let recurring = interface.filter(|index| self.removals.record(now, *index));
                out.extend(recurring.map(Action::ReportRemover));
            }
        }
        let is_used = !self.index.on_interface(&name).is_empty() || !self.index.tracking_source().is_empty();
        if by_manager && is_used && !self.index.is_vip(address) {
            self.reconfiguration.record_own_address(now, deleted.interface, address);
        }
        self.statics.on_address_deleted(deleted, out);
        self.on_address_change(now, &name, address, out);
    }

    /// Restores an address that the kernel removed with the primary address of its subnet, as happens when DHCP assigns
    /// another address. No instance leaves MASTER for it.
    fn on_secondary_deleted(&mut self, now: Instant, deleted: &LinkAddress, out: &mut Vec<Action>) {
        let Some(name) = self.interfaces.remove_address(deleted) else { return };
        let address = deleted.address;
        let mut is_restored = self.statics.restore_address(deleted, out);
        for slot in self.index.on_interface(&name).to_vec() {
            self.run_instance(now, slot, out, |instance, out| {
                is_restored |= instance.restore_address(deleted.interface, address, out);
            });
        }
        if is_restored && let Some(suppressed) = self.restore_log.admit(now, &name) {
            info!(
                "the kernel removed {address} from {name} with the primary address of its subnet; restoring it{suppressed}"
            );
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
        for slot in 0..self.instances.len() {
            if self.instances[slot].held_routing().contains(deleted)
                && !(by_manager && self.reconfiguration.schedule(now, self.instances.id(slot)))
            {
                let keeps_advertising = self.must_keep_advertising(slot);
                self.run_member(now, slot, StepDown::Resign, out, |instance, out| {
                    if keeps_advertising {
                        instance.reassign(now, deleted, out);
                    } else {
                        instance.routing_lost(now, deleted, out);
                    }
                });
            }
        }
        self.statics.on_routing_deleted(deleted, out);
    }

    /// Restores what a network manager has removed from masters, and faults those whose source address has not returned.
    fn finish_reconfiguration(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.reconfiguration.expire_sources(now) {
            self.reassess_all(now, 0..self.instances.len(), out);
        }
        let Some(masters) = self.reconfiguration.take_due(now) else { return };
        for slot in 0..self.instances.len() {
            if masters.contains(&self.instances.id(slot)) {
                self.run_instance(now, slot, out, |instance, out| instance.restore_resources(now, out));
            }
        }
    }

    fn on_socket_failed(&mut self, now: Instant, listen: Listen, out: &mut Vec<Action>) {
        self.instances.record_failed_socket(listen);
        for slot in 0..self.instances.len() {
            if self.instances.socket(slot) == Some(listen) {
                self.instances.schedule_socket_retry(slot, now);
                self.reassess(now, slot, out);
            }
        }
    }

    fn on_socket_opened(&mut self, now: Instant, listen: Listen, out: &mut Vec<Action>) {
        self.instances.record_open_socket(listen);
        for slot in 0..self.instances.len() {
            if self.instances.socket_retry_at(slot).is_some() && self.wanted_socket(slot) == Some(listen) {
                self.instances.cancel_socket_retry(slot);
                self.reassess(now, slot, out);
            }
        }
        self.instances.close_if_unused(listen, out);
    }

    /// Identifies the socket that an instance needs for receiving adverts, whether or not it is open.
    fn wanted_socket(&self, slot: usize) -> Option<Listen> {
        Some(self.instances.socket_for(slot, &self.assess(slot).path?))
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
            self.reassess(now, slot, out);
        }
    }

    fn on_late_wakeup(&mut self, now: Instant, delay: Duration) {
        self.tracking.probe_deadlines().record_stall(now, delay);
        for slot in 0..self.instances.len() {
            if self.instances[slot].handle_late_wakeup(now, delay) {
                self.instances.reschedule(slot);
            }
        }
    }

    /// Handles a resume from suspend. A master that was suspended for longer than its peers' timeout listens
    /// for a new master before it advertises.
    fn on_suspend(&mut self, now: Instant, duration: Duration, out: &mut Vec<Action>) {
        // Added here, so that the `Event::Clock` that follows is not taken for a jump.
        self.unix_at_zero += duration;
        self.synchronize_time_limits(now, duration);
        if !self.is_running() {
            return;
        }
        warn!("this host was suspended for {:.1} s", duration.as_secs_f64());
        self.takeovers.record_suspend(duration);
        self.expire_leases(now, out);
        for slot in self.masters() {
            self.run_member(now, slot, StepDown::Silent, out, |instance, out| {
                instance.handle_suspend(now, duration, out)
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
        for instance in self.instances.iter_mut() {
            instance.set_clock(unix_at_zero);
        }
        self.synchronize_time_limits(now, Duration::ZERO);
        let jump = unix_at_zero.abs_diff(before);
        if before.is_zero() || jump < MIN_CLOCK_JUMP || !self.is_running() {
            return;
        }
        let first = out.len();
        for slot in self.masters() {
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

    /// Updates the time limits of operator commands after a change of the clocks.
    fn synchronize_time_limits(&mut self, now: Instant, suspended: Duration) {
        let clock = self.clock(now, suspended);
        self.admin.synchronize(clock);
        self.service_commands.synchronize(clock);
    }

    fn clock(&self, now: Instant, suspended: Duration) -> Clock {
        Clock { now, unix_at_zero: self.unix_at_zero, suspended }
    }

    fn unix_time(&self, now: Instant) -> Duration {
        self.unix_at_zero + now.since(Instant::ZERO)
    }
}

/// `vrrp_takeover` blocks: running their coordinator and applying its effects.
impl Engine {
    fn has_takeovers(&self) -> bool {
        self.is_running() && !self.takeovers.is_unused()
    }

    fn must_keep_advertising(&self, slot: usize) -> bool {
        self.takeovers.of_member(slot).is_some_and(TakeoverEntry::must_keep_advertising)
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
        let (instances, admin, commands) = (&self.instances, &self.admin, &self.commands);
        let view = TakeoverView { instances, admin, commands, unix_time: self.unix_time(now) };
        let mut cx = Context { now, view: &view, effects: Vec::new() };
        let result = act(&mut self.takeovers, &mut cx);
        for effect in cx.effects {
            self.apply_takeover_effect(now, effect, out);
        }
        result
    }

    fn apply_takeover_effect(&mut self, now: Instant, effect: TakeoverEffect, out: &mut Vec<Action>) {
        match effect {
            TakeoverEffect::Service(call) => out.push(Action::Service(call)),
            TakeoverEffect::Fence(call) => out.push(Action::Fence(call)),
            TakeoverEffect::Query(query) => out.push(Action::QueryEtcd(query)),
            TakeoverEffect::Expire(id, at) => out.push(Action::Expire(id, at)),
            TakeoverEffect::AnnounceReady(vip) => out.push(Action::AnnounceReady(vip)),
            TakeoverEffect::SetLease { slot, is_valid, is_without_etcd } => {
                let instance = &mut self.instances[slot];
                instance.set_lease_valid(is_valid);
                instance.set_etcd_lost(is_without_etcd);
                self.instances.reschedule(slot);
            }
            TakeoverEffect::ClearLease(slot) => {
                self.instances[slot].clear_lease();
                self.instances.reschedule(slot);
            }
            TakeoverEffect::ClearDoubt(slot) => self.instances[slot].set_lease_doubted(false),
            TakeoverEffect::Member(slot, command) => {
                self.run_instance(now, slot, out, |instance, out| match command {
                    MemberCommand::Claim => instance.claim(now, out),
                    MemberCommand::Refresh => {}
                    MemberCommand::LoseLease => instance.leave_without_lease(now, out),
                    MemberCommand::YieldTo(peer, priority) => {
                        instance.yield_lease_to(now, (peer, priority), out)
                    }
                    MemberCommand::Resign => instance.resign_for_services(now, out),
                    MemberCommand::AllowVips => instance.allow_vips(now, out),
                    MemberCommand::WithholdVips => instance.withhold_vips(out),
                    MemberCommand::ReapplyVips => instance.reapply_vips(out),
                    MemberCommand::Alert { alert, is_over } => instance.notify_alert(alert, is_over, out),
                });
            }
            TakeoverEffect::Reassess(slot) => self.reassess_without_group(now, slot, out),
            TakeoverEffect::NotifyGroup(slot) => self.groups.notify(slot, &self.instances, out),
            TakeoverEffect::NotifyAllGroups => self.groups.notify_all(&self.instances, out),
            TakeoverEffect::FenceConfirmed(number, results) => {
                let outcomes = results
                    .into_iter()
                    .map(|(name, node, result)| (name, TargetOutcome::Fenced(node, result)));
                self.commands.reply(number, OperatorReply::Ended(outcomes.collect()));
            }
            TakeoverEffect::FenceRemoved(number, name) => {
                self.commands.reply(number, OperatorReply::Ended(vec![(name, TargetOutcome::Removed)]));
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
                self.commands.reply(command.id, OperatorReply::Ended(outcomes));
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
            if let Some(reply) = self.service_commands.begin(now, command, action, &mut self.takeovers) {
                self.commands.reply(command.id, OperatorReply::Service(reply));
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
        self.commands.add_outcomes(command.id, outcomes);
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
        while let Some((index, mut switchover)) = self.commands.take_due(now, next) {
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
                self.commands.put_back(index, switchover);
                next = index + 1;
            }
        }
        has_changed || out.len() > first
    }

    fn commands_and_view(&mut self) -> (&mut Commands, CommandView<'_>) {
        let Self { commands, model, instances, groups, admin, takeovers, .. } = self;
        (commands, CommandView { model, instances, groups, admin, takeovers })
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
            self.apply_command_effect(now, effect, out);
        }
        result
    }

    fn apply_command_effect(&mut self, now: Instant, effect: CommandEffect, out: &mut Vec<Action>) {
        match effect {
            CommandEffect::SetState(slots, state) => {
                for slot in &slots {
                    self.admin.set(self.instances.id(*slot), &state);
                }
                self.apply_admin_states(now, &slots, out);
            }
            CommandEffect::HandOver(slots) => {
                for slot in &slots {
                    self.run_instance(now, *slot, out, |instance, out| instance.hand_over(now, out));
                }
                if let Some(slot) = slots.first() {
                    self.groups.notify(*slot, &self.instances, out);
                }
            }
            CommandEffect::SetSwitchoverRole(slot, switchover_role) => {
                self.instances[slot].set_switchover_role(switchover_role);
                self.review_hold(now, slot, out);
            }
            CommandEffect::Reclaim(slots) => {
                for slot in &slots {
                    self.run_instance(now, *slot, out, |instance, out| instance.reclaim(now, out));
                }
                if let Some(slot) = slots.first() {
                    self.groups.notify(*slot, &self.instances, out);
                }
            }
            CommandEffect::Announce(slot) => {
                self.run_instance(now, slot, out, |instance, out| instance.announce_again(out));
            }
            CommandEffect::DeferToBackups(slot) => {
                self.run_instance(now, slot, out, |instance, _| instance.defer_to_other_backups());
            }
            CommandEffect::RefreshClaimFilter => out.push(Action::RefreshClaimFilter),
        }
    }

    /// Ends the hold of an instance and its sync group if the master's priority has fallen since the switchover.
    fn review_hold(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        let instance = &self.instances[slot];
        // A switchover in progress judges the peer itself.
        if self.admin.is_empty() || instance.switchover_role() != SwitchoverRole::Idle {
            return;
        }
        let Some((master, priority)) = instance.master() else { return };
        let Some(before) = self.admin.record_master(self.instances.id(slot), instance.settings(), priority)
        else {
            return;
        };
        let name = &instance.settings().name;
        info!("({name}) switchover hold ended: the priority of {master} fell from {before} to {priority}");
        for member in self.groups.siblings(slot).into_iter().chain([slot]) {
            self.admin.end_hold(self.instances.id(member));
        }
        self.is_timer_only = false;
        self.apply_admin_states(now, &[slot], out);
    }

    /// Applies changed administrative states (maintenance or switchover) to the given instances and their
    /// sync groups.
    fn apply_admin_states(&mut self, now: Instant, slots: &[usize], out: &mut Vec<Action>) {
        let siblings = slots.iter().flat_map(|slot| self.groups.siblings(*slot));
        let mut affected: Vec<usize> = slots.iter().copied().chain(siblings).collect();
        affected.sort_unstable();
        affected.dedup();
        for slot in &affected {
            self.reassess_without_group(now, *slot, out);
        }
        for slot in affected {
            self.groups.notify(slot, &self.instances, out);
        }
    }
}

/// The engine's implementation of [`InstanceView`], which the coordinator of the `vrrp_takeover` blocks
/// reads.
struct TakeoverView<'a> {
    instances: &'a Instances,
    admin: &'a AdminStates,
    commands: &'a Commands,
    unix_time: Duration,
}

impl InstanceView for TakeoverView<'_> {
    fn count(&self) -> usize {
        self.instances.len()
    }

    fn instance(&self, slot: usize) -> &Instance {
        &self.instances[slot]
    }

    fn id(&self, slot: usize) -> InstanceId {
        self.instances.id(slot)
    }

    fn is_in_maintenance(&self, slot: usize) -> bool {
        self.admin.state(self.id(slot)) == AdminState::Maintenance
    }

    fn is_moving_away(&self, slot: usize) -> bool {
        self.commands.switchovers_of(self.id(slot)).any(|switchover| switchover.is_stopping())
    }

    fn is_forced_away(&self, slot: usize) -> bool {
        self.commands.switchovers_of(self.id(slot)).any(|switchover| switchover.is_forcing_stop())
    }

    fn is_moving_back(&self, slot: usize) -> bool {
        self.commands.switchovers_of(self.id(slot)).any(|switchover| switchover.is_returning())
    }

    fn unix_time(&self) -> Duration {
        self.unix_time
    }
}

fn is_lower_priority_notice(action: &Action) -> bool {
    matches!(action, Action::Vrrp(_, vrrp::Action::Notify(notice)) if notice.kind == NoticeKind::LowerPriorityAdvert)
}

/// Sort key for the actions of a shutdown: priority 0 adverts, then removals, then notifications.
///
/// The last instance removes its VIPs first. Removing the primary address of a subnet makes the kernel promote and re-add
/// the secondaries, which takes a second for a thousand instances.
fn shutdown_order(action: &Action) -> (u8, Option<Reverse<InstanceId>>) {
    match action {
        Action::Vrrp(_, vrrp::Action::Notify(_)) => (2, None),
        Action::Vrrp(id, action) if !matches!(action, vrrp::Action::Send(_)) => (1, Some(Reverse(*id))),
        _ => (0, None),
    }
}

#[cfg(test)]
#[path = "clock_tests.rs"]
mod clock_tests;
#[cfg(test)]
#[path = "reload_tests.rs"]
mod reload_tests;
#[cfg(test)]
#[path = "engine_tests.rs"]
pub(super) mod tests;
