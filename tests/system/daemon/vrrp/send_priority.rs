//! Adverts and announcements use the first band of a priority queue, where bulk traffic cannot delay them.

use std::net::UdpSocket;
use std::time::Duration;

use crate::harness::cli::run_command;
use crate::harness::node::{Host, Program};
use crate::harness::pair::Pair;
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::tap::{Frame, Tap};

fn is_announcement(frame: &Frame) -> bool {
    let is_broadcast_arp = frame.bytes[0] == 0xff && frame.bytes[12..14] == [0x08, 0x06];
    let is_multicast_icmpv6 = frame.bytes[0] == 0x33 && frame.bytes[20] == 58;
    is_broadcast_arp || (is_multicast_icmpv6 && frame.bytes[54] == 136)
}

/// Queues about 8 seconds of bulk traffic on `eth0`.
fn fill_send_queue(host: &Host) {
    host.output("tc qdisc add dev eth0 root handle 1: tbf rate 100kbit burst 2k limit 1m");
    host.output("tc qdisc add dev eth0 parent 1:1 pfifo_fast");

    let socket = host.namespace().inside(|| UdpSocket::bind("10.0.0.1:0")).unwrap();
    socket.set_broadcast(true).unwrap();
    for _ in 0..70 {
        socket.send_to(&[0; 1400], "10.0.0.255:9").unwrap();
    }
}

fn assert_prioritized(protocol: Protocol, lines: &[&str]) {
    let configurations = [protocol.configuration(1, HIGH, lines), protocol.configuration(2, LOW, lines)];
    let pair = Pair::settled_between(protocol, [Program::Vrrpd; 2], configurations);

    fill_send_queue(pair.master.host());
    let is_backup = || pair.backup.count_log("Entering MASTER STATE") == 0;
    pair.lab.assert_holds(pair.master_down() * 3 / 2, "node 2 stays BACKUP", is_backup);

    let tap = Tap::new(&pair.lab);
    assert_eq!(run_command(&pair.master, &["announce", "--all"]).0, Some(0));
    pair.lab.wait(Duration::from_secs(3), "the VIP is announced", || !tap.filter(is_announcement).is_empty());
}

#[test]
fn ipv4_multicast_from_a_vmac_passes_a_full_queue() {
    assert_prioritized(Protocol::V3, &["use_vmac"]);
}

#[test]
fn ipv4_unicast_passes_a_full_queue() {
    assert_prioritized(Protocol::V3Unicast, &[]);
}

#[test]
fn ipv6_multicast_passes_a_full_queue() {
    assert_prioritized(Protocol::V3Ipv6, &[]);
}

#[test]
fn ipv6_unicast_passes_a_full_queue() {
    assert_prioritized(Protocol::V3Ipv6Unicast, &[]);
}
