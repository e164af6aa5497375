//! kube-proxy, VPN clients, container networks and CARP beside a pair.

use std::process::Command;

use super::site::{LIMIT, Site, for_each};
use crate::harness::protocol::Protocol::{V2, V3, V3Ipv6};

const DIVERTED: &str = "replies-diverted";

/// Returns the commands for an interface that is up and leads nowhere.
fn add_link(name: &str, address: &str) -> String {
    format!(
        "ip link add {name} type veth peer name {name}p; ip link set {name}p up; ip link set {name} up; \
         ip address add {address} dev {name}"
    )
}

/// Returns the commands for a bridge with one port, which `ip link add` creates from the arguments `port`.
fn add_bridge(name: &str, address: &str, port: &str) -> String {
    format!(
        "ip link add {name} type bridge; ip link add port0 {port}; ip link set port0 master {name} up; \
         ip link set {name} up; ip address add {address} dev {name}"
    )
}

#[test]
fn a_vip_on_another_interface_is_reported_until_arp_ignore_hides_it() {
    for setup in [
        "ip address add 10.0.0.100/32 dev lo",
        "ip link add kube-ipvs0 type bridge; ip address add 10.0.0.100/32 dev kube-ipvs0",
    ] {
        let site = Site::new((V3, &[]));
        let _master = site.start(1, "MASTER");
        let _backup = site.start(2, "BACKUP");
        site.shell(2, setup);

        site.expect(1, &["duplicate-address"]).assert_mentions("on another interface");
        let report = site.expect(2, &["stray-address"]);
        report.assert_mentions("even as a backup");
        site.repair(2, &report);
        site.expect(2, &[]);
        site.expect(1, &[]);
    }
}

#[test]
fn a_vpn_or_container_network_that_takes_the_replies_is_reported() {
    let tunnel = add_link("vpn0", "198.51.100.1/32") + "; ip link set vpn0 arp off";
    for (protocol, setup, interface) in [
        (V3, format!("{tunnel}; ip route add 10.0.0.0/24 dev vpn0 table 52; ip rule add lookup 52"), "vpn0"),
        (
            V3,
            format!(
                "{tunnel}; ip route add default dev vpn0 table 52; ip rule add from 10.0.0.100 lookup 52"
            ),
            "vpn0",
        ),
        (
            V3Ipv6,
            format!("{tunnel}; ip route add 2001:db8::/64 dev vpn0 table 52; ip -6 rule add lookup 52"),
            "vpn0",
        ),
        (V3, add_bridge("br-0a1b2c3d4e5f", "10.0.0.193/26", "link eth0 type macvlan"), "br-0a1b2c3d4e5f"),
        (V3, add_bridge("br-app", "10.0.0.193/26", "type veth peer name guest"), "br-app"),
        (V3Ipv6, add_bridge("backend", "2001:db8::1:1/112", "type veth peer name guest"), "backend"),
    ] {
        let site = Site::new((protocol, &[]));
        let _master = site.start(1, "MASTER");
        site.shell(1, &setup);
        site.expect(1, &[DIVERTED]).assert_mentions(&format!("leave by {interface} instead of eth0"));
    }
}

#[test]
fn a_bridge_inside_the_lan_is_reported_on_a_backup_unless_a_route_overrides_it() {
    for_each(&[(V3, &[]), (V3Ipv6, &[])], |site| {
        let (address, halves) = if site.protocol == V3 {
            ("10.0.0.193/26", "10.0.0.192/27 10.0.0.224/27")
        } else {
            ("2001:db8::1:1/112", "2001:db8::1:0/113 2001:db8::1:8000/113")
        };
        site.shell(2, &add_bridge("br-app", address, "type veth peer name guest"));
        site.expect(2, &[DIVERTED]).assert_mentions("would leave by br-app");

        site.shell(2, &format!("for half in {halves}; do ip route add $half dev eth0; done"));
        site.expect(2, &[]);
    });
}

#[test]
fn routes_that_leave_the_lan_alone_cause_no_finding() {
    let tunnel = add_link("wg0", "198.51.100.1/32") + "; ip link set wg0 arp off";
    for setup in [
        add_link("docker0", "172.17.0.1/16"),
        // A second interface in the same LAN, whose route is preferred.
        add_link("br-100", "10.0.0.11/24")
            + "; ip route add 10.0.0.0/24 dev br-100 table 7; ip rule add lookup 7",
        // A part of the LAN that is behind a bridge with an uplink, or that is routed to guests.
        add_link("eth1", "198.51.100.2/24")
            + ";"
            + &add_bridge("br-100", "10.0.0.193/26", "link eth1 type macvlan"),
        add_bridge("br-100", "10.0.0.193/26", "type veth peer name guest"),
        add_bridge("guests", "10.0.0.193/26", "type veth peer name guest")
            + "; echo 1 > /proc/sys/net/ipv4/conf/eth0/proxy_arp",
        "ip route add default via 10.0.0.254 table 7; ip rule add from 10.0.0.100 lookup 7".to_owned(),
        format!(
            "{tunnel}; ip route add default dev wg0 table 7; ip rule add lookup 7; ip rule add lookup main suppress_prefixlength 0"
        ),
        // The address pool of a VPN server.
        format!("{tunnel}; ip route add 10.0.0.192/28 dev wg0"),
    ] {
        let site = Site::new((V3, &[]));
        let _master = site.start(1, "MASTER");
        site.shell(1, &setup);
        site.expect(1, &[]);
    }
}

/// Sends CARP adverts with the host ID 51.
const CARP_SENDER: &str = r#"
import os, socket, time
from scapy.utils import checksum
sender = socket.socket(socket.AF_INET, socket.SOCK_RAW, 112)
sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 255)
sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("10.0.0.2"))
while True:
    packet = bytearray([0x21, 51, 0, 7, 0, 1, 0, 0]) + os.urandom(28)
    packet[6:8] = checksum(bytes(packet)).to_bytes(2, "big")
    sender.sendto(packet, ("224.0.0.18", 0))
    time.sleep(0.2)
"#;

#[test]
fn carp_is_named_and_collides_only_with_a_virtual_mac_address() {
    for (lines, codes) in [(&[][..], &[][..]), (&["use_vmac"], &["vrid-collision"])] {
        let site = Site::new((V2, lines));
        let _master = site.start(1, "MASTER");
        let spawn = || Command::new("/usr/bin/python3").args(["-c", CARP_SENDER]).spawn();
        let mut sender = site.lab.host(2).namespace().inside(spawn).unwrap();
        site.lab.wait(LIMIT, "CARP is listed", || site.doctor(1).json["carp_hosts"][0]["host_id"] == 51);

        let report = site.expect(1, codes);
        sender.kill().unwrap();
        sender.wait().unwrap();
        assert_eq!(report.json["routers"], serde_json::json!([]), "{}", report.json);
    }
}
