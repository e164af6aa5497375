//! A compact record of recent state changes. The supervisor keeps it for a control process that starts later.

use std::collections::HashMap;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use vrrpd_model::config::VrrpInstance;

use super::cache::MAX_CHANGES;
use super::identity::Identity;
use super::updates::InstanceTransition;

/// Size limit for the encoded history of state changes, in bytes. It holds about ten thousand changes; older
/// ones are dropped.
const MAX_BYTES: usize = 256 * 1024;
/// Below this size in bytes, the history is not worth compacting.
const MIN_COMPACT_BYTES: usize = 64 * 1024;

/// Recent state changes of all instances, encoded with postcard, which takes a third of their size in memory.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct History {
    /// The serialized VRRP state changes, oldest first.
    packed: Vec<u8>,
    /// How many state changes were dropped from the history, for each instance, state and reason. These
    /// counts keep the Prometheus counters monotonic.
    dropped: Vec<u8>,
    /// Size in bytes of the state change history at which it is next compacted.
    compact_at: usize,
}

impl History {
    /// Appends state changes. Returns whether that triggered a compaction, which briefly allocates a lot of
    /// memory.
    pub fn add(&mut self, changes: &[InstanceTransition]) -> bool {
        self.packed.extend(pack(changes));
        let is_full = self.packed.len() > self.compact_at.max(MIN_COMPACT_BYTES);
        if is_full {
            self.compact();
            self.compact_at = (2 * self.packed.len()).min(MAX_BYTES);
        }
        is_full
    }

    /// Iterates over the stored changes, oldest first.
    pub fn changes(&self) -> impl Iterator<Item = InstanceTransition> {
        unpack(&self.packed).map(|(change, _)| change)
    }

    /// Iterates over the number of state changes dropped from the history, per instance, state and reason. Each count
    /// is paired with one such change, which identifies the group.
    pub fn dropped(&self) -> impl Iterator<Item = (InstanceTransition, u64)> {
        unpack(&self.dropped).map(|(counted, _)| counted)
    }

    /// Adapts the history to a reloaded configuration: drops the state changes of removed instances, and
    /// updates the names of renamed ones.
    pub fn apply_reload(&mut self, instances: &[Arc<VrrpInstance>]) {
        let names = instances.iter().map(|instance| instance.name.as_str());
        let names: HashMap<Identity, &str> = Identity::of_all(instances).into_iter().zip(names).collect();
        let identities: HashMap<&str, Identity> =
            names.iter().map(|(identity, name)| (*name, *identity)).collect();
        let update = |change: InstanceTransition| {
            let identity = change.identity.or_else(|| identities.get(&*change.name).copied())?;
            let name = (*names.get(&identity)?).into();
            Some(InstanceTransition { name, identity: Some(identity), ..change })
        };
        self.packed = pack(self.changes().filter_map(update));
        self.dropped = pack(self.dropped().filter_map(|(change, count)| Some((update(change)?, count))));
        self.compact();
    }

    /// Shrinks the history to at most half its size limit. The latest state changes of each instance stay,
    /// and older ones are only counted.
    fn compact(&mut self) {
        let entries: Vec<(InstanceTransition, &[u8])> = unpack(&self.packed).collect();
        let mut states = HashMap::new();
        // A restarted VRRP process reports the state in which it resumes, which is not a change.
        let is_new = |(change, _): &&(InstanceTransition, _)| {
            states.insert((change.identity, change.name.clone()), change.state) != Some(change.state)
        };
        let changes: Vec<_> = entries.iter().filter(is_new).collect();
        let mut counts: HashMap<_, (InstanceTransition, u64)> = HashMap::new();
        let mut count = |change: &InstanceTransition, more| {
            let key = (change.identity, change.name.clone(), change.state, change.reason.code());
            counts.entry(key).or_insert_with(|| (change.clone(), 0)).1 += more;
        };
        for (change, more) in self.dropped() {
            count(&change, more);
        }
        let (mut per_instance, mut bytes_left, mut kept) = (HashMap::new(), MAX_BYTES / 2, Vec::new());
        for (change, bytes) in changes.into_iter().rev() {
            let seen = per_instance.entry(&change.name).or_insert(0);
            if *seen < MAX_CHANGES && bytes.len() <= bytes_left {
                *seen += 1;
                bytes_left -= bytes.len();
                kept.push(*bytes);
            } else {
                count(change, 1);
            }
        }
        self.packed = kept.into_iter().rev().flatten().copied().collect();
        self.dropped = pack(counts.values());
        self.dropped.shrink_to_fit();
    }
}

fn pack(values: impl IntoIterator<Item: Serialize>) -> Vec<u8> {
    // postcard values are self-delimiting, and encoding to memory cannot fail.
    values.into_iter().flat_map(|value| postcard::to_stdvec(&value).unwrap_or_default()).collect()
}

/// Decodes consecutive values, and returns each with its encoded bytes.
fn unpack<T: DeserializeOwned>(mut rest: &[u8]) -> impl Iterator<Item = (T, &[u8])> {
    std::iter::from_fn(move || {
        let (value, after) = postcard::take_from_bytes(rest).ok()?;
        let bytes = &rest[..rest.len() - after.len()];
        rest = after;
        Some((value, bytes))
    })
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::{AdvertInterval, Instant, Seconds, Vrid};
    use vrrpd_proto::vrrp::{Reason, State};

    use super::*;

    fn change(name: &str, at: u64) -> InstanceTransition {
        let state = if at.is_multiple_of(2) { State::Backup } else { State::Master };
        InstanceTransition {
            name: name.into(),
            identity: None,
            at: Instant::from_nanos(at),
            state,
            reason: Reason::Recovered,
        }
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
        history.apply_reload(&[instance("a", 1), instance("b", 2), instance("c", 3)]);
        history.apply_reload(&[instance("b", 1), instance("a", 2), instance("c", 4)]);
        assert_eq!(["a", "b", "c"].map(|name| times(&history, name)), [vec![2], vec![1], vec![]]);
    }

    #[test]
    fn the_size_stays_bounded_with_many_instances() {
        let mut history = History::default();
        for at in 0..50 {
            let all: Vec<InstanceTransition> =
                (0..10_000).map(|index| change(&format!("instance {index}"), at)).collect();
            history.add(&all);
            assert!(history.packed.capacity() <= 4 * MAX_BYTES, "{}", history.packed.capacity());
        }
        assert_eq!(times(&history, "instance 9999").last(), Some(&49));
        history.apply_reload(&[instance("instance 9999", 1)]);
        assert_eq!(
            history.dropped().map(|(_, count)| count).sum::<u64>() + history.changes().count() as u64,
            50
        );
    }
}
