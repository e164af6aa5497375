//! Services that start and stop in order around the VIP, with a real resource agent.

use std::cell::Cell;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const ADDRESS: &str = "10.0.0.100/24";
/// How long a test waits for a result. It covers a VRRP election and the timeouts of hung resource agents.
pub(super) const LIMIT: Duration = Duration::from_secs(20);

/// The test agent `agent.sh`, with a directory per node in which it logs its calls.
pub(crate) struct Agents {
    directory: TempDir,
    agent: PathBuf,
    /// How many lines of each node's agent log the test has already read.
    lines_read: [Cell<usize>; 2],
}

impl Agents {
    pub(crate) fn new() -> Self {
        let directory = TempDir::with_prefix("vrrpd-agent-").unwrap();
        let body = include_str!("agent.sh").split_once('\n').unwrap().1;
        let agent = executable(directory.path(), "agent", body);
        for number in 1..=2 {
            fs::create_dir(directory.path().join(number.to_string())).unwrap();
        }
        Self { directory, agent, lines_read: Default::default() }
    }

    pub(crate) fn configuration(&self, number: usize, priority: u8, lines: &str) -> String {
        let agent = self.agent.display();
        let directory = self.directory.path().join(number.to_string());
        let directory = directory.display();
        let service = |name: &str| {
            format!(
                "vrrp_service {name} {{\n agent {agent}\n params {{\n  directory {directory}\n }}\n start_timeout 2\n \
                 stop_timeout 2\n interval 0.3\n}}\n"
            )
        };
        format!(
            "vrrp_instance web {{\n interface eth0\n virtual_router_id 51\n version 3\n advert_int 0.3\n \
             priority {priority}\n {lines}\n virtual_ipaddress {{\n  {ADDRESS}\n }}\n}}\n{}{}vrrp_takeover web {{\n \
             services {{\n  fs\n  address\n  app\n }}\n fail_limit 2 60\n}}\n",
            service("fs"),
            service("app"),
        )
    }

    /// Returns the agent calls on this node since this method was last called.
    pub(crate) fn calls(&self, number: usize) -> String {
        let log = self.directory.path().join(format!("{number}/log"));
        let text = fs::read_to_string(&log).unwrap_or_default();
        // The log is never truncated, because the agent may be appending to it.
        let already_read = self.lines_read[number - 1].replace(text.lines().count());
        text.lines().skip(already_read).collect::<Vec<_>>().join(", ")
    }

    pub(crate) fn runs(&self, number: usize, service: &str) -> bool {
        self.directory.path().join(format!("{number}/{service}.runs")).exists()
    }

    /// Returns the fencing token with which a service was started.
    pub(crate) fn token(&self, number: usize, service: &str) -> Option<u64> {
        fs::read_to_string(self.directory.path().join(format!("{number}/{service}.runs")))
            .ok()?
            .trim()
            .parse()
            .ok()
    }

    /// Creates a flag file such as `fs.hang-start`, which makes the agent hang or fail.
    pub(crate) fn set_flag(&self, number: usize, what: &str) {
        fs::write(self.directory.path().join(format!("{number}/{what}")), "").unwrap();
    }

    pub(crate) fn remove_file(&self, number: usize, what: &str) {
        fs::remove_file(self.directory.path().join(format!("{number}/{what}"))).unwrap();
    }

    /// Whether the node holds the VIP and runs both services.
    pub(crate) fn is_active(&self, node: &Node, number: usize) -> bool {
        node.has_address(ADDRESS) && self.runs(number, "fs") && self.runs(number, "app")
    }

    fn pair(&self, lab: &Lab, lines: &str) -> [Node; 2] {
        let start = |number, priority| {
            lab.host(number).start(Program::Subject, &self.configuration(number, priority, lines))
        };
        let first = start(1, 150);
        lab.wait(LIMIT, "node 1 holds the VIP", || self.is_active(&first, 1));
        let second = start(2, 100);
        lab.wait(LIMIT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
        [first, second]
    }
}

pub(crate) const TAKEN: &str = "start fs without, start app with";

#[test]
fn services_start_before_the_vip_is_added_and_stop_before_a_takeover() {
    let (lab, agents) = (Lab::new(2), Agents::new());
    let [first, second] = agents.pair(&lab, "");
    assert_eq!(agents.calls(1), TAKEN, "a service that the probe finds stopped is not stopped again");
    assert_eq!(agents.calls(2), "");
    first.signal(Signal::SIGTERM);
    lab.wait(LIMIT, "node 2 holds the VIP", || {
        for service in ["fs", "app"] {
            assert!(!(agents.runs(2, service) && agents.runs(1, service)), "{service} runs on both");
        }
        agents.is_active(&second, 2)
    });
    assert_eq!(agents.calls(1), "stop app with, stop fs without");
    assert_eq!(agents.calls(2), TAKEN);
    lab.wait(LIMIT, "node 1 has ended", || first.exit_status().is_some());
    assert_eq!(first.exit_status().unwrap().code(), Some(0));

    // Node 1 returns and preempts node 2, which stops its services in order.
    first.restart();
    lab.wait(LIMIT, "node 1 holds the VIP again", || agents.is_active(&first, 1) && !agents.runs(2, "fs"));
    assert_eq!(agents.calls(2), "stop app with, stop fs without");
}

#[test]
fn a_backup_stops_a_service_that_is_started_by_hand_unless_it_is_unmanaged() {
    let (lab, agents) = (Lab::new(2), Agents::new());
    let [first, second] = agents.pair(&lab, "");
    agents.set_flag(2, "fs.runs");
    lab.wait(LIMIT, "node 2 has stopped the service", || !agents.runs(2, "fs"));
    assert_eq!(agents.calls(2), "stop fs without");
    assert_eq!(second.count_log("service fs is running although this node is not MASTER"), 1);

    assert_eq!(run_command(&second, &["service", "fs", "unmanage"]).0, Some(0));
    agents.set_flag(2, "fs.runs");
    lab.assert_holds(Duration::from_secs(1), "the unmanaged service runs", || agents.runs(2, "fs"));
    assert!(agents.is_active(&first, 1));
}

#[test]
fn status_is_answered_while_a_shutdown_waits_for_a_service() {
    let (lab, agents) = (Lab::new(2), Agents::new());
    let configuration = agents.configuration(1, 150, "").replace("stop_timeout 2", "stop_timeout 60");
    let node = lab.host(1).start(Program::Subject, &configuration);
    lab.wait(LIMIT, "the node holds the VIP", || agents.is_active(&node, 1));
    agents.set_flag(1, "fs.pause-stop");
    node.signal(Signal::SIGTERM);
    lab.wait(LIMIT, "the status names the service", || {
        let (_, output) = run_command(&node, &["status"]);
        output.contains("waiting for service fs to stop") && !output.contains("process_unresponsive")
    });
    agents.remove_file(1, "fs.pause-stop");
    lab.wait(LIMIT, "the daemon has exited", || node.exit_status().is_some());
    assert_eq!(node.exit_status().unwrap().code(), Some(0));
    assert!(!agents.runs(1, "fs"));
}

#[test]
fn a_removed_vip_is_restored_while_the_services_keep_running() {
    let (lab, agents) = (Lab::new(2), Agents::new());
    let [first, second] = agents.pair(&lab, "nopreempt");
    agents.calls(1);
    first.host().ip(&format!("address del {ADDRESS} dev eth0"));
    lab.wait(LIMIT, "the VIP is back", || {
        first.count_log("removed by another process") == 1 && first.has_address(ADDRESS)
    });
    lab.assert_holds(Duration::from_secs(1), "node 2 stays BACKUP", || {
        !agents.runs(2, "fs") && !second.has_address(ADDRESS)
    });
    assert_eq!(agents.calls(1), "");
}

#[test]
fn a_hung_agent_blocks_no_node_forever() {
    let (lab, agents) = (Lab::new(2), Agents::new());
    let [first, second] = agents.pair(&lab, "nopreempt");
    agents.set_flag(1, "fs.hang-monitor");
    agents.set_flag(1, "fs.hang-start");
    lab.wait(LIMIT, "the node waits for fs", || {
        run_command(&first, &["status"]).1.contains("waiting for service fs to start")
    });
    assert!(run_command(&first, &["why", "web"]).1.contains("web is waiting for service fs to start"));
    let (status, line) = run_command(&first, &["status", "--check", "--expect", "web=backup"]);
    assert!(status == Some(2) && line.contains("service_failed fs"), "{line}");
    assert!(!line.contains("not backup"), "{line}");
    lab.wait(LIMIT, "node 2 holds the VIP", || agents.is_active(&second, 2));
    assert!(!first.has_address(ADDRESS) && !agents.runs(1, "fs"), "{}", first.log());
    agents.set_flag(2, "app.hang-stop");
    agents.remove_file(1, "fs.hang-start");
    agents.remove_file(1, "fs.hang-monitor");
    second.signal(Signal::SIGTERM);
    lab.wait(LIMIT, "node 1 holds the VIP", || agents.is_active(&first, 1));
    lab.wait(LIMIT, "node 2 has ended", || second.exit_status().is_some());
    second.assert_logged("service app failed to stop", 1);
}

#[test]
fn a_service_that_fails_too_often_causes_a_failover() {
    let (lab, agents) = (Lab::new(2), Agents::new());
    let [first, second] = agents.pair(&lab, "");
    agents.remove_file(1, "app.runs");
    lab.wait(LIMIT, "the service starts again", || agents.is_active(&first, 1));
    assert!(!second.has_address(ADDRESS));
    agents.remove_file(1, "fs.runs");
    lab.wait(LIMIT, "node 2 holds the VIP", || agents.is_active(&second, 2));
    assert!(!first.has_address(ADDRESS) && !agents.runs(1, "app"));
    lab.assert_holds(Duration::from_secs(2), "node 1 is the last choice", || agents.is_active(&second, 2));
    lab.wait(LIMIT, "the history names the service", || {
        let why = run_command(&first, &["why"]).1;
        why.lines().any(|line| {
            line.contains("MASTER -> BACKUP  services ") && line.contains("service fs failed: monitor")
        })
    });
}

#[test]
fn a_worker_crash_stops_no_service_and_leaves_no_agent() {
    let (lab, agents) = (Lab::new(1), Agents::new());
    let node = lab.host(1).start(Program::Subject, &agents.configuration(1, 150, ""));
    lab.wait(LIMIT, "the node holds the VIP", || node.count_log("service app has started") == 1);
    agents.calls(1);
    let killed = || {
        let worker = node.worker().expect("the vrrp pid file names a process");
        kill(worker, Signal::SIGKILL).unwrap();
        lab.wait(LIMIT, "another worker runs", || node.worker().is_some_and(|now| now != worker));
    };
    killed();
    lab.assert_holds(Duration::from_secs(2), "everything is as it was", || agents.is_active(&node, 1));
    assert_eq!((agents.calls(1).as_str(), node.host().count_removals(ADDRESS)), ("", 0));

    agents.set_flag(1, "app.hang-start");
    agents.remove_file(1, "app.runs");
    lab.wait(LIMIT, "the service starts again", || agents.calls(1).contains("start app"));
    agents.remove_file(1, "app.hang-start");
    killed();
    lab.wait(LIMIT, "the start is adopted", || node.count_log("that the previous VRRP process started") == 1);
    lab.wait(LIMIT, "the start times out", || node.count_log("failed to start (start timed out") == 1);
    lab.wait(LIMIT, "the node holds the VIP", || agents.is_active(&node, 1));
}

#[test]
fn an_invalid_reload_or_a_new_timeout_restarts_no_service() {
    let (lab, agents) = (Lab::new(1), Agents::new());
    let good = agents.configuration(1, 150, "");
    let node = lab.host(1).start(Program::Subject, &good);
    lab.wait(LIMIT, "the node holds the VIP", || agents.is_active(&node, 1));
    agents.calls(1);
    let reload = |text: &str| {
        fs::write(node.directory().join("daemon.conf"), text).unwrap();
        node.signal(Signal::SIGHUP);
    };
    reload(&good.replace("  directory ", "  directroy "));
    let reported = || node.count_log("has the parameter `directroy`, which its agent does not support") > 0;
    lab.wait(LIMIT, "the error is logged", reported);
    lab.assert_holds(Duration::from_secs(1), "the node keeps the VIP", || agents.is_active(&node, 1));
    reload(&good.replace("stop_timeout 2", "stop_timeout 3"));
    lab.wait(LIMIT, "the reload completes", || {
        node.count_log("Startup complete") + node.count_log("eload") > 2
    });
    lab.assert_holds(Duration::from_secs(1), "the node keeps the VIP", || agents.is_active(&node, 1));
    assert_eq!(agents.calls(1), "");
    reload(&good.replace("  app\n", "").replacen("vrrp_service app", "vrrp_service unused", 1));
    lab.wait(LIMIT, "an unused service is an error", || {
        node.count_log("is not listed in any vrrp_takeover") > 0
    });
    assert!(agents.is_active(&node, 1));
}

/// Checks that agents from Debian's `resource-agents` package either run under vrrpd or cause a warning.
#[test]
fn pacemaker_agents_run_or_get_a_warning() {
    let (lab, directory) = (Lab::new(1), TempDir::with_prefix("vrrpd-agent-").unwrap());
    let file = |agent: &str, params: &str| {
        format!(
            "vrrp_instance web {{\n interface eth0\n virtual_router_id 51\n priority 255\n virtual_ipaddress {{\n  \
             {ADDRESS}\n }}\n}}\nvrrp_service one {{\n agent ocf:heartbeat:{agent}\n interval 0.3\n params {{\n  \
             {params}\n }}\n}}\nvrrp_takeover web {{\n services {{\n  one\n  address\n }}\n}}\n"
        )
    };
    for (agent, params, is_right, text) in [
        ("Filesystem", "device /dev/vg/db\n  directory /srv/db\n  fstype xfs", true, ""),
        ("Filesystem", "device /dev/vg/db\n  directory /srv/db\n  fstyp xfs", false, "`fstype`"),
        ("Filesystm", "device /dev/vg/db", false, "ocf:heartbeat:Filesystem"),
        ("Stateful", "state /run/state", true, "never promotes"),
        ("pgsql", "pgdata /srv/db", true, ""),
        ("mysql", "datadir /srv/db\n  trace_ra 1\n  OCF_CHECK_LEVEL 10", true, ""),
        ("ethmonitor", "interface eth0", true, "which fails without Pacemaker"),
    ] {
        let (status, output) = lab.host(1).run(Program::Subject, &file(agent, params), &["-t"]);
        let matches = output.contains(text) && output.is_empty() == text.is_empty();
        assert!(matches && (status == Some(0)) == is_right, "{agent}: {status:?} {output}");
    }
    let state = directory.path().join("runs");
    let node = lab.host(1).start(Program::Subject, &file("Dummy", &format!("state {}", state.display())));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(ADDRESS));
    fs::remove_file(&state).expect("the service ran before the address came");
    lab.wait(LIMIT, "the service is started again", || state.exists() && node.has_address(ADDRESS));
    assert!(node.stop(LIMIT).success() && !state.exists());
}
