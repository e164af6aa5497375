//! Tests of how records are stored, shared and combined.

use std::time::Duration;

use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Interruption;
use vrrpd_proto::vrrp::{Reason, State};

use super::*;
use crate::api::{OutageEvidence, OutageKind, Timestamp};
use crate::nodes::OutageRecord;
use crate::nodes::RecordKind::{self, Adverts, Check, ClientProbe, Departure, Hiccup};
use crate::state::{Description, Identity, InstanceTransition};
use crate::test_support::model;

fn time(seconds: f64) -> Timestamp {
    Timestamp::from_unix(Duration::from_secs_f64(seconds))
}

/// Returns a record of `observer`, where lb1 is this node. Its cause is the name of its kind.
fn record(observer: &str, kind: RecordKind, began: f64, seconds: f64) -> OutageRecord {
    OutageRecord {
        id: (began * 1000.0) as u64,
        kind,
        began: time(began),
        duration_ms: (seconds * 1000.0) as u32,
        cause: format!("{kind:?}"),
        cut_short: false,
        connections_reset: 1,
        observer: (observer != "lb1").then(|| observer.to_owned()),
    }
}

fn description(name: &str) -> Description {
    let text = format!(
        "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id 51\nvirtual_ipaddress {{\n10.0.0.100\n}}\n}}\n"
    );
    Description::of(&model(&text), "lb1")
}

fn web() -> Identity {
    description("web").instances[0].identity
}

fn add(log: &mut OutageLog, record: OutageRecord) -> bool {
    log.add(&InstanceRecord { instance: web(), record })
}

#[test]
fn the_records_of_one_event_become_one_outage() {
    let records = [
        record("lb1", Check, 10.0, 4.0),
        record("lb2", ClientProbe, 11.0, 3.5),
        record("lb1", Departure, 13.5, 0.0),
        record("lb2", Adverts, 13.5, 0.5),
        record("lb2", Departure, 50.0, 0.0),
        record("lb2", Hiccup, 90.0, 2.0),
        record("lb1", Adverts, 90.0, 0.25),
    ];
    let [outage, hiccup] = &combine("web", &records, "lb1")[..] else { panic!("a move alone is no outage") };

    assert_eq!((outage.since, outage.seconds, outage.connections_reset), (time(10.0), 4.5, 2));
    assert_eq!(outage.cause, "lb1: Check; lb2: ClientProbe");
    assert_eq!(
        outage.known_from,
        [OutageEvidence::Adverts, OutageEvidence::Check, OutageEvidence::ClientProbe]
    );
    assert_eq!((&hiccup.kind, hiccup.seconds, &*hiccup.cause), (&OutageKind::Hiccup, 0.25, "lb2: Hiccup"));
}

#[test]
fn the_total_counts_each_second_once_and_survives_eviction() {
    let mut log = OutageLog::default();
    add(&mut log, record("lb1", Check, 1.0, 5.0));
    log.start_counting(Duration::from_secs(100));
    add(&mut log, record("lb2", Check, 50.0, 5.0));
    assert_eq!(log.total(web()), Duration::ZERO, "these have ended before the start");

    for minute in 2..102 {
        let began = f64::from(minute) * 60.0;
        add(&mut log, record("lb1", Check, began, 2.0));
        add(&mut log, record("lb2", ClientProbe, began + 1.0, 2.0));
        assert!(!add(&mut log, record("lb2", ClientProbe, began + 1.0, 2.0)));
    }
    assert_eq!((log.total(web()), log.of(web()).len()), (Duration::from_secs(300), 40));
    assert!(
        !add(&mut log, record("lb2", Check, 50.0, 5.0)),
        "an evicted record does not return with each poll"
    );
}

#[test]
fn neither_other_nodes_nor_moves_evict_an_outage_of_this_node() {
    let mut log = OutageLog::default();
    let own = record("lb1", Check, 1.0, 5.0);
    add(&mut log, own.clone());
    assert!(!add(&mut log, record("lb2", Check, 1.0, 900.0)), "it has the same ID");
    for second in 10..500 {
        add(&mut log, record("lb2", Check, second.into(), 0.5));
        add(&mut log, record("lb1", Departure, second.into(), 0.0));
    }
    assert_eq!((&log.of(web())[0], log.of(web()).len()), (&own, 41));
}

#[test]
fn a_shared_record_is_matched_by_its_vip_and_converted_to_this_clock() {
    let mut log = OutageLog::default();
    add(&mut log, OutageRecord { cause: "\u{1b}[2J".repeat(1000), ..record("lb1", Check, 10.0, 4.0) });
    add(&mut log, record("lb1", Check, 900.0, 4.0));
    add(&mut log, record("lb3", Check, 20.0, 4.0));
    let json = serde_json::to_string(&shared_records(&log, &description("web").instances)).unwrap();

    for (now, began) in [(100.1, 10.0), (3700.0, 3610.0)] {
        let shared = serde_json::from_str(&json).unwrap();
        let imported = import(shared, "lb2", time(100.0), time(now), &description("other").instances);
        let [InstanceRecord { instance, record }] = &imported[..] else { panic!("{imported:?}") };
        assert_eq!((*instance, record.began, record.observer.as_deref()), (web(), time(began), Some("lb2")));
        assert!(record.cause.len() < 400 && !record.cause.contains('\u{1b}'), "{}", record.cause);
    }

    let far_future = time(250e9);
    let shared = serde_json::from_str(&json).unwrap();
    assert_eq!(import(shared, "lb2", far_future, time(100.0), &description("web").instances), []);
}

#[test]
fn a_departure_names_no_operator_and_no_output() {
    let output = Redacted::new("check a failed (output hidden)", "check a failed: hunter2");
    for (reason, cause, expected) in [
        (Reason::Maintenance, "requested by alice: hunter2".into(), "an operator ran `vrrpd maintenance on`"),
        (Reason::Fault, output, "check a failed (output hidden)"),
    ] {
        let departure = Interruption::Departure { at: Instant::ZERO, reason, cause: Some(cause) };
        assert_eq!(OutageRecord::new(departure, Duration::ZERO).unwrap().cause, expected);
    }
}

#[test]
fn a_departure_explains_only_the_nearest_takeover() {
    let takeover = InstanceTransition::new("web".into(), Instant::ZERO, State::Master, Reason::Group);
    let mut changes = [18.0, 10.5].map(|at| takeover.to_change("web", time(at)));
    explain_takeovers("web", &[record("lb2", Departure, 10.0, 0.0)], &mut changes);
    assert_eq!(changes.map(|change| change.cause), [None, Some("on lb2, Departure".to_owned())]);
}
