//! Hiccups and real failures with `drain_connections`, judged by the TCP connections of a simulated client.

use std::time::Duration;

use vrrpd_proto::drain::{CHECK_TOLERANCE, GRACE_PERIOD, SILENCE_TIMEOUT, SignalKind};
use vrrpd_proto::engine::OperatorAction;
use vrrpd_proto::vrrp::NoticeKind;
use vrrpd_simulate::lan::SegmentOutcome::{Delivered, Lost, Reset};

use super::harness::client::site::{CHECK, PENALTY_FILE, Site};
use super::harness::conf::{ms, secs};
use super::harness::drain::hiccup::Hiccup;
use super::harness::drain::pair::{Event, Pair, STEP, WEIGHT, fast, slow, without_keyword};
use super::harness::handover::cluster::{MAINTENANCE, SWITCHOVER};
use super::harness::models::address;

#[test]
fn no_connection_breaks_in_a_random_hiccup() {
    super::harness::drain::survival::run(100);
}

#[test]
fn the_connections_of_both_nodes_survive_each_hiccup_of_3_seconds() {
    for hiccup in Hiccup::ALL {
        for site in [fast(&[]), fast(&["reset_connections"]), Site { weight: WEIGHT, ..fast(&[]) }] {
            let mut pair = Pair::start(&site).describe(hiccup).watch_old();
            let began = pair.lan.now();
            pair.fail_over(hiccup);
            // A master that receives its rival's adverts draws the clients back at once.
            let hears_rival = matches!(hiccup, Hiccup::OwnAdvertsLost | Hiccup::OwnPacketsLost);
            pair.connect_to(if hears_rival { 0 } else { 1 });
            pair.run_for(secs(3) - pair.lan.now().since(began));
            hiccup.end(&mut pair.lan, 0);

            pair.run_for(secs(10));
            pair.assert_survival(0);
        }
    }
}

#[test]
fn no_probe_makes_a_thawed_master_draw_the_clients_before_it_knows_of_its_rival() {
    for length in (1500..=1700).step_by(20) {
        let mut pair = Pair::start(&fast(&[])).describe(length).watch_old();
        let began = pair.lan.now();
        pair.fail_over(Hiccup::Freeze);
        pair.connect_to(1);
        pair.run_for(ms(length) - pair.lan.now().since(began));
        Hiccup::Freeze.end(&mut pair.lan, 0);

        pair.run_for(secs(1));
        pair.assert_survival(0);
    }
}

#[test]
fn with_nopreempt_a_recovered_node_continues_in_an_ordinary_drain() {
    for hiccup in [Hiccup::LinkFlap, Hiccup::FailingCheck, Hiccup::Pause, Hiccup::Suspend] {
        let mut pair = Pair::start(&fast(&["nopreempt"])).describe(hiccup).watch_old();
        pair.hiccup(hiccup, secs(2));
        pair.run_for(secs(20));
        pair.assert_survival(1);
    }
}

#[test]
fn the_successor_of_a_silent_master_resets_3700_ms_after_the_last_advert() {
    let mut pair = Pair::start(&fast(&[]));
    pair.lan.crash(0).unwrap();
    let time = pair.time_to_reset();
    pair.assert_between(time, ms(3600), ms(3700) + STEP);
    assert_eq!(pair.has_drain_state(), [false, false]);
}

#[test]
fn new_clients_are_served_as_early_as_without_the_keyword() {
    for hiccup in [Hiccup::LinkFlap, Hiccup::FailingCheck, Hiccup::Freeze] {
        let [with, without] = [fast(&[]), without_keyword(&fast(&[]))].map(|site| {
            let mut pair = Pair::start(&site).describe(hiccup);
            let began = pair.lan.now();
            pair.fail_over(hiccup);
            pair.connect_to(1);
            pair.lan.now().since(began)
        });
        assert_eq!(with, without, "{hiccup:?}");
    }
}

#[test]
fn a_real_failure_at_the_default_interval_resets_almost_as_early_as_without_the_keyword() {
    for failure in [Hiccup::Freeze, Hiccup::LinkFlap, Hiccup::Pause] {
        let [with, without] = [slow(&[]), without_keyword(&slow(&[]))].map(|site| {
            let mut pair = Pair::start(&site).describe(failure);
            failure.begin(&mut pair.lan, 0);
            pair.time_to_reset()
        });
        // The backup takes over 3.61 s after the last advert.
        assert!(
            (without..=without + ms(100)).contains(&with),
            "{failure:?}: {with:?} instead of {without:?}"
        );
    }
}

#[test]
fn connections_survive_a_link_flap_at_the_default_interval() {
    for (lines, master) in [("", 0), ("nopreempt", 1), ("use_vmac", 0)] {
        for length in [ms(300), secs(1), secs(2)] {
            let mut pair = Pair::start(&slow(&[lines])).describe(length).watch_old();
            pair.hiccup(Hiccup::LinkFlap, length);
            pair.run_for(secs(15));
            // After a short flap, node 0 may be the first to take over.
            pair.assert_survival(if pair.holds_vip(0) { 0 } else { master });
        }
    }
}

#[test]
fn idle_connections_wait_for_the_vip_to_return_if_the_successor_does_not_forward() {
    // The link returns too late for the successor, but within the grace period.
    for delay in [0, 100, 200, 300, 400, 500, 600, 700, 800, 900] {
        let mut pair = Pair::start(&slow(&[])).describe(delay);
        pair.run_for(ms(delay));
        pair.hiccup(Hiccup::LinkFlap, ms(2950));
        pair.run_for(secs(6));
        pair.watch_old().assert_survival(0);
    }
}

#[test]
fn a_node_whose_check_keeps_failing_resets_10_seconds_after_the_first_failed_run() {
    for weight in [0, WEIGHT] {
        for site in [fast(&[]), fast(&["reset_connections"]), slow(&[])] {
            let mut pair = Pair::start(&Site { weight, ..site });
            Hiccup::FailingCheck.begin(&mut pair.lan, 0);
            // The check runs once a second.
            let time = pair.time_to_own_reset();
            pair.assert_between(time, CHECK_TOLERANCE, CHECK_TOLERANCE + secs(1) + STEP);

            pair.run_for(STEP);
            assert_eq!(pair.has_drain_state(), [false, false], "{}", pair.case);
        }
    }
}

#[test]
fn a_node_is_healthy_if_the_latest_run_passed_whatever_rise_is() {
    for weight in [0, WEIGHT] {
        let site = Site { weight, rise: 10, ..fast(&[]) };
        let mut pair = Pair::start(&site).watch_old();
        pair.hiccup(Hiccup::FailingCheck, secs(2));
        pair.run_for(secs(6));
        pair.connect_to(1);
        pair.run_for(secs(6));
        pair.assert_survival(0);

        // One run passes, which restarts the time.
        let mut pair = Pair::start(&site);
        Hiccup::FailingCheck.begin(&mut pair.lan, 0);
        pair.run_until_released();
        Hiccup::FailingCheck.end(&mut pair.lan, 0);
        pair.run_for(secs(1));
        Hiccup::FailingCheck.begin(&mut pair.lan, 0);
        let time = pair.time_to_own_reset();
        pair.assert_between(time, CHECK_TOLERANCE, CHECK_TOLERANCE + secs(1) + STEP);
    }
}

#[test]
fn a_failing_node_that_still_holds_the_vip_resets_nothing() {
    let mut pair = Pair::start(&Site { weight: WEIGHT, ..fast(&["nopreempt"]) }).watch_old();
    Hiccup::FailingCheck.begin(&mut pair.lan, 0);
    pair.run_for(secs(10));
    pair.assert_survival(0);
}

#[test]
fn a_node_whose_link_is_down_leaves_its_connections_open() {
    let mut pair = Pair::start(&fast(&[])).watch_old();
    pair.lan.crash(1).unwrap();
    pair.hiccup(Hiccup::LinkFlap, secs(10));
    assert_eq!(pair.has_drain_state(), [false, false]);
    pair.run_for(secs(1));
    pair.assert_survival(0);
}

#[test]
fn notify_drain_runs_only_once_the_node_is_healthy_and_the_vip_has_stayed_away() {
    let script = "notify_drain /bin/true";
    for hiccup in [Hiccup::LinkFlap, Hiccup::FailingCheck, Hiccup::Pause] {
        // The VIP returns, or the node does not recover in time.
        for length in [secs(2), secs(15)] {
            let mut pair = Pair::start(&fast(&[script])).describe((hiccup, length));
            pair.hiccup(hiccup, length);
            pair.run_for(secs(10));
            assert_eq!(pair.drain_notices(), [], "{}", pair.case);
        }

        let mut pair = Pair::start(&fast(&[script, "nopreempt"])).describe(hiccup);
        pair.hiccup(hiccup, secs(2));
        let recovered = pair.lan.now();
        pair.run_for(secs(10));
        let notices = pair.drain_notices();
        assert_eq!(notices.len(), 1, "{}", pair.case);
        pair.assert_between(notices[0].since(recovered), ms(500), secs(4));
    }
}

#[test]
fn a_deliberate_or_certain_loss_has_no_grace_period() {
    let objects = "vrrp_track_process proxy {\n process proxy\n}\nbfd_instance wan {\n neighbor_ip 192.0.2.254\n}\n\
                   vrrp_script role {\n script /bin/true\n interval 1\n selects_role\n}\n";
    let losses: [(&str, Event); 8] = [
        ("", |pair| pair.lan.set_file(0, PENALTY_FILE, 100).unwrap()),
        ("", |pair| pair.lan.set_file(0, PENALTY_FILE, 254).unwrap()),
        ("track_process {\n proxy\n}", |pair| pair.lan.end_processes(0).unwrap()),
        ("track_process {\n proxy weight -100\n}", |pair| pair.lan.end_processes(0).unwrap()),
        ("track_bfd {\n wan\n}", |pair| pair.lan.set_session(0, "wan", false).unwrap()),
        ("track_script {\n role\n}", |pair| pair.lan.set_check(0, "role", false).unwrap()),
        ("track_script {\n role weight -100\n}", |pair| pair.lan.set_check(0, "role", false).unwrap()),
        ("", |pair| pair.send(0, OperatorAction::SwitchOver { release: true })),
    ];
    for (index, (lines, lose)) in losses.into_iter().enumerate() {
        let site = fast(&[lines]);
        let configurations = [0, 1].map(|node| objects.to_owned() + &site.configuration(node, false));
        let mut pair = Pair::with_configurations(&site, &configurations).describe(index);
        lose(&mut pair);
        pair.run_until_taken_over();
        pair.run_for(ms(25));

        pair.assert_old_is(Reset);
        assert_eq!(pair.has_drain_state(), [false, false], "{}", pair.case);
        assert_eq!(pair.hiccups(0), [], "{}", pair.case);
    }
}

#[test]
fn a_vip_that_another_program_removed_has_no_grace_period() {
    for is_grouped in [false, true] {
        let mut pair = Pair::start(&Site { is_grouped, ..fast(&[]) });
        pair.lan.remove_address(0, address(51)).unwrap();
        assert!(!pair.has_drain_state()[0], "{}", pair.case);
        pair.run_for(secs(1));
        assert_eq!(pair.hiccups(0), [], "{}", pair.case);
    }
}

#[test]
fn after_a_longer_stall_the_connections_that_were_not_reset_continue() {
    for stall in [Hiccup::Pause, Hiccup::Suspend] {
        for (lines, master) in [("", 0), ("nopreempt", 1)] {
            for site in [fast(&[lines]), slow(&[lines])] {
                let mut pair = Pair::start(&site).describe(stall);
                pair.hiccup(stall, secs(10));
                // A client that had sent a segment by now would have got a reset.
                pair.assert_old_is(Reset);

                pair.run_for(secs(5));
                pair.watch_old().assert_survival(master);
            }
        }
    }
}

#[test]
fn a_certain_failure_of_the_old_master_ends_its_grace_period() {
    let failures: [Event; 2] =
        [|pair| pair.lan.set_file(0, PENALTY_FILE, 254).unwrap(), |pair| pair.remove_keyword(0)];
    for (index, fail) in failures.into_iter().enumerate() {
        let mut pair = Pair::start(&fast(&[])).describe(index);
        pair.fail_over(Hiccup::FailingCheck);
        pair.assert_old_is(Delivered);

        fail(&mut pair);
        pair.run_for(STEP);
        assert_eq!(pair.lan.reply_outcome(pair.old), Reset, "{}", pair.case);
        assert_eq!(pair.has_drain_state(), [false, false], "{}", pair.case);
    }
}

#[test]
fn a_power_loss_of_the_old_master_in_its_grace_period_resets_within_3700_ms() {
    let mut pair = Pair::start(&fast(&[]));
    pair.fail_over(Hiccup::FailingCheck);
    pair.lan.crash(0).unwrap();
    let time = pair.time_to_reset();
    pair.assert_between(time, Duration::ZERO, SILENCE_TIMEOUT);
    assert_eq!(pair.has_drain_state(), [false, false]);
}

#[test]
fn a_stop_in_the_grace_period_does_not_prolong_it() {
    let mut pair = Pair::start(&fast(&[]));
    pair.fail_over(Hiccup::FailingCheck);
    pair.lan.stop(0).unwrap();
    let time = pair.time_to_own_reset();
    pair.assert_between(time, GRACE_PERIOD, CHECK_TOLERANCE);
    pair.run_for(STEP);
    assert!(!pair.lan.hosts()[0].is_stopping());
}

#[test]
fn a_reload_that_removes_the_keyword_from_the_new_master_ends_its_forwarding() {
    for failure in [Hiccup::FailingCheck, Hiccup::Freeze] {
        let mut pair = Pair::start(&fast(&[])).describe(failure);
        pair.fail_over(failure);
        assert!(pair.has_drain_state()[1], "{}", pair.case);

        pair.remove_keyword(1);
        pair.run_for(STEP);
        pair.assert_old_is(Reset);
        assert!(!pair.has_drain_state()[1], "{}", pair.case);
    }
}

#[test]
fn a_certain_failure_of_the_new_master_in_the_grace_period_resets_only_its_own_connections() {
    let failures: [Event; 2] =
        [|pair| pair.lan.set_file(1, PENALTY_FILE, 254).unwrap(), |pair| pair.lan.crash(1).unwrap()];
    for (index, fail) in failures.into_iter().enumerate() {
        let mut pair = Pair::start(&fast(&[])).describe(index).watch_old();
        pair.fail_over(Hiccup::FailingCheck);
        let interim = pair.lan.connect(address(51)).unwrap();

        fail(&mut pair);
        assert!(!pair.has_drain_state()[1], "{}", pair.case);
        Hiccup::FailingCheck.end(&mut pair.lan, 0);
        pair.run_for(secs(3));
        assert_eq!(pair.lan.segment_outcome(interim), Reset, "{}", pair.case);
        pair.assert_survival(0);
    }
}

#[test]
fn connections_survive_an_upgrade_of_either_node_in_the_grace_period() {
    for node in [0, 1] {
        for (lines, master) in [("", 0), ("nopreempt", 1)] {
            let mut pair = Pair::start(&fast(&[lines])).describe(node).watch_old();
            pair.fail_over(Hiccup::FailingCheck);
            pair.connect_to(1);
            pair.lan.upgrade(node).unwrap();
            pair.run_for(ms(500));
            Hiccup::FailingCheck.end(&mut pair.lan, 0);
            pair.run_for(secs(10));
            pair.assert_survival(master);
        }
    }
}

#[test]
fn an_upgrade_does_not_turn_a_grace_period_into_a_full_drain() {
    for node in [0, 1] {
        let mut pair = Pair::start(&fast(&[])).describe(node);
        pair.fail_over(Hiccup::FailingCheck);
        pair.run_for(secs(1));
        pair.lan.upgrade(node).unwrap();
        let time = pair.time_to_own_reset();
        pair.assert_between(time, CHECK_TOLERANCE - secs(2), CHECK_TOLERANCE + ms(100));
    }
}

#[test]
fn an_upgrade_does_not_turn_the_drain_after_a_lowered_priority_into_a_grace_period() {
    let mut pair = Pair::start(&fast(&[])).watch_old();
    pair.set_priority(0, 50);
    pair.run_until_released();
    pair.run_for(secs(1));
    pair.lan.upgrade(0).unwrap();

    // A service that has been told to stop listening fails its check.
    Hiccup::FailingCheck.begin(&mut pair.lan, 0);
    pair.run_for(CHECK_TOLERANCE * 2);
    pair.assert_survival(1);
}

#[test]
fn notify_drain_runs_once_whenever_the_vrrp_process_is_replaced() {
    for is_grouped in [false, true] {
        for delay in [ms(5), ms(400), secs(2)] {
            let site = Site { is_grouped, ..fast(&["notify_drain /bin/true"]) };
            let mut pair = Pair::start(&site).describe(delay).watch_old();
            pair.send(0, SWITCHOVER);
            pair.run_until_released();
            pair.run_for(delay);
            pair.lan.upgrade(0).unwrap();
            pair.run_for(secs(5));

            let notices = pair.lan.observer.notices().iter();
            let scripts = notices.filter(|one| &*one.name == "VI51" && one.kind == NoticeKind::Draining);
            assert_eq!(scripts.count(), 1, "{}", pair.case);
        }
    }
}

#[test]
fn a_peer_without_the_keyword_delays_a_reset_by_at_most_3700_ms() {
    let site = fast(&[]);
    for lacking in [0, 1] {
        for failure in [Hiccup::FailingCheck, Hiccup::Freeze, Hiccup::LinkFlap] {
            let mut configurations = [0, 1].map(|node| site.configuration(node, false));
            configurations[lacking] = without_keyword(&site).configuration(lacking, false);
            let mut pair = Pair::with_configurations(&site, &configurations).describe((lacking, failure));
            pair.fail_over(failure);
            pair.connect_to(1);
            let time = pair.time_to_reset();
            pair.assert_between(time, Duration::ZERO, SILENCE_TIMEOUT);

            pair.watched.clear();
            failure.end(&mut pair.lan, 0);
            pair.run_for(secs(6));
            pair.connect_to(0);
            pair.assert_survival(0);
        }
    }
}

#[test]
fn a_replayed_or_forged_signal_starts_no_forwarding() {
    let mut pair = Pair::start(&fast(&[]));
    pair.fail_over(Hiccup::Partition);
    let interim = pair.connect_to(1);
    Hiccup::Partition.end(&mut pair.lan, 0);
    pair.run_for(secs(2));
    pair.watched.clear();

    // Node 0 resets the segments of that connection from now on, unless it forwards or withholds them.
    pair.lan.disconnect(interim);
    pair.run_for(secs(5));
    pair.assert_survival(0);
    let recorded = pair.lan.observer.signals().to_vec();
    assert!(recorded.iter().any(|sent| sent.node == 1 && sent.outgoing.signal.kind == SignalKind::Draining));

    let mut signals = recorded.clone();
    for kind in [SignalKind::Draining, SignalKind::Examining, SignalKind::AddressReply, SignalKind::Inquiry] {
        for mut forged in recorded.iter().copied() {
            forged.outgoing.signal.kind = kind;
            signals.push(forged);
        }
    }
    for sent in signals {
        pair.lan.inject_signal(1 - sent.node, sent.outgoing).unwrap();
        for host in pair.lan.hosts() {
            let (_, status, _) = host.engine().unwrap().view().statuses(0, 1).remove(0);
            assert_eq!(status.drain, None, "after {sent:?}");
        }
    }

    pair.run_for(SILENCE_TIMEOUT);
    assert_eq!(pair.lan.segment_outcome(interim), Reset);
    pair.watch_old().assert_survival(0);
}

#[test]
fn a_replayed_answer_does_not_prolong_the_forwarding_to_a_silent_master() {
    let mut pair = Pair::start(&fast(&[]));
    pair.hiccup(Hiccup::FailingCheck, secs(2));
    pair.run_for(secs(5));
    let mut answers = pair.lan.observer.signals().to_vec();
    answers.retain(|sent| sent.node == 0 && sent.outgoing.signal.kind == SignalKind::Draining);
    assert!(!answers.is_empty());

    pair.lan.crash(0).unwrap();
    pair.run_until_taken_over();
    for _ in 0..35 {
        pair.assert_old_is(if pair.has_drain_state()[1] { Lost } else { Reset });
        for answer in &answers {
            pair.lan.inject_signal(1, answer.outgoing).unwrap();
        }
        pair.run_for(ms(100));
    }
    pair.assert_old_is(Reset);
}

#[test]
fn the_status_lists_each_hiccup_with_its_cause_and_length() {
    let cases = [
        (Hiccup::Pause, 0, "pause"),
        (Hiccup::Suspend, 0, "pause"),
        (Hiccup::LinkFlap, 0, "link"),
        (Hiccup::FailingCheck, 0, "check"),
        (Hiccup::AllAdvertsLost, 0, "lost_adverts"),
        (Hiccup::OwnAdvertsLost, 0, "lost_adverts"),
        (Hiccup::Pause, 1, "silent_master"),
        (Hiccup::Freeze, 1, "silent_master"),
        (Hiccup::LinkFlap, 1, "silent_master"),
        (Hiccup::Partition, 1, "silent_master"),
    ];
    for (hiccup, node, code) in cases {
        let mut pair = Pair::start(&fast(&[])).describe((hiccup, node));
        for count in 1..=2 {
            pair.hiccup(hiccup, secs(2));
            pair.run_for(secs(10));

            let recorded = pair.hiccups(node);
            assert_eq!(recorded.len(), count, "{recorded:?}: {}", pair.case);
            assert_eq!(recorded[count - 1].cause().code(), code, "{}", pair.case);
            pair.assert_between(recorded[count - 1].length(), ms(1900), ms(2400));
        }
    }
}

#[test]
fn planned_moves_and_lasting_failures_are_no_hiccups() {
    let moves: [(Event, Event); 5] = [
        (|pair| pair.send(0, SWITCHOVER), |pair| pair.send(0, OperatorAction::Return)),
        (|pair| pair.send(0, MAINTENANCE), |pair| pair.send(0, OperatorAction::LeaveMaintenance)),
        (|pair| pair.lan.stop(0).unwrap(), |pair| pair.lan.start_after_stop(0).unwrap()),
        (|pair| pair.lan.crash(0).unwrap(), |pair| pair.lan.start(0).unwrap()),
        (
            |pair| pair.lan.set_check(0, CHECK, false).unwrap(),
            |pair| pair.lan.set_check(0, CHECK, true).unwrap(),
        ),
    ];
    for (index, (leave, come_back)) in moves.into_iter().enumerate() {
        for site in [fast(&[]), fast(&["fast_handover"]), fast(&["use_vmac"]), slow(&[])] {
            let mut pair = Pair::start(&site).describe(index);
            leave(&mut pair);
            pair.run_for(secs(10));
            pair.connect_to(1);
            come_back(&mut pair);
            pair.run_for(secs(20));

            pair.assert_survival(0);
            assert_eq!([pair.hiccups(0), pair.hiccups(1)], [[], []], "{}", pair.case);
        }
    }
}

#[test]
fn without_the_keyword_a_hiccup_causes_no_signal_and_no_parting_advert() {
    for hiccup in Hiccup::ALL {
        for (site, has_keyword) in [(fast(&[]), true), (without_keyword(&fast(&[])), false)] {
            let mut pair = Pair::start(&site).describe(hiccup);
            pair.hiccup(hiccup, secs(2));
            pair.run_for(secs(5));

            let history = &pair.lan.observer;
            assert_eq!(!history.signals().is_empty(), has_keyword, "{}", pair.case);
            assert_eq!(history.parting_adverts() > 0, has_keyword, "{}", pair.case);
        }
    }
}
