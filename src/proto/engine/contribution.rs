//! The adjustments that tracked objects make to an instance's priority, for status output.

use serde::{Deserialize, Serialize};
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::Weight;

use super::assess::{HostView, priority_adjustment};
use crate::track::{Effect, ScriptState, effect_of_file};

/// The amount that one tracked object adds to an instance's priority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contribution {
    /// The tracked object.
    pub tracked: Tracked,
    /// The amount added to the priority; never 0.
    pub weight: i64,
}

/// The kind and name of an object that an instance tracks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tracked {
    /// An entry of `track_interface`.
    Interface(String),
    /// An entry of `track_script`.
    Script(String),
    /// An entry of `track_file`.
    File(String),
    /// An entry of `track_process`.
    Process(String),
    /// An entry of `track_bfd`.
    Bfd(String),
}

/// Returns the adjustments that make the effective priority differ from the configured one.
pub(super) fn contributions(settings: &VrrpInstance, facts: &HostView<'_>) -> Vec<Contribution> {
    let weighed = |good, weight: Weight, reverse| {
        if weight.is_fault() { 0 } else { priority_adjustment(good, weight, reverse) }
    };
    let interfaces = settings.track_interfaces.iter().map(|tracked| {
        let up = facts.interfaces.by_name(&tracked.name).is_some_and(|link| link.up);
        (Tracked::Interface(tracked.name.to_string()), weighed(up, tracked.weight, tracked.reverse))
    });
    let scripts = facts.tracks.scripts.iter().map(|script| {
        let weight = match facts.tracking.verdict(script.key) {
            ScriptState::Up => weighed(true, script.weight, script.reverse),
            ScriptState::Down => weighed(false, script.weight, script.reverse),
            ScriptState::Unknown | ScriptState::Unproven => 0,
        };
        (Tracked::Script(script.name.clone()), weight)
    });
    let files = facts.tracks.files.iter().map(|file| {
        let weight = match effect_of_file(facts.tracking.file_value(&file.key), file.weight, file.reverse) {
            Effect::Adds(weight) => weight,
            Effect::Fault => 0,
        };
        (Tracked::File(file.name.clone()), weight)
    });
    let processes = facts.tracks.processes.iter().map(|process| {
        let met = facts.tracking.quorums()[process.key].is_met();
        (Tracked::Process(process.name.clone()), weighed(met, process.weight, process.reverse))
    });
    let sessions = settings.track_bfds.iter().map(|session| {
        let up = facts.tracking.is_session_up(&session.name);
        (Tracked::Bfd(session.name.clone()), weighed(up, session.weight, session.reverse))
    });
    let all = interfaces.chain(scripts).chain(files).chain(processes).chain(sessions);
    let counting = all.filter(|(_, weight)| *weight != 0);
    counting.map(|(tracked, weight)| Contribution { tracked, weight }).collect()
}
