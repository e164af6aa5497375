//! The read-only subcommands `status`, `why`, `watch` and `wait`, and the control process that serves them.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::harness::cli::{command_for, run_command};
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(10);
const CONTROL_STARTED: &str = "Starting Control child process, pid=";

fn configuration(priority: u8) -> String {
    format!(
        "global_defs {{\nvrrp_version 3\n}}\nvrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\n\
         advert_int 0.1\npriority {priority}\nvirtual_ipaddress {{\n10.0.0.100/24\n}}\n}}\n"
    )
}

#[test]
fn status_and_why_report_the_master_and_the_reason() {
    fails_in_keepalived("status_and_why_report_the_master_and_the_reason", || {
        let lab = Lab::new(2);
        let first = lab.host(1).start(Program::Subject, &configuration(150));
        lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address("10.0.0.100/24"));
        let second = lab.host(2).start(Program::Subject, &configuration(100));
        // The daemon has not opened its socket yet.
        assert_eq!(run_command(&second, &["wait", "web", "held"]).0, Some(0));
        let (status, output) = run_command(&second, &["status"]);
        assert_eq!(status, Some(0));
        assert!(output.contains("10.0.0.1 (150)") && output.contains(": OK, no problems\n"), "{output}");
        for arguments in [&["why"][..], &["why", "10.0.0.100"], &["status", "10.0.0.100"]] {
            let (status, output) = run_command(&second, arguments);
            assert!(status == Some(0) && output.contains("web ") && output.contains("BACKUP"), "{output}");
        }
        first.signal(Signal::SIGTERM);
        assert_eq!(run_command(&second, &["wait", "web", "master"]).0, Some(0));
        let (_, output) = run_command(&second, &["why", "web"]);
        let takeover = output.lines().find(|line| line.contains("BACKUP -> MASTER  release "));
        assert!(takeover.is_some_and(|line| line.contains("10.0.0.1 resigned with priority 0")), "{output}");
        assert_eq!(run_command(&second, &["wait", "web", "backup", "--timeout", "0.3"]).0, Some(1));
        assert_eq!(run_command(&second, &["status", "wbe"]).0, Some(2));
        assert_eq!(run_command(&second, &["status", "--check", "--expect", "web=backup"]).0, Some(2));
        second.kill();
        assert_eq!(run_command(&second, &["status"]).0, Some(3), "the daemon is not running");
        assert_eq!(run_command(&second, &["status", "--check"]).0, Some(2), "the daemon is not running");
    });
}

#[test]
fn the_status_of_one_instance_among_many_shows_its_checks() {
    fails_in_keepalived("the_status_of_one_instance_among_many_shows_its_checks", || {
        let lab = Lab::new(1);
        // The VRRP process reports 64 instances at a time, and the checks only with the last ones.
        let mut text =
            "global_defs {\nscript_user root\n}\nvrrp_script proxy {\nscript /bin/true\n}\n".to_owned();
        for vrid in 1..=64 {
            text += &format!(
                "vrrp_instance i{vrid} {{\ninterface eth0\nvirtual_router_id {vrid}\ntrack_script {{\nproxy\n}}\n\
                 virtual_ipaddress {{\n10.0.1.{vrid}\n}}\n}}\n"
            );
        }
        let node = lab.host(1).start(Program::Subject, &text);
        lab.wait(3 * LIMIT, "the check is shown as passing", || {
            run_command(&node, &["status", "i1"]).1.contains("proxy  PASSING")
        });
    });
}

#[test]
fn the_event_stream_reports_when_a_problem_begins_and_ends() {
    fails_in_keepalived("the_event_stream_reports_when_a_problem_begins_and_ends", || {
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration(100));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        lab.wait(LIMIT, "the node answers", || run_command(&node, &["status"]).0 == Some(0));
        let mut stream = UnixStream::connect(node.directory().join("vrrp.pid.d/read.sock")).unwrap();
        stream.set_read_timeout(Some(3 * LIMIT)).unwrap();
        stream.write_all(b"GET /v1/events?health=1 HTTP/1.1\r\n\r\n").unwrap();
        let mut events = BufReader::new(stream).lines().map(Result::unwrap);
        for (link, expected) in [("down", "\"interface_down\""), ("up", "\"problems\":[]")] {
            lab.host(1).ip(&format!("link set eth0 {link}"));
            assert!(events.any(|line| line.starts_with("{\"health\":") && line.contains(expected)));
        }
    });
}

/// Returns how many control processes have been started, and the PID of the last one.
fn control_processes(node: &Node) -> (usize, Option<Pid>) {
    let log = node.log();
    let pids: Vec<&str> =
        log.lines().filter_map(|line| line.split_once(CONTROL_STARTED).map(|(_, pid)| pid)).collect();
    (pids.len(), pids.last().map(|pid| Pid::from_raw(pid.parse().unwrap())))
}

#[test]
fn the_control_process_runs_on_demand_and_knows_the_history() {
    fails_in_keepalived("the_control_process_runs_on_demand_and_knows_the_history", || {
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration(100));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        node.write_configuration("vrrp_instance web {");
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the configuration is rejected", || node.count_log("Reload rejected") == 1);
        assert_eq!(control_processes(&node).0, 0, "no control process runs before the first request");
        let (status, output) = run_command(&node, &["why", "web"]);
        assert_eq!(status, Some(0), "{output}");
        assert!(output.contains("BACKUP -> MASTER  silence"), "{output}");
        assert!(run_command(&node, &["status", "--json"]).1.contains("\"applied\":false"));
        node.assert_logged(CONTROL_STARTED, 1);
        let (_, pid) = control_processes(&node);
        let is_gone = || kill(pid.unwrap(), None).is_err();
        lab.wait(Duration::from_secs(100), "the idle control process exits", is_gone);
        assert_eq!(run_command(&node, &["status"]).0, Some(0));
        node.assert_logged(CONTROL_STARTED, 2);
        assert_eq!(node.count_log("ended unexpectedly"), 0);
    });
}

#[test]
fn a_dead_control_process_is_replaced_without_affecting_vrrp() {
    fails_in_keepalived("a_dead_control_process_is_replaced_without_affecting_vrrp", || {
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration(100));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        // Seven crashes are more than the supervisor restarts without a backoff.
        for deaths in 1..=7 {
            let answers = || run_command(&node, &["status"]).0 == Some(0);
            lab.wait(LIMIT, "status requests are answered", answers);
            node.assert_logged(CONTROL_STARTED, deaths);
            let (_, pid) = control_processes(&node);
            kill(pid.unwrap(), Signal::SIGKILL).unwrap();
            lab.wait(LIMIT, "the crash is logged", || node.count_log("ended unexpectedly") == deaths);
        }
        node.assert_logged("Entering", 2);
    });
}

#[test]
fn with_dbus_the_control_process_always_runs() {
    fails_in_keepalived("with_dbus_the_control_process_always_runs", || {
        let lab = Lab::new(1);
        let reported = configuration(100).replace("vrrp_version 3", "vrrp_version 3\nenable_dbus");
        let node = lab.host(1).start(Program::Subject, &reported);
        for deaths in 1..=7 {
            lab.wait(LIMIT, "a control process runs", || control_processes(&node).0 == deaths);
            kill(control_processes(&node).1.unwrap(), Signal::SIGKILL).unwrap();
            lab.wait(LIMIT, "the crash is logged", || node.count_log("ended unexpectedly") == deaths);
        }
        lab.wait(LIMIT, "a new control process runs", || control_processes(&node).0 == 8);
        node.write_configuration(&reported.replace("vrrp_version 3", "vrrp_version 3\n@vrrpd control off"));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "a control process runs without a socket", || control_processes(&node).0 == 9);
        assert_eq!(run_command(&node, &["status"]).0, Some(3));
        assert!(node.stop(LIMIT).success());
        lab.wait(LIMIT, "the control process has exited", || {
            kill(control_processes(&node).1.unwrap(), None).is_err()
        });
    });
}

#[test]
fn a_disabled_or_impossible_control_socket_does_not_affect_vrrp() {
    fails_in_keepalived("a_disabled_or_impossible_control_socket_does_not_affect_vrrp", || {
        let lab = Lab::new(1);
        let off = configuration(100).replace("vrrp_version 3", "vrrp_version 3\n@vrrpd control off");
        let node = lab.host(1).start(Program::Subject, &off);
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        assert!(!node.directory().join("vrrp.pid.d").exists());
        assert_eq!(run_command(&node, &["status"]).0, Some(3));
        assert_eq!(run_command(&node, &["status", "--check"]).0, Some(3), "the daemon is running");
        node.write_configuration(&configuration(100));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "status requests work after a reload", || {
            run_command(&node, &["status"]).0 == Some(0)
        });
        assert!(node.stop(LIMIT).success());
        assert!(!node.directory().join("vrrp.pid.d").exists(), "nothing is left");
        drop(node);
        // A regular file occupies the path of the socket directory.
        let by = ["sh", "-c", "touch $TMPDIR/vrrp.pid.d; exec \"$@\"", "sh"];
        let node = lab.host(1).start_wrapped(&by, Program::Subject, &configuration(100));
        lab.wait(LIMIT, "the node still holds the VIP", || node.has_address("10.0.0.100/24"));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the reload completes", || node.count_log("Reload complete") == 1);
        node.assert_logged("cannot listen for status requests", 1);
    });
}

#[test]
fn commands_show_the_valid_names_and_all_vips_of_a_named_instance() {
    fails_in_keepalived("commands_show_the_valid_names_and_all_vips_of_a_named_instance", || {
        let lab = Lab::new(1);
        let text = configuration(100).replace("10.0.0.100/24", "10.0.0.100/24\n10.0.0.101/24");
        let node = lab.host(1).start(Program::Subject, &text);
        lab.wait(LIMIT, "the node holds the VIPs", || node.has_address("10.0.0.101/24"));

        for (arguments, status, expected) in [
            (&["status", "10.0.0.101"][..], 0, "VIPs of web: 10.0.0.100/24, 10.0.0.101/24"),
            (&["maintenance", "on"], 2, "or use `--all`"),
            (&["switchover", "lb2"], 2, "Valid names: web. `--all` selects all instances"),
        ] {
            let (code, output) = run_command(&node, arguments);
            assert!(code == Some(status) && output.contains(expected), "{arguments:?}: {code:?} {output}");
        }

        assert!(node.stop(LIMIT).success());
        // Outside the node's namespace, the command could find the keepalived of another test.
        let mut status = command_for(&node, &["status"]);
        let output = lab.host(1).namespace().inside(|| status.output()).unwrap();
        let output = String::from_utf8(output.stderr).unwrap();
        assert!(output.contains("`vrrpd -t` or `journalctl -u vrrpd`"), "{output}");
    });
}

#[test]
fn wait_reports_what_it_waits_for_and_completion_knows_the_instance() {
    fails_in_keepalived("wait_reports_what_it_waits_for_and_completion_knows_the_instance", || {
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration(100));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        let vrrpd = |before: &str, after: &[&str]| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
            command.args(before.split(' ')).arg("-r").arg(node.directory().join("vrrp.pid")).args(after);
            command
        };
        let (status, output) = run_command(&node, &["wait", "web", "backup", "--timeout", "300ms"]);
        assert_eq!(status, Some(1));
        assert!(output.contains("waiting for web to become BACKUP: web is MASTER"), "{output}");

        let mut waiting = vrrpd("wait web backup", &[]).stderr(Stdio::piped()).spawn().unwrap();
        let progress = BufReader::new(waiting.stderr.take().unwrap()).lines().next().unwrap().unwrap();
        waiting.kill().unwrap();
        waiting.wait().unwrap();
        assert!(progress.starts_with("Waiting for web to become BACKUP"), "{progress}");

        for (line, expected) in
            [("status", 1), ("status --check", 3), ("why", 1), ("watch", 1), ("metrics", 1)]
        {
            let output = vrrpd(line, &[]).stdout(File::create("/dev/full").unwrap()).output().unwrap();
            assert_eq!(output.status.code(), Some(expected), "{line}: {output:?}");
        }
        lab.wait(LIMIT, "the instance is completed", || {
            vrrpd("--complete -- switchover", &["w"]).output().unwrap().stdout == b"words\nweb\tinstance\n"
        });
    });
}
