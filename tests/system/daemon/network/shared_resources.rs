//! Addresses, routes and rules that several instances or static blocks share. They stay until their last user
//! releases them.

use std::time::Duration;

use nix::sys::signal::Signal;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Host, Node, Program};

const LIMIT: Duration = Duration::from_secs(5);

const ROUTE: &str = "default via 10.1.0.9";
const RULE: &str = "from 10.9.0.0/16 lookup 77";
const ADDRESS: &str = "10.1.0.50/24";

/// Configuration blocks with the route, rule and address that instances share. [`SHARED_EQUIVALENT`] spells
/// the same entries differently.
const SHARED: [&str; 3] = [
    "virtual_routes {\n default via 10.1.0.9 dev eth1\n }",
    "virtual_rules {\n from 10.9.0.0/16 table 77 priority 1000\n }",
    "virtual_ipaddress_excluded {\n 10.1.0.50/24 dev eth1\n }",
];
const SHARED_EQUIVALENT: [&str; 3] = [
    "virtual_routes {\n 0.0.0.0/0 via 10.1.0.9 no_track\n }",
    "virtual_rules {\n from 10.9.0.0/16 lookup 77 preference 1000 no_track\n }",
    "virtual_ipaddress_excluded {\n 10.1.0.50/24 dev eth1 no_track\n }",
];

fn instance(number: u8, lines: &[&str]) -> String {
    format!(
        "vrrp_instance VI_{number} {{\n interface eth0\n virtual_router_id {number}\n version 3\n advert_int 0.1\n \
         priority 200\n virtual_ipaddress {{\n 10.0.0.{number}/24\n }}\n {}\n}}\n",
        lines.join("\n ")
    )
}

/// Returns the configuration of two instances that share a route, a rule and an address. The second instance
/// tracks `eth2`.
fn pair(text: [&str; 3]) -> String {
    let second = [text.as_slice(), &["track_interface {\n eth2\n }"]].concat();
    instance(101, &SHARED) + &instance(102, &second)
}

fn lab() -> (Lab, Host) {
    let lab = Lab::new(1).with_second_link();
    let host = lab.host(1);
    host.ip("link add eth2 type veth peer name far2");
    host.ip("link set far2 up");
    host.ip("link set eth2 up");
    (lab, host)
}

fn has_vip(node: &Node, number: u8) -> bool {
    node.has_address(&format!("10.0.0.{number}/24"))
}

fn all_exist(host: &Host) -> bool {
    host.ip_output("route").contains(ROUTE)
        && host.ip_output("rule").contains(RULE)
        && host.has_address(ADDRESS)
}

fn started(lab: &Lab, host: &Host, configuration: &str, numbers: &[u8]) -> Node {
    let node = host.start(Program::Subject, configuration);
    lab.wait(LIMIT, "all instances are MASTER", || {
        numbers.iter().all(|number| has_vip(&node, *number)) && all_exist(host)
    });
    node
}

fn reload(lab: &Lab, node: &Node, configuration: &str) {
    let before = node.count_log("Reload complete");
    node.write_configuration(configuration);
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "the daemon reloads", || node.count_log("Reload complete") > before);
}

/// Asserts that the shared route, rule and address exist and were never removed.
fn assert_never_removed(host: &Host) {
    assert!(all_exist(host), "{}{}", host.ip_output("route"), host.ip_output("rule"));
    for gone in ["Deleted default", "Deleted 1000:"] {
        assert_eq!(host.count_events(gone), 0, "{gone}");
    }
    assert_eq!(host.count_removals(ADDRESS), 0, "{ADDRESS} was away");
}

#[test]
fn shared_entries_stay_until_the_last_instance_releases_them() {
    fails_in_keepalived("shared_entries_stay_until_the_last_instance_releases_them", || {
        for text in [SHARED, SHARED_EQUIVALENT] {
            let (lab, host) = lab();
            let node = started(&lab, &host, &pair(text), &[101, 102]);
            host.ip("link set eth2 down");
            lab.wait(LIMIT, "the second is in FAULT", || !has_vip(&node, 102));
            // The VIP is removed last, so the instance has released everything else by now.
            assert_never_removed(&host);
            host.ip("link set eth2 up");
            lab.wait(LIMIT, "the node holds the VIP again", || has_vip(&node, 102));
            // Now a reload removes the first instance.
            reload(
                &lab,
                &node,
                &pair(text)
                    .split_once("vrrp_instance VI_102")
                    .map(|(_, second)| format!("vrrp_instance VI_102{second}"))
                    .unwrap(),
            );
            lab.wait(LIMIT, "the first is gone", || !has_vip(&node, 101));
            assert_never_removed(&host);
            node.stop(LIMIT);
            assert!(!host.ip_output("route").contains(ROUTE) && !host.ip_output("rule").contains(RULE));
            assert!(!host.has_address(ADDRESS));
        }
    });
}

#[test]
fn an_instance_added_by_a_reload_removes_nothing_from_a_master() {
    fails_in_keepalived("an_instance_added_by_a_reload_removes_nothing_from_a_master", || {
        let (lab, host) = lab();
        let node = started(&lab, &host, &instance(101, &SHARED), &[101]);
        reload(&lab, &node, &pair(SHARED));
        lab.wait(LIMIT, "both instances are MASTER", || has_vip(&node, 102));
        assert_never_removed(&host);
    });
}

#[test]
fn static_entries_stay_when_an_instance_that_shares_them_leaves_master() {
    fails_in_keepalived("static_entries_stay_when_an_instance_that_shares_them_leaves_master", || {
        let (lab, host) = lab();
        let statics = "static_ipaddress {\n 10.1.0.50/24 dev eth1\n}\nstatic_routes {\n default via 10.1.0.9\n}\n\
                       static_rules {\n from 10.9.0.0/16 table 77 priority 1000\n}\n";
        let second = instance(102, &[SHARED.as_slice(), &["track_interface {\n eth2\n }"]].concat());
        let node = started(&lab, &host, &format!("{statics}{second}"), &[102]);
        host.ip("link set eth2 down");
        lab.wait(LIMIT, "the node is in FAULT", || !has_vip(&node, 102));
        assert_never_removed(&host);
        host.ip("link set eth2 up");
        lab.wait(LIMIT, "the node holds the VIP again", || has_vip(&node, 102));
        // The reload removes the static blocks, but the instance still uses the entries.
        reload(&lab, &node, &second);
        assert_never_removed(&host);
    });
}
