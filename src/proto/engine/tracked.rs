//! Tracked objects by number: what each instance tracks, and whom a change of one concerns.

use std::collections::HashMap;
use std::sync::Arc;

use tracing::{debug, info};
use vrrpd_model::config::{Model, TrackProcess, VrrpInstance};
use vrrpd_model::units::{IfIndex, Instant};

use super::assess::{TrackedFile, TrackedProcess, TrackedScript, Tracks};
use super::check_turns::CheckTurns;
use super::engine::{CheckSlot, Engine};
use super::{Action, ScriptId};
use crate::bfd;
use crate::track::{Check, Link, Outcome, Quorum, ScriptAction, Verdict};

/// Where what the names of a configuration stand for is found.
pub(super) struct TrackedObjects<'m> {
    /// Slot of each check; the first of a name counts.
    scripts: HashMap<&'m str, usize>,
    files: HashMap<&'m str, Arc<str>>,
    /// Slot of each quorum.
    processes: HashMap<&'m str, usize>,
}

impl<'m> TrackedObjects<'m> {
    /// Those of `model`, whose scripts and processes have the slots of their order.
    pub(super) fn of(model: &'m Model) -> Self {
        let mut scripts = HashMap::new();
        for (slot, script) in model.scripts.iter().enumerate() {
            scripts.entry(script.name.as_str()).or_insert(slot);
        }
        let files = model.track_files.iter().map(|file| (file.name.as_str(), file.path.as_str().into()));
        let processes = model.track_processes.iter().enumerate();
        let processes = processes.map(|(slot, process)| (process.name.as_str(), slot)).collect();
        Self { scripts, files: files.collect(), processes }
    }

    /// What an instance tracks.
    pub(super) fn tracks(&self, settings: &VrrpInstance) -> Tracks {
        let script = |track: &vrrpd_model::config::TrackScript| {
            let check = *self.scripts.get(track.name.as_str())?;
            let name = track.name.clone();
            Some(TrackedScript { name, check, weight: track.weight, reverse: track.reverse })
        };
        let file = |track: &vrrpd_model::config::Tracked| {
            let path = self.files.get(track.name.as_str())?.clone();
            let name = track.name.clone();
            Some(TrackedFile { name, path, weight: track.weight, reverse: track.reverse })
        };
        let process = |track: &vrrpd_model::config::Tracked| {
            let quorum = *self.processes.get(track.name.as_str())?;
            let name = track.name.clone();
            Some(TrackedProcess { name, quorum, weight: track.weight, reverse: track.reverse })
        };
        Tracks {
            scripts: settings.track_scripts.iter().filter_map(script).collect(),
            files: settings.track_files.iter().filter_map(file).collect(),
            processes: settings.track_processes.iter().filter_map(process).collect(),
        }
    }
}

impl Engine {
    /// A link that goes up or down may have to stay so for a while before that counts.
    pub(super) fn link_told(&mut self, now: Instant, mut link: Link, out: &mut Vec<Action>) {
        let known = self.interfaces.named(&link.name).filter(|known| known.index == link.index);
        let was_up = known.is_some_and(|known| known.up != self.link_delays.waits(&link.name));
        let came_up = link.up && !was_up && self.is_running();
        let index = link.index;
        let is_told = self.is_running() && !self.own_interfaces.awaits(&link.name);
        if is_told && known.is_some() && was_up != link.up && self.index.by_interface.contains_key(&link.name)
        {
            info!("Netlink reports {} {}", link.name, if link.up { "up" } else { "down" });
        }
        let counts = known.map(|known| known.up).filter(|_| is_told);
        link.up = self.link_delays.told(now, &link.name, link.up, counts);
        let concerned = self.interfaces.insert(link);
        concerned.iter().for_each(|name| self.interface_changed(now, name, out));
        if came_up {
            self.restore_routing(index, out);
        }
    }

    /// The kernel drops the routes of a link that goes down, whether that counts yet or not.
    fn restore_routing(&mut self, index: IfIndex, out: &mut Vec<Action>) {
        self.restore_statics(index, out);
        for slot in 0..self.routers.len() {
            self.order_alone(slot, out, |instance, orders| instance.restore_routing(index, orders));
        }
    }

    pub(super) fn link_delay_due(&mut self, now: Instant, out: &mut Vec<Action>) {
        for name in self.link_delays.due(now) {
            if let Some(link) = self.interfaces.named(&name) {
                let link = Link { up: !link.up, ..link.clone() };
                self.interfaces.insert(link);
                self.interface_changed(now, &name, out);
            }
        }
    }

    pub(super) fn script_started(&mut self, now: Instant, id: ScriptId) {
        self.check_turns.started(now, id);
        let Some(&check) = self.index.checks.get(&id) else { return };
        self.order_check(now, check, &mut Vec::new(), |check, _| {
            check.started(now);
            false
        });
    }

    pub(super) fn script_ended(
        &mut self,
        now: Instant,
        id: ScriptId,
        outcome: Outcome,
        out: &mut Vec<Action>,
    ) {
        self.check_turns.ended(now, id);
        let Some(&check) = self.index.checks.get(&id) else { return };
        let was_unproven = self.checks[check].check.verdict() == Verdict::Unproven;
        let changed = self.order_check(now, check, out, |check, _| check.ended(outcome));
        if changed {
            if was_unproven {
                self.proven.push(self.checks[check].check.settings().test.clone());
            }
            self.verdict_changed(now, check, out);
        }
    }

    pub(super) fn script_postponed(&mut self, now: Instant, id: ScriptId, out: &mut Vec<Action>) {
        self.check_turns.ended(now, id);
        let Some(&check) = self.index.checks.get(&id) else { return };
        self.order_check(now, check, out, |check, _| {
            check.postpone(now);
            false
        });
    }

    /// A few of those that are due; the deadline stays where it is while there are more.
    pub(super) fn checks_due(&mut self, now: Instant, out: &mut Vec<Action>) {
        for _ in 0..CheckTurns::AT_A_TIME {
            let Some((check, waited)) = self.check_turns.next(now) else { return };
            if waited {
                self.check_turns.complain_if_late(now, &self.checks[check].check);
            }
            let part =
                (waited && self.checks[check].check.is_new()).then(|| self.check_turns.part_of_interval());
            let changed = self.order_check(now, check, out, |check, orders| {
                let changed = check.due(now, orders);
                part.into_iter().for_each(|part| check.spread(now, part));
                changed
            });
            if changed {
                self.verdict_changed(now, check, out);
            }
        }
    }

    pub(super) fn order_check(
        &mut self,
        now: Instant,
        slot: usize,
        out: &mut Vec<Action>,
        act: impl FnOnce(&mut Check, &mut Vec<ScriptAction>) -> bool,
    ) -> bool {
        let CheckSlot { id, check } = &mut self.checks[slot];
        let changed = act(check, &mut self.script_orders);
        if self.script_orders.iter().any(|order| matches!(order, ScriptAction::Run { .. })) {
            self.check_turns.begins(now, *id);
        }
        out.extend(
            self.script_orders.drain(..).map(|order| Action::Script(*id, check.settings().clone(), order)),
        );
        let (deadline, runs) = (check.deadline(), check.kills().is_some());
        self.check_turns.set(slot, self.is_tracked(slot).then_some(deadline), runs);
        changed
    }

    /// A check that no instance tracks is not run.
    pub(super) fn is_tracked(&self, check: usize) -> bool {
        !self.index.by_check[check].is_empty()
    }

    fn verdict_changed(&mut self, now: Instant, check: usize, out: &mut Vec<Action>) {
        for slot in self.index.by_check[check].clone() {
            self.reassess(now, slot, out);
        }
    }

    pub(super) fn file_changed(&mut self, now: Instant, path: String, value: i32, out: &mut Vec<Action>) {
        if self.numbers.get(path.as_str()) == Some(&value) {
            return;
        }
        debug!(path, value, "tracked file");
        let concerned = self.index.by_file.get(path.as_str()).cloned().unwrap_or_default();
        self.numbers.insert(path.into(), value);
        self.reassess_all(now, concerned, out);
    }

    /// Whether that `bfd_instance` is up; not before it was told.
    pub(super) fn is_connected(&self, session: &str) -> bool {
        self.sessions.get(session).copied().unwrap_or(false)
    }

    /// A session is told again and again; only a change has consequences, and those at once.
    pub(super) fn session_told(&mut self, now: Instant, news: bfd::News, out: &mut Vec<Action>) {
        let bfd::News { name, up, sent } = news;
        let was_up = self.is_connected(&name);
        let concerned = self.index.by_session.get(&name).cloned().unwrap_or_default();
        if self.is_running() {
            let (state, took) = (if up { "Up" } else { "Down" }, now.since(sent).as_micros());
            debug!("Received BFD event: instance {name} is in state {state} (delivered in {took} usec)");
        }
        self.sessions.insert(name.clone(), up);
        if up == was_up || !self.is_running() {
            return;
        }
        for slot in concerned {
            let word = if up { "UP" } else { "DOWN" };
            info!("VRRP_Instance({}) Tracked BFD instance {name} is {word}", self.model.instances[slot].name);
            self.reassess(now, slot, out);
        }
    }

    pub(super) fn processes_counted(
        &mut self,
        now: Instant,
        of: Arc<TrackProcess>,
        count: u32,
        out: &mut Vec<Action>,
    ) {
        match self.quorums.iter().position(|quorum| *quorum.settings() == of) {
            Some(slot) => {
                let changed = self.quorums[slot].count(now, count);
                self.quorum_changed(now, slot, changed, out);
            }
            None => self.counted_ahead.push((of, count)),
        }
    }

    pub(super) fn quorum_due(&mut self, now: Instant, slot: usize, out: &mut Vec<Action>) {
        let changed = self.quorums[slot].due(now);
        self.quorum_changed(now, slot, changed, out);
    }

    fn quorum_changed(&mut self, now: Instant, slot: usize, changed: bool, out: &mut Vec<Action>) {
        let deadline = self.quorums[slot].deadline();
        self.process_timers.set(slot, deadline);
        if changed {
            self.reassess_all(now, self.index.by_quorum[slot].clone(), out);
        }
    }

    /// Before the start nothing is decided.
    pub(super) fn reassess_all(&mut self, now: Instant, slots: Vec<usize>, out: &mut Vec<Action>) {
        if self.is_running() {
            slots.into_iter().for_each(|slot| self.reassess(now, slot, out));
        }
    }

    /// Processes whose block is the same keep their count; others have the one that was told ahead.
    pub(super) fn replace_quorums(&mut self, now: Instant, settings: &[TrackProcess]) {
        let mut before = std::mem::take(&mut self.quorums);
        for settings in settings {
            let known = before.iter().position(|known| **known.settings() == *settings);
            let quorum = known.map_or_else(|| self.new_quorum(now, settings), |at| before.swap_remove(at));
            self.quorums.push(quorum);
        }
        self.counted_ahead.clear();
    }

    fn new_quorum(&self, now: Instant, settings: &TrackProcess) -> Quorum {
        let mut quorum = Quorum::new(Arc::new(settings.clone()));
        if let Some((_, count)) = self.counted_ahead.iter().rfind(|(of, _)| **of == *settings) {
            quorum.count(now, *count);
        }
        quorum
    }
}
