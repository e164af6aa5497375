//! Faults that keep adverts from getting through.

use super::site::{LIMIT, MULTICAST, Site, Variant, for_each};
use crate::harness::protocol::Protocol::{V2Ah, V3, V3Ipv6, V3Ipv6Unicast, V3Unicast};

const DROPPED: &str = "adverts-dropped";
const WOULD_BE_DROPPED: &str = "adverts-would-be-dropped";
const DUPLICATE: &str = "duplicate-address";

#[test]
fn firewalls_on_both_nodes_are_found_and_repaired() {
    for_each(&MULTICAST, |site| {
        [1, 2].into_iter().for_each(|number| site.add_firewall(number, "input", ""));
        let _nodes = [site.start(1, "MASTER"), site.start(2, "MASTER")];
        let reports = [1, 2].map(|number| site.expect(number, &[DROPPED, DUPLICATE]));
        for (number, report) in (1..).zip(&reports) {
            report.assert_mentions("chain `input` of table `inet filter` has policy drop");
            site.repair(number, report);
        }
        site.expect(2, &[]);
        site.expect(1, &[]);
    });
}

#[test]
fn a_firewall_on_the_master_alone_is_found_before_it_matters() {
    for_each(&[&MULTICAST[..], &[(V2Ah, &[]), (V3Unicast, &[])]].concat(), |site| {
        site.add_firewall(1, "input", "");
        let _master = site.start(1, "MASTER");
        let report = site.expect(1, &[WOULD_BE_DROPPED]);
        report.assert_mentions("peer's address");
        site.repair(1, &report);
        site.expect(1, &[]);
    });
}

#[test]
fn a_firewall_for_established_connections_is_found_before_and_after_the_start() {
    let variants: [Variant; 4] = [
        (V3Unicast, &["nopreempt"]),
        (V3Unicast, &["nopreempt", "use_vmac", "vmac_xmit_base"]),
        (V3Ipv6Unicast, &["nopreempt"]),
        (V3Ipv6Unicast, &["nopreempt", "use_vmac", "vmac_xmit_base"]),
    ];
    for_each(&variants, |site| {
        site.add_firewall(2, "input", "ct state established accept");
        let _master = site.start(1, "MASTER");
        // The second run shows that the first has not established a connection.
        site.expect(2, &[DROPPED]);
        site.expect(2, &[DROPPED]);
        // Node 2 takes the VIP, and from then on receives node 1's adverts as replies to its own.
        let _second = site.start(2, "MASTER");
        // A run during which node 1 stalls has the same code with another message.
        site.lab.wait(LIMIT, "the connection is named", || {
            site.expect(2, &[WOULD_BE_DROPPED]).json.to_string().contains("established")
        });
        site.repair(2, &site.expect(2, &[WOULD_BE_DROPPED]));
        site.expect(2, &[]);
    });
}

#[test]
fn blocked_outgoing_adverts_are_found_and_repaired() {
    for_each(&MULTICAST, |site| {
        site.add_firewall(1, "output", "");
        let _master = site.start(1, "MASTER");
        let report = site.expect(1, &["cannot-send"]);
        site.repair(1, &report);
        site.expect(1, &[]);
    });
}

/// IPv6 has no `rp_filter`, and a VMAC that receives the adverts itself has it turned off.
#[test]
fn the_reverse_path_filter_is_found_and_repaired() {
    for_each(&[(V3, &[]), (V3, &["use_vmac", "vmac_xmit_base"]), (V3Unicast, &[])], |site| {
        site.shell(2, "ip route add blackhole 10.0.0.1 && sysctl net.ipv4.conf.eth0.rp_filter=1");
        // Host 2 cannot answer host 1's ARP requests either.
        site.shell(1, "ip neighbour add 10.0.0.2 lladdr 02:00:00:00:00:02 dev eth0");
        let _nodes = [site.start(1, "MASTER"), site.start(2, "MASTER")];
        let report = site.expect(2, &["reverse-path", DUPLICATE]);
        site.repair(2, &report);
        site.expect(2, &[]);
    });
}

/// Drops the adverts of host 1 at a hook of host 2, which runs no daemon.
fn assert_drop_is_found(site: &Site, family: &str, hook: &str) {
    let chain =
        format!("type filter hook {hook} priority 0; meta l4proto {{ vrrp, ah }} drop; ip protocol ah drop;");
    site.shell(2, &format!("nft 'add table {family} block; add chain {family} block adverts {{ {chain} }}'"));
    let _master = site.start(1, "MASTER");
    let report = site.expect(2, &[DROPPED]);
    report.assert_mentions(&format!("chain `adverts` of table `{family} block`"));
    site.repair(2, &report);
    site.expect(2, &[]);
}

#[test]
fn drops_are_found_at_ingress_and_with_an_authentication_header() {
    for_each(&[(V3, &["use_vmac"]), (V3Ipv6, &[])], |site| {
        assert_drop_is_found(&site, "netdev", "ingress device eth0");
    });
    assert_drop_is_found(&Site::new((V2Ah, &[])), "inet", "prerouting");
}

#[test]
fn drops_are_found_on_a_bridge_with_a_custom_group_or_without_an_interface() {
    for_each(&[(V3, &["mcast_dst_ip 239.1.2.3"]), (V3Unicast, &[])], |mut site| {
        site.shell(
            2,
            "ip link add br0 address 02:00:00:00:00:02 type bridge forward_delay 0 mcast_snooping 0
             ip address flush dev eth0 && ip link set eth0 master br0
             ip address add 10.0.0.2/24 dev br0 && ip link set br0 up",
        );
        site.edit(2, "interface eth0", if site.protocol == V3 { "interface br0" } else { "" });
        site.edit(2, "/24", "/24 dev br0");
        assert_drop_is_found(&site, "inet", "input");
    });
}

#[test]
fn the_commands_of_firewalld_and_ufw_are_suggested_where_their_chains_exist() {
    let site = Site::new((V3, &[]));
    let input = "type filter hook input priority 0";
    for (rules, command) in [
        (
            format!("table inet firewalld {{ chain filter_INPUT {{ {input}; reject; }}; }}"),
            "firewall-cmd --add-protocol=vrrp",
        ),
        (
            format!(
                "table ip filter {{ chain INPUT {{ {input}; policy drop; }}; chain ufw-before-input {{ }}; }}"
            ),
            "ufw allow to 224.0.0.18",
        ),
    ] {
        let dormant = format!("table inet off {{ flags dormant; chain input {{ {input}; policy drop; }}; }}");
        site.shell(1, &format!("nft 'flush ruleset; {rules}; {dormant}'"));
        let report = site.expect(1, &[WOULD_BE_DROPPED]);
        report.assert_mentions(command);
        assert!(!report.json.to_string().contains("inet off"), "{}", report.json);
    }
}

#[test]
fn the_ufw_rule_for_a_unicast_peer_allows_only_vrrp() {
    let site = Site::new((V3Unicast, &[]));
    let chains =
        "chain INPUT { type filter hook input priority 0; policy drop; }; chain ufw-before-input { };";
    site.shell(1, &format!("nft 'table ip filter {{ {chains} }}'"));
    site.expect(1, &[WOULD_BE_DROPPED]).assert_mentions("ufw allow from 10.0.0.2 proto vrrp");
}

#[test]
fn disabled_ipv6_is_suggested_as_the_cause_of_dropped_adverts() {
    let site = Site::new((V3Ipv6, &[]));
    site.shell(2, "sysctl net.ipv6.conf.eth0.disable_ipv6=1");
    let _master = site.start(1, "MASTER");
    site.lab.wait(LIMIT, "the sysctl is named", || site.doctor(2).json.to_string().contains("disable_ipv6"));
}

#[test]
fn a_unicast_firewall_that_accepts_only_the_group_is_repaired_with_neighbor_discovery() {
    for_each(&[(V3Unicast, &[]), (V3Ipv6Unicast, &[])], |site| {
        let chain = "type filter hook input priority 0; policy drop; ip daddr 224.0.0.18 accept; ip6 daddr ff02::12 accept;";
        site.shell(2, &format!("nft 'add table inet filter; add chain inet filter input {{ {chain} }}'"));
        site.repair(2, &site.expect(2, &[WOULD_BE_DROPPED]));
        let _master = site.start(1, "MASTER");
        site.lab.wait(LIMIT, "adverts arrive", || {
            site.expect(2, &[]).json["instances"][0]["master"]["is_self"] == false
        });
    });
}

#[test]
fn an_ingress_rule_on_the_parent_of_a_masters_vmac_is_found() {
    for_each(&[MULTICAST[1], MULTICAST[3]], |site| {
        let chain = "type filter hook ingress device eth0 priority 0; meta l4proto vrrp drop;";
        site.shell(1, &format!("nft 'add table netdev block; add chain netdev block adverts {{ {chain} }}'"));
        let _master = site.start(1, "MASTER");
        site.repair(1, &site.expect(1, &[WOULD_BE_DROPPED]));
        site.expect(1, &[]);
    });
}
