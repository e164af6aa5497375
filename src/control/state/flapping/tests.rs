//! Tests of which state changes count as flapping.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use vrrpd_model::units::Priority;
use vrrpd_proto::vrrp::State::{self, Backup, Fault, Master};

use super::*;
use crate::state::InstanceTransition;
use crate::test_support::{at, cache_for, instance_status};

const PEER: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));
const SILENCE: Reason = Reason::MasterDown(Duration::from_secs(3), Some(PEER));
const PREEMPTED: Reason = Reason::Preempted(PEER, Priority::DEFAULT);
const OUTRANKED: Reason = Reason::HigherPriority(PEER, Priority::DEFAULT);
/// Like [`OUTRANKED`], because a failed check has lowered this node's priority.
const DEGRADED: Reason = Reason::HigherPriority(PEER, Priority::MAX_BACKUP);
const RELEASE: Reason = Reason::Release(PEER);

type Step = (State, Reason);

const START_AS_BACKUP: &[Step] = &[(Backup, Reason::Start)];
const START_AS_MASTER: &[Step] = &[(Backup, Reason::Start), (Master, PREEMPTED)];
const FAILURE: &[Step] = &[(Fault, Reason::Fault), (Backup, Reason::Recovered), (Master, PREEMPTED)];
const PEER_RESIGNS: &[Step] = &[(Master, RELEASE), (Backup, OUTRANKED)];

fn instance(name: &str, vrid: u8) -> String {
    format!(
        "vrrp_instance {name} {{\ninterface eth0\nvirtual_router_id {vrid}\nvirtual_ipaddress {{\n10.0.0.{vrid}\n}}\n}}\n"
    )
}

/// Returns a cache in which `web` has gone through `start`, and then `times` through `cycle`, one step a second.
fn cache_after(start: &[Step], cycle: &[Step], times: usize) -> StateCache {
    let mut cache = cache_for(&instance("web", 51));
    cache.set_statuses(vec![("web".into(), instance_status(Backup), Vec::new())]);
    for (second, (state, reason)) in (0..).zip([start, &cycle.repeat(times)].concat()) {
        let cause = [Reason::Fault, DEGRADED].contains(&reason).then(|| "check haproxy failed".into());
        cache.record_change(&InstanceTransition {
            cause,
            ..InstanceTransition::new("web".into(), at(second), state, reason)
        });
    }
    cache
}

fn problems(cache: &StateCache, seconds: u64, is_peer_flapping: bool) -> Vec<Problem> {
    let vips: Vec<_> = cache.vips().into_iter().map(|vip| VipStatus { is_peer_flapping, ..vip }).collect();
    Flapping::of(cache, cache.clock().at(at(seconds)).0).problems(&vips)
}

#[test]
fn the_third_unplanned_move_is_reported_with_its_reason() {
    let with_services =
        [(Backup, Reason::Services), (Fault, Reason::Fault), (Backup, Reason::Recovered), (Master, RELEASE)];
    let cases: [(&[Step], &[Step], &str); 6] = [
        (START_AS_MASTER, FAILURE, "check haproxy failed"),
        (START_AS_MASTER, &with_services, "check haproxy failed"),
        (START_AS_MASTER, &[(Backup, DEGRADED), (Master, RELEASE)], "check haproxy failed"),
        (START_AS_MASTER, &[(Backup, OUTRANKED), (Master, PREEMPTED)], "this node preempted the MASTER"),
        (
            START_AS_MASTER,
            &[(Backup, Reason::AddressRemoved), (Master, RELEASE)],
            "another program removed a VIP, route or rule",
        ),
        (
            START_AS_BACKUP,
            &[(Master, SILENCE), (Backup, OUTRANKED)],
            "no valid adverts arrived from a MASTER",
        ),
    ];
    for (start, cycle, reason) in cases {
        assert_eq!(problems(&cache_after(start, cycle, 2), 60, false), [], "{cycle:?}");
        let causes: Vec<_> =
            problems(&cache_after(start, cycle, 3), 60, false).into_iter().map(|one| one.cause).collect();
        assert_eq!(
            causes,
            [format!("web is flapping: this node became MASTER 3 times in 15 minutes. Reasons: {reason}")]
        );
    }
}

#[test]
fn commands_and_restarts_are_not_flapping() {
    let cycles: [&[Step]; 4] = [
        &[(Backup, Reason::Switchover(None)), (Master, PREEMPTED)],
        &[
            (Backup, Reason::Maintenance),
            (Fault, Reason::Fault),
            (Backup, Reason::Recovered),
            (Master, PREEMPTED),
        ],
        &[(Backup, Reason::Services), (Master, Reason::Services)],
        &[(Backup, Reason::Start), (Master, PREEMPTED)],
    ];
    for cycle in cycles {
        assert_eq!(problems(&cache_after(START_AS_MASTER, cycle, 5), 60, true), [], "{cycle:?}");
    }
}

#[test]
fn the_resignations_of_a_peer_count_only_if_that_peer_is_flapping() {
    let cache = cache_after(START_AS_BACKUP, PEER_RESIGNS, 3);
    assert_eq!(problems(&cache, 60, false), []);
    assert_eq!(problems(&cache, 60, true).len(), 1);
    // Otherwise two nodes would keep each other's warnings alive.
    assert!(Flapping::of(&cache, cache.clock().at(at(60)).0).certain_instances().is_empty());
}

#[test]
fn a_peer_that_switches_over_at_priority_1_is_no_sign_of_flapping() {
    let cycle = [(Master, Reason::Preempted(PEER, Priority::clamped(1))), (Backup, OUTRANKED)];
    assert_eq!(problems(&cache_after(START_AS_BACKUP, &cycle, 5), 60, false), []);
}

#[test]
fn the_warning_ends_when_the_first_move_is_15_minutes_old() {
    let cache = cache_after(START_AS_MASTER, FAILURE, 3);
    assert_eq!([903, 904].map(|seconds| problems(&cache, seconds, false).len()), [1, 0]);
}

#[test]
fn a_sync_group_has_one_problem_whichever_member_leads() {
    let names = ["web", "db"];
    let mut cache = cache_for(
        &(instance("web", 51) + &instance("db", 52) + "vrrp_sync_group both {\ngroup {\nweb\ndb\n}\n}\n"),
    );
    cache.set_statuses(names.map(|name| (name.into(), instance_status(Backup), Vec::new())).into());
    for (second, (state, reason)) in (0..).zip([(Master, SILENCE), (Backup, OUTRANKED)].repeat(3)) {
        let leader = names[second as usize / 2 % 2];
        for name in names {
            let reason = if name == leader { reason } else { Reason::Group };
            cache.record_change(&InstanceTransition::new(name.into(), at(second), state, reason));
        }
    }

    let [problem] = &problems(&cache, 60, false)[..] else { panic!("not exactly one problem") };
    assert_eq!(problem.object.name, "both");
    assert_eq!(problem.affects, names);
}
