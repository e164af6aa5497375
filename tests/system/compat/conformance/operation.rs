//! VRRP conformance tests for interoperation (part 1) and for the behaviour in each state (part 2).

use std::collections::BTreeSet;
use std::time::Duration;

use crate::harness::bench::{Bench, HIGHEST, START, SUBJECT};
use crate::harness::forged::octets;
use crate::harness::namespace::write_sysctl;
use crate::harness::node::{Node, Program};
use crate::harness::pair::SLACK;
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::stall::unix_time;
use crate::harness::tap::Tap;

/// Failure message of a backup that forwards packets.
pub(super) const FORWARDS: &str = "a backup forwards what is sent to the virtual MAC address";

/// Failure message of a master that publishes the VIP with the MAC address of the parent interface.
pub(super) const PUBLISHES_PARENT_MAC: &str = "the virtual address goes with the virtual MAC address alone";

/// A one-second advert interval, so that scheduling delays on a busy test machine cannot reorder the routers' timeouts.
const LONG_INTERVAL: &[&str] = &["advert_int 1"];

/// Waits until only the node `serving` holds the VIP, and asserts that only one router advertises.
fn settle(bench: &Bench, master: &Node, others: &[&Node]) {
    let vip = bench.protocol.vip();
    let alone = || master.has_address(vip) && others.iter().all(|node| !node.has_address(vip));
    bench.lab.wait(START, "one router alone holds the VIP", alone);
    let since = bench.adverts().last().expect("the node advertised").at;
    bench.lab.assert_holds(Duration::from_secs(4), "the same router alone holds the VIP", alone);
    let source = if bench.is_ipv6() { 22..38 } else { 26..30 };
    let adverts = bench.adverts_after(since + SLACK);
    let sources: BTreeSet<&[u8]> = adverts.iter().map(|advert| &advert.bytes[source.clone()]).collect();
    assert_eq!(sources.len(), 1, "number of routers that advertise");
}

pub(super) fn two_routers(protocol: Protocol) {
    let bench = Bench::new(protocol);
    let subject = bench.start(LOW, LONG_INTERVAL);
    settle(&bench, &subject, &[]);
    let high = bench.start_at(1, Program::Peer, HIGH, LONG_INTERVAL);
    settle(&bench, &high, &[&subject]);
    high.kill();
    high.host().unplug();
    settle(&bench, &subject, &[]);
}

pub(super) fn three_routers(protocol: Protocol) {
    let bench = Bench::with_routers(protocol, 3);
    let high_node = bench.start_at(1, Program::Peer, HIGH, LONG_INTERVAL);
    // The timer of node 1 must expire first, so it must also start first.
    high_node.wait_for_log("Entering BACKUP STATE");
    let subject = bench.start(LOW, LONG_INTERVAL);
    let low_node = bench.start_at(3, Program::Peer, 1, LONG_INTERVAL);
    settle(&bench, &high_node, &[&subject, &low_node]);
    high_node.kill();
    high_node.host().unplug();
    settle(&bench, &subject, &[&low_node]);
    subject.stop(START);
    settle(&bench, &low_node, &[&subject]);
}

pub(super) fn initialize(protocol: Protocol) {
    let bench = Bench::new(protocol);
    let owner = bench.start(255, &[]);
    bench.lab.wait(START, "an owner advertises", || !bench.adverts().is_empty());
    assert!(owner.count_log("Entering BACKUP STATE") == 0, "an owner waited");
    let announced = || !bench.vip_macs_after(Duration::ZERO).is_empty() && owner.has_address(protocol.vip());
    bench.lab.wait(START, "an owner holds the VIP", announced);
    assert!(bench.vip_macs_after(Duration::ZERO).iter().all(|mac| *mac == bench.virtual_mac()));

    let bench = Bench::new(protocol);
    let started_at = unix_time();
    let _node = bench.start(LOW, &[]);
    bench.lab.wait(START, "a router that is not the owner advertises", || !bench.adverts().is_empty());
    let waited = bench.adverts()[0].at - started_at;
    assert!(waited >= protocol.master_down(LOW), "the node advertises {waited:?} after its start");
}

/// Sets up forwarding between two links on the node under test, and a packet capture on the second link.
fn between_two_links(protocol: Protocol) -> (Bench, Tap) {
    let mut bench = Bench::new(protocol);
    bench.lab = bench.lab.with_second_link();
    let host = bench.lab.host(SUBJECT);
    host.ip("address add 2001:db8:1::2/64 dev eth1 nodad");
    let [_, behind] = bench.other_hosts();
    host.ip(&format!("neighbour replace {behind} lladdr 02:00:00:00:00:50 dev eth1"));
    host.namespace().inside(|| {
        write_sysctl("net/ipv4/ip_forward", "1");
        write_sysctl("net/ipv6/conf/all/forwarding", "1");
    });
    let behind = Tap::on(&bench.lab, "br1");
    (bench, behind)
}

/// Returns how many test packets the node under test has forwarded, as captured by `behind` on the outgoing link.
fn forwarded(bench: &Bench, behind: &Tap) -> usize {
    let [_, destination] = bench.other_hosts().map(octets);
    let addressed = if bench.is_ipv6() { 38..54 } else { 30..34 };
    behind.filter(|frame| frame.bytes.get(addressed.clone()) == Some(&destination[..])).len()
}

pub(super) fn packets_in_backup(protocol: Protocol) {
    let (bench, behind) = between_two_links(protocol);
    // The long interval keeps the router in BACKUP while address resolution times out.
    let high = bench.advert(HIGHEST).every(10);
    let _node = bench.start_backup_of(&high, LOW, &["advert_int 10"]);
    assert_eq!(bench.lab.resolve_mac(protocol.bare_vip()), None, "a backup answers for the virtual address");
    bench.send_through();
    bench.advertise(&high, 2);
    assert_eq!(forwarded(&bench, &behind), 0, "{FORWARDS}");
}

pub(super) fn packets_in_master(protocol: Protocol) {
    let (bench, behind) = between_two_links(protocol);
    let _node = bench.start_master(LOW, &[]);
    assert!(bench.lab.resolve_mac(protocol.bare_vip()).is_some(), "a master does not answer");
    let reported = || bench.vip_macs_after(Duration::ZERO) == BTreeSet::from([bench.virtual_mac()]);
    bench.lab.assert_holds(SLACK, PUBLISHES_PARENT_MAC, reported);
    let through = || {
        bench.send_through();
        forwarded(&bench, &behind) > 0
    };
    bench.lab.wait(START, "a master forwards what is sent to the virtual MAC address", through);
}

pub(super) fn master_down(protocol: Protocol) {
    let bench = Bench::new(protocol);
    let node = bench.start_backup(LOW, &[]);
    let first = bench.assert_advertises(bench.last_sent(), protocol.master_down(LOW), "the first advert");
    let announced = || !bench.vip_macs_after(first).is_empty();
    bench.lab.wait(START, "the address is announced after the first advert", announced);
    assert!(bench.vip_macs_after(Duration::ZERO).iter().all(|mac| *mac == bench.virtual_mac()));
    bench.lab.wait(START, "the node holds the VIP", || node.has_address(protocol.vip()));
}

pub(super) fn adverts_in_backup(protocol: Protocol) {
    let bench = Bench::new(protocol);
    let node = bench.start_backup(LOW, &[]);
    bench.send(&bench.advert(0));
    bench.assert_advertises(bench.last_sent(), protocol.skew(LOW), "the first advert after a release");
    bench.lab.wait(START, "the node holds the VIP", || node.has_address(protocol.vip()));

    bench.send(&bench.advert(HIGHEST));
    bench.lab.wait(START, "the node yields", || !node.has_address(protocol.vip()));
    bench.advertise(&bench.advert(LOW), 6);
    let last_respected = bench.last_sent();
    bench.lab.notifier.wait(protocol.interval(), || false);
    bench.send(&bench.advert(LOW - 1));
    bench.assert_advertises(
        last_respected,
        protocol.master_down(LOW),
        "the first advert despite a lower-priority router",
    );
}

pub(super) fn shutdown_in_master(protocol: Protocol) {
    let bench = Bench::new(protocol);
    let node = bench.start_master(LOW, &[]);
    node.stop(START);
    let priority = if bench.is_ipv6() { 56 } else { 36 };
    assert_eq!(bench.adverts().last().expect("the node advertised").bytes[priority], 0, "the last advert");
    assert!(!node.has_address(protocol.vip()), "the node kept the address");

    // A backup stops without sending an advert.
    let bench = Bench::new(protocol);
    let node = bench.start_backup(LOW, &[]);
    node.stop(START);
    assert!(bench.adverts().is_empty());
}

pub(super) fn adverts_in_master(protocol: Protocol) {
    let bench = Bench::new(protocol);
    // The long interval distinguishes an immediate response from the next periodic advert.
    let advert = |priority| bench.advert(priority).every(5);
    let node = bench.start_master_after(&advert(0), LOW, &["advert_int 5"]);
    let vip = protocol.vip();

    let mut lower_address = advert(LOW);
    lower_address.source = if bench.is_ipv6() { "fe80::1" } else { "10.0.0.1" }.parse().unwrap();
    for (what, advert) in [
        ("a release", advert(0)),
        ("a lower priority", advert(LOW - 1)),
        ("the same priority and a lower address", lower_address),
    ] {
        bench.send(&advert);
        bench.assert_advertises(bench.last_sent(), Duration::ZERO, &format!("the answer to {what}"));
        assert!(node.has_address(vip), "{what} ended a master");
    }
    let higher_address = advert(LOW);
    for (what, high) in
        [("the same priority and a higher address", higher_address), ("a higher priority", advert(HIGHEST))]
    {
        bench.send(&high);
        bench.lab.wait(START, &format!("{what} ends a master"), || !node.has_address(vip));
        bench.send(&advert(0));
        bench.lab.wait(START, "the node holds the VIP again", || node.has_address(vip));
    }
}
