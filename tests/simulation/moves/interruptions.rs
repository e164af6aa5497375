//! A restart, an upgrade or a crash of the VRRP process on either node, at a random time during an automatic switchover.

use std::time::Duration;

use vrrpd_proto::health::Code;

use super::failover::{OUTAGE_LIMIT, undo_limit};
use super::firewall::{POLL_DELAY, takeover_limit};
use super::harness::{Cluster, FIRST, Interruption, SECOND, for_layouts};
use crate::vrrp::harness::conf::secs;

/// Runs `test` with each interruption of each of the two nodes.
fn for_interruptions(first: u64, count: u64, test: impl Fn(&mut Cluster, usize, Interruption)) {
    let mut first = first;
    for interruption in Interruption::ALL {
        for node in [FIRST, SECOND] {
            for_layouts(first, count, |cluster| test(cluster, node, interruption));
            first += 100;
        }
    }
}

/// Interrupts `node` at a random time within `window` after the automatic switchover has begun.
fn interrupt_move(cluster: &mut Cluster, window: Duration, node: usize, interruption: Interruption) {
    if node == FIRST && interruption == Interruption::VrrpCrash {
        // The new process cannot know whether an unheard successor has taken over, so it releases the VIPs at once.
        cluster.tolerate_gap(cluster.layout().advert_int);
    }

    cluster.wait_for(OUTAGE_LIMIT, "the switchover", |cluster| !cluster.failovers().is_empty());
    cluster.run_up_to(window);
    cluster.interrupt(node, interruption);
}

#[test]
fn an_outage_of_the_master_ends_despite_an_interruption() {
    for_interruptions(40_000, 2, |cluster, node, interruption| {
        cluster.site.broken.insert(FIRST);
        let window = cluster.layout().advert_int;
        interrupt_move(cluster, window, node, interruption);

        // If the VIPs have returned, a script may be starting the service for the next 30 s.
        cluster.run_for(secs(5));
        let limit = OUTAGE_LIMIT + secs(if cluster.layout().has_scripts { 30 } else { 0 });
        cluster.wait_for(limit, "the end of the outage", |cluster| !cluster.holders().contains(&FIRST));
        cluster.run_for(secs(10));
        assert_ne!(cluster.holder(), FIRST);
    });
}

#[test]
fn failing_trials_come_to_rest_despite_an_interruption() {
    for_interruptions(41_000, 1, |cluster, node, interruption| {
        cluster.site.broken.extend(0..cluster.layout().nodes);
        interrupt_move(cluster, secs(8), node, interruption);

        // The interruption may end a verification or a backoff, and each master then tries each other node once.
        let nodes = u32::try_from(cluster.layout().nodes).unwrap();
        cluster.run_for((OUTAGE_LIMIT + undo_limit(cluster.layout())) * nodes);
        let is_in_backoff = |cluster: &Cluster| {
            let holders = cluster.holders();
            let without_word = cluster.layout().without_word;
            matches!(holders[..], [holder] if cluster.warns(holder, Code::FailoverSuspended) || without_word.contains(&holder))
        };
        cluster.wait_for(undo_limit(cluster.layout()), "a backoff", is_in_backoff);
    });
}

#[test]
fn a_firewall_leaves_no_second_master_despite_an_interruption() {
    for_interruptions(42_000, 1, |cluster, node, interruption| {
        cluster.set_firewall(FIRST, true);
        cluster.tolerate_overlap(POLL_DELAY);
        let window = cluster.layout().advert_int;
        interrupt_move(cluster, window, node, interruption);
        if node == SECOND && interruption == Interruption::Restart {
            cluster.tolerate_gap(takeover_limit(cluster.layout()));
        }

        cluster.run_for(secs(20));
        assert_eq!(cluster.holders().len(), 1);
    });
}
