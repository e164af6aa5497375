//! Combines the records that several nodes have of one event into one outage.

use std::time::Duration;

use vrrpd_proto::drain::GRACE_PERIOD;

use crate::api::{Change, HistoryState, OutageEvidence, OutageKind, PastOutage, Timestamp};
use crate::nodes::{OutageRecord, RecordKind};

/// Records that are at most this far apart describe the same event.
const MAX_GAP: Duration = Duration::from_secs(1);
/// Limit on the time between a master's departure and the takeover that it explains.
const MAX_TAKEOVER_TIME: Duration = Duration::from_secs(15);

/// Returns the outages of the instance `name`, oldest first. `records` are sorted by their start, and `node` is the name of
/// this node.
pub(crate) fn combine(name: &str, records: &[OutageRecord], node: &str) -> Vec<PastOutage> {
    let mut outages = Vec::new();
    let mut rest = records;
    while !rest.is_empty() {
        let (event, later) = rest.split_at(count_related(rest));
        outages.extend(outage_of(name, event, node));
        rest = later;
    }
    outages
}

/// Returns how many of the first records describe the same event.
fn count_related(records: &[OutageRecord]) -> usize {
    let mut end: Option<Timestamp> = None;
    for (index, record) in records.iter().enumerate() {
        if end.is_some_and(|end| end.plus(MAX_GAP) < record.began) {
            return index;
        }
        end = end.max(Some(record.end()));
    }
    records.len()
}

/// Returns `None` if the records show only a move.
fn outage_of(name: &str, event: &[OutageRecord], node: &str) -> Option<PastOutage> {
    let hiccups: Vec<&OutageRecord> = event.iter().filter(|record| record.is_hiccup()).collect();
    let mut timed: Vec<&OutageRecord> = event.iter().filter(|record| record.is_outage()).collect();
    if timed.is_empty() {
        timed.clone_from(&hiccups);
    }
    let since = timed.first()?.began;
    let last = timed.iter().max_by_key(|record| record.end())?;
    let duration = covered_time(timed.iter().copied());

    let mut known_from: Vec<OutageEvidence> = timed.iter().map(|record| evidence(record.kind)).collect();
    known_from.sort();
    known_from.dedup();
    let is_hiccup =
        duration <= GRACE_PERIOD && hiccups.iter().any(|record| record.duration() <= GRACE_PERIOD);
    let own = event.iter().filter(|record| record.is_own());
    Some(PastOutage {
        name: name.to_owned(),
        kind: if is_hiccup { OutageKind::Hiccup } else { OutageKind::Outage },
        since,
        seconds: duration.as_millis() as f64 / 1000.0,
        at_least: last.cut_short,
        known_from,
        cause: cause_of(event, node),
        connections_reset: own.map(|record| record.connections_reset).fold(0, u64::saturating_add),
    })
}

fn evidence(kind: RecordKind) -> OutageEvidence {
    match kind {
        RecordKind::ClientProbe => OutageEvidence::ClientProbe,
        RecordKind::Check => OutageEvidence::Check,
        _ => OutageEvidence::Adverts,
    }
}

/// Names the best explanation that a node has, how a hiccup has ended, and what a client probe has seen.
fn cause_of(event: &[OutageRecord], node: &str) -> String {
    let explanations = event.iter().filter(|record| record.kind < RecordKind::ClientProbe);
    let first_of = |kind| event.iter().find(|record| record.kind == kind);

    let mut causes: Vec<&OutageRecord> = explanations.min_by_key(|record| record.kind).into_iter().collect();
    causes.extend(first_of(RecordKind::Hiccup));
    causes.extend(first_of(RecordKind::ClientProbe));
    causes.dedup();
    causes.sort_by_key(|record| record.began);
    causes.iter().map(|record| attributed(record, node)).collect::<Vec<_>>().join("; ")
}

fn attributed(record: &OutageRecord, node: &str) -> String {
    format!("{}: {}", record.observer.as_deref().unwrap_or(node), record.cause)
}

/// Returns the time that any of `records` covers. They are sorted by their start.
pub(super) fn covered_time<'a>(records: impl Iterator<Item = &'a OutageRecord>) -> Duration {
    let mut total = Duration::ZERO;
    let mut covered_until: Option<Timestamp> = None;
    for record in records {
        let start = covered_until.map_or(record.began, |until| until.max(record.began));
        total += (record.end().0 - start.0).to_std().unwrap_or_default();
        covered_until = covered_until.max(Some(record.end()));
    }
    total
}

/// Gives each takeover among the `changes` of the instance `name` the reason for which the other node has left MASTER.
pub(crate) fn explain_takeovers(name: &str, records: &[OutageRecord], changes: &mut [Change]) {
    for departure in records.iter().filter(|record| record.kind == RecordKind::Departure) {
        let Some(observer) = &departure.observer else { continue };
        let distance = |change: &Change| (change.at.0 - departure.began.0).abs().to_std().unwrap_or_default();
        let takeovers = changes.iter_mut().filter(|change| {
            change.name == name && change.to == HistoryState::Master && distance(change) <= MAX_TAKEOVER_TIME
        });
        if let Some(takeover) = takeovers.min_by_key(|change| distance(change)) {
            takeover.cause.get_or_insert_with(|| format!("on {observer}, {}", departure.cause));
        }
    }
}
