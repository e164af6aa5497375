//! What operators order of instances while they run, and what came of it.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::info;
use vrrpd_model::config::{InstanceKey, Preemption};
use vrrpd_model::text::nearest;
use vrrpd_model::units::{Instant, Priority};

use super::engine::{Engine, Router};
use super::service_commands::{ServiceAction, ServiceAnswer};
use super::service_move::{Abort, FailedService};
use super::store_probes::DeferredCommand;
use super::switchover::Switchover;
use super::{Action, InstanceId};
use crate::takeover::fence::Confirmed;
use crate::vrrp::{Circumstances, Duty, Instance, State};

/// Least time between two announcements of one instance that somebody asks for.
const ANNOUNCE_GAP: Duration = Duration::from_secs(1);

/// An order of an operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Steer {
    /// Under which its answer is waited for; 0 for one that nobody waits for.
    pub number: u32,
    /// Names of instances and sync groups; all instances without any.
    pub names: Vec<String>,
    /// What they are to do.
    pub task: Task,
    /// What people are to know of it as long as it holds.
    pub remark: Arc<Remark>,
}

/// Who ordered something, when, why and for how long. For people, and for whoever ends it in time: nothing here acts on it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remark {
    /// Wall clock, in seconds since the Unix epoch.
    pub at: u64,
    /// The user.
    pub by: String,
    /// In his words.
    #[serde(default)]
    pub reason: String,
    /// When it ends, by the same clock.
    #[serde(default)]
    pub until: Option<u64>,
    /// It ends with this run of the host.
    #[serde(default)]
    pub until_boot: bool,
}

impl Steer {
    /// What it makes of an instance.
    pub(super) fn with(&self, duty: Duty) -> Ordered {
        Ordered { duty, remark: self.remark.clone() }
    }
}

/// What instances can be ordered to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Task {
    /// Announce the virtual addresses again.
    Announce,
    /// Let another node serve; it stays there.
    SwitchOver {
        /// Give the addresses up before another node has claimed them: one with `nopreempt` does not otherwise.
        release: bool,
    },
    /// As [`Self::SwitchOver`], even if a service fails to stop.
    ForceSwitchOver {
        /// As for [`Self::SwitchOver`].
        release: bool,
    },
    /// Serve again, as the configuration has it.
    Return,
    /// Do not serve any more.
    EnterMaintenance {
        /// As for a switchover.
        release: bool,
        /// Also when nobody else serves.
        force: bool,
    },
    /// Take the nodes of these names for switched off: nobody need fence them any more.
    ConfirmFenced,
    /// Take part again.
    LeaveMaintenance,
    /// Act on the one service that the command names.
    Service(ServiceAction),
}

/// What came of an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Steered {
    /// Nothing is called so; perhaps the second name was meant.
    Unknown(String, Option<String>),
    /// The one before it, which concerns this instance, has not ended. Nothing was begun.
    Busy(Arc<str>),
    /// What came of it for each instance or, where it goes as a whole, sync group.
    Ended(Vec<(Arc<str>, Ending)>),
    /// The result of [`Task::Service`].
    Service(ServiceAnswer),
}

/// A master as an operator hears of it.
pub type Heard = Option<(IpAddr, Priority)>;

/// What came of an order for one instance or sync group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// Its addresses have been announced.
    Announced,
    /// They have been less than a second ago.
    TooSoon,
    /// It does not serve; this one does.
    NotMaster(State, Heard),
    /// This peer holds the VIP and has started its services, after an outage of this length.
    HandedOver(Heard, Duration, WayBack),
    /// A peer has advertised for longer than the timeouts of its services, but has not confirmed that they started.
    Unconfirmed {
        /// The source address of its adverts.
        peer: IpAddr,
        /// A failed start would have made the peer release the VIP by now. `on_fail retry` prevents that.
        is_conclusive: bool,
        /// How to move the VIP back.
        way_back: WayBack,
    },
    /// The command was undone for this reason; the flag is set if the VIP and all services are up here again.
    Undone(Abort, bool),
    /// `maintenance --force` is in effect although no peer completed the takeover.
    ForcedOut(Abort),
    /// Precedes the outcome of a move that went on after a failed stop: the service may still run here.
    LeftRunning {
        /// The service; `None` stands for one that a reload has removed.
        error: Option<FailedService>,
        /// `--force` was given, or the peer fences this node.
        is_accepted: bool,
    },
    /// This node became MASTER, but its services did not start.
    NotStarted(Option<FailedService>),
    /// A later command ended the wait for the peer's services.
    Cancelled,
    /// The instance is in maintenance and this peer advertises; the state of the peer's services is unknown.
    InMaintenanceUnverified(IpAddr),
    /// Nobody took over in that time, although the addresses had been released or not: it is still, or again, MASTER.
    NobodyCame(Duration, bool),
    /// Another node could not take over, since the store does not answer: nothing was begun.
    NoStore,
    /// etcd would not grant a peer the lease, for this reason, so nothing was changed.
    NoGrant(String),
    /// Nothing was begun, because this service is unmanaged.
    Unmanaged(String),
    /// It is in maintenance, and this one serves.
    InMaintenance(Heard),
    /// It takes part again: its priority, whether it takes over from a worse master, and who serves.
    TakesPart(Priority, bool, Heard),
    /// It is MASTER.
    Serves,
    /// It was not kept from serving, or this one still serves: its priority is not better, or it was not heard in time.
    StaysBackup(Priority, Heard),
    /// This came of the word that a node is off.
    Fenced(Arc<str>, Confirmed),
    /// Nothing here waits for a node to be off.
    NoFence,
    /// A reload has removed it meanwhile.
    Gone,
}

/// The command that lets this node hold the VIP again after a handover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WayBack {
    /// `maintenance off` on this node.
    MaintenanceOff,
    /// `switchover --back` on this node, which then preempts the peer.
    SwitchoverBack,
    /// `switchover` on the peer, because this node cannot preempt it, or not without running services on both nodes.
    SwitchoverOnPeer,
}

/// What an operator has made of an instance, and his remark on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ordered {
    /// What it is to do.
    pub duty: Duty,
    /// Why.
    pub remark: Arc<Remark>,
}

impl Default for Ordered {
    fn default() -> Self {
        /// One for thousands of instances.
        static NONE: LazyLock<Arc<Remark>> = LazyLock::new(Arc::default);
        Self { duty: Duty::default(), remark: NONE.clone() }
    }
}

/// Orders that have been given.
#[derive(Debug, Default)]
pub(super) struct Steering {
    /// Answers that wait to be fetched.
    answers: Vec<(u32, Steered)>,
    /// When somebody last had an instance announce its addresses.
    announced: Vec<(InstanceId, Instant)>,
    /// Those under way.
    pub(super) switchovers: Vec<Switchover>,
    /// Commands that wait for an etcd probe.
    pub(super) deferred: Vec<DeferredCommand>,
    /// A duty has changed that outlives this process.
    is_new: bool,
    /// Whether any instance has another one than the ordinary.
    any: bool,
    /// When the first of them ends, by the wall clock.
    first_end: Option<Duration>,
}

impl Steering {
    pub(super) fn has_news(&self) -> bool {
        self.is_new || !self.answers.is_empty()
    }

    /// When something is due; `unix_at_zero` is the wall clock at [`Instant::ZERO`].
    pub(super) fn deadline(&self, unix_at_zero: Duration) -> Option<Instant> {
        let end = self.first_end.map(|end| Instant::ZERO + end.saturating_sub(unix_at_zero));
        self.switchovers.iter().map(Switchover::deadline).chain(end).min()
    }

    /// Whether an address is being handed over.
    pub(super) fn is_switching_over(&self) -> bool {
        !self.switchovers.is_empty() || !self.deferred.is_empty()
    }

    /// Something has happened to this instance.
    pub(super) fn touch(&mut self, id: InstanceId) {
        self.switchovers.iter_mut().for_each(|one| one.touch(id));
    }

    /// One that serves again because the other node has gone is held by nothing any more.
    pub(super) fn state_changed(&mut self, router: &mut Router) {
        if router.instance.state() == State::Master && router.duty.duty == Duty::Hold {
            router.duty = Ordered::default();
            self.is_new = true;
        }
    }
}

impl Engine {
    /// What came of orders since the last call, with their numbers.
    pub fn take_answers(&mut self) -> Vec<(u32, Steered)> {
        std::mem::take(&mut self.steering.answers)
    }

    /// What operators have ordered that holds for a successor too, when it has changed since the last call.
    pub fn take_duties(&mut self) -> Option<Vec<(InstanceKey, Ordered)>> {
        if !std::mem::take(&mut self.steering.is_new) {
            return None;
        }
        self.duties_changed();
        self.steering.is_new = false;
        let kept = |router: &&Router| matches!(router.duty.duty, Duty::Maintenance | Duty::Hold);
        let duty = |router: &Router| (router.instance.settings().key(), router.duty.clone());
        Some(self.routers.iter().filter(kept).map(duty).collect())
    }

    pub(super) fn assume_duties(&mut self, duties: &[(InstanceKey, Ordered)]) {
        let mut duties: HashMap<_, _> = duties.iter().map(|(key, duty)| (key, duty)).collect();
        for router in &mut self.routers {
            if let Some(duty) = duties.remove(&router.instance.settings().key()) {
                router.duty = duty.clone();
            }
        }
        for duty in duties.into_values() {
            self.forget_duty("an instance", duty);
        }
        self.duties_changed();
    }

    /// An instance has left the configuration.
    pub(super) fn forget_duty(&mut self, name: &str, duty: &Ordered) {
        if duty.duty != Duty::Ordinary {
            info!("({name}) is no longer configured; what was ordered of it is forgotten: {}", duty.duty);
            self.steering.is_new = true;
        }
    }

    fn duties_changed(&mut self) {
        let ordered = || self.routers.iter().map(|router| &router.duty);
        let ends = ordered().filter_map(|duty| duty.remark.until);
        let (any, first) = (ordered().any(|duty| duty.duty != Duty::Ordinary), ends.min());
        let steering = &mut self.steering;
        (steering.is_new, steering.any, steering.first_end) = (true, any, first.map(Duration::from_secs));
    }

    /// Ends what was ordered for a time that is over.
    pub(super) fn duties_due(&mut self, now: Instant, out: &mut Vec<Action>) {
        let time = self.unix_at_zero + now.since(Instant::ZERO);
        if self.steering.first_end.is_none_or(|end| end > time) {
            return;
        }
        let is_over = |slot: &usize| {
            self.routers[*slot].duty.remark.until.is_some_and(|until| Duration::from_secs(until) <= time)
        };
        let over: Vec<usize> = (0..self.routers.len()).filter(is_over).collect();
        for slot in &over {
            let (name, duty) = (&self.model.instances[*slot].name, self.routers[*slot].duty.duty);
            info!("({name}) the time is over for which it was ordered: {duty}");
        }
        self.set_duty(now, &over, Ordered::default(), out);
        self.duties_changed();
    }

    /// Adds what operators have ordered: of the members of a sync group what holds most of them back counts for all.
    pub(super) fn with_duty(&self, slot: usize, own: Circumstances) -> Circumstances {
        if !self.steering.any {
            return own;
        }
        let members = self.siblings(slot).into_iter().chain([slot]);
        let duty = members.map(|slot| self.routers[slot].duty.duty).max().unwrap_or_default();
        let priority = if duty == Duty::Yielding { Priority::clamped(1) } else { own.priority };
        Circumstances { duty, priority, ..own }
    }

    pub(super) fn steer(&mut self, now: Instant, order: &Steer, out: &mut Vec<Action>) {
        self.finish_reload(now, out);
        if order.task == Task::ConfirmFenced {
            return self.confirm_fenced(now, order);
        }
        // A command with an unknown name or a busy instance is refused at once.
        let slots = self.meant(&order.names).unwrap_or_default();
        let is_busy = slots.iter().any(|slot| self.is_busy(self.routers[*slot].id, false));
        if is_busy || !self.defer_until_probed(now, order, &slots, out) {
            self.run_order(now, order, out);
        }
    }

    /// Runs the deferred commands whose etcd probes have ended. Returns whether there were any.
    pub(super) fn run_deferred(&mut self, now: Instant, out: &mut Vec<Action>) -> bool {
        let mut has_run = false;
        while let Some(order) = self.take_probed_command() {
            self.finish_reload(now, out);
            self.run_order(now, &order, out);
            has_run = true;
        }
        has_run
    }

    fn run_order(&mut self, now: Instant, order: &Steer, out: &mut Vec<Action>) {
        if let Task::Service(action) = order.task {
            return self.begin_service_command(now, order, action);
        }
        match self.begin_order(now, order, out) {
            Ok(endings) => self.answer(order.number, endings),
            Err(refusal) => self.answer_now(order.number, refusal),
        }
    }

    pub(super) fn answer_now(&mut self, number: u32, answer: Steered) {
        self.steering.answers.push((number, answer));
    }

    /// Adds to the answer of an order what came of a part of it; it is given when nothing more is under way.
    pub(super) fn answer(&mut self, number: u32, endings: Vec<(Arc<str>, Ending)>) {
        let mut under_way = self.steering.switchovers.iter_mut().filter(|other| other.number == number);
        match under_way.next() {
            Some(other) => other.endings.extend(endings),
            None => self.steering.answers.push((number, Steered::Ended(endings))),
        }
    }

    fn begin_order(
        &mut self,
        now: Instant,
        order: &Steer,
        out: &mut Vec<Action>,
    ) -> Result<Vec<(Arc<str>, Ending)>, Steered> {
        let slots = self.meant(&order.names)?;
        if order.task == Task::Announce {
            return Ok(slots.into_iter().map(|slot| self.announce_again(now, slot, out)).collect());
        }
        let units = self.units(slots);
        // The wait for a peer's services can take minutes, so the commands that undo a move may end it.
        let cancels = matches!(order.task, Task::Return | Task::LeaveMaintenance);
        let is_busy = |slot: &usize| self.is_busy(self.routers[*slot].id, cancels);
        let busy = units.iter().find(|(_, members)| members.iter().any(is_busy));
        if let Some((name, _)) = busy {
            return Err(Steered::Busy(name.clone()));
        }
        let all = order.names.is_empty();
        let mut endings = Vec::new();
        for (name, members) in units {
            if cancels {
                self.cancel_switchovers(&members, out);
            }
            let serves = self.serves(&members);
            let ending = match order.task {
                Task::Announce | Task::ConfirmFenced | Task::Service(_) => continue,
                // Who lets all go means those that are here.
                Task::SwitchOver { .. } | Task::ForceSwitchOver { .. } if !serves && all => continue,
                Task::SwitchOver { .. } | Task::ForceSwitchOver { .. } if !serves => {
                    Some(self.not_master(&members))
                }
                Task::EnterMaintenance { .. } if !serves => {
                    self.set_duty(now, &members, order.with(Duty::Maintenance), out);
                    Some(match self.heard(&members) {
                        Some((peer, _)) if self.runs_services(&members) => {
                            Ending::InMaintenanceUnverified(peer)
                        }
                        heard => Ending::InMaintenance(heard),
                    })
                }
                Task::SwitchOver { release } => {
                    self.begin_switchover(now, order, &name, &members, [release, false], Duty::Hold, out)
                }
                Task::ForceSwitchOver { release } => {
                    self.begin_switchover(now, order, &name, &members, [release, true], Duty::Hold, out)
                }
                Task::EnterMaintenance { release, force } => {
                    let ways = [release, force];
                    self.begin_switchover(now, order, &name, &members, ways, Duty::Maintenance, out)
                }
                Task::Return if serves => self.begin_return(now, order, &name, &members),
                Task::Return if self.duty_of(&members) != Duty::Hold && all => continue,
                Task::Return if self.duty_of(&members) != Duty::Hold => {
                    Some(Ending::StaysBackup(self.priority(&members), self.heard(&members)))
                }
                Task::Return => {
                    self.set_duty(now, &members, Ordered::default(), out);
                    self.begin_return(now, order, &name, &members)
                }
                Task::LeaveMaintenance => {
                    if self.duty_of(&members) != Duty::Ordinary {
                        self.set_duty(now, &members, Ordered::default(), out);
                    }
                    Some(if self.is_fully_up(&members) { Ending::Serves } else { self.takes_part(&members) })
                }
            };
            endings.extend(ending.map(|ending| (name, ending)));
        }
        Ok(endings)
    }

    /// Gives instances a duty, which they act on at once, each with its sync group.
    pub(super) fn set_duty(&mut self, now: Instant, members: &[usize], duty: Ordered, out: &mut Vec<Action>) {
        members.iter().for_each(|slot| self.routers[*slot].duty = duty.clone());
        let steering = &mut self.steering;
        (steering.is_new, steering.any) = (true, true);
        let end = duty.remark.until.map(Duration::from_secs);
        steering.first_end = steering.first_end.into_iter().chain(end).min();
        let siblings = members.iter().flat_map(|slot| self.siblings(*slot));
        let mut concerned: Vec<usize> = members.iter().copied().chain(siblings).collect();
        concerned.sort_unstable();
        concerned.dedup();
        for slot in &concerned {
            // Alone: the others get the same duty, and each tells its own peers.
            let conditions = self.assess(*slot);
            self.order_alone(*slot, out, |instance, orders| instance.update(now, conditions, orders));
        }
        concerned.into_iter().for_each(|slot| self.tell_group(slot, out));
    }

    /// The slots of the instances of these names and of the members of the sync groups, each once.
    fn meant(&self, names: &[String]) -> Result<Vec<usize>, Steered> {
        let mut slots: Vec<usize> = Vec::new();
        for name in names {
            let instance = self.model.instances.iter().position(|instance| instance.name == *name);
            let found = match instance {
                Some(slot) => vec![slot],
                None => self.members_of(name).ok_or_else(|| self.unknown(name))?,
            };
            slots.extend(found);
        }
        if names.is_empty() {
            slots.extend(0..self.routers.len());
        }
        slots.sort_unstable();
        slots.dedup();
        Ok(slots)
    }

    /// What goes as a whole: sync groups, and instances without one.
    fn units(&self, slots: Vec<usize>) -> Vec<(Arc<str>, Vec<usize>)> {
        let mut units: Vec<(Arc<str>, Vec<usize>)> = Vec::new();
        let mut seen = HashSet::new();
        for slot in slots {
            if !seen.insert(slot) {
                continue;
            }
            let siblings = self.siblings(slot);
            let name = match self.group_name(slot) {
                // Alone in its group it goes by its own name.
                Some(name) if !siblings.is_empty() => name,
                _ => self.model.instances[slot].name.as_str().into(),
            };
            seen.extend(&siblings);
            units.push((name, [slot].into_iter().chain(siblings).collect()));
        }
        units
    }

    fn unknown(&self, name: &str) -> Steered {
        let instances = self.model.instances.iter().map(|instance| instance.name.as_str());
        let groups = self.model.sync_groups.iter().map(|group| group.name.as_str());
        Steered::Unknown(name.to_owned(), nearest(name, instances.chain(groups)).map(ToOwned::to_owned))
    }

    /// Whether an earlier command for this instance blocks a new one, which `cancels` a mere wait for the peer or not.
    fn is_busy(&self, id: InstanceId, cancels: bool) -> bool {
        let blocks = |other: &Switchover| other.members.contains(&id) && !(cancels && other.awaits_peer());
        self.steering.switchovers.iter().any(blocks)
            || self.steering.deferred.iter().any(|other| other.concerns(id))
    }

    pub(super) fn serves(&self, members: &[usize]) -> bool {
        members.iter().any(|slot| self.routers[*slot].instance.state() == State::Master)
    }

    fn duty_of(&self, members: &[usize]) -> Duty {
        members.iter().map(|slot| self.routers[*slot].duty.duty).max().unwrap_or_default()
    }

    /// The master that any of them follows, or would replace.
    pub(super) fn heard(&self, members: &[usize]) -> Heard {
        let instances = || members.iter().map(|slot| &self.routers[*slot].instance);
        instances().find_map(Instance::master).or_else(|| instances().find_map(Instance::replaces))
    }

    pub(super) fn priority(&self, members: &[usize]) -> Priority {
        let priorities = members.iter().map(|slot| self.routers[*slot].instance.priority());
        priorities.min().unwrap_or(Priority::clamped(1))
    }

    pub(super) fn takes_part(&self, members: &[usize]) -> Ending {
        let preempts = members.iter().all(|slot| self.model.instances[*slot].preemption != Preemption::Never);
        Ending::TakesPart(self.priority(members), preempts, self.heard(members))
    }

    pub(super) fn not_master(&self, members: &[usize]) -> Ending {
        let states = members.iter().map(|slot| self.routers[*slot].instance.state());
        let state = states.reduce(|one, other| if one == State::Fault { one } else { other });
        Ending::NotMaster(state.unwrap_or(State::Init), self.heard(members))
    }

    fn announce_again(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) -> (Arc<str>, Ending) {
        let (id, name) = (self.routers[slot].id, self.model.instances[slot].name.as_str().into());
        let instance = &self.routers[slot].instance;
        self.steering.announced.retain(|(_, at)| now.since(*at) < ANNOUNCE_GAP);
        let ending = if instance.state() != State::Master || instance.keeps_silent(now) {
            Ending::NotMaster(instance.state(), instance.master())
        } else if self.steering.announced.iter().any(|(known, _)| *known == id) {
            Ending::TooSoon
        } else {
            self.steering.announced.push((id, now));
            self.order_alone(slot, out, |instance, orders| instance.announce_again(orders));
            Ending::Announced
        };
        (name, ending)
    }
}
