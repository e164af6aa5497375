//! `fast_handover`: planned moves without a gap, and the election that a master calls when its priority falls.

use std::time::Duration;

use vrrpd_proto::engine::{MoveMethod, OperatorAction, OperatorReply, TargetOutcome};
use vrrpd_simulate::lan::{Flow, LossModel};

use super::harness::client::comparison::{self, Verdict};
use super::harness::client::loss::SingleLosses;
use super::harness::client::scenario::{Event, Scenario, TimedEvent};
use super::harness::client::site::{Scripts, Site};
use super::harness::conf::{ms, secs};
use super::harness::handover::cluster::{Cluster, MAINTENANCE, SWITCHOVER, grouped, single};
use super::harness::handover::random;
use super::harness::models::{SERVICES, address, instance, model};

const FAST: &str = "fast_handover";
const FAST_NOPREEMPT: &str = "fast_handover\n nopreempt";
const RELEASE: OperatorAction = OperatorAction::SwitchOver { release: true };
/// The skew time at priority 100, followed by an overlap that the successor's announcement shortens.
const HANDOVER_TIME: Duration = ms(615);

fn pair(master: &str, backup: &str) -> Cluster {
    Cluster::start(1, &[single(150, master), single(100, backup)])
}

/// Returns a configuration with the track script `check`.
fn checked(priority: u8, weight: i32, lines: &str) -> String {
    format!("vrrp_script check {{\n script /bin/true\n interval 0.1\n weight {weight}\n}}\n")
        + &instance("VI", 51, "eth0", priority, &format!("track_script {{\n check\n}}\n{lines}"))
}

fn count_releases(cluster: &Cluster) -> usize {
    cluster.record().releases().len()
}

/// Returns the number of elections that node 0 has called, each for all its instances.
fn count_calls(cluster: &Cluster) -> usize {
    count_releases(cluster) / 3 / cluster.lan.hosts()[0].model().instances.len()
}

#[track_caller]
fn assert_uninterrupted(cluster: &Cluster, holder: usize) {
    assert_eq!(cluster.holders(51), [holder]);
    assert_eq!(cluster.record().longest_outage(), Duration::ZERO);
    assert!(cluster.record().longest_overlap() < ms(100));
}

#[test]
fn the_keyword_covers_a_whole_sync_group_but_no_instance_with_services() {
    let global = "global_defs {\n @vrrpd fast_handover\n}\n";
    let second = instance("VJ", 52, "eth0", 100, "");
    for (text, expected) in [
        (single(100, "") + &second, [false, false]),
        (single(100, FAST) + &second, [true, false]),
        (single(100, "fast_handover off") + &second + global, [false, true]),
        (single(100, FAST) + &second + global + SERVICES, [false, true]),
        (grouped(100, FAST).replacen(FAST, "", 1), [true, true]),
    ] {
        let enabled: Vec<_> = model(&text).instances.iter().map(|instance| instance.fast_handover).collect();
        assert_eq!(enabled, expected, "{text}");
    }
}

#[test]
fn a_stop_is_silent_and_keeps_the_vip_until_the_successor_has_it() {
    let mut cluster = pair("fast_handover\n garp_master_refresh 1", "preempt_delay 60");
    assert_eq!(cluster.stop(0), HANDOVER_TIME);
    assert_uninterrupted(&cluster, 1);
    assert_eq!(cluster.record().actions(), "0 0 0 VI:Stopped remove probe");

    let mut control = pair("", "");
    control.stop(0);
    control.settle();
    assert!(control.record().longest_outage() > ms(600));
}

#[test]
fn a_sync_group_is_notified_at_once_and_released_together() {
    let mut cluster = Cluster::start(1, &[grouped(150, FAST), grouped(100, "")]);
    cluster.stop(0);
    assert_uninterrupted(&cluster, 1);
    assert_eq!(
        cluster.record().actions(),
        "0 0 0 0 0 0 VI:Stopped VJ:Stopped G:Stopped remove probe remove probe"
    );
}

#[test]
fn each_instance_of_a_stopping_daemon_waits_only_for_its_own_successor() {
    let master =
        single(250, FAST) + &instance("VJ", 52, "eth0", 250, FAST) + &instance("VK", 53, "eth0", 250, "");
    let backup = single(100, "") + &instance("VJ", 52, "eth0", 240, "");
    let mut cluster = Cluster::start(1, &[master, backup]);
    assert_eq!(cluster.stop(0), HANDOVER_TIME);
    assert_uninterrupted(&cluster, 1);
    assert_eq!(
        cluster.record().actions(),
        "0 0 0 0 0 0 0 remove VI:Stopped VJ:Stopped VK:Stopped remove probe remove probe"
    );
}

#[test]
fn a_lost_priority_0_advert_delays_no_backup() {
    for configuration in [single, grouped] {
        for (action, expected_outage) in [(None, ms(0)), (Some(SWITCHOVER), ms(0)), (Some(RELEASE), ms(609))]
        {
            let mut cluster =
                Cluster::start(1, &[configuration(150, FAST_NOPREEMPT), configuration(100, "")]);
            cluster.lan.network.loss_model = Some(Box::new(SingleLosses::new(1, 1_000)));
            match action {
                Some(action) => cluster.send(0, action),
                None => cluster.lan.stop(0).unwrap(),
            }
            cluster.lan.network.loss_model = None;
            cluster.settle();
            assert_eq!(cluster.holders(51), [1]);
            assert_eq!(cluster.record().longest_outage().as_millis(), expected_outage.as_millis());
        }
    }
}

#[test]
fn the_successors_announcement_stands_in_for_its_lost_advert() {
    for configuration in [single, grouped] {
        let mut cluster = Cluster::start(1, &[configuration(150, FAST_NOPREEMPT), configuration(100, "")]);
        cluster.lan.network.loss_model = Some(Box::new(SingleLosses::new(1, 1_000)));
        assert!(matches!(cluster.command(SWITCHOVER), TargetOutcome::Moved(..)));
        assert_uninterrupted(&cluster, 1);
        assert!(!cluster.record().actions().contains("Entered(Master)"), "{}", cluster.record().actions());
    }
}

#[derive(Debug)]
struct NoAnnouncements;

impl LossModel for NoAnnouncements {
    fn loses(&mut self, flow: Flow) -> bool {
        matches!(flow, Flow::Neighbor { .. })
    }
}

#[test]
fn the_overlap_allows_for_the_rules_of_a_drain_until_the_successor_announces_the_vip() {
    const DRAINING: &str = "fast_handover\n drain_connections 60";
    for (lines, is_announced, expected) in [(FAST, false, 50), (DRAINING, false, 550), (DRAINING, true, 5)] {
        let mut cluster = pair(lines, lines);
        if !is_announced {
            cluster.lan.network.loss_model = Some(Box::new(NoAnnouncements));
        }
        cluster.set_penalty(0, 60);
        cluster.lan.run_for(secs(3));
        assert_eq!(cluster.holders(51), [1]);

        let overlap = cluster.record().longest_overlap();
        assert!((ms(expected)..ms(expected + 5)).contains(&overlap), "{lines}: {overlap:?}");
    }
}

#[test]
fn every_instance_sends_its_first_priority_0_advert_ahead_of_the_repetitions() {
    let mut cluster = Cluster::start(1, &[single(150, FAST) + &instance("VJ", 52, "eth0", 150, FAST)]);
    cluster.stop(0);
    let vrids: Vec<u8> = cluster.record().releases().iter().map(|release| release.vrid).collect();
    assert_eq!(vrids, [51, 52, 51, 52, 51, 52]);
}

#[test]
fn a_stop_without_a_peer_waits_about_one_interval_and_less_than_two_seconds() {
    for (interval, expected) in [("0.1", 100..160), ("1", 1_000..1_060), ("30", 1_500..2_000)] {
        let lines = format!("{FAST}\n version 3\n advert_int {interval}");
        let waited = Cluster::start(1, &[grouped(150, &lines)]).stop(0);
        assert!(expected.contains(&waited.as_millis()), "{interval}: {waited:?}");
    }
}

#[test]
fn a_backup_and_a_daemon_that_keeps_its_vips_stop_at_once() {
    assert_eq!(pair(FAST, FAST).stop(1), Duration::ZERO);

    let mut cluster = pair(FAST, FAST);
    let mut keeping = model(&single(150, FAST));
    keeping.global.process.keep_at_stop = true;
    cluster.lan.reload(0, keeping).unwrap();
    assert_eq!(cluster.stop(0), Duration::ZERO);
}

#[test]
fn higher_prio_send_advert_ends_the_overlap_with_a_losing_advert() {
    let mut cluster = pair("fast_handover\n higher_prio_send_advert", "");
    cluster.stop(0);
    cluster.settle();
    assert_eq!(cluster.record().actions(), "0 0 0 VI:Stopped 1 remove probe");
    assert_uninterrupted(&cluster, 1);
}

#[test]
fn a_switchover_or_maintenance_that_would_release_first_has_no_gap() {
    let owner = instance("VI", 51, "eth0", 255, "fast_handover\n owner_ignore_adverts");
    for master in [single(150, FAST_NOPREEMPT), owner] {
        for (action, reason) in [(SWITCHOVER, "switchover"), (MAINTENANCE, "maintenance")] {
            let mut cluster = Cluster::start(1, &[master.clone(), single(100, "nopreempt")]);
            cluster.send(0, action);
            cluster.lan.run_for(HANDOVER_TIME);
            let replies = cluster.lan.take_replies(0);
            let [(_, OperatorReply::Ended(outcomes))] = &replies[..] else { panic!("{replies:?}") };
            assert!(matches!(outcomes[..], [(_, TargetOutcome::Moved(..))]), "{outcomes:?}");
            assert_uninterrupted(&cluster, 1);
            assert_eq!(
                cluster.record().actions(),
                format!("0 0 0 VI:Entered(Backup) remove history:{reason} probe")
            );
        }
    }
}

#[test]
fn a_switchover_that_no_node_takes_resumes_and_notifies_master_again() {
    let mut cluster = Cluster::start(1, &[grouped(150, FAST_NOPREEMPT)]);
    assert!(matches!(cluster.command(MAINTENANCE), TargetOutcome::NoPeerTookOver(_, MoveMethod::Offer)));
    let offer = "0 0 0 VI:Entered(Backup) 0 0 0 VJ:Entered(Backup) G:Entered(Backup)";
    let resumption = "150 announce VI:Entered(Master) 150 announce VJ:Entered(Master) G:Entered(Master)";
    assert!(cluster.record().actions().starts_with(&format!("{offer} {resumption} 150 150")));
    assert_uninterrupted(&cluster, 0);
    assert!(cluster.lan.hosts()[0].admin_states().is_empty());

    let forced = OperatorAction::EnterMaintenance { release: false, force: true };
    assert!(matches!(cluster.command(forced), TargetOutcome::ForcedOut(_)));
    assert!(cluster.holders(51).is_empty());
}

#[test]
fn a_successor_with_failing_checks_is_refused_without_a_gap() {
    let mut cluster = Cluster::start(1, &[150, 100].map(|priority| checked(priority, -60, FAST_NOPREEMPT)));
    cluster.lan.set_check(1, "check", false).unwrap();
    cluster.settle();
    assert!(matches!(cluster.command(SWITCHOVER), TargetOutcome::PeerDegraded { is_back: true, .. }));
    assert_uninterrupted(&cluster, 0);
    assert!(!cluster.record().actions().contains("remove"));
    assert!(cluster.record().actions().contains("VI:Entered(Master)"), "a script must undo the peer's");
}

#[test]
fn the_release_option_and_a_fault_still_release_first() {
    let mut cluster = pair(FAST_NOPREEMPT, "");
    cluster.send(0, RELEASE);
    assert!(cluster.holders(51).is_empty());

    let mut cluster = Cluster::start(1, &[checked(150, 0, FAST_NOPREEMPT), single(100, "")]);
    cluster.send(0, SWITCHOVER);
    cluster.lan.set_check(0, "check", false).unwrap();
    cluster.lan.run_for(ms(300));
    assert!(cluster.holders(51).is_empty());
    assert_eq!(count_releases(&cluster), 3, "a later one would delay the backup");
}

#[test]
fn a_stop_or_reload_does_not_disturb_a_switchover() {
    let mut cluster = pair(FAST_NOPREEMPT, "");
    cluster.send(0, SWITCHOVER);
    cluster.lan.run_for(ms(300));
    cluster.lan.reload(0, model(&single(160, FAST_NOPREEMPT))).unwrap();
    assert_eq!(cluster.stop(0), HANDOVER_TIME - ms(300));
    assert_uninterrupted(&cluster, 1);
    assert!(cluster.record().actions().ends_with("0 VI:Entered(Backup) VI:Stopped remove probe"));
}

/// Lowers the priority of node 0, and runs until node 1 also has the VIP.
fn run_until_overlap(cluster: &mut Cluster) {
    let began = cluster.lan.now();
    cluster.set_penalty(0, 60);
    while cluster.holders(51) != [0, 1] {
        assert!(cluster.lan.now().since(began) < HANDOVER_TIME, "node 1 has not taken over");
        cluster.lan.run_for(ms(1));
    }
}

#[test]
fn a_successor_that_stops_during_the_overlap_hands_the_vip_back_without_a_gap() {
    for configuration in [single, grouped] {
        for lines in [FAST, "fast_handover\n higher_prio_send_advert"] {
            let mut cluster = Cluster::start(1, &[configuration(150, lines), configuration(100, lines)]);
            run_until_overlap(&mut cluster);
            cluster.stop(1);
            cluster.settle();
            assert_uninterrupted(&cluster, 0);
        }
    }
}

#[test]
fn a_successor_that_calls_and_wins_an_election_during_the_overlap_stays_master() {
    let mut cluster = pair(FAST, FAST);
    run_until_overlap(&mut cluster);
    cluster.set_penalty(1, 5);
    cluster.settle();
    assert_uninterrupted(&cluster, 1);
    assert!(!cluster.record().actions().contains("Entered(Master)"), "{}", cluster.record().actions());
}

#[test]
fn a_fallen_priority_moves_a_sync_group_after_the_skew_time() {
    let mut cluster = Cluster::start(1, &[grouped(150, FAST), grouped(100, "")]);
    cluster.set_penalty(0, 60);
    cluster.lan.run_for(HANDOVER_TIME);
    assert_uninterrupted(&cluster, 1);
    let actions = cluster.record().actions();
    assert!(actions.starts_with("0 0 0 90 90 90 0 0 0 90 90 90"), "{actions}");
    let scripts = "VJ:Entered(Backup) VI:Entered(Backup) G:Entered(Backup)";
    assert!(actions.contains(&format!("90 {scripts} remove")), "{actions}");
}

#[test]
fn a_called_election_moves_nothing_to_a_backup_that_would_not_preempt() {
    for (penalty, backup) in [(40, ""), (50, ""), (60, "nopreempt"), (60, "preempt_delay 20")] {
        let mut cluster = pair(FAST, backup);
        cluster.set_penalty(0, penalty);
        cluster.lan.run_for(secs(15));
        assert_eq!(count_calls(&cluster), 1);
        assert_eq!(cluster.holders(51), [0]);
        assert_eq!(cluster.record().longest_overlap(), Duration::ZERO, "{penalty} {backup}");
    }
}

#[test]
fn a_backup_whose_check_fails_during_the_election_stays_backup() {
    let mut cluster = Cluster::start(1, &[grouped(150, FAST), grouped(100, FAST)]);
    cluster.set_penalty(0, 60);
    cluster.lan.run_for(ms(400));
    cluster.set_penalty(1, 60);
    cluster.settle();
    assert_eq!(cluster.record().longest_overlap(), Duration::ZERO);
    assert_uninterrupted(&cluster, 0);
}

#[test]
fn no_election_is_called_with_nopreempt_or_for_a_reload_or_a_switchover() {
    let mut nopreempt = pair(FAST_NOPREEMPT, "");
    nopreempt.set_penalty(0, 60);
    let mut reloaded = pair(FAST, "");
    reloaded.lan.reload(0, model(&single(90, FAST))).unwrap();
    let mut yielding = pair(FAST, "");
    yielding.send(0, SWITCHOVER);
    for mut cluster in [nopreempt, reloaded, yielding] {
        cluster.settle();
        assert_eq!(count_releases(&cluster), 0);
        assert_uninterrupted(&cluster, 1);
    }
}

#[test]
fn a_new_master_with_notify_scripts_or_a_fifo_calls_no_election_for_30_seconds() {
    let global = |line: &str| format!("global_defs {{\n {line}\n}}\n") + &single(150, FAST);
    let cases = [
        (single(150, "fast_handover\n notify_master /bin/true"), true),
        (single(150, "fast_handover\n notify /bin/true"), true),
        (grouped(150, FAST).replace("group {", "notify_master /bin/true\n group {"), true),
        (global("notify_fifo /run/fifo"), true),
        (global("vrrp_notify_fifo /run/fifo"), true),
        (global("lvs_notify_fifo /run/fifo"), false),
        (single(150, FAST), false),
    ];
    for (text, waits) in cases {
        let mut cluster = Cluster::start(1, std::slice::from_ref(&text));
        let became_master = cluster.lan.holders(address(51))[0].since;
        cluster.lan.run_until(became_master + secs(28));
        cluster.set_penalty(0, 10);
        cluster.lan.run_until(became_master + secs(31));
        assert_eq!(count_calls(&cluster), usize::from(!waits), "{text}");

        cluster.lan.observer.clear();
        cluster.set_penalty(0, 20);
        cluster.lan.run_for(ms(1));
        assert_eq!(count_calls(&cluster), 1, "{text}");
    }
}

#[test]
fn the_calls_of_many_instances_are_spaced() {
    let mut text = single(150, FAST);
    for vrid in 100..200 {
        text +=
            &instance(&format!("V{vrid}"), vrid, "eth0", 150, "fast_handover\n track_file {\n penalty\n}");
    }
    let mut cluster = Cluster::start(1, &[text]);
    cluster.set_penalty(0, 10);
    cluster.lan.run_for(ms(201));

    let calls: Vec<_> = cluster.record().releases().iter().step_by(3).collect();
    assert_eq!(calls.len(), 101);
    assert!(calls.windows(2).all(|pair| pair[1].at.since(pair[0].at) == ms(2)));
}

#[test]
fn a_flapping_check_calls_at_most_one_election_per_interval() {
    let mut cluster = pair(FAST, "");
    for penalty in [60, 0].repeat(100) {
        cluster.set_penalty(0, penalty);
        cluster.lan.run_for(ms(49));
    }
    assert!((8..=10).contains(&count_calls(&cluster)), "{}", cluster.record().actions());
    assert_eq!(cluster.record().longest_overlap(), Duration::ZERO, "each recovery was advertised in time");
}

#[test]
fn a_second_fall_within_the_interval_is_called_at_its_end() {
    let mut cluster = pair(FAST, "");
    cluster.set_penalty(0, 30);
    cluster.lan.run_for(ms(200));
    cluster.set_penalty(0, 60);
    cluster.lan.run_for(ms(799));
    assert_eq!(count_calls(&cluster), 1);
    cluster.lan.run_for(ms(1) + HANDOVER_TIME);
    assert_uninterrupted(&cluster, 1);
}

fn assert_no_harm(site: Site, event: Event) {
    for seed in 0..10 {
        let events = vec![TimedEvent { delay: ms(100 * seed), node: 0, event }];
        let scenario = Scenario { seed, site: site.clone(), earlier: None, events };
        assert_eq!(comparison::compare(&scenario), Verdict::NoHarm);
    }
}

#[test]
fn a_script_that_restarts_the_service_leaves_no_client_worse_off() {
    let scripts = Scripts::RestartService(ms(1_200));
    assert_no_harm(
        Site { priorities: vec![101, 100], weight: 2, scripts, ..Site::pair() },
        Event::Penalty(2),
    );
}

#[test]
fn scripts_that_pass_on_a_resource_leave_no_client_worse_off() {
    for event in [Event::Stop, Event::Switchover, Event::EnterMaintenance, Event::Penalty(60)] {
        for lines in [vec![], vec!["nopreempt"]] {
            assert_no_harm(Site { lines, scripts: Scripts::PassResource(ms(100)), ..Site::pair() }, event);
        }
    }
}

#[test]
fn single_lost_packets_leave_no_client_worse_off() {
    assert_no_harm(Site { is_grouped: true, loss: 500, ..Site::pair() }, Event::Stop);
}

#[test]
fn a_script_that_only_sends_a_message_costs_a_planned_move_nothing() {
    for event in [Event::Stop, Event::Restart, Event::Switchover, Event::EnterMaintenance] {
        for lines in [vec![], vec!["nopreempt"]] {
            let site = Site { lines, scripts: Scripts::SendMessage(secs(2)), ..Site::pair() };
            let events = vec![TimedEvent { delay: ms(1), node: 0, event }];
            let outcome = Scenario { seed: 1, site, earlier: None, events }.run(true);
            assert_eq!(outcome.unanswered, Duration::ZERO, "{event:?}: {}", outcome.timelines);
        }
    }
}

#[test]
fn a_sample_of_random_clusters_elects_one_permitted_master() {
    random::run(200);
}

#[test]
fn in_a_sample_of_random_scenarios_no_client_is_worse_off() {
    comparison::run(300);
}
