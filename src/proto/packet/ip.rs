//! Builds the IP packets that are sent through a packet socket, where the kernel adds no IP header.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use pnet::packet::ip::IpNextHeaderProtocol;
use pnet::packet::ipv4::{self, Ipv4Packet, MutableIpv4Packet};
use pnet::packet::ipv6::{Ipv6Packet, MutableIpv6Packet};

/// The fields of an IPv4 header without options, or of an IPv6 header.
#[derive(Clone, Copy, Debug)]
pub struct IpHeader {
    pub source: IpAddr,
    pub destination: IpAddr,
    pub protocol: u8,
    pub hop_limit: u8,
}

impl IpHeader {
    /// Returns the packet; `None` if the addresses are of different families, or the payload is too long.
    pub fn encode(self, payload: &[u8]) -> Option<Vec<u8>> {
        let mut packet = match (self.source, self.destination) {
            (IpAddr::V4(source), IpAddr::V4(destination)) => self.ipv4(source, destination, payload.len())?,
            (IpAddr::V6(source), IpAddr::V6(destination)) => self.ipv6(source, destination, payload.len())?,
            (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => return None,
        };
        packet.extend(payload);
        Some(packet)
    }

    fn ipv4(self, source: Ipv4Addr, destination: Ipv4Addr, payload_len: usize) -> Option<Vec<u8>> {
        let mut bytes = vec![0; Ipv4Packet::minimum_packet_size()];
        let total_len = u16::try_from(bytes.len() + payload_len).ok()?;
        let mut header = MutableIpv4Packet::new(&mut bytes)?;
        header.set_version(4);
        header.set_header_length(5);
        header.set_total_length(total_len);
        header.set_ttl(self.hop_limit);
        header.set_next_level_protocol(IpNextHeaderProtocol(self.protocol));
        header.set_source(source);
        header.set_destination(destination);
        header.set_checksum(ipv4::checksum(&header.to_immutable()));
        Some(bytes)
    }

    fn ipv6(self, source: Ipv6Addr, destination: Ipv6Addr, payload_len: usize) -> Option<Vec<u8>> {
        let mut bytes = vec![0; Ipv6Packet::minimum_packet_size()];
        let mut header = MutableIpv6Packet::new(&mut bytes)?;
        header.set_version(6);
        header.set_payload_length(u16::try_from(payload_len).ok()?);
        header.set_next_header(IpNextHeaderProtocol(self.protocol));
        header.set_hop_limit(self.hop_limit);
        header.set_source(source);
        header.set_destination(destination);
        Some(bytes)
    }
}
