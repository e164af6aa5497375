//! Daemons that were paused or suspended. A backup that wakes late first processes its queued adverts. A
//! master that wakes late may have been replaced, and with `nopreempt` listens before it advertises.

use std::time::Duration;

use vrrpd_proto::vrrp::State;

use super::harness::conf::{Conf, ms, prio, secs};
use super::harness::lan::{Claim, Lan};

fn settled(confs: impl IntoIterator<Item = Conf>) -> Lan {
    let mut lan = Lan::new(3, confs);
    lan.run_for(secs(20));
    lan.expect(lan.masters() == [0], "node 0 is the master");
    lan.claims.clear();
    lan
}

fn paused(lan: &mut Lan, node: usize, time: Duration) {
    lan.pause(node);
    lan.run_for(time);
    lan.wake(node);
}

fn suspended(lan: &mut Lan, node: usize, time: Duration) {
    lan.suspend(node);
    lan.run_for(time);
    lan.resume(node, time);
}

fn nodes(claims: &[Claim]) -> Vec<usize> {
    claims.iter().map(|claim| claim.node).collect()
}

#[test]
fn a_paused_backup_does_not_take_over_from_a_live_master() {
    for conf in [prio(100), prio(100).v2(1), prio(100).v3(1), prio(100).unicast(), prio(100).nopreempt()] {
        for time in [ms(100), secs(1), secs(5), secs(60), secs(3_600)] {
            let mut lan = settled([conf.clone().priority(200), conf.clone()]);
            paused(&mut lan, 1, time);
            lan.run_for(secs(20));
            assert_eq!(lan.claims, [], "{time:?} {conf:?}");
        }
    }
}

#[test]
fn a_backup_takes_over_if_its_master_died_during_its_pause() {
    let mut lan = settled([prio(200), prio(100)]);
    lan.pause(1);
    lan.run_for(secs(2));
    lan.crash(0);
    lan.run_for(secs(60));
    lan.wake(1);
    lan.run_for(secs(4));
    assert_eq!(nodes(&lan.claims), [1]);
}

#[test]
fn a_briefly_paused_master_resumes_immediately() {
    // The backup's master down interval is 3,609 ms.
    for pause in [secs(3), ms(3_100), ms(3_500)] {
        let mut lan = settled([prio(200), prio(100)]);
        let last = lan.sent.last().unwrap().at;
        lan.run_until(last);
        lan.pause(0);
        lan.run_until(last + pause);
        lan.wake(0);
        let woke = lan.now();
        lan.run_for(secs(5));
        assert_eq!(lan.claims, [], "{pause:?}");
        assert_eq!(lan.sent_since(0, woke)[..3], [(secs(0), 200), (secs(1), 200), (secs(2), 200)]);
    }
}

#[test]
fn a_stalled_master_with_the_highest_priority_resumes_at_once() {
    for conf in [prio(200), prio(200).v2(1), prio(200).unicast(), prio(200).preempt_delay(secs(10))] {
        let mut lan = settled([conf.clone(), conf.priority(100)]);
        lan.network().jitter = Duration::ZERO;
        paused(&mut lan, 0, secs(60));
        let woke = lan.now();
        assert_eq!(lan.masters(), [0, 1], "it keeps its addresses");
        lan.run_for(ms(1));
        assert_eq!(lan.sent_since(0, woke)[0], (secs(0), 200));
        assert_eq!(lan.masters(), [0], "the other yields at once");
        lan.run_for(secs(60));
        assert_eq!(nodes(&lan.claims), [1], "only the peer became MASTER");
    }
}

#[test]
fn a_stalled_master_yields_to_a_peer_that_it_may_not_preempt() {
    // (own priority, `nopreempt`, priority of the peer that took over, final master)
    let cases = [(200, false, 100, 0), (200, true, 100, 1), (100, false, 200, 1), (150, false, 150, 1)];
    for (own, nopreempt, other, serves) in cases {
        let conf = if nopreempt { prio(own).nopreempt() } else { prio(own) };
        let mut lan = Lan::off(1, [conf, prio(other)]);
        lan.start(0);
        lan.run_for(secs(10));
        lan.pause(0);
        lan.start(1);
        lan.run_for(secs(30));
        lan.wake(0);
        let woke = lan.now();
        lan.run_for(secs(30));
        assert_eq!(lan.masters(), [serves], "{own} {nopreempt} {other}");
        if serves == 1 {
            assert_eq!(lan.sent_since(0, woke), [], "it yields without an advert");
        }
        assert_eq!(lan.claims_since(woke), []);
    }
}

#[test]
fn a_stalled_master_with_nopreempt_resumes_after_one_interval() {
    let mut lan = settled([prio(200).nopreempt()]);
    paused(&mut lan, 0, secs(100));
    let woke = lan.now();
    lan.run_for(secs(4));
    assert_eq!(lan.sent_since(0, woke), [(secs(1), 200), (secs(2), 200), (secs(3), 200), (secs(4), 200)]);
    assert_eq!(lan.claims, []);
}

#[test]
fn a_link_event_does_not_make_a_stalled_master_advertise() {
    let mut lan = settled([prio(200).nopreempt()]);
    lan.pause(0);
    lan.run_for(secs(30));
    // The MAC address changed during the pause, and the daemon reads that event first.
    lan.change_mac(0);
    lan.wake(0);
    let woke = lan.now();
    lan.run_for(ms(500));
    assert_eq!(lan.sent_since(0, woke), [], "listening");
    lan.run_for(secs(30));
    assert_eq!(lan.masters(), [0]);
}

#[test]
fn a_suspended_master_announces_its_vips_again() {
    // (own priority, priority of the peer, length of the suspend, final master, nodes that became MASTER
    // meanwhile)
    let cases = [
        (200, 100, secs(60), 0, vec![1]),
        (200, 100, secs(4_000), 0, vec![1]),
        (100, 200, secs(60), 1, vec![1]),
        (200, 100, ms(1_500), 0, vec![]),
    ];
    for (own, other, time, serves, claimed) in cases {
        let mut lan = Lan::off(7, [prio(own), prio(other)]);
        lan.start(0);
        lan.run_for(secs(10));
        lan.suspend(0);
        lan.start(1);
        lan.run_for(time);
        lan.resume(0, time);
        let woke = lan.now();
        lan.run_for(secs(30));
        lan.expect(lan.masters() == [serves], "there is one master");
        assert_eq!(nodes(&lan.claims)[1..], claimed, "{own} {other} {time:?}");
        let sent = lan.sent_since(0, woke);
        if claimed.is_empty() {
            assert!(sent[0].0 < ms(1), "the advert that it owes comes at once: {sent:?}");
        } else if serves == 0 {
            assert_eq!(sent[0], (secs(0), own));
            assert!(lan.announced.iter().any(|(at, node, _)| *node == 0 && *at == woke));
        }
    }
}

#[test]
fn a_suspend_restarts_the_listening_period_of_a_stalled_master() {
    let mut lan = settled([prio(200).nopreempt()]);
    paused(&mut lan, 0, secs(60));
    lan.run_for(ms(900));
    suspended(&mut lan, 0, secs(10));
    let woke = lan.now();
    lan.run_for(ms(1_500));
    assert_eq!(lan.sent_since(0, woke)[0], (secs(1), 200));
    assert_eq!(lan.masters(), [0]);
}

#[test]
fn a_suspended_backup_does_not_take_over_from_a_live_master() {
    for time in [ms(100), secs(5), secs(3_600)] {
        let mut lan = settled([prio(200), prio(100)]);
        suspended(&mut lan, 1, time);
        lan.run_for(secs(20));
        assert_eq!(lan.claims, [], "{time:?}");
    }
}

#[test]
fn a_stop_right_after_a_pause_is_orderly() {
    let mut lan = settled([prio(200), prio(100)]);
    paused(&mut lan, 0, secs(30));
    lan.stop(0);
    lan.run_for(secs(30));
    assert_eq!(lan.states(), [Some(State::Init), Some(State::Master)]);
    assert_eq!(nodes(&lan.claims), [1, 1], "the peer takes over during the pause, and again after the stop");
}

#[test]
fn three_masters_that_wake_one_after_the_other_leave_one() {
    for seed in 0..50 {
        let mut lan = Lan::new(seed, [prio(200), prio(150), prio(100)]);
        lan.run_for(secs(10));
        lan.pause(0);
        lan.run_for(secs(10));
        lan.pause(1);
        lan.run_for(secs(10));
        for node in [1, 0] {
            let pause = lan.rng().up_to(secs(3));
            lan.run_for(pause);
            lan.wake(node);
        }
        lan.run_for(secs(5));
        lan.expect(lan.masters() == [0], "the highest priority is MASTER");
        lan.expect(nodes(&lan.claims) == [0, 1, 2], "no node became MASTER on waking");
    }
}
