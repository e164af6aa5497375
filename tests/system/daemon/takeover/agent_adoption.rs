//! Resource agent actions that are in progress when the VRRP process is replaced, by an upgrade or after a
//! crash.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::downloads;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const VIP: &str = "10.0.0.100/24";
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long a test checks that neither node calls an agent. It exceeds the peer's master down interval.
const OBSERVATION: Duration = Duration::from_secs(4);
const CURRENT: &str = env!("CARGO_BIN_EXE_vrrpd");

/// A resource agent that logs the beginning and the end of each start and stop. The file
/// `SERVICE.hold-ACTION` blocks the action, and `SERVICE.fail-ACTION` makes it fail. Each action writes far
/// more to standard error than a pipe holds.
const AGENT: &str = r#"own=$OCF_RESKEY_directory/$OCF_RESOURCE_INSTANCE
case $1 in
monitor) [ -e "$own.runs" ] && exit 0; exit 7 ;;
start) : >"$own.runs" ;;
stop) ;;
*) exit 3 ;;
esac
echo "$1 $OCF_RESOURCE_INSTANCE" >>"$OCF_RESKEY_directory/log"
while [ -e "$own.hold-$1" ]; do sleep 0.1 2>/dev/null; done
head -c 2000000 /dev/zero >&2 || exit 1
if [ -e "$own.fail-$1" ]; then
    printf '\nocf-exit-reason:out of tape\nINFO: cleaning up\n' >&2
    exit 1
fi
[ "$1" = start ] || rm -f "$own.runs"
echo done >>"$OCF_RESKEY_directory/log""#;

/// Two nodes with `nopreempt`, whose services `fs` and `db` start before the VIP is assigned.
struct Pair {
    first: Node,
    second: Node,
    files: Files,
    lab: Lab,
}

struct Files(TempDir);

impl Files {
    fn new(agent: &str) -> Self {
        let files = Self(TempDir::with_prefix("vrrpd-agent-").unwrap());
        executable(files.0.path(), "agent", agent);
        for node in [1, 2] {
            fs::create_dir(files.path(node, "")).unwrap();
        }
        files
    }

    fn path(&self, node: u8, name: &str) -> PathBuf {
        self.0.path().join(format!("{node}/{name}"))
    }

    fn configuration(&self, node: u8, services: &[&str], start_timeout: u8) -> String {
        let root = self.0.path().display();
        let block = |name: &&str| {
            format!(
                "vrrp_service {name} {{\n agent {root}/agent\n params {{\n  directory {root}/{node}\n }}\n \
                 start_timeout {start_timeout}\n stop_timeout 60\n}}\n"
            )
        };
        format!(
            "vrrp_instance web {{\n interface eth0\n state BACKUP\n nopreempt\n virtual_router_id 51\n \
             priority {}\n virtual_ipaddress {{\n  {VIP}\n }}\n}}\n{}\
             vrrp_takeover web {{\n services {{\n{}\n  address\n }}\n}}\n",
            200 - 50 * node,
            services.iter().map(block).collect::<String>(),
            services.join("\n"),
        )
    }

    /// Returns the service starts and stops that the agent has logged on a node.
    fn log(&self, node: u8) -> String {
        fs::read_to_string(self.path(node, "log")).unwrap_or_default().lines().collect::<Vec<_>>().join(", ")
    }
}

impl Pair {
    /// Starts two nodes, with `binary` on node 1, and returns while node 1 is in the middle of starting the service
    /// `db`.
    fn starting(binary: &Path, start_timeout: u8) -> Self {
        let (lab, files) = (Lab::new(2), Files::new(AGENT));
        fs::write(files.path(1, "db.hold-start"), "").unwrap();
        let first =
            lab.host(1).start_copy_of(binary, &files.configuration(1, &["fs", "db"], start_timeout), &[]);
        lab.wait(TIMEOUT, "node 1 starts db", || files.log(1).ends_with("start db"));
        let second = lab.host(2).start(Program::Subject, &files.configuration(2, &["fs", "db"], 60));
        lab.wait(TIMEOUT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
        let pair = Self { first, second, files, lab };
        pair.clear("log");
        pair
    }

    /// Starts two nodes and waits until node 1 holds the VIP. Node 1's agent is set to block when it stops the service
    /// `db`.
    fn running() -> Self {
        let pair = Self::starting(Path::new(CURRENT), 60);
        pair.set("db.hold-stop");
        pair.finish_start();
        pair.clear("log");
        pair
    }

    fn set(&self, flag: &str) {
        fs::write(self.files.path(1, flag), "").unwrap();
    }

    fn clear(&self, name: &str) {
        fs::remove_file(self.files.path(1, name)).unwrap();
    }

    fn finish_start(&self) {
        self.clear("db.hold-start");
        self.lab.wait(TIMEOUT, "node 1 holds the VIP", || self.first.has_address(VIP));
        assert_eq!((self.files.log(1).as_str(), self.files.log(2).as_str()), ("done", ""));
    }

    fn wait_for_log(&self, expected: &str) {
        self.lab.wait(TIMEOUT, &format!("node 1 has logged {expected}"), || self.files.log(1) == expected);
    }

    fn upgrade(&self) {
        let (status, output) = run_command(&self.first, &["upgrade"]);
        assert_eq!(status, Some(0), "{output}");
    }

    /// Kills the VRRP process of node 1 and waits until its replacement has adopted the running agent action.
    fn crash_worker(&self) {
        self.until_adopted(|| kill(self.first.worker().unwrap(), Signal::SIGKILL).unwrap());
    }

    fn until_adopted(&self, replace_worker: impl FnOnce()) {
        let adoptions = || self.first.count_log("that the previous VRRP process started");
        let before = adoptions();
        replace_worker();
        self.lab.wait(TIMEOUT, "the action is adopted", || adoptions() > before);
    }

    /// Asserts that neither node calls a resource agent for as long as the peer would need to take over.
    fn assert_waiting(&self) {
        let before = self.files.log(1);
        self.lab.assert_holds(OBSERVATION, "both nodes wait for the action", || {
            self.files.log(1) == before && self.files.log(2).is_empty()
        });
    }

    fn wait_for_failover(&self) {
        self.lab.wait(TIMEOUT, "node 2 holds the VIP", || self.second.has_address(VIP));
        let runs = |service: &str| self.files.path(1, &format!("{service}.runs")).exists();
        assert!(!self.first.has_address(VIP) && !runs("fs") && !runs("db"), "{}", self.files.log(1));
    }
}

#[test]
fn an_adopted_start_keeps_its_timeout_and_the_failure_survives_on_the_backup() {
    let pair = Pair::starting(Path::new(CURRENT), 8);
    pair.crash_worker();
    pair.wait_for_failover();
    pair.first.assert_logged("failed to start (start timed out", 1);
    assert_eq!(pair.files.log(1), "stop db, done, stop fs, done");
    let priority = || {
        let json: serde_json::Value =
            serde_json::from_str(&run_command(&pair.first, &["status", "--json"]).1).ok()?;
        json["instances"][0]["priority"].as_u64()
    };
    pair.upgrade();
    assert_eq!(priority(), Some(1));
    let starts = pair.first.count_log("Startup complete");
    kill(pair.first.worker().unwrap(), Signal::SIGKILL).unwrap();
    pair.lab.wait(TIMEOUT, "another worker runs", || pair.first.count_log("Startup complete") > starts);
    assert_eq!(priority(), Some(1));
}

#[test]
fn the_exit_reason_is_logged_after_megabytes_of_output() {
    let pair = Pair::starting(Path::new(CURRENT), 60);
    pair.set("db.fail-start");
    pair.clear("db.hold-start");
    pair.wait_for_failover();
    pair.first.assert_logged("failed to start (start exited with status 1: out of tape)", 1);
}

#[test]
fn a_shutdown_continues_after_a_worker_crash() {
    let pair = Pair::running();
    pair.first.signal(Signal::SIGTERM);
    pair.wait_for_log("stop db");
    pair.crash_worker();
    pair.assert_waiting();
    pair.clear("db.hold-stop");
    pair.wait_for_failover();
    assert_eq!(pair.files.log(1), "stop db, done, stop fs, done");
    pair.lab.wait(TIMEOUT, "node 1 has exited", || pair.first.exit_status().is_some());
}

/// Starts node 1 without a peer, with the service `db` and a short advert interval.
fn start_alone(lab: &Lab, files: &Files) -> Node {
    let text = files.configuration(1, &["db"], 60).replace("nopreempt", "version 3\n advert_int 0.1");
    lab.host(1).start(Program::Vrrpd, &text)
}

#[test]
fn a_shutdown_stops_the_services_of_a_hung_worker() {
    let (lab, files) = (Lab::new(1), Files::new(AGENT));
    let node = start_alone(&lab, &files);
    lab.wait(TIMEOUT, "the node holds the VIP", || node.has_address(VIP));
    kill(node.worker().unwrap(), Signal::SIGSTOP).unwrap();
    assert!(node.stop(TIMEOUT).success());
    assert_eq!(files.log(1), "start db, done, stop db, done");
    assert!(!node.has_address(VIP));
}

#[test]
fn a_replacement_worker_kills_a_running_monitor_and_starts_the_service() {
    let first_monitor_hangs = r#"monitor) [ -e "$own.pid" ] || { echo $$ >"$own.pid"; sleep 600; };"#;
    let (lab, files) = (Lab::new(1), Files::new(&AGENT.replace("monitor)", first_monitor_hangs)));
    let node = start_alone(&lab, &files);
    let is_monitoring = || {
        let pid = fs::read_to_string(files.path(1, "db.pid")).unwrap_or_default();
        pid.trim().parse().is_ok_and(|pid| node.host().namespace().processes().contains(&Pid::from_raw(pid)))
    };
    lab.wait(TIMEOUT, "the monitor runs", is_monitoring);
    kill(node.worker().unwrap(), Signal::SIGKILL).unwrap();
    lab.wait(TIMEOUT, "the monitor is killed", || !is_monitoring());
    lab.wait(TIMEOUT, "the node holds the VIP", || node.has_address(VIP));
    assert_eq!(files.log(1), "start db, done");
}

#[test]
fn services_that_a_reload_removed_are_stopped_after_a_worker_crash() {
    let pair = Pair::running();
    pair.first.write_configuration(&pair.files.configuration(1, &["app"], 60));
    pair.first.signal(Signal::SIGHUP);
    pair.wait_for_log("stop db");
    pair.crash_worker();
    pair.assert_waiting();
    pair.clear("db.hold-stop");
    pair.wait_for_log("stop db, done, stop fs, done, start app, done");
    pair.lab.wait(TIMEOUT, "node 1 holds the VIP", || pair.first.has_address(VIP));
    assert_eq!(pair.files.log(2), "");
}

#[test]
fn a_new_daemon_waits_for_the_worker_of_a_killed_supervisor() {
    restart_after_supervisor_crash(false);
}

#[test]
fn a_new_daemon_kills_the_hung_worker_of_a_killed_supervisor() {
    restart_after_supervisor_crash(true);
}

fn restart_after_supervisor_crash(worker_hangs: bool) {
    let pair = Pair::running();
    let worker = pair.first.worker().unwrap();
    pair.first.signal(Signal::SIGKILL);
    pair.wait_for_log("stop db");
    pair.first.restart();
    pair.assert_waiting();
    pair.first.assert_logged("Startup complete", 1);
    if worker_hangs {
        pair.until_adopted(|| kill(worker, Signal::SIGSTOP).unwrap());
    }
    pair.clear("db.hold-stop");
    pair.wait_for_log("stop db, done, stop fs, done");
    pair.wait_for_failover();
    pair.lab.wait(TIMEOUT, "the new daemon runs", || pair.first.count_log("Startup complete") == 2);
}

fn upgrade_and_crash_during_start() {
    let pair = Pair::starting(&downloads::last_release(), 90);
    let (new, installed) = (pair.first.directory().join("new"), pair.first.directory().join("vrrpd"));
    assert!(std::process::Command::new("cp").arg(CURRENT).arg(&new).status().unwrap().success());
    fs::rename(new, installed).unwrap();
    pair.until_adopted(|| pair.upgrade());
    pair.until_adopted(|| pair.upgrade());
    pair.crash_worker();
    pair.assert_waiting();
    pair.until_adopted(|| {
        let worker = pair.first.worker().unwrap();
        // Stop the supervisor, so that it does not replace the worker.
        pair.first.signal(Signal::SIGSTOP);
        kill(worker, Signal::SIGKILL).unwrap();
        pair.first.signal(Signal::SIGKILL);
        pair.first.restart();
    });
    pair.assert_waiting();
    pair.finish_start();
}

mod last_release {
    use super::*;

    #[test]
    fn a_start_survives_upgrades_and_crashes() {
        upgrade_and_crash_during_start();
    }
}
