//! The ranks that a `probe` line in an instance gives the nodes.

use std::time::Duration;

use vrrpd_model::units::Rank;

use super::harness::{Cluster, FIRST, Layout, SECOND, Service, for_adjusted_layouts};
use crate::vrrp::harness::conf::{ms, secs};

/// Two failed runs of the probe, and the handover.
const MOVE_LIMIT: Duration = ms(500);

fn for_recipes(first: u64, count: u64, test: impl Fn(&mut Cluster)) {
    let adjust = |layout: &mut Layout| {
        layout.follow_recipe();
        layout.make_first_preempt();
    };
    for_adjusted_layouts(first, count, adjust, test);
}

#[track_caller]
fn wait_for_move(cluster: &mut Cluster) {
    cluster.wait_for_holder(MOVE_LIMIT + cluster.layout().announcement_delay(), SECOND);
}

#[test]
fn a_failed_master_loses_the_vips_until_it_has_passed_for_30_s() {
    for (service, rank) in [(Service::Dead, Rank::Dead), (Service::Hung, Rank::Slow)] {
        for_recipes(50_000, 4, |cluster| {
            cluster.set_service(FIRST, service);
            wait_for_move(cluster);
            assert_eq!(cluster.rank(FIRST), rank);

            cluster.set_service(FIRST, Service::Up);
            cluster.run_for(secs(29));
            assert_eq!((cluster.rank(FIRST), cluster.holder()), (Rank::Recovering, SECOND));
            cluster.wait_for_holder(secs(8), FIRST);
        });
    }
}

#[test]
fn a_recovering_node_takes_over_from_a_failing_master_at_once() {
    for_recipes(51_000, 4, |cluster| {
        for node in 1..cluster.layout().nodes {
            cluster.set_service(node, Service::Dead);
        }
        cluster.run_for(secs(1));
        cluster.set_service(SECOND, Service::Up);
        cluster.run_for(secs(3));

        cluster.set_service(FIRST, Service::Dead);
        wait_for_move(cluster);
    });
}

#[test]
fn a_crash_loop_never_takes_the_vips_from_a_healthy_master() {
    for_recipes(52_000, 2, |cluster| {
        for _ in 0..4 {
            cluster.set_service(FIRST, Service::Dead);
            cluster.run_for(secs(1));
            cluster.set_service(FIRST, Service::Up);
            cluster.run_up_to(secs(25));
        }
        assert_eq!(cluster.path(), [FIRST, SECOND]);
    });
}

#[test]
fn equal_ranks_move_nothing() {
    for_recipes(53_000, 3, |cluster| {
        for node in (0..cluster.layout().nodes).rev() {
            cluster.set_service(node, Service::Dead);
            cluster.run_for(ms(400));
        }
        // A trial move follows only if no own test can show that all nodes fail.
        cluster.run_for(secs(if cluster.layout().has_own_tests { 20 } else { 1 }));
        assert_eq!(cluster.path(), [FIRST]);
    });
}

/// Runs for `time`, in which the service of the holder is hung from `delay` after its takeover.
fn overload_the_holder(cluster: &mut Cluster, time: Duration, delay: Duration) {
    let end = cluster.now() + time;
    while cluster.now() < end {
        cluster.run_for(delay);
        let Some(&holder) = cluster.holders().first() else { continue };
        cluster.set_service(holder, Service::Hung);
        while cluster.holders().contains(&holder) && cluster.now() < end {
            cluster.run_for(ms(10));
        }
        cluster.set_service(holder, Service::Up);
    }
}

#[test]
fn an_overload_that_follows_the_vips_moves_them_at_most_12_times_a_minute() {
    for_recipes(54_000, 4, |cluster| {
        let delay = ms(100) + cluster.random().up_to(secs(1));
        // The first move is that from a healthy master.
        overload_the_holder(cluster, secs(2), delay);
        let before = cluster.path().len();
        overload_the_holder(cluster, secs(60), delay);
        let moves = cluster.path().len() - before;
        assert!((4..=12).contains(&moves), "{moves} moves");
    });
}

#[test]
fn the_limit_delays_no_move_from_a_dead_node_and_one_from_a_hung_node_by_5_s() {
    for (service, limit) in [(Service::Dead, MOVE_LIMIT), (Service::Hung, secs(5) + MOVE_LIMIT)] {
        for_recipes(55_000, 3, |cluster| {
            cluster.set_service(FIRST, Service::Hung);
            wait_for_move(cluster);
            cluster.set_service(FIRST, Service::Up);
            cluster.run_for(ms(300));

            cluster.set_service(SECOND, service);
            let limit = limit + cluster.layout().announcement_delay();
            cluster.wait_for(limit, "the next move", |cluster| !cluster.holders().contains(&SECOND));
        });
    }
}

#[test]
fn crossed_instances_meet_on_the_better_node_and_part_again() {
    let adjust = |layout: &mut Layout| {
        layout.follow_recipe();
        layout.make_first_preempt();
        layout.is_crossed = true;
    };
    for_adjusted_layouts(56_000, 3, adjust, |cluster| {
        cluster.wait_for(secs(10), "the second VIP", |cluster| cluster.crossed_holders() == [SECOND]);
        cluster.set_service(SECOND, Service::Dead);
        cluster.wait_for(MOVE_LIMIT, "the failover", |cluster| cluster.crossed_holders() == [FIRST]);

        cluster.set_service(SECOND, Service::Up);
        cluster.wait_for(secs(37), "the failback", |cluster| cluster.crossed_holders() == [SECOND]);
        assert_eq!(cluster.path(), [FIRST]);
    });
}
