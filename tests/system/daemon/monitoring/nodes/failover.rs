//! `client_probe ... failover`: a master that answers no client switches over by itself.

use std::time::Duration;

use super::client_probes::wait_for_status;
use super::pair::{
    BACK, FAST_PROBE, Fault, OFF, ON, Pair, SERVED_BY_LB1, SERVED_BY_LB2, assert_run, fast_configuration,
    instance,
};
use super::server::{Client, HEALTHY, UNHEALTHY};
use super::site::{LIMIT, Site};
use crate::harness::cli::run_command;

/// Long enough for a switchover after the probe has failed, or for a takeover after the adverts have ended.
const OBSERVATION: Duration = Duration::from_secs(5);
/// Less than the 30 s for which a new master may be starting its service.
const ROUND_TRIP_LIMIT: Duration = Duration::from_secs(25);
const COMPLETE: &str = "Automatic switchover complete";
const SUSPENDED: &str = "postpones trial moves";

fn configuration(site: &Site, number: usize) -> String {
    fast_configuration(site, number, &format!("{FAST_PROBE} failover"))
}

#[track_caller]
fn assert_switchovers_in_metrics(pair: &Pair, count: usize) {
    let sample =
        format!("vrrpd_transitions_total{{name=\"web\",to=\"backup\",reason=\"client_probe\"}} {count}\n");
    assert_run(&pair.nodes[0], &["metrics"], 0, &[&sample]);
}

/// Asserts that lb1 makes its automatic switchover number `count`, and that it reports `error` as the reason.
#[track_caller]
fn assert_fails_over(pair: &Pair, count: usize, error: &str) {
    let node = &pair.nodes[0];
    pair.assert_served_by(2);
    node.assert_logged(COMPLETE, count);
    wait_for_status(&pair.site, node, SERVED_BY_LB2);

    let cause = format!("the client probe from lb2 failed: http://10.0.0.100/ {error}");
    node.assert_logged(&format!("(web) switching over, because {cause}"), 1);
    assert_run(node, &["status", "--check"], 1, &["switchover_hold web", "unserving", &cause]);
    wait_for_status(&pair.site, node, "run `vrrpd switchover --back web`");
    assert_run(node, &["status"], 0, &["unserving since", "Effect:  web has no standby"]);
    assert_run(node, &["why", "web"], 0, &["this node switched over by itself", &cause]);
    assert_switchovers_in_metrics(pair, count);
}

#[test]
fn an_outage_of_the_master_ends_by_itself_each_time() {
    let pair = Pair::start_with(configuration);
    let servers = pair.serve_both(None);
    let node = &pair.nodes[0];
    assert_switchovers_in_metrics(&pair, 0);
    assert_run(node, &["status", "--check"], 0, &[]);

    pair.site.block_service(1, "drop");
    assert_fails_over(&pair, 1, "failed: timed out");
    node.host().output("nft delete table inet block");
    assert_run(node, BACK, 0, &[SERVED_BY_LB1]);
    assert_run(node, &["status", "--check"], 0, &[]);

    servers[0].respond_with(UNHEALTHY);
    assert_fails_over(&pair, 2, "returned 503");
    servers[0].respond_with(HEALTHY);
    assert_run(node, BACK, 0, &[SERVED_BY_LB1]);
    assert_run(node, &["status", "--check"], 0, &[]);

    servers[0].respond_with("HTTP/1.0 500 Error\r\n\r\n");
    assert_fails_over(&pair, 3, "returned 500");
    wait_for_status(&pair.site, &pair.nodes[1], "lb1 is unserving");
    assert_run(&pair.nodes[1], ON, 1, &["lb1 is unserving", "Nothing was changed"]);
}

#[test]
fn a_failure_behind_all_nodes_moves_nothing() {
    let pair = Pair::start_with(configuration);
    let servers = pair.serve_both(None);
    pair.wait_for_own_tests();
    for server in &servers {
        server.respond_with(UNHEALTHY);
    }

    pair.nodes[0].wait_for_log("but this node keeps the VIP: no backup passes its own test");
    for node in &pair.nodes {
        wait_for_status(&pair.site, node, "all nodes fail");
    }
    assert_eq!(pair.releases(), [0, 0]);

    servers[1].respond_with(HEALTHY);
    pair.assert_served_by(2);
}

#[test]
fn a_master_that_answers_other_hosts_keeps_the_vip_and_names_the_observer() {
    let pair = Pair::start_with(configuration);
    pair.serve_both(None);
    pair.wait_for_own_tests();
    pair.nodes[1].host().output(
        "nft add table inet site ; add chain inet site out { type filter hook output priority 0 ; } ; \
         add rule inet site out oifname eth0 tcp dport 80 drop",
    );

    let is_answered = || Client::connect(&pair.site).is_some_and(|mut client| client.is_answered());
    pair.site.lab.wait(LIMIT, "lb1 keeps the VIP", || {
        assert!(is_answered());
        pair.nodes[0].count_log("keeps the VIP: it passes its own test, and answers other hosts") > 0
    });
    for node in &pair.nodes {
        wait_for_status(&pair.site, node, "answers other hosts on lb1, but not the client probe from lb2");
        assert_run(node, &["status", "--check"], 1, &[]);
    }
    assert_eq!(pair.releases(), [0, 0]);
}

#[test]
fn a_redirect_to_another_host_moves_nothing_and_raises_no_alarm() {
    let pair = Pair::start_with(configuration);
    let servers = pair.serve_both(None);
    servers[0]
        .respond_with("HTTP/1.0 302 Found\r\nLocation: https://login.example/start?token=secret\r\n\r\n");

    wait_for_status(&pair.site, &pair.nodes[1], "redirects to https://login.example/start; probe that URL");
    pair.assert_stays_on(1, OBSERVATION);
    for node in &pair.nodes {
        assert_run(node, &["status", "--check"], 0, &[]);
        assert!(!run_command(node, &["status"]).1.contains("verified by"));
    }
}

#[test]
fn without_nodes_maintenance_ends_only_after_the_own_test_and_is_unverified() {
    let pair = Pair::start_with(|site, number| site.unpolled_configuration(number, "", FAST_PROBE));
    let servers = [1, 2].map(|number| pair.serve(number, None));
    let node = &pair.nodes[0];
    assert_run(&pair.nodes[1], &["wait", "web", "verified"], 0, &[]);
    assert_run(node, ON, 0, &[]);
    assert_run(node, OFF, 0, &["unverified"]);
    pair.assert_served_by(1);

    assert_run(node, ON, 0, &[]);
    servers[0].respond_with(UNHEALTHY);
    assert_run(node, OFF, 1, &["this node fails its own test", "returned 503"]);
    pair.assert_served_by(2);
}

#[test]
fn without_the_word_a_failing_probe_moves_nothing() {
    let pair = Pair::start_fast(FAST_PROBE);
    let servers = pair.serve_both(None);
    servers[0].respond_with(UNHEALTHY);

    wait_for_status(&pair.site, &pair.nodes[0], "the client probe from lb2 fails");
    pair.assert_stays_on(1, OBSERVATION);
    assert_eq!(pair.releases(), [0, 0]);
}

/// Makes lb2 drop the replies to its probe as well as the requests of clients, and asserts that the VIP moves there
/// and back. No client shows that lb1 answers, and the own test of lb2 has never passed.
#[track_caller]
fn assert_round_trip(pair: &Pair) {
    pair.serve_both(Some(Fault::ClosedPort));
    pair.nodes[1].host().output("nft add rule inet block in tcp sport 80 drop");

    pair.site.lab.wait(ROUND_TRIP_LIMIT, "lb2 takes and releases the VIP", || pair.releases()[1] > 0);
    pair.assert_served_by(1);
    wait_for_status(&pair.site, &pair.nodes[0], SUSPENDED);
    pair.assert_stays_on(1, OBSERVATION);
    assert_eq!(pair.releases(), [1, 1]);
    assert!(instance(&pair.nodes[0])["hold"].is_null());
}

/// Like [`assert_round_trip`], and asserts that neither node reacts when the probe fails again.
#[track_caller]
fn assert_one_round_trip(pair: &Pair) {
    assert_round_trip(pair);
    pair.nodes[0].wait_for_log("but this node keeps the VIP: the last trial move has not helped");
    wait_for_status(&pair.site, &pair.nodes[1], "web is unserving on this node");
    assert_eq!(pair.releases(), [1, 1]);
}

#[test]
fn a_faulty_observer_costs_one_round_trip() {
    assert_one_round_trip(&Pair::start_with(configuration));
}

#[test]
fn a_faulty_observer_costs_one_round_trip_with_equal_priorities_and_nopreempt() {
    assert_one_round_trip(&Pair::start_with(|site, number| {
        configuration(site, number)
            .replace(&format!("priority {}", 160 - 10 * number), "priority 100\nnopreempt")
    }));
}

#[test]
fn a_master_that_drops_all_input_stays_out_of_the_election_until_adverts_arrive() {
    let pair = Pair::start_with(configuration);
    pair.serve_both(None);
    let node = &pair.nodes[0];
    let assert_stays_out = || {
        wait_for_status(&pair.site, node, "The adverts of 10.0.0.2 do not arrive");
        pair.assert_served_by(2);
        pair.assert_stays_on(2, OBSERVATION);
        assert_eq!(pair.releases(), [1, 0]);
    };

    node.host().output(
        "nft add table inet site ; add chain inet site in { type filter hook input priority 0 ; policy drop ; } ; \
         add rule inet site in iifname lo accept ; add rule inet site in ct state established accept",
    );
    assert_stays_out();
    assert_run(node, BACK, 1, &["would become MASTER too"]);

    node.stop(LIMIT);
    node.restart();
    assert_stays_out();

    node.host().output("nft delete table inet site");
    node.wait_for_log("the adverts of 10.0.0.2 arrive");
    assert!(!run_command(node, &["status"]).1.contains("do not arrive"));
    assert_run(node, BACK, 0, &[SERVED_BY_LB1]);
    pair.assert_served_by(1);
}

mod last_release {
    use super::*;
    use crate::harness::downloads;

    /// Starts a pair whose backup runs the last release.
    fn mixed_pair() -> Pair {
        let site = Site::new(2);
        let master = site.start(1, &configuration(&site, 1));
        let backup = site.lab.host(2).start_binary(&downloads::last_release(), &configuration(&site, 2));
        site.wait_for_election(2, &backup);
        Pair { site, nodes: [master, backup] }
    }

    #[test]
    fn the_last_release_takes_over_and_reads_the_history_of_the_move() {
        let pair = mixed_pair();
        let servers = pair.serve_both(None);
        servers[0].respond_with(UNHEALTHY);
        assert_fails_over(&pair, 1, "returned 503");

        let node = &pair.nodes[0];
        node.stop(LIMIT);
        node.restart();
        wait_for_status(&pair.site, node, SERVED_BY_LB2);
        assert_run(node, &["why", "web", "--json"], 0, &["\"reason\":\"client_probe\""]);

        node.stop(LIMIT);
        node.restart_as(&downloads::last_release());
        wait_for_status(&pair.site, node, SERVED_BY_LB2);
        assert_run(node, &["why", "web", "--json"], 0, &["\"reason\":\"client_probe\"", "returned 503"]);
        assert_eq!(node.count_log("history file"), 0);
        assert_eq!(pair.releases(), [1, 0]);
    }

    #[test]
    fn the_vip_returns_from_a_faulty_observer_on_the_last_release() {
        assert_round_trip(&mixed_pair());
    }
}
