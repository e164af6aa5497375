//! The packet socket that shows whether a master answers its clients. It sees their requests ahead of the firewall, and
//! only those answers that have passed it.

use std::io::{self, IoSliceMut};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd;

use nix::sys::socket::{LinkAddr, MsgFlags, recvmsg};
use pnet::packet::ipv4::Ipv4Packet;
use pnet::packet::ipv6::Ipv6Packet;
use pnet::packet::tcp::TcpFlags;
use pnet::packet::udp::UdpPacket;
use socket2::{Domain, SockFilter, Socket, Type};
use vrrpd_proto::track::SeenPacket;

use super::bpf::{
    DROP, IF_ANY_BIT, IF_EQUAL, JUMP, LOAD_BYTE, LOAD_BYTE_AFTER_X, LOAD_X, LOAD_X_IPV4_HEADER_LENGTH, PASS,
    load_metadata, operation, pass_any_of, step,
};
use super::sys::capture_address;

const IPV4_PROTOCOL: u32 = 9;
const IPV6_NEXT_HEADER: u32 = 6;
const IPV6_HEADER: usize = Ipv6Packet::minimum_packet_size();
const TCP_FLAGS: u32 = 13;
const SOURCE_PORT: u32 = 0;
const DESTINATION_PORT: u32 = 2;
const LOAD_HALF_WORD_AFTER_X: u32 = libc::BPF_LD | libc::BPF_H | libc::BPF_IND;
const MAX_PORT_RANGES: usize = 16;
/// Enough for an IPv4 header with options, and the ports.
const CAPTURE_LENGTH: usize = 80;
/// More than the default receive buffer holds. On a busy host, the kernel drops the excess without copying it.
const MAX_PACKETS_PER_READ: usize = 500;

/// Dropping it blocks for milliseconds.
pub struct ClientTap(Socket);

impl ClientTap {
    /// Shows the TCP segments with SYN, and the datagrams from and to `udp_ports`, on all interfaces.
    ///
    /// # Errors
    /// The socket cannot be opened.
    pub fn open(udp_ports: &[u16]) -> io::Result<Self> {
        let socket = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), None)?;
        socket.attach_filter(&filter(udp_ports))?;
        socket.bind(&capture_address(None))?;
        Ok(Self(socket))
    }

    /// Returns the packets since the last call. On a busy host, they are only a sample.
    pub fn read(&self) -> Vec<SeenPacket> {
        let mut packets = Vec::new();
        for _ in 0..MAX_PACKETS_PER_READ {
            let Ok(packet) = self.receive() else { break };
            packets.extend(packet);
        }
        packets
    }

    fn receive(&self) -> nix::Result<Option<SeenPacket>> {
        let mut packet = [0; CAPTURE_LENGTH];
        let mut parts = [IoSliceMut::new(&mut packet)];
        let message = recvmsg::<LinkAddr>(self.0.as_raw_fd(), &mut parts, None, MsgFlags::empty())?;
        let is_outgoing = message.address.is_some_and(|from| from.pkttype() == libc::PACKET_OUTGOING);
        let length = message.bytes;
        Ok(packet.get(..length).and_then(|packet| parse(packet, is_outgoing)))
    }
}

fn filter(udp_ports: &[u16]) -> Vec<SockFilter> {
    let mut program = vec![
        // Load the IP protocol, and the length of the IP header into X.
        load_metadata(libc::SKF_AD_PROTOCOL),
        operation(IF_EQUAL, 0, 3, libc::ETH_P_IP as u32),
        step(LOAD_X_IPV4_HEADER_LENGTH, 0),
        step(LOAD_BYTE, IPV4_PROTOCOL),
        step(JUMP, 4),
        operation(IF_EQUAL, 1, 0, libc::ETH_P_IPV6 as u32),
        DROP,
        step(LOAD_X, IPV6_HEADER as u32),
        step(LOAD_BYTE, IPV6_NEXT_HEADER),
        // Pass TCP with SYN, and continue with UDP.
        operation(IF_EQUAL, 5, 0, libc::IPPROTO_UDP as u32),
        operation(IF_EQUAL, 0, 3, libc::IPPROTO_TCP as u32),
        step(LOAD_BYTE_AFTER_X, TCP_FLAGS),
        operation(IF_ANY_BIT, 0, 1, TcpFlags::SYN.into()),
        PASS,
        DROP,
    ];
    for offset in [SOURCE_PORT, DESTINATION_PORT] {
        program.push(step(LOAD_HALF_WORD_AFTER_X, offset));
        program.extend(pass_any_of(udp_ports.iter().map(|port| u32::from(*port)).collect(), MAX_PORT_RANGES));
    }
    program.push(DROP);
    program
}

fn parse(packet: &[u8], is_outgoing: bool) -> Option<SeenPacket> {
    let (source, destination, header_length): (IpAddr, IpAddr, usize) = if packet.first()? >> 4 == 4 {
        let ip = Ipv4Packet::new(packet).filter(|ip| ip.get_fragment_offset() == 0)?;
        (ip.get_source().into(), ip.get_destination().into(), usize::from(ip.get_header_length()) * 4)
    } else {
        let ip = Ipv6Packet::new(packet)?;
        (ip.get_source().into(), ip.get_destination().into(), IPV6_HEADER)
    };

    // A TCP header has its ports in the same place.
    let ports = UdpPacket::new(packet.get(header_length..)?)?;
    let source = SocketAddr::new(source, ports.get_source());
    let destination = SocketAddr::new(destination, ports.get_destination());
    let (local, remote) = if is_outgoing { (source, destination) } else { (destination, source) };
    Some(SeenPacket { local, remote, is_outgoing })
}
