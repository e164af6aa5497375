//! Bridges, route metrics and NAT rules, which other software on the host sets up.

use std::fs;
use std::process::{Command, Stdio};

use tempfile::NamedTempFile;

use super::site::{LIMIT, Report, Site, Variant, for_each};
use crate::harness::cli::run_command;
use crate::harness::protocol::HIGH;
use crate::harness::protocol::Protocol::{V3, V3Ipv6, V3Ipv6Unicast, V3Unicast};

const DISPLACED: &str = "subnet-route-displaced";
const UNICAST: [Variant; 2] = [(V3Unicast, &[]), (V3Ipv6Unicast, &[])];

/// Translates the source address of the packets that leave a host through eth0.
fn add_source_nat(site: &Site, number: usize, rule: &str) {
    let chain = format!("type nat hook postrouting priority 100; oifname eth0 {rule}");
    site.shell(number, &format!("nft 'add table inet nat; add chain inet nat out {{ {chain}\n}}'"));
}

#[test]
fn a_bridge_port_is_reported_with_its_bridge_and_not_blamed_on_the_firewall() {
    for_each(&[(V3Unicast, &[]), (V3, &[]), (V3Ipv6, &[])], |mut site| {
        let _master = site.start(1, "MASTER");
        site.shell(
            2,
            "ip link add guests address 02:00:00:00:00:02 type bridge; ip link set eth0 master guests; \
             ip address flush dev eth0 scope global; ip link set guests up; ip address add 10.0.0.2/24 dev guests",
        );
        let report = site.doctor(2);
        assert_eq!((report.codes(), report.status), (vec!["interface-is-port"], Some(2)), "{}", report.json);
        report.assert_mentions("`interface guests`");

        site.edit(2, "interface eth0", "interface guests");
        let _backup = site.start(2, "BACKUP");
        site.expect(2, &[]);
    });
}

#[test]
fn source_nat_causes_no_finding() {
    for rule in ["masquerade", "snat ip to 10.0.0.NODE"] {
        for_each(&UNICAST, |site| {
            for number in [1, 2] {
                add_source_nat(&site, number, &rule.replace("NODE", &number.to_string()));
            }
            // The second run meets the connection tracking entries of the first.
            for number in [1, 2, 1, 2] {
                let report = site.doctor(number);
                assert!(report.codes().is_empty() && !report.has_skipped(), "{rule}: {}", report.json);
            }
        });
    }
}

#[test]
fn source_nat_with_a_rule_for_the_peer_alone_is_only_a_note() {
    for_each(&UNICAST, |site| {
        add_source_nat(&site, 1, "masquerade");
        site.add_firewall(1, "input", "ip saddr 10.0.0.2 accept; ip6 saddr 2001:db8::2 accept");
        let report = site.expect(1, &[]);
        assert!(report.json["instances"][0]["notes"].to_string().contains("source NAT"), "{}", report.json);
    });
}

#[test]
fn source_nat_for_other_addresses_does_not_hide_a_firewall() {
    let site = Site::new((V3Unicast, &[]));
    add_source_nat(&site, 1, "ip saddr 172.17.0.0/16 masquerade");
    site.add_firewall(1, "input", "");
    site.expect(1, &["adverts-would-be-dropped"]);
}

#[test]
fn a_vip_that_displaces_the_route_to_the_subnet_is_reported_until_it_adds_no_route() {
    for (protocol, own, metric, repaired) in [
        (V3, "10.0.0.1/24", "metric 100", "10.0.0.100/32"),
        (V3Ipv6, "2001:db8::1/64", "metric 1024 nodad", "2001:db8::100/128"),
    ] {
        let mut site = Site::new((protocol, &["use_vmac"]));
        site.shell(1, &format!("ip address del {own} dev eth0; ip address add {own} dev eth0 {metric}"));
        let node = site.start(1, "MASTER");
        site.expect(1, &[DISPLACED]).assert_mentions(repaired);

        site.edit(1, protocol.vip(), repaired);
        let configuration = protocol.configuration(1, HIGH, &["use_vmac"]);
        node.write_configuration(&configuration.replace(protocol.vip(), repaired));
        assert_eq!(run_command(&node, &["reload"]).0, Some(0));
        site.expect(1, &[]);
        for address in [own.split('/').next().unwrap(), protocol.bare_vip()] {
            site.lab.wait(LIMIT, address, || site.pings(2, address));
        }
    }
}

#[test]
fn a_route_metric_or_a_configured_source_alone_displaces_no_route() {
    let route: &[&str] = &["virtual_routes {\n10.0.0.0/24 dev eth0 src 10.0.0.100\n}"];
    for_each(&[(V3, &[]), (V3, route), (V3Ipv6, &[])], |site| {
        site.shell(
            1,
            "ip address flush dev eth0 scope global; ip address add 10.0.0.1/24 dev eth0 metric 100; \
             ip address add 2001:db8::1/64 dev eth0 metric 1024 nodad",
        );
        let _master = site.start(1, "MASTER");
        site.lab.wait(LIMIT, "the VIP is added", || site.lab.host(1).has_address(site.protocol.vip()));
        site.expect(1, &[]);
    });
}

#[test]
fn a_second_interface_that_answers_for_the_vip_is_reported_if_a_firewall_may_drop_its_clients() {
    for_each(&[(V3, &[]), (V3, &["use_vmac"])], |site| {
        let namespace = site.lab.host(1).namespace_name().to_owned();
        site.lab.bridge.ip(&format!("link add second type veth peer name eth1 netns {namespace}"));
        site.lab.bridge.ip("link set second master br0 up");
        site.shell(1, "ip link set eth1 up; ip address add 10.0.0.11/24 dev eth1");
        let _master = site.start(1, "MASTER");
        site.lab.wait(LIMIT, "the interface is only a note", || {
            let report = site.doctor(1);
            report.status == Some(0) && report.json["instances"][0]["notes"].to_string().contains("eth1 also")
        });

        site.add_firewall(1, "input", "iifname != eth1 accept");
        let report = site.expect(1, &["arp-flux"]);
        report.assert_mentions("eth1.arp_ignore=1");
        for filter in ["arp_filter", "rp_filter"] {
            site.shell(1, &format!("echo 1 > /proc/sys/net/ipv4/conf/eth1/{filter}"));
            site.expect(1, &[]);
            site.shell(1, &format!("echo 0 > /proc/sys/net/ipv4/conf/eth1/{filter}"));
        }

        site.repair(1, &report);
        site.expect(1, &[]);
        assert!(site.pings(2, site.protocol.bare_vip()));
    });
}

/// The limit is shared by all network namespaces, so the test replaces the counter instead of filling the table.
#[test]
fn the_size_of_the_conntrack_table_is_compared_with_its_limit() {
    let site = Site::new((V3, &[]));
    site.add_firewall(1, "input", "ct state invalid drop; accept");
    site.expect(1, &[]);

    let file = NamedTempFile::new().unwrap();
    fs::write(&file, site.protocol.configuration(1, HIGH, &[])).unwrap();
    let script = "cd /proc/sys/net/netfilter; mount --bind nf_conntrack_max nf_conntrack_count; \
                  exec \"$0\" doctor --json --for 1s -f \"$1\"";
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-ec", script, env!("CARGO_BIN_EXE_vrrpd")]).arg(file.path());
    let doctor = site.lab.host(1).namespace().inside(|| command.stdout(Stdio::piped()).spawn()).unwrap();
    let report = Report::of(doctor);
    assert_eq!((report.codes(), report.status), (vec!["conntrack-full"], Some(2)), "{}", report.json);
    report.assert_mentions("nf_conntrack_max=");
}

#[test]
fn only_a_firewall_that_is_strict_about_unknown_connections_blocks_the_resets() {
    const STATEFUL: &str = "ct state established accept; ct state invalid drop; meta l4proto vrrp accept";
    const BLOCKED: &[&str] = &["resets-blocked"];

    for_each(&[(V3, &["reset_connections"]), (V3Ipv6, &["reset_connections"])], |mut site| {
        site.edit(1, "vrrp_instance", "global_defs {\nnodes 10.0.0.1:9165 10.0.0.2:9165\n}\nvrrp_instance");
        let _service =
            site.lab.host(1).namespace().inside(|| std::net::TcpListener::bind("[::]:5432")).unwrap();
        site.add_firewall(1, "input", &format!("{STATEFUL}; tcp dport 5432 accept"));
        site.expect(1, &[]);

        site.shell(1, "sysctl net.netfilter.nf_conntrack_tcp_loose=0");
        site.repair(1, &site.expect(1, BLOCKED));
        site.expect(1, &[]);

        site.shell(1, "nft insert rule inet filter input ct state new tcp flags != syn drop");
        site.expect(1, BLOCKED).assert_mentions("new but no SYN");
        site.shell(1, "nft insert rule inet filter input tcp dport 5432 accept");
        site.expect(1, &[]);

        site.add_firewall(1, "output", "ct state invalid drop; accept");
        site.expect(1, BLOCKED).assert_mentions("outgoing");
        site.shell(1, "nft insert rule inet filter output tcp sport 5432 accept");
        site.expect(1, &[]);
    });
}
