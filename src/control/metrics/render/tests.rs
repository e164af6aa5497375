//! Compares metric names, labels and values with a recorded page, because users' dashboards and alerts depend
//! on them.

use std::time::Duration;

use vrrpd_model::units::Priority;
use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::vrrp::{Counters, Reason, State};

use super::*;
use crate::metrics::series::MAX_SERIES;
use crate::privacy::Audience;
use crate::state::{AdvertDelays, DaemonStatus, GlobalStatus, InstanceTransition, TrackScriptStatus};
use crate::test_support::{at, cache_for, instance_status};

const FILE: &str = "vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\npriority 150\n\
                    virtual_ipaddress {\n10.0.0.100/24\n10.0.0.101 dev eth1\n}\n\
                    virtual_ipaddress_excluded {\n10.0.0.102/24\n}\n}\n\
                    vrrp_instance db {\ninterface eth0\nvirtual_router_id 52\nuse_vmac\n}\n\
                    vrrp_instance own {\ninterface eth0\nvirtual_router_id 53\nuse_vmac\nvirtual_ipaddress {\n10.0.0.103/24\n}\n}\n\
                    vrrp_sync_group both {\ngroup {\nweb\n}\n}\n";

fn status(state: State) -> InstanceStatus {
    let counters =
        Counters { received: 7, sent: 9, interval_errors: 2, became_master: 1, ..Counters::default() };
    InstanceStatus {
        since: at(100),
        priority: Priority::new(90).unwrap(),
        master: Some(([10, 0, 0, 2].into(), Priority::new(100).unwrap())),
        counters,
        ..instance_status(state)
    }
}

fn cache() -> StateCache {
    let mut cache = cache_for(FILE);
    cache.set_clock(Duration::from_secs(1_700_000_000));
    cache.set_statuses(vec![
        ("web".into(), status(State::Master), Vec::new()),
        ("db".into(), status(State::Backup), Vec::new()),
        ("own".into(), status(State::Fault), Vec::new()),
    ]);
    cache.set_daemon_status(DaemonStatus {
        is_config_edited: false,
        worker_starts: 2,
        configured: at(50),
        reload: Some((at(60), false)),
    });
    let mut delays = AdvertDelays::default();
    delays.count(Duration::from_micros(1500), 1);
    let check = |name: &str, passes, kills| TrackScriptStatus {
        name: name.to_owned(),
        passes,
        is_effective: true,
        kills,
        ..TrackScriptStatus::default()
    };
    let checks =
        vec![check("good", Some(true), None), check("bad", Some(false), Some(0)), check("new", None, None)];
    cache.set_global_status(GlobalStatus { scripts: checks, delays, ..GlobalStatus::default() });
    for (seconds, state) in [(1, State::Backup), (2, State::Master), (3, State::Backup), (4, State::Master)] {
        cache.record_change(&InstanceTransition {
            name: "web".into(),
            identity: None,
            cause: None,
            earlier_run: None,
            at: at(seconds),
            state,
            reason: Reason::Recovered,
        });
    }
    cache
}

#[test]
fn series_keep_their_names_labels_and_values() {
    let text = render(&cache(), Audience::Trusted, &MetricNames::WORDS.map(|(_, names)| names));
    let expected = include_str!("expected.txt").replace("VERSION", env!("CARGO_PKG_VERSION"));
    let difference = text.lines().zip(expected.lines()).find(|(is, was)| is != was);
    assert!(text == expected, "{difference:?} in\n{text}");
}

#[test]
fn an_unresponsive_daemon_exports_no_stale_state() {
    assert!(render_down(&[MetricNames::Vrrpd], None).ends_with("\nvrrpd_up 0\n"));
    assert!(!render_down(&[MetricNames::Vrrpd], None).contains("keepalived"));
    assert!(render_down(&[MetricNames::Gen2brain], None).ends_with("\nkeepalived_up 0\n"));
}

#[test]
fn addresses_beyond_the_limit_are_counted() {
    let cache = cache();
    let (described, status) = cache.instances().next().unwrap();
    let mut many = described.clone();
    many.addresses = (0..200).map(|last| (format!("10.0.1.{last}/24"), None)).collect();
    let instances = vec![(&many, status); 600];
    let (addresses, left_out) = addresses(&instances);
    assert_eq!(addresses.len(), MAX_SERIES);
    assert_eq!(left_out, 600 * 200 - MAX_SERIES);
}
