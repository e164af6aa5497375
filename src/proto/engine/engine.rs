//! Everything that runs, and which of it an event concerns.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tracing::info;
use vrrpd_model::config::virtual_server::Service;
use vrrpd_model::config::{Model, OwnInterface, Test, TrackProcess};
use vrrpd_model::units::{IfName, Instant, LogLimit};

use super::absence;
use super::assess::Tracks;
use super::check_turns::CheckTurns;
use super::group::{Group, Trouble};
use super::index::Index;
use super::lost::SWEPT_INTERVAL;
use super::own_interfaces::{OwnInterfaces, own_address_again};
use super::pacing::Pacing;
use super::readiness::Readiness;
use super::reload::Step;
use super::removals::Removals;
use super::schedule::Schedule;
use super::service_commands::ServiceCommands;
use super::statics;
use super::steering::{Ordered, Steering};
use super::strangers::Strangers;
use super::takeovers::Takeovers;
use super::{Action, Balanced, Event, InstanceId, Listen, ScriptId};
use crate::track::{Check, Interfaces, LinkDelays, Quorum, ScriptAction};
use crate::vrrp::{self, HeldResources, Instance, InterfaceAddress, NoticeKind, Routing};

/// The rules with everything they own.
#[derive(Debug)]
pub struct Engine {
    /// Shared with the snapshots of it.
    pub(super) model: Arc<Model>,
    pub(super) interfaces: Interfaces,
    pub(super) link_delays: LinkDelays,
    pub(super) routers: Vec<Router>,
    pub(super) groups: Vec<Group>,
    pub(super) checks: Vec<CheckSlot>,
    pub(super) own_interfaces: OwnInterfaces,
    /// Processes that are tracked.
    pub(super) quorums: Vec<Quorum>,
    /// Counts of processes that the next configuration asks for.
    pub(super) counted_ahead: Vec<(Arc<TrackProcess>, u32)>,
    /// Number in each tracked file that was read; 0 in others.
    pub(super) numbers: FxHashMap<Box<str>, i32>,
    /// Whether each `bfd_instance` that was told is up.
    pub(super) sessions: FxHashMap<String, bool>,
    pub(super) next_instance: u32,
    pub(super) next_script: u32,
    pub(super) quiet_until: Instant,
    pub(super) unix_at_zero: Duration,
    /// Static entries that have been put in place.
    pub(super) statics: HeldResources,
    pub(super) pacing: Pacing,
    pub(super) stage: Stage,
    /// What was said of clocks that were set.
    pub(super) clock_lines: LogLimit<()>,
    /// By slot of the router.
    pub(super) instance_timers: Schedule,
    /// By slot of the quorum.
    pub(super) process_timers: Schedule,
    /// When something else than an instance is due; of the last event that was more than adverts.
    pub(super) others_due: Option<Instant>,
    /// The event at hand has changed no more than when an instance has something to do.
    pub(super) has_only_heard: bool,
    pub(super) check_turns: CheckTurns,
    pub(super) index: Index,
    /// How many routers listen there.
    pub(super) listeners: FxHashMap<Listen, usize>,
    pub(super) strangers: Strangers,
    pub(super) removals: Removals,
    /// Log lines about addresses that went with others.
    pub(super) swept: LogLimit<IfName>,
    pub(super) malformed: u64,
    /// What has succeeded for the first time and counts from now on.
    pub(super) proven: Vec<Test>,
    /// Whether the kernel serves the virtual servers.
    pub(super) balanced: Balanced,
    /// See [`Self::set_services`].
    services: Vec<Service>,
    /// What is left to do of a reload.
    pub(super) reload_steps: VecDeque<Step>,
    /// What operators have ordered.
    pub(super) steering: Steering,
    pub(super) takeovers: Takeovers,
    pub(super) service_commands: ServiceCommands,
    pub(super) readiness: Readiness,
    pub(super) orders: Vec<vrrp::Action>,
    pub(super) script_orders: Vec<ScriptAction>,
}

/// An instance with its place in the engine.
#[derive(Debug)]
pub(super) struct Router {
    pub(super) id: InstanceId,
    pub(super) instance: Instance,
    /// When it entered its state.
    pub(super) since: Instant,
    pub(super) tracks: Tracks,
    pub(super) listen: Option<Listen>,
    /// The socket could not be opened; when to try again.
    pub(super) listen_retry_at: Option<Instant>,
    /// The sync group that it is in.
    pub(super) group: Option<usize>,
    /// What the facts about it mean for that group.
    pub(super) trouble: Trouble,
    /// What an operator has ordered of it.
    pub(super) duty: Ordered,
    /// It has yet to hear of its part in the last reload, and looks at the facts then.
    pub(super) is_changing: bool,
}

/// A check with its number.
#[derive(Debug)]
pub(super) struct CheckSlot {
    pub(super) id: ScriptId,
    pub(super) check: Check,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Facts come in, nothing is decided yet.
    Gathering,
    Running,
    Stopped,
}

impl Engine {
    /// An engine for `model` that gathers facts until [`Event::Start`]; `vrrp_startup_delay` counts from `now`.
    pub fn new(model: Model, now: Instant) -> Self {
        let mut engine = Self {
            quiet_until: now + model.global.startup_delay,
            model: Arc::default(),
            interfaces: Interfaces::default(),
            link_delays: LinkDelays::default(),
            routers: Vec::new(),
            groups: Vec::new(),
            checks: Vec::new(),
            own_interfaces: OwnInterfaces::default(),
            quorums: Vec::new(),
            counted_ahead: Vec::new(),
            numbers: FxHashMap::default(),
            sessions: FxHashMap::default(),
            next_instance: 0,
            next_script: 0,
            unix_at_zero: Duration::ZERO,
            statics: HeldResources::default(),
            pacing: Pacing::new(now),
            stage: Stage::Gathering,
            clock_lines: absence::lines(),
            instance_timers: Schedule::default(),
            process_timers: Schedule::default(),
            others_due: None,
            has_only_heard: false,
            check_turns: CheckTurns::default(),
            index: Index::default(),
            listeners: FxHashMap::default(),
            strangers: Strangers::default(),
            removals: Removals::default(),
            swept: LogLimit::new(SWEPT_INTERVAL),
            malformed: 0,
            proven: Vec::new(),
            balanced: Balanced::All,
            services: Vec::new(),
            reload_steps: VecDeque::new(),
            steering: Steering::default(),
            takeovers: Takeovers::default(),
            service_commands: ServiceCommands::default(),
            readiness: Readiness::default(),
            orders: Vec::new(),
            script_orders: Vec::new(),
        };
        engine.populate(model, now);
        engine
    }

    /// Sets the services of virtual servers that are not in the model because the checker process runs them. Call it before
    /// [`Event::Start`] and before each [`Event::Reload`].
    pub fn set_services(&mut self, services: Vec<Service>) {
        self.services = services;
        self.index.balance(&self.model, &self.services);
    }

    /// Whether [`Event::Stop`] has been handled.
    pub fn finished(&self) -> bool {
        self.stage == Stage::Stopped
    }

    /// The configuration that runs.
    pub fn model(&self) -> &Model {
        &self.model
    }

    /// The checks that did not count until they succeeded, and have since the last call: a successor must know.
    pub fn take_proven(&mut self) -> Vec<Test> {
        std::mem::take(&mut self.proven)
    }

    /// Whether there is something to take by [`Self::take_proven`], [`Self::take_answers`], [`Self::take_duties`] or
    /// [`Self::take_unmanaged`].
    pub fn has_news(&self) -> bool {
        !self.proven.is_empty() || self.steering.has_news() || self.service_commands.has_changed()
    }

    /// The instances in file order.
    pub fn instances(&self) -> impl Iterator<Item = &Instance> {
        self.routers.iter().map(|router| &router.instance)
    }

    /// Their numbers, in the same order.
    pub fn ids(&self) -> impl Iterator<Item = InstanceId> {
        self.routers.iter().map(|router| router.id)
    }

    /// Whether an interface of this name exists.
    pub fn has_interface(&self, name: &IfName) -> bool {
        self.interfaces.named(name).is_some()
    }

    /// Whether a master holds this address at this moment, or it is a static one.
    pub fn holds(&self, placed: &InterfaceAddress) -> bool {
        self.instances().any(|instance| instance.held().contains(placed))
            || self.statics.addresses.contains(placed)
    }

    /// The same for a route or rule.
    pub fn holds_routing(&self, routing: &Routing) -> bool {
        self.instances().any(|instance| instance.held_routing().contains(routing))
            || self.statics.routing.contains(routing)
    }

    /// Takes one event at `now` and appends what must be done, in order, to `out`. Never blocks, never fails.
    #[inline]
    pub fn handle(&mut self, now: Instant, event: Event<'_>, out: &mut Vec<Action>) {
        if self.stage == Stage::Stopped {
            return;
        }
        self.pacing.now = now;
        match &event {
            Event::Due if self.only_advertise(now, out) => {}
            Event::Packet(listen, datagram) if self.only_hear_again(now, *listen, datagram) => {}
            _ => self.pass_to_whom_it_concerns(now, event, out),
        }
    }

    // Apart from what a node does all day, which then needs neither its code nor its stack.
    #[inline(never)]
    fn pass_to_whom_it_concerns(&mut self, now: Instant, event: Event<'_>, out: &mut Vec<Action>) {
        self.end_leases(now, out);
        // A backup that hears its master puts off its own time, and that is all.
        self.has_only_heard = matches!(event, Event::Packet(..)) && !self.has_more_to_look_after();
        match event {
            Event::Prepare(wanted) => self.prepare(wanted, out),
            Event::Duties(duties) => self.assume_duties(&duties),
            Event::Unmanaged(services) => self.service_commands.restore(services),
            Event::Services(known) => self.assume_services(known),
            Event::LeftRunning(known) => self.assume_left_running(&known),
            Event::Takeovers(saved) => self.takeovers.saved = saved,
            Event::ShuttingDown => self.takeovers.is_stopping = true,
            Event::Leases(known) => self.assume_leases(known),
            Event::Start(past) => self.start(now, past, out),
            Event::Due => self.due(now, out),
            Event::Packet(listen, datagram) => self.packet(now, listen, &datagram, out),
            Event::Link(link) => self.link_told(now, link, out),
            Event::LinkGone(index) => {
                self.pacing.forget_interface(index);
                self.removals.forget(index);
                if let Some(name) = self.interfaces.remove(index) {
                    self.link_delays.forget(&name);
                    info!("Interface {name} deleted");
                    self.interface_changed(now, &name, out);
                }
            }
            Event::Address(address) => {
                if let Some(name) = self.interfaces.insert_address(address) {
                    self.address_changed(now, &name, address.address, out);
                }
            }
            Event::AddressGone(address) => {
                if let Some(name) = self.interfaces.remove_address(&address) {
                    self.address_lost(now, &name, address.address, out);
                    self.static_address_lost(&address, out);
                    self.address_changed(now, &name, address.address, out);
                }
            }
            Event::AddressSwept(address) => self.address_swept(now, &address, out),
            Event::Claimed(interface, received) => {
                self.claimed(now, interface, &received.claim, out);
                self.record_peer_announcement(interface, &received);
            }
            Event::RoutingGone(lost) => self.routing_lost(now, &lost, out),
            Event::ScriptStarted(id) => self.script_started(now, id),
            Event::ScriptPostponed(id) => self.script_postponed(now, id, out),
            Event::ScriptEnded(id, outcome) => self.script_ended(now, id, outcome, out),
            Event::ServiceCalled(id, result) => self.service_called(now, id, result),
            Event::StoreAnswered(answer) => self.store_answered(now, answer),
            Event::File { path, value } => self.file_changed(now, path, value, out),
            Event::Processes { of, count } => self.processes_counted(now, of, count, out),
            Event::Bfd(news) => self.session_told(now, news, out),
            Event::Listening(listen) => self.listening(now, listen, out),
            Event::ListenFailed(listen) => self.listen_failed(now, listen, out),
            Event::HeldUp(time) => self.held_up(now, time),
            Event::Slept(time) => self.slept(now, time, out),
            Event::Clock(unix_at_zero) => self.set_clock(now, unix_at_zero, out),
            Event::Balanced(balanced) => {
                self.balanced = balanced;
                self.reassess_all(now, (0..self.routers.len()).collect(), out);
            }
            Event::Reload(model) => self.reload(now, *model, out),
            Event::Steer(order) => self.steer(now, &order, out),
            Event::ClearCounters => {
                self.routers.iter_mut().for_each(|router| router.instance.clear_counters());
            }
            Event::Stop if !self.model.global.process.keep_at_stop && self.stops_services() => {}
            Event::Stop => self.stop(now, out),
        }
        if self.has_only_heard {
            return;
        }
        if self.has_takeovers() {
            self.look_after_takeovers(now, out);
        }
        // A takeover follows each step of a switchover at once: the peer waits only briefly for the lease to be returned.
        while self.is_running() && self.look_after_switchovers(now, out) && self.has_takeovers() {
            self.look_after_takeovers(now, out);
        }
        self.announce_readiness(now, out);
        self.answer_service_commands(now);
        self.note_others_due();
    }

    /// Number, name and state of every instance, in file order.
    pub fn states(&self) -> impl Iterator<Item = (InstanceId, Arc<str>, vrrp::State)> {
        let state = |router: &Router| {
            (router.id, router.instance.settings().name.as_str().into(), router.instance.state())
        };
        self.routers.iter().map(state)
    }

    /// Before the start nothing is taken from anybody.
    fn prepare(&self, wanted: &[OwnInterface], out: &mut Vec<Action>) {
        match self.stage {
            Stage::Gathering => OwnInterfaces::default().prepare(wanted, &self.interfaces, out),
            Stage::Running | Stage::Stopped => self.own_interfaces.prepare(wanted, &self.interfaces, out),
        }
    }

    pub(super) fn stop(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.finish_reload(now, out);
        let first = out.len();
        for slot in 0..self.routers.len() {
            self.order_alone(slot, out, |instance, orders| instance.end(now, NoticeKind::Stopped, orders));
        }
        out[first..].sort_by_key(turn_at_the_end);
        self.stop_groups(out);
        self.end_fencing(out);
        self.return_leases(now, out);
        self.end_statics(out);
        for check in 0..self.checks.len() {
            self.order_check(now, check, out, |check, orders| {
                check.end(orders);
                false
            });
        }
        out.extend(self.own_interfaces.all().map(Action::RemoveInterface));
        self.stage = Stage::Stopped;
    }

    /// Lets the instance in `slot` act, and passes on what it orders.
    ///
    /// Alone: what its sync group makes of it is for the caller to see to.
    pub(super) fn order_alone(
        &mut self,
        slot: usize,
        out: &mut Vec<Action>,
        act: impl FnOnce(&mut Instance, &mut Vec<vrrp::Action>),
    ) {
        let router = &mut self.routers[slot];
        let state = |instance: &Instance| (instance.state(), instance.known_state());
        let before = state(&router.instance);
        act(&mut router.instance, &mut self.orders);
        self.has_only_heard &= self.orders.is_empty();
        if state(&router.instance) != before {
            self.has_only_heard = false;
            router.since = self.pacing.now;
            self.steering.state_changed(router);
        }
        self.steering.touch(router.id);
        let id = router.id;
        let orders = std::mem::take(&mut self.orders);
        self.orders = self.pass_on(id, orders, out);
        self.reschedule(slot);
    }

    /// Passes orders of an instance on; the list comes back empty, to be filled again.
    pub(super) fn pass_on(
        &mut self,
        id: InstanceId,
        mut orders: Vec<vrrp::Action>,
        out: &mut Vec<Action>,
    ) -> Vec<vrrp::Action> {
        for order in orders.drain(..) {
            let mut again = None;
            if let vrrp::Action::RemoveAddresses(gone) = &order {
                self.forget(gone);
                self.pacing.forget(id, gone);
                again = own_address_again(gone, &self.interfaces);
            }
            match order {
                vrrp::Action::Announce { addresses, repeat } => {
                    self.pacing.announce(id, addresses, repeat, &self.interfaces, out);
                }
                order => out.push(Action::Vrrp(id, order)),
            }
            let again = again.map(|own| vrrp::Action::Announce { addresses: Arc::new([own]), repeat: 1 });
            out.extend(again.map(|order| Action::Vrrp(id, order)));
        }
        orders
    }

    /// What is to be removed counts as removed: the kernel's word of it will not be passed on.
    pub(super) fn forget(&mut self, gone: &[InterfaceAddress]) {
        let gone = gone.iter().map(|placed| (placed.interface, placed.address.prefix.address()));
        self.interfaces.forget(gone);
    }

    pub(super) fn reschedule(&mut self, slot: usize) {
        self.instance_timers.set(slot, self.routers[slot].deadline());
    }

    pub(super) fn is_running(&self) -> bool {
        self.stage == Stage::Running
    }

    /// Makes the index and the schedule fit the routers and checks of the moment.
    pub(super) fn reindex(&mut self) {
        let mut index = Index {
            by_check: vec![Vec::new(); self.checks.len()],
            by_quorum: vec![Vec::new(); self.quorums.len()],
            checks: self.checks.iter().enumerate().map(|(slot, check)| (check.id, slot)).collect(),
            ..Index::default()
        };
        index.by_vrid.reserve(self.index.by_vrid.len());
        index.virtual_addresses.reserve(self.routers.len());
        // By the model, not by what the instances run: a reload comes here before it tells them.
        for (slot, (router, settings)) in self.routers.iter().zip(&self.model.instances).enumerate() {
            index.add(slot, settings, &router.tracks);
        }
        index.balance(&self.model, &self.services);
        index.static_devices = statics::devices(&self.model.statics).into_iter().cloned().collect();
        self.index = index;
        self.instance_timers = Schedule::new(self.routers.iter().map(Router::deadline));
        self.process_timers = Schedule::new(self.quorums.iter().map(Quorum::deadline));
        self.check_turns.reset(self.checks.len());
        for (slot, check) in self.checks.iter().enumerate() {
            let (deadline, runs) = (check.check.deadline(), check.check.kills().is_some());
            self.check_turns.set(slot, self.is_tracked(slot).then_some(deadline), runs);
        }
    }
}

/// All releases, then what is taken away, then the notices. What came last goes first: with the first address of a subnet
/// the kernel sets all the others up anew, which takes a second for a thousand instances.
fn turn_at_the_end(order: &Action) -> (u8, Option<Reverse<InstanceId>>) {
    match order {
        Action::Vrrp(_, vrrp::Action::Notify(_)) => (2, None),
        Action::Vrrp(id, order) if !matches!(order, vrrp::Action::Send(_)) => (1, Some(Reverse(*id))),
        _ => (0, None),
    }
}

#[cfg(test)]
#[path = "engine_tests.rs"]
pub(super) mod tests;
