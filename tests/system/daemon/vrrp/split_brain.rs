//! Tests that both nodes report a split brain wherever the adverts are dropped, and that they stop after the repair.
//!
//! tests/simulation/vrrp/split_brain.rs checks the time limits.

use std::time::Duration;

use serde_json::Value;

use crate::harness::cli::run_command;
use crate::harness::frames::losing_advert;
use crate::harness::lab::Lab;
use crate::harness::namespace::write_sysctl;
use crate::harness::node::{Node, Program};
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::wire::Wire;

const LIMIT: Duration = Duration::from_secs(40);

/// Where a node's adverts are dropped.
#[derive(Clone, Copy)]
enum Hook {
    Input,
    Ingress,
    /// On the way out, without an error for the sender, as if the network lost them.
    Wire,
}

fn drop_adverts(lab: &Lab, number: usize, hook: Hook) {
    let (family, hook) = match hook {
        Hook::Input => ("inet", "input"),
        Hook::Ingress => ("netdev", "ingress device eth0"),
        Hook::Wire => {
            let rules = format!(
                "add table bridge block ; add chain bridge block c{number} {{ type filter hook forward priority 0 ; }} ; \
                 add rule bridge block c{number} meta l4proto 112 drop"
            );
            return nft(lab.bridge.name(), &rules);
        }
    };
    let rules = format!(
        "add table {family} block ; add chain {family} block adverts {{ type filter hook {hook} priority 0 ; }} ; \
         add rule {family} block adverts meta l4proto 112 drop ; add rule {family} block adverts ip protocol 51 drop"
    );
    nft(lab.host(number).namespace_name(), &rules);
}

fn allow_adverts(lab: &Lab, numbers: &[usize], hook: Hook) {
    let family = match hook {
        Hook::Input => "inet",
        Hook::Ingress => "netdev",
        Hook::Wire => return nft(lab.bridge.name(), "delete table bridge block"),
    };
    for number in numbers {
        nft(lab.host(*number).namespace_name(), &format!("delete table {family} block"));
    }
}

fn nft(namespace: &str, rules: &str) {
    let status = std::process::Command::new("ip").args(["netns", "exec", namespace, "nft", rules]).status();
    assert!(status.unwrap().success(), "{rules}");
}

/// Returns the codes of a node's health problems; `None` until the daemon answers.
fn problems(node: &Node) -> Option<Vec<String>> {
    let status: Value = serde_json::from_str(&run_command(node, &["status", "--json"]).1).ok()?;
    let problems = status["health"]["problems"].as_array()?;
    Some(problems.iter().map(|problem| problem["code"].as_str().unwrap().to_owned()).collect())
}

fn wait_for_problem(lab: &Lab, node: &Node, code: &str) {
    lab.wait(LIMIT, code, || problems(node).is_some_and(|codes| codes.iter().any(|one| one == code)));
}

fn start_pair(lab: &Lab, protocol: Protocol, lines: &[&str]) -> [Node; 2] {
    [(1, HIGH), (2, LOW)].map(|(number, priority)| {
        lab.host(number).start(Program::Subject, &protocol.configuration(number, priority, lines))
    })
}

fn wait_until_healthy(lab: &Lab, nodes: &[Node; 2], protocol: Protocol) {
    lab.wait(LIMIT, "one node has the VIP, and neither has a problem", || {
        !nodes[1].has_address(protocol.vip())
            && nodes.iter().all(|node| problems(node).is_some_and(|codes| codes.is_empty()))
    });
}

/// Drops the adverts for the nodes in `dropping`, and expects both nodes to report a split brain until the repair.
fn assert_reported(protocol: Protocol, lines: &[&str], hook: Hook, dropping: &[usize]) {
    if Program::is_keepalived_under_test() {
        return;
    }
    let lab = Lab::new(2);
    for number in dropping {
        drop_adverts(&lab, *number, hook);
    }
    let nodes = start_pair(&lab, protocol, lines);
    for node in &nodes {
        wait_for_problem(&lab, node, "split_brain");
        assert_eq!(run_command(node, &["status", "--check"]).0, Some(2));
    }
    for number in dropping.iter().filter(|_| !matches!(hook, Hook::Wire)) {
        wait_for_problem(&lab, &nodes[number - 1], "adverts_blocked");
        nodes[number - 1].wait_for_log("reach eth0 but are dropped by this host; run `vrrpd doctor`");
    }
    allow_adverts(&lab, dropping, hook);
    wait_until_healthy(&lab, &nodes, protocol);
}

/// Ends a partition in which node 2 has attracted the client, without node 1 ever receiving its adverts. `table` is the
/// command that shows the client's or the switch's entry for the VIP, and `entries` are that entry for each node.
fn assert_client_returns(protocol: Protocol, lines: &[&str], table: &str, entries: [&str; 2]) {
    let lab = Lab::new(2);
    let isolate = |port, value| lab.bridge.ip(&format!("link set {port} type bridge_slave isolated {value}"));
    isolate("port1", "on");
    isolate("port2", "on");
    drop_adverts(&lab, 1, Hook::Input);
    lab.bridge.ip(&format!("neigh add {} lladdr 02:00:00:00:00:09 dev br0 nud stale", protocol.bare_vip()));
    let wait_for_entry = |entry| lab.wait(LIMIT, entry, || lab.bridge.output(table).contains(entry));
    let lines = [&["garp_master_delay 0", "garp_master_repeat 1"], lines].concat();
    let _nodes = [(1, HIGH), (2, LOW)].map(|(number, priority)| {
        let node = lab.host(number).start(Program::Vrrpd, &protocol.configuration(number, priority, &lines));
        lab.wait(LIMIT, "the node has the VIP", || node.has_address(protocol.vip()));
        wait_for_entry(entries[number - 1]);
        node
    });
    isolate("port1", "off");
    wait_for_entry(entries[0]);
}

#[test]
fn clients_return_to_the_remaining_master_after_a_partition() {
    for protocol in [Protocol::V3, Protocol::V3Ipv6] {
        let table = format!("ip neigh show {}", protocol.bare_vip());
        assert_client_returns(protocol, &[], &table, ["02:00:00:00:00:01", "02:00:00:00:00:02"]);
    }
}

#[test]
fn the_switch_relearns_the_virtual_mac_address_after_a_master_has_yielded() {
    let entries = ["00:00:5e:00:01:33 dev port1", "00:00:5e:00:01:33 dev port2"];
    assert_client_returns(Protocol::V3, &["use_vmac", "vmac_xmit_base"], "bridge fdb show br br0", entries);
}

/// Node 1 never receives an advert, so only the probe of node 2 can end the conflict before it times out.
#[test]
fn the_remaining_master_announces_as_soon_as_the_second_master_has_yielded() {
    for protocol in [Protocol::V3, Protocol::V3Ipv6] {
        let lab = Lab::new(2);
        drop_adverts(&lab, 1, Hook::Input);
        drop_adverts(&lab, 2, Hook::Input);
        lab.bridge
            .ip(&format!("neigh add {} lladdr 02:00:00:00:00:09 dev br0 nud stale", protocol.bare_vip()));
        let client_uses = |number: usize| {
            let entry = lab.bridge.ip_output(&format!("neigh show {}", protocol.bare_vip()));
            entry.contains(&format!("02:00:00:00:00:0{number}"))
        };
        let nodes = [(1, HIGH), (2, LOW)].map(|(number, priority)| {
            let configuration = protocol.configuration(number, priority, &["garp_master_delay 0"]);
            let node = lab.host(number).start(Program::Vrrpd, &configuration);
            lab.wait(LIMIT, "the client follows the new master", || client_uses(number));
            node
        });
        lab.assert_holds(Duration::from_secs(3), "the client stays with node 2", || client_uses(2));

        allow_adverts(&lab, &[2], Hook::Input);
        lab.wait(LIMIT, "node 2 yields", || !nodes[1].has_address(protocol.vip()));
        lab.wait(Duration::from_secs(1), "the client returns to node 1", || client_uses(1));
    }
}

#[test]
fn ipv6_adverts_dropped_at_ingress_with_a_vmac() {
    assert_reported(Protocol::V3Ipv6, &["use_vmac"], Hook::Ingress, &[1, 2]);
}

#[test]
fn adverts_dropped_by_one_node_with_vmac_xmit_base() {
    assert_reported(Protocol::V3, &["use_vmac", "vmac_xmit_base"], Hook::Input, &[2]);
}

#[test]
fn ipv4_unicast_adverts_dropped_on_input() {
    assert_reported(Protocol::V3Unicast, &[], Hook::Input, &[1, 2]);
}

#[test]
fn ipv6_unicast_adverts_dropped_on_input() {
    assert_reported(Protocol::V3Ipv6Unicast, &[], Hook::Input, &[1, 2]);
}

#[test]
fn adverts_with_an_authentication_header_dropped_on_input() {
    assert_reported(Protocol::V2Ah, &["use_vmac"], Hook::Input, &[1, 2]);
}

#[test]
fn ipv4_adverts_lost_on_the_way() {
    assert_reported(Protocol::V3, &[], Hook::Wire, &[1]);
}

#[test]
fn ipv6_adverts_lost_on_the_way() {
    assert_reported(Protocol::V3Ipv6, &[], Hook::Wire, &[1]);
}

#[test]
fn ipv4_adverts_lost_on_the_way_with_a_vmac() {
    assert_reported(Protocol::V3, &["use_vmac"], Hook::Wire, &[1]);
}

#[test]
fn ipv6_adverts_lost_on_the_way_with_a_vmac() {
    assert_reported(Protocol::V3Ipv6, &["use_vmac"], Hook::Wire, &[1]);
}

#[test]
fn both_nodes_report_lost_adverts_while_the_virtual_mac_address_stays_on_one_port() {
    for protocol in [Protocol::V3, Protocol::V3Ipv6] {
        let lab = Lab::new(2);
        drop_adverts(&lab, 1, Hook::Wire);
        let lines = ["use_vmac", "vmac_xmit_base", "garp_master_delay 0"];
        // Node 2 starts later, and therefore receives no gratuitous ARP from node 1.
        let nodes = [(1, HIGH), (2, LOW)].map(|(number, priority)| {
            let node =
                lab.host(number).start(Program::Vrrpd, &protocol.configuration(number, priority, &lines));
            wait_for_vip(&lab, &node, protocol);
            node
        });
        for node in &nodes {
            wait_for_problem(&lab, node, "split_brain");
        }
        // Router solicitations and MLD reports can also move an IPv6 VMAC.
        if protocol == Protocol::V3 {
            lab.assert_holds(Duration::from_secs(3), "the switch forwards to node 2", || {
                lab.bridge.output("bridge fdb show br br0").contains("00:00:5e:00:01:33 dev port2")
            });
        }
    }
}

#[test]
fn unicast_adverts_without_an_interface_dropped_by_rp_filter() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let (lab, protocol) = (Lab::new(2), Protocol::V3Unicast);
    let host = lab.host(2);
    host.namespace().inside(|| write_sysctl("net/ipv4/conf/eth0/rp_filter", "1"));
    // Only the reverse path lookup uses this rule, because it has the local address as its source.
    host.ip("rule add from 10.0.0.2 to 10.0.0.1 blackhole");
    let nodes = [(1, HIGH), (2, LOW)].map(|(number, priority)| {
        let configuration = protocol.configuration(number, priority, &[]).replace("interface eth0", "");
        lab.host(number).start(Program::Subject, &configuration.replace("/24", "/24 dev eth0"))
    });
    wait_for_problem(&lab, &nodes[1], "adverts_blocked");
    host.ip("rule del from 10.0.0.2 to 10.0.0.1 blackhole");
    wait_until_healthy(&lab, &nodes, protocol);
}

#[test]
fn the_same_vrid_on_a_vlan_of_the_interface_is_not_a_blocked_master() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let lab = Lab::new(1);
    drop_adverts(&lab, 1, Hook::Input);
    let node = lab.host(1).start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &[]));
    wait_for_vip(&lab, &node, Protocol::V3);
    let wire = Wire::new(&lab.bridge, "br0");
    let is_reported_after = |frame: &[u8]| {
        wire.send(frame);
        node.count_log("Adverts from 10.0.0.77 reach eth0") > 0
    };
    let mut tagged = losing_advert(1);
    tagged.splice(12..12, [0x81, 0, 0, 10]);
    lab.assert_holds(Duration::from_secs(3), "VLAN 10 is ignored", || !is_reported_after(&tagged));
    lab.wait(LIMIT, "untagged adverts are reported", || is_reported_after(&losing_advert(1)));
}
