//! Delays `notify_drain` until the new master has answered the client probe.
//!
//! The script typically reloads a proxy, which disconnects clients for nothing if the move is then undone.

use std::rc::Rc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use tracing::info;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Action, Engine, InstanceId};
use vrrpd_proto::track::ClientProbeMonitor;
use vrrpd_proto::vrrp::{self, Notice, NoticeKind, State};
use vrrpd_sys::kernel;

use super::client_probes::ClientProbes;
use crate::daemon::ipc::state_file::StateWriter;

/// The time that the undo of a move takes, once its verification has failed.
const UNDO_MARGIN: Duration = Duration::from_secs(2);
/// The time that is left to the service for closing its connections. In a short drain, it gets half of the drain.
const CLOSING_TIME: Duration = Duration::from_secs(10);

/// The `notify_drain` scripts that wait for a client probe.
#[derive(Default)]
pub(super) struct DrainNotices {
    /// The unit of each instance and sync group, if it has a client probe.
    units: FxHashMap<InstanceId, Rc<Unit>>,
    /// The delayed scripts, by the instance or sync group to which they belong.
    delayed: FxHashMap<InstanceId, Delayed>,
}

/// A sync group, or an instance that is in none. An undo moves it as a whole.
#[derive(Default)]
struct Unit {
    members: Vec<InstanceId>,
    /// How long after a move an undo can follow.
    undo_time: Duration,
}

struct Delayed {
    unit: Rc<Unit>,
    until: Instant,
}

impl DrainNotices {
    /// Applies the engine's configuration.
    pub(super) fn configure(&mut self, engine: &Engine) {
        self.units.clear();
        let model = engine.model();
        if model.client_probes.is_empty() || !model.global.has_drain_connections {
            return;
        }

        let acting = model.instances_that_act_on_master();
        let mut undo_times = FxHashMap::default();
        for probe in &model.client_probes {
            let verification =
                ClientProbeMonitor::longest_verification(probe.timing, acting.contains(&probe.instance));
            undo_times.insert(&probe.instance, verification + UNDO_MARGIN);
        }

        let mut groups = FxHashMap::default();
        for ((id, ..), group) in engine.view().groups().zip(&model.sync_groups) {
            groups.extend(group.members.iter().map(|member| (member, id)));
        }

        let mut units: FxHashMap<InstanceId, Unit> = FxHashMap::default();
        for (id, instance) in engine.ids().zip(&model.instances) {
            let unit = units.entry(groups.get(&instance.name).copied().unwrap_or(id)).or_default();
            unit.members.push(id);
            unit.undo_time = unit.undo_time.max(undo_times.get(&instance.name).copied().unwrap_or_default());
        }

        for (id, unit) in units.into_iter().filter(|(_, unit)| !unit.undo_time.is_zero()) {
            let unit = Rc::new(unit);
            self.units.extend(unit.members.iter().map(|member| (*member, Rc::clone(&unit))));
            self.units.insert(id, unit);
        }
    }

    /// Continues to delay the scripts that a previous VRRP process has not started, unless their drains have ended.
    pub(super) fn resume(&mut self, now: Instant, engine: &Engine, states: &StateWriter) {
        for id in states.delayed_drain_scripts() {
            match self.units.get(&id) {
                Some(unit) if unit.drain_end(engine).is_some() => {
                    self.delayed.insert(id, Delayed::new(now, unit, engine));
                }
                _ => states.record_delayed_drain_script(id, false),
            }
        }
    }

    /// Returns `action`, unless it would run a `notify_drain` script that must wait.
    pub(super) fn pass(
        &mut self,
        action: Action,
        engine: &Engine,
        probes: &ClientProbes,
        states: &StateWriter,
    ) -> Option<Action> {
        let Action::Vrrp(id, of_instance) = &action else { return Some(action) };
        let Some(notice) = of_instance.script_notice() else { return Some(action) };
        if notice.kind == NoticeKind::Entered(State::Master) && self.delayed.remove(id).is_some() {
            info!(instance = %notice.name, "not running notify_drain, because the VIPs have returned");
            states.record_delayed_drain_script(*id, false);
        }

        if notice.kind == NoticeKind::Draining
            && !engine.is_stopping()
            && let Some(unit) = self.units.get(id)
            && unit.members.iter().any(|member| probes.is_running_unanswered(*member))
        {
            info!(instance = %notice.name, "delaying notify_drain until the new master answers the client probe");
            states.record_delayed_drain_script(*id, true);
            self.delayed.insert(*id, Delayed::new(kernel::now(), unit, engine));
            return None;
        }
        Some(action)
    }

    /// Returns when to call [`Self::take_due`] at the latest.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.delayed.values().map(|delayed| delayed.until).min()
    }

    /// Returns the actions for the scripts that need not wait any longer.
    pub(super) fn take_due(
        &mut self,
        now: Instant,
        engine: &Engine,
        probes: &ClientProbes,
        states: &StateWriter,
    ) -> Vec<Action> {
        // A shutdown undoes no move.
        let is_due =
            |_: &InstanceId, delayed: &mut Delayed| engine.is_stopping() || delayed.is_due(now, probes);
        let due: FxHashMap<_, _> = self.delayed.extract_if(is_due).collect();
        if due.is_empty() {
            return Vec::new();
        }
        for id in due.keys() {
            states.record_delayed_drain_script(*id, false);
        }

        // A reload may have changed the scripts meanwhile.
        let mut actions = Vec::new();
        for (id, last) in engine.view().last_notices() {
            if due.contains_key(&id) {
                let notice = Notice { kind: NoticeKind::Draining, ..last };
                actions.push(Action::Vrrp(id, vrrp::Action::Notify(notice)));
            }
        }
        actions
    }
}

impl Unit {
    /// Returns when the first drain of a member ends at the latest.
    fn drain_end(&self, engine: &Engine) -> Option<Instant> {
        self.members.iter().filter_map(|member| engine.view().drain_end(*member)).min()
    }
}

impl Delayed {
    fn new(now: Instant, unit: &Rc<Unit>, engine: &Engine) -> Self {
        let mut wait = unit.undo_time;
        if let Some(end) = unit.drain_end(engine) {
            let left = end.since(now);
            wait = wait.min(left - CLOSING_TIME.min(left / 2));
        }
        Self { unit: Rc::clone(unit), until: now + wait }
    }

    fn is_due(&self, now: Instant, probes: &ClientProbes) -> bool {
        self.until <= now || !self.unit.members.iter().any(|member| probes.awaits_answer(*member))
    }
}
