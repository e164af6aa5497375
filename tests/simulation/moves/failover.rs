//! When `client_probe ... failover` moves the VIPs, and when it does not.

use std::time::Duration;

use vrrpd_control::moves::MoveKind;
use vrrpd_model::units::Rank;
use vrrpd_proto::health::Code;
use vrrpd_proto::vrrp::AdminState;

use super::harness::{
    Cluster, FIRST, Interruption, Layout, PollFault, SECOND, for_adjusted_layouts, for_layouts,
};
use crate::vrrp::harness::conf::secs;

/// The time within which an outage of the master alone must end.
pub(super) const OUTAGE_LIMIT: Duration = secs(15);

/// Returns the time within which a move that has not helped is undone.
pub(super) fn undo_limit(layout: Layout) -> Duration {
    secs(if layout.has_scripts { 40 } else { 12 })
}

/// Waits for the move to the second node, and for its undo.
fn wait_for_round_trip(cluster: &mut Cluster) {
    cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
    cluster.wait_for_holder(undo_limit(cluster.layout()), FIRST);
}

fn break_all_nodes(cluster: &mut Cluster) {
    cluster.site.broken.extend(0..cluster.layout().nodes);
}

/// With a script that acts on a change of master, a backup's own test is unknown at first.
fn with_own_tests(layout: &mut Layout) {
    layout.has_own_tests = true;
    layout.has_scripts = false;
}

fn pair(layout: &mut Layout) {
    layout.nodes = 2;
    layout.has_scripts = false;
}

#[test]
fn an_outage_of_the_master_alone_ends_with_one_move() {
    for_layouts(0, 6, |cluster| {
        cluster.site.broken.insert(FIRST);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);

        cluster.run_for(secs(10));
        cluster.site.broken.clear();
        cluster.run_for(secs(10));
        assert_eq!(cluster.path(), [FIRST, SECOND]);
        assert_eq!(cluster.admin_state(FIRST), AdminState::Hold);
        assert!(!cluster.warns(FIRST, Code::FailoverSuspended));
    });
}

#[test]
fn lost_polls_only_delay_the_move() {
    for_layouts(1000, 3, |cluster| {
        for peer in 1..cluster.layout().nodes {
            cluster.site.polls.insert((FIRST, peer), PollFault::Lossy(100));
        }
        cluster.site.broken.insert(FIRST);
        cluster.wait_for_holder(secs(30), SECOND);

        cluster.run_for(secs(15));
        assert_eq!(cluster.path(), [FIRST, SECOND]);
    });
}

#[test]
fn a_node_that_preempts_with_a_broken_service_hands_back() {
    for_adjusted_layouts(2000, 3, Layout::make_first_preempt, |cluster| {
        let id = cluster.command(FIRST, MoveKind::MaintenanceOn);
        assert!(cluster.outcome(id).is_success());
        cluster.site.broken.insert(FIRST);
        cluster.force_end_of_maintenance(FIRST);
        cluster.wait_for_holder(secs(10), FIRST);

        let startup_time = secs(if cluster.layout().has_scripts { 30 } else { 0 });
        cluster.wait_for_holder(startup_time + OUTAGE_LIMIT, SECOND);
        cluster.run_for(secs(15));
        assert_eq!(cluster.path(), [FIRST, SECOND, FIRST, SECOND]);
        assert_eq!(cluster.admin_state(FIRST), AdminState::Hold);
    });
}

#[test]
fn a_failure_behind_all_nodes_moves_nothing_and_delays_no_later_move() {
    for_adjusted_layouts(3000, 4, with_own_tests, |cluster| {
        cluster.site.failing.extend(0..cluster.layout().nodes);
        cluster.run_for(secs(8));
        cluster.run_up_to(secs(20));
        // The nodes notice the return of the backends at different times.
        cluster.site.failing.retain(|node| *node == FIRST);
        cluster.run_up_to(secs(2));
        cluster.site.failing.clear();
        cluster.run_for(secs(6));
        assert_eq!(cluster.path(), [FIRST]);

        cluster.site.broken.insert(FIRST);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
    });
}

#[test]
fn a_backup_that_is_repaired_first_takes_over() {
    for_adjusted_layouts(3500, 3, with_own_tests, |cluster| {
        cluster.site.failing.extend(0..cluster.layout().nodes);
        cluster.run_for(secs(20));
        cluster.site.failing.remove(&SECOND);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
    });
}

#[test]
fn a_master_that_fails_its_own_test_does_not_judge_its_successor() {
    for_adjusted_layouts(3700, 3, with_own_tests, |cluster| {
        cluster.site.failing.insert(FIRST);
        cluster.site.faulty_observers.insert(FIRST);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
        cluster.run_for(secs(30));
        assert_eq!(cluster.path(), [FIRST, SECOND]);
        assert_eq!(cluster.rank(SECOND), Rank::Healthy);
    });
}

#[test]
fn a_master_that_answers_other_hosts_keeps_the_vips() {
    let adjust = |layout: &mut Layout| {
        with_own_tests(layout);
        layout.has_clients = true;
    };
    for_adjusted_layouts(4000, 3, adjust, |cluster| {
        cluster.site.faulty_observers.insert(SECOND);
        cluster.site.broken.insert(SECOND);
        cluster.run_for(secs(40));
        assert_eq!(cluster.path(), [FIRST]);
    });
}

#[test]
fn a_successor_that_answers_other_hosts_keeps_the_vips() {
    let adjust = |layout: &mut Layout| {
        with_own_tests(layout);
        layout.has_clients = true;
        layout.without_word = &[];
    };
    for_adjusted_layouts(4500, 3, adjust, |cluster| {
        cluster.site.faulty_observers.insert(FIRST);
        cluster.site.broken.insert(FIRST);
        cluster.run_for(secs(40));
        assert_eq!(cluster.path(), [FIRST, SECOND]);
    });
}

#[test]
fn failed_trials_follow_after_1_and_5_minutes_and_then_after_a_change() {
    let adjust = |layout: &mut Layout| {
        pair(layout);
        layout.advert_int = secs(1);
    };
    for_adjusted_layouts(5000, 2, adjust, |cluster| {
        break_all_nodes(cluster);
        for (count, pause) in [(1, 60), (2, 300), (3, 400)] {
            wait_for_round_trip(cluster);
            if count == 1 {
                cluster.run_for(secs(2));
                cluster.interrupt(FIRST, Interruption::Upgrade);
            }
            cluster.run_for(secs(pause - 5));
            assert_eq!((cluster.failovers().len(), cluster.holder()), (count, FIRST));
            assert_eq!(cluster.rank(FIRST), Rank::Healthy);
            assert!(cluster.warns(FIRST, Code::FailoverSuspended));
        }

        cluster.site.broken.clear();
        cluster.run_for(secs(4));
        cluster.site.broken.insert(FIRST);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
    });
}

#[test]
fn the_own_tests_still_move_the_vips_during_a_backoff() {
    let adjust = |layout: &mut Layout| {
        pair(layout);
        with_own_tests(layout);
    };
    for_adjusted_layouts(6000, 2, adjust, |cluster| {
        break_all_nodes(cluster);
        wait_for_round_trip(cluster);
        cluster.site.broken.clear();
        cluster.site.failing.insert(FIRST);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
    });
}

#[test]
fn the_backoff_ends_when_the_probe_has_passed_for_a_minute() {
    for_adjusted_layouts(6500, 1, pair, |cluster| {
        break_all_nodes(cluster);
        wait_for_round_trip(cluster);
        cluster.site.broken.clear();
        cluster.run_for(secs(65));
        assert!(!cluster.warns(FIRST, Code::FailoverSuspended));
    });
}

#[test]
fn a_healthy_third_node_is_tried_without_a_backoff() {
    let adjust = |layout: &mut Layout| {
        layout.nodes = 3;
        layout.has_scripts = false;
        layout.without_word = &[];
    };
    for_adjusted_layouts(7000, 3, adjust, |cluster| {
        cluster.site.broken.extend([FIRST, SECOND]);
        wait_for_round_trip(cluster);
        cluster.wait_for_holder(OUTAGE_LIMIT, 2);
    });
}

#[test]
fn a_probe_that_has_never_passed_starts_no_trial() {
    let adjust = |layout: &mut Layout| {
        pair(layout);
        layout.make_first_preempt();
        layout.has_own_tests = false;
    };
    for_adjusted_layouts(8000, 2, adjust, |cluster| {
        break_all_nodes(cluster);
        cluster.tolerate_gap(secs(10));
        cluster.tolerate_overlap(secs(2));
        cluster.interrupt(SECOND, Interruption::Restart);
        cluster.interrupt(FIRST, Interruption::Restart);
        cluster.run_for(secs(60));
        assert!(cluster.failovers().is_empty());
    });
}

#[test]
fn a_restart_of_the_backup_delays_the_move_by_at_most_5_s() {
    let adjust = |layout: &mut Layout| {
        pair(layout);
        layout.without_word = &[];
    };
    for_adjusted_layouts(8500, 3, adjust, |cluster| {
        cluster.interrupt(SECOND, Interruption::Restart);
        cluster.site.broken.insert(FIRST);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
    });
}

#[test]
fn outages_shorter_than_fall_runs_move_nothing() {
    for_layouts(9000, 3, |cluster| {
        for _ in 0..3 {
            cluster.site.broken.insert(FIRST);
            cluster.run_for(Duration::from_millis(3900));
            cluster.site.broken.clear();
            cluster.run_for(secs(2));
            cluster.run_up_to(secs(2));
        }
        cluster.run_for(secs(4));
        assert_eq!(cluster.path(), [FIRST]);
    });
}

#[test]
fn a_stale_report_moves_nothing_however_often_it_is_repeated() {
    for_adjusted_layouts(
        10_000,
        2,
        |layout| layout.nodes = 2,
        |cluster| {
            cluster.site.polls.insert((FIRST, SECOND), PollFault::Blocked);
            cluster.site.broken.insert(FIRST);
            cluster.run_for(OUTAGE_LIMIT);
            let failing = cluster.report(SECOND);
            cluster.site.broken.clear();
            cluster.run_for(secs(5));

            cluster.site.polls.insert((FIRST, SECOND), PollFault::Repeated(failing.into()));
            cluster.run_for(OUTAGE_LIMIT);
            assert_eq!(cluster.path(), [FIRST]);
        },
    );
}

#[test]
fn nothing_moves_without_a_backup_that_can_take_over() {
    for_layouts(11_000, 2, |cluster| {
        for node in 1..cluster.layout().nodes {
            let id = cluster.command(node, MoveKind::MaintenanceOn);
            assert!(cluster.outcome(id).is_success());
        }
        cluster.site.broken.insert(FIRST);
        cluster.run_for(secs(20));
        assert!(cluster.failovers().is_empty());

        cluster.force_end_of_maintenance(SECOND);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
    });
}

#[test]
fn a_master_without_the_word_keeps_the_vips() {
    for_adjusted_layouts(
        12_000,
        1,
        |layout| layout.without_word = &[FIRST],
        |cluster| {
            cluster.site.broken.insert(FIRST);
            cluster.run_for(secs(30));
            assert_eq!(cluster.path(), [FIRST]);
        },
    );
}
