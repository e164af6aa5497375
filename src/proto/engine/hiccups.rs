//! Keeps the recent hiccups of each instance for status output.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;

use crate::vrrp::{Hiccup, HiccupCause, InstanceId};

/// How many hiccups of one instance are kept.
const LIMIT: usize = 10;

#[derive(Debug, Default)]
pub(super) struct HiccupLog {
    /// The oldest is first. An instance without any has no entry.
    recent: FxHashMap<InstanceId, VecDeque<Hiccup>>,
}

impl HiccupLog {
    /// Adds a hiccup. It replaces the last one if that began at the same time, because a pause can turn out longer.
    /// Returns false if the last one explains it.
    pub(super) fn record(&mut self, id: InstanceId, hiccup: Hiccup) -> bool {
        let recent = self.recent.entry(id).or_default();
        if recent.back().is_some_and(|last| explains(last, &hiccup)) {
            return false;
        }

        if recent.back().is_some_and(|last| last.began() == hiccup.began()) {
            recent.pop_back();
        } else if recent.len() == LIMIT {
            recent.pop_front();
        }
        recent.push_back(hiccup);
        true
    }

    pub(super) fn of(&self, id: InstanceId) -> Vec<Hiccup> {
        self.recent.get(&id).into_iter().flatten().cloned().collect()
    }

    pub(super) fn remove(&mut self, id: InstanceId) {
        self.recent.remove(&id);
    }
}

/// Whether `later` is only a symptom of `earlier`. A master that has been paused may read its rival's queries before it
/// notices the pause, and then takes them for a sign of lost adverts.
fn explains(earlier: &Hiccup, later: &Hiccup) -> bool {
    *earlier.cause() == HiccupCause::Pause
        && matches!(later.cause(), HiccupCause::LostAdverts(_))
        && later.began() <= earlier.began() + earlier.length()
}
