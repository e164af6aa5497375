//! The state changes from earlier runs of the daemon. They are kept apart from those of the current run, because they
//! must not affect states, counters, SNMP or D-Bus.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use vrrpd_proto::vrrp::Reason;

use super::history::MAX_CHANGES;
use super::updates::InstanceTransition;
use crate::api::{Change, Timestamp};

/// The state changes of each instance in earlier runs, oldest first.
#[derive(Debug, Default)]
pub(super) struct EarlierRuns(HashMap<Arc<str>, VecDeque<InstanceTransition>>);

impl EarlierRuns {
    pub(super) fn add(&mut self, transition: &InstanceTransition) {
        let changes = self.0.entry(transition.name.clone()).or_insert_with(|| VecDeque::with_capacity(1));
        if changes.len() == MAX_CHANGES {
            changes.pop_front();
        }
        changes.push_back(transition.clone());
    }

    /// Applies a reload. `new_name` returns `None` for a removed instance.
    pub(super) fn rename(&mut self, new_name: impl Fn(&str) -> Option<Arc<str>>) {
        self.0 = self.0.drain().filter_map(|(name, changes)| Some((new_name(&name)?, changes))).collect();
    }

    /// Returns the changes of an instance, newest first.
    pub(super) fn changes(&self, name: &str) -> impl Iterator<Item = Change> + use<> {
        let mut changes = Vec::new();
        let mut state = None;
        for transition in self.0.get(name).into_iter().flatten() {
            let at = Timestamp::from_unix(transition.earlier_run.unwrap_or_default());
            let mut change = transition.to_change(name, at);
            change.from = state.take().filter(|_| transition.reason != Reason::Start);
            if transition.reason == Reason::Stop {
                change.to = transition.reason.code().to_owned();
            } else {
                state = Some(change.to.clone());
            }
            changes.push(change);
        }
        changes.into_iter().rev()
    }
}
