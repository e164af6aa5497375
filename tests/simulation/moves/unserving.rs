//! The rank of a node that has given way, or has failed a verification.

use vrrpd_control::moves::MoveKind;
use vrrpd_model::units::Rank;

use super::failover::OUTAGE_LIMIT;
use super::harness::{Cluster, FIRST, Interruption, Layout, SECOND, Service, for_adjusted_layouts};
use crate::vrrp::harness::conf::{ms, secs};

fn pair(layout: &mut Layout) {
    layout.nodes = 2;
    layout.has_scripts = false;
    layout.without_word = &[];
}

fn preempting_pair(layout: &mut Layout) {
    pair(layout);
    layout.make_first_preempt();
}

/// Waits until the first node has given way, and its verification has ended.
fn wait_for_move(cluster: &mut Cluster) {
    cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
    cluster.run_for(secs(3));
    assert_eq!(cluster.rank(FIRST), Rank::Unserving);
}

#[test]
fn the_rank_outlasts_a_takeover_and_a_restart() {
    for_adjusted_layouts(60_000, 4, preempting_pair, |cluster| {
        cluster.site.broken.insert(FIRST);
        wait_for_move(cluster);
        cluster.interrupt(FIRST, Interruption::Restart);
        cluster.run_for(secs(6));

        let pause = cluster.layout().advert_int * 5;
        cluster.tolerate_overlap(pause + secs(1));
        for _ in 0..2 {
            cluster.freeze(SECOND, pause);
            cluster.run_for(pause + secs(2));
            assert_eq!((cluster.holder(), cluster.rank(FIRST)), (SECOND, Rank::Unserving));
        }
        assert_eq!(cluster.path(), [FIRST, SECOND]);
    });
}

#[test]
fn the_rank_ends_when_a_failed_own_test_has_passed_for_30_s() {
    let adjust = |layout: &mut Layout| {
        preempting_pair(layout);
        layout.has_own_tests = true;
    };
    for_adjusted_layouts(61_000, 3, adjust, |cluster| {
        cluster.site.failing.insert(FIRST);
        wait_for_move(cluster);
        cluster.interrupt(FIRST, Interruption::Restart);
        cluster.run_for(secs(6));

        cluster.site.failing.clear();
        cluster.run_for(secs(29));
        assert_eq!(cluster.rank(FIRST), Rank::Unserving);
        cluster.wait_for_holder(secs(15), FIRST);
    });
}

#[test]
fn an_own_test_that_has_not_shown_the_fault_does_not_end_the_rank() {
    for_adjusted_layouts(62_000, 2, preempting_pair, |cluster| {
        cluster.site.broken.insert(FIRST);
        wait_for_move(cluster);
        cluster.site.failing.extend([FIRST, SECOND]);
        cluster.run_for(secs(3));
        cluster.site.failing.clear();

        cluster.run_for(secs(70));
        assert_eq!(cluster.path(), [FIRST, SECOND]);
    });
}

#[test]
fn the_rank_ends_when_the_node_answers_a_probe_as_master() {
    for_adjusted_layouts(63_000, 3, pair, |cluster| {
        cluster.site.broken.insert(FIRST);
        wait_for_move(cluster);
        cluster.site.broken.clear();

        cluster.set_service(SECOND, Service::Dead);
        cluster.wait_for_holder(OUTAGE_LIMIT, FIRST);
        cluster.wait_for(secs(5), "the end of the rank", |cluster| cluster.rank(FIRST) == Rank::Healthy);
    });
}

#[test]
fn commands_refuse_an_unserving_node_until_a_command_there_ends_the_rank() {
    for end in [MoveKind::SwitchoverBack, MoveKind::MaintenanceOff] {
        for_adjusted_layouts(64_000, 4, pair, |cluster| {
            cluster.site.broken.insert(FIRST);
            wait_for_move(cluster);
            for kind in [MoveKind::Switchover, MoveKind::MaintenanceOn] {
                let id = cluster.command(SECOND, kind);
                assert!(format!("{:?}", cluster.outcome(id)).contains("is unserving"));
            }
            assert_eq!(cluster.path(), [FIRST, SECOND]);

            cluster.site.broken.clear();
            let id = cluster.command(FIRST, end);
            assert!(cluster.outcome(id).is_success());
            assert_eq!(cluster.rank(FIRST), Rank::Healthy);
        });
    }
}

#[test]
fn a_return_that_fails_leaves_the_node_unserving() {
    for_adjusted_layouts(65_000, 3, preempting_pair, |cluster| {
        cluster.site.broken.insert(FIRST);
        wait_for_move(cluster);
        let id = cluster.command(FIRST, MoveKind::SwitchoverBack);
        assert!(!cluster.outcome(id).is_success());

        cluster.run_for(secs(15));
        assert_eq!((cluster.holder(), cluster.rank(FIRST)), (SECOND, Rank::Unserving));
    });
}

#[test]
fn a_node_that_fails_the_verification_of_a_command_is_unserving_whatever_the_priorities() {
    for_adjusted_layouts(66_000, 6, pair, |cluster| {
        cluster.site.broken.insert(SECOND);
        let id = cluster.command(FIRST, MoveKind::MaintenanceOn);
        assert!(!cluster.outcome(id).is_success());

        cluster.run_for(secs(15));
        assert_eq!(cluster.path(), [FIRST, SECOND, FIRST]);
        assert_eq!(cluster.rank(SECOND), Rank::Unserving);
    });
}

#[test]
fn an_unserving_node_resets_its_connections_at_the_limit_of_the_drain() {
    let adjust = |layout: &mut Layout| {
        pair(layout);
        layout.has_drain = true;
    };
    for_adjusted_layouts(36_000, 2, adjust, |cluster| {
        cluster.connect_client();
        cluster.site.broken.insert(FIRST);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
        cluster.run_for(secs(29));
        assert!(cluster.is_draining(FIRST));
        cluster.run_for(secs(1) + ms(500));
        assert!(!cluster.is_draining(FIRST));
    });
}
