//! Sends a VRRP packet that passes this host's output and input chains, but does not leave the host.

use std::io::{self, IoSlice};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV4, SocketAddrV6};

use socket2::{Domain, MsgHdr, Protocol, SockAddr, Socket, Type};
use vrrpd_model::units::IfIndex;
use vrrpd_proto::packet::authentication_header;

use super::control::Control;
use super::options::{INTERNETWORK_CONTROL, VRRP, ignore_unsupported};
use super::{send_ipv4, send_ipv6};
use crate::kernel::sys::set_multicast_interface;

/// The headers of a multicast packet with TTL 0, which the kernel loops back to the interface's input path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LoopedPacket {
    pub(crate) interface: IfIndex,
    /// The source address, which need not be local.
    pub(crate) source: IpAddr,
    /// The destination. The interface must be a member of this group, or the kernel transmits the packet despite its
    /// TTL.
    pub(crate) group: IpAddr,
    /// Whether an IPv4 packet has an authentication header.
    pub(crate) uses_ah: bool,
}

impl LoopedPacket {
    /// Sends the packet with this VRRP message.
    ///
    /// # Errors
    /// EPERM if an output chain drops the packet, or if the process lacks `CAP_NET_RAW`.
    pub(crate) fn send(&self, message: &[u8]) -> io::Result<()> {
        match (self.source, self.group) {
            (IpAddr::V4(source), IpAddr::V4(group)) => self.send_ipv4(source, group, message),
            (IpAddr::V6(source), IpAddr::V6(group)) => self.send_ipv6(source, group, message),
            _ => Err(io::ErrorKind::InvalidInput.into()),
        }
    }

    fn send_ipv4(&self, source: Ipv4Addr, group: Ipv4Addr, message: &[u8]) -> io::Result<()> {
        let mut ah = [0; authentication_header::LEN];
        // The next header, and the length in 32-bit words minus two (RFC 2402 §2.2).
        ah[..2].copy_from_slice(&[VRRP as u8, (authentication_header::LEN / 4 - 2) as u8]);
        let ah: &[u8] = if self.uses_ah { &ah } else { &[] };

        let protocol = if self.uses_ah { authentication_header::PROTOCOL } else { VRRP as u8 };
        let total = send_ipv4::HEADER + ah.len() + message.len();
        let total = u16::try_from(total).map_err(|_| io::ErrorKind::InvalidInput)?;
        let header = send_ipv4::header(total, 0, 0, protocol, source, group);

        let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::from(libc::IPPROTO_RAW)))?;
        socket.set_multicast_loop_v4(true)?;
        set_multicast_interface(&socket, Some(self.interface))?;
        let packet = [&header[..], ah, message].concat();
        socket.send_to_with_flags(&packet, &SocketAddrV4::new(group, 0).into(), libc::MSG_DONTROUTE).map(drop)
    }

    fn send_ipv6(&self, source: Ipv6Addr, group: Ipv6Addr, message: &[u8]) -> io::Result<()> {
        let socket = Socket::new(Domain::IPV6, Type::RAW, Some(Protocol::from(VRRP)))?;
        socket.set_multicast_loop_v6(true)?;
        socket.set_multicast_hops_v6(0)?;
        ignore_unsupported("IPV6_TCLASS", socket.set_tclass_v6(INTERNETWORK_CONTROL.into()))?;
        ignore_unsupported("IPV6_FREEBIND", socket.set_freebind_v6(true))?;

        let mut control = Control::new();
        let info = send_ipv6::packet_info(source, Some(self.interface));
        control.push(libc::IPPROTO_IPV6, libc::IPV6_PKTINFO, &info);

        let to = SockAddr::from(SocketAddrV6::new(group, 0, 0, self.interface.get()));
        let parts = [IoSlice::new(message)];
        let header = MsgHdr::new().with_addr(&to).with_buffers(&parts).with_control(control.bytes());
        socket.sendmsg(&header, libc::MSG_DONTROUTE).map(drop)
    }
}
