//! Exact timing of takeovers, adverts and handovers, to the nanosecond.
//!
//! The expected values follow RFC 9568 §6.1 and keepalived's observed behaviour, including
//! `vrrp_startup_delay`, `preempt_delay` and addresses removed by hand.

use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::vrrp::State;
use vrrpd_simulate::lan::Packet;

use super::harness::conf::{Conf, ms, prio, secs, us};
use super::harness::lan::{Claim, Lan};

/// Transit time of a packet.
const TRANSIT: Duration = us(100);

fn ns(nanoseconds: u64) -> Duration {
    Duration::from_nanos(nanoseconds)
}

/// Returns a LAN in which node 0 is the stable master, and the time of its last advert.
fn settled(confs: impl IntoIterator<Item = Conf>) -> (Lan, Instant) {
    let mut lan = Lan::new(1, confs);
    lan.run_for(secs(20));
    lan.expect(lan.masters() == [0], "node 0 is the master");
    let last = lan.sent.iter().rfind(|sent| sent.node == 0).unwrap().at;
    lan.claims.clear();
    (lan, last)
}

fn packet_from(lan: &Lan, node: usize, priority: u8, to: usize) -> Packet {
    use vrrpd_model::units::{Vrid, WirePriority};
    use vrrpd_proto::packet::{Addresses, Advert, Authentication, ChecksumForm};
    let conf = &lan.nodes[to].conf;
    let source = crate::vrrp::harness::conf::own_address(conf.family, node);
    let destination = std::net::IpAddr::from([224, 0, 0, 18]);
    let advert = Advert {
        vrid: Vrid::new(51).unwrap(),
        priority: WirePriority::from_byte(priority),
        interval: conf.interval,
        addresses: Addresses::new(conf.family, conf.virtual_addresses()).unwrap(),
    };
    let (form, way) = (ChecksumForm::PseudoHeader, [source, destination]);
    Packet::new(advert, &Authentication::None, form, way, Some(255), lan.now())
}

#[test]
fn a_single_node_becomes_master_after_one_master_down_interval() {
    let cases = [
        (prio(150).v2(1), 3_414_062_500),
        (prio(100).v2(1), 3_609_375_000),
        (prio(254).v2(1), 3_007_812_500),
        (prio(1).v2(10), 30_996_093_750),
        (prio(100).v2(1).down_timer_adverts(2), 2_609_375_000),
        (prio(150), 3_414_062_500),
        (prio(150).nopreempt(), 3_414_062_500),
        (prio(150).preempt_delay(secs(100)), 3_414_062_500),
        (prio(150).ipv6(), 3_414_062_500),
        (prio(100).v3(10), 360_937_500),
        (prio(100).v3(1), 36_093_750),
        (prio(150).startup_delay(secs(3)), 6_414_062_500),
        (prio(255), 0),
        (prio(255).v2(5), 0),
        (prio(255).nopreempt(), 0),
        (prio(255).startup_delay(secs(3)), 4_000_000_000),
    ];
    for (conf, after) in cases {
        let what = format!("{conf:?}");
        let mut lan = Lan::new(1, [conf]);
        let start = lan.now();
        lan.run_for(secs(60));
        assert_eq!(lan.claims, [Claim { at: start + ns(after), node: 0 }], "{what}");
        assert_eq!(lan.sent[0].at, start + ns(after), "{what}");
    }
}

/// Tests that a MASTER with `down_timer_adverts 1` sends exactly one advert per interval. Its peers then time out after
/// about one interval, so a normal gap between adverts could be mistaken for a stall.
#[test]
fn a_master_whose_peers_wait_for_one_advert_sends_one_each_interval() {
    for conf in [prio(200).v2(1), prio(200).v3(10)] {
        let interval = conf.interval.duration();
        let mut lan = Lan::new(1, [conf.down_timer_adverts(1)]);
        lan.run_for(secs(10));
        let gaps = lan.sent.windows(2).map(|pair| pair[1].at.since(pair[0].at));
        assert_eq!(gaps.filter(|gap| *gap != interval).count(), 0);
        assert!(lan.sent.len() > 8);
    }
}

#[test]
fn a_backup_takes_over_one_master_down_interval_after_the_last_advert() {
    let cases = [
        (prio(100).v2(1), 3_609_375_000),
        (prio(254).v2(1), 3_007_812_500),
        (prio(100).v2(1).down_timer_adverts(2), 2_609_375_000),
        (prio(100).v3(10), 360_937_500),
        (prio(100).v3(5), 180_468_750),
        (prio(100).v3(1), 36_093_750),
        (prio(100).nopreempt(), 3_609_375_000),
        (prio(100).preempt_delay(secs(4)), 3_609_375_000),
        (prio(100).unicast(), 3_609_375_000),
        (prio(100).ipv6().unicast(), 3_609_375_000),
    ];
    for (conf, after) in cases {
        let what = format!("{conf:?}");
        let (mut lan, last) = settled([conf.clone().priority(255), conf]);
        lan.crash(0);
        lan.run_for(secs(10));
        assert_eq!(lan.claims, [Claim { at: last + TRANSIT + ns(after), node: 1 }], "{what}");
    }
}

#[test]
fn a_backup_takes_over_one_skew_time_after_a_release() {
    let cases = [
        (prio(100).v2(1), 609_375_000),
        (prio(100).v2(10), 609_375_000),
        (prio(100).v3(50), 304_687_500),
        (prio(100).v3(10), 60_937_500),
        (prio(100).nopreempt(), 609_375_000),
        (prio(100).preempt_delay(secs(4)), 609_375_000),
        (prio(100).unicast().ipv6(), 609_375_000),
    ];
    for (conf, after) in cases {
        let what = format!("{conf:?}");
        let mut lan = Lan::new(1, [conf.clone().priority(200), conf]);
        lan.run_for(secs(100));
        lan.claims.clear();
        let stopped = lan.stop(0);
        assert_eq!(lan.sent_since(0, stopped), [(Duration::ZERO, 0)], "{what}");
        lan.run_for(secs(100));
        assert_eq!(lan.claims, [Claim { at: stopped + TRANSIT + ns(after), node: 1 }], "{what}");
    }
}

#[test]
fn a_backup_waits_by_the_masters_interval_and_advertises_by_its_own() {
    let (mut lan, last) = settled([prio(200).v3(50), prio(100).v3(200)]);
    lan.crash(0);
    lan.run_for(secs(30));
    let claim = last + TRANSIT + ns(1_804_687_500);
    assert_eq!(lan.claims, [Claim { at: claim, node: 1 }]);
    let sent = lan.sent_since(1, claim);
    assert_eq!(sent[..4], [(secs(0), 100), (secs(2), 100), (secs(4), 100), (secs(6), 100)]);
    let address = lan.nodes[1].conf.virtual_addresses()[0];
    lan.claims.clear();
    let taken = lan.now();
    lan.remove_address(1, address);
    lan.run_for(secs(30));
    assert_eq!(lan.claims, [Claim { at: taken + ns(1_218_750_000), node: 1 }], "by its own interval again");
}

#[test]
fn a_preempted_master_adopts_the_new_masters_interval() {
    let mut lan = Lan::off(1, [prio(100).v3(50), prio(200).v3(300)]);
    lan.start(0);
    lan.run_for(secs(10));
    lan.start(1);
    lan.run_for(secs(9) + ns(656_250_000) + ms(1));
    lan.expect(lan.masters() == [1], "the higher-priority node has just taken over");
    let last = lan.sent.last().unwrap();
    assert_eq!(last.node, 1);
    let claim = last.at + TRANSIT + ns(10_828_125_000);
    let died = lan.crash(1);
    lan.run_for(secs(30));
    assert_eq!(lan.claims_since(died), [Claim { at: claim, node: 0 }]);
}

#[test]
fn a_higher_priority_router_preempts_one_master_down_interval_after_its_start() {
    let cases = [
        (prio(150).v2(1), Some(3_414_062_500)),
        (prio(150), Some(3_414_062_500)),
        (prio(150).nopreempt(), None),
        (prio(255), Some(0)),
    ];
    for (conf, after) in cases {
        let what = format!("{conf:?}");
        let mut lan = Lan::off(1, [conf.clone(), conf.priority(100)]);
        lan.start(1);
        lan.run_for(secs(20) + ms(137));
        lan.claims.clear();
        let started = lan.now();
        lan.start(0);
        lan.run_for(secs(60));
        let claims: Vec<_> =
            after.map(|after| Claim { at: started + ns(after), node: 0 }).into_iter().collect();
        assert_eq!(lan.claims, claims, "{what}");
        lan.expect(lan.masters() == [usize::from(after.is_none())], "one master at the end");
    }
}

#[test]
fn preempt_delay_counts_from_the_first_losing_advert() {
    let mut lan = Lan::off(1, [prio(200).preempt_delay(secs(4)), prio(100)]);
    lan.start(1);
    lan.run_for(secs(20));
    let last = lan.sent.last().unwrap().at;
    lan.claims.clear();
    lan.run_until(last + ms(600));
    lan.start(0);
    lan.run_for(secs(60));
    // Lower-priority adverts arrive 0.4, 1.4, 2.4, 3.4 and 4.4 s after the start. The one at 4.4 s ends the 4
    // s preempt delay.
    let last_accepted = last + secs(4) + TRANSIT;
    assert_eq!(lan.claims, [Claim { at: last_accepted + ns(3_218_750_000), node: 0 }]);
}

#[test]
fn preempt_delay_restarts_after_a_higher_priority_master() {
    let mut lan = Lan::off(1, [prio(150).preempt_delay(secs(5)), prio(100), prio(200)]);
    lan.start(1);
    lan.run_for(secs(10));
    lan.start(0);
    lan.run_for(secs(3));
    lan.start(2);
    lan.run_for(secs(10));
    lan.expect(lan.masters() == [2], "the highest priority is MASTER");
    // After the priority 0 advert, node 0 must take over first, despite its preempt delay.
    lan.claims.clear();
    let stopped = lan.stop(2);
    lan.run_for(secs(60));
    let first = stopped + TRANSIT + ns(414_062_500);
    assert_eq!(
        lan.claims,
        [Claim { at: first, node: 0 }],
        "the preempt delay does not apply without a master"
    );
}

#[test]
fn a_single_higher_priority_advert_costs_one_master_down_interval() {
    for (conf, after) in [(prio(150).v2(1), 3_414_062_500), (prio(150), 3_414_062_500)] {
        let (mut lan, _) = settled([conf]);
        let received_at = lan.now();
        lan.inject(0, packet_from(&lan, 1, 200, 0));
        assert_eq!(lan.states(), [Some(State::Backup)]);
        lan.run_for(secs(10));
        assert_eq!(lan.claims, [Claim { at: received_at + ns(after), node: 0 }]);
        assert!(lan.sent.iter().all(|sent| sent.priority != 0), "a preempted master sends no priority 0");
    }
}

#[test]
fn a_master_responds_to_lower_priority_and_priority_0_and_restarts_its_timer() {
    // (received priority, sending node: its address is higher or lower than ours)
    for (priority, from) in [(0, 2), (0, 0), (100, 2), (100, 0), (150, 0)] {
        let mut lan = Lan::off(1, [prio(1), prio(150), prio(1)]);
        lan.start(1);
        lan.run_for(secs(20));
        let received_at = lan.now();
        lan.inject(1, packet_from(&lan, from, priority, 1));
        lan.run_for(secs(2));
        assert_eq!(
            lan.sent_since(1, received_at),
            [(secs(0), 150), (secs(1), 150), (secs(2), 150)],
            "{priority}"
        );
        assert_eq!(lan.claims.len(), 1);
    }
}

#[test]
fn responses_to_a_flood_of_lower_priority_adverts_are_coalesced() {
    let mut lan = Lan::off(1, [prio(1), prio(150)]);
    lan.start(1);
    lan.run_for(secs(20));
    let (began, announced) = (lan.now(), lan.announced.len());
    for _ in 0..5_000 {
        lan.inject(1, packet_from(&lan, 0, 100, 1));
        lan.run_for(Duration::from_micros(200));
    }
    let ended = lan.now();
    lan.run_for(ms(10));
    let answers = lan.sent_since(1, began);
    assert!((100..=102).contains(&answers.len()), "{} in a second", answers.len());
    assert!(
        answers.last().is_some_and(|(at, _)| began + *at >= ended - ms(10)),
        "the last one is answered too"
    );
    // Announcements at 0, 0.1, 0.3 and 0.7 s, five per address.
    let addresses = lan.host(1).addresses().count();
    assert_eq!(lan.announced.len() - announced, 4 * 5 * addresses);
}

#[test]
fn with_equal_priorities_the_higher_address_wins() {
    for conf in [prio(150), prio(150).v2(1), prio(150).ipv6(), prio(150).unicast(), prio(255)] {
        let mut lan = Lan::new(1, [conf.clone(), conf.clone(), conf]);
        lan.run_for(secs(30));
        lan.expect(lan.masters() == [2], "the highest address is MASTER");
        let before = lan.now();
        lan.run_for(secs(100));
        assert_eq!(lan.claims_since(before), []);
    }
}

#[test]
fn an_equal_priority_that_starts_later_does_not_preempt() {
    let mut lan = Lan::off(1, [prio(150), prio(150)]);
    lan.start(0);
    lan.run_for(secs(20));
    lan.start(1);
    lan.run_for(secs(60));
    lan.expect(lan.masters() == [0], "the first node is still MASTER");
    assert_eq!(lan.claims.len(), 1);
}

#[test]
fn an_address_removed_by_hand_costs_one_skew() {
    for (conf, after) in
        [(prio(150).v2(1), 414_062_500), (prio(150).v3(10), 41_406_250), (prio(150), 414_062_500)]
    {
        let (mut lan, _) = settled([conf.addresses(3)]);
        let address = lan.nodes[0].conf.virtual_addresses()[1];
        let taken = lan.now();
        lan.remove_address(0, address);
        assert_eq!(lan.states(), [Some(State::Backup)]);
        assert_eq!(lan.sent_since(0, taken), [(secs(0), 0)]);
        lan.run_for(secs(10));
        assert_eq!(lan.claims, [Claim { at: taken + ns(after), node: 0 }]);
    }
}

#[test]
fn a_lost_link_is_a_fault_and_its_return_a_new_start() {
    for conf in [prio(150), prio(150).v2(1), prio(150).unicast(), prio(150).ipv6(), prio(255)] {
        let after = if conf.priority == 255 { 3_003_906_250 } else { 3_414_062_500 };
        let mut lan = Lan::off(1, [conf.clone(), conf]);
        lan.start(0);
        lan.run_for(secs(20) + ms(5));
        lan.claims.clear();
        let down = lan.now();
        lan.set_link(0, false);
        assert_eq!(lan.state(0), Some(State::Fault));
        lan.run_for(secs(10));
        assert_eq!(lan.sent_since(0, down), [], "there is no way out");
        let up = lan.now();
        lan.set_link(0, true);
        lan.run_for(secs(10));
        assert_eq!(lan.claims, [Claim { at: up + ns(after), node: 0 }], "a full wait, for an owner too");
    }
}

#[test]
fn a_script_of_weight_0_decides_on_fault_and_back() {
    let (mut lan, _) = settled([prio(150).script(0), prio(100)]);
    lan.set_script(0, false);
    let bad = lan.now();
    lan.run_for(secs(10));
    assert_eq!(lan.states(), [Some(State::Fault), Some(State::Master)]);
    let releases: Vec<_> =
        lan.sent_since(0, bad).into_iter().filter(|(_, priority)| *priority == 0).collect();
    let [(failed, 0)] = releases[..] else { panic!("one release, not {releases:?}") };
    assert_eq!(lan.claims, [Claim { at: bad + failed + TRANSIT + ns(609_375_000), node: 1 }]);
    lan.set_script(0, true);
    let good = lan.now();
    lan.run_for(secs(10));
    let back = lan.claims_since(good);
    assert_eq!(back.iter().map(|claim| claim.node).collect::<Vec<_>>(), [0]);
    let waited = back[0].at.since(good);
    assert!(
        (ns(3_414_062_500)..=ns(4_424_062_500)).contains(&waited),
        "within one run of the script: {waited:?}"
    );
}

#[test]
fn nothing_is_decided_before_the_first_result_of_a_script() {
    for conf in [prio(150).script(0), prio(255).script(0)] {
        let owner = conf.priority == 255;
        let mut lan = Lan::off(1, [conf]);
        lan.start(0);
        let start = lan.now();
        assert_eq!(lan.states(), [Some(State::Init)]);
        lan.run_for(secs(10));
        let after = if owner { ms(10) } else { ms(10) + ns(3_414_062_500) };
        assert_eq!(lan.claims, [Claim { at: start + after, node: 0 }]);
    }
}

#[test]
fn init_fail_without_a_weight_causes_no_fault_before_the_first_result() {
    let mut lan = Lan::off(1, [prio(150).script(0).init_fail()]);
    lan.start(0);
    assert_eq!(lan.states(), [Some(State::Init)]);
    let start = lan.now();
    lan.run_for(secs(10));
    assert_eq!(lan.claims, [Claim { at: start + ms(10) + ns(3_414_062_500), node: 0 }]);
}

#[test]
fn weights_hand_over_without_a_release() {
    let mut lan = Lan::new(1, [prio(150).script(-60), prio(100)]);
    lan.run_for(secs(20));
    lan.expect(lan.masters() == [0], "the higher-priority node is MASTER");
    lan.claims.clear();
    lan.set_script(0, false);
    let bad = lan.now();
    lan.run_for(secs(20));
    lan.expect(lan.masters() == [1], "90 is less than 100");
    assert_eq!(lan.claims.iter().map(|claim| claim.node).collect::<Vec<_>>(), [1]);
    assert!(lan.sent_since(0, bad).iter().all(|(_, priority)| *priority != 0));
    assert!(lan.claims[0].at.since(bad) <= ns(4_609_375_000), "one run of the script, then master down");
}

#[test]
fn a_tracked_change_of_priority_does_not_delay_a_takeover() {
    // keepalived waits 3.6 s here, because a priority change restarts its master down timer.
    let (mut lan, _) = settled([prio(200), prio(100).script(5)]);
    lan.set_script(1, false);
    lan.run_for(ms(2_000));
    let stopped = lan.stop(0);
    lan.set_script(1, true);
    lan.run_for(secs(10));
    let waited = lan.claims[0].at.since(stopped + TRANSIT);
    assert!(waited <= ns(609_375_000), "{waited:?}");
}

#[test]
fn adverts_do_not_drift_however_late_the_daemon_wakes() {
    let mut lan = Lan::off(7, [prio(255).v3(10)]);
    lan.set_lateness(ms(20));
    let start = lan.now();
    lan.start(0);
    lan.run_for(secs(1_000));
    let sent = lan.sent_since(0, start);
    assert!(sent.len() >= 10_000, "{} adverts", sent.len());
    for (number, (at, _)) in sent.iter().enumerate() {
        let planned = ms(100) * u32::try_from(number).unwrap();
        assert!((planned..=planned + ms(20)).contains(at), "advert {number} at {at:?}");
    }
}
