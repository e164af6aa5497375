//! The drains that no command has asked for, which last for as long as their node is healthy.

use std::time::Duration;

use vrrpd_proto::drain::{CHECK_TOLERANCE, GRACE_PERIOD, SILENCE_TIMEOUT, SignalKind};
use vrrpd_proto::engine::OperatorAction;
use vrrpd_proto::vrrp::NoticeKind;
use vrrpd_simulate::lan::Connection;
use vrrpd_simulate::lan::SegmentOutcome::{Delivered, Lost, Reset};

use super::harness::client::site::{PENALTY_FILE, Site};
use super::harness::conf::{ms, secs};
use super::harness::drain::hiccup::Hiccup;
use super::harness::drain::pair::{Event, Pair, STEP, WEIGHT, fast};
use super::harness::handover::cluster::MAINTENANCE;
use super::harness::models::{address, model};

/// The argument of `drain_connections`, which is also the length of the lease.
const SECONDS: Duration = secs(30);

/// Returns a pair after a hiccup of node 0, and a connection that node 1 has been draining for longer than [`SECONDS`].
fn long_drain(site: &Site) -> (Pair, Connection) {
    let mut pair = Pair::start(site);
    pair.fail_over(Hiccup::Suspend);
    let connection = pair.connect_to(1);
    Hiccup::Suspend.end(&mut pair.lan, 0);
    pair.run_for(SECONDS * 2);

    assert_eq!(pair.lan.segment_outcome(connection), Delivered, "{}", pair.case);
    pair.watched.clear();
    (pair, connection)
}

fn time_to_own_reset(pair: &mut Pair, connection: Connection) -> Duration {
    pair.run_until(|pair| pair.lan.reply_outcome(connection) == Reset)
}

#[test]
fn a_connection_on_the_backup_lives_for_an_hour_through_reloads_upgrades_and_hiccups() {
    let (pair, connection) = long_drain(&Site { weight: WEIGHT, ..fast(&[]) });
    let mut pair = pair.watch_old();
    pair.watched.push(connection);

    for hiccup in
        [Hiccup::Suspend, Hiccup::Pause, Hiccup::LinkFlap, Hiccup::FailingCheck, Hiccup::AllAdvertsLost]
    {
        for node in [0, 1] {
            hiccup.begin(&mut pair.lan, node);
            pair.run_for(secs(3));
            hiccup.end(&mut pair.lan, node);
            pair.run_for(secs(120));

            pair.lan.reload(node, model(&pair.site.configuration(node, false))).unwrap();
            pair.run_for(secs(120));
            pair.lan.upgrade(node).unwrap();
            pair.run_for(secs(120));
        }
    }
    pair.assert_survival(0);
}

#[test]
fn a_failback_has_no_time_limit() {
    let mut pair = Pair::start(&fast(&[]));
    pair.lan.disconnect(pair.old);
    pair.lan.stop(0).unwrap();
    pair.run_for(secs(5));
    pair.connect_to(1);

    pair.lan.start_after_stop(0).unwrap();
    pair.run_for(SECONDS * 4);
    pair.assert_survival(0);
}

#[test]
fn a_command_starts_the_limit_and_runs_notify_drain_again() {
    let commands: [(Event, Duration); 3] = [
        (|pair| pair.send(1, MAINTENANCE), SECONDS),
        (|pair| pair.set_priority(1, 90), SECONDS),
        (|pair| pair.lan.stop(1).unwrap(), secs(20)),
    ];
    for (index, (command, limit)) in commands.into_iter().enumerate() {
        for (is_grouped, name) in [(false, "VI51"), (true, "G")] {
            let site = Site { is_grouped, ..fast(&[]) };
            let with_script = |node| {
                site.configuration(node, false)
                    .replace("track_file {", "notify_drain /bin/true\ntrack_file {")
            };
            let mut pair = Pair::with_configurations(&site, &[0, 1].map(with_script)).describe(index);
            pair.fail_over(Hiccup::Suspend);
            let connection = pair.lan.connect(address(51)).unwrap();
            Hiccup::Suspend.end(&mut pair.lan, 0);
            pair.run_for(SECONDS * 2);

            let runs = |pair: &Pair| {
                let notices = pair.lan.observer.notices().iter();
                notices
                    .filter(|one| one.node == 1 && &*one.name == name && one.kind == NoticeKind::Draining)
                    .count()
            };
            assert_eq!(runs(&pair), 1, "{}", pair.case);

            command(&mut pair);
            let time = time_to_own_reset(&mut pair, connection);
            pair.assert_between(time, limit - ms(300), limit);
            // The reload has removed the script.
            assert_eq!(runs(&pair), if index == 1 { 1 } else { 2 }, "{}", pair.case);
        }
    }
}

#[test]
fn maintenance_with_release_ends_the_drain_of_a_backup_at_once() {
    for is_limited in [false, true] {
        let (mut pair, connection) = long_drain(&fast(&[]));
        if is_limited {
            pair.send(1, MAINTENANCE);
            pair.run_for(secs(1));
        }
        pair.send(1, OperatorAction::EnterMaintenance { release: true, force: false });
        let time = time_to_own_reset(&mut pair, connection);
        pair.assert_between(time, Duration::ZERO, STEP);
    }
}

#[test]
fn a_reload_that_lowers_the_priority_of_the_master_limits_its_drain() {
    let mut pair = Pair::start(&fast(&[]));
    pair.set_priority(0, 50);
    pair.run_until_released();
    let time = pair.time_to_own_reset();
    pair.assert_between(time, SECONDS - ms(300), SECONDS);
}

#[test]
fn connections_survive_a_service_stall_of_9_seconds() {
    for weight in [0, WEIGHT] {
        let (mut pair, connection) = long_drain(&Site { weight, ..fast(&[]) });
        pair.watched = vec![pair.old, connection];
        for node in [0, 1] {
            Hiccup::FailingCheck.begin(&mut pair.lan, node);
            pair.run_for(secs(9));
            Hiccup::FailingCheck.end(&mut pair.lan, node);
            pair.run_for(secs(10));
        }
        pair.assert_survival(0);
    }
}

#[test]
fn a_draining_backup_resets_when_it_has_failed_for_good() {
    let failures: [(Event, Duration); 2] = [
        (|pair| Hiccup::FailingCheck.begin(&mut pair.lan, 1), CHECK_TOLERANCE),
        (|pair| pair.lan.set_file(1, PENALTY_FILE, 10).unwrap(), Duration::ZERO),
    ];
    for (fail, tolerance) in failures {
        let (mut pair, connection) = long_drain(&Site { weight: WEIGHT, ..fast(&[]) });
        fail(&mut pair);
        let time = time_to_own_reset(&mut pair, connection);
        pair.assert_between(time, tolerance, tolerance + secs(1) + STEP);
    }
}

#[test]
fn a_failing_check_resets_nothing_while_that_of_the_master_fails_too() {
    let (mut pair, connection) = long_drain(&Site { weight: -20, ..fast(&[]) });
    for node in [0, 1] {
        Hiccup::FailingCheck.begin(&mut pair.lan, node);
    }
    pair.run_for(SECONDS * 2);
    assert_eq!(pair.lan.segment_outcome(connection), Delivered);

    Hiccup::FailingCheck.end(&mut pair.lan, 0);
    let time = time_to_own_reset(&mut pair, connection);
    pair.assert_between(time, GRACE_PERIOD - ms(300), GRACE_PERIOD + secs(1));
}

#[test]
fn the_forwarding_resumes_when_a_paused_backup_answers_again() {
    for pause in [Hiccup::Pause, Hiccup::Suspend, Hiccup::Freeze] {
        let (mut pair, connection) = long_drain(&fast(&[]));
        pause.begin(&mut pair.lan, 1);
        let time = pair.run_until(|pair| pair.lan.segment_outcome(connection) == Reset);
        pair.assert_between(time, SILENCE_TIMEOUT - ms(300), SILENCE_TIMEOUT + STEP);

        // The client is idle, so it has got no reset.
        pair.run_for(secs(10));
        pause.end(&mut pair.lan, 1);
        pair.run_for(secs(1));
        pair.watched.push(connection);
        pair.run_for(SECONDS * 2);
        pair.assert_survival(0);
    }
}

#[test]
fn a_replayed_answer_does_not_resume_the_forwarding() {
    let (mut pair, _) = long_drain(&fast(&[]));
    let mut answers = pair.lan.observer.signals().to_vec();
    answers.retain(|sent| sent.node == 1 && sent.outgoing.signal.kind == SignalKind::Draining);
    assert!(!answers.is_empty());

    pair.lan.crash(1).unwrap();
    pair.run_for(secs(5));
    for answer in answers {
        pair.lan.inject_signal(0, answer.outgoing).unwrap();
        assert!(!pair.has_drain_state()[0]);
    }
}

#[test]
fn a_drain_ends_if_no_master_forwards_any_longer() {
    let (mut pair, connection) = long_drain(&fast(&[]));
    pair.remove_keyword(0);
    let time = time_to_own_reset(&mut pair, connection);
    pair.assert_between(time, secs(10), secs(15));
}

#[test]
fn the_kernel_ends_the_drain_of_a_killed_daemon_with_its_lease() {
    let (mut pair, connection) = long_drain(&fast(&[]));
    pair.lan.kill_daemon(1).unwrap();
    let time = pair.run_until(|pair| pair.lan.reply_outcome(connection) == Lost);
    pair.assert_between(time, SECONDS - secs(10), SECONDS);
}
