//! Host crashes, stops, reloads and network faults: which node takes over, and when.

use std::time::Duration;

use vrrpd_proto::vrrp::State;

use super::harness::conf::{Conf, ms, prio, secs, us};
use super::harness::lan::{Claim, Lan};

const TRANSIT: Duration = us(100);

fn ns(nanoseconds: u64) -> Duration {
    Duration::from_nanos(nanoseconds)
}

fn nodes(claims: &[Claim]) -> Vec<usize> {
    claims.iter().map(|claim| claim.node).collect()
}

/// Returns functions that select each combination of VRRP version, address family and transport.
fn kinds() -> [fn(Conf) -> Conf; 5] {
    [|conf| conf, |conf| conf.v2(1), |conf| conf.unicast(), |conf| conf.ipv6(), |conf| conf.ipv6().unicast()]
}

#[test]
fn only_the_highest_priority_becomes_master_when_all_start_together() {
    for kind in kinds() {
        for seed in 0..20 {
            let mut lan = Lan::new(seed, [prio(200), prio(150), prio(100)].map(kind));
            lan.network().jitter = us(900);
            lan.set_lateness(ms(1));
            lan.run_for(secs(60));
            lan.expect(nodes(&lan.claims) == [0], "the best claims once");
        }
    }
}

#[test]
fn only_the_highest_priority_survivor_takes_over_and_in_time() {
    for kind in kinds() {
        for seed in 0..20 {
            let mut lan = Lan::new(seed, [prio(200), prio(150), prio(100)].map(kind));
            let pause = lan.rng().up_to(secs(2));
            lan.run_for(secs(10) + pause);
            let died = lan.crash(0);
            lan.run_for(secs(10));
            let claims = lan.claims_since(died);
            lan.expect(nodes(&claims) == [1], "node 1 alone claims");
            let took = claims[0].at.since(died);
            let range = ns(2_414_062_500)..=ns(3_414_062_500) + TRANSIT;
            lan.expect(range.contains(&took), "3 intervals and the skew after the last advert");
        }
    }
}

#[test]
fn a_stopped_master_is_replaced_within_the_skew() {
    for kind in kinds() {
        let mut lan = Lan::new(1, [prio(200), prio(150), prio(100)].map(kind));
        lan.run_for(secs(10));
        let stopped = lan.stop(0);
        lan.run_for(secs(10));
        assert_eq!(lan.claims_since(stopped), [Claim { at: stopped + TRANSIT + ns(414_062_500), node: 1 }]);
    }
}

#[test]
fn a_lost_release_causes_the_same_outage_as_a_crash() {
    let mut lan = Lan::new(1, [prio(200), prio(150)]);
    lan.run_for(secs(10));
    lan.cut(0, 1);
    let stopped = lan.stop(0);
    lan.heal();
    lan.run_for(secs(10));
    let claims = lan.claims_since(stopped);
    lan.expect(
        nodes(&claims) == [1] && claims[0].at.since(stopped) <= ns(3_414_062_500) + TRANSIT,
        "as in a crash",
    );
}

#[test]
fn a_partition_has_a_master_on_each_side_and_heals_to_one() {
    for kind in kinds() {
        let mut lan = Lan::new(1, [prio(200), prio(150), prio(100)].map(kind));
        lan.run_for(secs(10));
        let before = lan.now();
        lan.partition(&[&[0], &[1, 2]]);
        lan.connectivity_changed();
        lan.run_for(secs(30));
        assert_eq!(lan.masters(), [0, 1]);
        assert_eq!(nodes(&lan.claims_since(before)), [1]);
        let healed = lan.now();
        lan.heal();
        lan.connectivity_changed();
        lan.run_for(secs(1) + TRANSIT * 2);
        assert_eq!(lan.masters(), [0], "within one advert of the higher-priority node");
        lan.run_for(secs(30));
        assert_eq!(lan.claims_since(healed), []);
        assert_eq!(lan.states(), [Some(State::Master), Some(State::Backup), Some(State::Backup)]);
    }
}

#[test]
fn a_one_way_cut_from_the_master_causes_a_split_brain_until_it_heals() {
    // Node 1 receives nothing from node 0. Node 0 receives the adverts of node 1, and its responses are lost.
    let mut lan = Lan::new(1, [prio(200), prio(150)]);
    lan.run_for(secs(10));
    lan.cut(0, 1);
    lan.run_for(secs(30));
    assert_eq!(lan.masters(), [0, 1]);
    lan.heal();
    lan.connectivity_changed();
    lan.run_for(secs(1) + TRANSIT * 2);
    assert_eq!(lan.masters(), [0]);
}

#[test]
fn a_one_way_cut_from_the_backup_changes_nothing() {
    let mut lan = Lan::new(1, [prio(200), prio(150)]);
    lan.run_for(secs(10));
    let cut = lan.now();
    lan.cut(1, 0);
    lan.run_for(secs(100));
    assert_eq!(lan.claims_since(cut), []);
}

#[test]
fn nopreempt_does_not_preempt_a_live_master() {
    for kind in kinds() {
        let mut lan = Lan::off(1, [prio(200).nopreempt(), prio(150).nopreempt(), prio(100)].map(kind));
        lan.start(2);
        lan.run_for(secs(10));
        lan.start(0);
        lan.start(1);
        lan.run_for(secs(100));
        assert_eq!(lan.masters(), [2]);
        let died = lan.crash(2);
        lan.run_for(secs(10));
        assert_eq!(nodes(&lan.claims_since(died)), [0], "the best of those left");
    }
}

#[test]
fn two_lost_adverts_in_a_row_change_nothing() {
    let mut lan = Lan::new(1, [prio(200), prio(100)]);
    lan.run_for(secs(10));
    let claims = lan.claims.len();
    for _ in 0..100 {
        let last = lan.sent.last().unwrap().at;
        lan.run_until(last + ms(500));
        lan.cut(0, 1);
        lan.run_for(secs(2));
        lan.heal();
        lan.run_for(ms(600));
    }
    assert_eq!(lan.claims.len(), claims);
}

#[test]
fn duplicated_and_reordered_adverts_change_nothing() {
    for seed in 0..50 {
        let mut lan = Lan::new(seed, [prio(200).v3(10), prio(150).v3(10), prio(100).v3(10)]);
        lan.network().duplication = 500;
        lan.network().jitter = ms(15);
        lan.run_for(secs(60));
        lan.expect(nodes(&lan.claims) == [0], "the best claims once");
    }
}

#[test]
fn a_reload_that_changes_nothing_is_not_noticed() {
    for kind in kinds() {
        let confs = [prio(200), prio(100)].map(kind);
        let mut lan = Lan::new(1, confs.clone());
        lan.run_for(secs(10) + ms(300));
        let before = lan.now();
        let last = lan.sent.last().unwrap().at;
        for _ in 0..10 {
            lan.reload(0, confs[0].clone());
            lan.reload(1, confs[1].clone());
            lan.run_for(ms(70));
        }
        lan.run_for(secs(10));
        assert_eq!(lan.claims_since(before), []);
        let sent: Vec<_> = lan.sent_since(0, before).into_iter().take(3).map(|(at, _)| before + at).collect();
        assert_eq!(sent, [last + secs(1), last + secs(2), last + secs(3)], "no advert early, none late");
    }
}

#[test]
fn a_reload_that_lowers_the_priority_causes_preemption() {
    let mut lan = Lan::new(1, [prio(200), prio(150)]);
    lan.run_for(secs(10));
    let before = lan.now();
    lan.reload(0, prio(100));
    lan.run_for(secs(20));
    assert_eq!(lan.masters(), [1]);
    assert_eq!(nodes(&lan.claims_since(before)), [1]);
    assert!(lan.sent_since(0, before).iter().all(|(_, priority)| *priority == 100), "no release");
}

#[test]
fn a_removed_instance_sends_a_release_and_a_new_one_starts_as_a_backup() {
    let mut lan = Lan::new(1, [prio(200), prio(150)]);
    lan.run_for(secs(10));
    let removed = lan.now();
    lan.reload(0, prio(200).without_instance());
    assert_eq!(lan.sent_since(0, removed), [(secs(0), 0)]);
    lan.run_for(secs(20));
    assert_eq!(lan.claims_since(removed), [Claim { at: removed + TRANSIT + ns(414_062_500), node: 1 }]);
    let back = lan.now();
    lan.reload(0, prio(200));
    assert_eq!(lan.state(0), Some(State::Backup));
    lan.run_for(secs(20));
    assert_eq!(lan.claims_since(back), [Claim { at: back + ns(3_218_750_000), node: 0 }]);
}

#[test]
fn a_reload_adds_and_removes_vips_without_a_state_change() {
    let mut lan = Lan::new(1, [prio(200), prio(150)]);
    lan.run_for(secs(10));
    let before = lan.now();
    for count in [3, 1, 5, 2] {
        // The invariant checks verify that the addresses held match the configuration.
        lan.reload(0, prio(200).addresses(count));
        lan.reload(1, prio(150).addresses(count));
        lan.run_for(secs(5));
    }
    assert_eq!(lan.claims_since(before), []);
}

#[test]
fn a_reload_to_a_shorter_interval_is_not_mistaken_for_oversleeping() {
    let mut lan = Lan::new(1, [prio(200).v3(1000), prio(150).v3(1000)]);
    lan.run_for(secs(100));
    let last = lan.sent.last().unwrap().at;
    lan.run_until(last + secs(8));
    let before = lan.now();
    lan.reload(0, prio(200).v3(100));
    lan.run_for(secs(30));
    assert_eq!(lan.sent_since(0, before)[..3], [(secs(0), 200), (secs(1), 200), (secs(2), 200)]);
    assert_eq!(lan.claims_since(before), []);
}

#[test]
fn a_backup_whose_v2_interval_grows_waits_by_the_new_one() {
    // A rolling change: first the backup, and the master a little later.
    let mut lan = Lan::new(1, [prio(200).v2(1), prio(150).v2(1)]);
    lan.run_for(secs(10));
    let before = lan.now();
    lan.reload(1, prio(150).v2(5));
    lan.cut(0, 1);
    lan.run_for(secs(8));
    lan.heal();
    lan.reload(0, prio(200).v2(5));
    lan.run_for(secs(60));
    assert_eq!(lan.claims_since(before), []);
}
