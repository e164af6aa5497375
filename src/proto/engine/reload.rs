//! From one configuration to the next: what stays is not touched, what leaves is given up before anything new begins.

use std::collections::VecDeque;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use tracing::info;
use vrrpd_model::config::{InstanceKey, Model, OwnInterface, VrrpInstance, VrrpScript};
use vrrpd_model::units::Instant;

use super::engine::{CheckSlot, Engine, Router};
use super::group::Trouble;
use super::steering::Ordered;
use super::tracked::TrackedObjects;
use super::{Action, InstanceId, ScriptId};
use crate::track::{Check, ScriptAction};
use crate::vrrp::{Instance, NoticeKind, State};

impl Engine {
    /// Fills an empty engine.
    pub(super) fn populate(&mut self, model: Model, now: Instant) {
        self.checks = model.scripts.iter().map(|script| self.numbered_check(script, now)).collect();
        self.replace_quorums(now, &model.track_processes);
        let places = TrackedObjects::of(&model);
        let instances = model.instances.iter();
        self.routers = instances.map(|instance| self.new_router(instance.clone(), &places)).collect();
        self.own_interfaces.replace(&model);
        self.takeovers.replace(&model, |_| false);
        self.model = Arc::new(model);
        self.regroup();
        self.link_delays.set(&self.model.all_link_delays());
        self.pacing.set(&self.model.announce_limits, &self.interfaces, &mut Vec::new());
        self.reindex();
    }

    /// Runs `model` from now on. An instance that is the same in both keeps its state and misses no advert.
    pub(super) fn reload(&mut self, now: Instant, model: Model, out: &mut Vec<Action>) {
        self.finish_reload(now, out);
        self.replace_checks(&model.scripts, now, out);
        self.replace_quorums(now, &model.track_processes);
        let places = TrackedObjects::of(&model);
        let first_new = InstanceId(self.next_instance);
        let gone = self.rearrange(&model.instances, &places);
        let (mut retiring, mut changes) = (Vec::new(), Vec::new());
        for (slot, (router, settings)) in self.routers.iter_mut().zip(&model.instances).enumerate() {
            if router.id >= first_new {
                router.is_changing = true;
                changes.push(Step::Begin(slot));
                continue;
            }
            router.tracks = places.tracks(settings);
            let before = router.instance.settings();
            router.is_changing = !Arc::ptr_eq(before, settings) && before != settings;
            if router.is_changing {
                retiring.push(Step::Retire(slot));
                changes.push(Step::Reconfigure(slot));
            } else {
                changes.push(Step::Stay(slot));
            }
        }
        // Somebody waits for what changes. Where each one tells its state the order is that of the file.
        if !model.global.fifo_states_on_reload {
            changes.sort_by_key(|step| matches!(step, Step::Stay(_)));
        }
        let own_gone = self.own_interfaces.replace(&model);
        self.sessions.retain(|name, _| model.bfd_instances.iter().any(|session| session.name == *name));
        let is_master = |slot: usize| {
            self.routers.get(slot).is_some_and(|router: &Router| router.instance.state() == State::Master)
        };
        self.takeovers.replace(&model, is_master);
        self.service_commands.apply_unmanaged(&mut self.takeovers);
        self.model = Arc::new(model);
        self.drop_statics(out);
        self.withhold_addresses();
        self.regroup();
        self.link_delays.set(&self.model.all_link_delays());
        self.pacing.set(&self.model.announce_limits, &self.interfaces, out);
        self.reindex();
        self.come_under_leases(out);
        self.weigh_groups();
        // Everything that is not wanted any more is given up before any instance takes something new: it may be the same.
        let steps = gone.into_iter().map(|router| Step::End(Box::new(router)));
        let steps = steps.chain([Step::KeepInterfaces]).chain(retiring).chain([Step::KeepStatics]);
        let steps = steps.chain(changes).chain([Step::TellGroups]);
        self.reload_steps = steps.chain(own_gone.into_iter().map(Step::RemoveInterface)).collect();
        self.go_on_reloading(now, out);
    }

    /// Lets the router of each of these stand in its slot, a new one where there was none, and answers those that are left
    /// over. They change places in their list: a second one would take megabytes.
    fn rearrange(&mut self, wanted: &[Arc<VrrpInstance>], places: &TrackedObjects<'_>) -> Vec<Router> {
        let stays = |(router, settings): &(&Router, &Arc<VrrpInstance>)| {
            let before = router.instance.settings();
            Arc::ptr_eq(before, settings) || before.key() == settings.key()
        };
        let staying = self.routers.iter().zip(wanted).take_while(stays).count();
        // Of several with one key the first one is the last in its list.
        let mut by_key: FxHashMap<InstanceKey, Vec<usize>> = FxHashMap::default();
        for (place, router) in self.routers.iter().enumerate().skip(staying).rev() {
            by_key.entry(router.instance.settings().key()).or_default().push(place);
        }
        let mut slots = FxHashMap::default();
        for (slot, settings) in wanted.iter().enumerate().skip(staying) {
            let place = by_key.get_mut(&settings.key()).and_then(Vec::pop).unwrap_or_else(|| {
                let new = self.new_router(settings.clone(), places);
                self.routers.push(new);
                self.routers.len() - 1
            });
            slots.insert(self.routers[place].id, slot);
        }
        self.routers[staying..]
            .sort_by_cached_key(|router| slots.get(&router.id).copied().unwrap_or(usize::MAX));
        let gone = self.routers.split_off(wanted.len());
        self.routers.shrink_to_fit();
        gone
    }

    /// Whether there are instances that have yet to hear of the last configuration.
    pub fn is_reloading(&self) -> bool {
        !self.reload_steps.is_empty()
    }

    /// Takes the next few steps of a reload.
    pub(super) fn go_on_reloading(&mut self, now: Instant, out: &mut Vec<Action>) {
        /// Some 10 us each.
        const AT_A_TIME: usize = 128;
        let mut has_changed = false;
        for _ in 0..AT_A_TIME {
            // What was ordered by now is carried out before everybody else is looked at.
            if has_changed && matches!(self.reload_steps.front(), Some(Step::Stay(_))) {
                break;
            }
            let Some(step) = self.reload_steps.pop_front() else { break };
            has_changed |= matches!(step, Step::Reconfigure(_) | Step::Begin(_));
            self.take_step(now, step, out);
        }
        if self.reload_steps.is_empty() {
            self.reload_steps = VecDeque::new();
        }
    }

    /// Whatever comes next is about instances that all run the same configuration.
    pub(super) fn finish_reload(&mut self, now: Instant, out: &mut Vec<Action>) {
        while self.is_reloading() {
            self.go_on_reloading(now, out);
        }
    }

    fn take_step(&mut self, now: Instant, step: Step, out: &mut Vec<Action>) {
        match step {
            Step::End(router) => self.end_router(now, *router, out),
            Step::KeepInterfaces => self.own_interfaces.keep_all(now, &self.interfaces, out),
            Step::Retire(slot) => self.retire(slot, out),
            Step::KeepStatics => self.reload_statics(out),
            Step::Stay(slot) => self.stay(slot, out, |engine, out| engine.reassess(now, slot, out)),
            Step::Reconfigure(slot) => {
                // It may have become MASTER since, by what it was told before.
                self.retire(slot, out);
                self.routers[slot].is_changing = false;
                self.stay(slot, out, |engine, out| engine.reconfigure(now, slot, out));
            }
            Step::Begin(slot) => {
                self.routers[slot].is_changing = false;
                self.begin(now, slot, None, out);
            }
            Step::TellGroups => self.tell_groups(out),
            Step::RemoveInterface(own) => out.push(Action::RemoveInterface(own)),
        }
    }

    fn retire(&mut self, slot: usize, out: &mut Vec<Action>) {
        let later = self.assess_own(slot);
        self.order_alone(slot, out, |instance, orders| instance.retire(&later, orders));
    }

    /// Runs `act` for an instance that the reload keeps, restores its missing routes, and repeats an unchanged state to the
    /// FIFOs if the configuration asks for that.
    ///
    /// As in keepalived, a deleted `no_track` address or rule is not restored: the address may have moved to another host.
    fn stay(&mut self, slot: usize, out: &mut Vec<Action>, act: impl FnOnce(&mut Self, &mut Vec<Action>)) {
        let before = self.routers[slot].instance.state();
        let held = self.routers[slot].instance.held_routing().iter();
        let routes: Vec<_> = held.filter(|routing| routing.is_route()).cloned().collect();
        act(self, out);
        if !routes.is_empty() {
            // After `act`: a new address may be what makes a gateway reachable.
            self.order_alone(slot, out, |instance, orders| instance.restore_routes(&routes.into(), orders));
        }
        if self.model.global.fifo_states_on_reload && self.routers[slot].instance.state() == before {
            self.order_alone(slot, out, Instance::tell_kept_state);
        }
    }

    fn reconfigure(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        let settings = self.model.instances[slot].clone();
        info!("({}) configuration changed", settings.name);
        let conditions = self.assess(slot);
        self.set_listen(slot, &conditions, out);
        let resized = settings.receive_buffer != self.routers[slot].instance.settings().receive_buffer;
        self.order_alone(slot, out, |instance, orders| {
            instance.reconfigure(now, settings, conditions, orders)
        });
        if resized {
            self.size_buffer(slot, out);
        }
    }

    fn end_router(&mut self, now: Instant, mut router: Router, out: &mut Vec<Action>) {
        let name = router.instance.settings().name.clone();
        let mut orders = Vec::new();
        router.instance.end(now, NoticeKind::Deleted, &mut orders);
        self.pass_on(router.id, orders, out);
        router.listen.into_iter().for_each(|listen| self.unlisten(listen, out));
        self.forget_duty(&name, &router.duty);
    }

    /// A check whose definition is the same keeps its history and its run.
    fn replace_checks(&mut self, scripts: &[VrrpScript], now: Instant, out: &mut Vec<Action>) {
        let mut before: Vec<Option<CheckSlot>> = self.checks.drain(..).map(Some).collect();
        let mut take = |script: &VrrpScript| {
            before
                .iter_mut()
                .find(|slot| slot.as_ref().is_some_and(|slot| slot.check.settings().is_same(script)))?
                .take()
        };
        let kept: Vec<Option<CheckSlot>> = scripts.iter().map(&mut take).collect();
        self.checks = kept
            .into_iter()
            .zip(scripts)
            .map(|(kept, script)| kept.unwrap_or_else(|| self.numbered_check(script, now)))
            .collect();
        for mut gone in before.into_iter().flatten() {
            let mut orders: Vec<ScriptAction> = Vec::new();
            gone.check.end(&mut orders);
            let settings = gone.check.settings();
            out.extend(orders.into_iter().map(|order| Action::Script(gone.id, settings.clone(), order)));
        }
    }

    fn numbered_check(&mut self, script: &VrrpScript, now: Instant) -> CheckSlot {
        let id = ScriptId(self.next_script);
        self.next_script += 1;
        CheckSlot { id, check: Check::new(Arc::new(script.clone()), now) }
    }

    fn new_router(&mut self, settings: Arc<VrrpInstance>, places: &TrackedObjects<'_>) -> Router {
        let id = InstanceId(self.next_instance);
        self.next_instance += 1;
        let tracks = places.tracks(&settings);
        let mut instance = Instance::new(settings, self.quiet_until);
        instance.set_clock(self.unix_at_zero);
        Router {
            id,
            tracks,
            instance,
            since: self.pacing.now,
            listen: None,
            listen_retry_at: None,
            group: None,
            trouble: Trouble::default(),
            duty: Ordered::default(),
            is_changing: false,
        }
    }
}

/// Part of a reload. Thousands of instances are told a few at a time: adverts are due in between.
#[derive(Debug)]
pub(super) enum Step {
    /// An instance that is gone.
    End(Box<Router>),
    KeepInterfaces,
    /// One whose settings change gives up what it will not hold any more.
    Retire(usize),
    KeepStatics,
    Stay(usize),
    Reconfigure(usize),
    Begin(usize),
    TellGroups,
    RemoveInterface(Arc<OwnInterface>),
}

#[cfg(test)]
#[path = "reload_tests.rs"]
mod tests;
