//! Starting a script: what it inherits, what stays with the VRRP process, and programs that are hard to execute.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::script::{executable, home, write_executable};

const LIMIT: Duration = Duration::from_secs(30);
const VIP: &str = "10.0.0.100/24";

/// Returns a configuration whose instance tracks `script`, run as `user`.
fn tracking(script: &Path, user: &str) -> String {
    let check = format!(
        "vrrp_script check {{\nscript {}\nuser {user}\ninterval 1\ntimeout 3\n}}\n",
        script.display()
    );
    check + &Protocol::V3.configuration(1, HIGH, &["track_script {\ncheck\n}"])
}

fn wait_for_vip(lab: &Lab, node: &Node) {
    lab.wait(LIMIT, "the script has succeeded", || node.has_address(VIP));
}

#[test]
fn a_script_of_another_user_inherits_no_descriptor_or_signal_setting() {
    let (lab, home) = (Lab::new(1), home());
    // `ls` has the directory open as descriptor 3. Signal 13 is SIGPIPE.
    let commands = "cd ${0%/*}\n\
                        echo $(ls /proc/self/fd) $(grep SigBlk /proc/self/status) \
                        $((0x$(sed -n 's/SigIgn:.*\\(....\\)/\\1/p' /proc/self/status) >> 12 & 1)) >> runs";
    let text = tracking(&executable(home.path(), "check", commands), "daemon");
    let node = lab.host(1).start(Program::Subject, &text);
    wait_for_vip(&lab, &node);
    let runs = fs::read_to_string(home.path().join("runs")).unwrap();
    assert_eq!(runs.lines().next(), Some("0 1 2 3 SigBlk: 0000000000000000 0"));
}

#[test]
fn the_vrrp_process_keeps_its_core_dumps_and_small_pages_after_a_script_of_another_user() {
    fails_in_keepalived(
        "the_vrrp_process_keeps_its_core_dumps_and_small_pages_after_a_script_of_another_user",
        || {
            let lab = Lab::new(1);
            let node = lab.host(1).start(Program::Subject, &tracking(Path::new("/bin/true"), "daemon"));
            wait_for_vip(&lab, &node);
            let worker = node.worker().unwrap();
            lab.wait(LIMIT, "huge pages are disabled", || {
                fs::read_to_string(format!("/proc/{worker}/status")).unwrap().contains("THP_enabled:\t0")
            });
            // Without `CAP_SYS_PTRACE`, this link can only be read if the process is dumpable.
            let mut read_link = Command::new("setpriv");
            read_link.args(["--bounding-set=-sys_ptrace", "readlink", &format!("/proc/{worker}/exe")]);
            lab.wait(LIMIT, "the process is dumpable", || read_link.output().unwrap().status.success());
        },
    );
}

#[test]
fn a_script_of_another_user_does_not_inherit_roots_ambient_capabilities() {
    let (lab, home) = (Lab::new(1), home());
    let text =
        tracking(&executable(home.path(), "check", "grep -E '^CapPrm:.0+$' /proc/self/status"), "daemon");
    let wrapper = ["setpriv", "--inh-caps=+net_raw", "--ambient-caps=+net_raw"];
    wait_for_vip(&lab, &lab.host(1).start_wrapped(&wrapper, Program::Subject, &text));
}

#[test]
fn a_script_does_not_inherit_the_variables_of_the_systemd_unit() {
    let (lab, home) = (Lab::new(1), home());
    let script = executable(home.path(), "check", "env | grep -E '^(NOTIFY|WATCHDOG)_' >> $0.seen");
    let wrapper =
        ["env", "NOTIFY_SOCKET=/none", "WATCHDOG_PID=1", "WATCHDOG_USEC=30000000", "WATCHDOG_SITE=a"];
    wait_for_vip(&lab, &lab.host(1).start_wrapped(&wrapper, Program::Vrrpd, &tracking(&script, "root")));
    let seen = fs::read_to_string(script.with_extension("seen")).unwrap();
    assert!(seen.lines().all(|line| line == "WATCHDOG_SITE=a"), "{seen}");
}

#[test]
fn root_runs_a_script_in_the_private_directory_of_another_user() {
    let (lab, home) = (Lab::new(1), home());
    let node =
        lab.host(1).start(Program::Subject, &tracking(&executable(home.path(), "check", "exit 0"), "root"));
    wait_for_vip(&lab, &node);
}

#[test]
fn status_shows_why_a_script_cannot_be_executed() {
    fails_in_keepalived("status_shows_why_a_script_cannot_be_executed", || {
        let (lab, home) = (Lab::new(1), home());
        let script = home.path().join("check");
        write_executable(&script, "#!/nonexistent/interpreter\n");
        let node = lab.host(1).start(Program::Subject, &tracking(&script, "root"));
        node.wait_for_log("failed on its first run");
        let reason = format!("cannot execute {}: it has an interpreter that is missing", script.display());
        lab.wait(LIMIT, "the reason is shown", || run_command(&node, &["why"]).1.contains(&reason));
        wait_for_vip(&lab, &node);
    });
}

#[test]
fn a_check_that_is_replaced_by_one_with_crlf_keeps_the_vip_and_counts_again_once_repaired() {
    for user in ["daemon", "root"] {
        let (lab, home) = (Lab::new(1), home());
        let script = executable(home.path(), "check", "exit 0");
        let deploy = |text| {
            write_executable(&script.with_extension("new"), text);
            fs::rename(script.with_extension("new"), &script).unwrap();
        };
        let node = lab.host(1).start(Program::Vrrpd, &tracking(&script, user));
        wait_for_vip(&lab, &node);
        deploy("#!/bin/sh\r\nexit 0\r\n");
        lab.wait(LIMIT, "the cause is shown", || {
            let status = run_command(&node, &["status"]).1;
            status.contains("check_disabled") && status.contains("CRLF")
        });
        assert!(node.has_address(VIP));
        deploy("#!/bin/sh\nexit 126\n");
        lab.wait(LIMIT, "the failure counts", || !node.has_address(VIP));
    }
}

#[test]
fn a_daemon_in_the_background_starts_scripts_after_its_startup_script() {
    let (lab, home) = (Lab::new(1), home());
    let (script, fifo) = (executable(home.path(), "read", "cat $1 > $0.lines"), home.path().join("fifo"));
    let global = format!(
        "global_defs {{\nscript_user root\nstartup_script /bin/true\nnotify_fifo {}\nnotify_fifo_script {}\n}}\n",
        fifo.display(),
        script.display()
    );
    let _node =
        lab.host(1).start_forking(Program::Subject, &(global + &Protocol::V3.configuration(1, HIGH, &[])));
    let lines = || fs::read_to_string(script.with_extension("lines")).unwrap_or_default();
    lab.wait(LIMIT, "the FIFO script has read the state", || lines().contains("MASTER"));
}

/// A write lease on the script blocks `execve` for 45 s, as a dead file server would.
#[test]
fn a_script_that_hangs_in_execve_times_out() {
    const HOLD_LEASE: &str = "
import fcntl, signal, sys, time
signal.signal(signal.SIGIO, signal.SIG_IGN)
script = open(sys.argv[1])
while True:
    try:
        fcntl.fcntl(script, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        break
    except BlockingIOError:  # A run has the script open.
        time.sleep(0.01)
print(flush=True)
sys.stdin.read()";
    let (lab, home) = (Lab::new(1), home());
    let script = executable(home.path(), "check", "exit 0");
    let node = lab.host(1).start(Program::Subject, &tracking(&script, "daemon"));
    wait_for_vip(&lab, &node);
    let mut python = Command::new("python3");
    python.args(["-c", HOLD_LEASE]).arg(&script).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut holder = python.spawn().unwrap();
    assert_eq!(BufReader::new(holder.stdout.take().unwrap()).lines().next().unwrap().unwrap(), "");
    lab.wait(LIMIT, "the script has timed out", || !node.has_address(VIP));
    holder.wait().unwrap();
    wait_for_vip(&lab, &node);
}
