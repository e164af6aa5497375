//! `notify_drain` waits until the new master has answered the client probe.

use std::fs;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use super::client_probes::wait_for_status;
use super::server::{Client, HEALTHY, Server, UNHEALTHY};
use super::site::{LIMIT, Site, VIP};
use crate::harness::cli::run_command;
use crate::harness::node::Node;

/// A probe with which the script waits for minutes, unless the new master answers.
const PATIENT_PROBE: &str = "client_probe http://10.0.0.100/ interval 1 fall 100";
const DELAYED: &str = "delaying notify_drain";

/// A pair in which lb2 has just preempted lb1, which drains one connection. The server of lb2 returns errors.
struct Move {
    /// Dropped first, because a daemon that stops waits for its connections.
    _client: Client,
    nodes: [Node; 2],
    servers: [Server; 2],
    site: Site,
}

impl Move {
    /// `lines` are for the instance. With `has_group`, the script belongs to a sync group.
    fn start(lines: &str, has_group: bool) -> Self {
        Self::start_by(lines, has_group, |nodes| change_priority(&nodes[1], 140, 200))
    }

    fn start_by(lines: &str, has_group: bool, cause: fn(&[Node; 2])) -> Self {
        let site = Site::new(2);
        let servers = [1, 2].map(|number| Server::start(&site, number));
        servers[1].respond_with(UNHEALTHY);
        let configuration = |number| configuration(&site, number, lines, has_group);
        let nodes = [1, 2].map(|number| site.start(number, &configuration(number)));
        let client = Client::connect(&site).unwrap();

        cause(&nodes);
        site.lab.wait(LIMIT, "lb2 preempts", || nodes[1].has_address(VIP));
        Self { _client: client, nodes, servers, site }
    }

    fn delayed(has_group: bool) -> Self {
        let moved = Self::start(&format!("drain_connections 300\n{PATIENT_PROBE}"), has_group);
        moved
            .site
            .lab
            .wait(LIMIT, "the script is due", || moved.nodes[0].log().contains(DELAYED) || moved.runs() > 0);
        assert_eq!(moved.runs(), 0);
        moved
    }

    fn runs(&self) -> usize {
        fs::read_to_string(self.site.file("runs", 1)).unwrap_or_default().len()
    }

    #[track_caller]
    fn wait_for_run(&self) {
        self.site.lab.wait(Duration::from_secs(15), "the script runs", || self.runs() > 0);
        assert_eq!(self.runs(), 1);
    }
}

fn change_priority(node: &Node, from: u8, to: u8) {
    let text = fs::read_to_string(node.directory().join("daemon.conf")).unwrap();
    node.write_configuration(&text.replace(&format!("priority {from}"), &format!("priority {to}")));
    assert_eq!(run_command(node, &["reload", "--force"]).0, Some(0));
}

fn configuration(site: &Site, number: usize, lines: &str, has_group: bool) -> String {
    let script = format!("notify_drain \"/bin/sh -c 'echo >>{}'\"", site.file("runs", number).display());
    if !has_group {
        return site.configuration(number, "", &format!("{lines}\n{script}"));
    }
    format!(
        "{}vrrp_instance unprobed {{\ninterface eth0\nvirtual_router_id 52\npriority {}\ndrain_connections 300\n\
         virtual_ipaddress {{\n10.0.0.101/24\n}}\n}}\nvrrp_sync_group all {{\ngroup {{\nunprobed\nweb\n}}\n{script}\n}}\n",
        site.configuration(number, "", lines),
        160 - 10 * number,
    )
}

#[test]
fn the_script_runs_with_the_first_answer_even_in_a_new_vrrp_process() {
    let crash: fn(&Node) = |node| kill(node.worker().unwrap(), Signal::SIGKILL).unwrap();
    let upgrade: fn(&Node) = |node| assert_eq!(run_command(node, &["upgrade"]).0, Some(0));
    for (has_group, replace_process) in [(false, None), (false, Some(upgrade)), (true, Some(crash))] {
        let moved = Move::delayed(has_group);
        if let Some(replace_process) = replace_process {
            replace_process(&moved.nodes[0]);
            moved.nodes[0].wait_for_log("continuing the drain");
        }
        wait_for_status(&moved.site, &moved.nodes[0], "returned 503");
        assert_eq!(moved.runs(), 0);
        moved.servers[1].respond_with(HEALTHY);
        moved.wait_for_run();
    }
}

#[test]
fn the_script_does_not_run_if_the_vip_returns_first() {
    for has_group in [false, true] {
        let moved = Move::delayed(has_group);
        moved.site.set_check(2, false);
        wait_for_status(&moved.site, &moved.nodes[0], "this node holds the VIP");
        moved.nodes[0].wait_for_log("not running notify_drain");
        assert_eq!(moved.runs(), 0);
    }
}

#[test]
fn a_stop_ends_the_wait() {
    let stopped = Move::delayed(true);
    stopped.nodes[0].signal(Signal::SIGTERM);
    stopped.wait_for_run();
}

#[test]
fn a_command_that_starts_the_time_limit_ends_the_wait() {
    let moved = Move::delayed(false);
    change_priority(&moved.nodes[0], 150, 100);
    moved.wait_for_run();
}

#[test]
fn without_an_answer_the_script_runs_after_the_time_for_an_undo_or_within_a_short_drain() {
    let quick = "drain_connections 300\nclient_probe http://10.0.0.100/ interval 0.2";
    for lines in [quick, &format!("drain_connections 8\n{PATIENT_PROBE}")] {
        // Only a node that lowers its own priority has a time limit.
        let moved = Move::start_by(lines, false, |nodes| change_priority(&nodes[0], 150, 100));
        moved.wait_for_run();
        moved.nodes[0].assert_logged(DELAYED, 1);
        moved.nodes[0].assert_logged("the drain has ended", 0);
    }
}

#[test]
fn a_paused_probe_does_not_delay_the_script() {
    let moved = Move::start("drain_connections 300\nclient_probe tcp 192.0.2.1:80 fall 100", false);
    moved.wait_for_run();
    wait_for_status(&moved.site, &moved.nodes[0], "has no route to 192.0.2.1");
}
