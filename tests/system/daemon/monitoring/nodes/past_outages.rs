//! The outages that `vrrpd why` lists, and the connections that a planned move cuts off.

use std::time::{Duration, Instant};

use serde_json::Value;

use super::client_probes::wait_for_status;
use super::server::{Client, HEALTHY, Server, UNHEALTHY};
use super::site::{LIMIT, Site, VIP};
use crate::harness::cli::run_command;
use crate::harness::downloads;
use crate::harness::node::Node;

const PROBE: &str = "@vrrpd client_probe http://10.0.0.100/?token=hunter2 interval 0.5 timeout 5";

/// Waits until `node` lists `count` outages, and returns them.
fn outages(site: &Site, node: &Node, count: usize) -> Vec<Value> {
    let mut outages = Vec::new();
    site.lab.wait(LIMIT, &format!("{count} outages are listed"), || {
        let why: Value = serde_json::from_str(&run_command(node, &["why", "--json"]).1).unwrap_or_default();
        outages = why["outages"].as_array().cloned().unwrap_or_default();
        outages.len() == count
    });
    outages
}

fn start_pair(site: &Site, lines: &str) -> [Node; 2] {
    [1, 2].map(|number| site.start(number, &site.configuration(number, "", lines)))
}

#[test]
fn both_nodes_list_a_measured_outage_and_keep_it_in_a_restart() {
    let site = Site::new(2);
    let server = Server::start(&site, 1);
    let [master, backup] = start_pair(&site, PROBE);
    wait_for_status(&site, &backup, "verified by lb2");

    let began = Instant::now();
    server.respond_with(UNHEALTHY);
    wait_for_status(&site, &backup, "returned 503");
    server.respond_with(HEALTHY);
    let seen = began.elapsed().as_secs_f64();

    let listed = outages(&site, &backup, 1);
    assert_eq!(outages(&site, &master, 1), listed);
    assert_eq!(listed[0]["cause"], "lb2: client probe http://10.0.0.100/ returned 503");
    assert_eq!(listed[0]["known_from"][0], "client_probe");
    let seconds = listed[0]["seconds"].as_f64().unwrap();
    assert!((seconds - seen).abs() < 1.0, "{seconds} s instead of {seen} s");
    let sample = format!("vrrpd_outage_seconds_total{{name=\"web\"}} {seconds:.3}\n");
    assert!(run_command(&master, &["metrics"]).1.contains(&sample), "no {sample}");

    // The master has stored the record of the other node.
    backup.stop(LIMIT);
    master.stop(LIMIT);
    master.restart();
    assert_eq!(outages(&site, &master, 1), listed);
}

#[test]
fn the_new_master_names_the_reason_of_the_old_one_which_counts_its_resets() {
    let site = Site::new(2);
    let _server = Server::start(&site, 1);
    let [old, new] = start_pair(&site, "reset_connections");
    let _connection = Client::connect(&site).unwrap();

    site.set_check(1, false);
    site.lab.wait(LIMIT, "lb2 takes over", || new.has_address(VIP));
    let cause = "resigned with priority 0; cause: on lb1, check haproxy failed: exited with status 1";
    site.lab.wait(LIMIT, "lb2 names the cause", || run_command(&new, &["why"]).1.contains(cause));
    site.lab.wait(LIMIT, "lb1 counts its reset", || outages(&site, &old, 1)[0]["connections_reset"] == 1);
    assert_eq!(outages(&site, &new, 1)[0]["connections_reset"], 0);
}

#[test]
fn a_planned_move_reports_the_connections_that_it_cuts_off() {
    let site = Site::new(2);
    let _server = Server::start(&site, 1);
    let [master, _backup] = start_pair(&site, "");
    let _connection = Client::connect(&site).unwrap();

    let (status, output) = run_command(&master, &["switchover", "web"]);
    assert!(
        status == Some(0) && output.contains("cut off 1 open TCP connection. `drain_connections`"),
        "{output}"
    );
    let (status, output) = run_command(&master, &["maintenance", "on", "web"]);
    assert!(status == Some(0) && !output.contains("connection"), "{output}");
    assert_eq!(outages(&site, &master, 0), Vec::<Value>::new());
}

mod last_release {
    use super::*;

    #[test]
    fn it_reads_a_history_with_outages() {
        let site = Site::new(2);
        let [old, new] = start_pair(&site, "");
        old.kill();
        outages(&site, &new, 1);

        new.stop(Duration::from_secs(30));
        new.restart_as(&downloads::last_release());
        new.assert_logged("Startup complete", 2);
        let why = run_command(&new, &["why"]).1;
        assert!(why.contains("no valid advert from 10.0.0.1") && !why.contains("Recent outages"), "{why}");
        assert_eq!(new.count_log("history file"), 0, "{}", new.log());
    }
}
