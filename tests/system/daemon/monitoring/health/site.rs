//! A healthy pair of nodes into which a test injects faults.

use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::Value;
use vrrpd_proto::health::{Code, Severity};

use super::views::{Expected, LISTENER, ObservedNode};
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::stall::{StallProbe, report_discarded, unix_time};

pub(super) const VIP: &str = "10.0.0.100/24";
/// Time limit for the daemons to start, and for a fault or a repair to take effect.
pub(super) const LIMIT: Duration = Duration::from_secs(40);
/// The promised time from a fault taking effect until all views show it.
const DETECTION: Duration = Duration::from_secs(10);

pub(super) fn warning<'a>(code: Code, object: &'a str, cause: &'a str) -> Expected<'a> {
    Expected { code, severity: Severity::Warning, object, cause }
}

pub(super) fn critical<'a>(code: Code, object: &'a str, cause: &'a str) -> Expected<'a> {
    Expected { code, severity: Severity::Critical, object, cause }
}

/// Returns the configuration of node `number`, with additional `blocks` and `lines` for its instance `web`.
pub(super) fn configuration(number: usize, blocks: &str, lines: &str) -> String {
    let priority = 200 - 50 * number;
    format!(
        "global_defs {{\nscript_user root\nmetrics {LISTENER}\n}}\n{blocks}\nvrrp_instance web {{\ninterface eth0\n\
         virtual_router_id 51\npriority {priority}\n{lines}\nvirtual_ipaddress {{\n{VIP}\n}}\n}}\n"
    )
}

/// Two nodes with an instance `web`, of which node 1 is MASTER.
pub(super) struct Site<'a> {
    nodes: [ObservedNode; 2],
    configurations: [String; 2],
    lab: &'a Lab,
}

impl<'a> Site<'a> {
    /// Starts a pair whose nodes both have these `blocks` and instance `lines`.
    pub(super) fn start(lab: &'a Lab, blocks: &str, lines: &str) -> Self {
        Self::start_with(lab, |number| configuration(number, blocks, lines))
    }

    pub(super) fn start_with(lab: &'a Lab, configuration: impl Fn(usize) -> String) -> Self {
        let configurations = [1, 2].map(configuration);
        let nodes = [1, 2].map(|number| {
            let text = &configurations[number - 1];
            let node = ObservedNode::start(&lab.host(number), text);
            // The master down timers differ by only 0.2 s, and with `nopreempt` the first MASTER stays.
            if number == 1 && text.contains("nopreempt") {
                lab.wait(LIMIT, "node 1 holds the VIP", || node.node().has_address(VIP));
            }
            node
        });
        let mut site = Self { nodes, configurations, lab };
        site.wait_for_holders([true, false]);
        site.assert_healthy();
        site
    }

    pub(super) fn node(&self, number: usize) -> &Node {
        self.nodes[number - 1].node()
    }

    /// Waits until exactly the given nodes hold the VIP.
    pub(super) fn wait_for_holders(&self, holders: [bool; 2]) {
        self.lab.wait(LIMIT, &format!("the holders of the VIP are {holders:?}"), || {
            [1, 2].map(|number| self.node(number).has_address(VIP)) == holders
        });
    }

    /// Runs a subcommand on node `number`, which must succeed.
    pub(super) fn command(&self, number: usize, arguments: &[&str]) {
        let (status, output) = run_command(self.node(number), arguments);
        assert_eq!(status, Some(0), "{arguments:?}: {output}");
    }

    /// Writes the original configuration of node `number` with one replacement, and sends SIGHUP.
    pub(super) fn reload_with(&self, number: usize, from: &str, to: &str) {
        let original = &self.configurations[number - 1];
        assert!(original.contains(from), "{from}");
        self.node(number).write_configuration(&original.replace(from, to));
        self.node(number).signal(Signal::SIGHUP);
    }

    /// Restores the original configuration of node `number`.
    pub(super) fn restore(&self, number: usize) {
        self.node(number).write_configuration(&self.configurations[number - 1]);
        self.command(number, &["reload"]);
    }

    /// Asserts that all views of node `number` show `expected` in time. Call it when the fault has taken effect.
    #[track_caller]
    pub(super) fn assert_reports(&mut self, number: usize, expected: Expected<'_>) {
        let (probe, start) = (StallProbe::start(Duration::from_millis(500)), unix_time());
        let node = &mut self.nodes[number - 1];
        let mut result = node.wait_for(Some(expected), DETECTION);
        // The time for which the machine did not run the daemon is not the daemon's delay.
        if result.is_err()
            && let Some(stall) = probe.longest(start..unix_time())
        {
            report_discarded(stall, &format!("node {number} has not yet reported {expected:?}"));
            result = node.wait_for(Some(expected), DETECTION);
        }
        if let Err(view) = result {
            panic!("node {number} does not report {expected:?} in {view}");
        }
    }

    /// Waits until node `number` gives this verdict on the VIP.
    pub(super) fn wait_for_verdict(&self, number: usize, verdict: &str) {
        self.lab.wait(LIMIT, &format!("the verdict is {verdict}"), || {
            let (_, output) = run_command(self.node(number), &["status", "--json"]);
            serde_json::from_str::<Value>(&output).is_ok_and(|status| status["vips"][0]["verdict"] == verdict)
        });
    }

    /// Asserts that all views of node `number` become clean.
    #[track_caller]
    pub(super) fn assert_clean(&mut self, number: usize) {
        if let Err(view) = self.nodes[number - 1].wait_for(None, LIMIT) {
            panic!("node {number} still reports a problem in {view}");
        }
    }

    #[track_caller]
    pub(super) fn assert_healthy(&mut self) {
        self.assert_clean(1);
        self.assert_clean(2);
    }
}
