//! Tests of the text output for instances.

use chrono::{TimeZone, Utc};

use super::*;
use crate::api::{Address, Master, Timestamp};

fn instance(name: &str) -> Instance {
    Instance {
        name: name.to_owned(),
        state: "backup".to_owned(),
        since: Timestamp(Utc.with_ymd_and_hms(2026, 12, 18, 12, 0, 0).unwrap()),
        reason: "start".to_owned(),
        interface: Some("eth0".to_owned()),
        vrid: 52,
        family: "ipv4".to_owned(),
        group: None,
        priority: 150,
        configured_priority: 150,
        preempt: true,
        master: Some(Master { address: Some("10.0.0.2".parse().unwrap()), priority: 200, is_self: false }),
        takes_over_after: Some(3.414),
        addresses: vec![Address { address: "10.0.0.101/24".to_owned(), interface: None, is_held: false }],
        faults: Vec::new(),
        weights: Vec::new(),
        hold: None,
        maintenance: None,
        conflicts: Vec::new(),
        waits_for: None,
        takeover: None,
        needs_lease: false,
        missing_lease: None,
        etcd_error: None,
        waits_for_fence: None,
        fence_error: None,
        has_notify_scripts: false,
    }
}

fn node(instances: Vec<Instance>) -> Node {
    Node {
        schema: 1,
        node: "node1".to_owned(),
        version: "0".to_owned(),
        health: None,
        reload: None,
        instances,
        virtual_servers: Vec::new(),
        virtual_servers_error: None,
    }
}

fn without_etcd() -> Instance {
    let web = instance("web");
    let fault = NoLease { detail: "TLS".to_owned(), since: web.since, no_master: false };
    Instance { needs_lease: true, takes_over_after: None, etcd_error: Some(Box::new(fault)), ..web }
}

#[test]
fn an_elected_node_without_its_lease_is_not_ok() {
    for (has_etcd_error, no_master, expected) in
        [(true, true, 2), (true, false, 1), (false, true, 1), (false, false, 0)]
    {
        let web = instance("web");
        let reason = Box::new(NoLease { detail: "the cause".to_owned(), since: web.since, no_master });
        let store_fault = has_etcd_error.then(|| reason.clone());
        let (line, status) =
            check(&node(vec![Instance { missing_lease: Some(reason), etcd_error: store_fault, ..web }]), &[]);
        assert_eq!((status, line.contains("the cause")), (expected, expected != 0), "{line}");
    }
}

#[test]
fn an_etcd_error_is_reported_before_the_lease_is_needed() {
    assert_eq!(notes(&without_etcd()), "the store of its lease does not answer: TLS");
    let why = why(&InstanceExplanation {
        schema: 1,
        instance: without_etcd(),
        changes: Vec::new(),
        bfd_problems: Vec::new(),
    });
    assert!(why.contains("It could not get its lease: since "), "{why}");
    assert!(why.contains(" the store of its lease does not answer: TLS.\n"), "{why}");
}

fn lowered() -> Instance {
    let weights = vec![Weight { tracked: Tracked::Script("nginx".to_owned()), weight: -60 }];
    Instance { priority: 90, weights, ..instance("db") }
}

#[test]
fn the_table_shows_the_master_and_any_problems() {
    let now = Utc.with_ymd_and_hms(2026, 12, 21, 16, 12, 30).unwrap();
    let broken = Instance {
        state: "fault".to_owned(),
        master: None,
        faults: vec!["interface eth1 is down".to_owned()],
        ..instance("lan")
    };
    insta::assert_snapshot!(table(&node(vec![lowered(), broken]), now, Style::PLAIN), @r"
    NAME  STATE   SINCE     PRIORITY  MASTER          ADDRESS        INTERFACE  VRID
    db    BACKUP  3d 04:12  90 (150)  10.0.0.2 (200)  10.0.0.101/24  eth0       52    check nginx: -60
    lan   FAULT   3d 04:12  150       -               10.0.0.101/24  eth0       52    interface eth1 is down
    ");
}

#[test]
fn names_do_not_move_the_cursor() {
    let odd = Instance { name: "a\x1b[31mb\n".to_owned(), ..instance("") };
    let shown = table(&node(vec![odd]), Utc::now(), Style::PLAIN);
    assert!(shown.contains(r"a\u{1b}[31mb\n"), "{shown}");
    assert_eq!(shown.lines().count(), 2);
}

#[test]
fn check_reports_the_worst_status() {
    let expected = |name: &str, state: &str| vec![(name.to_owned(), state.to_owned())];
    let broken = || Instance { state: "fault".to_owned(), ..instance("lan") };
    for (instances, expected, status, begins) in [
        (vec![instance("web")], vec![], 0, "OK - 1 backup | master=0 backup=1 fault=0"),
        (vec![instance("web")], expected("web", "backup"), 0, "OK"),
        (vec![instance("web")], expected("web", "master"), 2, "CRITICAL - web is backup, not master"),
        (vec![instance("web")], expected("wbe", "backup"), 2, "CRITICAL - there is no instance wbe"),
        (vec![without_etcd()], vec![], 1, "WARNING - web: the store of its lease does not answer: TLS"),
        (vec![lowered()], vec![], 1, "WARNING - db has priority 90 (150)"),
        (vec![lowered(), broken()], vec![], 2, "CRITICAL - db has priority 90 (150); lan is in FAULT"),
    ] {
        let (line, found) = check(&node(instances), &expected);
        assert_eq!((found, line.lines().count()), (status, 1), "{line}");
        assert!(line.starts_with(begins), "{line}");
    }
}
