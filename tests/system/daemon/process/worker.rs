//! Tests that a crash or a pause of the VRRP process does not cause a failover.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use crate::harness::bench::{Bench, HIGHEST};
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::pair::{Pair, SubjectIs};
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::script::executable;

#[test]
fn a_killed_worker_is_replaced_before_the_peer_misses_it() {
    fails_in_keepalived("a_killed_worker_is_replaced_before_the_peer_misses_it", || {
        let pair = Pair::settled(Protocol::V2, SubjectIs::Master);
        let worker = pair.master.worker().expect("the vrrp pid file names a process");
        kill(worker, Signal::SIGKILL).unwrap();
        let killed = Instant::now();
        let replaced = || pair.master.worker().is_some_and(|now| now != worker);
        pair.lab.wait(Duration::from_secs(2), "another worker runs", replaced);
        let holds_vip = || {
            pair.master.has_address("10.0.0.100/24") && pair.backup.count_log("Entering MASTER STATE") == 0
        };
        let twice_its_down_time = pair.master_down() * 2;
        pair.lab.assert_holds(twice_its_down_time, "node 1 has the address, node 2 is BACKUP", holds_vip);

        assert_eq!(pair.master.host().count_removals("10.0.0.100/24"), 0, "the address was never away");
        let frames = pair.validated_frames();
        assert_eq!(frames.of(2).count(), 0, "{frames:#?}");
        assert!(frames.longest_gap(1) < Duration::from_secs(3), "{:?}: {frames:#?}", killed.elapsed());
        assert!(frames.of(1).all(|advert| advert.priority != 0), "{frames:#?}");
    });
}

#[test]
fn the_replacement_of_a_terminated_worker_starts_as_backup() {
    let pair = Pair::settled(Protocol::V2, SubjectIs::Master);
    let worker = pair.master.worker().expect("the vrrp pid file names a process");
    kill(worker, Signal::SIGTERM).unwrap();
    let begins = || pair.master.count_log("Entering BACKUP STATE (init)") == 2;
    pair.lab.wait(Duration::from_secs(3), "another worker is BACKUP", begins);
    // The STOP notify scripts have run, so the new worker must go through a full transition to MASTER.
    let again =
        || pair.master.count_log("Entering MASTER STATE") == 2 && pair.master.has_address("10.0.0.100/24");
    pair.lab.wait(pair.master_down() * 2, "the new worker becomes MASTER", again);
}

/// Tests that a backup stays BACKUP after SIGSTOP and SIGCONT, when its timer has expired but adverts are queued.
#[test]
fn a_backup_that_was_stopped_reads_its_queued_adverts_before_its_timers() {
    // keepalived does not guarantee this order.
    if Program::is_keepalived_under_test() {
        return;
    }
    let pair = Pair::settled(Protocol::V3, SubjectIs::Backup);
    let worker = pair.backup.worker().expect("the vrrp pid file names a process");
    // In the second round, a dump request competes with the sockets for the first wake-up.
    for pending in [None, Some(Signal::SIGUSR1)] {
        kill(worker, Signal::SIGSTOP).unwrap();
        thread::sleep(pair.master_down() * 2);
        if let Some(signal) = pending {
            kill(worker, signal).unwrap();
        }
        kill(worker, Signal::SIGCONT).unwrap();
        let is_backup = || pair.backup.count_log("Entering MASTER STATE") == 0;
        pair.lab.assert_holds(pair.master_down() * 2, "node 2 stays BACKUP", is_backup);
    }
    assert_eq!(pair.backup.worker(), Some(worker), "the VRRP process was replaced");
    let frames = pair.validated_frames();
    assert_eq!(frames.of(2).count(), 0, "{frames:#?}");
}

/// The pause ends so soon after the master down interval that, by this timer alone, it looks like a scheduling delay.
#[test]
fn a_backup_waits_for_a_master_that_was_paused_along_with_it() {
    fails_in_keepalived("a_backup_waits_for_a_master_that_was_paused_along_with_it", || {
        let bench = Bench::new(Protocol::V3);
        let (advert, interval) = (bench.advert(HIGHEST), bench.protocol.interval());
        let node = bench.start_backup(LOW, &[]);
        let worker = node.worker().expect("the vrrp pid file names a process");
        bench.send(&advert);
        let resume_at = Instant::now() + bench.protocol.master_down(LOW) + interval / 50;
        thread::sleep(interval / 2);
        kill(worker, Signal::SIGSTOP).unwrap();
        thread::sleep(resume_at.saturating_duration_since(Instant::now()));
        kill(worker, Signal::SIGCONT).unwrap();
        bench.lab.assert_holds(interval / 2, "the router stays BACKUP", || bench.adverts().is_empty());
        bench.advertise(&advert, 4);
        bench.assert_advertises(
            bench.last_sent(),
            bench.protocol.master_down(LOW),
            "the router takes over on time",
        );
    });
}

#[test]
fn unused_signals_terminate_no_process() {
    let pair = Pair::settled(Protocol::V2, SubjectIs::Master);
    let worker = pair.master.worker().expect("the vrrp pid file names a process");
    let ignored = [Signal::SIGALRM, Signal::SIGQUIT, Signal::SIGXCPU, Signal::SIGTSTP, Signal::SIGIO];
    for signal in ignored {
        pair.master.signal(signal);
        kill(worker, signal).unwrap();
    }
    let holds_vip = || pair.master.has_address("10.0.0.100/24") && pair.master.worker() == Some(worker);
    pair.lab.assert_holds(pair.master_down(), "the same worker holds the VIP", holds_vip);
    assert_eq!(pair.backup.count_log("Entering MASTER STATE"), 0);
}

#[test]
fn a_notify_script_that_was_queued_when_the_worker_died_runs_once() {
    fails_in_keepalived("a_notify_script_that_was_queued_when_the_worker_died_runs_once", || {
        let directory = TempDir::new().unwrap();
        let log = directory.path().join("log");
        let body = format!("echo $1 >> {}; [ $1 = master ] || sleep 30", log.display());
        let notify = executable(directory.path(), "hook", &body);
        let lines =
            ["backup", "master"].map(|state| format!("notify_{state} \"{} {state}\"", notify.display()));
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        let output = || fs::read_to_string(&log).unwrap_or_default();

        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &lines));
        lab.wait(Duration::from_secs(5), "the node holds the VIP", || {
            node.count_log("Entering MASTER STATE") == 1
        });
        assert_eq!(output(), "backup\n", "the notify script of MASTER waits for that of BACKUP");
        let worker = node.worker().expect("the vrrp pid file names a process");
        kill(worker, Signal::SIGKILL).unwrap();
        // The new process waits until the script of BACKUP has run for 10 s.
        lab.wait(Duration::from_secs(15), "the notify script of MASTER ran", || {
            output() == "backup\nmaster\n"
        });

        let worker = node.worker().expect("the vrrp pid file names a process");
        kill(worker, Signal::SIGKILL).unwrap();
        let replaced = || node.worker().is_some_and(|now| now != worker);
        lab.wait(Duration::from_secs(2), "another worker runs", replaced);
        let quiet = || output() == "backup\nmaster\n";
        lab.assert_holds(Duration::from_secs(1), "no notify script runs again", quiet);
    });
}
