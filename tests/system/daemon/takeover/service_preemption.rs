//! Preemption of a master that runs services and has no lease.

use std::path::Path;
use std::time::Duration;

use super::services::{Agents, LIMIT};
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::Node;

const VRRPD: &str = env!("CARGO_BIN_EXE_vrrpd");
/// More than the master down interval, and than the time after which a second master is reported.
const LONG_STOP: Duration = Duration::from_secs(2);

/// Node 2 holds the VIP when node 1, which has the higher priority, starts.
struct Failback {
    nodes: [Node; 2],
    agents: Agents,
    lab: Lab,
}

impl Failback {
    /// `flag` is set for the agent of node 2 before node 1 starts.
    fn begin(programs: [&Path; 2], flag: &str) -> Self {
        let lab = Lab::new(2);
        let agents = Agents::new();
        let start = |number: usize, priority| {
            let text =
                agents.configuration(number, priority, "").replace("stop_timeout 2", "stop_timeout 60");
            lab.host(number).start_copy_of(programs[number - 1], &text, &[])
        };

        let second = start(2, 100);
        lab.wait(LIMIT, "node 2 holds the VIP", || agents.is_active(&second, 2));
        agents.set_flag(2, flag);
        let first = start(1, 150);
        Self { nodes: [first, second], agents, lab }
    }

    fn has_anything(&self, number: usize) -> bool {
        self.nodes[number - 1].has_address("10.0.0.100/24")
            || self.agents.runs(number, "fs")
            || self.agents.runs(number, "app")
    }

    fn is_active_alone(&self, number: usize) -> bool {
        self.agents.is_active(&self.nodes[number - 1], number) && !self.has_anything(3 - number)
    }

    fn wait_until_active_alone(&self, number: usize) {
        self.lab.wait(LIMIT, &format!("only node {number} is active"), || self.is_active_alone(number));
    }

    fn status(&self, number: usize) -> String {
        run_command(&self.nodes[number - 1], &["status"]).1
    }
}

#[test]
fn the_new_master_waits_for_a_slow_stop_and_status_names_the_old_master() {
    let pair = Failback::begin([Path::new(VRRPD); 2], "fs.pause-stop");
    pair.lab
        .wait(LIMIT, "node 1 waits", || pair.status(1).contains("waiting for 10.0.0.2 to stop its services"));
    pair.lab.assert_holds(LONG_STOP, "node 1 starts nothing", || !pair.has_anything(1));

    pair.agents.remove_file(2, "fs.pause-stop");
    pair.wait_until_active_alone(1);
    for node in &pair.nodes {
        assert_eq!(node.count_log("Split brain"), 0);
    }
}

#[test]
fn a_failed_stop_keeps_the_services_on_the_old_master_until_cleanup() {
    let pair = Failback::begin([Path::new(VRRPD); 2], "fs.fail-stop");
    pair.lab.wait(LIMIT, "node 2 reports the refusal", || pair.status(2).contains("refuses preemption"));
    pair.wait_until_active_alone(2);

    pair.agents.remove_file(2, "fs.fail-stop");
    pair.lab.assert_holds(LONG_STOP, "node 2 stays active", || pair.is_active_alone(2));
    assert_eq!(pair.agents.calls(1), "");

    assert_eq!(run_command(&pair.nodes[1], &["service", "fs", "cleanup"]).0, Some(0));
    pair.wait_until_active_alone(1);
}

mod last_release {
    use super::*;
    use crate::harness::downloads;

    #[test]
    fn a_mixed_pair_fails_back_and_over() {
        let released = downloads::last_release();
        for programs in [[Path::new(VRRPD), &released], [&released, Path::new(VRRPD)]] {
            let pair = Failback::begin(programs, "fs.pause-stop");
            pair.lab.wait(LIMIT, "node 2 stops its services", || !pair.agents.runs(2, "app"));
            pair.agents.remove_file(2, "fs.pause-stop");
            pair.wait_until_active_alone(1);

            assert_eq!(run_command(&pair.nodes[0], &["maintenance", "on", "web"]).0, Some(0));
            pair.wait_until_active_alone(2);
        }
    }

    #[test]
    fn a_failed_stop_returns_the_released_node_to_backup() {
        let released = downloads::last_release();
        let pair = Failback::begin([&released, Path::new(VRRPD)], "fs.fail-stop");
        pair.nodes[1].wait_for_log("refusing preemption");

        pair.wait_until_active_alone(2);
        pair.lab.assert_holds(LONG_STOP, "node 2 stays active", || pair.is_active_alone(2));
    }
}
