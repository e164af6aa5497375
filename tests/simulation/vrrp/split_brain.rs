//! Every form of split brain is reported on both nodes within five advert intervals or 5 s, and cleared within 10 s of
//! its repair. An ordinary failover raises no conflict.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::IfName;
use vrrpd_proto::engine::{Action, OperatorAction, OperatorCommand};
use vrrpd_proto::health::Code;
use vrrpd_proto::vrrp::{self, Conflict, Instance, NoticeKind};
use vrrpd_simulate::lan::{Cause, Lan, Observer, Step, wire};

use super::harness::conf::{ms, secs};
use super::harness::models::{address, instance, model};

const PASSWORD: &str = "authentication {\n auth_type PASS\n auth_pass one\n}";
const AH: &str = "authentication {\n auth_type AH\n auth_pass one\n}";

/// Records the conflicts that began, and checks that a captured advert causes nothing else.
#[derive(Default)]
struct Raised(Vec<Conflict>);

impl Observer for Raised {
    fn observe(&mut self, step: &Step<'_>) {
        for action in step.actions {
            if let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action
                && let NoticeKind::Conflict { what, is_over, .. } = notice.kind
            {
                self.0.extend((!is_over).then_some(what));
            } else {
                assert!(!matches!(step.cause, Cause::Tapped), "{action:?}");
            }
        }
    }
}

fn node(priority: u8, lines: &str) -> Model {
    model(&instance("VI", 51, "eth0", priority, lines))
}

/// Returns a pair with the same instance `lines`, of which node 0 is MASTER.
fn pair(seed: u64, lines: &str) -> Lan<Raised> {
    let machines = wire([node(150, lines), node(100, lines)]).unwrap();
    let mut lan = Lan::new(machines, seed, Raised::default()).unwrap();
    lan.network.is_tapped = true;
    lan.network.jitter = ms(2);
    (0..2).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(30));
    assert_eq!(holders(&lan), [0]);
    lan
}

fn holders(lan: &Lan<Raised>) -> Vec<usize> {
    lan.holders(address(51)).into_iter().map(|holder| holder.host).collect()
}

fn codes(lan: &Lan<Raised>, host: usize) -> Vec<Code> {
    let of_instance = |instance: &Instance| -> Vec<Code> {
        instance.conflicts().flat_map(|(_, what)| what.problem_codes(instance.is_master())).copied().collect()
    };
    lan.hosts()[host].engine().unwrap().instances().flat_map(of_instance).collect()
}

/// Waits for a split brain, and checks that the nodes report `expected` within `limit` and then without interruption.
fn assert_reported(lan: &mut Lan<Raised>, limit: Duration, expected: [&[Code]; 2], case: &str) {
    for _ in 0..6_000 {
        if holders(lan).len() < 2 {
            lan.run_for(ms(10));
        }
    }
    assert_eq!(holders(lan), [0, 1], "{case}");
    lan.run_for(limit - ms(10));
    for _ in 0..120 {
        assert_eq!([codes(lan, 0), codes(lan, 1)], expected, "{case}");
        lan.run_for(ms(500));
    }
}

fn assert_cleared(lan: &mut Lan<Raised>, case: &str) {
    lan.run_for(secs(10));
    assert_eq!((holders(lan), codes(lan, 0), codes(lan, 1)), (vec![0], vec![], vec![]), "{case}");
}

#[test]
fn adverts_that_a_firewall_drops_are_reported_in_time() {
    let (blocked, split) = (&[Code::SplitBrain, Code::AdvertsBlocked][..], &[Code::SplitBrain][..]);
    let cases = [("", 5), (PASSWORD, 5), (AH, 5), ("version 3\n advert_int 0.1", 5), ("advert_int 3", 15)];
    for (lines, limit) in cases {
        for (firewalls, expected) in [(vec![0, 1], [blocked, blocked]), (vec![1], [split, blocked])] {
            let (mut lan, case) = (pair(1, lines), format!("{lines} {firewalls:?}"));
            lan.network.firewalls = firewalls;
            assert_reported(&mut lan, secs(limit), expected, &case);
            lan.network.firewalls.clear();
            assert_cleared(&mut lan, &case);
        }
    }
}

#[test]
fn mismatched_settings_are_reported_in_time() {
    let mismatch = &[Code::SplitBrain, Code::ConfigMismatch][..];
    let other_password = PASSWORD.replace("one", "two");
    let cases = [
        (PASSWORD, other_password.as_str(), 5),
        (PASSWORD, AH, 5),
        ("", "version 3", 5),
        ("", "advert_int 2", 5),
        ("", "advert_int 5", 10),
    ];
    for (lines, other, limit) in cases {
        let mut lan = pair(1, lines);
        lan.reload(1, node(100, other)).unwrap();
        assert_reported(&mut lan, secs(limit), [mismatch; 2], other);
        lan.reload(1, node(100, lines)).unwrap();
        assert_cleared(&mut lan, other);
    }
}

#[test]
fn a_mismatch_ends_with_the_first_matching_advert() {
    let (mut lan, new_password) = (pair(1, PASSWORD), PASSWORD.replace("one", "two"));
    lan.reload(1, node(100, &new_password)).unwrap();
    lan.run_for(secs(15));
    assert!(codes(&lan, 1).contains(&Code::ConfigMismatch));
    lan.reload(0, node(150, &new_password)).unwrap();
    lan.run_for(ms(1100));
    assert!(!codes(&lan, 1).contains(&Code::ConfigMismatch));
}

#[test]
fn dropped_adverts_that_the_instance_would_reject_do_not_count() {
    let mut lan = pair(1, PASSWORD);
    lan.network.firewalls = vec![0, 1];
    lan.reload(1, node(100, &PASSWORD.replace("one", "two"))).unwrap();
    lan.run_for(secs(60));
    assert_eq!(holders(&lan), [0, 1]);
    assert!(
        matches!(lan.observer.0[..], [Conflict::Claimed(..), Conflict::Claimed(..)]),
        "only ARP shows it"
    );
}

#[test]
fn delivered_adverts_of_two_other_masters_are_not_reported_as_dropped() {
    let machines = wire([150, 100, 50].map(|priority| node(priority, ""))).unwrap();
    let mut lan = Lan::new(machines, 1, Raised::default()).unwrap();
    lan.network.is_tapped = true;
    for (from, to) in [(0, 1), (0, 2), (1, 2), (2, 1)] {
        lan.network.cut(0, from, to);
    }
    (0..3).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(30));
    assert_eq!((holders(&lan), codes(&lan, 0)), (vec![0, 1, 2], vec![Code::SplitBrain]));
}

#[test]
fn another_cluster_with_the_same_vrid_is_no_split_brain() {
    let other_password = PASSWORD.replace("one", "two");
    let cases: [(&str, &[usize], &[Code]); 3] =
        [(PASSWORD, &[0, 1], &[]), (AH, &[], &[]), (&other_password, &[], &[Code::ConfigMismatch])];
    for (lines, firewalls, expected) in cases {
        let other = model(&instance("VI", 51, "eth0", 100, lines).replace("192.0.2.51", "192.0.2.99"));
        let mut lan = Lan::new(wire([node(150, PASSWORD), other]).unwrap(), 1, Raised::default()).unwrap();
        lan.network.is_tapped = true;
        lan.network.firewalls = firewalls.to_vec();
        (0..2).for_each(|host| lan.start(host).unwrap());
        lan.run_for(secs(30));
        assert_eq!((holders(&lan).len(), lan.holders(address(99)).len()), (1, 1), "{lines}");
        assert_eq!([codes(&lan, 0), codes(&lan, 1)], [expected; 2], "{lines}");
    }
}

/// Makes node 1 MASTER in one of several ways, and then node 0 again.
fn fail_over_and_back(lan: &mut Lan<Raised>, way: u64, [usual, demoted]: &[Model; 2]) {
    let eth0 = IfName::new("eth0").unwrap();
    let command =
        |action| OperatorCommand { id: 1, names: vec!["VI".to_owned()], action, info: Arc::default() };
    match way {
        0 => lan.crash(0),
        1 => lan.stop(0),
        2 => lan.set_link(0, &eth0, false),
        3 => lan.pause(0),
        4 => lan.reload(0, demoted.clone()),
        _ => lan.send_command(0, command(OperatorAction::SwitchOver { release: false })),
    }
    .unwrap();
    let time = secs(5) + lan.random.up_to(secs(2));
    lan.run_for(time);
    assert!(holders(lan).contains(&1), "way {way}");
    match way {
        0 | 1 => lan.start(0),
        2 => lan.set_link(0, &eth0, true),
        3 => lan.wake(0),
        4 => lan.reload(0, usual.clone()),
        _ => lan.send_command(0, command(OperatorAction::Return)),
    }
    .unwrap();
    let time = secs(5) + lan.random.up_to(secs(2));
    lan.run_for(time);
    assert_eq!(holders(lan), [0], "way {way}");
    if way == 3 {
        // The kernel of a paused daemon keeps the VIP, which a probe rightly reveals. The report can come as late as
        // the first announcement after the pause.
        lan.observer.0.retain(|conflict| !matches!(conflict, Conflict::Claimed(..)));
    }
}

#[test]
fn a_thousand_ordinary_failovers_raise_no_conflict() {
    let variants =
        ["", AH, "version 3\n advert_int 0.1", "higher_prio_send_advert true", "lower_prio_no_advert true"];
    for (seed, lines) in (1..).zip(variants) {
        let (mut lan, models) = (pair(seed, lines), [node(150, lines), node(50, lines)]);
        lan.lateness = ms(5);
        for round in 0..102 {
            fail_over_and_back(&mut lan, round % 6, &models);
        }
        assert_eq!(lan.observer.0, [], "{lines}");
    }
}
