//! Virtual routes and rules, and static entries, with real daemons.

use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Host, Node, Program};
use crate::harness::pair::{SLACK, wait_for_vip};
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::routing_table::{ROUTES, RULES};

const PROTOCOL: Protocol = Protocol::V3;
/// Time limit for an effect that should be immediate.
const SOON: Duration = Duration::from_secs(2);
/// Observation time for an effect that must not occur.
const SPAN: Duration = Duration::from_millis(700);

/// Creates a lab with one node that has a second interface.
fn lab() -> (Lab, Host) {
    let lab = Lab::new(1);
    let host = lab.host(1);
    for arguments in [
        "address add 192.0.2.1/24 dev eth0",
        "link add eth1 type veth peer name far1",
        "link set far1 up",
        "link set eth1 up",
        "address add 198.51.100.1/24 dev eth1",
        "address add 2001:db8:5::1/64 dev eth1 nodad",
    ] {
        host.ip(arguments);
    }
    (lab, host)
}

fn configuration(statics: &str, routes: &[&str], rules: &[&str]) -> String {
    let block = |name: &str, lines: &[&str]| {
        [vec![format!("{name} {{")], lines.iter().map(ToString::to_string).collect(), vec!["}".to_owned()]]
            .concat()
    };
    let lines = [block("virtual_routes", routes), block("virtual_rules", rules)].concat();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    format!("{statics}\n{}", PROTOCOL.configuration(1, HIGH, &lines))
}

/// Starts a daemon and waits until it is MASTER.
fn start_master(lab: &Lab, host: &Host, configuration: &str) -> Node {
    let node = host.start(Program::Subject, configuration);
    wait_for_vip(lab, &node, PROTOCOL);
    lab.wait(SOON, "the event is logged", || node.count_log("Entering MASTER STATE") == 1);
    node
}

/// Returns all routes and rules that the kernel did not create itself, one per line in the format of `ip -d`.
fn routing(host: &Host) -> Vec<String> {
    let shown =
        ["-o -d -4 route show table all", "-o -d -6 route show table all", "-d -4 rule", "-d -6 rule"];
    let text: String = shown.iter().map(|what| host.ip_output(what)).collect();
    let plain = |line: &str| line.replace('\\', " ").split_whitespace().collect::<Vec<_>>().join(" ");
    text.lines().map(plain).filter(|line| !line.contains("proto kernel")).collect()
}

fn has_routing(host: &Host, beginning: &str) -> bool {
    routing(host).iter().any(|line| line.contains(beginning))
}

#[test]
fn every_route_and_rule_is_installed_as_by_keepalived() {
    let (lab, host) = lab();
    let lines =
        |table: &[(&'static str, &'static str)]| table.iter().map(|(line, _)| *line).collect::<Vec<_>>();
    let mut wanted: Vec<&str> = ROUTES.iter().chain(RULES).map(|(_, shown)| *shown).collect();
    wanted.sort_unstable();
    let node = start_master(&lab, &host, &configuration("", &lines(ROUTES), &lines(RULES)));
    let mut found = Vec::new();
    let all_there = || {
        found = routing(&host);
        found.sort_unstable();
        found == wanted
    };
    if node.host().wait(SOON, all_there).is_none() {
        let missing: Vec<_> = wanted.iter().filter(|line| !found.iter().any(|have| have == *line)).collect();
        let surplus: Vec<_> = found.iter().filter(|line| !wanted.contains(&line.as_str())).collect();
        panic!("missing: {missing:#?}\nsurplus: {surplus:#?}");
    }
    // An address removal triggers a route check, which must recognize every route.
    host.ip("address add 203.0.113.1/32 dev lo");
    host.ip("address del 203.0.113.1/32 dev lo");
    lab.assert_holds(Duration::from_millis(200), "none is taken for missing", || {
        node.count_log("disappeared when an address was removed") == 0
    });
}

#[test]
fn routes_and_rules_follow_the_vrrp_state() {
    let (lab, host) = lab();
    // keepalived forgets IPv6 routes without a metric.
    let routes = ["10.1.0.0/16 via 192.0.2.9", "2001:db8:1::/48 dev eth1 metric 7"];
    let rules = ["from 10.0.0.0/8 table 5 preference 5", "from 2001:db8::/32 table 5 preference 6"];
    // Entries left by a crashed daemon must be removed before the instance becomes MASTER.
    host.ip("route add 10.1.0.0/16 via 192.0.2.9 proto 18");
    host.ip("rule add from 10.0.0.0/8 table 5 preference 5 protocol 18");
    let node = host.start(Program::Subject, &configuration("", &routes, &rules));
    lab.wait(PROTOCOL.master_down(HIGH), "what an earlier run left is gone", || routing(&host).is_empty());
    lab.wait(SOON, "a MASTER holds them", || routing(&host).len() == 4);

    node.stop(Duration::from_secs(5));
    assert_eq!(routing(&host), Vec::<String>::new());
    assert!(host.has_address("10.0.0.1/24"), "what is not ours stays");
}

#[test]
fn all_routes_and_rules_are_removed_at_shutdown() {
    fails_in_keepalived("all_routes_and_rules_are_removed_at_shutdown", || {
        let (lab, host) = lab();
        let statics = "static_routes {\n10.4.0.0/16 via 192.0.2.9\n}\n";
        let routes =
            ["2001:db8:1::/48 dev eth1", "blackhole 10.2.0.0/16 no_track", "10.3.0.0/16 dev eth0 table 0"];
        let node = start_master(&lab, &host, &configuration(statics, &routes, &[]));
        lab.wait(SOON, "all are there", || routing(&host).len() == 4);
        node.stop(Duration::from_secs(5));
        assert_eq!(routing(&host), Vec::<String>::new());
    });
}

#[test]
fn entries_that_keepalived_fails_to_install_are_installed() {
    fails_in_keepalived("entries_that_keepalived_fails_to_install_are_installed", || {
        let (lab, host) = lab();
        let routes = [
            "10.1.0.0/16 nexthop via 192.0.2.9 nexthop via 192.0.2.10 encap ip id 7",
            "local 10.2.0.1 dev lo",
            "broadcast 10.3.0.255 dev eth0",
        ];
        let _node = start_master(&lab, &host, &configuration("", &routes, &[]));
        for wanted in ["nexthop encap ip id 7", "local 10.2.0.1 dev lo", "broadcast 10.3.0.255 dev eth0"] {
            lab.wait(SOON, wanted, || has_routing(&host, wanted));
        }
    });
}

#[test]
fn removing_a_tracked_route_or_rule_causes_a_cycle_through_backup() {
    let (lab, host) = lab();
    let routes =
        ["10.1.0.0/16 via 192.0.2.9", "10.2.0.0/16 dev eth1 no_track", "2001:db8:1::/48 dev eth1 metric 9"];
    let rules = ["from 10.0.0.0/8 table 300 preference 5", "fwmark 3/7 table 5 preference 6 no_track"];
    let node = start_master(&lab, &host, &configuration("", &routes, &rules));
    lab.wait(SOON, "all are there", || routing(&host).len() == 5);
    for (arguments, lost) in [
        ("route del 10.1.0.0/16", "10.1.0.0/16"),
        ("rule del preference 5", "from 10.0.0.0/8"),
        ("-6 route del 2001:db8:1::/48", "2001:db8:1::/48"),
    ] {
        let removed = Instant::now();
        host.ip(arguments);
        let again = || node.logged_since(removed, "Entering MASTER STATE") && has_routing(&host, lost);
        lab.wait(PROTOCOL.skew(HIGH) + SLACK, "MASTER again, with what was removed", again);
        assert!(node.logged_since(removed, "Entering BACKUP STATE"), "{arguments}");
    }
    lab.wait(SOON, "all are there", || routing(&host).len() == 5);
    let removed = Instant::now();
    host.ip("route del 10.2.0.0/16");
    host.ip("rule del preference 6");
    let quiet = || !node.logged_since(removed, "Entering BACKUP STATE");
    lab.assert_holds(SPAN, "what is not tracked is no matter", quiet);
    assert_eq!(routing(&host).len(), 3);
}

#[test]
fn the_interface_of_a_route_or_rule_that_goes_down_is_a_fault_unless_it_is_not_tracked() {
    for (routes, rules, fault) in [
        (vec!["10.1.0.0/16 dev eth1"], vec![], true),
        (vec!["10.1.0.0/16 dev eth1 no_track"], vec![], false),
        (vec!["10.1.0.0/16 nexthop via 192.0.2.9 nexthop via 198.51.100.9 dev eth1"], vec![], false),
        (vec![], vec!["iif eth1 table 5 preference 5"], true),
        (vec![], vec!["oif eth1 table 5 preference 5"], true),
        (vec![], vec!["oif eth1 table 5 preference 5 no_track"], false),
    ] {
        let (lab, host) = lab();
        let node = start_master(&lab, &host, &configuration("", &routes, &rules));
        host.ip("link set eth1 down");
        if !fault {
            let holds_vip =
                || node.count_log("Entering FAULT STATE") == 0 && node.has_address(PROTOCOL.vip());
            lab.assert_holds(SPAN, &format!("{routes:?} {rules:?}: the node stays MASTER"), holds_vip);
            continue;
        }
        let what = format!("{routes:?} {rules:?}: FAULT without anything");
        let faulty = || node.count_log("Entering FAULT STATE") == 1 && routing(&host).is_empty();
        lab.wait(SOON, &what, faulty);
        host.ip("link set eth1 up");
        let again = || node.count_log("Entering MASTER STATE") == 2 && routing(&host).len() == 1;
        lab.wait(PROTOCOL.master_down(HIGH) + SLACK, "MASTER again", again);
    }
}

#[test]
fn a_rejected_route_causes_no_state_change() {
    let (lab, host) = lab();
    let node = start_master(
        &lab,
        &host,
        &configuration("", &["10.1.0.0/16 via 203.0.113.9", "10.2.0.0/16 dev eth1"], &[]),
    );
    lab.wait(SOON, "the other route is there", || has_routing(&host, "10.2.0.0/16"));
    let holds_vip = || node.has_address(PROTOCOL.vip()) && node.count_log("Entering BACKUP STATE") == 1;
    lab.assert_holds(SPAN, "the node holds the VIP", holds_vip);
}

#[test]
fn a_rejected_route_is_logged_and_added_when_its_gateway_is_reachable() {
    fails_in_keepalived("a_rejected_route_is_logged_and_added_when_its_gateway_is_reachable", || {
        let (lab, host) = lab();
        let node = start_master(&lab, &host, &configuration("", &["10.1.0.0/16 via 203.0.113.9"], &[]));
        lab.wait(SOON, "the kernel's error message is logged", || {
            node.count_log("Nexthop has invalid gateway") > 0
        });
        host.ip("address add 203.0.113.1/24 dev eth1");
        lab.wait(Duration::from_secs(5), "the route", || has_routing(&host, "10.1.0.0/16 via 203.0.113.9"));
        node.assert_logged("Entering BACKUP STATE", 1);
    });
}

#[test]
fn a_reload_touches_only_the_lines_that_changed() {
    let (lab, host) = lab();
    let before = ["10.1.0.0/16 via 192.0.2.9", "10.2.0.0/16 dev eth1"];
    let rules = ["from 10.0.0.0/8 table 5 preference 5", "from 10.1.0.0/16 table 5 preference 6"];
    let node = start_master(&lab, &host, &configuration("", &before, &rules));
    lab.wait(SOON, "all are there", || routing(&host).len() == 4);
    let after = ["10.1.0.0/16 via 192.0.2.9", "10.3.0.0/16 dev eth1"];
    node.write_configuration(&configuration("", &after, &["from 10.0.0.0/8 table 5 preference 5"]));
    let started_at = Instant::now();
    node.signal(Signal::SIGHUP);
    let changed = || has_routing(&host, "10.3.0.0/16") && routing(&host).len() == 3;
    lab.wait(SOON, "the new route is there, the old route and rule are gone", changed);
    let undisturbed = || !node.logged_since(started_at, "Entering BACKUP STATE");
    lab.assert_holds(SPAN, "the node stays MASTER", undisturbed);
    assert_eq!(host.count_events("Deleted 10.1.0.0/16"), 0);
    assert_eq!(host.count_events("from 10.0.0.0/8"), 1, "the rule was added once and never touched");
}

#[test]
fn a_replacement_worker_adopts_routes_and_rules() {
    fails_in_keepalived("a_replacement_worker_adopts_routes_and_rules", || {
        let (lab, host) = lab();
        let statics = "static_routes {\n10.9.0.0/16 dev eth1\n}\n";
        let rules = ["from 10.0.0.0/8 table 5 preference 5"];
        let node = start_master(&lab, &host, &configuration(statics, &["10.1.0.0/16 via 192.0.2.9"], &rules));
        lab.wait(SOON, "all are there", || routing(&host).len() == 3);
        let worker = node.worker().expect("the vrrp pid file names a process");
        kill(worker, Signal::SIGKILL).unwrap();
        lab.wait(SOON, "another worker holds the VIP", || node.count_log("Resuming MASTER STATE") == 1);
        lab.assert_holds(SPAN, "all stay", || routing(&host).len() == 3);
        assert_eq!(host.count_events("Deleted 10."), 0);

        host.ip("route del 10.1.0.0/16");
        let again = || node.count_log("Entering MASTER STATE") == 2 && has_routing(&host, "10.1.0.0/16");
        lab.wait(PROTOCOL.skew(HIGH) + SLACK, "the successor notices a removal", again);
        node.stop(Duration::from_secs(5));
        assert_eq!(routing(&host), Vec::<String>::new());
    });
}

/// Configuration with static entries in a `track_group`. keepalived only restores static routes and rules that are in
/// such a group.
const GROUPED: &str = "track_group G {
    group {
        VI_1
    }
}
static_ipaddress {
    198.51.100.50/24 dev eth1 track_group G
    2001:db8:77::1/64 dev eth1
}
static_routes {
    10.1.0.0/16 dev eth1 track_group G
}
static_rules {
    from 10.0.0.0/8 iif eth1 table 5 preference 5 track_group G
}
";

#[test]
fn static_entries_exist_in_every_state_and_are_restored() {
    let (lab, host) = lab();
    let node = host.start(Program::Subject, &configuration(GROUPED, &[], &[]));
    let all_exist = || {
        host.has_address("198.51.100.50/24")
            && host.has_address("2001:db8:77::1/64")
            && routing(&host).len() == 2
    };
    lab.wait(SOON, "the static entries are added immediately", all_exist);
    wait_for_vip(&lab, &node, PROTOCOL);
    for arguments in
        ["route del 10.1.0.0/16", "rule del preference 5", "address del 2001:db8:77::1/64 dev eth1"]
    {
        host.ip(arguments);
        lab.wait(SOON, &format!("put back after {arguments}"), all_exist);
    }
    node.assert_logged("Entering MASTER STATE", 1);
    node.stop(Duration::from_secs(5));
    assert!(
        !host.has_address("198.51.100.50/24") && !host.has_address("2001:db8:77::1/64"),
        "addresses are gone"
    );
    assert_eq!(routing(&host), Vec::<String>::new());
}

#[test]
fn members_of_a_track_group_need_the_interfaces_of_its_static_entries() {
    for kept in ["198.51.100.50/24", "10.1.0.0/16", "from 10.0.0.0/8"] {
        let (lab, host) = lab();
        // Only this entry stays in the track group.
        let ungrouped = |line: &str| {
            if line.contains(kept) { line.to_owned() } else { line.replace(" track_group G", "") }
        };
        let statics: Vec<String> = GROUPED
            .lines()
            .map(|line| if line.starts_with("track_group") { line.to_owned() } else { ungrouped(line) })
            .collect();
        let node = start_master(&lab, &host, &configuration(&statics.join("\n"), &[], &[]));
        host.ip("link set eth1 down");
        lab.wait(SOON, &format!("{kept}: FAULT"), || node.count_log("Entering FAULT STATE") == 1);
        host.ip("link set eth1 up");
        let again = || node.count_log("Entering MASTER STATE") == 2;
        lab.wait(PROTOCOL.master_down(HIGH) + SLACK, "MASTER again", again);
    }
}

#[test]
fn static_routes_and_rules_are_restored_without_a_track_group() {
    fails_in_keepalived("static_routes_and_rules_are_restored_without_a_track_group", || {
        let (lab, host) = lab();
        let statics = "static_routes {
            10.1.0.0/16 dev eth1
            10.2.0.0/16 dev eth1 no_track
        }
        static_rules {
            from 10.0.0.0/8 table 5 preference 5
        }";
        let node = start_master(&lab, &host, &configuration(statics, &[], &[]));
        lab.wait(SOON, "the static entries exist", || routing(&host).len() == 3);
        host.ip("route del 10.1.0.0/16");
        host.ip("route del 10.2.0.0/16");
        host.ip("rule del preference 5");
        lab.wait(SOON, "the tracked ones are put back", || routing(&host).len() == 2);
        host.ip("link set eth1 down");
        lab.wait(SOON, "the kernel drops the route", || routing(&host).len() == 1);
        host.ip("link set eth1 up");
        lab.wait(SOON, "the route returns with the interface", || has_routing(&host, "10.1.0.0/16"));
        node.assert_logged("Entering MASTER STATE", 1);
    });
}

#[test]
fn a_route_that_the_kernel_dropped_with_a_link_comes_back_with_it() {
    fails_in_keepalived("a_route_that_the_kernel_dropped_with_a_link_comes_back_with_it", || {
        let (lab, host) = lab();
        let node = start_master(&lab, &host, &configuration("", &["10.1.0.0/16 via 198.51.100.9"], &[]));
        lab.wait(SOON, "the route", || routing(&host).len() == 1);
        host.ip("link set eth1 down");
        lab.wait(SOON, "the kernel drops the route without a notification", || routing(&host).is_empty());
        host.ip("link set eth1 up");
        lab.wait(SOON, "the route is restored", || has_routing(&host, "10.1.0.0/16 via 198.51.100.9"));
        node.assert_logged("Entering MASTER STATE", 1);
    });
}

/// Starts and stops a container, and restores a route that shows when the daemon has reacted to both.
fn run_container(lab: &Lab, host: &Host) {
    for arguments in [
        "link add veth0 type veth peer name veth1",
        "link set veth0 up",
        "link set veth1 up",
        "link del veth0",
        "address add 192.0.2.77/32 dev eth0",
        "address del 192.0.2.77/32 dev eth0",
        "link set eth1 down",
        "link set eth1 up",
    ] {
        host.ip(arguments);
    }
    lab.wait(SOON, "the route of eth1 is restored", || has_routing(host, "10.99.0.0/16"));
}

#[test]
fn link_and_address_changes_do_not_undo_what_an_operator_did_to_a_route() {
    fails_in_keepalived("link_and_address_changes_do_not_undo_what_an_operator_did_to_a_route", || {
        let (lab, host) = lab();
        host.ip("address add 2001:db8:6::1/64 dev eth0 nodad");
        let statics =
            "static_routes {\n10.2.0.0/16 via 192.0.2.9\n10.3.0.0/16 via 192.0.2.9 dev eth0 table 7\n}";
        let routes = [
            "default via 192.0.2.9",
            "10.1.0.0/16 via 192.0.2.9 table 7",
            "2001:db8:1::/48 via 2001:db8:6::9",
            "2001:db8:2::/48 via 2001:db8:6::9 table 1000",
            "10.4.0.0/16 via 192.0.2.9 no_track",
            "10.5.0.0/16 via 192.0.2.9 no_track protocol static",
            "10.6.0.0/16 via 192.0.2.9 no_track protocol 112",
            "10.99.0.0/16 via 198.51.100.9",
        ];
        let node = start_master(&lab, &host, &configuration(statics, &routes, &[]));
        lab.wait(SOON, "all routes", || routing(&host).len() == routes.len() + 2);
        for change in [
            "replace default via 192.0.2.8",
            "replace 10.1.0.0/16 via 192.0.2.8 table 7",
            "replace 10.2.0.0/16 via 192.0.2.8",
            "replace 10.3.0.0/16 via 192.0.2.8 table 7 protocol static",
            "replace 2001:db8:1::/48 via 2001:db8:6::8",
            "replace 2001:db8:2::/48 via 2001:db8:6::8 table 1000",
            "del 10.4.0.0/16",
            "del 10.5.0.0/16",
            "del 10.6.0.0/16",
        ] {
            host.ip(&format!("route {change}"));
        }
        let changed = routing(&host);

        run_container(&lab, &host);
        lab.assert_holds(SPAN, "the routes stay as changed", || routing(&host) == changed);
        node.assert_logged("Entering MASTER STATE", 1);
    });
}

#[test]
fn a_reload_restores_a_replaced_route_instead_of_adding_a_second_one() {
    let (lab, host) = lab();
    let text = configuration("", &["10.1.0.0/16 via 192.0.2.9 dev eth0"], &[]);
    let node = start_master(&lab, &host, &text);
    lab.wait(SOON, "the route", || routing(&host).len() == 1);
    let configured = routing(&host);
    host.ip("route replace 10.1.0.0/16 via 192.0.2.8");

    node.signal(Signal::SIGHUP);
    lab.wait(SOON, "only the configured route", || routing(&host) == configured);
}

#[test]
fn a_dropped_route_returns_beside_the_host_s_own_and_after_its_replacement() {
    fails_in_keepalived("a_dropped_route_returns_beside_the_host_s_own_and_after_its_replacement", || {
        let (lab, host) = lab();
        host.ip("route add default via 192.0.2.9");
        let routes = ["default via 198.51.100.9", "10.99.0.0/16 via 198.51.100.9"];
        let _node = start_master(&lab, &host, &configuration("", &routes, &[]));
        lab.wait(SOON, "all routes", || routing(&host).len() == 3);
        let configured = routing(&host);
        host.ip("route replace 10.99.0.0/16 via 198.51.100.8");

        run_container(&lab, &host);
        lab.wait(SOON, "the configured routes", || routing(&host) == configured);
    });
}

#[test]
fn a_route_that_a_reload_changes_is_never_missing() {
    fails_in_keepalived("a_route_that_a_reload_changes_is_never_missing", || {
        let (lab, host) = lab();
        let text = |gateway: &str| {
            let statics = format!("static_routes {{\n10.2.0.0/16 via {gateway} dev eth0\n}}");
            configuration(&statics, &[&format!("10.1.0.0/16 via {gateway}")], &[])
        };
        let node = start_master(&lab, &host, &text("192.0.2.8"));
        lab.wait(SOON, "both routes", || routing(&host).len() == 2);
        node.write_configuration(&text("192.0.2.9"));
        node.signal(Signal::SIGHUP);
        let changed = |to: &str| has_routing(&host, &format!("{to} via 192.0.2.9"));
        lab.wait(SOON, "both routes have changed", || changed("10.1.0.0/16") && changed("10.2.0.0/16"));
        assert_eq!(routing(&host).len(), 2);
        lab.wait(SOON, "the kernel has reported the change", || {
            host.count_events("10.1.0.0/16 via 192.0.2.9") > 0
        });
        for to in ["10.1.0.0/16", "10.2.0.0/16"] {
            assert_eq!(host.count_events(&format!("Deleted {to}")), 0, "{to} was missing");
        }
    });
}

#[test]
fn a_reload_restores_missing_routes_but_no_deleted_no_track_address_or_rule() {
    let (lab, host) = lab();
    let statics = "static_ipaddress {\n198.51.100.7/32 dev eth1 no_track\n}\n\
                   static_routes {\n10.3.0.0/16 via 198.51.100.9 dev eth1 no_track\n}";
    let routes =
        ["10.1.0.0/16 via 192.0.2.9 no_track protocol static", "2001:db8:1::/48 dev eth1 metric 7 no_track"];
    let text = configuration(statics, &routes, &["from 10.0.0.0/8 table 5 preference 5 no_track"]);
    let excluded = "virtual_ipaddress_excluded {\n192.0.2.7/32 no_track\n}\nvirtual_routes";
    let text = text.replacen("virtual_routes", excluded, 1);
    let node = start_master(&lab, &host, &text);
    let destinations = ["10.1.0.0/16", "10.3.0.0/16", "2001:db8:1::/48"];
    let has_routes = || destinations.iter().all(|destination| has_routing(&host, destination));
    let has_rule = || has_routing(&host, "from 10.0.0.0/8");
    lab.wait(SOON, "routes and rule are added", || has_routes() && has_rule());
    host.ip("rule del preference 5");
    host.ip("address del 192.0.2.7/32 dev eth0");
    host.ip("address del 198.51.100.7/32 dev eth1");
    // Removing an address also triggers a route check, which must be over before the routes are deleted.
    lab.assert_holds(SPAN, "the routes stay", has_routes);

    for text in [text.clone(), text.replace("priority 200", "priority 201")] {
        for destination in destinations {
            host.ip(&format!("route del {destination}"));
        }
        node.write_configuration(&text);
        node.signal(Signal::SIGHUP);
        lab.wait(Duration::from_secs(10), "the reload restores the routes", has_routes);
    }
    assert!(!node.has_address("192.0.2.7/32") && !node.has_address("198.51.100.7/32") && !has_rule());
    node.assert_logged("Entering MASTER STATE", 1);
}
