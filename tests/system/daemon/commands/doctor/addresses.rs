//! Faults of VIPs, VRIDs and forwarding.

use super::site::{LIMIT, MULTICAST, Site, for_each, shell};
use crate::harness::protocol::Protocol;

const DUPLICATE: &str = "duplicate-address";
const STRAY: &str = "stray-address";

fn change_vip(site: &Site, number: usize, action: &str) {
    site.lab.host(number).ip(&format!("address {action} {} dev eth0", site.protocol.vip()));
}

#[test]
fn another_host_with_the_vip_is_found_before_and_after_the_start() {
    for_each(&MULTICAST, |site| {
        change_vip(&site, 2, "add");
        site.expect(1, &[STRAY]).assert_mentions("02:00:00:00:00:02");
        let _master = site.start(1, "MASTER");
        site.expect(1, &[DUPLICATE]).assert_mentions("02:00:00:00:00:02");
        change_vip(&site, 2, "del");
        site.expect(1, &[]);
    });
}

#[test]
fn a_switch_that_drops_adverts_is_suggested_as_the_cause_of_a_duplicate() {
    for_each(&MULTICAST, |site| {
        let chain = "type filter hook forward priority 0; meta l4proto vrrp drop;";
        shell(
            &site.lab.bridge,
            &format!("nft 'add table bridge block; add chain bridge block adverts {{ {chain} }}'"),
        );
        let _nodes = [site.start(1, "MASTER"), site.start(2, "MASTER")];
        site.expect(2, &[DUPLICATE]).assert_mentions("unicast_peer");
        shell(&site.lab.bridge, "nft delete table bridge block");
        site.expect(2, &[]);
    });
}

#[test]
fn a_vip_on_a_backup_is_found_and_removed() {
    for_each(&MULTICAST, |mut site| {
        // A backup that takes over while the machine stalls would remove the address itself.
        for number in [1, 2] {
            site.edit(number, "advert_int 0.3", "advert_int 0.3\ndown_timer_adverts 10");
        }
        let _nodes = [site.start(1, "MASTER"), site.start(2, "BACKUP")];
        site.expect(2, &[]);
        change_vip(&site, 2, "add");
        let report = site.expect(2, &[STRAY]);
        site.repair(2, &report);
        site.expect(2, &[]);
    });
}

#[test]
fn a_leftover_unicast_vip_is_removed_without_the_hosts_own_address() {
    let site = Site::new((Protocol::V3Unicast, &[]));
    site.shell(1, "sysctl net.ipv4.conf.all.promote_secondaries=0 net.ipv4.conf.eth0.promote_secondaries=0");
    site.shell(1, "ip -4 address flush dev eth0");
    change_vip(&site, 1, "add");
    site.shell(1, "ip address add 10.0.0.1/24 dev eth0");
    site.repair(1, &site.expect(1, &[STRAY]));
    assert!(site.lab.host(1).has_address("10.0.0.1/24"));
    site.expect(1, &[]);
}

#[test]
fn another_router_with_our_vrid_is_found_until_it_gets_its_own() {
    for_each(&MULTICAST, |mut site| {
        site.edit(1, "100/", "200/");
        let other = site.start(1, "MASTER");
        let _node = site.start(2, "BACKUP");
        site.expect(2, &["vrid-collision"]);
        drop(other);
        site.edit(1, "virtual_router_id 51", "virtual_router_id 52");
        let _other = site.start(1, "MASTER");
        site.lab.wait(LIMIT, "the other router is listed", || {
            site.expect(2, &[]).json["routers"][0]["vrid"] == 52
        });
    });
}

#[test]
fn a_nat_virtual_server_without_forwarding_is_found_and_repaired() {
    for_each(&MULTICAST, |mut site| {
        let real = if site.protocol == Protocol::V3 { "10.1.0.5" } else { "2001:db8:1::5" };
        let vip = site.protocol.bare_vip();
        let server = format!(
            "virtual_server {vip} 80 {{\nlb_kind NAT\nprotocol TCP\nreal_server {real} 80 {{\n}}\n}}\n"
        );
        site.edit(1, "vrrp_instance", &format!("{server}vrrp_instance"));
        site.shell(1, "sysctl net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0");
        let report = site.expect(1, &["forwarding-off"]);
        site.repair(1, &report);
        site.expect(1, &[]);
    });
}
