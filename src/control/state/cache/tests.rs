//! Tests of the state cache.

use vrrpd_model::units::Priority;
use vrrpd_proto::health::{Code, Failure, ObjectKind, Severity};
use vrrpd_proto::vrrp::{AdvertStatus, Fault};

use super::*;
use crate::nodes::InstanceReport;
use crate::test_support::{at, cache_for, instance_status};

const TWO: &str = "vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\npriority 150\n\
                   authentication {\nauth_type PASS\nauth_pass hunter2\n}\nvirtual_ipaddress {\n10.0.0.100/24\n}\n}\n\
                   vrrp_instance db {\ninterface eth0\nvirtual_router_id 52\nvirtual_ipaddress {\n10.0.0.101\n}\n}\n\
                   vrrp_sync_group both {\ngroup {\nweb\ndb\n}\n}\n";

fn transition(name: &str, seconds: u64, state: State, reason: Reason) -> InstanceTransition {
    InstanceTransition::new(name.into(), at(seconds), state, reason)
}

#[test]
fn recent_changes_are_kept_and_a_repeated_state_is_ignored() {
    let mut cache = cache_for(TWO);
    assert!(cache.record_change(&transition("web", 1, State::Backup, Reason::Start)).is_some());
    assert!(cache.record_change(&transition("web", 2, State::Backup, Reason::Start)).is_none());
    for step in 0..50 {
        let state = if step % 2 == 0 { State::Master } else { State::Backup };
        let change = cache.record_change(&transition("web", 3 + step, state, Reason::Group)).unwrap();
        assert!(change.from.is_some_and(|from| from != change.to));
    }
    assert_eq!(cache.changes["web"].len(), MAX_CHANGES);
    cache.set_description(Description::default());
    assert!(cache.changes.is_empty(), "the changes of removed instances are dropped");
}

#[test]
fn changes_reported_during_a_reload_reach_the_right_instance() {
    let text = TWO.replace("instance web", "instance old").replace("instance db", "instance web");
    let next = cache_for(&text.replace("instance old", "instance db").replace("id 52", "id 53")).description;
    let reported = |index: usize, state| {
        let one = &next.instances[index];
        InstanceTransition { identity: Some(one.identity), ..transition(&one.name, 9, state, Reason::Start) }
    };
    // VRID 51 is renamed from web to db, VRID 52 (db) is removed, and the new VRID 53 takes the name web.
    let mut cache = cache_for(TWO);
    cache.record_change(&transition("web", 1, State::Backup, Reason::Start));
    cache.record_change(&transition("db", 1, State::Fault, Reason::Fault));
    assert_eq!(cache.record_change(&reported(0, State::Master)).unwrap().name, "web");
    assert_eq!(cache.record_change(&reported(1, State::Backup)), None);
    assert_eq!([cache.state("web"), cache.state("db")], [State::Master, State::Fault]);

    let removed = cache.set_description(next.clone());
    assert_eq!(removed.iter().map(|one| one.vrid).collect::<Vec<_>>(), [52]);
    assert_eq!(cache.take_deferred(), [reported(1, State::Backup)]);
    assert_eq!([cache.state("web"), cache.state("db")], [State::Init, State::Master]);
    assert!(cache.changes.values().flatten().all(|change| change.name == "db"));
    let transitions: Vec<_> = cache.transitions().collect();
    assert_eq!(transitions, [("db", "backup", "start", 1), ("db", "master", "start", 1)]);
}

#[test]
fn a_new_vrid_keeps_the_history_but_not_the_state_or_the_counters() {
    let mut cache = cache_for(TWO);
    cache.record_change(&transition("web", 1, State::Master, Reason::Start));
    cache.set_description(cache_for(&TWO.replace("id 51", "id 61")).description);

    assert_eq!(
        cache.earlier_changes_of("web").map(|change| change.to.to_string()).collect::<Vec<_>>(),
        ["master"]
    );
    assert_eq!(cache.state("web"), State::Init);
    assert_eq!(cache.transitions().count(), 0);
}

#[test]
fn an_unknown_name_gets_a_suggestion() {
    let cache = cache_for(TWO);
    for (name, suggestion) in [("wbe", Some("web")), ("boht", Some("both")), ("quite another", None)] {
        let body = cache.node(Some(name)).unwrap_err();
        assert_eq!(body.error.did_you_mean.as_deref(), suggestion, "{name}");
    }
}

#[test]
fn the_cache_holds_no_password() {
    let cache = cache_for(TWO);
    let text = format!("{cache:?}");
    assert!(!text.contains("hunter2") && !text.contains("Password("), "{text}");
}

#[test]
fn a_worker_restart_keeps_the_time_and_reason_of_the_last_change() {
    let mut cache = cache_for(TWO);
    cache.record_change(&transition("web", 5, State::Master, Reason::Group));
    let status = |reason| InstanceStatus { reason, since: at(90), ..instance_status(State::Master) };
    for (reason, since, why) in [(Reason::Start, 5, "group"), (Reason::Fault, 90, "fault")] {
        cache.set_statuses(vec![("web".into(), status(reason), Vec::new())]);
        let node = cache.node(Some("web")).unwrap();
        assert_eq!((node.instances[0].since, &*node.instances[0].reason), (cache.clock.at(at(since)), why));
    }
}

fn failures(instance: &InstanceReport) -> String {
    instance.failing.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Returns a cache in which `web` is in `state`, and each of the virtual `servers` has the problem `code`.
fn director(state: State, code: Code, servers: &[&str]) -> StateCache {
    let mut cache = cache_for(TWO);
    cache.set_statuses(vec![("web".into(), instance_status(state), Vec::new())]);
    let problem =
        |name: &&str| Problem::new(code, ObjectKind::VirtualServer, name, at(1), "").affecting([*name]);
    cache.set_problems(servers.iter().map(problem).collect());
    cache
}

#[test]
fn masters_and_backups_report_the_failed_virtual_servers_of_their_vips() {
    for state in [State::Master, State::Backup] {
        for (code, expected) in [
            (Code::QuorumLost, "virtual server 10.0.0.100:80/tcp, virtual server 10.0.0.100:81/tcp"),
            (Code::SysctlFailed, "IP forwarding"),
            (Code::RealServerDown, ""),
        ] {
            let servers = ["10.0.0.100:81/tcp", "10.0.0.100:80/tcp", "10.0.0.101:80/tcp"];
            let web = director(state, code, &servers).node_report().instances.remove(0);
            assert_eq!(failures(&web), expected);
            assert_eq!(web.service_down, state == State::Master && !expected.is_empty());
        }
    }
}

#[test]
fn a_lost_quorum_is_a_warning_only_on_the_backup_of_its_vip() {
    for (state, server, severity) in [
        (State::Backup, "10.0.0.100:80/tcp", Severity::Warning),
        (State::Master, "10.0.0.100:80/tcp", Severity::Critical),
        (State::Backup, "10.0.0.200:80/tcp", Severity::Critical),
        (State::Backup, "fwmark:3", Severity::Warning),
        (State::Master, "fwmark:3", Severity::Critical),
    ] {
        let health = director(state, Code::QuorumLost, &[server]).health(&[]);
        assert_eq!(health.problems[0].severity, severity, "{server}");
    }
}

#[test]
fn a_failed_firewall_mark_or_group_counts_against_every_instance_but_proves_no_outage() {
    for state in [State::Master, State::Backup] {
        for (code, affected, expected) in [
            (Code::QuorumLost, "fwmark:3", "virtual server fwmark:3"),
            (Code::SysctlFailed, "group:site", "IP forwarding"),
            (Code::SysctlFailed, "db", ""),
            (Code::RealServerDown, "fwmark:3", ""),
        ] {
            let web = director(state, code, &[affected]).node_report().instances.remove(0);
            assert_eq!(failures(&web), expected);
            assert!(!web.service_down);
        }
    }
}

#[test]
fn other_nodes_learn_of_a_master_that_cannot_be_fenced_and_a_backup_without_adverts() {
    let from_master = AdvertStatus::From([10, 0, 0, 2].into(), Priority::DEFAULT);
    for (state, adverts, code, kind, expected) in [
        (State::Master, AdvertStatus::Absent, Code::FencingUnavailable, ObjectKind::Node, "the fence device"),
        (State::Backup, from_master, Code::FencingUnavailable, ObjectKind::Node, ""),
        (
            State::Backup,
            AdvertStatus::Absent,
            Code::LeaseMissing,
            ObjectKind::Takeover,
            "the reception of adverts",
        ),
        (State::Backup, from_master, Code::LeaseMissing, ObjectKind::Takeover, ""),
    ] {
        let mut cache = cache_for(TWO);
        cache.set_statuses(vec![(
            "web".into(),
            InstanceStatus { adverts, ..instance_status(state) },
            Vec::new(),
        )]);
        cache.set_problems(vec![Problem::new(code, kind, "x", at(1), "").affecting(["web"])]);
        let web = cache.node_report().instances.remove(0);
        assert_eq!((failures(&web).as_str(), web.service_down), (expected, false), "{code:?}");
    }
}

#[test]
fn a_deleted_or_emptied_ipvs_service_is_an_outage_only_on_the_master() {
    for (state, severity) in [(State::Master, Severity::Critical), (State::Backup, Severity::Warning)] {
        let mut cache = director(state, Code::IpvsRejected, &["10.0.0.100:80/tcp"]);
        cache.set_problems(
            cache.problems().iter().map(|one| one.clone().with_severity(Severity::Critical)).collect(),
        );
        let web = cache.node_report().instances.remove(0);
        assert_eq!(failures(&web), "IPVS service 10.0.0.100:80/tcp");
        assert_eq!(web.service_down, state == State::Master);
        assert_eq!(cache.health(&[]).problems[0].severity, severity);
    }
}

#[test]
fn a_fault_from_a_role_check_is_reported_as_normal_for_the_whole_sync_group() {
    let mut cache = cache_for(&format!("track_file leader {{\nfile /run/leader\nselects_role\n}}\n{TWO}"));
    let in_fault = |fault| InstanceStatus { faults: vec![fault], ..instance_status(State::Fault) };
    for (file, expected) in [("leader", vec![Failure::TrackedFile("leader".into())]), ("other", Vec::new())] {
        cache.set_statuses(vec![
            ("web".into(), in_fault(Fault::File(file.into())), Vec::new()),
            ("db".into(), in_fault(Fault::SyncGroup("both".into())), Vec::new()),
        ]);
        assert_eq!(cache.role_faults().len(), 2 * expected.len());
        for instance in cache.node_report().instances {
            assert_eq!((instance.failing.len(), &instance.role_checks), (1, &expected), "{}", instance.name);
        }
    }
}

#[test]
fn a_role_check_does_not_hide_the_real_fault_of_another_sync_group_member() {
    let mut cache = cache_for(&format!("track_file leader {{\nfile /run/leader\nselects_role\n}}\n{TWO}"));
    let in_fault = |faults| InstanceStatus { faults, ..instance_status(State::Fault) };
    let role = Fault::File("leader".into());
    let group = Fault::SyncGroup("both".into());
    for fault_of_db in [group.clone(), role.clone()] {
        cache.set_statuses(vec![
            ("web".into(), in_fault(vec![role.clone(), Fault::NoSource]), Vec::new()),
            ("db".into(), in_fault(vec![fault_of_db]), Vec::new()),
        ]);
        assert!(cache.role_faults().is_empty());
        assert_eq!(failures(&cache.node_report().instances[1]), format!("{group}, tracked file leader"));
    }
}
