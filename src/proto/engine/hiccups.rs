//! Records the recent hiccups of each instance, and finds out whether a failure of a former master was one.

use std::collections::{BTreeMap, VecDeque};

use rustc_hash::FxHashMap;
use vrrpd_model::units::Instant;

use crate::drain::{GRACE_PERIOD, Health};
use crate::vrrp::{Hiccup, HiccupCause, InstanceId};

/// How many hiccups of one instance are kept.
const LIMIT: usize = 10;

#[derive(Debug, Default)]
pub(super) struct Hiccups {
    /// The oldest is first. An instance without any has no entry.
    recent: FxHashMap<InstanceId, VecDeque<Hiccup>>,
    failures: BTreeMap<InstanceId, Failure>,
}

/// A failure that has made an instance leave MASTER. It was a hiccup if it ends within the grace period.
#[derive(Debug)]
struct Failure {
    since: Instant,
    cause: HiccupCause,
    grace_until: Instant,
}

impl Hiccups {
    /// Adds a hiccup. It replaces the last one if that began at the same time, because a pause can turn out longer.
    pub(super) fn record(&mut self, id: InstanceId, hiccup: Hiccup) {
        let recent = self.recent.entry(id).or_default();
        if recent.back().is_some_and(|last| explains(last, &hiccup)) {
            return;
        }

        if recent.back().is_some_and(|last| last.began() == hiccup.began()) {
            recent.pop_back();
        } else if recent.len() == LIMIT {
            recent.pop_front();
        }
        recent.push_back(hiccup);
    }

    /// Records that an instance has left MASTER `now`, because of a failure that began at `since`.
    pub(super) fn begin_failure(&mut self, now: Instant, id: InstanceId, since: Instant, cause: HiccupCause) {
        self.failures.insert(id, Failure { since, cause, grace_until: now + GRACE_PERIOD });
    }

    /// Returns the instances whose health must be passed to [`Self::record_health`].
    pub(super) fn failing(&self) -> impl Iterator<Item = InstanceId> {
        self.failures.keys().copied()
    }

    pub(super) fn record_health(&mut self, now: Instant, id: InstanceId, health: Health) {
        let Some(failure) = self.failures.remove(&id).filter(|failure| now <= failure.grace_until) else {
            return;
        };
        match health {
            Health::Healthy => {
                self.record(id, Hiccup::new(failure.since, now.since(failure.since), failure.cause))
            }
            Health::Failing => drop(self.failures.insert(id, failure)),
            Health::Lost => {}
        }
    }

    pub(super) fn of(&self, id: InstanceId) -> Vec<Hiccup> {
        self.recent.get(&id).into_iter().flatten().cloned().collect()
    }

    pub(super) fn remove(&mut self, id: InstanceId) {
        self.recent.remove(&id);
        self.failures.remove(&id);
    }
}

/// Whether `later` is only a symptom of `earlier`. A master that has been paused may read its rival's queries before it
/// notices the pause, and then takes them for a sign of lost adverts.
fn explains(earlier: &Hiccup, later: &Hiccup) -> bool {
    *earlier.cause() == HiccupCause::Pause
        && matches!(later.cause(), HiccupCause::LostAdverts(_))
        && later.began() <= earlier.began() + earlier.length()
}
