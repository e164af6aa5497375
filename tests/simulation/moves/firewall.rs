//! A master whose firewall drops clients, adverts and polls.

use std::time::Duration;

use super::failover::{OUTAGE_LIMIT, undo_limit};
use super::harness::{
    Cluster, FIRST, Interruption, Layout, PollFault, SECOND, for_adjusted_layouts, for_layouts,
};
use crate::vrrp::harness::conf::{ms, secs};

/// The time until a poll shows the old master that its successor has taken over.
pub(super) const POLL_DELAY: Duration = ms(100);
/// For how long the old master stays out of the election after the last report of a master.
const REPORT_VALIDITY: Duration = ms(2500);

/// Returns the time within which the old master replaces a successor that has stopped. The firewall drops the advert
/// with priority 0, so it waits as for a master that has crashed.
pub(super) fn takeover_limit(layout: Layout) -> Duration {
    REPORT_VALIDITY + layout.advert_int * 4
}

fn drop_input_and_wait_for_move(cluster: &mut Cluster) {
    cluster.tolerate_overlap(POLL_DELAY);
    cluster.set_firewall(FIRST, true);
    cluster.wait_for_holder(OUTAGE_LIMIT, SECOND);
}

#[test]
fn the_old_master_stays_out_until_adverts_arrive() {
    for_layouts(20_000, 2, |cluster| {
        drop_input_and_wait_for_move(cluster);
        cluster.run_for(secs(20));
        cluster.set_firewall(FIRST, false);
        cluster.run_for(secs(10));
        assert_eq!(cluster.path(), [FIRST, SECOND]);

        // Only a node that takes part in the election again takes over without waiting for its reports to expire.
        cluster.interrupt(SECOND, Interruption::Restart);
        cluster.wait_for_holder(secs(1), FIRST);
    });
}

#[test]
fn the_old_master_stays_out_across_its_own_interruptions() {
    for_layouts(21_000, 2, |cluster| {
        drop_input_and_wait_for_move(cluster);
        for interruption in Interruption::ALL {
            cluster.run_up_to(secs(3));
            cluster.interrupt(FIRST, interruption);
            cluster.run_for(secs(10));
        }
        assert_eq!(cluster.holders(), [SECOND]);
        assert_eq!(cluster.path(), [FIRST, SECOND]);
    });
}

#[test]
fn the_old_master_stays_out_across_an_upgrade_or_crash_of_the_new_one() {
    for_layouts(22_000, 2, |cluster| {
        drop_input_and_wait_for_move(cluster);
        for interruption in [Interruption::Upgrade, Interruption::VrrpCrash] {
            cluster.run_up_to(secs(3));
            cluster.interrupt(SECOND, interruption);
            cluster.run_for(secs(8));
        }
        assert_eq!(cluster.holders(), [SECOND]);
        assert_eq!(cluster.path(), [FIRST, SECOND]);
    });
}

#[test]
fn the_old_master_stays_out_despite_a_lost_poll_and_a_silent_third_node() {
    for_layouts(25_000, 2, |cluster| {
        cluster.site.polls.insert((FIRST, 2), PollFault::Blocked);
        drop_input_and_wait_for_move(cluster);
        for _ in 0..3 {
            cluster.run_for(secs(4));
            cluster.run_up_to(secs(1));
            cluster.site.polls.insert((FIRST, SECOND), PollFault::Blocked);
            cluster.run_for(secs(1));
            cluster.site.polls.remove(&(FIRST, SECOND));
        }
        cluster.run_for(secs(5));
        assert_eq!(cluster.path(), [FIRST, SECOND]);
    });
}

#[test]
fn the_old_master_takes_over_when_no_node_reports_master() {
    for_adjusted_layouts(
        23_000,
        3,
        |layout| layout.nodes = 2,
        |cluster| {
            drop_input_and_wait_for_move(cluster);
            cluster.run_for(secs(10));
            assert_eq!(cluster.holders(), [SECOND]);

            cluster.tolerate_gap(takeover_limit(cluster.layout()));
            cluster.stop(SECOND);
            cluster.wait_for_holder(secs(10), FIRST);
        },
    );
}

#[test]
fn the_vips_return_once_if_the_successor_is_no_better() {
    for_adjusted_layouts(
        24_000,
        2,
        |layout| layout.nodes = 2,
        |cluster| {
            cluster.site.broken.extend(1..cluster.layout().nodes);
            drop_input_and_wait_for_move(cluster);
            cluster.wait_for_holder(undo_limit(cluster.layout()), FIRST);

            cluster.run_for(secs(30));
            assert_eq!(cluster.path(), [FIRST, SECOND, FIRST]);
        },
    );
}
