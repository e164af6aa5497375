//! The verification and undo of the moves that operators request.

use vrrpd_control::Outcome;
use vrrpd_control::api::MoveState;
use vrrpd_control::moves::MoveKind;
use vrrpd_proto::health::Code;
use vrrpd_proto::vrrp::AdminState;

use super::harness::{FIRST, Layout, SECOND, for_adjusted_layouts, for_layouts};
use crate::vrrp::harness::conf::secs;

/// A command's move is undone only if no notify script has acted.
fn allow_undo(layout: &mut Layout) {
    layout.has_scripts = false;
}

#[track_caller]
fn assert_state(outcome: &Outcome, expected: &MoveState) {
    assert!(matches!(outcome, Outcome::Moved { state, .. } if state == expected), "{outcome:?}");
}

#[test]
fn a_move_to_a_healthy_node_is_verified() {
    for_layouts(30_000, 4, |cluster| {
        let id = cluster.command(FIRST, MoveKind::Switchover);
        assert_state(&cluster.outcome(id), &MoveState::Verified);
        cluster.run_for(secs(10));
        assert_eq!(cluster.path(), [FIRST, SECOND]);
    });
}

#[test]
fn a_move_to_a_broken_node_is_undone() {
    for kind in [MoveKind::Switchover, MoveKind::MaintenanceOn] {
        for_adjusted_layouts(31_000, 2, allow_undo, |cluster| {
            cluster.site.broken.insert(SECOND);
            let id = cluster.command(FIRST, kind);
            assert_state(&cluster.outcome(id), &MoveState::Undone);

            cluster.run_for(secs(15));
            assert_eq!(cluster.path(), [FIRST, SECOND, FIRST]);
            assert_eq!(cluster.admin_state(FIRST), AdminState::Ordinary);
            assert!(cluster.warns(FIRST, Code::MoveFailed));
            assert!(cluster.failovers().is_empty());
        });
    }
}

#[test]
fn maintenance_is_undone_if_the_new_master_fails_during_the_drain() {
    let adjust = |layout: &mut Layout| {
        allow_undo(layout);
        layout.has_drain = true;
    };
    for_adjusted_layouts(32_000, 2, adjust, |cluster| {
        cluster.connect_client();
        let id = cluster.command(FIRST, MoveKind::MaintenanceOn);
        assert_state(&cluster.outcome(id), &MoveState::Verified);

        cluster.run_up_to(secs(10));
        cluster.site.broken.insert(SECOND);
        cluster.wait_for_holder(secs(15), FIRST);
        cluster.run_for(secs(10));
        assert_eq!(cluster.path(), [FIRST, SECOND, FIRST]);
        assert_eq!(cluster.admin_state(FIRST), AdminState::Ordinary);
    });
}

fn add_drain_script(layout: &mut Layout) {
    allow_undo(layout);
    layout.has_drain = true;
    layout.has_drain_script = true;
}

#[test]
fn notify_drain_does_not_run_for_a_move_that_is_undone() {
    for_adjusted_layouts(34_000, 4, add_drain_script, |cluster| {
        cluster.connect_client();
        cluster.site.broken.insert(SECOND);
        let id = cluster.command(FIRST, MoveKind::MaintenanceOn);
        assert_state(&cluster.outcome(id), &MoveState::Undone);

        cluster.run_for(secs(30));
        assert_eq!(cluster.drain_scripts(), 0);
    });
}

#[test]
fn notify_drain_runs_once_the_new_master_answers_the_client_probe() {
    for_adjusted_layouts(35_000, 4, add_drain_script, |cluster| {
        cluster.connect_client();
        cluster.site.broken.insert(SECOND);
        let id = cluster.command(FIRST, MoveKind::MaintenanceOn);
        cluster.wait_for_holder(secs(10), SECOND);
        cluster.run_for(secs(1));
        assert_eq!(cluster.drain_scripts(), 0);

        cluster.site.broken.clear();
        assert_state(&cluster.outcome(id), &MoveState::Verified);
        cluster.wait_for(secs(1), "notify_drain", |cluster| cluster.drain_scripts() > 0);
        cluster.run_for(secs(30));
        assert_eq!(cluster.drain_scripts(), 1);
    });
}

#[test]
fn a_repeated_command_waits_for_the_first() {
    for_adjusted_layouts(33_000, 1, allow_undo, |cluster| {
        cluster.site.broken.extend(1..cluster.layout().nodes);
        let first = cluster.command(FIRST, MoveKind::MaintenanceOn);
        cluster.wait_for_holder(secs(10), SECOND);
        cluster.run_up_to(secs(3));

        let repeated = cluster.command(FIRST, MoveKind::MaintenanceOn);
        assert_state(&cluster.outcome(first), &MoveState::Undone);
        assert!(!cluster.has_outcome(repeated));

        assert!(!cluster.outcome(repeated).is_success());
    });
}

#[test]
fn maintenance_does_not_end_on_a_node_that_fails_its_own_test() {
    let adjust = |layout: &mut Layout| {
        layout.has_own_tests = true;
        layout.has_scripts = false;
    };
    for_adjusted_layouts(37_000, 2, adjust, |cluster| {
        let id = cluster.command(FIRST, MoveKind::MaintenanceOn);
        assert!(cluster.outcome(id).is_success());

        cluster.site.failing.insert(FIRST);
        let id = cluster.command(FIRST, MoveKind::MaintenanceOff);
        assert!(format!("{:?}", cluster.outcome(id)).contains("this node fails its own test"));
        assert_eq!(cluster.admin_state(FIRST), AdminState::Maintenance);
        assert_eq!(cluster.path(), [FIRST, SECOND]);
    });
}
