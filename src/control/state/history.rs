//! A compact record of recent state changes. The supervisor keeps it for a control process that starts later.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;
use vrrpd_proto::vrrp::{Reason, State};

use super::history_owners::Owners;
use super::updates::InstanceTransition;

/// Number of state changes kept for each instance.
pub(super) const MAX_CHANGES: usize = 32;
/// Size limit for the encoded history of state changes, in bytes. It holds about ten thousand changes; older
/// ones are dropped. The same limit applies to their causes.
const MAX_BYTES: usize = 288 * 1024;
/// The size limit is raised to this many bytes for each instance. Half of it holds a failure, the recovery and a restart.
const BYTES_PER_INSTANCE: usize = 320;
/// Below this size in bytes, the history is not worth compacting.
const MIN_COMPACT_BYTES: usize = 64 * 1024;

/// Recent state changes of all instances, encoded with postcard, which takes a third of their size in memory.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct History {
    /// The serialized VRRP state changes, oldest first. Each is followed by the index of its cause in `causes`.
    packed: Vec<u8>,
    /// The root causes. They are stored separately, because one check can be the cause for thousands of instances.
    causes: Vec<Redacted>,
    /// The total length of `causes`, in bytes.
    cause_bytes: usize,
    /// How many state changes were dropped from the history, for each instance, state and reason. These
    /// counts keep the Prometheus counters monotonic.
    dropped: Vec<u8>,
    /// Size in bytes of the state changes or their causes at which the history is next compacted.
    compact_at: usize,
    /// The number of configured instances.
    instance_count: usize,
}

impl History {
    /// Creates a history of `changes` for a configuration with these instances. `unix_at_zero` is the Unix time at
    /// which the monotonic clock was zero.
    pub fn new(
        changes: &[InstanceTransition],
        instances: &[Arc<VrrpInstance>],
        unix_at_zero: Duration,
    ) -> Self {
        let mut history = Self::default();
        history.append(changes);
        history.adapt(instances, unix_at_zero, true);
        history
    }

    /// Appends state changes. Returns whether that triggered a compaction, which briefly allocates a lot of
    /// memory.
    pub fn add(&mut self, changes: &[InstanceTransition]) -> bool {
        self.append(changes);
        let is_full = self.size() > self.compact_at.max(MIN_COMPACT_BYTES);
        if is_full {
            self.compact(self.changes().collect());
            self.compact_at = (2 * self.size()).min(self.limit());
        }
        is_full
    }

    /// Iterates over the stored changes, oldest first.
    pub fn changes(&self) -> impl Iterator<Item = InstanceTransition> + Clone {
        unpack(&self.packed).map(|(change, cause): (InstanceTransition, Option<usize>)| InstanceTransition {
            cause: cause.and_then(|index| self.causes.get(index).cloned()),
            ..change
        })
    }

    /// Iterates over the number of state changes dropped from the history, per instance, state and reason. Each count
    /// is paired with one such change, which identifies the group.
    pub fn dropped(&self) -> impl Iterator<Item = (InstanceTransition, u64)> {
        unpack(&self.dropped)
    }

    /// Returns the changes that record the daemon's stop at `at`, one for each instance that has a history.
    pub fn stops(&self, at: Instant) -> Vec<InstanceTransition> {
        let last: HashMap<_, _> = self.changes().map(|change| (change.identity, change)).collect();
        let stop = |last: InstanceTransition| InstanceTransition {
            identity: last.identity,
            ..InstanceTransition::new(last.name, at, State::Init, Reason::Stop)
        };
        last.into_values().filter(|last| last.reason != Reason::Stop).map(stop).collect()
    }

    /// Adapts the history to a reloaded configuration: drops the state changes of removed instances, and
    /// updates the names of renamed ones. The changes of a recreated instance become an earlier run.
    pub fn apply_reload(&mut self, instances: &[Arc<VrrpInstance>], unix_at_zero: Duration) {
        self.adapt(instances, unix_at_zero, false);
    }

    fn adapt(&mut self, instances: &[Arc<VrrpInstance>], unix_at_zero: Duration, must_compact: bool) {
        let owners = Owners::new(instances);
        self.instance_count = instances.len();
        self.dropped =
            pack(self.dropped().filter_map(|(change, count)| Some((owners.continued(&change)?, count))));

        // A compaction needs several times the memory of the history, and most reloads change no name.
        if must_compact || self.changes().any(|change| owners.continued(&change) != Some(change)) {
            self.compact(owners.reassign(self.changes(), unix_at_zero));
        }
    }

    fn limit(&self) -> usize {
        MAX_BYTES.max(self.instance_count * BYTES_PER_INSTANCE)
    }

    fn size(&self) -> usize {
        self.packed.len().max(self.cause_bytes)
    }

    fn append<'a>(&mut self, changes: impl IntoIterator<Item = &'a InstanceTransition>) {
        let mut indexes: HashMap<&Redacted, usize> = HashMap::new();
        for change in changes {
            let cause = change.cause.as_ref().map(|cause| {
                *indexes.entry(cause).or_insert_with(|| {
                    self.cause_bytes += cause.size();
                    self.causes.push(cause.clone());
                    self.causes.len() - 1
                })
            });
            self.packed.extend(pack([(without_cause(change), cause)]));
        }
    }

    /// Replaces the stored changes with as many of `changes` as fit into half the size limit. The latest state changes
    /// of each instance stay, and older ones are only counted.
    fn compact(&mut self, mut changes: Vec<InstanceTransition>) {
        let mut states = HashMap::new();
        // A restarted VRRP process reports the state in which it resumes, which is not a change.
        changes.retain(|change| {
            change.earlier_run.is_some()
                || states.insert((change.identity, change.name.clone()), change.state) != Some(change.state)
        });
        let mut counts: HashMap<_, (InstanceTransition, u64)> = HashMap::new();
        let mut count = |change: &InstanceTransition, more| {
            let key = (change.identity, change.name.clone(), change.state, change.reason.code());
            counts.entry(key).or_insert_with(|| (without_cause(change), 0)).1 += more;
        };
        for (change, more) in self.dropped() {
            count(&change, more);
        }
        let (mut per_instance, mut bytes_left, mut kept) = (HashMap::new(), self.limit() / 2, Vec::new());
        let (mut causes, mut cause_bytes_left) = (HashSet::new(), self.limit() / 2);
        for mut change in changes.into_iter().rev() {
            let seen = per_instance.entry(change.name.clone()).or_insert(0);
            let size = pack([(without_cause(&change), Some(causes.len()))]).len();
            if *seen < MAX_CHANGES && size <= bytes_left {
                *seen += 1;
                bytes_left -= size;
                if let Some(cause) = change.cause.clone().filter(|cause| !causes.contains(cause)) {
                    if cause.size() <= cause_bytes_left {
                        cause_bytes_left -= cause.size();
                        causes.insert(cause);
                    } else {
                        change.cause = None;
                    }
                }
                kept.push(change);
            } else if change.earlier_run.is_none() {
                count(&change, 1);
            }
        }
        let Self { compact_at, instance_count, .. } = *self;
        *self = Self { dropped: pack(counts.values()), compact_at, instance_count, ..Self::default() };
        self.append(kept.iter().rev());
        self.dropped.shrink_to_fit();
    }
}

fn without_cause(change: &InstanceTransition) -> InstanceTransition {
    InstanceTransition { cause: None, ..change.clone() }
}

fn pack(values: impl IntoIterator<Item: Serialize>) -> Vec<u8> {
    // postcard values are self-delimiting, and encoding to memory cannot fail.
    values.into_iter().flat_map(|value| postcard::to_stdvec(&value).unwrap_or_default()).collect()
}

/// Decodes consecutive values.
fn unpack<T: DeserializeOwned>(mut rest: &[u8]) -> impl Iterator<Item = T> + Clone {
    std::iter::from_fn(move || {
        let (value, after) = postcard::take_from_bytes(rest).ok()?;
        rest = after;
        Some(value)
    })
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};

    use super::*;

    fn change(name: &str, at: u64) -> InstanceTransition {
        let state = if at.is_multiple_of(2) { State::Backup } else { State::Master };
        InstanceTransition::new(name.into(), Instant::from_nanos(at), state, Reason::Recovered)
    }

    fn instance(name: &str, vrid: u8) -> Arc<VrrpInstance> {
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        Arc::new(VrrpInstance::with_defaults(name, Vrid::new(vrid).unwrap(), interval))
    }

    fn times(history: &History, name: &str) -> Vec<u64> {
        let own = history.changes().filter(|change| &*change.name == name);
        own.map(|change| change.at.as_nanos()).collect()
    }

    #[test]
    fn a_flapping_instance_does_not_evict_the_changes_of_others() {
        let mut history = History::default();
        history.add(&[change("quiet", 1)]);
        for at in 0..100_000 {
            history.add(&[change("busy", at)]);
        }
        assert_eq!(times(&history, "quiet"), [1]);
        let busy = times(&history, "busy");
        assert!(busy.len() >= MAX_CHANGES && busy.last() == Some(&99_999), "{busy:?}");
        assert!(busy.is_sorted());
        let dropped: u64 = history.dropped().map(|(_, count)| count).sum();
        assert_eq!(dropped + busy.len() as u64, 100_000);
        assert_eq!(history.dropped().count(), 2, "one for each state");
        assert!(history.packed.len() < 2 * MIN_COMPACT_BYTES);
    }

    #[test]
    fn changes_follow_their_instance_when_names_are_swapped_or_reused() {
        let mut history = History::default();
        history.add(&[change("a", 1), change("b", 2), change("c", 3)]);
        history.apply_reload(&[instance("a", 1), instance("b", 2), instance("c", 3)], Duration::ZERO);
        history.apply_reload(&[instance("b", 1), instance("a", 2), instance("c", 4)], Duration::ZERO);
        assert_eq!(["a", "b", "c"].map(|name| times(&history, name)), [vec![2], vec![1], vec![3]]);

        history.apply_reload(&[instance("a", 1)], Duration::ZERO);
        assert_eq!(times(&history, "a"), [1], "a renamed instance does not inherit from a removed one");
    }

    #[test]
    fn the_changes_before_a_new_vrid_become_an_earlier_run() {
        let boot = Duration::from_secs(1000);
        let mut history = History::new(&[change("web", 1)], &[instance("web", 1)], boot);
        history.apply_reload(&[instance("web", 2)], boot);
        let runs: Vec<_> = history.changes().map(|change| change.earlier_run).collect();
        assert_eq!(runs, [Some(boot + Duration::from_nanos(1))]);
    }

    #[test]
    fn thousands_of_instances_keep_a_long_cause_that_they_share() {
        let mut history = History::default();
        for at in 0..4 {
            let cause = Some(Redacted::from(format!("{at}").repeat(600)));
            let failed =
                |index| InstanceTransition { cause: cause.clone(), ..change(&format!("VI_{index}"), at) };
            let all: Vec<InstanceTransition> = (0..4000).map(failed).collect();
            history.add(&all);
            assert!(history.changes().collect::<Vec<_>>().ends_with(&all));
        }
    }

    #[test]
    fn thousands_of_instances_keep_four_changes_each() {
        let instances: Vec<_> = (0..4000).map(|index| instance(&format!("VI_{index}"), 1)).collect();
        let all: Vec<_> =
            (0..6).flat_map(|at| instances.iter().map(move |one| change(&one.name, at))).collect();
        assert!(times(&History::new(&all, &instances, Duration::ZERO), "VI_0").ends_with(&[2, 3, 4, 5]));
    }

    #[test]
    fn the_oldest_causes_are_dropped_when_all_differ() {
        let mut history = History::default();
        let failed = |at| InstanceTransition {
            cause: Some(format!("{at:600}").into()),
            ..change(&format!("VI_{at}"), at)
        };
        history.add(&(0..4000).map(failed).collect::<Vec<_>>());
        assert!(history.cause_bytes <= MAX_BYTES / 2);
        assert_eq!((history.changes().count(), history.changes().last()), (4000, Some(failed(3999))));
    }

    #[test]
    fn changes_of_earlier_runs_are_evicted_without_being_counted() {
        let mut history = History::default();
        let earlier = |at| InstanceTransition { earlier_run: Some(Duration::ZERO), ..change("a", at) };
        history.add(&(0..=100).map(earlier).collect::<Vec<_>>());
        history.add(&[change("a", 200)]);
        history.apply_reload(&[instance("a", 1)], Duration::ZERO);
        assert_eq!(times(&history, "a")[MAX_CHANGES - 2..], [100, 200], "the same state in two runs");
        assert_eq!(history.dropped().count(), 0);
    }

    #[test]
    fn the_size_stays_bounded_with_many_instances() {
        let mut history = History::default();
        for at in 0..10 {
            let all: Vec<InstanceTransition> =
                (0..10_000).map(|index| change(&format!("instance {index}"), at)).collect();
            history.add(&all);
            assert!(history.packed.capacity() <= 4 * MAX_BYTES, "{}", history.packed.capacity());
        }
        assert_eq!(times(&history, "instance 9999").last(), Some(&9));
        history.apply_reload(&[instance("instance 9999", 1)], Duration::ZERO);
        assert_eq!(
            history.dropped().map(|(_, count)| count).sum::<u64>() + history.changes().count() as u64,
            10
        );
    }
}
