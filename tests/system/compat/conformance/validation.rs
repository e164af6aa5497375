//! Part 4 of the VRRP conformance tests: which adverts are discarded, and what is sent.
//!
//! An invalid advert must have no effect. Each test also shows that the same advert does have an effect when
//! it is valid.

use crate::harness::bench::{Bench, HIGHEST, START};
use crate::harness::forged::{Forged, octets};
use crate::harness::protocol::{LOW, Protocol};

/// Asserts that invalid higher-priority adverts neither delay a backup's takeover nor preempt a master.
///
/// They are sent less than once per advert interval, because keepalived restarts its advert timer at every packet and
/// would stop advertising. Higher rates are covered by the flood tests.
fn assert_discarded(protocol: Protocol, faults: &[fn(&mut Forged)]) {
    let bench = Bench::new(protocol);
    let node = bench.start_backup(LOW, &[]);
    let last_good = bench.last_sent();
    let pace = protocol.interval() * 3 / 2;
    let mut invalid = faults.iter().cycle().map(|corrupt| {
        let mut advert = bench.advert(HIGHEST);
        corrupt(&mut advert);
        advert
    });
    let mut send_until = |what: &str, done: &dyn Fn() -> bool| {
        for advert in invalid.by_ref().take(12) {
            bench.send(&advert);
            if bench.lab.notifier.wait(pace, done).is_some() {
                return;
            }
        }
        panic!("during invalid adverts: {what}");
    };
    send_until("the node does not become MASTER", &|| !bench.adverts_after(last_good).is_empty());
    bench.assert_advertises(last_good, protocol.master_down(LOW), "the first advert despite invalid adverts");
    let enough = bench.adverts().len() + 2 + faults.len();
    send_until("the node stops advertising", &|| bench.adverts().len() >= enough);
    node.assert_logged("Entering MASTER STATE", 1);
    let holds_vip = || node.has_address(protocol.vip());
    assert!(holds_vip(), "an invalid advert preempted the master");

    bench.send(&bench.advert(HIGHEST));
    bench.lab.wait(START, "a valid advert preempts the master", || !holds_vip());
}

pub(super) fn ttl(protocol: Protocol) {
    assert_discarded(protocol, &[|advert| advert.ttl = 254, |advert| advert.ttl = 1]);
}

pub(super) fn version(protocol: Protocol) {
    assert_discarded(protocol, &[|advert| advert.version ^= 1, |advert| advert.version = 4]);
}

pub(super) fn length(protocol: Protocol) {
    assert_discarded(
        protocol,
        &[|advert| advert.count = 9, |advert| advert.length = 8, |advert| advert.length = 5],
    );
}

pub(super) fn checksum(protocol: Protocol) {
    assert_discarded(protocol, &[|advert| advert.checksum_error = 0x55]);
}

pub(super) fn vrid(protocol: Protocol) {
    assert_discarded(protocol, &[|advert| advert.vrid = 52, |advert| advert.vrid = 0]);
}

pub(super) fn authentication_type(protocol: Protocol) {
    assert_discarded(protocol, &[|advert| advert.auth_type = 1, |advert| advert.auth_type = 9]);
}

pub(super) fn interval(protocol: Protocol) {
    if protocol.version() == 2 {
        assert_discarded(protocol, &[|advert| advert.interval = 2, |advert| advert.interval = 0]);
    } else {
        // Any other interval is adopted (RFC 9568 §6.4.2), but 0 is invalid (erratum 8301).
        assert_discarded(protocol, &[|advert| advert.interval = 0]);
    }
}

pub(super) fn unknown_type(protocol: Protocol) {
    assert_discarded(protocol, &[|advert| advert.kind = 2, |advert| advert.kind = 0]);
}

/// Checks every byte of an advert that the RFC specifies.
pub(super) fn correct_transmission(protocol: Protocol) {
    let bench = Bench::new(protocol);
    let _node = bench.start_master(LOW, &[]);
    bench.lab.wait(START, "an advert", || !bench.adverts().is_empty());
    let sent = bench.adverts().swap_remove(0).bytes;
    let own = bench.subject();
    let wanted = Forged::new(protocol, own, LOW);
    assert_eq!(sent[..6], wanted.frame()[..6], "the MAC address of the group");
    assert_eq!(sent[6..12], bench.virtual_mac(), "the virtual MAC address");
    let (hop_limit, addresses, message) = if bench.is_ipv6() { (21, 22, 54) } else { (22, 26, 34) };
    assert_eq!(sent[hop_limit], 255);
    assert_eq!(sent[addresses..message], [octets(own), octets(wanted.group())].concat());
    assert_eq!(sent[message..], wanted.message());
}
