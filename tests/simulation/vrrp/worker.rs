//! A worker that crashes and is replaced. A prompt replacement causes no failover, and a late one behaves
//! like a stalled master.

use vrrpd_model::config::HmacMode;
use vrrpd_proto::vrrp::State;

use super::harness::conf::{Conf, ms, prio, secs};
use super::harness::lan::Lan;

fn settled(confs: impl IntoIterator<Item = Conf>) -> Lan {
    let mut lan = Lan::new(4, confs);
    lan.run_for(secs(20) + ms(5));
    lan.expect(lan.masters() == [0], "node 0 is the master");
    lan.claims.clear();
    lan
}

#[test]
fn a_prompt_replacement_worker_causes_no_failover() {
    let confs = [
        prio(200),
        prio(200).v2(1),
        prio(200).unicast(),
        prio(200).ipv6(),
        prio(200).nopreempt(),
        prio(200).script(0),
        prio(200).script(0).init_fail(),
        prio(200).script(20),
        prio(200).v2(1).ah("secret"),
        prio(200).v2(1).ah("secret").unicast(),
        prio(200).hmac(HmacMode::Enforce),
        prio(255).startup_delay(secs(30)),
        prio(200).startup_delay(secs(10)),
    ];
    for conf in confs {
        let what = format!("{conf:?}");
        let mut lan = Lan::new(4, [conf.clone(), conf.clone().priority(100)]);
        lan.run_for(secs(60));
        lan.expect(lan.masters() == [0], "node 0 is the master");
        let notified = lan.nodes[0].record.notified;
        lan.claims.clear();
        lan.kill_worker(0);
        lan.run_for(ms(500));
        let back = lan.now();
        lan.respawn_worker(0);
        assert_eq!(lan.sent_since(0, back).len(), 1, "{what}");
        lan.run_for(secs(60));
        assert_eq!(lan.claims, [], "{what}");
        assert_eq!((lan.masters(), lan.nodes[0].record.notified), (vec![0], notified), "{what}");
    }
}

#[test]
fn a_late_replacement_worker_listens_first() {
    // (own priority, priority of the peer that takes over, final master)
    for (own, other, serves) in [(200, 100, 0), (150, 150, 1)] {
        let mut lan = Lan::off(1, [prio(own), prio(other)]);
        lan.start(0);
        lan.run_for(secs(10));
        lan.start(1);
        lan.run_for(secs(10));
        lan.kill_worker(0);
        lan.run_for(secs(10));
        assert_eq!(lan.masters(), [1]);
        assert!(lan.host(0).addresses().next().is_some(), "the kernel still has the addresses");
        let back = lan.now();
        lan.respawn_worker(0);
        lan.run_for(ms(900));
        assert_eq!(lan.sent_since(0, back), []);
        lan.run_for(secs(30));
        assert_eq!(lan.masters(), [serves]);
        assert_eq!(lan.claims_since(back), []);
    }
}

#[test]
fn the_replacement_worker_of_a_backup_stays_backup() {
    let mut lan = settled([prio(200), prio(100)]);
    for _ in 0..5 {
        lan.kill_worker(1);
        lan.run_for(ms(100));
        lan.respawn_worker(1);
        assert_eq!(lan.state(1), Some(State::Backup));
        lan.run_for(secs(5));
    }
    assert_eq!(lan.claims, []);
}

#[test]
fn the_replacement_worker_of_a_preempted_owner_stays_backup() {
    let mut lan = Lan::new(1, [prio(255), prio(255)]);
    lan.run_for(secs(20));
    lan.expect(lan.masters() == [1], "the higher address is MASTER");
    lan.claims.clear();
    lan.kill_worker(0);
    lan.respawn_worker(0);
    lan.run_for(secs(20));
    assert_eq!((lan.claims.clone(), lan.masters()), (Vec::new(), vec![1]));
}

#[test]
fn repeated_worker_crashes_cause_no_failover() {
    let mut lan = settled([prio(200), prio(100)]);
    for _ in 0..20 {
        lan.kill_worker(0);
        lan.run_for(ms(50));
        lan.respawn_worker(0);
        lan.run_for(ms(50));
    }
    lan.kill_worker(0);
    lan.run_for(secs(2));
    lan.respawn_worker(0);
    lan.run_for(secs(10));
    assert_eq!(lan.claims, []);
}

#[test]
fn a_replacement_worker_that_finds_the_link_down_leaves_master() {
    let mut lan = settled([prio(200), prio(100)]);
    lan.kill_worker(0);
    lan.set_link(0, false);
    lan.run_for(secs(1));
    lan.respawn_worker(0);
    assert_eq!(lan.state(0), Some(State::Fault));
    lan.run_for(secs(10));
    assert_eq!(lan.masters(), [1]);
}

#[test]
fn a_fresh_start_removes_stale_vips() {
    let mut lan = settled([prio(200), prio(100)]);
    lan.kill_worker(0);
    assert!(lan.host(0).addresses().next().is_some());
    lan.start(0);
    assert!(lan.host(0).addresses().next().is_none());
    lan.run_for(secs(10));
    assert_eq!(lan.masters(), [0]);
}
