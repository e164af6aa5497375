//! The state changes from earlier runs of the daemon, and from before a reload recreated an instance. They are kept
//! apart from those of the current run, because they must not affect states, counters, SNMP or D-Bus.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use vrrpd_proto::vrrp::Reason;

use super::history::MAX_CHANGES;
use super::updates::InstanceTransition;
use crate::api::{Change, HistoryState, Timestamp};

/// The state changes of each instance in earlier runs.
#[derive(Debug, Default)]
pub(super) struct EarlierRuns(HashMap<Arc<str>, Runs>);

/// The earlier state changes of one instance, oldest first.
#[derive(Debug, Default)]
struct Runs {
    /// The changes from the supervisor's history.
    stored: VecDeque<InstanceTransition>,
    /// The later changes, which this process recorded before a reload recreated the instance.
    ended: Vec<Change>,
}

impl EarlierRuns {
    pub(super) fn add(&mut self, transition: &InstanceTransition) {
        let changes = &mut self.0.entry(transition.name.clone()).or_default().stored;
        if changes.is_empty() {
            changes.reserve_exact(1);
        }
        if changes.len() == MAX_CHANGES {
            changes.pop_front();
        }
        changes.push_back(transition.clone());
    }

    /// Adds the `changes` of an instance that a reload recreates, oldest first.
    pub(super) fn end_run(&mut self, name: &str, changes: VecDeque<Change>) {
        let ended = &mut self.0.entry(name.into()).or_default().ended;
        ended.extend(changes);
        ended.drain(..ended.len().saturating_sub(MAX_CHANGES));
    }

    /// Applies a reload. `new_name` returns `None` for a removed instance.
    pub(super) fn rename(&mut self, new_name: impl Fn(&str) -> Option<Arc<str>>) {
        self.0 = self.0.drain().filter_map(|(name, changes)| Some((new_name(&name)?, changes))).collect();
    }

    /// Returns the changes of an instance, newest first.
    pub(super) fn changes(&self, name: &str) -> impl Iterator<Item = Change> + use<> {
        let mut changes = Vec::new();
        let Some(runs) = self.0.get(name) else { return changes.into_iter().rev() };

        let mut state = None;
        for transition in &runs.stored {
            let at = Timestamp::from_unix(transition.earlier_run.unwrap_or_default());
            let mut change = transition.to_change(name, at);
            change.from = state.take().filter(|_| transition.reason != Reason::Start);
            if transition.reason == Reason::Stop {
                change.to = HistoryState::Stop;
            } else {
                state = Some(change.to.clone());
            }
            changes.push(change);
        }
        for change in &runs.ended {
            changes.push(Change { name: name.to_owned(), earlier_run: true, ..change.clone() });
        }
        changes.into_iter().rev()
    }
}
