//! Three nodes with a lease, a service and fencing. The fence agent is the script in the services guide, and switches
//! simulated power outlets: switching one off kills the node's processes, and switching it on starts the daemon.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;
use vrrpd_test_support::sandbox;

use super::fencing::SERVICE;
use crate::harness::cli::run_command;
use crate::harness::cluster::{ADDRESS, EtcdCluster, lease};
use crate::harness::downloads;
use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::script::executable;

pub(super) const VRRPD: &str = env!("CARGO_BIN_EXE_vrrpd");
/// The hosts of the three nodes. The others run etcd.
const HOSTS: [usize; 3] = [1, 2, 6];
/// Time limit for the expiry of a lease, a reboot by fencing and an election.
const LIMIT: Duration = Duration::from_secs(60);
/// The time for which the test runs the nodes after they have settled, in which they must not change.
const QUIET_TIME: Duration = Duration::from_secs(2);

/// The command that the guide's script calls. An outlet is a directory. The device needs 3 s to log in and switch off.
const PDU: &str = r#"
case $2 in
state) cat "$1/power" ;;
on) echo on >"$1/power" ;;
off)
    echo >>"$1/requests"
    sleep 3
    echo off >"$1/power"
    for process in $(ip netns pids "$(cat "$1/netns")"); do
        # The `ip monitor` process belongs to the test harness.
        [ "$(cat "/proc/$process/comm")" = ip ] || kill -9 "$process"
    done
    ip -n "$(cat "$1/netns")" address del 10.0.0.100/24 dev eth0
    touch "$1/was_off"
    ;;
esac
"#;

pub(super) struct Site {
    nodes: Vec<Node>,
    priorities: [u8; 3],
    binaries: [PathBuf; 3],
    _etcd: EtcdCluster,
    directory: TempDir,
    _lab: Lab,
}

impl Site {
    /// Starts node 0, and then the two others as its backups. `lines` are added to each instance.
    pub(super) fn start(priorities: [u8; 3], binaries: [&Path; 3], lines: &str) -> Self {
        let lab = Lab::new(6);
        let etcd = EtcdCluster::start(&lab);
        EtcdCluster::wait_for_members(&lab);
        let directory = sandbox::directory();
        for (index, host) in HOSTS.into_iter().enumerate() {
            let outlet = directory.path().join(index.to_string());
            fs::create_dir(&outlet).unwrap();
            fs::write(outlet.join("power"), "on\n").unwrap();
            fs::write(outlet.join("netns"), lab.host(host).namespace_name()).unwrap();
        }
        install_agents(directory.path());

        let mut nodes: Vec<Node> = Vec::new();
        for index in 0..3 {
            let text = configuration(directory.path(), index, priorities[index], lines);
            let node = lab.host(HOSTS[index]).start_copy_of(binaries[index], &text, &["-i", &name(index)]);
            if index == 0 {
                lab.wait(LIMIT, "node 0 holds the VIP", || node.has_address(ADDRESS));
            }
            nodes.push(node);
        }
        let binaries = binaries.map(Path::to_owned);
        let site = Self { nodes, priorities, binaries, _etcd: etcd, directory, _lab: lab };
        assert_eq!(site.settle(), 0);
        site
    }

    pub(super) fn node(&self, index: usize) -> &Node {
        &self.nodes[index]
    }

    /// Returns the node other than `master` that has the highest priority.
    pub(super) fn best_backup(&self, master: usize) -> usize {
        (0..3).filter(|index| *index != master).max_by_key(|index| self.priorities[*index]).unwrap()
    }

    /// Causes a fault of `master`, and returns the first other node that acquires the lease.
    pub(super) fn successor_after(&self, master: usize, fault: impl FnOnce()) -> usize {
        let grants = |index: usize| self.nodes[index].count_log("acquired the lease");
        let before = [0, 1, 2].map(grants);
        let successor = || (0..3).find(|index| *index != master && grants(*index) > before[*index]);
        fault();
        self.wait("a backup acquires the lease", || successor().is_some());
        successor().unwrap()
    }

    /// Kills the processes of a node's daemon, and leaves its service running.
    pub(super) fn kill_daemon(&self, index: usize) {
        let service = self.service(index);
        for process in self.nodes[index].host().namespace().processes() {
            if Some(process) != service {
                let _gone_already = kill(process, Signal::SIGKILL);
            }
        }
    }

    pub(super) fn start_daemon(&self, index: usize) {
        self.nodes[index].restart_with(&self.binaries[index], &["-i", &name(index)]);
    }

    /// Returns how often a fence agent has begun to switch a node off.
    pub(super) fn fence_requests(&self, index: usize) -> usize {
        fs::read_to_string(self.outlet(index, "requests")).unwrap_or_default().lines().count()
    }

    /// Waits until all nodes are powered on, one of them has the VIP and the service, and the others follow it. Returns
    /// that node.
    pub(super) fn settle(&self) -> usize {
        let mut stable: Option<(usize, Instant)> = None;
        self.wait("all nodes are powered on and follow one master", || {
            let master = self.settled_master();
            if stable.map(|(known, _)| known) != master {
                stable = master.map(|master| (master, Instant::now()));
            }
            stable.is_some_and(|(_, since)| since.elapsed() > QUIET_TIME)
        });
        stable.unwrap().0
    }

    fn settled_master(&self) -> Option<usize> {
        let master =
            (0..3).find(|index| self.nodes[*index].has_address(ADDRESS) && self.service(*index).is_some())?;
        let address = format!("10.0.0.{} (", HOSTS[master]);
        let follows = |index: usize| run_command(&self.nodes[index], &["status"]).1.contains(&address);
        let all_follow = (0..3).all(|index| index == master || follows(index));
        (all_follow && !self.is_agent_running()).then_some(master)
    }

    fn is_agent_running(&self) -> bool {
        let agent = self.directory.path().join("fence_pdu").display().to_string();
        let mut processes = self.nodes.iter().flat_map(|node| node.host().namespace().processes());
        processes.any(|pid| {
            fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default().contains(&agent)
        })
    }

    /// Waits for `condition`. Meanwhile it boots the nodes that get power again, and checks that there is one owner.
    pub(super) fn wait(&self, what: &str, mut condition: impl FnMut() -> bool) {
        let limit = Instant::now() + LIMIT;
        while !condition() {
            assert!(Instant::now() < limit, "timed out waiting until {what}");
            self.assert_one_owner("the VIP", |index| self.nodes[index].has_address(ADDRESS));
            self.assert_one_owner("the service", |index| self.service(index).is_some());
            for index in 0..3 {
                let is_on = fs::read_to_string(self.outlet(index, "power")).unwrap() == "on\n";
                if is_on && fs::remove_file(self.outlet(index, "was_off")).is_ok() {
                    self.start_daemon(index);
                }
            }
            // Files and processes are polled, because nothing reports their changes.
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// The second reading excludes a takeover between the readings of two nodes.
    fn assert_one_owner(&self, what: &str, has_it: impl Fn(usize) -> bool) {
        let mut owners: Vec<usize> = (0..3).filter(|index| has_it(*index)).collect();
        owners.retain(|index| has_it(*index));
        assert!(owners.len() <= 1, "the nodes {owners:?} have {what}");
    }

    /// Returns the PID of the service on a node, if it runs.
    fn service(&self, index: usize) -> Option<Pid> {
        let pid =
            fs::read_to_string(self.outlet(index, "fs.pid")).ok()?.trim().parse().ok().map(Pid::from_raw)?;
        let state = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        (!state.contains(") Z")).then_some(pid)
    }

    fn outlet(&self, index: usize, file: &str) -> PathBuf {
        self.directory.path().join(index.to_string()).join(file)
    }
}

fn name(index: usize) -> String {
    format!("node{index}")
}

fn install_agents(directory: &Path) {
    let guide = include_str!("../../../../docs/guides/services.md");
    let (_, section) = guide.split_once("### Writing a fence script").unwrap();
    let (_, rest) = section.split_once("```sh\n#!/bin/sh\n").unwrap();
    let (script, _) = rest.split_once("```").unwrap();
    let pdu = executable(directory, "pdu", PDU);
    let script = script.replace("/usr/local/bin/pdu", pdu.to_str().unwrap());
    executable(directory, "fence_pdu", &script);
    executable(directory, "service", SERVICE);
}

fn configuration(directory: &Path, index: usize, priority: u8, lines: &str) -> String {
    let directory = directory.display();
    let fence = |target: usize| {
        let name = name(target);
        format!(
            " fence {name} {{\n  agent {directory}/fence_pdu\n  params {{\n   outlet {directory}/{target}\n  }}\n }}\n"
        )
    };
    format!(
        "vrrp_instance web {{\n interface eth0\n virtual_router_id 51\n priority {priority}\n {lines}\n \
         virtual_ipaddress {{\n  {ADDRESS}\n }}\n}}\n\
         vrrp_service fs {{\n agent {directory}/service\n params {{\n  directory {directory}/{index}\n }}\n}}\n\
         vrrp_takeover web {{\n services {{\n  fs\n  address\n }}\n{}{}}}\n",
        lease("release"),
        [0, 1, 2].map(fence).concat(),
    )
}

#[test]
fn a_master_that_returns_while_the_guide_s_script_reboots_it_is_powered_on_again() {
    let site = Site::start([101, 99, 100], [Path::new(VRRPD); 3], "");
    site.node(0).assert_logged("`params` are passed to it unchecked", 3);
    assert_eq!(site.successor_after(0, || site.node(0).host().unplug()), 2);
    site.wait("the fence agent runs", || site.fence_requests(0) == 1);
    site.node(0).host().plug();

    site.settle();
    assert_eq!([0, 1, 2].map(|index| site.fence_requests(index)), [1, 0, 0]);
    site.node(0).assert_logged("Startup complete", 2);
}

mod last_release {
    use super::*;

    #[test]
    fn nodes_of_both_versions_share_a_lease() {
        let released = downloads::last_release();
        let site = Site::start([200, 150, 100], [Path::new(VRRPD), &released, Path::new(VRRPD)], "nopreempt");
        for (master, successor) in [(0, 1), (1, 0)] {
            assert_eq!(site.successor_after(master, || site.node(master).signal(Signal::SIGTERM)), successor);
            site.start_daemon(master);
            assert_eq!(site.settle(), successor);
        }
        assert_eq!([0, 1, 2].map(|index| site.fence_requests(index)), [0; 3]);
    }
}
