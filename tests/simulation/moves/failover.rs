//! When `client_probe ... failover` moves the VIPs, and when it does not.

use std::time::Duration;

use vrrpd_control::moves::MoveKind;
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
fn a_shared_outage_costs_two_moves() {
    for_layouts(3000, 3, |cluster| {
        break_all_nodes(cluster);
        wait_for_round_trip(cluster);

        cluster.run_for(secs(45));
        assert_eq!(cluster.path(), [FIRST, SECOND, FIRST]);
        assert_eq!(cluster.admin_state(FIRST), AdminState::Ordinary);
        assert!(cluster.warns(FIRST, Code::FailoverSuspended));
    });
}

#[test]
fn a_faulty_observer_costs_at_most_two_moves() {
    for_layouts(4000, 2, |cluster| {
        cluster.site.faulty_observers.insert(SECOND);
        cluster.run_for(secs(40));

        // The first node's own probe verifies the move. A third node shows that no move is needed.
        let expected: &[usize] = if cluster.layout().nodes == 2 { &[FIRST, SECOND] } else { &[FIRST] };
        assert_eq!(cluster.path(), expected);
    });
}

#[test]
fn an_observer_that_neither_probes_nor_serves_returns_the_vips() {
    for_adjusted_layouts(
        5000,
        1,
        |layout| layout.nodes = 2,
        |cluster| {
            cluster.site.faulty_observers.insert(SECOND);
            cluster.site.broken.insert(SECOND);
            wait_for_round_trip(cluster);

            cluster.run_for(secs(45));
            assert_eq!(cluster.path(), [FIRST, SECOND, FIRST]);
        },
    );
}

#[test]
fn no_node_tries_again_until_the_probe_has_passed_for_a_minute() {
    for_layouts(6000, 1, |cluster| {
        break_all_nodes(cluster);
        wait_for_round_trip(cluster);

        cluster.site.broken.clear();
        cluster.run_for(secs(50));
        cluster.site.broken.insert(FIRST);
        cluster.run_for(secs(20));
        assert_eq!(cluster.failovers(), [FIRST]);

        cluster.site.broken.clear();
        cluster.run_for(secs(65));
        assert!(!cluster.warns(FIRST, Code::FailoverSuspended));
        cluster.site.broken.insert(FIRST);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
    });
}

#[test]
fn the_suspension_also_binds_the_next_master() {
    for_adjusted_layouts(
        7000,
        1,
        |layout| layout.without_word = &[],
        |cluster| {
            break_all_nodes(cluster);
            wait_for_round_trip(cluster);
            cluster.run_for(secs(6));

            let id = cluster.command(FIRST, MoveKind::Switchover);
            assert!(!cluster.outcome(id).is_success());
            cluster.run_for(secs(20));
            assert_eq!(cluster.holder(), SECOND);
            assert_eq!(cluster.failovers(), [FIRST]);
        },
    );
}

#[test]
fn a_node_starts_at_most_two_moves_in_15_minutes() {
    let adjust = |layout: &mut Layout| {
        layout.make_first_preempt();
        layout.nodes = 2;
        layout.without_word = &[SECOND];
    };
    for_adjusted_layouts(8000, 1, adjust, |cluster| {
        for _ in 0..2 {
            cluster.site.broken.insert(FIRST);
            cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
            cluster.run_for(secs(5));
            cluster.site.broken.clear();
            let id = cluster.command(FIRST, MoveKind::SwitchoverBack);
            assert!(cluster.outcome(id).is_success());
        }

        cluster.interrupt(FIRST, Interruption::Upgrade);
        cluster.run_for(secs(13 * 60));
        cluster.site.broken.insert(FIRST);
        cluster.run_for(secs(40));
        assert_eq!(cluster.failovers(), [FIRST, FIRST]);
        assert!(cluster.warns(FIRST, Code::FailoverSuspended));

        cluster.wait_for_holder(secs(80), SECOND);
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

#[test]
fn the_drain_after_an_automatic_switchover_has_no_time_limit() {
    let adjust = |layout: &mut Layout| layout.has_drain = true;
    for_adjusted_layouts(36_000, 2, adjust, |cluster| {
        cluster.connect_client();
        cluster.site.broken.insert(FIRST);
        cluster.wait_for_holder(secs(60), SECOND);
        cluster.run_for(secs(60));
        assert!(cluster.is_draining(FIRST));
    });
}
