//! `client_probe`: when it runs, which node reports its failure, and which alerts it raises.

use std::time::Duration;

use super::server::{HEALTHY, Server, UNHEALTHY};
use super::site::{LIMIT, Site, VIP};
use crate::daemon::monitoring::metrics::get;
use crate::harness::cli::run_command;
use crate::harness::downloads;
use crate::harness::node::{Node, Program};

const PROBE: &str = "@vrrpd client_probe http://10.0.0.100/health?token=hunter2";
const FAST_PROBE: &str = "@vrrpd client_probe http://10.0.0.100/ interval 0.5 timeout 1.5";

#[track_caller]
pub(super) fn wait_for_status(site: &Site, node: &Node, text: &str) {
    let mut output = String::new();
    let found = site.lab.host(1).wait(LIMIT, || {
        output = run_command(node, &["status"]).1.split_whitespace().collect::<Vec<_>>().join(" ");
        output.contains(text)
    });
    assert!(found.is_some(), "no `{text}` in:\n{output}");
}

fn check(node: &Node) -> Option<i32> {
    run_command(node, &["status", "--check"]).0
}

/// Returns whether `vrrpd wait` finds each of the two conditions met.
fn held_and_served(node: &Node) -> [bool; 2] {
    ["held", "served"]
        .map(|condition| run_command(node, &["wait", "web", condition, "--timeout", "0.2"]).0 == Some(0))
}

/// Asserts that `vrrpd wait`, the metrics and the JSON status of a master agree on whether its VIP is served.
#[track_caller]
fn assert_served(master: &Node, is_served: bool) {
    assert_eq!(held_and_served(master), [true, is_served]);

    let metrics = run_command(master, &["metrics"]).1;
    for (name, value) in [("held", 1), ("served", u8::from(is_served))] {
        let sample = format!("vrrpd_address_{name}{{address=\"10.0.0.100\",name=\"web\"}} {value}\n");
        assert!(metrics.contains(&sample), "no {sample} in:\n{metrics}");
    }

    let status: serde_json::Value =
        serde_json::from_str(&run_command(master, &["status", "--json"]).1).unwrap();
    let address = &status["instances"][0]["addresses"][0];
    assert!(address["held"] == true && address["served"] == is_served, "{address}");
}

#[test]
fn without_nodes_the_observer_alerts_once_even_in_maintenance_and_across_an_upgrade() {
    let site = Site::new(2);
    let server = Server::start(&site, 1);
    let _master = site.start(1, &site.unpolled_configuration(1, "", PROBE));
    let configuration = site.unpolled_configuration(2, &site.alert_script(2), PROBE);
    let backup = site.lab.host(2).start_copy(&configuration, &[]);
    wait_for_status(&site, &backup, "web is served by 10.0.0.1 (verified by lb2)");
    assert_eq!(run_command(&backup, &["maintenance", "on", "web"]).0, Some(0));

    server.respond_with(UNHEALTHY);
    wait_for_status(&site, &backup, "the client probe from lb2 fails: http://10.0.0.100/health returned 503");
    let begin = "ALERT web BACKUP 140 CONFLICT BEGIN client_probe_failed\n";
    site.wait_for_alert_calls(2, begin);
    assert_eq!(run_command(&backup, &["reload"]).0, Some(0));
    assert_eq!(check(&backup), Some(2));
    assert_eq!(held_and_served(&backup), [true, false]);

    assert_eq!(run_command(&backup, &["upgrade"]).0, Some(0));
    // After a restart, this would take more than 30 s.
    site.lab.wait(Duration::from_secs(25), "the outage is reported again", || check(&backup) == Some(2));
    site.lab.assert_holds(Duration::from_secs(6), "the alert stays raised", || site.alert_calls(2) == begin);
    server.respond_with(HEALTHY);
    site.wait_for_alert_calls(2, &format!("{begin}{}", begin.replace("BEGIN", "END")));
    assert!(!backup.log().contains("hunter2") && !backup.has_address(VIP));
}

/// Starts a pair whose master serves the VIP, and moves the VIP to lb2 by a check. `lines` are for lb2's instance.
fn fail_over_to_broken_node(site: &Site, lines: &str) -> [Node; 2] {
    let _server = Server::start(site, 1);
    let first = site.start(1, &site.configuration(1, "", FAST_PROBE));
    let second = site.start(2, &site.configuration(2, "", &format!("{FAST_PROBE}\n{lines}")));
    wait_for_status(site, &second, "verified by lb2");
    site.set_check(1, false);
    site.lab.wait(LIMIT, "lb2 takes over", || second.has_address(VIP));
    [first, second]
}

#[test]
fn a_new_master_without_a_script_has_no_startup_time() {
    let site = Site::new(2);
    let [first, _second] = fail_over_to_broken_node(&site, "");
    site.lab.wait(Duration::from_secs(15), "the outage is reported", || {
        run_command(&first, &["status", "--check"]).1.contains("the client probe from lb1 fails")
    });
}

#[test]
fn a_script_that_only_the_new_master_has_may_start_the_service_slowly() {
    let site = Site::new(2);
    let nodes = fail_over_to_broken_node(&site, "notify_master /bin/true");
    wait_for_status(&site, &nodes[0], "web FAILING");
    let is_silent = |node| !run_command(node, &["status"]).1.contains("client_probe_failed");
    site.lab.assert_holds(Duration::from_secs(6), "no outage is reported", || nodes.iter().all(is_silent));
}

#[test]
fn nodes_that_start_together_wait_for_their_service() {
    let site = Site::new(2);
    // lb2 is MASTER until the first advert of lb1.
    let lines = format!("{FAST_PROBE}\nstate MASTER");
    let nodes = [2, 1]
        .map(|number| site.lab.host(number).start(Program::Subject, &site.configuration(number, "", &lines)));
    wait_for_status(&site, &nodes[0], "not counted yet");
    let is_silent = |node| !run_command(node, &["status"]).1.contains("client_probe_failed");
    site.lab.assert_holds(Duration::from_secs(5), "no outage is reported", || nodes.iter().all(is_silent));
}

#[test]
fn an_outage_stays_critical_through_a_move_until_the_probe_succeeds() {
    let site = Site::new(2);
    let servers = [1, 2].map(|number| Server::start(&site, number));
    let lines = format!("{FAST_PROBE}\nnopreempt\nnotify_master /bin/true");
    let nodes = [1, 2]
        .map(|number| site.start(number, &site.configuration(number, &site.alert_script(number), &lines)));
    wait_for_status(&site, &nodes[1], "verified by lb2");
    assert_served(&nodes[0], true);
    for server in &servers {
        server.respond_with(UNHEALTHY);
    }
    for number in [1, 2] {
        site.lab.wait(LIMIT, "the alert begins", || {
            site.alert_calls(number).contains("BEGIN client_probe_failed")
        });
    }
    assert_served(&nodes[0], false);

    site.set_check(1, false);
    let is_reported = |node| run_command(node, &["status", "--check"]).1.contains("client_probe_failed");
    site.lab.assert_holds(Duration::from_secs(12), "both nodes report the outage", || {
        nodes.iter().all(is_reported)
    });
    assert!(nodes[1].has_address(VIP));
    assert!(!(site.alert_calls(1) + &site.alert_calls(2)).contains("END client_probe_failed"));

    site.set_check(1, true);
    servers[1].respond_with(HEALTHY);
    wait_for_status(&site, &nodes[0], "verified by lb1");
    wait_for_status(&site, &nodes[1], "verified by lb1");
    assert!(nodes[0].stop(LIMIT).success());
    nodes[0].restart();
    site.lab.assert_holds(Duration::from_secs(6), "the outage is over", || !nodes.iter().any(is_reported));
}

#[test]
fn a_failure_is_marked_as_inherited_until_it_concerns_the_new_master() {
    let site = Site::new(3);
    let server = Server::start(&site, 1);
    let nodes = [1, 2, 3].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    wait_for_status(&site, &nodes[2], "web PASSING");
    server.respond_with(UNHEALTHY);
    wait_for_status(&site, &nodes[2], "web FAILING");

    site.set_check(1, false);
    for is_inherited in [true, false] {
        site.lab.wait(LIMIT, "lb3 reports the failure against lb2", || {
            let body = get(site.lab.host(3).namespace(), "10.1.0.3:9165", "/v1/node").1;
            let report: serde_json::Value = serde_json::from_str(&body).unwrap();
            let (instance, probe) = (&report["instances"][0], &report["instances"][0]["client_probe"]);
            if instance["master"] != "10.0.0.2" {
                return false;
            }
            assert!(probe["state"] == "failing" && !probe.to_string().contains("503"), "{probe}");
            (probe["inherited"] == true) == is_inherited
        });
    }
}

#[test]
fn an_observer_in_fault_reports_the_outage() {
    let site = Site::new(2);
    let server = Server::start(&site, 1);
    let [master, backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");
    site.set_check(2, false);
    wait_for_status(&site, &backup, "FAULT");

    server.respond_with(UNHEALTHY);
    for node in [&backup, &master] {
        wait_for_status(&site, node, "the client probe from lb2 fails");
    }
    assert_eq!(check(&master), Some(2));
}

#[test]
fn a_failure_on_one_of_two_observers_is_a_warning_about_that_observer() {
    let site = Site::new(3);
    let _server = Server::start(&site, 1);
    let [master, second, third] =
        [1, 2, 3].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    site.set_check(3, false);
    wait_for_status(&site, &third, "FAULT");
    wait_for_status(&site, &second, "web is served by lb1 (verified by lb2)");

    site.lab.host(2).output(
        "nft add table inet block ; add chain inet block out { type filter hook output priority 0 ; } ; \
         add rule inet block out tcp dport 80 drop",
    );
    wait_for_status(&site, &second, "answers the client probe from lb3, but not that from lb2");
    wait_for_status(&site, &master, "web is served by lb1 (verified by lb3)");
    assert_eq!([check(&master), check(&second)], [Some(0), Some(1)]);
}

#[test]
fn the_probe_pauses_while_its_result_would_not_be_that_of_a_client() {
    let site = Site::new(2);
    let _servers = [1, 2].map(|number| Server::start(&site, number));
    let [master, backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    wait_for_status(&site, &master, "this node holds the VIP");

    let host = site.lab.host(2);
    for (fault, reason, repair) in [
        ("address add 10.0.0.100/32 dev lo", "would answer itself", "address delete 10.0.0.100/32 dev lo"),
        (
            "route add unreachable 10.0.0.100",
            "has no route to 10.0.0.100",
            "route delete unreachable 10.0.0.100",
        ),
        ("link set eth0 down", "no adverts arrive", "link set eth0 up"),
    ] {
        wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");
        host.ip(fault);
        wait_for_status(&site, &backup, reason);
        assert!(!run_command(&backup, &["status"]).1.contains("served"), "{fault}");
        host.ip(repair);
    }
    wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");
}

/// Returns the lines for an additional IPv6 VIP, and for a probe of each VIP with `options`.
fn dual_stack_lines(options: &str) -> String {
    format!(
        "virtual_ipaddress_excluded {{\n2001:db8::100/64 preferred_lft 0\n}}\n\
         client_probe http://[2001:db8::100]/ {options}\nclient_probe http://10.0.0.100/ {options}"
    )
}

#[test]
fn a_line_without_a_route_is_skipped_while_the_others_verify_and_fail_over() {
    let site = Site::new(2);
    let servers = [1, 2].map(|number| Server::start(&site, number));
    let lines = dual_stack_lines("interval 0.5 timeout 1.5 failover");
    let nodes = [1, 2].map(|number| {
        site.lab.host(number).ip(&format!("address delete 2001:db8::{number}/64 dev eth0"));
        site.start(number, &site.configuration(number, "", &lines))
    });
    let skipped =
        "succeeded; the probe of 2001:db8::100 is paused, because this node has no route to 2001:db8::100";
    wait_for_status(&site, &nodes[1], skipped);
    wait_for_status(&site, &nodes[0], "web is served by lb1 (verified by lb2)");

    servers[0].respond_with(UNHEALTHY);
    wait_for_status(&site, &nodes[0], "web is served by lb2 (verified by lb1)");
    wait_for_status(&site, &nodes[0], skipped);
}

#[test]
fn a_route_that_disappears_or_appears_is_no_failure_of_the_master() {
    let site = Site::new(2);
    let _server = Server::start(&site, 1);
    let lines = dual_stack_lines("interval 2 timeout 1.5 fall 1");
    let [_master, backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", &lines)));
    let status = || run_command(&backup, &["status"]).1;
    let wait_for_both_lines = || {
        site.lab.wait(LIMIT, "both lines pass", || {
            let status = status();
            status.contains("verified by lb2") && !status.contains("paused")
        })
    };
    wait_for_both_lines();

    // From now on the IPv6 line times out, so the route disappears during a run.
    let host = site.lab.host(2);
    host.output(
        "nft add table ip6 block ; add chain ip6 block out { type filter hook output priority 0 ; } ; \
         add rule ip6 block out tcp dport 80 drop",
    );
    site.lab.wait(LIMIT, "a run is in progress", || !host.output("ss -6Htn state syn-sent").is_empty());
    host.ip("route add unreachable 2001:db8::100");
    site.lab.wait(LIMIT, "the IPv4 line passes alone", || {
        let status = status();
        assert!(!status.contains("timed out"), "{status}");
        status.contains("succeeded; the probe of 2001:db8::100 is paused")
    });

    // The route returns before the network behind it works.
    host.ip("route delete unreachable 2001:db8::100");
    wait_for_status(&site, &backup, "not counted yet");
    site.lab.assert_holds(Duration::from_secs(3), "no outage is reported", || !status().contains("FAILING"));
    host.output("nft delete table ip6 block");
    wait_for_both_lines();
}

#[test]
fn the_vip_of_another_instance_verifies_nothing() {
    let site = Site::new(2);
    let _server = Server::start(&site, 1);
    let configuration = |number: usize, more: &str| {
        let copy = format!(
            "vrrp_instance copy {{\ninterface eth0\nvirtual_router_id 52\npriority {}\n\
             virtual_ipaddress {{\n10.0.0.101/24\n}}\n{more}\n}}\n",
            200 - number
        );
        site.configuration(number, "", PROBE) + &copy
    };
    let [_master, backup] = [1, 2].map(|number| site.start(number, &configuration(number, PROBE)));
    wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");
    wait_for_status(&site, &backup, "10.0.0.100 is the VIP of another instance");
    assert!(!run_command(&backup, &["status"]).1.contains("copy is served"));

    // The second line would fail if it ran.
    let lines = "client_probe tcp 10.0.0.101:80\nclient_probe tcp 10.0.0.100:81";
    backup.write_configuration(&configuration(2, lines));
    assert_eq!(run_command(&backup, &["reload"]).0, Some(0));
    wait_for_status(&site, &backup, "copy is served by lb1 (verified by lb2)");
}

#[test]
fn a_hostile_reply_is_bounded_and_escaped_and_the_query_stays_private() {
    let site = Site::new(2);
    let server = Server::start(&site, 1);
    let [master, _backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    assert_eq!(run_command(&master, &["wait", "web", "verified"]).0, Some(0));
    server.respond_with("<script>\x1b[2J".repeat(100_000));
    wait_for_status(&site, &master, "client_probe_failed");
    assert_eq!(run_command(&master, &["wait", "web", "verified", "--timeout", "1"]).0, Some(1));

    for number in [1, 2] {
        for path in ["/", "/metrics", "/v1/node", "/v1/nodes"] {
            let body = get(site.lab.host(number).namespace(), &format!("10.1.0.{number}:9165"), path).1;
            assert!(body.contains("client_probe") || (number, path) == (1, "/v1/node"), "{path}: {body}");
            assert!(!body.contains("hunter2") && !body.contains('\x1b'), "{path}: {body}");
            assert!(body.len() < 50_000, "{path}");
            assert!(path != "/" || body.contains("not HTTP: <code>&lt;script&gt;"), "{body}");
        }
    }
}

#[test]
fn an_invalid_probe_is_ignored_at_a_start_and_rejects_a_reload() {
    let site = Site::new(1);
    let node =
        site.lab.host(1).start(Program::Subject, &site.unpolled_configuration(1, "", "client_probe tcp web"));
    site.wait_for_election(1, &node);
    wait_for_status(&site, &node, "invalid `client_probe`");

    node.write_configuration(&site.unpolled_configuration(1, "", "client_probe ftp://10.0.0.100/"));
    assert_ne!(run_command(&node, &["reload"]).0, Some(0));
    node.write_configuration(&site.unpolled_configuration(1, "", PROBE));
    assert_eq!(run_command(&node, &["reload"]).0, Some(0));
    wait_for_status(&site, &node, "this node holds the VIP");
    assert_eq!(check(&node), Some(0));
}

#[test]
fn a_slow_answer_is_an_outage_only_beyond_the_timeout_and_why_remembers_it() {
    let site = Site::new(2);
    let server = Server::start(&site, 1);
    let [master, backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    wait_for_status(&site, &backup, "verified by lb2");
    server.respond_after(Duration::from_millis(2400));
    wait_for_status(&site, &backup, "add a longer `timeout` to the `client_probe` line");

    backup.write_configuration(&site.configuration(2, "", &format!("{PROBE} timeout 20")));
    assert_eq!(run_command(&backup, &["reload"]).0, Some(0));
    for node in [&backup, &master] {
        wait_for_status(&site, node, "verified by lb2");
        let cause = "lb2: client probe http://10.0.0.100/health failed: timed out";
        site.lab.wait(LIMIT, "the outage is listed", || run_command(node, &["why", "web"]).1.contains(cause));
    }

    backup.write_configuration(&site.configuration(2, "", &format!("{PROBE} timeout 0")));
    let (status, output) = run_command(&backup, &["reload"]);
    assert!(status == Some(1) && output.contains("0.1 to 300 seconds"), "{output}");
}

#[test]
fn the_remedy_follows_the_error_and_its_command_runs_as_printed() {
    let site = Site::new(2);
    let servers = [1, 2].map(|number| Server::start(&site, number));
    let [master, backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    wait_for_status(&site, &backup, "verified by lb2");

    servers[0].respond_with(UNHEALTHY);
    wait_for_status(&site, &master, "Check its log and its backends");
    assert!(!run_command(&master, &["status"]).1.contains("switchover"));

    site.block_service(1, "reject with tcp reset");
    wait_for_status(&site, &master, "listens on the VIP");
    wait_for_status(&site, &master, "check the firewall and the routes of lb2");
    wait_for_status(&site, &master, "run `vrrpd switchover web` on lb1");
    assert_eq!(run_command(&master, &["switchover", "web"]).0, Some(0));
}

#[test]
fn the_line_of_a_new_vip_is_paused_until_the_master_has_that_vip() {
    for block in ["virtual_ipaddress", "virtual_ipaddress_excluded"] {
        let site = Site::new(2);
        let server = Server::start(&site, 1);
        let [master, backup] =
            [1, 2].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
        let add_vip = |number, node: &Node| {
            let lines = format!("client_probe tcp 10.0.0.101:80\n{PROBE}\n{block} {{\n10.0.0.101/24\n}}");
            node.write_configuration(&site.configuration(number, "", &lines));
            assert_eq!(run_command(node, &["reload"]).0, Some(0));
        };

        add_vip(2, &backup);
        wait_for_status(&site, &backup, "succeeded; the probe of 10.0.0.101 is paused");
        server.respond_with(UNHEALTHY);
        wait_for_status(
            &site,
            &backup,
            "the client probe from lb2 fails: http://10.0.0.100/health returned 503",
        );
        server.respond_with(HEALTHY);

        add_vip(1, &master);
        site.lab.wait(LIMIT, "both lines pass", || {
            let status = run_command(&backup, &["status"]).1;
            status.contains("verified by lb2") && !status.contains("paused")
        });
        // The VIP has clients now.
        master.write_configuration(&site.configuration(1, "", PROBE));
        assert_eq!(run_command(&master, &["reload", "--force"]).0, Some(0));
        wait_for_status(&site, &backup, "the client probe from lb2 fails: tcp 10.0.0.101:80");
    }
}

#[test]
fn a_probe_that_the_observer_translates_does_not_count() {
    for (probe, vip, backend) in [
        ("http://10.0.0.100/", "ip daddr 10.0.0.100 dnat ip", "10.0.0.3"),
        ("dns 10.0.0.100 example.com", "ip daddr 10.0.0.100 dnat ip", "10.0.0.3"),
        ("ping 10.0.0.100", "ip daddr 10.0.0.100 dnat ip", "10.0.0.3"),
        ("ping 2001:db8::1", "ip6 daddr 2001:db8::1 dnat ip6", "2001:db8::3"),
    ] {
        let site = Site::new(3);
        let _servers = [1, 3].map(|number| Server::start(&site, number));
        let host = site.lab.host(2);
        host.output(&format!(
            "nft add table inet site ; add chain inet site out {{ type nat hook output priority -100 ; }} ; \
             add rule inet site out {vip} to {backend} ; add rule inet site out udp dport 9 redirect"
        ));
        let line = format!("client_probe {probe}");
        let [_master, backup] =
            [1, 2].map(|number| site.start(number, &site.configuration(number, "", &line)));
        wait_for_status(&site, &backup, "a NAT rule on this node redirects the probe");
        assert!(!run_command(&backup, &["status"]).1.contains("verified"), "{probe}");

        // Connection tracking alone changes nothing.
        host.output("nft flush chain inet site out ; add rule inet site out udp dport 9 redirect");
        wait_for_status(
            &site,
            &backup,
            if probe.starts_with("dns") { "connection refused" } else { "verified by lb2" },
        );
    }
}

#[test]
fn an_ipv6_ping_keeps_reaching_a_master_with_a_vmac() {
    let site = Site::new(2);
    let [_master, backup] = [1, 2].map(|number| {
        let text = site.configuration(number, "", "use_vmac\nclient_probe ping 2001:db8::100");
        site.lab.host(number).start(Program::Subject, &text.replace(VIP, "fe80::100/64\n2001:db8::100/64"))
    });
    wait_for_status(&site, &backup, "verified by lb2");
    // The master's neighbor entry for the backup fails after 8 s.
    site.lab.assert_holds(Duration::from_secs(20), "no outage is reported", || check(&backup) != Some(2));
    wait_for_status(&site, &backup, "verified by lb2");
}

mod last_release {
    use super::*;

    #[test]
    fn a_master_on_the_last_release_is_probed_and_accepts_the_report() {
        let site = Site::new(2);
        let server = Server::start(&site, 1);
        let binary = downloads::last_release();
        let master = site.lab.host(1).start_copy_of(&binary, &site.configuration(1, "", ""), &[]);
        let backup = site.start(2, &site.configuration(2, "", PROBE));
        wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");
        server.respond_with(UNHEALTHY);
        wait_for_status(&site, &backup, "client_probe_failed");
        wait_for_status(&site, &master, "client_probe_failed");
    }
}
