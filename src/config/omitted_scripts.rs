//! Collects the track scripts that errors have disabled, so that the running daemon can report them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::config::{OmittedScript, SyncGroup, VrrpInstance};
use vrrpd_model::text::{may_contain_arguments, visible_within};

/// Limit on the length of a reason, in bytes. It may quote a path of any length.
const MAX_REASON_LEN: usize = 400;

/// The block that contains a `track_script` entry.
#[derive(Debug)]
pub(crate) enum Tracker {
    Instance(String),
    Group(String),
}

/// The `vrrp_script` blocks and `track_script` entries that are not in the model, by script name.
#[derive(Debug, Default)]
pub(crate) struct OmittedScripts(BTreeMap<String, Omission>);

#[derive(Debug, Default)]
struct Omission {
    block_reason: Option<String>,
    entry_reason: Option<&'static str>,
    trackers: Vec<Tracker>,
}

impl OmittedScripts {
    /// Records why the `vrrp_script` block `name` is omitted.
    pub(crate) fn add_block(&mut self, name: &str, reason: impl Display) {
        let omission = self.0.entry(name.to_owned()).or_default();
        omission.block_reason.get_or_insert_with(|| visible_within(&reason.to_string(), MAX_REASON_LEN));
    }

    /// Records that the `vrrp_script` block `name` is omitted because its `program` cannot run. Every local user can
    /// read the reason.
    pub(crate) fn add_unusable_program(&mut self, name: &str, program: &str, why: impl Display) {
        if may_contain_arguments(program) {
            self.add_block(name, "its program cannot run; `vrrpd -t` shows why");
        } else {
            self.add_block(name, format_args!("{program} {why}"));
        }
    }

    /// Records that `tracker` does not track the script `name`. `reason` applies unless the script's block is omitted.
    pub(crate) fn add_entry(&mut self, name: &str, tracker: Tracker, reason: &'static str) {
        let omission = self.0.entry(name.to_owned()).or_default();
        omission.entry_reason.get_or_insert(reason);
        omission.trackers.push(tracker);
    }

    /// Returns each omitted script with the instances that should track it, directly or through their sync group.
    /// `usable` names the scripts that are in the model.
    pub(crate) fn finish(
        self,
        usable: &FxHashSet<&str>,
        instances: &[Arc<VrrpInstance>],
        groups: &[SyncGroup],
    ) -> Vec<OmittedScript> {
        if self.0.is_empty() {
            return Vec::new();
        }

        let index = TrackerIndex::new(instances, groups);
        let mut omitted = Vec::new();
        for (name, omission) in self.0 {
            let mut affected = Vec::new();
            for position in index.instance_positions(&omission.trackers) {
                let instance = &instances[position];
                // Another entry, of the instance or of its sync group, may track the same script.
                if !instance.track_scripts.iter().any(|tracked| tracked.name == name) {
                    affected.push(instance.name.clone());
                }
            }

            let reason = match (omission.block_reason, omission.entry_reason) {
                (Some(block_reason), _) if !usable.contains(name.as_str()) => block_reason,
                (_, Some(entry_reason)) if !affected.is_empty() => entry_reason.to_owned(),
                _ => continue,
            };
            omitted.push(OmittedScript { name, reason, instances: affected });
        }
        omitted
    }
}

/// Finds the instances that a [`Tracker`] refers to.
struct TrackerIndex<'m> {
    /// The position of each instance in the model, by name.
    positions: FxHashMap<&'m str, usize>,
    /// The members of each sync group, by the group's name.
    members: FxHashMap<&'m str, &'m [String]>,
}

impl<'m> TrackerIndex<'m> {
    fn new(instances: &'m [Arc<VrrpInstance>], groups: &'m [SyncGroup]) -> Self {
        Self {
            positions: instances.iter().map(|instance| instance.name.as_str()).zip(0..).collect(),
            members: groups.iter().map(|group| (group.name.as_str(), group.members.as_slice())).collect(),
        }
    }

    fn instance_positions(&self, trackers: &[Tracker]) -> BTreeSet<usize> {
        let mut positions = BTreeSet::new();
        for tracker in trackers {
            let names = match tracker {
                Tracker::Instance(name) => std::slice::from_ref(name),
                Tracker::Group(name) => self.members.get(name.as_str()).copied().unwrap_or_default(),
            };
            for name in names {
                if let Some(&position) = self.positions.get(name.as_str()) {
                    positions.insert(position);
                }
            }
        }
        positions
    }
}
