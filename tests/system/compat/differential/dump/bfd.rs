//! The expected fields of a `BFD Instance` in keepalived's dump.

use std::time::Duration;

use vrrpd::config::model::BfdInstance;
use vrrpd::units::Family;

use super::compare::{Expected, Row, Table};
use super::values::one;

type Field = Row<BfdInstance>;

pub(super) static TABLE: Table<BfdInstance> = Table {
    kind: "BFD Instance",
    name: |session| &session.name,
    rows: &[
        Field { key: "Neighbor IP", ours: |b, _| one(b.neighbor) },
        Field { key: "Source IP", ours: |b, _| b.source.and_then(one) },
        Field { key: "Required min RX interval", ours: |b, _| microseconds(b.min_rx) },
        Field { key: "Desired min TX interval", ours: |b, _| microseconds(b.min_tx) },
        Field { key: "Desired idle TX interval", ours: |b, _| microseconds(b.idle_tx) },
        Field { key: "Detection multiplier", ours: |b, _| one(b.multiplier) },
        Field { key: "TTL", ours: |b, _| hops(b, Family::V4) },
        Field { key: "hoplimit", ours: |b, _| hops(b, Family::V6) },
        Field { key: "max_hops", ours: |b, _| one(b.max_hops) },
        Field { key: "passive", ours: |b, _| one(b.passive) },
        Field { key: "send event to VRRP process", ours: |b, _| yes(b.for_vrrp) },
        Field { key: "send event to checker process", ours: |b, _| yes(b.for_checkers) },
    ],
    not_compared: &[
        ("fd_out", "runtime state"),
        ("thread_", "runtime state"),
        ("sands_", "runtime state"),
        ("send error", "runtime state"),
        ("local ", "runtime state"),
        ("remote ", "runtime state"),
        ("!poll", "runtime state"),
        ("poll", "runtime state"),
        ("last_seen", "runtime state"),
    ],
};

fn microseconds(time: Duration) -> Expected {
    one(format!("{} us", time.as_micros()))
}

fn hops(session: &BfdInstance, family: Family) -> Expected {
    // keepalived has a different default hop limit for IPv6, which vrrpd keeps as the lowest value that it
    // accepts.
    let hops = session.ttl.get().min(session.least_ttl.saturating_add(session.max_hops));
    (Family::of(session.neighbor) == family).then(|| vec![hops.to_string()])
}

fn yes(holds: bool) -> Expected {
    one(if holds { "Yes" } else { "No" })
}
