//! With an etcd lease, the healthy backup with the highest priority takes over, as in plain VRRP.

use std::time::Duration;

use vrrpd_simulate::lan::{Lan, Random, wire};

use super::harness::conf::{ms, secs};
use super::harness::models::leased;
use super::harness::seeds::seeds;
use super::leases::{Invariants, await_one_holder, holders};

/// Starts a master and two backups, whose timers and packets are as irregular as on a busy machine.
fn cluster(seed: u64, backups: [u8; 2]) -> Lan<Invariants> {
    let machines = wire([254, backups[0], backups[1]].map(|priority| leased(priority, ""))).unwrap();
    let mut lan = Lan::new(machines, seed, Invariants::new(seed)).unwrap();
    lan.lateness = ms(40);
    lan.network.jitter = ms(10);
    lan.start(0).unwrap();
    lan.run_for(secs(5));
    for backup in [1, 2] {
        lan.start(backup).unwrap();
    }
    lan.run_for(secs(5) + Random::new(seed).up_to(secs(1)));
    assert_eq!(holders(&lan), [0]);
    lan
}

/// Waits until a backup has the VIP. Returns that node and the time it took.
fn await_backup(lan: &mut Lan<Invariants>) -> (usize, Duration) {
    let began = lan.now();
    while holders(lan) == [0] {
        lan.run_for(ms(10));
    }
    (await_one_holder(lan).0, lan.now().since(began))
}

#[test]
fn the_best_backup_wins_however_the_master_leaves() {
    let departures: [fn(&mut Lan<Invariants>); 3] = [
        |lan| lan.stop(0).unwrap(),
        |lan| lan.crash(0).unwrap(),
        // The backups poll less often while a master that they do not hear renews the lease.
        |lan| {
            lan.network.partition(0, &[&[0], &[1, 2]]);
            lan.run_for(secs(20));
            lan.stop(0).unwrap();
        },
    ];
    // The higher address wins a tie.
    let winners = [([100, 99], 1), ([99, 100], 2), ([253, 252], 1), ([100, 100], 2)];
    for seed in seeds(30) {
        for (number, depart) in departures.iter().enumerate() {
            for (backups, best) in winners {
                let mut lan = cluster(seed, backups);
                depart(&mut lan);
                assert_eq!(await_backup(&mut lan).0, best, "seed {seed}, departure {number}, {backups:?}");
            }
        }
    }
}

#[test]
fn the_comparison_of_priorities_does_not_delay_a_planned_move() {
    let mut lan = cluster(1, [100, 99]);
    lan.lateness = Duration::ZERO;
    lan.run_for(secs(2));
    lan.stop(0).unwrap();
    let (_, took) = await_backup(&mut lan);
    assert!(took < ms(700), "{took:?}, with a skew time of 609 ms");
}

#[test]
fn a_better_backup_that_dies_during_the_election_delays_it_by_less_than_half_a_second() {
    let mut lan = cluster(1, [100, 99]);
    lan.stop(0).unwrap();
    lan.run_for(ms(300));
    lan.crash(1).unwrap();
    let (host, took) = await_backup(&mut lan);
    assert!(host == 2 && ms(300) + took < ms(613 + 500), "{host} {took:?}");
}
