//! Tests that send signals to the daemon at arbitrary moments, including during its startup and exit.

use std::fs;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::Protocol;
use crate::harness::script::executable;

const LIMIT: Duration = Duration::from_secs(10);
const VIP: &str = "10.0.0.100/24";
/// Signals that operators and tools send routinely, and that must not terminate a process.
const HARMLESS: [Signal; 3] = [Signal::SIGHUP, Signal::SIGUSR1, Signal::SIGUSR2];

/// Starts an address owner as a process group leader, so that all its processes can be signalled at once, as
/// by `killall`.
fn leader(lab: &Lab) -> Node {
    let node =
        lab.host(1).start_wrapped(&["setsid"], Program::Subject, &Protocol::V2.configuration(1, 255, &[]));
    wait_for_first_instructions(&node);
    node
}

/// Waits until the supervisor blocks or catches SIGHUP. No program can survive the signal before that.
fn wait_for_first_instructions(node: &Node) {
    let started_at = Instant::now();
    let ignores_sigterm = || {
        let status = fs::read_to_string(format!("/proc/{}/status", node.supervisor())).unwrap();
        let masks =
            status.lines().filter_map(|line| line.strip_prefix("SigBlk:").or(line.strip_prefix("SigCgt:")));
        masks.map(|mask| u64::from_str_radix(mask.trim(), 16).unwrap()).all(|mask| mask & 1 == 0)
    };
    while ignores_sigterm() {
        assert!(started_at.elapsed() < LIMIT, "the supervisor never blocks SIGHUP");
    }
}

#[test]
fn a_stop_at_any_time_during_startup_is_orderly() {
    fails_in_keepalived("a_stop_at_any_time_during_startup_is_orderly", || {
        let lab = Lab::new(1);
        for step in 0..40 {
            let node = leader(&lab);
            let delay = Duration::from_micros(step * step * 50);
            thread::sleep(delay);
            assert!(node.stop(LIMIT).success(), "{delay:?}: {:?}", node.exit_status());
            assert!(!node.has_address(VIP), "{delay:?}");
            let left = fs::read_dir(node.directory()).unwrap().map(|entry| entry.unwrap().file_name());
            assert_eq!(left.collect::<Vec<_>>(), ["daemon.conf"], "{delay:?}");
        }
    });
}

#[test]
fn a_stop_terminates_the_startup_script_and_leaves_nothing() {
    fails_in_keepalived("a_stop_terminates_the_startup_script_and_leaves_nothing", || {
        let lab = Lab::new(1);
        let directory = TempDir::with_prefix("vrrpd-lab-").unwrap();
        let script = executable(
            directory.path(),
            "up",
            &format!("touch {0}/begun; sleep 60; touch {0}/done", directory.path().display()),
        );
        let global =
            format!("global_defs {{\n    script_user root\n    startup_script {}\n}}\n", script.display());
        let node = lab
            .host(1)
            .start(Program::Subject, &format!("{global}{}", Protocol::V2.configuration(1, 255, &[])));
        lab.wait(LIMIT, "the script runs", || directory.path().join("begun").exists());
        node.signal(Signal::SIGHUP);
        assert!(node.stop(LIMIT).success(), "{:?}", node.exit_status());
        // The daemon signals the script's `sleep` but cannot wait for it.
        lab.wait(LIMIT, "no process is left", || node.host().namespace().processes().is_empty());
        assert!(!node.has_address(VIP));
        let left = fs::read_dir(node.directory()).unwrap().map(|entry| entry.unwrap().file_name());
        assert_eq!(left.collect::<Vec<_>>(), ["daemon.conf"]);
    });
}

#[test]
fn terminating_the_foreground_process_aborts_the_start() {
    fails_in_keepalived("terminating_the_foreground_process_aborts_the_start", || {
        let lab = Lab::new(1);
        let mut ended = 0;
        let default = Protocol::V2.configuration(1, 255, &[]);
        // On a busy machine the startup may finish before every signal. A long configuration file prevents
        // that.
        let slow = "# nothing\n".repeat(200_000) + &default;
        for (tried, step) in (0..20).chain(std::iter::repeat_n(0, 20)).enumerate() {
            if tried >= 20 && ended > 0 {
                break;
            }
            let configuration = if tried < 20 { &default } else { &slow };
            let node = lab.host(1).start_forking(Program::Subject, configuration);
            wait_for_first_instructions(&node);
            let delay = Duration::from_micros(step * step * 50);
            thread::sleep(delay);
            // SIGINT cannot be used: a shell's background jobs, which may include these tests, ignore it.
            node.signal(Signal::SIGTERM);
            lab.wait(LIMIT, "the foreground process exits", || node.exit_status().is_some());
            if node.exit_status().unwrap().success() {
                lab.wait(LIMIT, "the startup had finished, so the daemon runs", || node.has_address(VIP));
                // The next daemon may be stopped before it removes a stale VIP.
                node.kill();
                node.host().ip(&format!("address del {VIP} dev eth0"));
                continue;
            }
            // A single scan of /proc can miss a process that forks and exits meanwhile.
            let is_empty = |_| node.host().namespace().processes().is_empty();
            lab.wait(LIMIT, "no process is left", || (0..3).all(is_empty));
            assert!(!node.has_address(VIP), "{delay:?}");
            ended += 1;
        }
        assert!(ended > 0, "every signal came too late");
    });
}

#[test]
fn signals_during_shutdown_have_no_effect() {
    let lab = Lab::new(1);
    let node = leader(&lab);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    let all: Vec<Signal> = HARMLESS.into_iter().chain([Signal::SIGTERM, Signal::SIGINT]).collect();
    node.signal(Signal::SIGTERM);
    let mut sent = 0;
    lab.wait(LIMIT, "the daemon exits", || {
        for _ in 0..100 {
            match killpg(node.supervisor(), all[sent % all.len()]) {
                Ok(()) | Err(Errno::ESRCH) => sent += 1,
                Err(error) => panic!("{error}"),
            }
        }
        node.exit_status().is_some()
    });
    assert!(node.exit_status().unwrap().success(), "{:?}", node.exit_status());
    assert!(!node.has_address(VIP));
    assert_eq!(node.count_log("ended unexpectedly"), 0);
    assert_eq!(node.host().namespace().processes(), Vec::<Pid>::new());
}

/// Starts a daemon whose reloads are slow, because its FIFO script ignores SIGTERM.
fn reloading(lab: &Lab, directory: &TempDir) -> Node {
    let reader = executable(
        directory.path(),
        "reads",
        "trap '' TERM; echo >> ${0}_begun; while :; do sleep 0.1; done",
    );
    let global = format!(
        "global_defs {{\n script_user root\n vrrp_notify_fifo {}\n vrrp_notify_fifo_script {}\n}}\n",
        directory.path().join("fifo").display(),
        reader.display()
    );
    let text = format!("{global}{}", Protocol::V2.configuration(1, 255, &[]));
    let node = lab.host(1).start(Program::Subject, &text);
    lab.wait(LIMIT, "the node holds the VIP", || {
        node.has_address(VIP) && directory.path().join("reads_begun").exists()
    });
    node
}

#[test]
fn a_worker_that_dies_while_a_reload_waits_is_replaced_at_once() {
    fails_in_keepalived("a_worker_that_dies_while_a_reload_waits_is_replaced_at_once", || {
        let (lab, directory) = (Lab::new(1), TempDir::with_prefix("vrrpd-lab-").unwrap());
        let node = reloading(&lab, &directory);
        // An old modification time makes the reload start without waiting for the file to settle.
        let written = SystemTime::now() - Duration::from_secs(60);
        let file = fs::File::options().write(true).open(node.directory().join("daemon.conf")).unwrap();
        file.set_modified(written).unwrap();
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the daemon reloads", || node.count_log("Reloading") == 1);
        let worker = node.worker().unwrap();
        kill(worker, Signal::SIGKILL).unwrap();
        lab.wait(Duration::from_millis(500), "another worker runs", || node.worker() != Some(worker));
        assert_eq!(node.count_log("Reload complete"), 0);
        lab.wait(LIMIT, "the reload comes to its end", || node.count_log("Reload complete") == 1);
        assert!(node.has_address(VIP));
    });
}

/// Tests that run alone, because they measure a stop, or their signal storm occupies all CPUs.
mod exclusive {
    use super::*;

    #[test]
    fn harmless_signals_terminate_no_process_even_during_its_startup() {
        fails_in_keepalived("harmless_signals_terminate_no_process_even_during_its_startup", || {
            let lab = Lab::new(1);
            let node = leader(&lab);
            let group = node.supervisor();
            thread::scope(|scope| {
                let (over, hear) = std::sync::mpsc::channel::<()>();
                // Thousands of signals per second, so that five worker starts are hit at every stage.
                let storm = scope.spawn(move || {
                    let mut sent = 0;
                    while hear.try_recv() == Err(std::sync::mpsc::TryRecvError::Empty) {
                        killpg(group, HARMLESS[sent % HARMLESS.len()]).unwrap();
                        sent += 1;
                        thread::sleep(Duration::from_micros(50));
                    }
                    sent
                });
                // Each replacement worker goes through its startup under the storm too.
                for workers in 1..=5 {
                    lab.wait(LIMIT, "a worker runs", || {
                        node.count_log("Startup complete") == workers && node.has_address(VIP)
                    });
                    if workers < 5 {
                        kill(node.worker().unwrap(), Signal::SIGKILL).unwrap();
                    }
                }
                drop(over);
                let sent = storm.join().unwrap();
                assert!(sent > 100, "{sent}");
            });
            node.assert_logged("ended unexpectedly", 4);
            assert!(node.stop(LIMIT).success());
            assert!(!node.has_address(VIP));
        });
    }

    #[test]
    fn a_stop_does_not_wait_for_a_file_that_is_being_written() {
        fails_in_keepalived("a_stop_does_not_wait_for_a_file_that_is_being_written", || {
            let lab = Lab::new(1);
            let text = Protocol::V2.configuration(1, 255, &[]);
            let node = lab.host(1).start(Program::Subject, &text);
            lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
            node.write_configuration(&text);
            let file = fs::File::options().write(true).open(node.directory().join("daemon.conf")).unwrap();
            node.signal(Signal::SIGHUP);
            lab.wait(LIMIT, "the daemon reloads", || {
                file.set_modified(SystemTime::now()).unwrap();
                node.count_log("Reloading") == 1
            });
            let reported = Instant::now();
            node.signal(Signal::SIGTERM);
            lab.wait(LIMIT, "the daemon exits", || {
                file.set_modified(SystemTime::now()).unwrap();
                node.exit_status().is_some()
            });
            assert!(reported.elapsed() < Duration::from_millis(500), "{:?}", reported.elapsed());
            assert!(!node.has_address(VIP));
        });
    }
}
