//! `drain_connections`, judged by the TCP connections of a simulated client.

use std::time::Duration;

use vrrpd_proto::engine::OperatorAction;
use vrrpd_simulate::lan::{Connection, HostState, SegmentOutcome};

use super::harness::conf::{ms, secs};
use super::harness::drain::comparison;
use super::harness::drain::tally::Size;
use super::harness::handover::cluster::{Cluster, MAINTENANCE, SWITCHOVER, grouped, single};
use super::harness::models::{address, model};

const KEYWORD: &str = "drain_connections 30";
/// The time between two segments of a connection.
const STEP: Duration = ms(10);
/// The longest time for which a healthy connection may lose its segments. TCP retransmits them.
const MAX_STALL: Duration = ms(50);
/// The same for a virtual MAC address without `fast_handover`, which no node accepts until the skew time has passed.
const MAX_VMAC_STALL: Duration = ms(1050);

/// Makes node 0 leave MASTER.
type Departure = fn(&mut Cluster);

/// A pair in which node 0 is MASTER, with a client that opens a connection at every step.
struct Site {
    cluster: Cluster,
    description: String,
    max_stall: Duration,
    /// The connections that must not break, each with the time for which its segments have been lost.
    connections: Vec<(Connection, Duration)>,
}

impl Site {
    fn start(priorities: [u8; 2], is_group: bool, lines: &str) -> Self {
        let configuration = if is_group { grouped } else { single };
        let description = format!("priorities {priorities:?}, group {is_group}, lines {lines:?}");
        let mut cluster = Cluster::start(1, &priorities.map(|priority| configuration(priority, lines)));
        cluster.lan.add_client(address(51), Vec::new());
        cluster.lan.resolve(address(51));
        cluster.lan.run_for(secs(1));
        let has_gap = lines.contains("use_vmac") && !lines.contains("fast_handover");
        let max_stall = if has_gap { MAX_VMAC_STALL } else { MAX_STALL };
        Self { cluster, description, max_stall, connections: Vec::new() }
    }

    fn plain() -> Self {
        Self::start([150, 100], false, KEYWORD)
    }

    /// Returns a site for each combination of the settings that change how the VIP moves.
    fn variants() -> Vec<Self> {
        let mut sites = Vec::new();
        for priorities in [[150, 100], [254, 253]] {
            for is_group in [false, true] {
                for lines in ["", "fast_handover", "use_vmac", "use_vmac\nfast_handover", "version 3"] {
                    for preemption in ["", "nopreempt"] {
                        sites.push(Self::start(
                            priorities,
                            is_group,
                            &format!("{KEYWORD}\n{lines}\n{preemption}"),
                        ));
                    }
                }
            }
        }
        sites
    }

    fn connect(&mut self) -> Connection {
        self.cluster
            .lan
            .connect(address(51))
            .unwrap_or_else(|| panic!("no host accepts: {}", self.description))
    }

    /// Runs for `time`, and asserts that no connection is reset or stalls.
    #[track_caller]
    fn run_with_traffic(&mut self, time: Duration) {
        let end = self.cluster.lan.now() + time;
        while self.cluster.lan.now() < end {
            self.connections.extend(self.cluster.lan.connect(address(51)).map(|new| (new, Duration::ZERO)));
            self.cluster.lan.run_for(STEP);
            for (connection, stall) in &mut self.connections {
                let outcome = self.cluster.lan.segment_outcome(*connection);
                *stall = if outcome == SegmentOutcome::Lost { *stall + STEP } else { Duration::ZERO };
                let is_broken = outcome == SegmentOutcome::Reset || *stall > self.max_stall;
                assert!(!is_broken, "{connection:?} is {outcome:?}: {}", self.description);
            }
        }
    }

    fn close_all(&mut self) {
        for (connection, _) in self.connections.drain(..) {
            self.cluster.lan.disconnect(connection);
        }
    }

    #[track_caller]
    fn assert_master(&mut self, node: usize) {
        assert_eq!(self.cluster.holders(51), [node], "{}", self.description);
        let connection = self.connect();
        assert_eq!(connection.host(), node, "{}", self.description);
        self.cluster.lan.disconnect(connection);
    }

    fn outcome_after(&mut self, time: Duration, connection: Connection) -> SegmentOutcome {
        self.cluster.lan.run_for(time);
        self.cluster.lan.segment_outcome(connection)
    }

    fn has_drain_state(&self) -> [bool; 2] {
        [0, 1].map(|node| self.cluster.lan.hosts()[node].has_drain_state())
    }

    fn is_stopped(&self, node: usize) -> bool {
        self.cluster.lan.hosts()[node].state() == HostState::Stopped
    }
}

#[test]
fn no_connection_is_worse_off_with_drain_connections() {
    comparison::run(Size::Sample);
}

#[test]
fn no_connection_breaks_in_a_move_and_a_move_back_during_the_drain() {
    for mut site in Site::variants() {
        site.run_with_traffic(ms(100));
        site.cluster.send(0, SWITCHOVER);
        site.run_with_traffic(secs(5));
        site.assert_master(1);

        site.cluster.send(1, MAINTENANCE);
        site.run_with_traffic(secs(5));
        site.assert_master(0);

        site.close_all();
        site.cluster.lan.run_for(secs(1));
        assert_eq!(site.has_drain_state(), [false, false], "{}", site.description);
    }
}

#[test]
fn a_stop_waits_for_the_last_connection_and_the_failback_breaks_none() {
    for mut site in Site::variants() {
        site.run_with_traffic(ms(100));
        site.cluster.lan.stop(0).unwrap();
        site.run_with_traffic(secs(3));
        site.assert_master(1);
        assert!(!site.is_stopped(0), "{}", site.description);

        site.close_all();
        site.run_with_traffic(ms(300));
        assert!(site.is_stopped(0) && !site.has_drain_state()[0], "{}", site.description);

        site.cluster.lan.start(0).unwrap();
        site.run_with_traffic(secs(5));
    }
}

#[test]
fn without_the_keyword_a_switchover_breaks_the_connections() {
    let mut site = Site::start([150, 100], false, "");
    let connection = site.connect();
    site.cluster.send(0, SWITCHOVER);
    assert_eq!(site.outcome_after(secs(5), connection), SegmentOutcome::Reset);
    assert_eq!(site.has_drain_state(), [false, false]);
}

#[test]
fn a_drain_resets_what_is_left_when_its_time_is_up() {
    let mut site = Site::plain();
    let connection = site.connect();
    site.cluster.send(0, SWITCHOVER);
    while site.cluster.holders(51) != [1] {
        site.cluster.lan.run_for(STEP);
    }
    assert_eq!(site.outcome_after(ms(29_700), connection), SegmentOutcome::Delivered);
    assert_eq!(site.outcome_after(ms(100), connection), SegmentOutcome::Reset);
    site.cluster.lan.run_for(ms(300));
    assert_eq!(site.has_drain_state(), [false, false]);
}

#[test]
fn a_stop_waits_for_at_most_20_seconds() {
    for is_already_draining in [false, true] {
        let mut site = Site::plain();
        let connection = site.connect();
        if is_already_draining {
            site.cluster.send(0, MAINTENANCE);
            site.cluster.lan.run_for(secs(5));
        }
        site.cluster.lan.stop(0).unwrap();
        assert_eq!(site.outcome_after(secs(19), connection), SegmentOutcome::Delivered);
        assert_eq!(site.outcome_after(secs(1), connection), SegmentOutcome::Reset);
        assert!(site.is_stopped(0));
    }
}

#[test]
fn a_stop_without_a_successor_does_not_drain() {
    for mut site in Site::variants() {
        site.cluster.lan.crash(1).unwrap();
        let connection = site.connect();
        site.cluster.lan.stop(0).unwrap();
        assert_eq!(site.outcome_after(ms(1500), connection), SegmentOutcome::Reset, "{}", site.description);
        assert!(site.is_stopped(0) && !site.has_drain_state()[0], "{}", site.description);
    }
}

#[test]
fn a_switchover_that_no_node_takes_over_breaks_no_connection() {
    for mut site in Site::variants() {
        site.cluster.lan.crash(1).unwrap();
        site.run_with_traffic(ms(100));
        site.cluster.send(0, SWITCHOVER);
        site.run_with_traffic(secs(6));
        site.assert_master(0);
        assert!(!site.has_drain_state()[0], "{}", site.description);
    }
}

#[test]
fn a_failed_switchover_of_the_new_master_does_not_end_its_forwarding() {
    let mut site = Site::start([150, 100], false, &format!("{KEYWORD}\nnopreempt"));
    site.run_with_traffic(ms(100));
    site.cluster.send(0, MAINTENANCE);
    site.run_with_traffic(secs(3));
    site.cluster.send(1, SWITCHOVER);
    site.run_with_traffic(secs(3));
    site.assert_master(1);
}

#[test]
fn a_master_that_leaves_for_a_tracked_file_or_with_release_resets_its_connections() {
    let departures: [(&str, Departure); 5] = [
        ("a lower priority", |cluster| cluster.set_penalty(0, 100)),
        ("FAULT", |cluster| cluster.set_penalty(0, 254)),
        ("a removed instance", |cluster| cluster.lan.reload(0, model("")).unwrap()),
        ("--release", |cluster| cluster.send(0, OperatorAction::SwitchOver { release: true })),
        ("--release --force", |cluster| {
            cluster.send(0, OperatorAction::EnterMaintenance { release: true, force: true })
        }),
    ];
    for (name, depart) in departures {
        for is_group in [false, true] {
            for lines in ["", "fast_handover"] {
                let mut site = Site::start([150, 100], is_group, &format!("{KEYWORD}\n{lines}"));
                let connection = site.connect();
                depart(&mut site.cluster);
                assert_eq!(
                    site.outcome_after(secs(5), connection),
                    SegmentOutcome::Reset,
                    "{name}: {}",
                    site.description
                );
                assert!(!site.has_drain_state()[0], "{name}: {}", site.description);
                site.assert_master(1);
            }
        }
    }
}

#[test]
fn a_master_that_fell_silent_gets_no_forwarded_segments_at_the_default_interval() {
    let mut site = Site::plain();
    let connection = site.connect();
    site.cluster.lan.pause(0).unwrap();
    assert_eq!(site.outcome_after(secs(4), connection), SegmentOutcome::Reset);
    assert_eq!(site.has_drain_state(), [false, false]);
}

#[test]
fn a_draining_node_takes_over_from_a_crashed_successor_and_keeps_its_connections() {
    let mut site = Site::plain();
    let own = site.connect();
    site.cluster.send(0, SWITCHOVER);
    site.cluster.lan.run_for(secs(5));
    let of_successor = site.connect();

    site.cluster.lan.crash(1).unwrap();
    assert_eq!(site.outcome_after(secs(4), own), SegmentOutcome::Delivered);
    assert_eq!(site.cluster.lan.segment_outcome(of_successor), SegmentOutcome::Reset);
    assert_eq!(site.has_drain_state(), [false, false]);
}

#[test]
fn an_upgrade_of_either_node_continues_the_drain_without_extending_it() {
    let mut site = Site::plain();
    site.run_with_traffic(ms(100));
    site.cluster.send(0, MAINTENANCE);
    site.run_with_traffic(secs(5));
    for node in [0, 1] {
        site.cluster.lan.upgrade(node).unwrap();
        site.run_with_traffic(secs(1));
    }

    let (oldest, _) = site.connections[0];
    assert_eq!(site.outcome_after(secs(24), oldest), SegmentOutcome::Delivered);
    assert_eq!(site.outcome_after(secs(3), oldest), SegmentOutcome::Reset);
    assert_eq!(site.has_drain_state(), [false, false]);
}

#[test]
fn a_reload_ends_the_drain_only_if_it_removes_the_keyword() {
    let mut site = Site::plain();
    let connection = site.connect();
    site.cluster.send(0, SWITCHOVER);
    site.cluster.lan.run_for(secs(5));

    site.cluster.lan.reload(0, model(&single(140, KEYWORD))).unwrap();
    site.cluster.lan.reload(1, model(&single(110, KEYWORD))).unwrap();
    assert_eq!(site.outcome_after(secs(1), connection), SegmentOutcome::Delivered);

    site.cluster.lan.reload(0, model(&single(140, ""))).unwrap();
    site.cluster.lan.reload(1, model(&single(110, ""))).unwrap();
    assert_eq!(site.outcome_after(STEP, connection), SegmentOutcome::Reset);
    assert_eq!(site.has_drain_state(), [false, false]);
}

#[test]
fn fast_handover_does_not_cancel_the_drain_of_a_stop_with_a_long_skew_time() {
    let mut site =
        Site::start([150, 100], false, &format!("{KEYWORD}\nfast_handover\nversion 3\nadvert_int 4"));
    let connection = site.connect();
    site.cluster.lan.stop(0).unwrap();
    assert_eq!(site.outcome_after(secs(10), connection), SegmentOutcome::Delivered);
    site.assert_master(1);
}

#[test]
fn the_drain_of_a_stop_ends_when_the_successor_resigns_or_fails() {
    let resigns: Departure = |cluster| cluster.lan.stop(1).unwrap();
    let fails: Departure = |cluster| cluster.lan.crash(1).unwrap();
    for (depart, limit) in [(resigns, ms(300)), (fails, ms(3500))] {
        let mut site = Site::plain();
        let connection = site.connect();
        site.cluster.lan.stop(0).unwrap();
        assert_eq!(site.outcome_after(secs(10), connection), SegmentOutcome::Delivered);

        depart(&mut site.cluster);
        site.cluster.lan.run_for(limit);
        assert!(site.is_stopped(0));
    }
}

#[test]
fn the_successor_of_a_master_that_does_not_drain_stops_forwarding_at_once() {
    for penalty in [100, 254] {
        for lines in ["", "fast_handover"] {
            let mut site = Site::start([150, 100], false, &format!("{KEYWORD}\n{lines}"));
            site.connect();
            site.cluster.set_penalty(0, penalty);
            while !site.cluster.holders(51).contains(&1) {
                site.cluster.lan.run_for(ms(1));
            }
            site.cluster.lan.run_for(ms(25));
            assert_eq!(site.has_drain_state(), [false, false], "{}", site.description);
        }
    }
}

#[test]
fn a_drain_outlasts_a_slow_restart_of_the_vrrp_process_whatever_the_advert_interval() {
    let mut site = Site::start([150, 100], false, &format!("{KEYWORD}\nadvert_int 10"));
    let connection = site.connect();
    site.cluster.send(0, MAINTENANCE);
    while site.cluster.holders(51) != [1] {
        site.cluster.lan.run_for(STEP);
    }
    site.cluster.lan.run_for(secs(1));

    site.cluster.lan.kill_worker(0).unwrap();
    site.cluster.lan.run_for(ms(1500));
    site.cluster.lan.respawn_worker(0).unwrap();
    assert_eq!(site.outcome_after(secs(20), connection), SegmentOutcome::Delivered);
}

#[test]
fn a_preemption_of_a_sync_group_does_not_end_the_hold_of_a_third_node() {
    for seed in 0..20 {
        let mut cluster = Cluster::start(seed, &[150, 100, 50].map(|priority| grouped(priority, KEYWORD)));
        cluster.command(SWITCHOVER);
        assert_eq!(cluster.holders(51), [1]);

        cluster.lan.reload(2, model(&grouped(120, KEYWORD))).unwrap();
        cluster.lan.run_for(secs(20));
        assert_eq!([cluster.holders(51), cluster.holders(52)], [[2], [2]], "seed {seed}");
    }
}

/// Returns the configuration of a node with two unicast instances that share a VRID. Their VIPs end in 51 and 52.
fn sharing_a_vrid(node: u8, priority: u8) -> String {
    let mut text = String::new();
    for (name, vip, first_source) in [("VI", address(51), 10), ("VJ", address(52), 20)] {
        let (source, peer) = (address(first_source + node), address(first_source + 1 - node));
        text += &format!(
            "vrrp_instance {name} {{\n interface eth0\n virtual_router_id 51\n priority {priority}\n {KEYWORD}\n \
             unicast_src_ip {source}\n unicast_peer {{\n {peer}\n }}\n virtual_ipaddress {{\n {vip}/24\n }}\n}}\n"
        );
    }
    text
}

#[test]
fn instances_that_share_a_vrid_drain_independently() {
    let vips = [address(51), address(52)];
    for (first, second) in [(0, 1), (1, 0)] {
        let mut cluster = Cluster::start(1, &[sharing_a_vrid(0, 150), sharing_a_vrid(1, 100)]);
        for vip in vips {
            cluster.lan.add_client(vip, Vec::new());
            cluster.lan.resolve(vip);
        }
        cluster.lan.run_for(secs(1));
        let connections = vips.map(|vip| cluster.lan.connect(vip).unwrap());

        cluster.lan.stop(0).unwrap();
        cluster.lan.run_for(secs(8));
        assert_eq!(connections.map(|one| cluster.lan.segment_outcome(one)), [SegmentOutcome::Delivered; 2]);

        cluster.lan.disconnect(connections[first]);
        cluster.lan.run_for(secs(8));
        assert_eq!(cluster.lan.segment_outcome(connections[second]), SegmentOutcome::Delivered);
    }
}
