//! Tests of the state cache.

use vrrpd_config::{Request, read};
use vrrpd_model::units::Instant;
use vrrpd_proto::vrrp::Counters;

use super::*;

fn at(seconds: u64) -> Instant {
    Instant::ZERO + Duration::from_secs(seconds)
}

/// Returns a cache for this configuration, without any instance status.
fn cache(text: &str) -> StateCache {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("k.conf");
    std::fs::write(&file, text).unwrap();
    let request = Request::offline(&file);
    let mut board = StateCache::default();
    board.set_description(Description::of(&read(&request).for_start().unwrap(), "node1"));
    board
}

const TWO: &str = "vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\npriority 150\n\
                   authentication {\nauth_type PASS\nauth_pass secret\n}\nvirtual_ipaddress {\n10.0.0.100/24\n}\n}\n\
                   vrrp_instance db {\ninterface eth0\nvirtual_router_id 52\nvirtual_ipaddress {\n10.0.0.101\n}\n}\n\
                   vrrp_sync_group both {\ngroup {\nweb\ndb\n}\n}\n";

fn changed(name: &str, seconds: u64, state: State, reason: Reason) -> InstanceTransition {
    InstanceTransition { name: name.into(), identity: None, at: at(seconds), state, reason }
}

#[test]
fn recent_changes_are_kept_and_a_repeated_state_is_ignored() {
    let mut board = cache(TWO);
    assert!(board.record_change(&changed("web", 1, State::Backup, Reason::Start)).is_some());
    assert!(board.record_change(&changed("web", 2, State::Backup, Reason::Start)).is_none());
    for turn in 0..50 {
        let state = if turn % 2 == 0 { State::Master } else { State::Backup };
        let change = board.record_change(&changed("web", 3 + turn, state, Reason::Group)).unwrap();
        assert!(change.from.is_some_and(|from| from != change.to));
    }
    assert_eq!(board.changes["web"].len(), MAX_CHANGES);
    board.set_description(Description::default());
    assert!(board.changes.is_empty(), "the changes of removed instances are dropped");
}

#[test]
fn changes_reported_during_a_reload_reach_the_right_instance() {
    let text = TWO.replace("instance web", "instance old").replace("instance db", "instance web");
    let next = cache(&text.replace("instance old", "instance db").replace("id 52", "id 53")).description;
    let reported = |place: usize, state| {
        let one = &next.instances[place];
        InstanceTransition { identity: Some(one.identity), ..changed(&one.name, 9, state, Reason::Start) }
    };
    // VRID 51 is renamed from web to db, VRID 52 (db) is removed, and the new VRID 53 takes the name web.
    let mut board = cache(TWO);
    board.record_change(&changed("web", 1, State::Backup, Reason::Start));
    board.record_change(&changed("db", 1, State::Fault, Reason::Fault));
    assert_eq!(board.record_change(&reported(0, State::Master)).unwrap().name, "web");
    assert_eq!(board.record_change(&reported(1, State::Backup)), None);
    assert_eq!([board.state("web"), board.state("db")], [State::Master, State::Fault]);

    let removed = board.set_description(next.clone());
    assert_eq!(removed.iter().map(|one| one.vrid).collect::<Vec<_>>(), [52]);
    assert_eq!(board.take_deferred(), [reported(1, State::Backup)]);
    assert_eq!([board.state("web"), board.state("db")], [State::Init, State::Master]);
    assert!(board.last_changes(9).iter().all(|change| change.name == "db"));
    let transitions: Vec<_> = board.transitions().collect();
    assert_eq!(transitions, [("db", "backup", "start", 1), ("db", "master", "start", 1)]);
}

#[test]
fn an_unknown_name_gets_a_suggestion() {
    let board = cache(TWO);
    for (name, suggestion) in [("wbe", Some("web")), ("boht", Some("both")), ("quite another", None)] {
        let refusal = board.node(Some(name)).unwrap_err();
        assert_eq!(refusal.error.did_you_mean.as_deref(), suggestion, "{name}");
        assert!(board.explain_instance(name).is_err());
    }
}

#[test]
fn the_cache_holds_no_password() {
    let board = cache(TWO);
    assert!(!format!("{board:?}").contains("secret"));
}

#[test]
fn a_worker_restart_keeps_the_time_and_reason_of_the_last_change() {
    let mut board = cache(TWO);
    board.record_change(&changed("web", 5, State::Master, Reason::Group));
    let status = |reason| InstanceStatus {
        state: State::Master,
        reason,
        since: at(90),
        deadline: None,
        priority: units::Priority::new(150).unwrap(),
        source: None,
        faults: Vec::new(),
        master: None,
        last_master: None,
        master_interval: units::AdvertInterval::V2(units::Seconds::new(1).unwrap()),
        last_advert: None,
        counters: Counters::default(),
        ordered: None,
        conflicts: Vec::new(),
        pending: None,
        takeover: None,
        needs_lease: false,
        lacks: None,
        is_preempting: false,
        store_fault: None,
        waits_for_fence: None,
        fence_fault: None,
        has_hooks: false,
    };
    for (reason, since, why) in [(Reason::Start, 5, "group"), (Reason::Fault, 90, "fault")] {
        board.set_statuses(vec![("web".into(), status(reason), Vec::new())]);
        let node = board.node(Some("web")).unwrap();
        assert_eq!((node.instances[0].since, &*node.instances[0].reason), (board.timestamp(at(since)), why));
    }
}
