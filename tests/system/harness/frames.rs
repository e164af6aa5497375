//! Invalid and conflicting frames, built byte by byte and independently of vrrpd's own encoder.

use crate::harness::forged::{self, checksum};
use crate::harness::protocol::Protocol;

/// Source address of the forged frames. No node of the test network has it.
const INTRUDER: [u8; 4] = [10, 0, 0, 77];
const GROUP: [u8; 4] = [224, 0, 0, 18];
const VIP: [u8; 4] = [10, 0, 0, 100];
const PRIORITY: u8 = 250;

/// Returns frames for `node` that each have one defect, with a description of the defect.
pub(crate) fn junk(protocol: Protocol, node: u8) -> Vec<(&'static str, Vec<u8>)> {
    let payloads = match protocol {
        Protocol::V2Pass => v2_pass(),
        Protocol::V3 => v3(),
        _ => {
            unreachable!("no test uses this protocol")
        }
    };
    payloads.into_iter().map(|(what, ttl, payload)| (what, frame(node, ttl, &payload))).collect()
}

fn v3() -> Vec<(&'static str, u8, Vec<u8>)> {
    let interval = Protocol::V3.interval().as_millis() as u16 / 10;
    let good = |version_and_type, vrid, count, centiseconds: u16| {
        let [high, low] = centiseconds.to_be_bytes();
        let mut message = vec![version_and_type, vrid, PRIORITY, count, high, low, 0, 0];
        message.extend(VIP);
        fill_checksum(message, true)
    };
    let advert = good(0x31, 51, 1, interval);
    let mut wrong_checksum = advert.clone();
    wrong_checksum[7] ^= 0x55;
    vec![
        ("nothing at all", 255, vec![]),
        ("four bytes", 255, advert[..4].to_vec()),
        ("a header without its address", 255, fill_checksum(advert[..8].to_vec(), true)),
        ("a count of 5 with one address", 255, good(0x31, 51, 5, interval)),
        ("twelve bytes too many", 255, fill_checksum([&advert[..], &[0; 12]].concat(), true)),
        ("fourteen hundred bytes", 255, fill_checksum([&advert[..], &[0xa5; 1400]].concat(), true)),
        ("version 2", 255, good(0x21, 51, 1, interval)),
        ("version 4", 255, good(0x41, 51, 1, interval)),
        ("version 0", 255, good(0x01, 51, 1, interval)),
        ("type 2", 255, good(0x32, 51, 1, interval)),
        ("TTL 254", 254, advert.clone()),
        ("TTL 1", 1, advert),
        ("a wrong checksum", 255, wrong_checksum),
        ("another virtual router", 255, good(0x31, 52, 1, interval)),
        ("virtual router 0", 255, good(0x31, 0, 1, interval)),
    ]
}

/// Returns a VRRPv3 advert for `node` whose only defect is an interval of 0 (RFC 9568 §5.2.7, erratum 8301).
pub(crate) fn advert_with_interval_0(node: u8) -> Vec<u8> {
    let mut message = vec![0x31, 51, PRIORITY, 1, 0, 0, 0, 0];
    message.extend(VIP);
    frame(node, 255, &fill_checksum(message, true))
}

/// Returns a valid VRRPv3 advert with a lower priority than any test node has.
pub(crate) fn losing_advert(node: u8) -> Vec<u8> {
    advert(INTRUDER, node, 1)
}

/// Returns valid VRRPv3 adverts with priority 1 from 256 different sources.
pub(crate) fn losing_adverts(node: u8) -> Vec<Vec<u8>> {
    (0..=255).map(|last| advert([10, 0, 1, last], node, 1)).collect()
}

/// Returns a valid VRRPv3 advert with a higher priority than any test node has.
pub(crate) fn winning_advert(node: u8) -> Vec<u8> {
    advert(INTRUDER, node, PRIORITY)
}

/// Returns a valid VRRPv3 advert with priority 1 and the given VRID and VIP.
pub(crate) fn foreign_advert(node: u8, vrid: u8, address: [u8; 4]) -> Vec<u8> {
    advert_for(vrid, address, INTRUDER, node, 1)
}

fn advert(source: [u8; 4], node: u8, priority: u8) -> Vec<u8> {
    advert_for(51, VIP, source, node, priority)
}

fn advert_for(vrid: u8, address: [u8; 4], source: [u8; 4], node: u8, priority: u8) -> Vec<u8> {
    let [high, low] = (Protocol::V3.interval().as_millis() as u16 / 10).to_be_bytes();
    let mut message = vec![0x31, vrid, priority, 1, high, low, 0, 0];
    message.extend(address);
    frame_from(source, node, 255, &fill_checksum_from(source, message, true))
}

/// MAC address of a foreign host that announces our VIP.
pub(crate) const FOREIGN_MAC_TEXT: &str = "02:00:00:00:00:77";
const FOREIGN_MAC: [u8; 6] = [2, 0, 0, 0, 0, 0x77];

/// Returns the foreign host's gratuitous ARP for the IPv4 VIP, as a request or as a reply.
pub(crate) fn arp_claim(is_reply: bool) -> Vec<u8> {
    let mut frame =
        [&[0xff; 6][..], &FOREIGN_MAC, &[8, 6, 0, 1, 8, 0, 6, 4, 0, 1 + u8::from(is_reply)]].concat();
    frame.extend([&FOREIGN_MAC[..], &VIP, &[0xff; 6], &VIP].concat());
    frame
}

/// Returns the foreign host's unsolicited neighbour advertisement for 2001:db8::100, with the Override flag.
pub(crate) fn na_claim() -> Vec<u8> {
    let address = "2001:db8::100".parse::<std::net::Ipv6Addr>().unwrap().octets();
    let all_nodes = "ff02::1".parse::<std::net::Ipv6Addr>().unwrap().octets();
    let mut message = [&[136, 0, 0, 0, 0x20, 0, 0, 0][..], &address, &[2, 1], &FOREIGN_MAC].concat();
    let pseudo_header = [&address[..], &all_nodes, &[0, 0, 0, 32, 0, 0, 0, 58]].concat();
    let sum = checksum(&[&pseudo_header[..], &message].concat()).to_be_bytes();
    message[2..4].copy_from_slice(&sum);
    let ethernet = [&[0x33, 0x33, 0, 0, 0, 1][..], &FOREIGN_MAC, &[0x86, 0xdd]].concat();
    let header = [&[0x60, 0, 0, 0, 0, 32, 58, 255][..], &address, &all_nodes].concat();
    [ethernet, header, message].concat()
}

fn v2_pass() -> Vec<(&'static str, u8, Vec<u8>)> {
    let good = |auth_type, interval, password: &[u8; 8]| {
        let mut message = vec![0x21, 51, PRIORITY, 1, auth_type, interval, 0, 0];
        message.extend(VIP);
        message.extend(password);
        fill_checksum(message, false)
    };
    let advert = good(1, 1, b"secret1\0");
    let mut wrong_checksum = advert.clone();
    wrong_checksum[6] ^= 0x55;
    vec![
        ("another password", 255, good(1, 1, b"secret2\0")),
        ("the password and a letter", 255, good(1, 1, b"secret1x")),
        ("no authentication", 255, good(0, 1, &[0; 8])),
        ("an unknown authentication", 255, good(9, 1, b"secret1\0")),
        ("AH in words only", 255, good(2, 1, b"secret1\0")),
        ("another interval", 255, good(1, 3, b"secret1\0")),
        ("no password bytes", 255, fill_checksum(advert[..12].to_vec(), false)),
        ("TTL 64", 64, advert),
        ("a wrong checksum", 255, wrong_checksum),
    ]
}

/// Wraps a VRRP message in a frame to the MAC address of `node`, so that the other node does not receive it.
fn frame(node: u8, ttl: u8, payload: &[u8]) -> Vec<u8> {
    frame_from(INTRUDER, node, ttl, payload)
}

fn frame_from(source: [u8; 4], node: u8, ttl: u8, payload: &[u8]) -> Vec<u8> {
    let packet = forged::packet(source.into(), GROUP.into(), ttl, 112, payload);
    forged::frame([0x02, 0, 0, 0, 0, node], &packet)
}

/// Writes the checksum into bytes 6 and 7 of a VRRP message.
fn fill_checksum(message: Vec<u8>, with_pseudo_header: bool) -> Vec<u8> {
    fill_checksum_from(INTRUDER, message, with_pseudo_header)
}

fn fill_checksum_from(source: [u8; 4], mut message: Vec<u8>, with_pseudo_header: bool) -> Vec<u8> {
    message[6..8].fill(0);
    let mut covered = Vec::new();
    if with_pseudo_header {
        covered.extend(source);
        covered.extend(GROUP);
        covered.extend([0, 112]);
        covered.extend(u16::try_from(message.len()).unwrap().to_be_bytes());
    }
    covered.extend(&message);
    let sum = checksum(&covered).to_be_bytes();
    message[6..8].copy_from_slice(&sum);
    message
}
