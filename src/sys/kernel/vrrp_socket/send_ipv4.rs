//! Sends IPv4 adverts. The IP header is built here, so that the source need not be a local address.

use std::io::{self, IoSlice};
use std::net::{Ipv4Addr, SocketAddrV4};

use socket2::{Domain, MsgHdr, Protocol, SockAddr, Socket, Type};
use vrrpd_model::units::IfIndex;
use vrrpd_proto::packet::{Authentication, authentication_header};
use vrrpd_proto::vrrp::Transmission;

use super::control::Control;
use super::options::{INTERNETWORK_CONTROL, VRRP, receive_nothing};
use crate::kernel::send_priority::prioritize;
use crate::kernel::sys::set_multicast_interface;

/// Length of an IPv4 header without options.
pub(super) const HEADER: usize = 20;
/// Default TTL of adverts (RFC 9568 §5.1.1.3).
const TTL: u8 = 255;

/// The IPv4 send socket, which is shared by all interfaces.
pub(super) struct SendIpv4 {
    socket: Socket,
    /// The socket's current `IP_MULTICAST_IF`. Consecutive adverts usually leave by the same interface.
    multicast_interface: Option<IfIndex>,
    /// The destination of the previous advert.
    to: Destination,
    packet: Vec<u8>,
}

/// An IP address with its socket address, which is cached for reuse.
struct Destination {
    ip: Ipv4Addr,
    socket_address: SockAddr,
}

impl Destination {
    fn new(ip: Ipv4Addr) -> Self {
        Self { ip, socket_address: SocketAddrV4::new(ip, 0).into() }
    }
}

impl SendIpv4 {
    pub(super) fn new() -> io::Result<Self> {
        let socket =
            Socket::new(Domain::IPV4, Type::RAW.nonblocking(), Some(Protocol::from(libc::IPPROTO_RAW)))?;
        socket.set_header_included_v4(true)?;
        socket.set_multicast_loop_v4(false)?;
        receive_nothing(&socket)?;
        prioritize(&socket);
        Ok(Self {
            socket,
            multicast_interface: None,
            to: Destination::new(Ipv4Addr::UNSPECIFIED),
            packet: Vec::new(),
        })
    }

    pub(super) fn send(
        &mut self,
        transmission: &Transmission,
        source: Ipv4Addr,
        destination: Ipv4Addr,
    ) -> io::Result<()> {
        self.build(transmission, source, destination)?;
        if self.to.ip != destination {
            self.to = Destination::new(destination);
        }

        // A multicast bypasses the routing table, but a unicast peer may be behind a router.
        let flags = if destination.is_multicast() { libc::MSG_DONTROUTE } else { 0 };
        if destination.is_multicast() && self.select_multicast_interface(transmission.interface) {
            return self.socket.send_to_with_flags(&self.packet, &self.to.socket_address, flags).map(|_| ());
        }

        let mut control = Control::new();
        if let Some(interface) = transmission.interface {
            control.push(libc::IPPROTO_IP, libc::IP_PKTINFO, &packet_info(interface));
        }
        let parts = [IoSlice::new(&self.packet)];
        let message = MsgHdr::new()
            .with_addr(&self.to.socket_address)
            .with_buffers(&parts)
            .with_control(control.bytes());
        self.socket.sendmsg(&message, flags).map(|_| ())
    }

    /// Sets `IP_MULTICAST_IF` to `interface` if necessary. Returns whether the socket now has that setting.
    fn select_multicast_interface(&mut self, interface: Option<IfIndex>) -> bool {
        if self.multicast_interface != interface && set_multicast_interface(&self.socket, interface).is_ok() {
            self.multicast_interface = interface;
        }
        self.multicast_interface == interface
    }

    /// Builds the IP header and the VRRP message in `self.packet`.
    fn build(&mut self, transmission: &Transmission, from: Ipv4Addr, to: Ipv4Addr) -> io::Result<()> {
        let signer = match &transmission.authentication {
            Authentication::Header(signer) => Some(*signer),
            Authentication::None | Authentication::Pass(_) | Authentication::Trailer(..) => None,
        };
        let protocol = if signer.is_some() { authentication_header::PROTOCOL } else { VRRP as u8 };
        let headers = if signer.is_some() { HEADER + authentication_header::LEN } else { HEADER };

        // The IP header need not be cleared, because it is overwritten completely.
        self.packet.truncate(HEADER);
        self.packet.resize(headers, 0);
        let Transmission { advert, authentication, checksum, .. } = transmission;
        advert.encode(authentication, *checksum, from.into(), to.into(), &mut self.packet);

        let total = u16::try_from(self.packet.len()).map_err(|_| io::ErrorKind::InvalidInput)?;
        let ttl = transmission.hop_limit.unwrap_or(TTL);
        let header = header(total, transmission.id, ttl, protocol, from, to);
        *self.packet.first_chunk_mut().ok_or(io::ErrorKind::InvalidInput)? = header;

        if let Some(signer) = signer {
            signer.fill(&mut self.packet);
        }
        Ok(())
    }
}

/// Builds the IPv4 header as keepalived sends it, without fragmentation flags. The kernel fills in the
/// checksum.
pub(super) fn header(
    total: u16,
    id: u16,
    ttl: u8,
    protocol: u8,
    source: Ipv4Addr,
    destination: Ipv4Addr,
) -> [u8; HEADER] {
    let mut header = [0; HEADER];
    header[0] = 0x45;
    header[1] = INTERNETWORK_CONTROL;
    header[2..4].copy_from_slice(&total.to_be_bytes());
    header[4..6].copy_from_slice(&id.to_be_bytes());
    header[8] = ttl;
    header[9] = protocol;
    header[12..16].copy_from_slice(&source.octets());
    header[16..20].copy_from_slice(&destination.octets());
    header
}

/// Builds a `struct in_pktinfo` with the outgoing interface and no address.
fn packet_info(interface: IfIndex) -> [u8; 12] {
    let mut info = [0; 12];
    info[..4].copy_from_slice(&interface.get().to_ne_bytes());
    info
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_header_matches_keepalived_except_for_the_checksum() {
        let got = header(40, 1, TTL, VRRP as u8, Ipv4Addr::new(10, 0, 0, 1), Ipv4Addr::new(224, 0, 0, 18));
        let captured =
            [0x45, 0xc0, 0, 0x28, 0, 1, 0, 0, 0xff, 0x70, 0xd0, 0x91, 10, 0, 0, 1, 0xe0, 0, 0, 0x12];
        assert_eq!(got[..10], captured[..10]);
        assert_eq!(got[10..12], [0, 0]);
        assert_eq!(got[12..], captured[12..]);
    }
}
