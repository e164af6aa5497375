//! Addresses and routes that the kernel removes along with another address, mostly without a notification.
//! They are restored without leaving MASTER.

use std::time::Duration;

use nix::sys::signal::Signal;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{CONTAINER, Host, Node, Program};
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::{HIGH, Protocol};

const PROTOCOL: Protocol = Protocol::V3;
const LIMIT: Duration = Duration::from_secs(5);

fn start_master(lab: &Lab, configuration: &str) -> Node {
    let node = lab.host(1).start(Program::Subject, configuration);
    wait_for_vip(lab, &node, PROTOCOL);
    lab.wait(LIMIT, "the event is logged", || node.count_log("Entering MASTER STATE") == 1);
    node
}

fn has_route(host: &Host, route: &str) -> bool {
    ["-4 route show proto 18", "-6 route show proto 18"]
        .iter()
        .any(|show| host.ip_output(show).contains(route))
}

/// Tests a reload that replaces an interface's only address while a route needs it as source or to reach a gateway.
#[test]
fn a_reload_that_replaces_an_address_keeps_routes_and_the_master_state() {
    for (route, shown) in [
        ("198.51.100.0/24 via 192.0.2.1 dev eth1", "198.51.100.0/24 via 192.0.2.1"),
        ("198.51.100.0/24 src 192.0.2.N dev eth0", "src 192.0.2.11"),
        ("2001:db8:7::/48 src 2001:db8:5::N dev eth0", "src 2001:db8:5::11"),
    ] {
        let lab = Lab::new(1).with_second_link();
        let host = lab.host(1);
        host.ip("address flush dev eth1 scope global");
        let text = |last: &str| {
            let addresses = format!("192.0.2.{last}/24 dev eth1\n2001:db8:5::{last}/64 dev eth1");
            let route = route.replace('N', last);
            let lines = ["virtual_ipaddress_excluded {", &addresses, "}", "virtual_routes {", &route, "}"];
            PROTOCOL.configuration(1, HIGH, &lines)
        };
        let node = start_master(&lab, &text("10"));
        let before = shown.replace("11", "10");
        lab.wait(LIMIT, &before, || has_route(&host, &before));
        node.write_configuration(&text("11"));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the new address", || {
            node.has_address("192.0.2.11/24") && !node.has_address("192.0.2.10/24")
        });
        lab.wait(LIMIT, shown, || has_route(&host, shown));
        lab.assert_holds(Duration::from_millis(300), "the route stays", || has_route(&host, shown));
        assert_eq!(
            (node.count_log("Entering BACKUP STATE"), node.count_log("Entering MASTER STATE")),
            (1, 1),
            "{route}"
        );
    }
}

/// Tests that routes are restored after a DHCP client replaces an address, whether it removes or adds first.
#[test]
fn routes_are_restored_when_the_host_replaces_the_address_of_a_link() {
    fails_in_keepalived("routes_are_restored_when_the_host_replaces_the_address_of_a_link", || {
        let lab = Lab::new(1).with_second_link();
        let host = lab.host(1);
        let statics = "static_routes {\n 10.7.0.0/16 via 10.1.0.9\n 10.8.0.0/16 dev eth1 no_track\n}\n";
        let lines = ["virtual_routes {", "10.9.0.0/16 via 10.1.0.9", "}"];
        let node = start_master(&lab, &(statics.to_owned() + &PROTOCOL.configuration(1, HIGH, &lines)));
        let all = ["10.7.0.0/16 via", "10.8.0.0/16 dev", "10.9.0.0/16 via"];
        let all_exist = || all.iter().all(|route| has_route(&host, route));
        lab.wait(LIMIT, "all routes", all_exist);
        // The kernel drops the routes with the last address and sends no notification.
        host.ip("address del 10.1.0.1/24 dev eth1");
        assert!(!has_route(&host, "10.9.0.0/16 via"));
        host.ip("address add 10.1.0.2/24 dev eth1");
        lab.wait(Duration::from_millis(500), "the routes are restored immediately", all_exist);
        for arguments in ["address add 10.1.0.3/24 dev eth1", "address del 10.1.0.2/24 dev eth1"] {
            host.ip(arguments);
        }
        if !host.has_address("10.1.0.3/24") {
            host.ip("address add 10.1.0.3/24 dev eth1");
        }
        lab.wait(Duration::from_millis(500), "the routes are restored again", all_exist);
        assert_eq!(
            (node.count_log("Entering BACKUP STATE"), node.count_log("Entering MASTER STATE")),
            (1, 1)
        );
        node.assert_logged("disappeared when an address was removed or a link went down; restoring", 1);
    });
}

#[test]
fn an_address_removal_does_not_restore_a_route_that_was_replaced_or_deleted_by_hand() {
    for (option, change) in
        [("", "route replace 10.8.0.0/16 via 10.1.0.8"), ("no_track", "route del 10.8.0.0/16")]
    {
        let lab = Lab::new(1).with_second_link();
        let host = lab.host(1);
        let statics = format!("static_routes {{\n10.8.0.0/16 via 10.1.0.9 dev eth1 {option}\n}}\n");
        let _node = start_master(&lab, &(statics + &PROTOCOL.configuration(1, HIGH, &[])));
        assert!(has_route(&host, "10.8.0.0/16"));
        host.ip(change);
        host.ip("address add 192.0.2.1/24 dev eth1");
        host.ip("address del 192.0.2.1/24 dev eth1");
        lab.assert_holds(Duration::from_millis(500), change, || !has_route(&host, "10.8.0.0/16"));
    }
}

/// Tests that a VIP is restored after the kernel has removed it along with the primary address of its subnet.
#[test]
fn a_vip_removed_with_its_primary_address_is_restored_without_a_failover() {
    fails_in_keepalived("a_vip_removed_with_its_primary_address_is_restored_without_a_failover", || {
        let lab = Lab::new(1).with_second_link();
        let host = lab.host(1);
        host.set_sysctl("net/ipv4/conf/eth1/promote_secondaries", "0");
        let lines = ["virtual_ipaddress_excluded {", "10.1.0.100/24 dev eth1", "10.1.0.101/24 dev eth1", "}"];
        let node = start_master(&lab, &PROTOCOL.configuration(1, HIGH, &lines));
        let both = || node.has_address("10.1.0.100/24") && node.has_address("10.1.0.101/24");
        lab.wait(LIMIT, "both", both);
        host.ip("address del 10.1.0.1/24 dev eth1");
        let gone = || host.count_removals("10.1.0.100/24") + host.count_removals("10.1.0.101/24") == 2;
        lab.wait(LIMIT, "both addresses were removed and restored", || gone() && both());
        node.assert_logged("from eth1 with the primary address of its subnet", 1);
        node.assert_logged("Entering MASTER STATE", 1);
    });
}

/// Tests VIP removal where `promote_secondaries` is off, and only netlink can enable it.
#[test]
fn with_read_only_proc_sys_removing_a_vip_keeps_its_secondaries() {
    fails_in_keepalived("with_read_only_proc_sys_removing_a_vip_keeps_its_secondaries", || {
        let lab = Lab::new(1).with_second_link();
        let host = lab.host(1);
        host.ip("address flush dev eth1 scope global");
        host.set_sysctl("net/ipv4/conf/eth1/promote_secondaries", "0");
        let text = |first: &str| {
            let lines = ["virtual_ipaddress_excluded {", first, "10.9.0.2/24 dev eth1", "}"];
            PROTOCOL.configuration(1, HIGH, &lines)
        };
        let node = host.start_wrapped(&CONTAINER, Program::Subject, &text("10.9.0.1/24 dev eth1"));
        wait_for_vip(&lab, &node, PROTOCOL);
        lab.wait(LIMIT, "both", || node.has_address("10.9.0.1/24") && node.has_address("10.9.0.2/24"));
        // An address and a route that the daemon does not manage.
        host.ip("address add 10.9.0.3/24 dev eth1");
        host.ip("route add 10.77.0.0/16 via 10.9.0.9 src 10.9.0.3");
        node.write_configuration(&text(""));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the first is gone", || !node.has_address("10.9.0.1/24"));
        lab.assert_holds(Duration::from_millis(300), "the others stay", || {
            node.has_address("10.9.0.2/24")
                && node.has_address("10.9.0.3/24")
                && host.ip_output("route").contains("10.77.0.0/16 via")
        });
        node.assert_logged("Entering MASTER STATE", 1);
        node.stop(LIMIT);
        assert!(node.has_address("10.9.0.3/24") && !node.has_address("10.9.0.2/24"));
    });
}
