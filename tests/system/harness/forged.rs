//! Builds packets byte by byte, independently of vrrpd's own encoder.

use std::net::{IpAddr, Ipv6Addr};

use crate::harness::protocol::Protocol;

/// IP protocol number of VRRP.
pub(crate) const VRRP: u8 = 112;
/// Source MAC address of forged frames, which is the bridge's.
const SENDER: [u8; 6] = [0x02, 0, 0, 0, 0, 0xfe];

/// An advert of a simulated peer. It is valid unless a test modifies its fields.
#[derive(Clone, Debug)]
pub(crate) struct Forged {
    /// The VRRP variant in whose format the forged advert is encoded, even if its `version` field differs.
    protocol: Protocol,
    pub(crate) source: IpAddr,
    pub(crate) ttl: u8,
    pub(crate) version: u8,
    pub(crate) kind: u8,
    pub(crate) vrid: u8,
    pub(crate) priority: u8,
    pub(crate) addresses: Vec<IpAddr>,
    /// Value of the address count field.
    pub(crate) count: u8,
    /// Value of the authentication type field, which only VRRPv2 has.
    pub(crate) auth_type: u8,
    /// The advert interval: seconds in VRRPv2, centiseconds in VRRPv3.
    pub(crate) interval: u16,
    /// Bits to flip in the low byte of a forged advert's checksum, to make it invalid.
    pub(crate) checksum_error: u8,
    /// Length in bytes to which the forged VRRP message is truncated.
    pub(crate) length: usize,
}

impl Forged {
    /// Returns a valid advert from `source` for the tests' default VRID and VIP.
    pub(crate) fn new(protocol: Protocol, source: IpAddr, priority: u8) -> Self {
        let centiseconds = protocol.interval().as_millis() as u16 / 10;
        let addresses: &[&str] =
            if source.is_ipv6() { &["fe80::100", "2001:db8::100"] } else { &["10.0.0.100"] };
        Self {
            protocol,
            source,
            ttl: 255,
            version: protocol.version(),
            kind: 1,
            vrid: 51,
            priority,
            addresses: addresses.iter().map(|address| address.parse().unwrap()).collect(),
            count: addresses.len() as u8,
            auth_type: 0,
            interval: if protocol.version() == 2 { centiseconds / 100 } else { centiseconds },
            checksum_error: 0,
            length: usize::MAX,
        }
    }

    /// Returns this advert with an interval of `seconds`.
    pub(crate) fn every(self, seconds: u16) -> Self {
        let interval = if self.protocol.version() == 2 { seconds } else { seconds * 100 };
        Self { interval, ..self }
    }

    /// Encodes the VRRP message.
    pub(crate) fn message(&self) -> Vec<u8> {
        let mut message = vec![self.version << 4 | self.kind, self.vrid, self.priority, self.count];
        if self.protocol.version() == 2 {
            message.extend([self.auth_type, self.interval as u8, 0, 0]);
        } else {
            message.extend(self.interval.to_be_bytes());
            message.extend([0, 0]);
        }
        message.extend(self.addresses.iter().copied().flat_map(octets));
        if self.protocol.version() == 2 {
            // Authentication data.
            message.extend([0; 8]);
        }
        message.truncate(self.length);
        if message.len() >= 8 {
            let mut covered = Vec::new();
            if self.protocol.version() == 3 {
                covered.extend(octets(self.source));
                covered.extend(octets(self.group()));
                covered.extend([0, VRRP, 0, message.len() as u8]);
            }
            covered.extend(&message);
            let [high, low] = checksum(&covered).to_be_bytes();
            message[6..8].copy_from_slice(&[high, low ^ self.checksum_error]);
        }
        message
    }

    /// Encodes the Ethernet frame, addressed to the VRRP multicast group.
    pub(crate) fn frame(&self) -> Vec<u8> {
        let group = self.group();
        let mac = match group {
            IpAddr::V4(_) => [0x01, 0, 0x5e, 0, 0, 18],
            IpAddr::V6(_) => [0x33, 0x33, 0, 0, 0, 0x12],
        };
        frame(mac, &packet(self.source, group, self.ttl, VRRP, &self.message()))
    }

    /// Returns the multicast group of this advert's address family.
    pub(crate) fn group(&self) -> IpAddr {
        group(self.source.is_ipv6())
    }
}

/// Returns the VRRP multicast group of an address family.
pub(crate) fn group(is_ipv6: bool) -> IpAddr {
    if is_ipv6 { "ff02::12" } else { "224.0.0.18" }.parse().unwrap()
}

pub(crate) fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

/// Wraps an IP packet in an Ethernet frame whose source is the MAC address of the test network's bridge.
pub(crate) fn frame(destination: [u8; 6], packet: &[u8]) -> Vec<u8> {
    let kind = if packet[0] >> 4 == 4 { [0x08, 0x00] } else { [0x86, 0xdd] };
    [&destination[..], &SENDER, &kind, packet].concat()
}

/// Builds an IPv4 or IPv6 packet, depending on `source`.
pub(crate) fn packet(source: IpAddr, destination: IpAddr, ttl: u8, protocol: u8, payload: &[u8]) -> Vec<u8> {
    let addresses = [octets(source), octets(destination)].concat();
    let mut header = if source.is_ipv6() {
        let [high, low] = u16::try_from(payload.len()).unwrap().to_be_bytes();
        vec![0x6c, 0, 0, 0, high, low, protocol, ttl]
    } else {
        let [high, low] = u16::try_from(20 + payload.len()).unwrap().to_be_bytes();
        vec![0x45, 0xc0, high, low, 0, 1, 0, 0, ttl, protocol, 0, 0]
    };
    header.extend(addresses);
    if source.is_ipv4() {
        let sum = checksum(&header).to_be_bytes();
        header[10..12].copy_from_slice(&sum);
    }
    [header, payload.to_vec()].concat()
}

/// Builds an unsolicited neighbour advertisement that maps `address` to `mac` (RFC 4861 §7.2.6).
pub(crate) fn neighbour_advertisement(address: Ipv6Addr, mac: [u8; 6]) -> Vec<u8> {
    const ICMPV6: u8 = 58;
    let all_nodes = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
    let mut message = vec![136, 0, 0, 0, 0x20, 0, 0, 0];
    message.extend(address.octets());
    message.extend([2, 1]);
    message.extend(mac);
    let pseudo_header = [&address.octets()[..], &all_nodes.octets(), &[0, ICMPV6, 0, message.len() as u8]];
    let sum = checksum(&[pseudo_header.concat(), message.clone()].concat()).to_be_bytes();
    message[2..4].copy_from_slice(&sum);
    frame([0x33, 0x33, 0, 0, 0, 1], &packet(address.into(), all_nodes.into(), 255, ICMPV6, &message))
}

/// Computes the Internet checksum (RFC 1071).
pub(crate) fn checksum(bytes: &[u8]) -> u16 {
    let text = bytes.chunks(2).map(|pair| u64::from(pair[0]) << 8 | u64::from(*pair.get(1).unwrap_or(&0)));
    let mut sum: u64 = text.sum();
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    !(sum as u16)
}

#[test]
fn the_checksums_of_these_frames_are_those_of_a_capture() {
    // A VRRPv3 advert that keepalived sent from 10.0.0.1: priority 200, interval 1 s, VIP 10.0.0.100.
    let captured = [10, 0, 0, 1, 224, 0, 0, 18, 0, 112, 0, 12, 0x31, 51, 200, 1, 0, 100, 0, 0, 10, 0, 0, 100];
    assert_eq!(checksum(&captured), 0x1173);
}
