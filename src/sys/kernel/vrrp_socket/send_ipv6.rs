//! Sends IPv6 adverts. The kernel builds the IP header from control messages.

use std::io::{self, IoSlice};
use std::net::{Ipv6Addr, SocketAddrV6};

use socket2::{Domain, MsgHdr, Protocol, SockAddr, Socket, Type};
use vrrpd_model::units::IfIndex;
use vrrpd_proto::vrrp::Transmission;

use super::control::Control;
use super::options::{INTERNETWORK_CONTROL, VRRP, ignore_unsupported, receive_nothing};
use crate::kernel::send_priority::prioritize;

/// Default hop limit of multicast adverts (RFC 9568 §5.1.2.3).
const MULTICAST_HOPS: u32 = 255;

/// The IPv6 send socket, which is shared by all interfaces.
pub(super) struct SendIpv6 {
    socket: Socket,
    message: Vec<u8>,
}

impl SendIpv6 {
    pub(super) fn new() -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV6, Type::RAW.nonblocking(), Some(Protocol::from(VRRP)))?;
        receive_nothing(&socket)?;
        ignore_unsupported("IPV6_TCLASS", socket.set_tclass_v6(INTERNETWORK_CONTROL.into()))?;
        prioritize(&socket);
        socket.set_multicast_hops_v6(MULTICAST_HOPS)?;
        socket.set_multicast_loop_v6(false)?;
        // Allow a source that is not a local address, as for IPv4. Needs Linux 4.15.
        ignore_unsupported("IPV6_FREEBIND", socket.set_freebind_v6(true))?;
        Ok(Self { socket, message: Vec::new() })
    }

    pub(super) fn send(
        &mut self,
        transmission: &Transmission,
        source: Ipv6Addr,
        destination: Ipv6Addr,
    ) -> io::Result<()> {
        self.message.clear();
        // The encoder computes the checksum, so `IPV6_CHECKSUM` stays unset.
        let Transmission { advert, authentication, checksum, .. } = transmission;
        advert.encode(authentication, *checksum, source.into(), destination.into(), &mut self.message);

        let mut control = Control::new();
        control.push(libc::IPPROTO_IPV6, libc::IPV6_PKTINFO, &packet_info(source, transmission.interface));
        if let Some(hop_limit) = transmission.hop_limit {
            let hop_limit = i32::from(hop_limit).to_ne_bytes();
            control.push(libc::IPPROTO_IPV6, libc::IPV6_HOPLIMIT, &hop_limit);
        }

        let flags = if destination.is_multicast() { libc::MSG_DONTROUTE } else { 0 };
        let to =
            SockAddr::from(SocketAddrV6::new(destination, 0, 0, scope(destination, transmission.interface)));
        let parts = [IoSlice::new(&self.message)];
        let message = MsgHdr::new().with_addr(&to).with_buffers(&parts).with_control(control.bytes());
        self.socket.sendmsg(&message, flags).map(|_| ())
    }
}

/// Builds a `struct in6_pktinfo` with the source address and the outgoing interface.
pub(super) fn packet_info(source: Ipv6Addr, interface: Option<IfIndex>) -> [u8; 20] {
    let mut info = [0; 20];
    info[..16].copy_from_slice(&source.octets());
    info[16..].copy_from_slice(&interface.map_or(0, IfIndex::get).to_ne_bytes());
    info
}

/// The scope ID for `address`: the interface index for link-local and multicast addresses, otherwise 0.
pub(super) fn scope(address: Ipv6Addr, interface: Option<IfIndex>) -> u32 {
    let on_link = address.is_multicast() || address.is_unicast_link_local();
    if on_link { interface.map_or(0, IfIndex::get) } else { 0 }
}
