//! The headers of a TCP segment that the new master has forwarded to this node.

use std::net::{IpAddr, SocketAddr};

use pnet::packet::ip::IpNextHeaderProtocols::Tcp;
use pnet::packet::ipv4::Ipv4Packet;
use pnet::packet::ipv6::Ipv6Packet;
use pnet::packet::tcp::{MutableTcpPacket, TcpFlags, TcpPacket};
use vrrpd_proto::tickle::encode_segment;

use super::connection::Connection;
use super::ruleset::FORWARDED_TTL;

const IPV6_HEADER: usize = Ipv6Packet::minimum_packet_size();
const TCP_HEADER: usize = TcpPacket::minimum_packet_size();
/// The unit of the header lengths of IPv4 and TCP.
const WORD: usize = 4;

/// A client's segment of an open connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Segment {
    pub(super) connection: Connection,
    pub(super) sequence: u32,
    pub(super) acknowledgment: u32,
    /// Whether it has data or a FIN, which the client retransmits until this node acknowledges it.
    pub(super) needs_acknowledgment: bool,
}

/// The fields of an IPv4 or IPv6 header.
struct ReceivedHeader {
    source: IpAddr,
    destination: IpAddr,
    length: usize,
    packet_length: usize,
}

impl Segment {
    /// Parses the start of an IP packet. Returns `None` unless it is a TCP segment with ACK and without SYN or RST.
    pub(super) fn parse(packet: &[u8]) -> Option<Self> {
        let ip = ReceivedHeader::parse(packet)?;
        let tcp = TcpPacket::new(packet.get(ip.length..)?)?;
        if tcp.get_flags() & (TcpFlags::ACK | TcpFlags::SYN | TcpFlags::RST) != TcpFlags::ACK {
            return None;
        }

        let has_data = ip.packet_length > ip.length + usize::from(tcp.get_data_offset()) * WORD;
        Some(Self {
            connection: Connection {
                remote: SocketAddr::new(ip.source, tcp.get_source()),
                local: SocketAddr::new(ip.destination, tcp.get_destination()),
            },
            sequence: tcp.get_sequence(),
            acknowledgment: tcp.get_acknowledgement(),
            needs_acknowledgment: has_data || tcp.get_flags() & TcpFlags::FIN != 0,
        })
    }

    /// Returns the segment as an IP packet without data. Its TTL marks it as forwarded.
    pub(super) fn to_packet(self) -> Option<Vec<u8>> {
        let Connection { remote, local } = self.connection;
        let mut header = [0; TCP_HEADER];
        let mut tcp = MutableTcpPacket::new(&mut header)?;
        tcp.set_sequence(self.sequence);
        tcp.set_acknowledgement(self.acknowledgment);
        tcp.set_flags(TcpFlags::ACK);
        encode_segment(tcp, remote, local, FORWARDED_TTL)
    }
}

impl ReceivedHeader {
    /// Returns `None` unless a TCP header follows.
    fn parse(packet: &[u8]) -> Option<Self> {
        if packet.first()? >> 4 == 4 {
            let ip = Ipv4Packet::new(packet)?;
            (ip.get_next_level_protocol() == Tcp && ip.get_fragment_offset() == 0).then(|| Self {
                source: ip.get_source().into(),
                destination: ip.get_destination().into(),
                length: usize::from(ip.get_header_length()) * WORD,
                packet_length: ip.get_total_length().into(),
            })
        } else {
            let ip = Ipv6Packet::new(packet)?;
            (ip.get_next_header() == Tcp).then(|| Self {
                source: ip.get_source().into(),
                destination: ip.get_destination().into(),
                length: IPV6_HEADER,
                packet_length: IPV6_HEADER + usize::from(ip.get_payload_length()),
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_header_is_parsed() {
        for (remote, local) in
            [("192.0.2.9:4000", "192.0.2.100:80"), ("[2001:db8::9]:4000", "[2001:db8::1]:80")]
        {
            let connection = Connection { remote: remote.parse().unwrap(), local: local.parse().unwrap() };
            let segment = Segment { connection, sequence: 7, acknowledgment: 9, needs_acknowledgment: false };
            let packet = segment.to_packet().unwrap();
            assert_eq!(Segment::parse(&packet), Some(segment));
            for length in 0..packet.len() {
                assert_eq!(Segment::parse(&packet[..length]), None, "{length} bytes");
            }
        }
    }
}
