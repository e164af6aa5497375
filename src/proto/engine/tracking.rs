//! The state of tracked scripts, files, processes and BFD sessions, and the instances that track them.
//!
//! A method that records a change returns the slots of the instances whose priority and faults must be
//! recomputed.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use rustc_hash::FxHashMap;
use tracing::{debug, warn};
use vrrpd_model::config::{Model, OmittedScript, Test, TrackProcess, VrrpInstance, VrrpScript};
use vrrpd_model::text::Redacted;
use vrrpd_model::units::{Instant, Rank, Weight};

use super::action::{Action, ScriptId};
use super::check_queue::CheckQueue;
use super::instances::InstanceTable;
use super::probe_deadlines::{ProbeDeadlines, validity};
use super::schedule::Schedule;
use crate::track::{
    MIN_TERM, Outcome, Quorum, RunResult, SavedCheck, ScriptAction, ScriptMonitor, ScriptState,
};
use crate::vrrp::{Fault, Slot};

/// One instance's reference to a tracked object.
#[derive(Clone, Debug)]
pub(super) struct Track<T> {
    pub(super) name: String,
    /// Identifies the tracked object: the index of a `vrrp_script` or `vrrp_track_process`, or the path of a
    /// file.
    pub(super) key: T,
    pub(super) weight: Weight,
    pub(super) reverse: bool,
}

/// The scripts, files and processes that one instance tracks.
#[derive(Clone, Debug, Default)]
pub(super) struct TrackedObjects {
    pub(super) scripts: Box<[Track<usize>]>,
    pub(super) files: Box<[Track<Arc<str>>]>,
    pub(super) processes: Box<[Track<usize>]>,
}

/// All tracked objects except interfaces.
#[derive(Debug, Default)]
pub(super) struct Tracking {
    /// The objects that each instance tracks, in configuration order.
    tracks: Vec<TrackedObjects>,
    trackers: Trackers,
    /// The `vrrp_script` blocks in configuration order.
    checks: Vec<(ScriptId, ScriptMonitor)>,
    check_indexes: FxHashMap<ScriptId, usize>,
    /// The track scripts that are not in effect, each with the time since which that is so.
    omitted_checks: Vec<(Instant, OmittedScript)>,
    check_queue: CheckQueue,
    probe_deadlines: ProbeDeadlines,
    /// The checks whose rank timeouts do not lower yet, each with the end of that time.
    kept_ranks: BTreeSet<(Instant, ScriptId)>,
    next_script: u32,
    /// The track scripts that have just succeeded for the first time, and whose earlier failures were ignored.
    first_successes: Vec<Test>,
    /// The `vrrp_track_process` blocks in configuration order.
    quorums: Vec<Quorum>,
    quorum_timers: Schedule,
    /// Process counts that arrived ahead of a reload, for `vrrp_track_process` blocks that the reload will add.
    early_counts: Vec<(Arc<TrackProcess>, u32)>,
    /// The value of each tracked file that has been read, by path.
    file_values: FxHashMap<Box<str>, i32>,
    /// Whether each `bfd_instance` that has reported is up, by name.
    sessions: FxHashMap<String, bool>,
}

/// For each tracked script, process, file and BFD session, the slots of the instances that track it.
#[derive(Debug, Default)]
struct Trackers {
    by_check: Vec<Vec<Slot>>,
    by_quorum: Vec<Vec<Slot>>,
    by_file: FxHashMap<Arc<str>, Vec<Slot>>,
    by_session: FxHashMap<String, Vec<Slot>>,
}

impl Tracking {
    /// Applies a configuration. A tracked object whose definition is unchanged keeps its state.
    pub(super) fn configure(&mut self, now: Instant, model: &Model, out: &mut Vec<Action>) {
        self.replace_checks(now, &model.scripts, out);
        self.replace_omitted_checks(now, &model.omitted_scripts);
        self.replace_quorums(now, &model.track_processes);
        self.sessions.retain(|name, _| model.bfd_instances.iter().any(|session| session.name == *name));

        self.tracks = resolve_tracks(model);
        self.trackers = Trackers::new(model, &self.tracks);
        for (script, trackers) in model.scripts.iter().zip(&self.trackers.by_check) {
            if trackers.is_empty() {
                warn!("Warning - script {} is not used", script.name);
            }
        }

        self.check_queue.reset(self.checks.len());
        for index in 0..self.checks.len() {
            self.reschedule_check(index);
        }
        let probed = probed_checks(&self.checks, &self.trackers);
        self.probe_deadlines.configure(probed.map(|(id, check)| (id, &**check.settings())));
    }

    fn replace_checks(&mut self, now: Instant, scripts: &[VrrpScript], out: &mut Vec<Action>) {
        let mut before: Vec<Option<(ScriptId, ScriptMonitor)>> = self.checks.drain(..).map(Some).collect();
        for script in scripts {
            let kept = before.iter_mut().find_map(|old| old.take_if(|(_, check)| check.continues_as(script)));
            self.checks.push(kept.unwrap_or_else(|| {
                self.next_script += 1;
                (ScriptId(self.next_script - 1), ScriptMonitor::new(Arc::new(script.clone()), now))
            }));
        }
        self.check_indexes = self.checks.iter().map(|(id, _)| *id).zip(0..).collect();
        for (id, mut check) in before.into_iter().flatten() {
            end_check(id, &mut check, out);
        }
    }

    fn replace_omitted_checks(&mut self, now: Instant, scripts: &[OmittedScript]) {
        let before: HashMap<String, Instant> =
            self.omitted_checks.drain(..).map(|(since, script)| (script.name, since)).collect();
        let dated =
            |script: &OmittedScript| (before.get(&script.name).copied().unwrap_or(now), script.clone());
        self.omitted_checks = scripts.iter().map(dated).collect();
    }

    /// Applies the `vrrp_track_process` blocks. A new block starts with the count that was reported ahead of
    /// the reload.
    fn replace_quorums(&mut self, now: Instant, processes: &[TrackProcess]) {
        let mut before = std::mem::take(&mut self.quorums);
        for settings in processes {
            if let Some(index) = before.iter().position(|quorum| **quorum.settings() == *settings) {
                self.quorums.push(before.swap_remove(index));
                continue;
            }
            let mut quorum = Quorum::new(Arc::new(settings.clone()));
            if let Some((_, count)) = self.early_counts.iter().rfind(|(counted, _)| **counted == *settings) {
                quorum.count(now, *count);
            }
            self.quorums.push(quorum);
        }
        self.early_counts.clear();
        self.quorum_timers = Schedule::new(self.quorums.iter().map(Quorum::deadline));
    }

    /// Returns what the instance in `slot` tracks.
    pub(super) fn tracks(&self, slot: Slot) -> &TrackedObjects {
        &self.tracks[slot]
    }

    pub(super) fn checks(&self) -> impl Iterator<Item = &ScriptMonitor> {
        self.checks.iter().map(|(_, check)| check)
    }

    pub(super) fn check(&self, check: usize) -> &ScriptMonitor {
        &self.checks[check].1
    }

    /// Returns the slots of the instances that track the `vrrp_script` at index `check`.
    pub(super) fn check_trackers(&self, check: usize) -> &[Slot] {
        self.trackers.by_check.get(check).map_or(&[], Vec::as_slice)
    }

    pub(super) fn omitted_checks(&self) -> &[(Instant, OmittedScript)] {
        &self.omitted_checks
    }

    /// Returns the fault that the `vrrp_script` at index `check` causes.
    pub(super) fn check_fault(&self, check: usize) -> Fault {
        let check = self.check(check);
        let name = check.settings().name.clone();
        if check.has_probes() { Fault::Probes(name) } else { Fault::Script(name) }
    }

    pub(super) fn script_state(&self, check: usize, weight: Weight) -> ScriptState {
        self.check(check).state_with(weight)
    }

    pub(super) fn quorums(&self) -> &[Quorum] {
        &self.quorums
    }

    pub(super) fn file_values(&self) -> &FxHashMap<Box<str>, i32> {
        &self.file_values
    }

    /// Returns the value of the tracked file at `path`, or 0 if it has not been read.
    pub(super) fn file_value(&self, path: &str) -> i32 {
        self.file_values.get(path).copied().unwrap_or(0)
    }

    pub(super) fn sessions(&self) -> &FxHashMap<String, bool> {
        &self.sessions
    }

    /// Whether the `bfd_instance` called `name` is up. A session that has not reported yet counts as down.
    pub(super) fn is_session_up(&self, name: &str) -> bool {
        self.sessions.get(name).copied().unwrap_or(false)
    }

    pub(super) fn has_first_successes(&self) -> bool {
        !self.first_successes.is_empty()
    }

    pub(super) fn take_first_successes(&mut self) -> Vec<Test> {
        std::mem::take(&mut self.first_successes)
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        let quorum = self.quorum_timers.deadline();
        let kept_rank = self.kept_ranks.first().map(|(until, _)| *until);
        Instant::earliest(&[quorum, kept_rank, self.check_queue.deadline(), self.probe_deadlines.deadline()])
    }

    /// Treats an instance's track scripts as healthy until they have run again. Used for an instance that was MASTER
    /// before the VRRP process restarted.
    pub(super) fn assume_no_faults(&mut self, slot: Slot) {
        for script in &self.tracks[slot].scripts {
            let is_fault_when_up = script.weight.is_fault() && script.reverse;
            let state = if is_fault_when_up { ScriptState::Down } else { ScriptState::Up };
            self.checks[script.key].1.assume(state);
        }
    }

    /// Keeps the checks that a reload has added to a master, or changed, from failing before they have run.
    pub(super) fn waive_init_fail(&mut self, slot: Slot) {
        for script in &self.tracks[slot].scripts {
            let check = &mut self.checks[script.key].1;
            if check.settings().init_fail && check.state() == ScriptState::Down {
                check.assume(ScriptState::Unknown);
            }
        }
    }

    /// Starts or times out the next track script that is due. Returns `None` if none is due.
    pub(super) fn run_next_check(&mut self, now: Instant, out: &mut Vec<Action>) -> Option<Vec<Slot>> {
        let (index, was_delayed) = self.check_queue.next(now)?;
        let (id, check) = &mut self.checks[index];
        if was_delayed {
            self.check_queue.warn_if_late(now, check);
        }
        let spread = (was_delayed && check.is_new()).then(|| self.check_queue.next_spread());
        let mut actions = Vec::new();
        let has_changed = check.handle_timeout(now, &mut actions);
        if let Some(fraction) = spread {
            check.spread(now, fraction);
        }
        if actions.iter().any(|action| matches!(action, ScriptAction::Run { .. })) {
            self.check_queue.record_spawn(now, *id);
        }
        out.extend(actions.into_iter().map(|action| Action::Script(*id, check.settings().clone(), action)));
        self.reschedule_check(index);
        Some(if has_changed { self.trackers.by_check[index].clone() } else { Vec::new() })
    }

    pub(super) fn record_script_start(&mut self, now: Instant, id: ScriptId) {
        self.check_queue.record_start(now, id);
        if let Some(&index) = self.check_indexes.get(&id) {
            self.checks[index].1.started(now);
            self.reschedule_check(index);
        }
    }

    /// Records that a script could not be started for lack of resources.
    pub(super) fn record_script_postponed(&mut self, now: Instant, id: ScriptId) {
        self.check_queue.record_exit(now, id);
        if let Some(&index) = self.check_indexes.get(&id) {
            self.checks[index].1.postpone(now);
            self.reschedule_check(index);
        }
    }

    pub(super) fn record_script_exit(
        &mut self,
        now: Instant,
        id: ScriptId,
        outcome: Outcome,
        output: Option<Redacted>,
    ) -> Vec<Slot> {
        self.check_queue.record_exit(now, id);
        let Some(&index) = self.check_indexes.get(&id) else { return Vec::new() };
        let check = &mut self.checks[index].1;
        let was_unproven = check.ignores_failures();
        let has_changed = check.handle_exit(now, outcome, output);
        if has_changed && was_unproven {
            self.first_successes.push(check.settings().test.clone());
        }
        self.reschedule_check(index);
        if has_changed { self.trackers.by_check[index].clone() } else { Vec::new() }
    }

    /// Returns the checks with probes that an instance tracks.
    pub(super) fn probed_checks(&self) -> impl Iterator<Item = (ScriptId, &ScriptMonitor)> {
        probed_checks(&self.checks, &self.trackers)
    }

    pub(super) fn probe_deadlines(&mut self) -> &mut ProbeDeadlines {
        &mut self.probe_deadlines
    }

    pub(super) fn save_checks(&self) -> Vec<(Arc<VrrpScript>, SavedCheck)> {
        self.probed_checks()
            .filter_map(|(_, check)| Some((check.settings().clone(), check.saved()?)))
            .collect()
    }

    pub(super) fn resume_checks(&mut self, saved: &[(Arc<VrrpScript>, SavedCheck)]) {
        let by_name: HashMap<_, _> = saved.iter().map(|saved| (&saved.0.name, saved)).collect();
        for (_, check) in &mut self.checks {
            if let Some((settings, state)) = by_name.get(&check.settings().name)
                && settings == check.settings()
            {
                check.resume(*state);
            }
        }
    }

    pub(super) fn record_probe_results(
        &mut self,
        now: Instant,
        results: Vec<(ScriptId, RunResult)>,
        instances: &InstanceTable,
        out: &mut Vec<Action>,
    ) -> BTreeSet<Slot> {
        let mut affected = BTreeSet::new();
        for (id, result) in results {
            if self.probe_deadlines.record_result(now, id, result.at) {
                if result.is_late() {
                    self.keep_rank_of_new_master(now, id, instances);
                }
                affected.extend(self.update_probed(id, out, |check| check.handle_probe_result(result)));
            }
        }
        affected
    }

    /// Keeps a timeout from lowering the rank of a master that has just taken over from a node that was slow. An overload
    /// would otherwise move the VIPs as fast as the probes can detect it.
    fn keep_rank_of_new_master(&mut self, now: Instant, id: ScriptId, instances: &InstanceTable) {
        let Some(&index) = self.check_indexes.get(&id) else { return };
        let check = &mut self.checks[index].1;
        if check.rank().is_none() {
            return;
        }

        for term in self.trackers.by_check[index].iter().filter_map(|slot| instances[*slot].election().term())
        {
            let predecessor = term.preempted.map(|peer| Rank::of_priority(peer.priority));
            let until = term.since + MIN_TERM;
            if matches!(predecessor, Some(Rank::Slow | Rank::Recovering)) && now < until {
                check.keep_rank(until);
                self.kept_ranks.insert((until, id));
                return;
            }
        }
    }

    /// Fails the checks whose probes have had no result in time, and lowers the ranks that were kept until now.
    pub(super) fn expire_probes(&mut self, now: Instant, out: &mut Vec<Action>) -> BTreeSet<Slot> {
        let mut affected = BTreeSet::new();
        while let Some(&(until, id)) = self.kept_ranks.first()
            && until <= now
        {
            self.kept_ranks.pop_first();
            affected.extend(self.update_probed(id, out, |check| {
                check.expire_kept_rank(now);
                true
            }));
        }
        while let Some(id) = self.probe_deadlines.take_expired(now) {
            let fail = |check: &mut ScriptMonitor| check.handle_not_run(now, validity(check.settings()));
            affected.extend(self.update_probed(id, out, fail));
        }
        affected
    }

    /// Calls `update` on a check with probes, and saves the check's state if it is new. `update` returns whether the
    /// state has changed.
    fn update_probed(
        &mut self,
        id: ScriptId,
        out: &mut Vec<Action>,
        update: impl FnOnce(&mut ScriptMonitor) -> bool,
    ) -> &[Slot] {
        let Some(&index) = self.check_indexes.get(&id) else { return &[] };
        let check = &mut self.checks[index].1;
        let before = check.saved();
        let has_changed = update(check);
        out.extend(
            check.saved().filter(|state| Some(*state) != before).map(|state| Action::SaveCheck(id, state)),
        );
        if has_changed { &self.trackers.by_check[index] } else { &[] }
    }

    /// Terminates all running track scripts.
    pub(super) fn stop(&mut self, out: &mut Vec<Action>) {
        for (id, check) in &mut self.checks {
            end_check(*id, check, out);
        }
    }

    /// Keeps the track scripts from running in a process that only completes a shutdown. A script that has killed the
    /// previous process would kill this one too.
    pub(super) fn cancel_first_runs(&mut self) {
        for index in 0..self.checks.len() {
            self.check_queue.set(index, None, false);
        }
    }

    /// Updates the deadline of a `vrrp_script`. It is never scheduled if it has probes or no instance tracks it.
    fn reschedule_check(&mut self, index: usize) {
        let check = &self.checks[index].1;
        let is_scheduled = !self.trackers.by_check[index].is_empty() && !check.has_probes();
        self.check_queue.set(index, is_scheduled.then_some(check.deadline()), check.kills().is_some());
    }

    pub(super) fn record_file_value(&mut self, path: String, value: i32) -> Vec<Slot> {
        if self.file_values.get(path.as_str()) == Some(&value) {
            return Vec::new();
        }
        debug!(path, value, "tracked file");
        let affected = self.trackers.by_file.get(path.as_str()).cloned().unwrap_or_default();
        self.file_values.insert(path.into(), value);
        affected
    }

    /// Records the state of a BFD session. The BFD process repeats each state, so most calls change nothing.
    pub(super) fn record_session(&mut self, name: &str, is_up: bool) -> Vec<Slot> {
        let was_up = self.sessions.insert(name.to_owned(), is_up).unwrap_or(false);
        self.trackers.by_session.get(name).filter(|_| is_up != was_up).cloned().unwrap_or_default()
    }

    pub(super) fn record_process_count(
        &mut self,
        now: Instant,
        settings: Arc<TrackProcess>,
        count: u32,
    ) -> Vec<Slot> {
        let Some(index) = self.quorums.iter().position(|quorum| *quorum.settings() == settings) else {
            self.early_counts.push((settings, count));
            return Vec::new();
        };
        let has_changed = self.quorums[index].count(now, count);
        self.reschedule_quorum(index, has_changed)
    }

    /// Ends the next `fork_delay` or `terminate_delay` that has expired. Returns `None` if there is none.
    pub(super) fn run_next_quorum(&mut self, now: Instant) -> Option<Vec<Slot>> {
        let index = self.quorum_timers.due(now)?;
        let has_changed = self.quorums[index].handle_timeout(now);
        Some(self.reschedule_quorum(index, has_changed))
    }

    fn reschedule_quorum(&mut self, index: usize, has_changed: bool) -> Vec<Slot> {
        self.quorum_timers.set(index, self.quorums[index].deadline());
        if has_changed { self.trackers.by_quorum[index].clone() } else { Vec::new() }
    }
}

fn probed_checks<'a>(
    checks: &'a [(ScriptId, ScriptMonitor)],
    trackers: &'a Trackers,
) -> impl Iterator<Item = (ScriptId, &'a ScriptMonitor)> {
    let tracked = checks.iter().zip(&trackers.by_check).filter(|(_, instances)| !instances.is_empty());
    tracked.map(|((id, check), _)| (*id, check)).filter(|(_, check)| check.has_probes())
}

/// Terminates a track script, if it is running.
fn end_check(id: ScriptId, check: &mut ScriptMonitor, out: &mut Vec<Action>) {
    let mut actions = Vec::new();
    check.end(&mut actions);
    out.extend(actions.into_iter().map(|action| Action::Script(id, check.settings().clone(), action)));
}

impl Trackers {
    fn new(model: &Model, tracks: &[TrackedObjects]) -> Self {
        let mut trackers = Self {
            by_check: vec![Vec::new(); model.scripts.len()],
            by_quorum: vec![Vec::new(); model.track_processes.len()],
            ..Self::default()
        };
        for (slot, (settings, tracks)) in Slot::enumerate(model.instances.iter().zip(tracks)) {
            for script in &tracks.scripts {
                trackers.by_check[script.key].push(slot);
            }
            for file in &tracks.files {
                trackers.by_file.entry(file.key.clone()).or_default().push(slot);
            }
            for process in &tracks.processes {
                trackers.by_quorum[process.key].push(slot);
            }
            for session in &settings.track_bfds {
                trackers.by_session.entry(session.name.clone()).or_default().push(slot);
            }
        }
        trackers
    }
}

/// Resolves the names of the objects that each instance tracks. If several scripts share a name, the first is
/// used.
fn resolve_tracks(model: &Model) -> Vec<TrackedObjects> {
    let keys = TrackKeys::new(model);
    model.instances.iter().map(|settings| keys.resolve(settings)).collect()
}

/// The [`Track::key`] of each script, file and process, by name.
#[derive(Default)]
struct TrackKeys<'a> {
    scripts: HashMap<&'a str, usize>,
    files: HashMap<&'a str, Arc<str>>,
    processes: HashMap<&'a str, usize>,
}

impl<'a> TrackKeys<'a> {
    fn new(model: &'a Model) -> Self {
        let mut keys = Self::default();
        for (index, script) in model.scripts.iter().enumerate() {
            keys.scripts.entry(&script.name).or_insert(index);
        }
        for file in &model.track_files {
            keys.files.insert(&file.name, file.path.as_str().into());
        }
        for (index, process) in model.track_processes.iter().enumerate() {
            keys.processes.insert(&process.name, index);
        }
        keys
    }

    /// Resolves the names of the objects that an instance tracks. Unknown names are skipped.
    fn resolve(&self, settings: &VrrpInstance) -> TrackedObjects {
        let scripts = settings
            .track_scripts
            .iter()
            .filter_map(|script| track(&self.scripts, &script.name, script.weight, script.reverse));
        let files = settings
            .track_files
            .iter()
            .filter_map(|file| track(&self.files, &file.name, file.weight, file.reverse));
        let processes = settings
            .track_processes
            .iter()
            .filter_map(|process| track(&self.processes, &process.name, process.weight, process.reverse));

        TrackedObjects { scripts: scripts.collect(), files: files.collect(), processes: processes.collect() }
    }
}

fn track<T: Clone>(keys: &HashMap<&str, T>, name: &str, weight: Weight, reverse: bool) -> Option<Track<T>> {
    let key = keys.get(name)?.clone();
    Some(Track { name: name.to_owned(), key, weight, reverse })
}
