//! One router under test on a link where the test plays the other router with forged packets.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use crate::harness::forged::{self, Forged, octets};
use crate::harness::lab::Lab;
use crate::harness::lateness::assert_on_time;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::Protocol;
use crate::harness::tap::{Frame, Tap};
use crate::harness::wire::Wire;

/// Node number of the router under test. It is not 1, so that a peer can have a lower IP address.
pub(crate) const SUBJECT: usize = 2;
/// A priority that is higher than that of the router under test, for adverts that must keep it in BACKUP or
/// preempt it.
pub(crate) const HIGHEST: u8 = 250;
/// Time limit for a daemon to start.
pub(crate) const START: Duration = Duration::from_secs(10);

pub(crate) struct Bench {
    pub(crate) lab: Lab,
    pub(crate) protocol: Protocol,
    tap: Tap,
    wire: Wire,
}

impl Bench {
    pub(crate) fn new(protocol: Protocol) -> Self {
        Self::with_routers(protocol, SUBJECT)
    }

    pub(crate) fn with_routers(protocol: Protocol, count: usize) -> Self {
        let lab = Lab::new(count);
        let (tap, wire) = (Tap::new(&lab), Wire::new(&lab.bridge, "br0"));
        Self { lab, protocol, tap, wire }
    }

    /// Starts the router under test with `use_vmac` and extra instance lines.
    pub(crate) fn start(&self, priority: u8, lines: &[&str]) -> Node {
        self.start_at(SUBJECT, Program::Subject, priority, lines)
    }

    pub(crate) fn start_at(&self, node: usize, program: Program, priority: u8, lines: &[&str]) -> Node {
        let lines = [&["use_vmac"], lines].concat();
        self.lab.host(node).start(program, &self.protocol.configuration(node, priority, &lines))
    }

    /// Starts the router under test and keeps it in BACKUP with higher-priority adverts.
    pub(crate) fn start_backup(&self, priority: u8, lines: &[&str]) -> Node {
        self.start_backup_of(&self.advert(HIGHEST), priority, lines)
    }

    pub(crate) fn start_backup_of(&self, high: &Forged, priority: u8, lines: &[&str]) -> Node {
        let node = self.start(priority, lines);
        let started_at = Instant::now();
        while node.count_log("Entering BACKUP STATE") == 0 {
            assert!(started_at.elapsed() < START, "the node is not BACKUP after {START:?}");
            self.advertise(high, 1);
        }
        self.advertise(high, 2);
        node
    }

    /// Starts the router under test and makes it MASTER with a priority 0 advert.
    pub(crate) fn start_master(&self, priority: u8, lines: &[&str]) -> Node {
        self.start_master_after(&self.advert(0), priority, lines)
    }

    pub(crate) fn start_master_after(&self, release: &Forged, priority: u8, lines: &[&str]) -> Node {
        let node = self.start(priority, lines);
        self.lab.wait(START, "the node is BACKUP", || node.count_log("Entering BACKUP STATE") > 0);
        self.send(release);

        let holds_vip = || node.has_address(self.protocol.vip());
        // On a busy machine, an advert that directly follows the creation of the VMAC interface can be lost.
        if self.lab.notifier.wait(START, holds_vip).is_none() {
            self.send(release);
        }
        self.lab.wait(START, "the node holds the VIP", holds_vip);
        node
    }

    /// Sends `times` adverts, one interval apart, and asserts that the router under test sends none.
    pub(crate) fn advertise(&self, high: &Forged, times: usize) {
        for _ in 0..times {
            self.send(high);
            let sent = self.last_sent();
            let silent = || self.adverts_after(sent).is_empty();
            self.lab.assert_holds(
                self.protocol.interval(),
                "the router yields to the higher priority",
                silent,
            );
        }
    }

    /// Returns an advert of the forged router, whose address is higher than that of the router under test.
    pub(crate) fn advert(&self, priority: u8) -> Forged {
        let source = if self.is_ipv6() { "fe80::7700:0:0:77" } else { "10.0.0.77" };
        Forged::new(self.protocol, source.parse().unwrap(), priority)
    }

    pub(crate) fn send(&self, advert: &Forged) {
        self.wire.send(&advert.frame());
    }

    pub(crate) fn send_frame(&self, frame: &[u8]) {
        self.wire.send(frame);
    }

    /// Returns the capture time of the last forged advert.
    pub(crate) fn last_sent(&self) -> Duration {
        let ours = |frame: &Frame| protocol_of(frame) == Some(112) && frame.bytes[11] == 0xfe;
        self.tap.filter(ours).last().expect("a forged advert was sent").at
    }

    /// Returns the adverts that real daemons have sent.
    pub(crate) fn adverts(&self) -> Vec<Frame> {
        self.tap.filter(|frame| protocol_of(frame) == Some(112) && frame.bytes[11] != 0xfe)
    }

    pub(crate) fn adverts_after(&self, after: Duration) -> Vec<Frame> {
        self.adverts().into_iter().filter(|advert| advert.at > after).collect()
    }

    /// Waits for the first advert after the time `after`, and asserts that it came `due` later. Returns its capture
    /// time.
    pub(crate) fn assert_advertises(&self, after: Duration, due: Duration, what: &str) -> Duration {
        let limit = due + START;
        self.lab.wait(limit, what, || !self.adverts_after(after).is_empty());
        let first = self.adverts_after(after)[0].at;
        assert_on_time(after..first, due, what);
        first
    }

    /// Returns the MAC addresses that ARP or neighbour advertisements have associated with the VIP since
    /// `after`.
    pub(crate) fn vip_macs_after(&self, after: Duration) -> BTreeSet<[u8; 6]> {
        let vip = octets(self.vip());
        let publishes_vip = |frame: &Frame| {
            let bytes = &frame.bytes;
            if self.is_ipv6() {
                // ICMPv6 type 136 for the VIP, with a target link-layer address option.
                protocol_of(frame) == Some(58)
                    && bytes.len() >= 86
                    && bytes[54] == 136
                    && bytes[62..78] == vip
            } else {
                // An ARP request for another host also publishes the sender's address.
                bytes[12..14] == [8, 6] && bytes[28..32] == vip
            }
        };
        let hardware = if self.is_ipv6() { 80..86 } else { 22..28 };
        let publishing = self.tap.filter(|frame| frame.at > after && publishes_vip(frame));
        publishing.iter().map(|frame| frame.bytes[hardware.clone()].try_into().unwrap()).collect()
    }

    /// Whether the router under test sent this advert.
    pub(crate) fn is_from_subject(&self, advert: &Frame) -> bool {
        let source = if self.is_ipv6() { 22..38 } else { 26..30 };
        advert.bytes[source] == octets(self.subject())
    }

    /// Returns the source address of the router under test.
    pub(crate) fn subject(&self) -> IpAddr {
        if self.is_ipv6() { "fe80::ff:fe00:2" } else { "10.0.0.2" }.parse().unwrap()
    }

    pub(crate) fn is_ipv6(&self) -> bool {
        self.protocol == Protocol::V3Ipv6
    }

    pub(crate) fn vip(&self) -> IpAddr {
        self.protocol.bare_vip().parse().unwrap()
    }

    /// Returns the virtual router MAC address (RFC 9568 §7.3).
    pub(crate) fn virtual_mac(&self) -> [u8; 6] {
        [0, 0, 0x5e, 0, if self.is_ipv6() { 2 } else { 1 }, 51]
    }

    /// Sends a packet to the virtual MAC address, from a host on the first link to a host on the second.
    pub(crate) fn send_through(&self) {
        let [source, destination] = self.other_hosts();
        let datagram = forged::packet(source, destination, 64, 17, &[0, 9, 0, 9, 0, 8, 0, 0]);
        self.send_frame(&forged::frame(self.virtual_mac(), &datagram));
    }

    /// Returns the addresses of an ordinary host on the first link and of one on the second.
    pub(crate) fn other_hosts(&self) -> [IpAddr; 2] {
        let hosts =
            if self.is_ipv6() { ["2001:db8::50", "2001:db8:1::50"] } else { ["10.0.0.50", "10.1.0.50"] };
        hosts.map(|host| host.parse().unwrap())
    }
}

/// Returns the IP protocol number of a frame, or `None` if it is not IP.
fn protocol_of(frame: &Frame) -> Option<u8> {
    match frame.bytes.get(12..14)? {
        [0x08, 0x00] => frame.bytes.get(23).copied(),
        [0x86, 0xdd] => frame.bytes.get(20).copied(),
        _ => None,
    }
}
