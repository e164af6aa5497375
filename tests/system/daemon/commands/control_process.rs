//! Status requests and commands work again after the control process hangs or its sockets are removed.

use std::fs;
use std::os::unix::net::UnixListener;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(10);
const VIP: &str = "10.0.0.100/24";
const CONFIGURATION: &str = "global_defs {\nvrrp_version 3\n}\nvrrp_instance web {\ninterface eth0\n\
    virtual_router_id 51\nadvert_int 0.1\nvirtual_ipaddress {\n10.0.0.100/24\n}\n}\n";

#[test]
fn a_hung_control_process_is_replaced_and_an_idle_one_is_not() {
    fails_in_keepalived("a_hung_control_process_is_replaced_and_an_idle_one_is_not", || {
        let lab = Lab::new(1);
        let node = start_master(&lab);
        assert_succeeds(&node, &["status"]);
        let hangs = || node.count_log("the control process hangs; killing it");
        lab.assert_holds(Duration::from_secs(7), "the idle control process is left alone", || hangs() == 0);

        let [first] = control_processes(&node)[..] else { panic!("not one control process: {}", node.log()) };
        kill(first, Signal::SIGSTOP).unwrap();
        lab.wait(LIMIT, "the hang is detected", || hangs() == 1);
        lab.wait(LIMIT, "the hung process is gone", || kill(first, None).is_err());
        assert_succeeds(&node, &["status"]);
        assert_eq!(control_processes(&node).len(), 2);
        assert_eq!(node.count_log("Entering"), 2, "BACKUP and MASTER, once each");
    });
}

#[test]
fn a_reload_recreates_removed_control_sockets() {
    fails_in_keepalived("a_reload_recreates_removed_control_sockets", || {
        let lab = Lab::new(1);
        let node = start_master(&lab);
        let directory = node.directory().join("vrrp.pid.d");
        let reload_and_check = || {
            let reloads = node.count_log("Reload complete");
            node.signal(Signal::SIGHUP);
            lab.wait(LIMIT, "the reload is complete", || node.count_log("Reload complete") > reloads);
            assert_succeeds(&node, &["status"]);
            assert_succeeds(&node, &["maintenance", "off", "web"]);
        };
        // The first time without a control process, then with one that still holds the old socket.
        for _ in 0..2 {
            fs::remove_dir_all(&directory).unwrap();
            assert_eq!(run_command(&node, &["status"]).0, Some(3));
            reload_and_check();
        }
        for socket in ["read.sock", "steer.sock"] {
            fs::remove_file(directory.join(socket)).unwrap();
            reload_and_check();
        }
        for socket in ["read.sock", "steer.sock"].map(|name| directory.join(name)) {
            fs::remove_file(&socket).unwrap();
            drop(UnixListener::bind(&socket).unwrap());
            reload_and_check();
        }
        let before = control_processes(&node);
        reload_and_check();
        assert_eq!(control_processes(&node), before, "intact sockets keep their process");
        assert_eq!(node.count_log("Entering"), 2, "BACKUP and MASTER, once each");
    });
}

#[test]
fn status_reports_a_stopped_vrrp_process() {
    fails_in_keepalived("status_reports_a_stopped_vrrp_process", || {
        let lab = Lab::new(1);
        let node = start_master(&lab);
        // On a busy host the process may be replaced before a request reaches it, so each attempt stops the current one.
        lab.wait(6 * LIMIT, "the stopped process is reported", || {
            let Some(worker) = node.worker().filter(|worker| kill(*worker, Signal::SIGSTOP).is_ok()) else {
                return false;
            };
            let (status, output) = run_command(&node, &["status", "--check"]);
            let _ = kill(worker, Signal::SIGCONT);
            status == Some(2) && output.contains("process_unresponsive")
        });
        lab.wait(6 * LIMIT, "the node is healthy", || {
            run_command(&node, &["status", "--check"]).0 == Some(0)
        });
    });
}

fn start_master(lab: &Lab) -> Node {
    let node = lab.host(1).start(Program::Subject, CONFIGURATION);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    node
}

fn assert_succeeds(node: &Node, args: &[&str]) {
    let (status, output) = run_command(node, args);
    assert_eq!(status, Some(0), "{args:?}: {output}");
}

/// Returns the pids of all control processes that the daemon has started so far.
pub(crate) fn control_processes(node: &Node) -> Vec<Pid> {
    let pid = |line: &str| line.split_once("Starting Control child process, pid=")?.1.parse().ok();
    node.log().lines().filter_map(pid).map(Pid::from_raw).collect()
}
