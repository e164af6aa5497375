//! Tests that packets which the kernel generates itself never have a virtual MAC address as their source. Such packets
//! would make switches send the master's traffic to the wrong node.

use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::namespace::write_sysctl;
use crate::harness::node::Program;
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::seccomp::{NO_NFTABLES, lacking};
use crate::harness::tap::Tap;

const LIMIT: Duration = Duration::from_secs(5);
const PARENT: &[u8] = &[0x02, 0, 0, 0, 0, 1];
const VIRTUAL: &[u8] = &[0x00, 0x00, 0x5e, 0x00];

/// Classifies a frame that must not come from a virtual MAC address. Returns `None` for any other frame.
fn classify(frame: &[u8]) -> Option<&'static str> {
    const IGMP: u8 = 2;
    const HOP_BY_HOP: u8 = 0;
    const ICMPV6: u8 = 58;
    match (frame.get(12..14)?, frame.get(14..)?) {
        ([0x08, 0x00], ip) if ip.get(9) == Some(&IGMP) => Some("IGMP report"),
        ([0x86, 0xdd], ip) if ip.get(6) == Some(&HOP_BY_HOP) => {
            matches!(ip.get(48), Some(131 | 132 | 143)).then_some("MLD report")
        }
        ([0x86, 0xdd], ip) if ip.get(6) == Some(&ICMPV6) => match ip.get(40) {
            Some(133) => Some("router solicitation"),
            // The source is fe80::ff:fe00:1, the parent interface's address.
            Some(136) if ip.get(8..24)?.ends_with(&[0xff, 0xfe, 0, 0, 1]) => {
                Some("neighbour advertisement of the parent")
            }
            Some(135) if ip.get(8..24)?.ends_with(&[0xff, 0xfe, 0, 0, 1]) => {
                Some("neighbour solicitation of the parent")
            }
            _ => None,
        },
        _ => None,
    }
}

fn kernel_packets_from(tap: &Tap, sender: &[u8]) -> Vec<&'static str> {
    let frames = tap.filter(|frame| frame.bytes[6..].starts_with(sender));
    frames.iter().filter_map(|frame| classify(&frame.bytes)).collect()
}

#[test]
fn igmp_reports_of_a_vmac_leave_by_its_parent() {
    reports_leave_by_the_parent(Protocol::V3, "IGMP report");
}

#[test]
fn mld_reports_of_a_vmac_leave_by_its_parent() {
    reports_leave_by_the_parent(Protocol::V3Ipv6, "MLD report");
}

#[test]
fn a_vmac_does_not_answer_for_the_address_of_its_parent() {
    let lab = Lab::new(1);
    let tap = Tap::new(&lab);
    let node = lab.host(1).start(Program::Subject, &Protocol::V3Ipv6.configuration(1, HIGH, &["use_vmac"]));
    wait_for_vip(&lab, &node, Protocol::V3Ipv6);
    lab.bridge.output("ping -c 1 -W 1 fe80::ff:fe00:1%br0");
    let answer = "neighbour advertisement of the parent";
    assert!(kernel_packets_from(&tap, PARENT).contains(&answer));
    assert!(!kernel_packets_from(&tap, VIRTUAL).contains(&answer));
}

/// A VMAC interface sends no neighbour solicitation from its parent's address. Neighbours would associate that address
/// with the virtual MAC address, which moves in a failover.
#[test]
fn a_vmac_sends_no_solicitation_from_the_address_of_its_parent() {
    fails_in_keepalived("a_vmac_sends_no_solicitation_from_the_address_of_its_parent", || {
        let lab = Lab::new(1);
        let tap = Tap::new(&lab);
        let host = lab.host(1);
        let node = host.start(Program::Subject, &Protocol::V3Ipv6.configuration(1, HIGH, &["use_vmac"]));
        wait_for_vip(&lab, &node, Protocol::V3Ipv6);
        host.namespace().inside(|| write_sysctl("net/ipv6/neigh/vrrp.51/delay_first_probe_time", "1"));
        lab.add_ipv6_client();
        // The reply leaves through the VMAC once the parent has no route to the sender.
        host.ip("address del 2001:db8::1/64 dev eth0");
        let neighbour = || host.ip_output("-6 neighbour show dev vrrp.51");
        lab.bridge.output("ping -c 1 -W 1 2001:db8::100");
        assert!(neighbour().contains("2001:db8::fe"), "{}", neighbour());
        let is_resolved = || !["DELAY", "PROBE"].iter().any(|state| neighbour().contains(state));
        lab.wait(LIMIT, "the neighbour probe has finished", is_resolved);
        let solicitation = "neighbour solicitation of the parent";
        assert!(!kernel_packets_from(&tap, VIRTUAL).contains(&solicitation));
    });
}

fn reports_leave_by_the_parent(protocol: Protocol, report: &str) {
    let lab = Lab::new(1);
    let tap = Tap::new(&lab);
    let before = kernel_packets_from(&tap, PARENT).len();
    let node = lab.host(1).start(Program::Subject, &protocol.configuration(1, HIGH, &["use_vmac"]));
    wait_for_vip(&lab, &node, protocol);
    lab.wait(LIMIT, "the parent reports", || kernel_packets_from(&tap, PARENT)[before..].contains(&report));
    // The firewall rules must survive a worker crash. keepalived is skipped, because it may ignore SIGTERM
    // after one.
    if !Program::is_keepalived_under_test() {
        let worker = node.worker().expect("the vrrp pid file names a process");
        kill(worker, Signal::SIGKILL).unwrap();
        lab.wait(LIMIT, "another worker runs", || node.worker().is_some_and(|now| now != worker));
    }
    assert!(node.stop(LIMIT).success());
    let output = kernel_packets_from(&tap, VIRTUAL);
    assert!(!output.contains(&report) && !output.contains(&"router solicitation"), "{output:?}");
    assert_eq!(lab.host(1).output("nft list ruleset"), "");
}

#[test]
fn missing_nftables_is_logged_once_and_the_vmac_works() {
    let lab = Lab::new(1);
    let text = Protocol::V2.configuration(1, 255, &["use_vmac"]);
    let node = lab.host(1).start_wrapped(&lacking(NO_NFTABLES), Program::Subject, &text);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
    assert!(node.stop(LIMIT).success());
    let reported =
        node.log().lines().filter(|line| line.contains("nftables") || line.contains("firewall")).count();
    assert_eq!(reported, 1);
}
