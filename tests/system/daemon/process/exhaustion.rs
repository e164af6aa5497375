//! A host that is temporarily out of PIDs or file descriptors: no result changes, and the node recovers by itself.
//!
//! The scripts use only shell builtins, because a script whose own fork fails has really failed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const VIP: &str = "10.0.0.100/24";
const LIMIT: Duration = Duration::from_secs(20);
/// Duration of a resource shortage: several intervals of every health check in these tests.
const SHORTAGE: Duration = Duration::from_millis(1500);

/// A cgroup with the `pids` controller, as systemd's `TasksMax=` uses. It must outlive the node that runs in it.
struct TaskLimit(PathBuf);

impl TaskLimit {
    fn new(name: &str) -> Self {
        let v1 = Path::new("/sys/fs/cgroup/pids");
        let root = if v1.is_dir() { v1 } else { Path::new("/sys/fs/cgroup") };
        let group = Self(root.join(format!("vrrpd-test-{}-{name}", std::process::id())));
        fs::create_dir(&group.0).expect("this test needs a writable cgroup hierarchy");
        assert!(group.0.join("pids.max").exists(), "this test needs the pids cgroup controller");
        group
    }

    fn start(&self, lab: &Lab, configuration: &str) -> Node {
        let enter = format!("echo $$ > {}/cgroup.procs && exec \"$@\"", self.0.display());
        let node = lab.host(1).start_wrapped(&["sh", "-c", &enter, "sh"], Program::Subject, configuration);
        lab.wait(LIMIT, "the node is MASTER", || node.has_address(VIP));
        node
    }

    fn exhaust(&self) {
        fs::write(self.0.join("pids.max"), "0").unwrap();
    }

    fn lift(&self) {
        fs::write(self.0.join("pids.max"), "max").unwrap();
    }
}

impl Drop for TaskLimit {
    fn drop(&mut self) {
        // Killed processes leave the cgroup asynchronously.
        for _ in 0..100 {
            if fs::remove_dir(&self.0).is_ok() {
                return;
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

fn configuration(blocks: &str, lines: &str) -> String {
    format!(
        "global_defs {{\n vrrp_version 3\n script_user root\n}}\n{blocks}\nvrrp_instance web {{\n interface eth0\n \
         virtual_router_id 51\n priority 100\n advert_int 0.1\n {lines}\n virtual_ipaddress {{\n  {VIP}\n }}\n}}\n"
    )
}

fn check(script: &str, lines: &str) -> String {
    format!("vrrp_script check {{\n script {script}\n interval 0.3\n timeout 10\n {lines}\n}}\n")
}

/// Sets a soft limit of the VRRP process, such as `nofile=3`.
fn set_limit(node: &Node, limit: &str) {
    let pid = node.worker().unwrap().to_string();
    assert!(
        Command::new("prlimit").args(["--pid", &pid, &format!("--{limit}:")]).status().unwrap().success()
    );
}

fn text(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

#[test]
fn without_pids_checks_keep_their_result_commands_work_and_notify_scripts_run_later() {
    let (limit, directory) = (TaskLimit::new("checks"), TempDir::new().unwrap());
    let [runs, states] = ["runs", "states"].map(|name| directory.path().join(name));
    let script = executable(directory.path(), "check", &format!("echo >> {}", runs.display()));
    let notify = executable(directory.path(), "notify", &format!("echo $3 >> {}", states.display()));
    let lines = format!("track_script {{\n check\n }}\n notify {}", notify.display());
    let configuration = configuration(&check(script.to_str().unwrap(), ""), &lines);
    let lab = Lab::new(1);
    let node = limit.start(&lab, &configuration);
    lab.wait(LIMIT, "the notify script has run", || text(&states).ends_with("MASTER\n"));
    fs::remove_file(&states).unwrap();

    limit.exhaust();
    let reports = || node.count_log("Cannot start track script check");
    lab.wait(LIMIT, "the cause is logged", || reports() > 0 && node.count_log("out of PIDs") > 0);
    lab.assert_holds(SHORTAGE, "the node is MASTER", || node.has_address(VIP));
    assert_eq!(reports(), 1, "the log line is rate-limited");
    node.write_configuration(&configuration.replace("priority 100", "priority 123"));
    assert_eq!(run_command(&node, &["reload"]).0, Some(0));
    let (status, output) = run_command(&node, &["status"]);
    assert!(status == Some(0) && output.contains("123"), "{output}");
    assert_eq!(run_command(&node, &["maintenance", "on", "web", "--force"]).0, Some(0));
    assert_eq!(run_command(&node, &["maintenance", "off", "web"]).0, Some(0));
    lab.wait(LIMIT, "the node is MASTER again", || node.has_address(VIP));

    let before = text(&runs).len();
    limit.lift();
    lab.wait(LIMIT, "the check runs again", || text(&runs).len() > before);
    lab.wait(LIMIT, "both state changes are reported", || text(&states).lines().count() == 2);
    assert_eq!(node.count_log("Entering FAULT STATE") + node.count_log("panicked"), 0);
}

#[test]
fn without_pids_a_reload_that_must_replace_the_vrrp_process_waits() {
    let limit = TaskLimit::new("replacement");
    let lab = Lab::new(1);
    let node = limit.start(&lab, &configuration("", ""));
    limit.exhaust();
    node.write_configuration(&configuration("", "notify /bin/true"));
    let (status, output) = run_command(&node, &["reload"]);
    assert!(status == Some(1) && output.contains("out of PIDs"), "{output}");
    limit.lift();
    lab.wait(LIMIT, "the reload is retried", || node.count_log("Reload complete") == 1);
    assert_eq!(node.host().count_removals(VIP), 0);
}

#[test]
fn without_pids_a_service_has_not_failed() {
    let (limit, directory) = (TaskLimit::new("service"), TempDir::new().unwrap());
    let [calls, running] = ["calls", "running"].map(|name| directory.path().join(name));
    let body = format!(
        "echo $1 >> {}\ncase $1 in\nstart) echo > {1};;\nmonitor) [ -e {1} ] || exit 7;;\nesac",
        calls.display(),
        running.display()
    );
    let agent = executable(directory.path(), "agent", &body);
    let blocks = format!(
        "vrrp_service app {{\n agent {}\n interval 0.3\n}}\nvrrp_takeover web {{\n services {{\n  app\n  address\n }}\n}}",
        agent.display()
    );
    let lab = Lab::new(1);
    let node = limit.start(&lab, &configuration(&blocks, ""));

    limit.exhaust();
    lab.wait(LIMIT, "the cause is logged", || node.count_log("out of PIDs") > 0);
    lab.assert_holds(SHORTAGE, "the node is MASTER", || node.has_address(VIP));
    fs::remove_file(&calls).unwrap();
    limit.lift();
    lab.wait(LIMIT, "the service is monitored again", || text(&calls).lines().count() >= 2);
    assert!(text(&calls).lines().all(|action| action == "monitor"), "{}", text(&calls));
}

#[test]
fn a_vrrp_process_that_cannot_be_replaced_is_retried_and_is_no_crash_loop() {
    let limit = TaskLimit::new("respawn");
    let lab = Lab::new(1);
    let node = limit.start(&lab, &configuration("", ""));

    limit.exhaust();
    kill(node.worker().unwrap(), Signal::SIGKILL).unwrap();
    lab.wait(LIMIT, "the VIP is removed", || !node.has_address(VIP) && node.count_log("out of PIDs") > 0);
    lab.assert_holds(SHORTAGE, "no crash loop is reported", || node.count_log("keeps crashing") == 0);
    limit.lift();
    lab.wait(LIMIT, "the node is MASTER again", || node.has_address(VIP));
}

#[test]
fn without_descriptors_trackers_keep_their_result_and_catch_up() {
    let directory = TempDir::new().unwrap();
    let number = directory.path().join("number");
    fs::write(&number, "1").unwrap();
    let blocks =
        format!("{}track_file number {{\n file {}\n weight 20\n}}", check("/bin/true", ""), number.display());
    let lines = "track_script {\n check\n }\n track_file {\n number\n }";
    let lab = Lab::new(1);
    let node = lab.host(1).start(Program::Subject, &configuration(&blocks, lines));
    lab.wait(LIMIT, "the node is MASTER", || node.has_address(VIP));
    let changes = || node.count_log("Changing effective priority");
    let before = changes();

    set_limit(&node, "nofile=3");
    fs::write(&number, "2").unwrap();
    lab.wait(LIMIT, "both trackers log the cause", || node.count_log("out of file descriptors") >= 2);
    lab.assert_holds(SHORTAGE, "nothing changes", || node.has_address(VIP) && changes() == before);
    set_limit(&node, "nofile=1024");
    lab.wait(LIMIT, "the new number takes effect", || node.count_log("from 120 to 140") > 0);
}

#[test]
fn the_process_limit_of_the_script_user_does_not_fail_a_check() {
    let lab = Lab::new(1);
    let blocks = check("/bin/true", "user daemon");
    let node = lab.host(1).start(Program::Subject, &configuration(&blocks, "track_script {\n check\n }"));
    lab.wait(LIMIT, "the node is MASTER", || node.has_address(VIP));

    // The kernel compares the limit with the user's other processes, so there must be one.
    let mut other =
        Command::new("setpriv").args(["--reuid=daemon", "cat"]).stdin(Stdio::piped()).spawn().unwrap();
    set_limit(&node, "nproc=0");
    lab.wait(LIMIT, "the cause is logged", || node.count_log("out of PIDs") > 0);
    lab.assert_holds(SHORTAGE, "the node is MASTER", || node.has_address(VIP));
    drop(other.stdin.take());
    other.wait().unwrap();
}
