//! Two nodes that probe each other's service, and assertions about the commands that move their VIP.

use std::time::Duration;

use serde_json::Value;

use super::client_probes::wait_for_status;
use super::server::{Client, Server};
use super::site::{LIMIT, Site, VIP};
use crate::daemon::monitoring::metrics::get;
use crate::harness::cli::run_command;
use crate::harness::node::Node;

pub(super) const PROBE: &str = "@vrrpd client_probe http://10.0.0.100/\n@vrrpd drain_connections 300";
/// A probe that fails within a second, or within three if its packets are dropped.
pub(super) const FAST_PROBE: &str = "client_probe http://10.0.0.100/ interval 0.3 timeout 1";
pub(super) const SWITCHOVER: &[&str] = &["switchover", "web"];
pub(super) const BACK: &[&str] = &["switchover", "--back", "web"];
pub(super) const ON: &[&str] = &["maintenance", "on", "--all"];
pub(super) const OFF: &[&str] = &["maintenance", "off", "--all"];
pub(super) const SERVED_BY_LB1: &str = "web is served by lb1 (verified by lb2)";
pub(super) const SERVED_BY_LB2: &str = "web is served by lb2 (verified by lb1)";

/// Why a node answers no client.
#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    ClosedPort,
    BoundToLoopback,
}

pub(super) struct Pair {
    pub(super) site: Site,
    pub(super) nodes: [Node; 2],
}

impl Pair {
    /// Starts two nodes with [`PROBE`] and `lines` in their instances, but no server.
    pub(super) fn start(lines: &str) -> Self {
        Self::start_with(|site, number| site.configuration(number, "", &format!("{PROBE}\n{lines}")))
    }

    /// Starts two nodes with a [`fast_configuration`], but no server.
    pub(super) fn start_fast(lines: &str) -> Self {
        Self::start_with(|site, number| fast_configuration(site, number, lines))
    }

    pub(super) fn start_with(configuration: impl Fn(&Site, usize) -> String) -> Self {
        let site = Site::new(2);
        let nodes = [1, 2].map(|number| site.start(number, &configuration(&site, number)));
        Self { site, nodes }
    }

    /// Starts the server of node `number`. With a fault, it answers no client.
    pub(super) fn serve(&self, number: usize, fault: Option<Fault>) -> Server {
        match fault {
            None => Server::start(&self.site, number),
            Some(Fault::BoundToLoopback) => Server::start_on(&self.site, number, "127.0.0.1:80"),
            Some(Fault::ClosedPort) => {
                self.site.block_service(number, "drop");
                Server::start(&self.site, number)
            }
        }
    }

    /// Starts the servers, of which that of lb2 has `fault`, and waits until lb1 is verified.
    pub(super) fn serve_both(&self, fault: Option<Fault>) -> [Server; 2] {
        let servers = [self.serve(1, None), self.serve(2, fault)];
        self.wait_for_verified_lb1();
        servers
    }

    /// Waits until lb1 answers the probe of lb2.
    #[track_caller]
    pub(super) fn wait_for_verified_lb1(&self) {
        wait_for_status(&self.site, &self.nodes[1], SERVED_BY_LB1);
    }

    /// Waits until both nodes have passed their own tests, whose failures count only from then on.
    #[track_caller]
    pub(super) fn wait_for_own_tests(&self) {
        for number in [1, 2] {
            let report = || {
                get(self.site.lab.host(number).namespace(), &format!("10.1.0.{number}:9165"), "/v1/node").1
            };
            self.site
                .lab
                .wait(LIMIT, "the own test passes", || report().contains(r#""own_test":{"state":"passing""#));
        }
    }

    fn is_only_holder(&self, number: usize) -> bool {
        self.nodes.each_ref().map(|node| node.has_address(VIP)) == [number == 1, number == 2]
    }

    #[track_caller]
    pub(super) fn wait_for_holder(&self, number: usize) {
        self.site.lab.wait(LIMIT, &format!("only lb{number} has the VIP"), || self.is_only_holder(number));
    }

    /// Asserts that only node `number` has the VIP, and that it answers a new client.
    #[track_caller]
    pub(super) fn assert_served_by(&self, number: usize) {
        self.wait_for_holder(number);
        assert!(Client::connect(&self.site).is_some_and(|mut client| client.is_answered()));
    }

    /// Asserts that only node `number` has the VIP during `span`.
    #[track_caller]
    pub(super) fn assert_stays_on(&self, number: usize, span: Duration) {
        self.site
            .lab
            .assert_holds(span, &format!("only lb{number} has the VIP"), || self.is_only_holder(number));
    }

    /// Returns how often each node has removed the VIP.
    pub(super) fn releases(&self) -> [usize; 2] {
        self.nodes.each_ref().map(|node| node.host().count_removals(VIP))
    }
}

/// Returns the configuration of node `number` with a short advert interval, and with `lines` in its instance.
pub(super) fn fast_configuration(site: &Site, number: usize, lines: &str) -> String {
    site.configuration(number, "", lines).replace("advert_int 1", "advert_int 0.5")
}

#[track_caller]
pub(super) fn assert_run(node: &Node, command: &[&str], status: i32, texts: &[&str]) {
    assert_result(run_command(node, command), Some(status), texts);
}

/// Asserts the exit status of a command, which is `None` after a signal, and that its output contains all `texts`.
#[track_caller]
pub(super) fn assert_result((found, output): (Option<i32>, String), status: Option<i32>, texts: &[&str]) {
    assert_eq!(found, status, "{output}");
    for text in texts {
        assert!(output.contains(text), "no `{text}` in:\n{output}");
    }
}

/// Runs `command` with `--json`, and asserts its reply as [`assert_reply`] does.
#[track_caller]
pub(super) fn assert_verification(node: &Node, command: &[&str], verification: &str) -> String {
    assert_reply(run_command(node, &[command, &["--json"]].concat()), verification)
}

/// Asserts that a command has printed one JSON reply, whose fields and exit status match `verification`. Returns its
/// message.
#[track_caller]
pub(super) fn assert_reply((status, output): (Option<i32>, String), verification: &str) -> String {
    let reply: Value = serde_json::from_str(&output).unwrap_or_else(|error| panic!("{error}: {output}"));
    let is_success = matches!(verification, "verified" | "unverified");
    assert_eq!(reply["verification"], verification, "{output}");
    assert_eq!(reply["done"], is_success, "{output}");
    assert_eq!(status, Some(i32::from(!is_success)), "{output}");
    reply["message"].as_str().unwrap().to_owned()
}

/// Returns the JSON status of the first instance.
pub(super) fn instance(node: &Node) -> Value {
    let status: Value = serde_json::from_str(&run_command(node, &["status", "--json"]).1).unwrap();
    status["instances"][0].clone()
}
