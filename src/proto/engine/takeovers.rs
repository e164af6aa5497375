//! Takeovers beside the election: which of them is to serve, and what its members make of how far it has come.

use std::collections::HashMap;

use tracing::{info, warn};
use vrrpd_model::config::Model;
use vrrpd_model::units::{Instant, Priority};

use super::engine::{Engine, Stage};
use super::leases::{Leases, Permit};
use super::troubles::Seen;
use super::{Action, SavedTakeover, fences};
use crate::takeover::fence::{Fencing, SharedCalls};
use crate::takeover::services::{Aim, CallId, CallResult, Condition, Order, Pending, Takeover};
use crate::vrrp::{Circumstances, Duty, Past, State};

/// How long a new master without a lease waits before it starts a service. Two backups with equal priorities become MASTER
/// at the same time, and the loser must receive the winner's advert first.
const TIE_BREAK_DELAY: std::time::Duration = std::time::Duration::from_millis(100);

/// All takeovers of the configuration.
#[derive(Debug, Default)]
pub(super) struct Takeovers {
    pub(super) list: Vec<Guarded>,
    /// The daemon ends when nothing runs any more.
    pub(super) is_stopping: bool,
    pub(super) next_call: u32,
    /// How a predecessor left services, by their names.
    known: HashMap<String, Condition>,
    /// The predecessor's takeovers, until the start.
    pub(super) saved: Vec<SavedTakeover>,
    /// During the start: slots of the members that continue a predecessor's mastership.
    pub(super) resuming: Vec<usize>,
    /// What a successor must know has changed.
    pub(super) has_news: bool,
    /// Instances that a reload has taken out of a takeover may still wait for it.
    has_changed: bool,
    pub(super) leases: Leases,
    pub(super) former_fences: fences::Remains,
    pub(super) fence_calls: SharedCalls,
    /// What keeps any of them from working, and what did.
    pub(super) troubles: Vec<Seen>,
}

/// A takeover with its place in the engine.
#[derive(Debug)]
pub(super) struct Guarded {
    pub(super) takeover: Takeover,
    /// Slots of the instances that it is for.
    pub(super) members: Vec<usize>,
    /// What an earlier run of the daemon may have left is stopped before the members take part.
    is_clearing: bool,
    /// The priority of the members is the lowest.
    is_unfit: bool,
    /// The members are not MASTER and stay out of the election.
    abstains: bool,
    /// Without one they are like any others.
    pub(super) permit: Option<Permit>,
    /// Who may still run its services is switched off first.
    pub(super) fence: Option<Fencing>,
    election: Election,
}

/// Whether another node may have won the same election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Election {
    NotMaster,
    ContestedUntil(Instant),
    Won,
}

impl Guarded {
    /// Turns [`Aim::Serve`] into [`Aim::Hold`] for the first [`TIE_BREAK_DELAY`] as MASTER, unless a lease has broken the tie.
    fn await_tie_break(&mut self, now: Instant, aim: Aim) -> Aim {
        let has_lease = self.permit.as_ref().is_some_and(|permit| !permit.lease.is_alone());
        self.election = match self.election {
            _ if aim == Aim::Rest => Election::NotMaster,
            Election::NotMaster if !has_lease => Election::ContestedUntil(now + TIE_BREAK_DELAY),
            Election::ContestedUntil(until) if now < until => self.election,
            Election::NotMaster | Election::ContestedUntil(_) | Election::Won => Election::Won,
        };
        if aim == Aim::Serve && self.election != Election::Won { Aim::Hold } else { aim }
    }

    fn tie_break_deadline(&self) -> Option<Instant> {
        match self.election {
            Election::ContestedUntil(until) => Some(until),
            Election::NotMaster | Election::Won => None,
        }
    }
}

impl Takeovers {
    pub(super) fn deadline(&self) -> Option<Instant> {
        let permits = self.list.iter().filter_map(|one| one.permit.as_ref()?.lease.deadline());
        let probes = self.list.iter().filter_map(Guarded::probe_at);
        let permits = permits.chain(self.leases.deadline()).chain(probes);
        let permits = permits.chain(self.list.iter().filter_map(|one| one.fence.as_ref()?.deadline()));
        let permits = permits.chain(self.list.iter().filter_map(|one| one.permit.as_ref()?.unfit_until));
        let permits = permits.chain(self.list.iter().filter_map(Guarded::tie_break_deadline));
        let permits = permits.chain(self.troubles.iter().filter_map(Seen::deadline));
        self.list.iter().filter_map(|one| one.takeover.deadline()).chain(permits).min()
    }

    /// For the members of a reload or a start: what is the same goes on.
    pub(super) fn replace(&mut self, model: &Model, is_master: impl Fn(usize) -> bool) {
        if self.list.is_empty() && model.takeovers.is_empty() {
            return;
        }
        (self.has_news, self.has_changed) = (true, true);
        let mut before = std::mem::take(&mut self.list);
        for settings in &model.takeovers {
            let is_member = |name: &str| settings.members.iter().any(|member| *member == *name);
            let slots = model.instances.iter().enumerate().filter(|(_, one)| is_member(&one.name));
            let members: Vec<usize> = slots.map(|(slot, _)| slot).collect();
            let known = before.iter().position(|one| one.takeover.settings().name == settings.name);
            let guarded = match known.map(|at| before.swap_remove(at)) {
                Some(mut known) => {
                    let permit = Permit::follow(&mut known.permit, settings);
                    self.leases.retire(&known.takeover, known.permit.take());
                    known.takeover.reconfigure(settings.clone());
                    let fence = fences::follow(known.fence.take(), settings, &mut self.former_fences);
                    Guarded { members, permit, fence, ..known }
                }
                None => {
                    // Who serves already goes on.
                    let is_open = members.iter().any(|slot| is_master(*slot));
                    let takeover = Takeover::new(settings.clone(), is_open, |_| Condition::Unknown);
                    let permit = Permit::follow(&mut None, settings);
                    let fence = fences::follow(None, settings, &mut self.former_fences);
                    Guarded {
                        takeover,
                        members,
                        is_clearing: false,
                        is_unfit: false,
                        abstains: false,
                        permit,
                        fence,
                        election: Election::NotMaster,
                    }
                }
            };
            self.list.push(guarded);
        }
        for mut gone in before {
            self.leases.retire(&gone.takeover, gone.permit.take());
            let name = &gone.takeover.settings().name;
            gone.fence.into_iter().for_each(|fence| self.former_fences.add(name, fence));
            let runs = gone.takeover.conditions().filter(|(_, condition)| *condition == Condition::Running);
            for (service, _) in runs {
                warn!("service {service} is no longer configured, and left as it is");
            }
        }
    }
}

impl Engine {
    /// How the services are, for a successor, when that has changed since the last call.
    pub fn take_services(&mut self) -> Option<Vec<(String, Condition)>> {
        // Before the start nothing is known but what a predecessor wrote.
        let is_new = self.stage != Stage::Gathering && std::mem::take(&mut self.takeovers.has_news);
        is_new.then(|| self.services().collect())
    }

    /// Every service with what is known of it.
    pub fn services(&self) -> impl Iterator<Item = (String, Condition)> {
        let all = self.takeovers.list.iter().flat_map(|one| one.takeover.conditions());
        all.map(|(name, condition)| (name.to_owned(), condition))
    }

    /// What has not stopped of services that their takeovers do not have any more, by numbers.
    pub fn left_running(&self) -> impl Iterator<Item = (&str, u64)> {
        let all = self.takeovers.list.iter().map(|one| &one.takeover);
        all.flat_map(|one| one.left_running().map(|service| (one.settings().name.as_str(), service)))
    }

    /// A predecessor could not stop these.
    pub(super) fn assume_left_running(&mut self, known: &[(String, u64)]) {
        for one in &mut self.takeovers.list {
            let theirs = known.iter().filter(|(takeover, _)| *takeover == one.takeover.settings().name);
            let theirs = theirs.map(|(_, service)| *service).collect();
            one.takeover.assume_left_running(theirs);
        }
    }

    /// A predecessor left its services so.
    pub(super) fn assume_services(&mut self, known: Vec<(String, Condition)>) {
        self.takeovers.known = known.into_iter().collect();
    }

    /// Resumes the takeovers of a predecessor before the first instance begins. `past` is indexed by slot.
    pub(super) fn begin_takeovers(&mut self, now: Instant, past: &[Option<&Past>]) {
        let Takeovers { list, known, saved, resuming, next_call, .. } = &mut self.takeovers;
        let (known, mut saved) = (std::mem::take(known), std::mem::take(saved));
        let adopted = saved.iter().filter_map(SavedTakeover::call);
        *next_call = adopted.map(|call| call.id.0.wrapping_add(1)).fold(*next_call, u32::max);
        for one in list {
            let settings = one.takeover.settings().clone();
            let saved =
                saved.iter().position(|saved| saved.name() == settings.name).map(|at| saved.swap_remove(at));
            let members =
                || one.members.iter().filter_map(|slot| Some((&self.model.instances[*slot], past[*slot]?)));
            let may_go_on = one.permit.as_ref().is_none_or(Permit::is_valid);
            let is_open = may_go_on && members().any(|(_, past)| past.state == State::Master);
            let was_withheld =
                |saved: &SavedTakeover| members().all(|(member, past)| saved.was_withheld(now, member, past));
            let is_withheld = may_go_on
                && members().count() == one.members.len()
                && saved.as_ref().is_some_and(was_withheld);
            if is_withheld {
                resuming.extend(&one.members);
            } else if is_open {
                resuming.extend(
                    one.members
                        .iter()
                        .filter(|slot| past[**slot].is_some_and(|past| past.state == State::Master)),
                );
            }
            let lease = one.permit.as_ref().and_then(|permit| permit.lease.known()).filter(|_| is_open);
            one.fence.iter_mut().zip(lease).for_each(|(fence, (lease, _))| fence.resume(lease));
            let condition = |name: &str| known.get(name).copied().unwrap_or_default();
            let left = one.takeover.left_running().collect();
            let saved = saved.unwrap_or_else(|| SavedTakeover::blank(&settings));
            one.takeover = saved.resume(&settings, is_open, condition, left);
            one.is_clearing = !one.takeover.is_at_rest() && !is_open && !is_withheld;
            one.is_unfit = one.takeover.unfit_until().is_some();
            one.abstains = one.takeover.abstains();
        }
        self.withhold_addresses();
    }

    /// Members become master without addresses where services come first.
    pub(super) fn withhold_addresses(&mut self) {
        let closed = self.takeovers.list.iter().filter(|one| !one.takeover.is_open());
        for slot in closed.flat_map(|one| &one.members) {
            let instance = &mut self.routers[*slot].instance;
            if instance.state() != State::Master {
                // So it orders nothing.
                instance.withhold(&mut Vec::new());
            }
        }
    }

    /// What a takeover adds to the circumstances of an instance.
    pub(super) fn with_takeover(&self, slot: usize, mut own: Circumstances) -> Circumstances {
        let Some(one) = self.takeovers.list.iter().find(|one| one.members.contains(&slot)) else {
            return own;
        };
        own.waiting |= one.is_clearing;
        if one.is_unfit {
            own.priority = Priority::clamped(1);
        }
        let instance = &self.routers[slot].instance;
        let is_resuming = self.takeovers.resuming.contains(&slot);
        if instance.state() != State::Master && !is_resuming {
            own.abstains = one.abstains;
        } else if !one.takeover.is_at_rest() {
            // The services stop first. Any other advert, or silence, would let a peer start them meanwhile.
            if own.duty == Duty::Maintenance {
                own.duty = Duty::Ordinary;
            }
            if !own.faults.is_empty() && own.can_advertise() {
                own.faults.clear();
                own.defers_fault = true;
                if !is_resuming {
                    own.priority = instance.priority();
                }
            }
        }
        own
    }

    /// Whether services stand between these members and their addresses, or run below them.
    pub(super) fn has_services(&self, members: &[usize]) -> bool {
        self.takeovers_of(members).next().is_some()
    }

    /// Whether a priority 0 advert from this instance would let a peer start services that still run here.
    pub(super) fn must_keep_advertising(&self, slot: usize) -> bool {
        self.takeovers_of(&[slot])
            .any(|takeover| takeover.settings().lease.is_none() && !takeover.is_at_rest())
    }

    fn takeovers_of(&self, members: &[usize]) -> impl Iterator<Item = &Takeover> {
        let theirs = |one: &&Guarded| one.members.iter().any(|slot| members.contains(slot));
        self.takeovers.list.iter().filter(theirs).map(|one| &one.takeover)
    }

    /// Whether nothing runs for these members any more.
    pub(super) fn is_clear(&self, members: &[usize]) -> bool {
        self.takeovers_of(members).all(Takeover::is_at_rest)
    }

    /// How long it may take until [`Self::is_clear`].
    pub(super) fn time_to_clear(&self, members: &[usize]) -> std::time::Duration {
        self.takeovers_of(members).map(|takeover| takeover.settings().longest_stop()).sum()
    }

    /// What the takeover of an instance waits for.
    pub(super) fn pending(&self, slot: usize) -> Option<Pending> {
        let one = self.takeovers.list.iter().find(|one| one.members.contains(&slot))?;
        one.takeover.pending()
    }

    /// The agent of a service has ended.
    pub(super) fn service_called(&mut self, now: Instant, id: CallId, result: CallResult) {
        if let Some(one) = self.takeovers.list.iter_mut().find(|one| one.takeover.has_call(id)) {
            one.takeover.ended(now, id, result);
            self.takeovers.has_news = true;
        } else if let CallResult::Ended(outcome, _) = result {
            self.fence_called(now, id, outcome);
        } else if result == CallResult::Postponed {
            self.fence_postponed(now, id);
        }
    }

    /// Whether the end of the daemon must wait for services; they begin to stop then.
    pub(super) fn stops_services(&mut self) -> bool {
        let busy = self.takeovers.list.iter().any(|one| !one.takeover.is_idle());
        if busy && !self.takeovers.is_stopping {
            info!("services stop first");
        }
        self.takeovers.is_stopping |= busy;
        busy
    }

    /// After every event: each takeover goes on as far as it can.
    pub(super) fn look_after_takeovers(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.is_reloading() {
            return;
        }
        if std::mem::take(&mut self.takeovers.has_changed) {
            self.let_go(now, out);
            self.free_from_leases(out);
            self.bury_fences(out);
        }
        self.return_former_leases(now, out);
        for nth in 0..self.takeovers.list.len() {
            while self.look_after_fence(now, nth, out)
                | self.look_after_lease(now, nth, out)
                | self.go_on(now, nth, out)
            {}
        }
        self.answer_confirmations();
        self.look_for_troubles(now, out);
        if self.takeovers.is_stopping && self.takeovers.list.iter().all(|one| one.takeover.is_idle()) {
            self.takeovers.is_stopping = false;
            self.stop(now, out);
        }
    }

    /// Instances that are in no takeover any more wait for nothing.
    fn let_go(&mut self, now: Instant, out: &mut Vec<Action>) {
        for slot in 0..self.routers.len() {
            if !self.has_services(&[slot]) {
                self.order_alone(slot, out, |instance, orders| instance.release(now, orders));
            }
        }
        self.tell_groups(out);
    }

    /// Whether something has changed that may let it go on further.
    fn go_on(&mut self, now: Instant, nth: usize, out: &mut Vec<Action>) -> bool {
        let aim = self.aim(nth);
        let Takeovers { list, next_call, has_news, .. } = &mut self.takeovers;
        let Some(one) = list.get_mut(nth) else { return false };
        let aim = one.await_tie_break(now, aim);
        let mut orders = Vec::new();
        let left = one.takeover.left_running().count();
        let is_due = one.takeover.deadline().is_some_and(|at| at <= now);
        one.takeover.go_on(now, aim, next_call, &mut orders);
        *has_news |= is_due || !orders.is_empty() || one.takeover.left_running().count() != left;
        let members = one.members.clone();
        let mut moved = false;
        for order in orders {
            match order {
                Order::Release => {
                    moved = true;
                    for slot in &members {
                        self.order_alone(*slot, out, |instance, orders| instance.release(now, orders));
                    }
                }
                Order::Withhold => {
                    moved = true;
                    for slot in &members {
                        self.order_alone(*slot, out, |instance, orders| instance.withhold(orders));
                    }
                }
                order => out.push(Action::Service(order)),
            }
        }
        if moved {
            members.first().into_iter().for_each(|slot| self.tell_group(*slot, out));
        }
        self.conclude(now, nth, aim, out) || moved
    }

    /// What a node is to come to.
    fn aim(&self, nth: usize) -> Aim {
        let Some(one) = self.takeovers.list.get(nth) else { return Aim::Rest };
        let members = &one.members;
        if !members.iter().any(|slot| self.routers[*slot].instance.state() == State::Master) {
            return Aim::Rest;
        }
        let must_leave = self.takeovers.is_stopping
            || members.iter().any(|slot| self.routers[*slot].instance.defers_fault())
            || members.iter().any(|slot| self.routers[*slot].duty.duty == Duty::Maintenance)
            || self.is_forced_to_clear(members);
        let is_moving =
            self.is_clearing_for_others(members) || one.permit.as_ref().is_some_and(Permit::gives_way);
        if must_leave || (is_moving && one.can_be_fenced()) {
            Aim::Leave
        } else if is_moving {
            Aim::Move
        } else if one.fence.as_ref().is_none_or(Fencing::is_clear) {
            Aim::Serve
        } else {
            Aim::Hold
        }
    }

    /// What follows for the members from how far it has come.
    fn conclude(&mut self, now: Instant, nth: usize, aim: Aim, out: &mut Vec<Action>) -> bool {
        let Some(one) = self.takeovers.list.get_mut(nth) else { return false };
        let at_rest = one.takeover.is_at_rest();
        let has_given_up = at_rest && one.takeover.gives_up();
        if has_given_up {
            one.takeover.finish_giving_up(now);
        }
        let is_clearing = one.is_clearing && !at_rest;
        let could_fence = one.permit.as_ref().is_none_or(|permit| permit.unfit_until.is_none());
        let is_unfit = one.takeover.unfit_until().is_some() || !could_fence;
        let abstains = aim == Aim::Rest && one.takeover.abstains();
        let is_new = (one.is_clearing, one.is_unfit, one.abstains) != (is_clearing, is_unfit, abstains);
        one.is_clearing = is_clearing;
        one.is_unfit = is_unfit;
        one.abstains = abstains;
        let members = one.members.clone();
        // Members in maintenance or with a deferred fault leave once the services have stopped.
        let may_leave = at_rest && matches!(aim, Aim::Leave | Aim::Move);
        if is_new || may_leave {
            for slot in &members {
                // Alone: it is the same for the others, and each tells its own peers.
                let conditions = self.assess(*slot);
                self.order_alone(*slot, out, |instance, orders| instance.update(now, conditions, orders));
                self.steering.touch(self.routers[*slot].id);
            }
        }
        if has_given_up {
            for slot in &members {
                self.order_alone(*slot, out, |instance, orders| instance.resign_for_services(now, orders));
            }
        }
        let has_left = may_leave && self.give_way(now, nth, out);
        if is_new || may_leave || has_given_up {
            members.first().into_iter().for_each(|slot| self.tell_group(*slot, out));
        }
        is_new || has_given_up || has_left
    }

    /// Whether there is anything to look after.
    pub(super) fn has_takeovers(&self) -> bool {
        let Takeovers { list, has_changed, leases, troubles, .. } = &self.takeovers;
        let is_idle = list.is_empty() && !*has_changed && leases.is_empty() && troubles.is_empty();
        self.stage == Stage::Running && !is_idle
    }
}
