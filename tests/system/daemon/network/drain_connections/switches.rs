//! Drains on switches that inspect ARP or source addresses, and how a backup learns the master's MAC address.

use std::io::{ErrorKind, Read};
use std::process::Command;

use super::super::connections::LIMIT;
use super::pair::{FIRST_MAC, KEYWORD, Pair, SECOND_MAC, nft};
use crate::harness::lab::Lab;
use crate::harness::protocol::Protocol;

/// Runs `nft` on the switch, and returns its output.
fn switch_nft(lab: &Lab, script: &str) -> String {
    let output = lab.bridge.inside(|| Command::new("nft").arg(script).output()).unwrap();
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Applies `rules` to the frames between the nodes.
fn filter(lab: &Lab, rules: &str) {
    let chain = format!("chain between {{ type filter hook forward priority 0; {rules}; }}");
    switch_nft(lab, &format!("add table bridge switch {{ {chain}; }}"));
}

#[test]
fn a_drain_needs_no_address_resolution_and_no_firewall_rule_on_the_nodes() {
    for (protocol, lines) in [
        (Protocol::V2, &[KEYWORD][..]),
        (Protocol::V3Ipv6, &[KEYWORD]),
        (Protocol::V3, &[KEYWORD, "use_vmac"]),
        (Protocol::V3Ipv6, &[KEYWORD, "use_vmac"]),
    ] {
        let lab = Lab::new(2);
        filter(&lab, "ether type arp drop; icmpv6 type nd-neighbor-solicit drop");
        for number in [1, 2] {
            let chain = "chain in { type filter hook prerouting priority -300; meta l4proto 253 drop; }";
            nft(&lab.host(number), &format!("add table inet site {{ {chain}; }}"));
        }
        let pair = Pair::start_in(lab, protocol, lines);
        let mut connection = pair.connect(0);
        pair.switch_over();
        connection.assert_works();

        drop(connection);
        pair.nodes[1].wait_for_log("because the previous master is not draining");
    }
}

#[test]
fn behind_source_guard_old_connections_are_reset_and_both_nodes_name_the_network() {
    let guard = format!(
        "ether saddr {SECOND_MAC} ip saddr != {{ 10.0.0.2, 10.0.0.100 }} drop; \
         ether saddr {SECOND_MAC} ip6 saddr != {{ fe80::/64, 2001:db8::2, 2001:db8::100 }} drop"
    );
    for protocol in [Protocol::V3, Protocol::V3Ipv6] {
        let pair = Pair::start(protocol, &[KEYWORD]);
        filter(&pair.lab, &guard);
        let mut connection = pair.connect(0);
        pair.assert_maintenance_does_not_drain("no query of the new master arrives: the network drops");
        // A client that only waits for data gets its reset from the old master.
        assert_eq!(connection.client.read(&mut [0]).unwrap_err().kind(), ErrorKind::ConnectionReset);
        pair.nodes[1].assert_logged("as IP source guard does", 1);
        pair.connect(1).assert_works();
    }
}

#[test]
fn behind_a_protocol_filter_both_nodes_name_the_protocol() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    filter(&pair.lab, "ip protocol 253 drop");
    let _connection = pair.connect(0);
    pair.assert_maintenance_does_not_drain(
        "no query of the new master arrives: the network drops IP protocol 253",
    );
    pair.nodes[1].wait_for_log("drops IP protocol 253");
}

#[test]
fn a_backup_follows_a_change_of_the_masters_mac_address() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let new_mac = FIRST_MAC.replace(":01", ":77");
    filter(&pair.lab, &format!("ether saddr {new_mac} ip protocol vrrp counter"));
    pair.nodes[0].host().ip(&format!("link set eth0 address {new_mac}"));
    pair.lab.bridge.ip("neighbor flush all");
    pair.lab.wait(LIMIT, "an advert has the new address", || counted(&pair.lab) > 0);

    let mut connection = pair.connect(0);
    pair.switch_over();
    connection.assert_works();
}

#[test]
fn the_master_announces_the_vip_once_when_the_drain_has_ended() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD, "garp_master_delay 0", "garp_master_repeat 1"]);
    let announcement = "arp operation request arp saddr ip 10.0.0.100 arp daddr ip 10.0.0.100";
    let mut connection = pair.connect(0);
    pair.switch_over();
    connection.assert_works();

    filter(&pair.lab, &format!("ether saddr {SECOND_MAC} {announcement} counter"));
    drop(connection);
    pair.wait_until_restored(1);
    pair.lab.wait(LIMIT, "the VIP is announced", || counted(&pair.lab) > 0);
    pair.lab.assert_holds(Protocol::V3.interval() * 5, "no other announcement follows", || {
        counted(&pair.lab) == 1
    });
}

/// Returns the number of frames that the counter in the rules of [`filter`] has seen.
fn counted(lab: &Lab) -> u64 {
    let rules = switch_nft(lab, "list table bridge switch");
    let (_, after) = rules.split_once("counter packets ").unwrap();
    after.split(' ').next().unwrap().parse().unwrap()
}
