//! The daemon as a system service: systemd notifications, running as PID 1, capabilities, idle wake-ups and
//! pid files.

use std::fs;
use std::os::unix::net::UnixDatagram;
use std::process::Command;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::Protocol;
use crate::harness::script::executable;

const VIP: &str = "10.0.0.100/24";
const LIMIT: Duration = Duration::from_secs(10);

fn owner(lines: &[&str]) -> String {
    Protocol::V2.configuration(1, 255, lines)
}

fn status(pid: Pid, key: &str) -> String {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix(key)).unwrap_or_default();
    line.trim_start_matches(':').trim().to_owned()
}

#[test]
fn systemd_is_notified_of_every_step_and_gets_watchdog_pings() {
    fails_in_keepalived("systemd_is_notified_of_every_step_and_gets_watchdog_pings", || {
        let lab = Lab::new(1);
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        socket.set_read_timeout(Some(LIMIT)).unwrap();
        let next = |wanted: &str| {
            let started_at = Instant::now();
            while started_at.elapsed() < LIMIT {
                let mut buffer = [0; 512];
                let len = socket.recv(&mut buffer).unwrap_or_else(|error| panic!("no {wanted}: {error}"));
                let text = String::from_utf8_lossy(&buffer[..len]).into_owned();
                if text.contains(wanted) {
                    return text;
                }
            }
            panic!("no {wanted}");
        };
        let variable = format!("NOTIFY_SOCKET={}", path.display());
        let node = lab.host(1).start_wrapped(
            &["env", &variable, "WATCHDOG_USEC=1000000"],
            Program::Subject,
            &owner(&[]).replace("global_defs {", "global_defs {\n@vrrpd control off"),
        );
        next("EXTEND_TIMEOUT_USEC=");
        next("READY=1");
        next("STATUS=1 MASTER");
        next("WATCHDOG=1");
        let worker = node.worker().unwrap();
        node.signal(Signal::SIGHUP);
        assert!(next("RELOADING=1").contains("MONOTONIC_USEC="));
        next("READY=1");
        node.write_configuration("vrrp_instance web {\n");
        node.signal(Signal::SIGHUP);
        next("STATUS=1 MASTER; WARNING reload_rejected /");
        // A hung worker must be replaced, not reported as healthy.
        kill(worker, Signal::SIGSTOP).unwrap();
        lab.wait(LIMIT, "the worker is replaced", || node.worker() != Some(worker));
        next("READY=1");
        node.signal(Signal::SIGTERM);
        next("STOPPING=1");
    });
}

#[test]
fn watchdog_pings_continue_after_the_fork_into_the_background() {
    fails_in_keepalived("watchdog_pings_continue_after_the_fork_into_the_background", || {
        let lab = Lab::new(1);
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        socket.set_nonblocking(true).unwrap();

        // The shell removes `-n`, which is the daemon's first argument, and sets `WATCHDOG_PID` as systemd does.
        let script = r#"shift; export WATCHDOG_PID=$$; exec "$0" "$@""#;
        let variable = format!("NOTIFY_SOCKET={}", path.display());
        let wrapper = ["env", &variable, "WATCHDOG_USEC=1000000", "sh", "-c", script];
        let node = lab.host(1).start_wrapped(&wrapper, Program::Subject, &owner(&[]));

        let mut pings = 0;
        lab.wait(LIMIT, "three watchdog pings arrive after the foreground process has exited", || {
            let mut buffer = [0; 512];
            while let Ok(len) = socket.recv(&mut buffer) {
                if buffer[..len].starts_with(b"WATCHDOG=1") && node.exit_status().is_some() {
                    pings += 1;
                }
            }
            pings >= 3
        });
    });
}

#[test]
fn the_first_process_of_a_container_leaves_no_zombies() {
    let lab = Lab::new(1);
    let directory = TempDir::new().unwrap();
    let done = directory.path().join("done");
    // The script's background job outlives it and exits shortly afterwards.
    let hook = executable(directory.path(), "hook", &format!("(sleep 0.2; touch {}) &", done.display()));
    let line = format!("notify_master {}", hook.display());
    let container = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];
    let node = lab.host(1).start_wrapped(&container, Program::Subject, &owner(&[&line]));
    lab.wait(LIMIT, "the notify script has run", || node.has_address(VIP) && done.exists());
    let zombies = || {
        let inside = lab.host(1).namespace().processes();
        inside.iter().filter(|pid| status(**pid, "State").starts_with('Z')).count()
    };
    lab.wait(LIMIT, "no zombie is left", || zombies() == 0);

    // `docker stop` signals PID 1.
    let all = lab.host(1).namespace().processes();
    let is_first = |pid: &&Pid| status(**pid, "NSpid").split_whitespace().last() == Some("1");
    kill(*all.iter().find(is_first).unwrap(), Signal::SIGTERM).unwrap();
    lab.wait(LIMIT, "the container ends", || node.exit_status().is_some());
    assert!(node.exit_status().unwrap().success());
    assert!(!node.has_address(VIP));
}

#[test]
fn the_worker_keeps_the_privileges_that_its_configuration_needs() {
    fails_in_keepalived("the_worker_keeps_the_privileges_that_its_configuration_needs", || {
        const NETWORK_AND_KILL: &str = "0000000000003020";
        const AND_OTHER_USERS: &str = "00000000000030e0";
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &owner(&["notify_master /bin/true"]));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
        let first = node.worker().unwrap();
        assert_eq!(status(first, "CapEff"), NETWORK_AND_KILL);
        assert_eq!(status(first, "CapPrm"), NETWORK_AND_KILL);

        // Starting another user's script needs more, so the worker is replaced without a failover.
        let check = "vrrp_script other {\n script /bin/true\n user nobody\n}\n";
        node.write_configuration(&format!(
            "{check}{}",
            owner(&["track_script {\n other\n}", "notify_master /bin/true"])
        ));
        node.signal(Signal::SIGHUP);
        let can = || node.worker().is_some_and(|worker| status(worker, "CapEff") == AND_OTHER_USERS);
        lab.wait(LIMIT, "the worker can switch to another user", can);
        lab.assert_holds(Duration::from_secs(1), "the node holds the VIP", || node.has_address(VIP));
        assert_eq!(node.host().count_removals(VIP), 0);
    });
}

#[test]
fn two_capabilities_are_enough_without_root() {
    let lab = Lab::new(1);
    let caps = "+net_admin,+net_raw";
    let by = [
        "setpriv",
        "--reuid=65534",
        "--regid=65534",
        "--clear-groups",
        "--inh-caps",
        caps,
        "--ambient-caps",
        caps,
    ];
    let text = owner(&[]).replace("script_user root", "script_user nobody nogroup");
    let node = lab.host(1).start_wrapped(&by, Program::Subject, &text);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    assert_eq!(status(node.worker().unwrap(), "Uid").split_whitespace().next(), Some("65534"));
    assert!(node.stop(LIMIT).success());
    assert!(!node.has_address(VIP));
}

#[test]
fn an_idle_daemon_wakes_up_twice_a_second_at_most() {
    const SPAN: Duration = Duration::from_secs(10);
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &owner(&[]));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    // Let the startup and the delayed announcements pass.
    lab.assert_holds(Duration::from_secs(7), "the node holds the VIP", || node.has_address(VIP));
    let wake_ups = || [node.supervisor(), node.worker().unwrap()].map(switches).iter().sum::<u64>();
    let before = wake_ups();
    lab.assert_holds(SPAN, "the node holds the VIP", || node.has_address(VIP));
    let seen = wake_ups() - before;
    assert!(seen <= 2 * SPAN.as_secs(), "{seen} wake-ups in {SPAN:?}");
}

/// Returns the voluntary context switches of all threads of a process.
fn switches(pid: Pid) -> u64 {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten();
    let of = |thread: fs::DirEntry| fs::read_to_string(thread.path().join("status")).unwrap_or_default();
    let count = |text: String| {
        text.lines()
            .find_map(|line| line.strip_prefix("voluntary_ctxt_switches:")?.trim().parse::<u64>().ok())
    };
    threads.map(of).filter_map(count).sum()
}

#[test]
fn a_second_daemon_with_the_same_pid_file_changes_nothing() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &owner(&[]));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    let pid = |file: &str| node.directory().join(file).display().to_string();
    let (parent, vrrp) = (pid("parent.pid"), pid("vrrp.pid"));
    let before = fs::read_to_string(&vrrp).unwrap();
    let (ended, output) =
        lab.host(1).run_alongside(Program::Subject, &owner(&[]), &["-p", &parent, "-r", &vrrp]);
    assert_eq!(ended, Some(0), "{output}");
    assert!(output.contains("daemon is already running"), "{output}");
    assert_eq!(fs::read_to_string(&vrrp).unwrap(), before);
    assert!(node.has_address(VIP));
}

/// Checks that vrrpd leaves a running keepalived alone even if its pid file is not locked. Older keepalived versions,
/// which most hosts still run, take no lock.
#[test]
fn a_keepalived_that_holds_no_lock_is_left_alone() {
    fails_in_keepalived("a_keepalived_that_holds_no_lock_is_left_alone", || {
        let lab = Lab::new(1);
        let directory = TempDir::new().unwrap();
        let program = directory.path().join("keepalived");
        assert!(Command::new("cp").arg("/bin/sleep").arg(&program).status().unwrap().success());
        let mut other = Command::new(&program).arg("60").spawn().unwrap();
        let files = ["parent.pid", "vrrp.pid"].map(|name| directory.path().join(name).display().to_string());
        let text = format!("{}\n", other.id());
        fs::write(&files[0], &text).unwrap();
        let options = ["-p", &files[0], "-r", &files[1]];
        let (ended, output) = lab.host(1).run_alongside(Program::Subject, &owner(&[]), &options);
        let untouched = fs::read_to_string(&files[0]).unwrap() == text && !lab.host(1).has_address(VIP);
        other.kill().unwrap();
        other.wait().unwrap();
        assert_eq!(ended, Some(0), "{output}");
        assert!(output.contains("daemon is already running") && untouched, "{output}");
        // The stale pid file of a killed keepalived does not prevent a start.
        let node = lab.host(1).start_with(Program::Subject, &owner(&[]), &options);
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    });
}

#[test]
fn an_unwritable_pid_file_fails_the_startup_and_is_logged() {
    fails_in_keepalived("an_unwritable_pid_file_fails_the_startup_and_is_logged", || {
        let lab = Lab::new(1);
        let (ended, output) =
            lab.host(1).run(Program::Subject, &owner(&[]), &["-p", "/proc/none/parent.pid"]);
        assert_eq!(ended, Some(1), "{output}");
        assert!(output.contains("/proc/none/parent.pid"), "{output}");
        assert!(!lab.host(1).has_address(VIP));
    });
}

#[test]
fn a_forking_daemon_runs_when_its_foreground_process_exits() {
    let lab = Lab::new(1);
    let directory = TempDir::new().unwrap();
    let pid = directory.path().join("parent.pid");
    let path = pid.display().to_string();
    let (reported, output) = lab.host(1).start_daemon(Program::Subject, &owner(&[]), &["-p", &path]);
    assert_eq!(reported, Some(0), "{output}");
    let daemon: i32 = fs::read_to_string(&pid).unwrap().trim().parse().unwrap();
    lab.wait(LIMIT, "the node holds the VIP", || lab.host(1).has_address(VIP));
    kill(Pid::from_raw(daemon), Signal::SIGTERM).unwrap();
    lab.wait(LIMIT, "the daemon exits", || !pid.exists() && !lab.host(1).has_address(VIP));
}
