//! The simulated client, its neighbor cache and the switch: which master a client follows, and for how long it waits.

use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_simulate::lan::{HostState, RequestOutcome, ScriptBehavior, ScriptEffect};

use super::harness::conf::{ms, secs};
use super::harness::handover::cluster::{Cluster, single};
use super::harness::models::address;
use super::harness::seeds::seeds;

const CHECK: &str = "service";
/// The skew time at priority 100, and the transit times of an advert and an announcement.
const SKEW_OUTAGE: Duration = Duration::from_micros(609_375 + 200);

fn with_client(seed: u64, priorities: &[u8], lines: &str) -> Cluster {
    let configurations: Vec<_> = priorities.iter().map(|priority| single(*priority, lines)).collect();
    let mut cluster = Cluster::start(seed, &configurations);
    cluster.lan.add_client(address(51), vec![CHECK.to_owned()]);
    cluster.lan.run_for(secs(1));
    assert_eq!(outcome(&cluster), RequestOutcome::Answered);
    cluster
}

fn outcome(cluster: &Cluster) -> RequestOutcome {
    cluster.lan.client(address(51)).unwrap().timeline().last().unwrap().1.clone()
}

fn unanswered_since(cluster: &Cluster, start: Instant) -> Duration {
    cluster.lan.client(address(51)).unwrap().unanswered_between(start, cluster.lan.now())
}

/// Stops node 0, and returns for how long the client is unanswered in the next minute.
fn outage_of_a_stop(cluster: &mut Cluster) -> Duration {
    let start = cluster.lan.now();
    cluster.stop(0);
    cluster.lan.run_until(start + secs(60));
    unanswered_since(cluster, start)
}

#[test]
fn a_client_follows_the_announcement_of_a_new_master() {
    assert_eq!(outage_of_a_stop(&mut with_client(1, &[150, 100], "")), SKEW_OUTAGE);
}

#[test]
fn without_announcements_a_client_waits_until_its_cache_entry_fails_unless_the_mac_address_moves() {
    for (lines, expected) in [("", 38_000), ("use_vmac", 609)] {
        let mut cluster = with_client(1, &[150, 100], lines);
        cluster.lan.network.drops_announcements = true;
        assert_eq!(outage_of_a_stop(&mut cluster).as_millis(), expected, "{lines}");
    }
}

#[test]
fn the_switch_keeps_the_virtual_mac_address_on_the_old_port_until_a_frame_moves_it() {
    let mut cluster = with_client(1, &[150, 100], "use_vmac\n vmac_xmit_base");
    cluster.lan.network.drops_announcements = true;
    assert_eq!(outage_of_a_stop(&mut cluster).as_secs(), 38);
}

#[test]
fn a_stopping_master_keeps_its_vmac_until_the_successor_advertises_and_for_at_most_a_second() {
    let cases = [
        (&[150, 100][..], "use_vmac", 0, ms(610)),
        (&[150], "use_vmac", 0, secs(1)),
        (&[150, 100], "use_vmac\n version 3\n advert_int 5", 0, secs(1)),
        (&[150, 100], "use_vmac", 1, Duration::ZERO),
        (&[150, 100], "", 0, Duration::ZERO),
    ];
    for (priorities, lines, node, expected) in cases {
        let mut cluster = with_client(1, priorities, lines);
        let interfaces = cluster.lan.hosts()[node].links().count();
        cluster.lan.stop(node).unwrap();
        assert_eq!(cluster.lan.hosts()[node].addresses().count(), 0, "{lines}");
        if !expected.is_zero() {
            cluster.lan.run_for(expected - ms(1));
            assert_eq!(cluster.lan.hosts()[node].links().count(), interfaces, "{lines}");
            cluster.lan.run_for(ms(1));
        }
        assert_eq!(cluster.lan.hosts()[node].state(), HostState::Stopped, "{lines}");
        assert_eq!(cluster.lan.hosts()[node].links().count(), 1, "{lines}");
    }
}

#[test]
fn a_client_waits_for_a_script_that_restarts_the_service() {
    let mut cluster = with_client(1, &[150, 100], "notify_master /restart");
    let effect = ScriptEffect::RestartService(CHECK.to_owned());
    cluster.lan.define_script("/restart", ScriptBehavior { duration: secs(2), effect });
    assert_eq!(outage_of_a_stop(&mut cluster).as_millis(), 2_609);
}

#[test]
fn a_resource_that_is_released_too_late_is_lost() {
    for (release_time, expected) in
        [(100, RequestOutcome::Answered), (700, RequestOutcome::NoResource { host: 1 })]
    {
        let mut cluster = with_client(1, &[150, 100], "notify_master /acquire\n notify_stop /release");
        let acquire = ScriptBehavior { duration: ms(1), effect: ScriptEffect::AcquireResource };
        let release = ScriptBehavior { duration: ms(release_time), effect: ScriptEffect::ReleaseResource };
        cluster.lan.define_script("/acquire", acquire);
        cluster.lan.define_script("/release", release);

        // Node 0 acquires the resource when it preempts node 1.
        cluster.set_penalty(0, 60);
        cluster.settle();
        cluster.lan.crash(1).unwrap();
        cluster.set_penalty(0, 0);
        cluster.settle();
        cluster.lan.start(1).unwrap();
        cluster.settle();
        assert_eq!(outcome(&cluster), RequestOutcome::Answered);

        outage_of_a_stop(&mut cluster);
        assert_eq!(outcome(&cluster), expected);
    }
}

#[test]
fn after_a_split_brain_the_client_ends_at_the_surviving_master() {
    for seed in seeds(200) {
        let lines = ["", "use_vmac", "fast_handover", "use_vmac\n fast_handover"][seed as usize % 4];
        let priorities = if seed % 3 == 0 { &[150, 100, 50][..] } else { &[150, 100] };
        let mut cluster = with_client(seed, priorities, lines);
        let lan = &mut cluster.lan;
        lan.network.is_tapped = true;
        lan.network.jitter = ms(2);

        for _ in 0..6 {
            let (one, other) = (lan.random.below(priorities.len()), lan.random.below(priorities.len()));
            match lan.random.below(5) {
                0 => lan.network.cut(0, one, other),
                1 => lan.network.partition(0, &[&[one]]),
                2 => lan.network.firewalls.push(one),
                3 => lan.resolve(address(51)),
                _ => lan.network.heal(),
            }
            let time = lan.random.up_to(secs(15));
            lan.run_for(time);
        }
        lan.network.heal();
        lan.network.firewalls.clear();
        // One advert interval ends the split brain. If announcements cross, the one 5 s later corrects the client.
        lan.run_for(ms(6_100));

        let healed = lan.now();
        lan.run_for(secs(60));
        assert_eq!(cluster.holders(51), [0], "seed {seed}");
        assert_eq!(unanswered_since(&cluster, healed), Duration::ZERO, "seed {seed}");
    }
}
