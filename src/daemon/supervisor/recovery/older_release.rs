//! Reconstructs the notification records that version 0.1.0 does not write to the state file.

use std::ffi::OsString;
use std::time::Duration;

use rustc_hash::FxHashMap;
use vrrpd_model::config::{Model, NotifyScripts};
use vrrpd_proto::notify::state_name;
use vrrpd_proto::vrrp::State;

use crate::daemon::ipc::state_records::{MAX_SCRIPTS, Record, Records, SavedScript, build_hash, name_hash};
use crate::daemon::process::procfs::{ProcessId, Stat, runs};

/// How long those releases wait for a notify script.
const WAIT_TIMEOUT: Duration = Duration::from_secs(10);

/// The notify scripts that the VRRP process of an older release is waiting for, each with the state that it reports.
#[derive(Default)]
pub(crate) struct UnrecordedScripts(Vec<ScriptOwner>);

/// An instance or sync group with running notify scripts.
struct ScriptOwner {
    /// The key of the owner's record in the state file.
    key: u64,
    running: Vec<RunningScript>,
}

struct RunningScript {
    process: ProcessId,
    /// The state that the script reports.
    state: State,
}

/// A child of the VRRP process, which may be a notify script.
struct Child {
    process: ProcessId,
    arguments: Vec<OsString>,
}

impl UnrecordedScripts {
    /// Recognizes the scripts of `model` among the children of the process `worker` by their command lines.
    pub(crate) fn find(worker: i32, model: &Model) -> Self {
        let children = recent_children(worker);

        let mut owners = Vec::new();
        for instance in &model.instances {
            let running = running_scripts(&children, ["INSTANCE", &instance.name], &instance.notify);
            if !running.is_empty() {
                owners.push(ScriptOwner { key: build_hash(&instance.key()), running });
            }
        }
        for group in &model.sync_groups {
            let running = running_scripts(&children, ["GROUP", &group.name], &group.notify);
            if !running.is_empty() {
                owners.push(ScriptOwner { key: name_hash(&group.name), running });
            }
        }
        Self(owners)
    }

    /// Adds the scripts and the sync groups to `records`. If a group's script reports an earlier state, the one for its
    /// current state was still queued.
    pub(crate) fn complete(self, mut records: Records, model: &Model) -> Records {
        infer_groups(&mut records, model);
        for ScriptOwner { key, running } in self.0 {
            if let Some(group) = records.groups.get_mut(&key) {
                group.notify_pending = running.iter().all(|script| script.state != group.state);
            }
            let saved = running
                .into_iter()
                .map(|script| SavedScript { process: script.process, is_overtaken: false });
            records.scripts.insert(key, saved.collect());
        }
        records
    }
}

/// Returns the children for which the process `worker` may still be waiting.
fn recent_children(worker: i32) -> Vec<Child> {
    let mut children = Vec::new();
    for stat in Stat::all_running() {
        if stat.parent == worker && stat.id.age().is_some_and(|age| age < WAIT_TIMEOUT) {
            children.push(Child { process: stat.id, arguments: stat.id.arguments() });
        }
    }
    children
}

/// Returns the `children` that run one of `scripts`, up to the number that the state file can record.
fn running_scripts(children: &[Child], subject: [&str; 2], scripts: &NotifyScripts) -> Vec<RunningScript> {
    let mut running = Vec::new();
    for child in children {
        for state in states_of(&child.arguments, subject, scripts) {
            running.push(RunningScript { process: child.process, state });
            if running.len() == MAX_SCRIPTS {
                return running;
            }
        }
    }
    running
}

/// Returns the states for which one of `scripts` has the command line `line`. `subject` is the first two arguments of
/// `notify`.
fn states_of(line: &[OsString], subject: [&str; 2], scripts: &NotifyScripts) -> impl Iterator<Item = State> {
    let generic = match line {
        [.., kind, name, state, _] if [kind, name] == subject => state.to_str(),
        _ => None,
    };
    [(State::Master, &scripts.master), (State::Backup, &scripts.backup), (State::Fault, &scripts.fault)]
        .into_iter()
        .filter(move |(state, own)| {
            generic == state_name(*state) || own.as_ref().is_some_and(|own| runs(line, own))
        })
        .map(|(state, _)| state)
}

/// Adds a record for each sync group whose members were all in one state, unless the writer has saved the groups.
pub(super) fn infer_groups(records: &mut Records, model: &Model) {
    if records.has_notifications {
        return;
    }
    let instances: FxHashMap<_, _> = model.instances.iter().map(|one| (&one.name, one)).collect();
    for group in &model.sync_groups {
        let state = |name| Some(records.instance(&instances.get(name)?.key())?.state);
        let mut states = group.members.iter().map(state);
        if let Some(first) = states.next().flatten()
            && states.all(|state| state == Some(first))
        {
            records.groups.insert(name_hash(&group.name), Record::new(first, false));
        }
    }
}
