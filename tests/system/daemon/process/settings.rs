//! Process settings: network namespace, scheduling, limits, names, signal masks, and startup and shutdown
//! scripts.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::Protocol;
use crate::harness::script::{executable, write_executable};

const LIMIT: Duration = Duration::from_secs(8);

/// Returns the configuration of an address owner, with extra top-level and `global_defs` lines.
fn configuration(root: &str, global: &str) -> String {
    let instance = Protocol::V2.configuration(1, 255, &[]);
    format!("{root}\nglobal_defs {{\n    {global}\n}}\n{instance}")
}

fn proc(pid: Pid, file: &str) -> String {
    fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default()
}

/// Returns the value after `key` in a file under `/proc/PID`, with single spaces.
pub(crate) fn proc_field(pid: Pid, file: &str, key: &str) -> String {
    let text = proc(pid, file);
    let line = text.lines().find_map(|line| line.strip_prefix(key)).unwrap_or_default();
    line.trim_start_matches(':').split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the nice value, real-time priority and scheduling policy of a process.
pub(crate) fn scheduling(pid: Pid) -> [String; 3] {
    scheduling_in(&proc(pid, "stat"))
}

fn scheduling_in(text: &str) -> [String; 3] {
    let fields: Vec<&str> = text.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    // Fields 19, 40 and 41 of proc_pid_stat(5). Index 0 here is field 3 there.
    [16, 37, 38].map(|index| fields.get(index).copied().unwrap_or_default().to_owned())
}

fn wait_for_worker(lab: &Lab, node: &Node) -> Pid {
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    node.worker().unwrap()
}

#[test]
fn scripts_run_with_the_original_priority_of_the_daemon() {
    let directory = TempDir::new().unwrap();
    let [check, hook] = ["check", "hook"].map(|name| {
        let output = directory.path().join(format!("{name}.stat"));
        let text = format!("cat /proc/self/stat >{0}.new && mv {0}.new {0}", output.display());
        (executable(directory.path(), name, &text), output)
    });
    let tracked = "track_script {\n    check\n    }";
    let notify = format!("notify_master {}", hook.0.display());
    let instance = Protocol::V2.configuration(1, 255, &[tracked, &notify]);
    let script = format!("vrrp_script check {{\n    script {}\n}}\n", check.0.display());
    let text = format!("global_defs {{\n    vrrp_priority -5\n}}\n{script}{instance}");
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &text);
    assert_eq!(scheduling(wait_for_worker(&lab, &node))[0], "-5");
    for (_, output) in [check, hook] {
        lab.wait(LIMIT, "the process runs", || output.exists());
        assert_eq!(scheduling_in(&fs::read_to_string(&output).unwrap())[0], scheduling(node.supervisor())[0]);
    }
}

#[test]
fn the_vrrp_process_has_a_short_time_slice_and_its_scripts_do_not() {
    let directory = TempDir::new().unwrap();
    let hook = executable(directory.path(), "hook", "cat /proc/self/sched >$0.new; mv $0.new $0.sched");
    let notify = format!("notify_master {}", hook.display());
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &Protocol::V2.configuration(1, 255, &[&notify]));
    let worker = wait_for_worker(&lab, &node);
    let output = hook.with_extension("sched");
    lab.wait(LIMIT, "the script runs", || output.exists());
    let slice = |text: String| {
        let line = text.lines().find(|line| line.starts_with("se.slice"))?;
        line.split_whitespace().last()?.parse::<u64>().ok()
    };
    let original = slice(proc(node.supervisor(), "sched"));
    assert_eq!(slice(fs::read_to_string(&output).unwrap()), original);
    // Older kernels have no slice that a process can set.
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap();
    let version: Vec<u32> = release.split(['.', '-']).map_while(|part| part.parse().ok()).collect();
    if version >= vec![6, 12] && original.is_some() {
        fails_in_keepalived("the_vrrp_process_has_a_short_time_slice_and_its_scripts_do_not", || {
            assert_eq!(slice(proc(worker, "sched")), Some(500_000));
        });
    }
}

#[test]
fn the_vrrp_process_applies_its_process_settings() {
    let lab = Lab::new(1);
    let global = "vrrp_rt_priority 20\n    vrrp_rlimit_rttime 2000000\n    vrrp_cpu_affinity 0\n    \
                  process_name parent\n    vrrp_process_name child\n    umask 027";
    let node = lab.host(1).start(Program::Subject, &configuration("", global));
    let worker = wait_for_worker(&lab, &node);
    assert_eq!(scheduling(worker)[1..], ["20", "2"], "SCHED_RR");
    assert_eq!(proc_field(worker, "limits", "Max realtime timeout"), "1000000 2000000 us");
    assert_eq!(proc_field(worker, "status", "Cpus_allowed_list"), "0");
    assert_eq!(proc_field(worker, "status", "Umask"), "0027");
    assert_eq!(proc(worker, "comm"), "child\n");
    assert_eq!(proc(node.supervisor(), "comm"), "parent\n");
    assert_eq!(proc_field(node.supervisor(), "status", "Umask"), "0027");
}

/// Tests that the checker process applies its name and scheduling settings, even while it waits for IPVS.
#[test]
fn the_checker_process_applies_its_process_settings() {
    let server = "virtual_server 10.0.0.200 80 {\n lb_algo rr\n lb_kind NAT\n protocol TCP\n \
                  real_server 10.0.0.7 80 {\n TCP_CHECK {\n }\n }\n}\n";
    let cases = [
        (
            "checker_rt_priority 20\n    checker_rlimit_rttime 2000000\n    checker_cpu_affinity 0\n    \
             checker_process_name looks",
            "looks",
            ["20", "2"],
            "1000000 2000000 us",
        ),
        ("checker_priority -5\n    process_name all", "all", ["0", "0"], "unlimited unlimited us"),
    ];
    for (global, name, class, limit) in cases {
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &(configuration("", global) + server));
        let worker = wait_for_worker(&lab, &node);
        lab.wait(LIMIT, "the checker process has applied its settings", || {
            node.checker().is_some_and(|it| proc(it, "comm").trim() == name && scheduling(it)[1..] == class)
        });
        let checker = node.checker().unwrap();
        assert_eq!(proc_field(checker, "limits", "Max realtime timeout"), limit);
        if name == "looks" {
            assert_eq!(proc_field(checker, "status", "Cpus_allowed_list"), "0");
        } else {
            assert_eq!(scheduling(checker)[0], "-5");
        }
        assert_eq!(scheduling(worker)[1..], ["0", "0"]);
    }
}

/// Tests that the worker has the supervisor's command line, by which monitoring tools count processes.
#[test]
fn both_processes_have_the_command_line_that_was_given() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &configuration("", ""));
    let worker = wait_for_worker(&lab, &node);
    let line = proc(node.supervisor(), "cmdline");
    assert!(line.contains("\0-f\0"), "{line:?}");
    assert_eq!(proc(worker, "cmdline"), line);
    assert_eq!(proc(worker, "comm"), proc(node.supervisor(), "comm"));
}

#[test]
fn only_a_configured_limit_terminates_a_busy_worker() {
    fails_in_keepalived("only_a_configured_limit_terminates_a_busy_worker", || {
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration("", "vrrp_rt_priority 20"));
        let worker = wait_for_worker(&lab, &node);
        assert_eq!(proc_field(worker, "limits", "Max realtime timeout"), "unlimited unlimited us");
    });
}

#[test]
fn a_nice_level_applies_without_real_time() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &configuration("", "vrrp_priority -5\n    process_names"));
    let worker = wait_for_worker(&lab, &node);
    assert_eq!(scheduling(worker), ["-5", "0", "0"]);
    assert_eq!(proc(worker, "comm"), "keepalived_vrrp\n");
    assert_eq!(proc_field(worker, "status", "Umask"), "0177");
}

#[test]
fn a_reload_keeps_the_scheduling_settings() {
    fails_in_keepalived("a_reload_keeps_the_scheduling_settings", || {
        let lab = Lab::new(1);
        let node = lab.host(1).start(Program::Subject, &configuration("", "vrrp_priority -5"));
        let worker = wait_for_worker(&lab, &node);
        node.write_configuration(&configuration("", "vrrp_priority -8"));
        node.signal(Signal::SIGHUP);
        node.wait_for_log("Reload complete");
        assert_eq!(scheduling(worker), ["-5", "0", "0"]);
    });
}

#[test]
fn a_late_timer_raises_the_priority_of_the_worker() {
    let lab = Lab::new(1);
    let global = "max_auto_priority 5\n    min_auto_priority_delay 500000";
    let node = lab.host(1).start(Program::Subject, &configuration("", global));
    let worker = wait_for_worker(&lab, &node);
    let stopped = || proc(worker, "stat").contains(") T ");
    let raised = || scheduling(worker)[1..] == ["1", "2"];
    let rises = |_| {
        kill(worker, Signal::SIGSTOP).unwrap();
        lab.wait(LIMIT, "the worker is stopped", stopped);
        // The next advert is due within 1 s, so its timer is at least 700 ms late.
        lab.assert_holds(Duration::from_millis(1_700), "the worker is stopped", stopped);
        kill(worker, Signal::SIGCONT).unwrap();
        node.host().wait(Duration::from_secs(3), raised).is_some()
    };
    // keepalived does not raise its priority after every delay.
    let attempts = if Program::is_keepalived_under_test() { 4 } else { 1 };
    assert!((0..attempts).any(rises), "{:?}", scheduling(worker));
}

#[test]
fn the_daemon_enters_the_namespace_that_the_file_names() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    // The daemon starts in the bridge's namespace, which has no eth0.
    let text = configuration(&format!("net_namespace {}", host.namespace_name()), "");
    let node = host.start_from_bridge(Program::Subject, &text, &[]);
    let worker = wait_for_worker(&lab, &node);
    assert_eq!(namespace_of(worker), host.inode());
    assert_eq!(namespace_of(node.supervisor()), host.inode());
    assert!(node.stop(LIMIT).success());
    assert!(!node.has_address("10.0.0.100/24"));
}

#[test]
fn the_namespace_option_overrides_the_configuration() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let options = ["-s", host.namespace_name()];
    let node = host.start_from_bridge(Program::Subject, &configuration("net_namespace none", ""), &options);
    let worker = wait_for_worker(&lab, &node);
    assert_eq!(namespace_of(worker), host.inode());
}

#[test]
fn a_missing_namespace_fails_the_startup() {
    fails_in_keepalived("a_missing_namespace_fails_the_startup", || {
        let lab = Lab::new(1);
        let missing = configuration("net_namespace none-such", "");
        let (status, output) = lab.host(1).run(Program::Subject, &missing, &[]);
        assert_eq!(status, Some(1), "{output}");
    });
}

#[test]
fn a_reload_does_not_change_the_namespace() {
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &configuration("instance one", ""));
    let worker = wait_for_worker(&lab, &node);
    node.write_configuration(&configuration("instance two", "vrrp_startup_delay 1"));
    node.signal(Signal::SIGHUP);
    lab.assert_holds(Duration::from_secs(2), "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    assert_eq!(node.worker(), Some(worker));
}

/// Tests that scripts start with no blocked signals. They use bash, which keeps the inherited signal mask.
#[test]
fn no_script_inherits_blocked_signals() {
    let lab = Lab::new(1);
    let directory = TempDir::with_prefix("vrrpd-lab-").unwrap();
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o777)).unwrap();
    let script = |name: &str| {
        let text = format!(
            "#!/bin/bash\nwhile read -r key mask; do\n[ $key != SigBlk: ] || echo $mask > {0}/{name}.new\ndone < /proc/$$/status\n\
             mv {0}/{name}.new {0}/{name}.mask\n",
            directory.path().display()
        );
        write_executable(&directory.path().join(name), &text);
        directory.path().join(name).display().to_string()
    };
    let names = ["up", "own_check", "check", "own_hook", "hook", "reader", "down"];
    let [up, own_check, check, own_hook, hook, reader, down] = names.map(script);
    let global = format!(
        "script_user root\n    startup_script {up}\n    shutdown_script {down}\n    \
         vrrp_notify_fifo {}/fifo\n    vrrp_notify_fifo_script {reader}",
        directory.path().display()
    );
    let checks = format!(
        "vrrp_script own {{\n    script {own_check}\n}}\n\
         vrrp_script other {{\n    script {check}\n    user daemon\n}}"
    );
    let instance = Protocol::V2.configuration(
        1,
        255,
        &[
            "track_script {\nown\nother\n}",
            &format!("notify_master {own_hook}"),
            &format!("notify {hook} daemon"),
        ],
    );
    let text = format!("global_defs {{\n    {global}\n}}\n{checks}\n{instance}");
    let node = lab.host(1).start(Program::Subject, &text);
    wait_for_worker(&lab, &node);
    let mask =
        |name: &str| fs::read_to_string(directory.path().join(format!("{name}.mask"))).unwrap_or_default();
    lab.wait(LIMIT, "all have run", || names[..6].iter().all(|name| mask(name).ends_with('\n')));
    assert!(node.stop(LIMIT).success());
    assert_eq!(names.map(mask), names.map(|_| "0000000000000000\n".to_owned()), "{names:?}");
}

/// Tests that the startup script runs before the VIP is added, and the shutdown script after it is removed.
#[test]
fn the_startup_script_runs_first_and_the_shutdown_script_last() {
    let lab = Lab::new(1);
    let directory = TempDir::with_prefix("vrrpd-lab-").unwrap();
    let received = directory.path().join("heard");
    let script = |name: &str, line: &str| {
        let path = directory.path().join(name);
        let text = format!(
            "#!/bin/sh\n{line}\necho {name} $* $(ip -o addr show | grep -c 10.0.0.100/24) >> {}\n",
            received.display()
        );
        write_executable(&path, &text);
        path.display().to_string()
    };
    let global = format!(
        "script_user root\n    startup_script \"{} a b\"\n    shutdown_script {}",
        script("up", "sleep 0.3"),
        script("down", "")
    );
    let node = lab.host(1).start(Program::Subject, &configuration("", &global));
    wait_for_worker(&lab, &node);
    assert_eq!(fs::read_to_string(&received).unwrap(), "up a b 0\n");
    assert!(node.stop(LIMIT).success());
    assert_eq!(fs::read_to_string(&received).unwrap(), "up a b 0\ndown 0\n");
}

#[test]
fn a_hung_startup_script_is_killed_and_the_daemon_starts() {
    let lab = Lab::new(1);
    let directory = TempDir::with_prefix("vrrpd-lab-").unwrap();
    let path = directory.path().join("hangs");
    write_executable(&path, "#!/bin/sh\ntrap '' TERM\nwhile :; do sleep 1; done\n");
    let global =
        format!("script_user root\n    startup_script {}\n    startup_script_timeout 1", path.display());
    let node = lab.host(1).start(Program::Subject, &configuration("", &global));
    // This takes the 1 s timeout, 2 s between SIGTERM and SIGKILL, and the startup.
    wait_for_worker(&lab, &node);
}

#[test]
fn reports_of_local_groups_are_off_while_the_daemon_runs() {
    const SETTING: &str = "net/ipv4/igmp_link_local_mcast_reports";
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &configuration("", "disable_local_igmp"));
    wait_for_worker(&lab, &node);
    assert_eq!(node.host().sysctl(SETTING), "0");
    assert!(node.stop(LIMIT).success());
    assert_eq!(node.host().sysctl(SETTING), "1");
}

fn namespace_of(pid: Pid) -> u64 {
    fs::metadata(format!("/proc/{pid}/ns/net")).unwrap().ino()
}
