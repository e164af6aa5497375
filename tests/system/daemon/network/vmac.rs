//! `use_vmac`: the virtual MAC address moves with the master, the VMAC lives as long as the daemon, and no
//! host setting is changed permanently.

use std::collections::BTreeSet;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::bench::{Bench, START};
use crate::harness::capture::Frames;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::namespace::write_sysctl;
use crate::harness::node::{Host, Program};
use crate::harness::pair::{Pair, SLACK, SubjectIs, wait_for_vip};
use crate::harness::protocol::{HIGH, LOW, Protocol};

const LIMIT: Duration = Duration::from_secs(5);

#[test]
fn the_virtual_mac_moves_to_a_keepalived() {
    the_virtual_mac_moves(Protocol::V3, SubjectIs::Master);
}

#[test]
fn the_virtual_mac_moves_from_a_keepalived() {
    the_virtual_mac_moves(Protocol::V3, SubjectIs::Backup);
}

#[test]
fn the_virtual_mac_of_ipv6_moves_to_a_keepalived() {
    the_virtual_mac_moves(Protocol::V3Ipv6, SubjectIs::Master);
}

#[test]
fn the_virtual_mac_of_ipv6_moves_from_a_keepalived() {
    the_virtual_mac_moves(Protocol::V3Ipv6, SubjectIs::Backup);
}

#[test]
fn xmit_base_keeps_adverts_on_the_parent_and_announces_from_the_vmac() {
    let lines = ["use_vmac", "vmac_xmit_base"];
    let pair = Pair::settled_with(Protocol::V3, SubjectIs::Master, &lines, &lines);
    assert!(pair.lab.resolve_mac("10.0.0.100").is_some());
    pair.master.stop(LIMIT);
    pair.wait_for_takeover();
    let frames = pair.validated_frames();
    assert_eq!(frames.last_of(1).priority, 0, "the release came by the parent: {frames:#?}");
    assert!(frames.adverts.iter().all(|advert| advert.mac.starts_with("02:00:00:00:00:0")), "{frames:#?}");
    assert_virtual_mac_only(&frames, Protocol::V3);
}

#[test]
fn a_stop_removes_the_vmac_and_restores_every_setting() {
    fails_in_keepalived("a_stop_removes_the_vmac_and_restores_every_setting", || {
        let lab = Lab::new(1);
        let host = lab.host(1);
        host.namespace().inside(|| write_sysctl("net/ipv4/conf/all/rp_filter", "2"));
        host.set_sysctl("net/ipv4/conf/default/rp_filter", "0");
        host.set_sysctl("net/ipv4/conf/eth0/rp_filter", "0");
        let (settings, links) = (host.settings(), links(&host));
        let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["use_vmac"]));
        wait_for_vip(&lab, &node, Protocol::V3);
        let now = host.settings();
        for set in [
            "net/ipv4/conf/eth0/arp_ignore = 1",
            "net/ipv4/conf/eth0/arp_filter = 1",
            "net/ipv4/conf/eth0/arp_announce = 2",
            "net/ipv4/conf/eth0/rp_filter = 2",
            "net/ipv4/conf/all/rp_filter = 0",
            "net/ipv4/conf/default/rp_filter = 2",
            "net/ipv4/conf/vrrp.51/rp_filter = 0",
            "net/ipv4/conf/vrrp.51/arp_ignore = 1",
            "net/ipv4/conf/vrrp.51/accept_local = 1",
            "net/ipv6/conf/vrrp.51/disable_ipv6 = 1",
        ] {
            assert!(now.contains(set), "{set} is missing: {:#?}", now.difference(&settings));
        }
        assert!(node.stop(LIMIT).success());
        assert_eq!(self::links(&host), links);
        assert_eq!(host.settings(), settings);
    });
}

#[test]
fn changed_vmac_sysctls_are_restored_and_logged_once() {
    fails_in_keepalived("changed_vmac_sysctls_are_restored_and_logged_once", || {
        let lab = Lab::new(1);
        let host = lab.host(1);
        host.ip("link add eth7 type veth peer name eth8");
        host.set_sysctl("net/ipv4/conf/eth7/rp_filter", "0");
        let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["use_vmac"]));
        wait_for_vip(&lab, &node, Protocol::V3);
        let set = |name: &str, value: &str| host.namespace().inside(|| write_sysctl(name, value));
        // udev does this for a new interface, and `sysctl --system` for all interfaces.
        set("net/ipv4/conf/vrrp.51/rp_filter", "1");
        set("net/ipv4/conf/all/rp_filter", "2");
        set("net/ipv4/conf/eth0/arp_ignore", "0");
        let kept = [("vrrp.51/rp_filter", "0"), ("all/rp_filter", "0"), ("eth0/arp_ignore", "1")];
        let is = |name: &str, value: &str| host.sysctl(&format!("net/ipv4/conf/{name}")) == value;
        lab.wait(LIMIT, "the settings are restored", || kept.iter().all(|(name, value)| is(name, value)));
        lab.wait(LIMIT, "eth7 is as strict as all was to be", || is("eth7/rp_filter", "2"));
        assert!(lab.resolve_mac("10.0.0.100").is_some());
        node.assert_logged("another process set", 1);
        assert!(node.stop(LIMIT).success());
        assert_eq!(host.sysctl("net/ipv4/conf/all/rp_filter"), "2", "the value that was last set externally");
    });
}

#[test]
fn the_reverse_path_filter_of_a_third_interface_stays_as_strict_as_all_was() {
    fails_in_keepalived("the_reverse_path_filter_of_a_third_interface_stays_as_strict_as_all_was", || {
        let lab = Lab::new(1);
        let host = lab.host(1);
        host.ip("link add eth7 type veth peer name eth8");
        host.set_sysctl("net/ipv4/conf/eth7/rp_filter", "0");
        host.ip("address add 10.7.0.1/24 dev eth7");
        host.ip("link set eth8 up");
        host.ip("link set eth7 up");
        host.namespace().inside(|| write_sysctl("net/ipv4/conf/all/rp_filter", "1"));
        let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["use_vmac"]));
        wait_for_vip(&lab, &node, Protocol::V3);
        assert!(host.settings().contains("net/ipv4/conf/eth7/rp_filter = 1"));
    });
}

#[test]
fn a_replacement_worker_adopts_the_vmac_and_restores_the_settings() {
    fails_in_keepalived("a_replacement_worker_adopts_the_vmac_and_restores_the_settings", || {
        let pair = Pair::settled_with(Protocol::V3, SubjectIs::Master, &["use_vmac"], &["use_vmac"]);
        let host = pair.master.host();
        let before = host.output("ip -o link show vrrp.51");
        let worker = pair.master.worker().expect("the vrrp pid file names a process");
        kill(worker, Signal::SIGKILL).unwrap();
        let replaced = || pair.master.worker().is_some_and(|now| now != worker);
        pair.lab.wait(LIMIT, "another worker runs", replaced);
        let holds_vip = || {
            pair.master.has_address("10.0.0.100/24") && pair.backup.count_log("Entering MASTER STATE") == 0
        };
        pair.lab.assert_holds(pair.master_down() * 2, "node 1 has the address, node 2 is BACKUP", holds_vip);
        assert_eq!(host.output("ip -o link show vrrp.51"), before, "the VMAC is not recreated");
        assert!(pair.master.stop(LIMIT).success());
        assert!(!links(host).contains("vrrp.51"));
        assert!(host.settings().contains("net/ipv4/conf/eth0/arp_ignore = 0"));
        assert!(host.settings().contains("net/ipv4/conf/eth0/arp_filter = 0"));
    });
}

#[test]
fn a_stale_vmac_is_adopted_whether_up_or_down() {
    fails_in_keepalived("a_stale_vmac_is_adopted_whether_up_or_down", || {
        let lab = Lab::new(1);
        let host = lab.host(1);
        host.ip("link add link eth0 name left address 00:00:5e:00:01:33 type macvlan mode private");
        let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["use_vmac"]));
        wait_for_vip(&lab, &node, Protocol::V3);
        assert_eq!(links(&host), BTreeSet::from(["eth0", "left", "lo"].map(str::to_owned)));
        assert!(node.stop(LIMIT).success());
        assert!(!links(&host).contains("left"));
    });
}

#[test]
fn a_foreign_interface_with_the_vmac_name_is_left_alone() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    host.ip("link add vrrp.51 type veth peer name other");
    let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["use_vmac"]));
    wait_for_vip(&lab, &node, Protocol::V3);
    assert!(address_is_on(&host, "vrrp1.51"));
    assert!(node.stop(LIMIT).success());
    assert_eq!(links(&host), BTreeSet::from(["eth0", "lo", "other", "vrrp.51"].map(str::to_owned)));
}

#[test]
fn a_reload_adds_and_removes_a_vmac() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let configuration = |lines: &[&str]| Protocol::V3.configuration(1, HIGH, lines);
    let node = host.start(Program::Subject, &configuration(&[]));
    wait_for_vip(&lab, &node, Protocol::V3);
    assert!(address_is_on(&host, "eth0"));
    for (lines, device) in [(&["use_vmac"][..], "vrrp.51"), (&[], "eth0"), (&["use_vmac lan"], "lan")] {
        node.write_configuration(&configuration(lines));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the address moves", || address_is_on(&host, device));
        let vmacs = links(&host).into_iter().filter(|name| !["eth0", "lo"].contains(&name.as_str()));
        let wanted: Vec<&str> = (device != "eth0").then_some(device).into_iter().collect();
        assert_eq!(vmacs.collect::<Vec<_>>(), wanted);
    }
    assert_eq!(node.count_log("Entering FAULT STATE"), 0, "an instance began before its VMAC was there");
}

#[test]
fn a_vmac_follows_a_parent_that_is_recreated() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["use_vmac"]));
    wait_for_vip(&lab, &node, Protocol::V3);
    host.ip("link del eth0");
    lab.wait(LIMIT, "FAULT", || {
        node.count_log("Entering FAULT STATE") == 1 && !links(&host).contains("vrrp.51")
    });
    lab.reconnect(1);
    lab.wait(LIMIT, "the node is MASTER on a new VMAC", || address_is_on(&host, "vrrp.51"));
    assert!(host.settings().contains("net/ipv4/conf/eth0/arp_ignore = 1"));
}

#[test]
fn a_deleted_vmac_is_recreated() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["use_vmac"]));
    wait_for_vip(&lab, &node, Protocol::V3);
    host.ip("link del vrrp.51");
    lab.wait(LIMIT, "FAULT", || node.count_log("Entering FAULT STATE") == 1);
    lab.wait(LIMIT, "the node holds the VIP again", || address_is_on(&host, "vrrp.51"));
    assert!(host.settings().contains("net/ipv4/conf/vrrp.51/rp_filter = 0"));
}

#[test]
fn a_renamed_vmac_gets_its_name_and_its_vip_back() {
    fails_in_keepalived("a_renamed_vmac_gets_its_name_and_its_vip_back", || {
        let lab = Lab::new(1);
        let host = lab.host(1);
        let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["use_vmac"]));
        wait_for_vip(&lab, &node, Protocol::V3);
        host.ip("link set vrrp.51 name other");
        let back = || address_is_on(&host, "vrrp.51") && !links(&host).contains("other");
        lab.wait(LIMIT, "the node holds the VIP again", back);
    });
}

#[test]
fn a_vmac_that_is_set_down_holds_its_instance_in_fault_until_it_is_up() {
    let lab = Lab::new(1);
    let host = lab.host(1);
    let node = host.start(Program::Subject, &Protocol::V3.configuration(1, HIGH, &["use_vmac"]));
    wait_for_vip(&lab, &node, Protocol::V3);
    host.ip("link set vrrp.51 down");
    lab.wait(LIMIT, "FAULT", || {
        node.count_log("Entering FAULT STATE") == 1 && !node.has_address("10.0.0.100/24")
    });
    lab.assert_holds(LIMIT / 2, "the node stays in FAULT", || node.count_log("Entering BACKUP STATE") == 1);
    host.ip("link set vrrp.51 up");
    lab.wait(LIMIT, "the node holds the VIP again", || address_is_on(&host, "vrrp.51"));
}

#[test]
fn garp_extra_if_announces_on_vmacs_that_send_no_adverts() {
    fails_in_keepalived("garp_extra_if_announces_on_vmacs_that_send_no_adverts", || {
        let lines = ["use_vmac", "vmac_xmit_base", "garp_extra_if 1", "garp_master_delay 1"];
        let pair =
            Pair::settled_with(Protocol::V3, SubjectIs::Master, &lines, &["use_vmac", "vmac_xmit_base"]);
        let holds_vip = || pair.master.has_address("10.0.0.100/24");
        pair.lab.assert_holds(Duration::from_secs(4), "node 1 holds the VIP", holds_vip);
        let frames = pair.validated_frames();
        let sent: Vec<_> = frames.announcements.iter().filter(|sent| sent.address == "10.0.0.100").collect();
        let alone = sent.windows(2).filter(|two| two[1].at - two[0].at > Duration::from_millis(800)).count();
        // One burst immediately, one after `garp_master_delay`, and then one per second.
        assert!(alone >= 3, "{sent:#?}");
        assert!(sent.iter().all(|sent| sent.mac == "00:00:5e:00:01:33"), "{sent:#?}");
    });
}

fn the_virtual_mac_moves(protocol: Protocol, subject: SubjectIs) {
    let pair = Pair::settled_with(protocol, subject, &["use_vmac"], &["use_vmac"]);
    let mac = virtual_mac(protocol);
    assert!(pair.lab.resolve_mac(protocol.bare_vip()).is_some());
    pair.lab.wait(LIMIT, "the switch knows the port", || port_of(&pair, mac).as_deref() == Some("port1"));
    pair.master.kill();
    pair.wait_for_takeover();
    pair.lab
        .wait(SLACK, "the switch knows the other port", || port_of(&pair, mac).as_deref() == Some("port2"));
    assert!(pair.lab.resolve_mac(protocol.bare_vip()).is_some());

    let frames = pair.validated_frames();
    assert!(frames.adverts.iter().all(|advert| advert.mac == mac), "{frames:#?}");
    let sources: BTreeSet<&str> = frames.adverts.iter().map(|advert| advert.source.as_str()).collect();
    assert_eq!(sources.len(), 2, "each node sends from its own address: {sources:?}");
    assert_virtual_mac_only(&frames, protocol);
}

/// Returns the virtual router MAC address (RFC 9568 §7.3).
fn virtual_mac(protocol: Protocol) -> &'static str {
    if protocol == Protocol::V3Ipv6 { "00:00:5e:00:02:33" } else { "00:00:5e:00:01:33" }
}

/// Asserts that announcements and ARP replies associate the VIP only with the virtual MAC address.
fn assert_virtual_mac_only(frames: &Frames, protocol: Protocol) {
    let (mac, vip) = (virtual_mac(protocol), protocol.bare_vip());
    let announced: Vec<_> = frames.announcements.iter().filter(|sent| sent.address == vip).collect();
    assert!(!announced.is_empty(), "{frames:#?}");
    assert!(announced.iter().all(|sent| sent.mac == mac), "{announced:#?}");
    let reported: Vec<_> = frames.answers.iter().filter(|(_, address)| address == vip).collect();
    // Over IPv6 a reply is also a neighbour advertisement, so it was checked above.
    assert!(protocol == Protocol::V3Ipv6 || !reported.is_empty(), "{frames:#?}");
    assert!(reported.iter().all(|(hardware, _)| hardware == mac), "{reported:#?}");
}

/// Returns the bridge port on which `mac` was learnt.
fn port_of(pair: &Pair, mac: &str) -> Option<String> {
    let table = pair.lab.bridge.output("bridge fdb show br br0");
    let line = table.lines().find(|line| line.starts_with(mac))?;
    line.split_whitespace().nth(2).map(str::to_owned)
}

/// Returns the names of all interfaces of a host.
fn links(host: &Host) -> BTreeSet<String> {
    let lines = host.output("ip -o link");
    let name = |line: &str| line.split(": ").nth(1)?.split('@').next().map(str::to_owned);
    lines.lines().filter_map(name).collect()
}

fn address_is_on(host: &Host, device: &str) -> bool {
    host.output(&format!("ip -o address show dev {device}")).contains("10.0.0.100/24")
}

/// A gateway forwards the frames for the virtual MAC address until the switch has learned the successor's port.
#[test]
fn a_stopping_master_keeps_its_vmac_until_the_successor_advertises() {
    let bench = Bench::new(Protocol::V3);
    let node = bench.start_master(HIGH, &[]);
    let has_vmac = || node.host().ip_output("link").contains("vrrp.51");
    node.signal(Signal::SIGTERM);
    bench.lab.wait(START, "the VIP is removed", || !node.has_address(Protocol::V3.vip()));
    bench.lab.assert_holds(Duration::from_millis(200), "the VMAC stays", has_vmac);

    bench.send(&bench.advert(LOW));
    bench.lab.wait(START, "the daemon exits", || node.exit_status().is_some_and(|status| status.success()));
    assert!(!has_vmac());
}
