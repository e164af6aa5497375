//! Faults between the nodes: firewalls, mismatched configurations and duplicate addresses.

use vrrpd_proto::health::Code;

use super::site::{LIMIT, Site, VIP, critical, warning};
use crate::harness::lab::Lab;

/// Drops all VRRP packets at a netfilter `hook` of node `number`.
fn drop_adverts(lab: &Lab, number: usize, hook: &str) {
    let rules = format!(
        "nft add table inet block ; add chain inet block adverts {{ type filter hook {hook} priority 0 ; }} ; \
         add rule inet block adverts meta l4proto 112 drop"
    );
    lab.host(number).output(&rules);
    assert!(lab.host(number).output("nft list table inet block").contains("drop"));
}

fn allow_adverts(lab: &Lab, number: usize) {
    lab.host(number).output("nft delete table inet block");
}

fn assert_blocked_input_is_reported(lines: &str) {
    let lab = Lab::new(2);
    let mut site = Site::start(&lab, "", lines);
    drop_adverts(&lab, 1, "input");
    drop_adverts(&lab, 2, "input");
    site.wait_for_holders([true, true]);
    site.assert_reports(1, critical(Code::SplitBrain, "web", "10.0.0.2"));
    site.assert_reports(2, critical(Code::SplitBrain, "web", "10.0.0.1"));
    site.assert_reports(2, critical(Code::AdvertsBlocked, "web", "10.0.0.1"));
    allow_adverts(&lab, 1);
    allow_adverts(&lab, 2);
    site.assert_healthy();
}

#[test]
fn firewalls_that_drop_adverts_are_reported() {
    assert_blocked_input_is_reported("");
}

#[test]
fn firewalls_that_drop_adverts_are_reported_with_a_vmac() {
    assert_blocked_input_is_reported("use_vmac");
}

#[test]
fn a_firewall_that_drops_outgoing_adverts_is_reported() {
    let lab = Lab::new(2);
    let mut site = Site::start(&lab, "", "");
    drop_adverts(&lab, 1, "output");
    site.wait_for_holders([true, true]);
    site.assert_reports(1, critical(Code::AdvertSendFailed, "web", "not permitted"));
    allow_adverts(&lab, 1);
    site.assert_healthy();
}

/// Asserts that both nodes report `code` after a reload of node 2 has replaced `from` with `to`.
fn assert_mismatch_is_reported(from: &str, to: &str, code: Code, cause: &str) {
    let lab = Lab::new(2);
    let mut site = Site::start(&lab, "", "advert_int 1\nauthentication {\nauth_type PASS\nauth_pass one\n}");
    site.reload_with(2, from, to);
    site.wait_for_holders([true, true]);
    site.assert_reports(1, critical(code, "web", cause));
    site.assert_reports(2, critical(code, "web", cause));
    site.restore(2);
    site.assert_healthy();
}

#[test]
fn different_passwords_are_reported() {
    assert_mismatch_is_reported("auth_pass one", "auth_pass two", Code::ConfigMismatch, "authentication");
}

#[test]
fn different_advert_intervals_are_reported() {
    assert_mismatch_is_reported("advert_int 1", "advert_int 2", Code::ConfigMismatch, "interval");
}

#[test]
fn other_vips_are_critical_only_if_the_nodes_share_none() {
    let lab = Lab::new(2);
    let mut site = Site::start(&lab, "", "");
    site.reload_with(2, "10.0.0.100/24", "10.0.0.100/24\n10.0.0.101/24");
    site.assert_reports(2, warning(Code::ConfigMismatch, "web", "list of VIPs"));
    site.reload_with(2, "10.0.0.100/24", "10.0.0.101/24");
    site.assert_reports(2, critical(Code::ConfigMismatch, "web", "list of VIPs"));
}

#[test]
fn different_vrids_are_reported() {
    assert_mismatch_is_reported("virtual_router_id 51", "virtual_router_id 52", Code::VridMismatch, "VRID");
}

#[test]
fn another_host_with_the_vip_is_reported() {
    let lab = Lab::new(3);
    let mut site = Site::start(&lab, "", "");
    lab.host(3).ip(&format!("address add {VIP} dev eth0"));
    // The master learns of the other host only from that host's own ARP packets.
    lab.wait(LIMIT, "the master notices the other host", || {
        lab.host(3).output("arping -U -c 1 -I eth0 10.0.0.100");
        site.node(1).count_log("02:00:00:00:00:03") > 0
    });
    site.assert_reports(1, critical(Code::DuplicateAddress, "web", "02:00:00:00:00:03"));
    lab.host(3).ip(&format!("address del {VIP} dev eth0"));
    site.assert_healthy();
}

#[test]
fn a_route_that_the_kernel_rejects_is_reported() {
    let lab = Lab::new(2);
    let mut site = Site::start(&lab, "", "virtual_routes {\n192.0.2.0/24 via 10.0.0.254\n}");
    site.reload_with(1, "via 10.0.0.254", "via 198.51.100.1");
    site.assert_reports(1, critical(Code::VipMissing, "web", "192.0.2.0/24"));
    site.restore(1);
    site.assert_healthy();
}

#[test]
fn dropped_packets_to_the_vip_are_reported_unless_the_node_is_a_gateway() {
    let lab = Lab::new(2);
    let set_forwarding = |value| {
        for number in [1, 2] {
            lab.host(number).set_sysctl("net/ipv4/ip_forward", value);
        }
    };
    set_forwarding("1");
    let mut site = Site::start(&lab, "", "no_accept");
    set_forwarding("0");
    site.assert_reports(1, critical(Code::VipBlocked, "web", "`no_accept` drops all packets"));
    site.assert_reports(2, warning(Code::VipBlocked, "web", "would drop"));
    for number in [1, 2] {
        site.reload_with(number, "no_accept", "");
    }
    site.assert_healthy();
}
