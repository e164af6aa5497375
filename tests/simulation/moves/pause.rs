//! `maintenance pause` on every node.

use vrrpd_control::moves::MoveKind;

use super::failover::OUTAGE_LIMIT;
use super::harness::{Cluster, FIRST, Interruption, Layout, SECOND, Service, for_adjusted_layouts};
use crate::vrrp::harness::conf::secs;

fn shipped_pair(layout: &mut Layout) {
    layout.nodes = 2;
    layout.follow_recipe();
    layout.make_first_preempt();
}

fn is_paused_everywhere(cluster: &Cluster) -> bool {
    (0..cluster.layout().nodes).all(|node| cluster.is_paused(node))
}

fn is_paused_nowhere(cluster: &Cluster) -> bool {
    !(0..cluster.layout().nodes).any(|node| cluster.is_paused(node))
}

fn resume(cluster: &mut Cluster) {
    for node in 0..cluster.layout().nodes {
        cluster.force_end_of_maintenance(node);
    }
}

#[test]
fn a_failing_service_moves_the_vips_only_after_the_pause() {
    for_adjusted_layouts(70_000, 4, Layout::follow_recipe, |cluster| {
        cluster.pause();
        for service in [Service::Dead, Service::Up, Service::Hung] {
            cluster.set_service(FIRST, service);
            cluster.run_for(secs(15));
        }
        assert_eq!(cluster.path(), [FIRST]);
        assert!(is_paused_everywhere(cluster));

        resume(cluster);
        cluster.wait_for_holder(secs(3), SECOND);
        assert!(!cluster.is_paused(FIRST));
    });
}

#[test]
fn a_failing_client_probe_moves_the_vips_only_after_the_pause() {
    for_adjusted_layouts(71_000, 3, shipped_pair, |cluster| {
        cluster.pause();
        cluster.interrupt(FIRST, Interruption::Upgrade);
        cluster.site.broken.insert(FIRST);
        cluster.run_for(OUTAGE_LIMIT * 2);
        assert_eq!(cluster.path(), [FIRST]);
        assert!(is_paused_everywhere(cluster));

        resume(cluster);
        cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
    });
}

#[test]
fn a_restart_of_the_master_does_not_leave_the_vips_on_a_dead_backup() {
    for_adjusted_layouts(72_000, 3, shipped_pair, |cluster| {
        cluster.pause();
        cluster.set_service(SECOND, Service::Dead);
        cluster.run_for(secs(3));

        cluster.interrupt(FIRST, Interruption::Restart);
        cluster.run_for(secs(10));
        assert_eq!(cluster.path(), [FIRST, SECOND, FIRST]);
        assert!(is_paused_nowhere(cluster));
    });
}

#[test]
fn a_hiccup_of_the_master_ends_the_pause_of_the_backup() {
    for_adjusted_layouts(76_000, 3, shipped_pair, |cluster| {
        cluster.pause();
        cluster.set_service(SECOND, Service::Dead);
        cluster.run_for(secs(3));

        cluster.tolerate_overlap(secs(2));
        cluster.freeze(FIRST, secs(1));
        cluster.run_for(secs(10));
        assert_eq!(cluster.holders(), [FIRST]);
        assert!(!cluster.is_paused(SECOND));

        // A master that has stayed MASTER still has its pause, which must not keep the VIPs there.
        cluster.set_service(SECOND, Service::Up);
        cluster.set_service(FIRST, Service::Dead);
        cluster.wait_for_holder(secs(3), SECOND);
        cluster.run_for(secs(1));
        assert!(is_paused_nowhere(cluster));
    });
}

#[test]
fn a_restart_of_the_backup_does_not_end_the_pause() {
    for_adjusted_layouts(73_000, 3, shipped_pair, |cluster| {
        cluster.pause();
        cluster.set_service(FIRST, Service::Dead);
        for interruption in Interruption::ALL {
            cluster.interrupt(SECOND, interruption);
            cluster.run_for(secs(5));
        }
        assert_eq!(cluster.path(), [FIRST]);
        assert!(is_paused_everywhere(cluster));
    });
}

#[test]
fn a_move_ends_the_pause_on_a_node_that_takes_no_part_in_it() {
    let three_nodes = |layout: &mut Layout| {
        layout.nodes = 3;
        layout.follow_recipe();
    };
    for_adjusted_layouts(74_000, 4, three_nodes, |cluster| {
        cluster.pause();
        cluster.interrupt(FIRST, Interruption::Restart);
        cluster.run_for(secs(10));
        assert!(is_paused_nowhere(cluster));
    });
}

#[test]
fn a_switchover_moves_the_vips_and_ends_the_pause() {
    for_adjusted_layouts(75_000, 3, shipped_pair, |cluster| {
        cluster.pause();
        let id = cluster.command(FIRST, MoveKind::Switchover);
        let outcome = cluster.outcome(id);
        assert!(outcome.is_success(), "{outcome:?}");
        cluster.run_for(secs(3));
        assert_eq!(cluster.path(), [FIRST, SECOND]);
        assert!(is_paused_nowhere(cluster));
    });
}
