//! Passes outage records between nodes, as a part of their reports.

use std::cmp::Reverse;
use std::collections::HashMap;

use chrono::{DateTime, TimeDelta};

use super::log::{InstanceRecord, OutageLog};
use crate::api::Timestamp;
use crate::nodes::{OutageRecord, RecordKind, SharedRecord};
use crate::state::description::InstanceDescription;

/// Limit on the records in one report.
const MAX_SHARED: usize = 256;
/// A smaller difference between two clocks is ignored, so that nodes with synchronized clocks show the same times.
const CLOCK_TOLERANCE: TimeDelta = TimeDelta::milliseconds(200);

/// Returns the newest records that this node has made itself.
pub(crate) fn shared_records(log: &OutageLog, instances: &[InstanceDescription]) -> Vec<SharedRecord> {
    let mut own = Vec::new();
    for instance in instances {
        let records = log.of(instance.identity).iter().filter(|record| record.is_own());
        own.extend(records.map(|record| (instance, record)));
    }
    own.sort_by_key(|(_, record)| Reverse(record.began));
    own.truncate(MAX_SHARED);

    let share = |(instance, record): (&InstanceDescription, &OutageRecord)| SharedRecord {
        vrid: instance.vrid,
        vip: lowest_vip(instance).to_owned(),
        record: record.clone(),
    };
    own.into_iter().map(share).collect()
}

/// Converts the records of the node `observer` for this node's `instances`. Its report is from `reported_at` by its own
/// clock, and has arrived at `now`.
pub(crate) fn import(
    shared: Vec<SharedRecord>,
    observer: &str,
    reported_at: Timestamp,
    now: Timestamp,
    instances: &[InstanceDescription],
) -> Vec<InstanceRecord> {
    if shared.is_empty() {
        return Vec::new();
    }
    let identities: HashMap<_, _> =
        instances.iter().map(|instance| ((instance.vrid, lowest_vip(instance)), instance.identity)).collect();
    let difference = now.0 - reported_at.0;
    let offset = if difference.abs() < CLOCK_TOLERANCE { TimeDelta::zero() } else { difference };

    let mut imported = Vec::new();
    for SharedRecord { vrid, vip, record } in shared.into_iter().take(MAX_SHARED) {
        // A record from the future would never be evicted.
        let is_valid = record.kind != RecordKind::Unknown && record.end() <= reported_at;
        if is_valid
            && let Some(&instance) = identities.get(&(vrid, vip.as_str()))
            && let Some(began) = record.began.0.checked_add_signed(offset)
            // The history file could not store a year with a sign.
            && began >= DateTime::UNIX_EPOCH
        {
            let record =
                OutageRecord { began: Timestamp(began), observer: Some(observer.to_owned()), ..record };
            imported.push(InstanceRecord { instance, record: record.escaped() });
        }
    }
    imported
}

fn lowest_vip(instance: &InstanceDescription) -> &str {
    instance.vips().min().unwrap_or_default()
}
