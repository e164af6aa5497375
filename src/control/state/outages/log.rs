//! The bounded store of outage records. The supervisor saves it, and each control process starts with a copy.

use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};

use super::combine::covered_time;
use crate::api::Timestamp;
use crate::nodes::{OutageRecord, RecordKind};
use crate::state::identity::Identity;

/// The records of one class that all instances share, and the limits for a single instance.
const RECORDS_PER_CLASS: usize = 2048;
const MIN_PER_INSTANCE: usize = 2;
const MAX_PER_INSTANCE: usize = 20;

/// A record with the instance of this node that it concerns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceRecord {
    pub instance: Identity,
    pub record: OutageRecord,
}

/// The recent records of all instances, from this node and from the others.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct OutageLog {
    instances: FxHashMap<Identity, InstanceLog>,
    configured: FxHashSet<Identity>,
    /// Outages that have ended before this time are not counted. `None` while stored records are being added.
    counts_from: Option<Timestamp>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct InstanceLog {
    /// Sorted by their start.
    records: Vec<OutageRecord>,
    /// The time of all outages since the daemon started, including those whose records have been dropped.
    total: Duration,
}

impl OutageLog {
    /// Applies a configuration with these instances, and drops the records of others.
    pub fn configure(&mut self, instances: impl IntoIterator<Item = Identity>) {
        self.configured = instances.into_iter().collect();
        self.instances.retain(|identity, _| self.configured.contains(identity));
    }

    pub fn is_configured(&self, instance: Identity) -> bool {
        self.configured.contains(&instance)
    }

    /// Counts the outages that end after this Unix time.
    pub fn start_counting(&mut self, unix_time: Duration) {
        self.counts_from = Some(Timestamp::from_unix(unix_time));
    }

    /// Adds a record, or updates the one with the same ID. Returns whether that has changed the log.
    pub fn add(&mut self, InstanceRecord { instance, record }: &InstanceRecord) -> bool {
        let limit =
            (RECORDS_PER_CLASS / self.configured.len().max(1)).clamp(MIN_PER_INSTANCE, MAX_PER_INSTANCE);
        let log = self.instances.entry(*instance).or_default();
        let before = covered_time(log.outages());
        if !log.insert(record, limit) {
            return false;
        }

        if self.counts_from.is_some_and(|start| start <= record.end()) {
            log.total += covered_time(log.outages()).saturating_sub(before);
        }
        log.trim(record, limit);
        true
    }

    /// Returns the records of an instance, sorted by their start.
    pub(crate) fn of(&self, instance: Identity) -> &[OutageRecord] {
        self.instances.get(&instance).map_or(&[], |log| &log.records)
    }

    /// Returns for how long the clients of an instance have got no answer since the daemon started.
    pub(crate) fn total(&self, instance: Identity) -> Duration {
        self.instances.get(&instance).map_or(Duration::ZERO, |log| log.total)
    }

    pub fn records(&self) -> impl Iterator<Item = InstanceRecord> + Clone {
        self.instances.iter().flat_map(|(instance, log)| {
            log.records.iter().map(|record| InstanceRecord { instance: *instance, record: record.clone() })
        })
    }
}

impl InstanceLog {
    fn outages(&self) -> impl Iterator<Item = &OutageRecord> {
        self.records.iter().filter(|record| record.is_outage())
    }

    /// Returns false if the record is known, or older than the `limit` records of its class.
    fn insert(&mut self, record: &OutageRecord, limit: usize) -> bool {
        let is_same = |known: &&mut OutageRecord| (known.id, known.kind) == (record.id, record.kind);
        if let Some(known) = self.records.iter_mut().find(is_same) {
            // The conversion from another node's clock differs a little in each poll.
            let updated =
                OutageRecord { began: known.began, observer: known.observer.clone(), ..record.clone() };
            let is_changed = known.is_own() == record.is_own() && *known != updated;
            if is_changed {
                *known = updated;
            }
            return is_changed;
        }

        let position = self.records.partition_point(|known| known.began < record.began);
        let newer = self.records[position..].iter().filter(|known| is_same_class(known, record)).count();
        // After the clock has been set back, this node's newest record seems to be its oldest.
        if newer >= limit && !record.is_own() {
            return false;
        }
        self.records.insert(position, record.clone());
        true
    }

    /// Drops the oldest records in the class of `added` that exceed the limit.
    fn trim(&mut self, added: &OutageRecord, limit: usize) {
        let count = self.records.iter().filter(|record| is_same_class(record, added)).count();
        let mut excess = count.saturating_sub(limit);
        self.records.retain(|record| {
            let is_dropped = excess > 0 && is_same_class(record, added) && record.id != added.id;
            excess -= usize::from(is_dropped);
            !is_dropped
        });
    }
}

/// Each class has its own limit, so that planned moves evict no outage, and other nodes evict no record of this one.
fn is_same_class(one: &OutageRecord, other: &OutageRecord) -> bool {
    let is_departure = |record: &OutageRecord| record.kind == RecordKind::Departure;
    is_departure(one) == is_departure(other) && one.is_own() == other.is_own()
}
