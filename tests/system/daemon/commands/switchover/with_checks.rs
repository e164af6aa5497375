//! `vrrpd switchover` and `vrrpd maintenance` between real daemons whose instance has a weighted check.

use std::fs;
use std::time::Duration;

use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const TIMEOUT: Duration = Duration::from_secs(30);
const VIP: &str = "10.0.0.100/24";

struct Pair {
    nodes: Vec<Node>,
    directory: TempDir,
    lab: Lab,
}

impl Pair {
    /// Starts nodes with the priorities 150 and 100. A failed check subtracts 60.
    fn new() -> Self {
        let directory = TempDir::with_prefix("vrrpd-checks-").unwrap();
        let mut pair = Self { nodes: Vec::new(), directory, lab: Lab::new(2) };
        for (node, priority) in [150, 100].into_iter().enumerate() {
            let file = pair.directory.path().join(node.to_string());
            fs::write(&file, "0").unwrap();
            let configuration = format!(
                "track_file proxy {{\n file {}\n weight -60\n}}\nvrrp_instance web {{\n interface eth0\n \
                 virtual_router_id 51\n version 3\n advert_int 0.5\n priority {priority}\n virtual_ipaddress {{\n  {VIP}\n \
                 }}\n track_file {{\n  proxy\n }}\n}}\n",
                file.display()
            );
            pair.nodes.push(pair.lab.host(node + 1).start(Program::Subject, &configuration));
            pair.nodes[node].wait_for_log("Startup complete");
            pair.wait_for_holder(0);
        }
        pair
    }

    fn fail_second_check(&self) {
        fs::write(self.directory.path().join("1"), "1").unwrap();
        self.nodes[1].wait_for_log("Changing effective priority from 100 to 40");
    }

    fn wait_for_holder(&self, node: usize) {
        self.lab.wait(TIMEOUT, &format!("only node {node} holds the VIP"), || {
            self.nodes.iter().enumerate().all(|(index, one)| one.has_address(VIP) == (index == node))
        });
    }

    #[track_caller]
    fn expect(&self, command: &[&str], status: i32, text: &str) {
        let (actual, output) = run_command(&self.nodes[0], command);
        assert!(actual == Some(status) && output.contains(text), "{command:?}: {actual:?}: {output}");
    }
}

#[test]
fn the_hold_survives_an_upgrade_and_ends_when_the_check_of_the_new_master_fails() {
    let pair = Pair::new();
    pair.expect(&["switchover", "web"], 0, "10.0.0.2 is MASTER with priority 100");
    pair.wait_for_holder(1);
    let stored = fs::read_to_string(pair.nodes[0].directory().join("vrrp.pid.d/maintenance")).unwrap();
    assert!(stored.contains("\"master_priority\": 100"), "{stored}");
    pair.expect(&["upgrade"], 0, "");
    pair.fail_second_check();
    pair.wait_for_holder(0);
    pair.nodes[0].wait_for_log("switchover hold ended: the priority of 10.0.0.2 fell from 100 to 40");
}

#[test]
fn maintenance_needs_force_while_the_check_of_the_peer_fails() {
    let pair = Pair::new();
    pair.fail_second_check();
    pair.expect(&["maintenance", "on", "--all"], 1, "the checks on 10.0.0.2 are probably failing");
    pair.wait_for_holder(0);
    pair.expect(&["maintenance", "on", "--all", "--force"], 0, "10.0.0.2 is MASTER with priority 40");
    pair.wait_for_holder(1);
}
