//! `vrrpd switchover` and `vrrpd maintenance` for instances with services, between real daemons, so that the
//! peer confirms its start over a real link.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const TIMEOUT: Duration = Duration::from_secs(30);
const IPV4_VIP: &str = "10.0.0.100/24";
const IPV6_VIP: &str = "fe80::100/64";

/// The script of a resource agent that starts slowly. It exposes a `vrrpd switchover` that returns at the new master's
/// first advert, before the service runs.
const AGENT: &str = r#"state=$OCF_RESKEY_state
if [ -e "$state.fail-$1" ]; then
    echo "ocf-exit-reason:device is busy" >&2
    exit 1
fi
case $1 in
start) sleep 0.5; : >"$state.running" ;;
stop) rm -f "$state.running" ;;
monitor) [ -e "$state.running" ] || exit 7 ;;
esac
"#;

struct Pair {
    nodes: Vec<Node>,
    vip: &'static str,
    directory: TempDir,
    lab: Lab,
}

impl Pair {
    /// Starts two nodes and waits until node 0 is active. `order` holds the lines of their `services` block.
    fn new(vip: &'static str, lines: &str, order: [&str; 2]) -> Self {
        let directory = TempDir::with_prefix("vrrpd-handover-").unwrap();
        let agent = executable(directory.path(), "agent", AGENT);
        let mut pair = Self { nodes: Vec::new(), vip, directory, lab: Lab::new(2) };
        for (node, priority) in [150, 100].into_iter().enumerate() {
            let configuration = format!(
                "vrrp_instance web {{\n interface eth0\n virtual_router_id 51\n version 3\n advert_int 1\n state BACKUP\n \
                 nopreempt\n priority {priority}\n {lines}\n virtual_ipaddress {{\n  {vip}\n }}\n}}\n\
                 vrrp_service db {{\n agent {}\n params {{\n  state {}\n }}\n}}\n\
                 vrrp_takeover web {{\n services {{\n  {}\n }}\n}}\n",
                agent.display(),
                pair.directory.path().join(node.to_string()).display(),
                order.join("\n  "),
            );
            pair.nodes.push(pair.lab.host(node + 1).start(Program::Subject, &configuration));
            pair.lab.wait(TIMEOUT, "node 0 is active", || pair.is_active(0));
        }
        pair.lab.wait(TIMEOUT, "node 1 is BACKUP", || pair.nodes[1].count_log("Entering BACKUP STATE") > 0);
        pair
    }

    fn file(&self, node: usize, suffix: &str) -> PathBuf {
        self.directory.path().join(format!("{node}.{suffix}"))
    }

    fn is_active(&self, node: usize) -> bool {
        self.nodes[node].has_address(self.vip) && self.file(node, "running").exists()
    }

    /// Runs a vrrpd subcommand on `node`, checks its exit status and output, and waits until the node
    /// `active` holds the VIP.
    #[track_caller]
    fn expect(&self, node: usize, command: &[&str], status: i32, text: &str, active: usize) {
        let (actual, output) = run_command(&self.nodes[node], command);
        assert!(actual == Some(status) && output.contains(text), "{command:?}: {actual:?}: {output}");
        assert!(self.file(active, "running").exists(), "{command:?} returned too early: {output}");
        self.lab.wait(TIMEOUT, "the VIP has moved", || self.is_active(active) && !self.is_active(1 - active));
    }
}

#[test]
fn the_peer_confirms_its_services_over_ipv4_and_ipv6_with_and_without_a_vmac() {
    std::thread::scope(|scope| {
        for (vip, lines) in [(IPV4_VIP, "use_vmac"), (IPV6_VIP, ""), (IPV6_VIP, "use_vmac")] {
            scope.spawn(move || {
                let pair = Pair::new(vip, lines, ["address", "db"]);
                pair.expect(0, &["switchover", "web"], 0, "is MASTER with priority 100", 1);
            });
        }
    });
}

#[test]
fn a_failed_stop_blocks_a_switchover_until_it_is_forced() {
    let pair = Pair::new(IPV4_VIP, "", ["db", "address"]);
    fs::write(pair.file(0, "fail-stop"), "").unwrap();
    pair.expect(
        0,
        &["switchover", "web"],
        1,
        "service db failed to stop (stop exited with status 1: device is busy)",
        0,
    );
    assert!(!pair.file(1, "running").exists());
    pair.expect(0, &["switchover", "web", "--force"], 0, "may still be running on this node", 1);
}

#[test]
fn maintenance_is_undone_when_a_service_after_the_vip_fails_on_the_peer() {
    let pair = Pair::new(IPV4_VIP, "", ["address", "db"]);
    fs::write(pair.file(1, "fail-start"), "").unwrap();
    pair.expect(0, &["maintenance", "on", "--all"], 1, "10.0.0.2 took over, but released the VIP", 0);
    assert!(!run_command(&pair.nodes[0], &["status"]).1.contains("maintenance"));
}
