//! Reconstructs the notification records that releases up to 84e3157 do not write to the state file.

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
/// They are keyed like the records of their instances and sync groups.
#[derive(Default)]
pub(crate) struct UnrecordedScripts(Vec<(u64, Vec<(ProcessId, State)>)>);

impl UnrecordedScripts {
    /// Recognizes the scripts of `model` among the children of the process `worker` by their command lines.
    pub(crate) fn find(worker: i32, model: &Model) -> Self {
        let is_recent = |id: &ProcessId| id.age().is_some_and(|age| age < WAIT_TIMEOUT);
        let children = Stat::all_running().filter(|stat| stat.parent == worker).map(|stat| stat.id);
        let children: Vec<_> = children.filter(is_recent).map(|id| (id, id.arguments())).collect();
        let instances =
            model.instances.iter().map(|one| (build_hash(&one.key()), ["INSTANCE", &one.name], &one.notify));
        let groups =
            model.sync_groups.iter().map(|one| (name_hash(&one.name), ["GROUP", &one.name], &one.notify));
        let found = instances.chain(groups).map(|(key, subject, scripts)| {
            let running = children
                .iter()
                .flat_map(|(id, line)| states_of(line, subject, scripts).map(|state| (*id, state)));
            (key, running.take(MAX_SCRIPTS).collect::<Vec<_>>())
        });
        Self(found.filter(|(_, running)| !running.is_empty()).collect())
    }

    /// Adds the scripts and the sync groups to `records`. If a group's script reports an earlier state, the one for its
    /// current state was still queued.
    pub(crate) fn complete(self, mut records: Records, model: &Model) -> Records {
        infer_groups(&mut records, model);
        for (key, running) in self.0 {
            if let Some(group) = records.groups.get_mut(&key) {
                group.notify_pending = running.iter().all(|(_, state)| *state != group.state);
            }
            let saved = running.into_iter().map(|(process, _)| SavedScript { process, is_overtaken: false });
            records.scripts.insert(key, saved.collect());
        }
        records
    }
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
