//! Fencing: a node whose dead daemon left services running is powered off before they start elsewhere.
//!
//! Uses a real etcd, real processes and `fence_dummy` from Debian's fence-agents.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;
use vrrpd_test_support::sandbox;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const ADDRESS: &str = "10.0.0.100/24";
/// Time limit for lease expiry, an election and two fence attempts.
const LIMIT: Duration = Duration::from_secs(40);

/// A resource agent whose service is a process that outlives the daemon.
pub(super) const SERVICE: &str = r#"
pid=$OCF_RESKEY_directory/$OCF_RESOURCE_INSTANCE.pid
runs() { [ -e "$pid" ] && kill -0 "$(cat "$pid")" 2>/dev/null; }
case $1 in
meta-data) echo '<resource-agent name="lab"><parameters><parameter name="directory"/></parameters></resource-agent>' ;;
start)
    runs && exit 0
    setsid sleep 100000 >/dev/null 2>&1 </dev/null &
    echo $! >"$pid"
    ;;
stop)
    [ -e "$OCF_RESKEY_directory/unstoppable" ] && exit 1
    runs && kill -9 "$(cat "$pid")"
    rm -f "$pid"
    ;;
monitor) runs || exit 7 ;;
esac
"#;

/// Two nodes with a fence device each, and their etcd.
struct Cluster {
    nodes: [Node; 2],
    etcd: Child,
    directory: TempDir,
    lab: Lab,
}

impl Cluster {
    fn new() -> Self {
        let lab = Lab::new(3);
        let directory = sandbox::directory();
        let data = directory.path().join("etcd");
        let start = || {
            let url = "http://10.0.0.3:2379";
            let mut command = Command::new("etcd");
            command.args(["--logger", "zap", "--listen-client-urls", url, "--advertise-client-urls", url]);
            command.args(["--listen-peer-urls", "http://127.0.0.1:2380"]).arg("--data-dir").arg(data);
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
        };
        let etcd = lab.host(3).namespace().inside(start);
        let etcd = etcd.unwrap_or_else(|error| panic!("etcd (Debian's etcd-server) is needed: {error}"));
        let service = executable(directory.path(), "service", SERVICE);
        let switch = include_str!("fence.sh").split_once('\n').unwrap().1;
        let switch = executable(directory.path(), "fence_lab", switch);
        for number in 1..=2 {
            let own = directory.path().join(number.to_string());
            fs::create_dir(&own).unwrap();
            fs::write(own.join("power"), "on").unwrap();
        }
        let start = |number: usize| {
            let text = configuration(&lab, &directory, number, [&service, &switch]);
            lab.host(number).start_with(Program::Subject, &text, &["-i", &format!("node{number}")])
        };
        let first = start(1);
        lab.wait(LIMIT, "node 1 holds the VIP", || {
            first.count_log("Entering MASTER STATE") > 0 && first.has_address(ADDRESS)
        });
        let second = start(2);
        lab.wait(LIMIT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
        Self { nodes: [first, second], etcd, directory, lab }
    }

    fn path(&self, number: usize, name: &str) -> PathBuf {
        self.directory.path().join(number.to_string()).join(name)
    }

    /// Returns the PID of the service on this node, if it runs.
    fn service(&self, number: usize) -> Option<Pid> {
        let pid =
            fs::read_to_string(self.path(number, "fs.pid")).ok()?.trim().parse().ok().map(Pid::from_raw)?;
        let state = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        (!state.contains(") Z")).then_some(pid)
    }

    /// Kills all daemon processes on node 1 and leaves its service running.
    fn kill_daemon(&self) {
        let service = self.service(1).unwrap();
        let processes = self.nodes[0].host().namespace().processes();
        for process in processes.into_iter().filter(|process| *process != service) {
            let _gone_already = kill(process, Signal::SIGKILL);
        }
        assert!(self.service(1).is_some());
    }

    fn wait_for_failover(&self) {
        self.lab.wait(LIMIT, "node 2 holds the VIP", || {
            // Node 2 is read first, so that a takeover between the two reads does not look like an overlap.
            let has_moved = self.service(2).is_some();
            assert!(!has_moved || self.service(1).is_none(), "the service runs on both nodes");
            has_moved && self.nodes[1].has_address(ADDRESS)
        });
    }

    /// Returns the actions other than `status` that this node's fence agent has received.
    fn fence_actions(&self, number: usize) -> String {
        let calls = fs::read_to_string(self.path(number, "power.log")).unwrap();
        calls.lines().filter(|line| *line != "status").collect::<Vec<_>>().join(" ")
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = self.etcd.kill().and_then(|()| self.etcd.wait());
    }
}

fn configuration(lab: &Lab, directory: &TempDir, number: usize, [service, switch]: [&PathBuf; 2]) -> String {
    let (directory, priority) = (directory.path().display(), 200 - 50 * number);
    let fence = |number: usize| {
        let host = lab.host(number);
        let (switch, netns) = (switch.display(), host.namespace_name());
        format!(
            " fence node{number} {{\n  agent {switch}\n  action off\n  params {{\n   status_file {directory}/{number}/power\n   \
             netns {netns}\n  }}\n  timeout 20\n }}\n"
        )
    };
    format!(
        "vrrp_instance web {{\n interface eth0\n state BACKUP\n nopreempt\n virtual_router_id 51\n priority {priority}\n \
         virtual_ipaddress {{\n  {ADDRESS}\n }}\n}}\nvrrp_service fs {{\n agent {}\n params {{\n  directory {directory}/{number}\n \
         }}\n stop_timeout 5\n}}\nvrrp_takeover web {{\n services {{\n  fs\n  address\n }}\n lease {{\n  etcd \
         http://10.0.0.3:2379\n  on_store_loss release\n }}\n{}{}}}\n",
        service.display(),
        fence(1),
        fence(2),
    )
}

#[test]
fn a_node_whose_daemon_dies_is_fenced_before_its_service_starts_elsewhere() {
    let cluster = Cluster::new();
    cluster.kill_daemon();
    cluster.wait_for_failover();
    assert_eq!((cluster.fence_actions(1).as_str(), cluster.fence_actions(2).as_str()), ("off", ""));
    assert_eq!(fs::read_to_string(cluster.path(1, "power")).unwrap(), "off");
    cluster.nodes[1].assert_logged("node1 is fenced", 1);
    // Powering node 1 on again must not make it fence node 2.
    fs::write(cluster.path(1, "power"), "on").unwrap();
    cluster.nodes[0].restart();
    cluster.lab.assert_holds(Duration::from_secs(10), "node 2 keeps the VIP", || {
        cluster.nodes[1].has_address(ADDRESS) && cluster.service(1).is_none() && cluster.service(2).is_some()
    });
    assert_eq!((cluster.fence_actions(1).as_str(), cluster.fence_actions(2).as_str()), ("off", ""));
}

#[test]
fn a_node_that_leaves_is_fenced_only_if_its_service_does_not_stop() {
    let cluster = Cluster::new();
    let (status, output) = run_command(&cluster.nodes[0], &["switchover", "web"]);
    assert_eq!(status, Some(0), "{output}");
    cluster.wait_for_failover();
    assert_eq!((cluster.fence_actions(1).as_str(), cluster.fence_actions(2).as_str()), ("", ""));
    fs::write(cluster.path(2, "unstoppable"), "").unwrap();
    cluster.nodes[1].signal(Signal::SIGTERM);
    cluster.lab.wait(LIMIT, "node 1 holds the VIP", || {
        assert!(cluster.service(1).is_none() || cluster.service(2).is_none(), "the service runs on both");
        cluster.service(1).is_some() && cluster.nodes[0].has_address(ADDRESS)
    });
    assert_eq!((cluster.fence_actions(1).as_str(), cluster.fence_actions(2).as_str()), ("", "off"));
}

#[test]
fn a_node_that_leaves_while_etcd_is_stalled_is_not_fenced() {
    let cluster = Cluster::new();
    let etcd = Pid::from_raw(cluster.etcd.id().try_into().unwrap());
    kill(etcd, Signal::SIGSTOP).unwrap();
    cluster.nodes[0].signal(Signal::SIGTERM);
    cluster.lab.wait(LIMIT, "the service stops on node 1", || cluster.service(1).is_none());
    // A leader election in etcd takes about this long.
    cluster.lab.assert_holds(Duration::from_secs(2), "no node is active", || cluster.service(2).is_none());
    kill(etcd, Signal::SIGCONT).unwrap();
    cluster.wait_for_failover();
    assert_eq!((cluster.fence_actions(1).as_str(), cluster.fence_actions(2).as_str()), ("", ""));
}

#[test]
fn failed_fencing_blocks_the_failover_until_an_operator_confirms_it() {
    let cluster = Cluster::new();
    let second = &cluster.nodes[1];
    fs::write(cluster.path(1, "broken"), "").unwrap();
    cluster.kill_daemon();
    cluster.lab.wait(LIMIT, "the node gives up", || second.count_log("node1 cannot be fenced") > 0);
    second.wait_for_log("the switch does not answer");
    let (_, output) = run_command(second, &["status"]);
    assert!(
        output.contains("waiting for node1 to be fenced") && output.contains("fencing_pending"),
        "{output}"
    );
    assert_eq!(run_command(second, &["status", "--check"]).0, Some(2));
    cluster.lab.assert_holds(Duration::from_secs(15), "no node is active", || {
        cluster.service(2).is_none() && !second.has_address(ADDRESS)
    });
    cluster.nodes[0].kill();
    // The option form `--fenced` is equivalent to the subcommand.
    let (status, output) = run_command(second, &["--fenced", "node1"]);
    assert_eq!(status, Some(0), "{output}");
    assert!(output.contains("node1 is recorded as fenced"), "{output}");
    cluster.wait_for_failover();
    assert_eq!(run_command(second, &["fenced", "node2"]).0, Some(1), "a node cannot confirm its own fencing");
}

#[test]
fn an_unknown_fence_agent_option_fails_a_start_and_a_reload() {
    let cluster = Cluster::new();
    let node = &cluster.nodes[0];
    let good = fs::read_to_string(node.directory().join("daemon.conf")).unwrap();
    let switch = cluster.directory.path().join("fence_lab").display().to_string();
    // With this misspelt parameter, the real agent reported "Already OFF" for a running machine.
    let wrong = good.replace(&switch, "fence_dummy").replace("status_file", "status_flie");
    let wrong: String =
        wrong.lines().filter(|line| !line.contains("netns")).map(|line| line.to_owned() + "\n").collect();
    let expected = "fence `node1` has the parameter `status_flie`, which its agent does not support; vrrpd will not \
             start; did you mean `status_file`?";
    node.write_configuration(&wrong);
    node.signal(Signal::SIGHUP);
    cluster.lab.wait(LIMIT, "the error is logged", || node.count_log(expected) > 0);
    cluster.lab.assert_holds(Duration::from_secs(2), "the node keeps the VIP", || {
        node.has_address(ADDRESS) && cluster.service(1).is_some()
    });
    for options in [&["-i", "node1"][..], &["-i", "node1", "-t"]] {
        let (status, output) = cluster.lab.host(3).run_alongside(Program::Subject, &wrong, options);
        assert!(status != Some(0) && output.contains(expected), "{status:?} {output}");
    }
}

#[test]
fn a_replacement_worker_inherits_failed_stops() {
    let cluster = Cluster::new();
    let node = &cluster.nodes[0];
    fs::write(cluster.path(1, "unstoppable"), "").unwrap();
    let text = fs::read_to_string(node.directory().join("daemon.conf")).unwrap();
    node.write_configuration(&text.replace("vrrp_service fs", "vrrp_service db").replace("  fs\n", "  db\n"));
    node.signal(Signal::SIGHUP);
    cluster.lab.wait(LIMIT, "the new service starts", || node.count_log("service db has started") > 0);
    node.assert_logged("service fs failed to stop", 1);
    fs::remove_file(cluster.path(1, "unstoppable")).unwrap();
    let worker = node.worker().unwrap();
    kill(worker, Signal::SIGKILL).unwrap();
    cluster.lab.wait(LIMIT, "another worker runs", || node.worker().is_some_and(|now| now != worker));
    node.signal(Signal::SIGTERM);
    cluster.lab.wait(LIMIT, "node 1 is fenced", || cluster.fence_actions(1) == "off");
}

#[test]
fn a_replacement_worker_waits_for_a_running_fence_agent() {
    let cluster = Cluster::new();
    let [first, second] = &cluster.nodes;
    for flag in ["unstoppable", "hold", "power.log"] {
        fs::write(cluster.path(1, flag), "").unwrap();
    }
    first.signal(Signal::SIGTERM);
    cluster.lab.wait(LIMIT, "node 2 begins to fence node 1", || cluster.fence_actions(1) == "off");
    kill(second.worker().unwrap(), Signal::SIGKILL).unwrap();
    second.wait_for_log("fence node1: waiting for the agent that the previous VRRP process started");
    assert!(cluster.fence_actions(1) == "off" && cluster.service(2).is_none());
    fs::remove_file(cluster.path(1, "hold")).unwrap();
    cluster.wait_for_failover();
}
