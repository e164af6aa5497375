//! A TCP connection to a VIP, and the segments that make its client reveal its sequence numbers.

use std::net::{IpAddr, SocketAddr};

use pnet::packet::Packet;
use pnet::packet::ip::IpNextHeaderProtocols::Tcp;
use pnet::packet::tcp::{self, MutableTcpPacket, TcpFlags, TcpPacket};

use crate::packet::IpHeader;

const TCP_HEADER: usize = TcpPacket::minimum_packet_size();
const WINDOW: u16 = 1024;
const HOP_LIMIT: u8 = 64;

/// The addresses of a TCP connection as they appear on the VIP's link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Connection {
    pub remote: SocketAddr,
    pub local: SocketAddr,
}

/// The TCP flags of a tickle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tickle(u8);

impl Tickle {
    /// Connection tracking on the client's side, as for NAT, drops this one as outside the window.
    pub const ACK: Self = Self(TcpFlags::ACK);
    /// A strict firewall on this node drops this one.
    pub const SYN_ACK: Self = Self(TcpFlags::SYN | TcpFlags::ACK);
    /// No tickle. It shows whether a firewall admits a port at all.
    pub const SYN: Self = Self(TcpFlags::SYN);

    /// Returns the IP packet from the local end of `connection`; `None` if its addresses are of different families.
    pub fn packet(self, connection: Connection) -> Option<Vec<u8>> {
        self.packet_with_hop_limit(connection, HOP_LIMIT)
    }

    pub fn packet_with_hop_limit(self, connection: Connection, hop_limit: u8) -> Option<Vec<u8>> {
        let mut header = [0; TCP_HEADER];
        let mut tcp = MutableTcpPacket::new(&mut header)?;
        tcp.set_flags(self.0);
        tcp.set_window(WINDOW);
        encode_segment(tcp, connection.local, connection.remote, hop_limit)
    }
}

/// Fills in the ports, the length and the checksum of a TCP header without options, and returns the IP packet.
pub fn encode_segment(
    mut tcp: MutableTcpPacket<'_>,
    from: SocketAddr,
    to: SocketAddr,
    hop_limit: u8,
) -> Option<Vec<u8>> {
    tcp.set_source(from.port());
    tcp.set_destination(to.port());
    tcp.set_data_offset((TCP_HEADER / 4) as u8);

    let (source, destination) = (from.ip(), to.ip());
    tcp.set_checksum(match (source, destination) {
        (IpAddr::V4(from), IpAddr::V4(to)) => tcp::ipv4_checksum(&tcp.to_immutable(), &from, &to),
        (IpAddr::V6(from), IpAddr::V6(to)) => tcp::ipv6_checksum(&tcp.to_immutable(), &from, &to),
        (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => return None,
    });
    IpHeader { source, destination, protocol: Tcp.0, hop_limit }.encode(tcp.packet())
}
