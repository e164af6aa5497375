//! The socket that receives the control packets of one port, address family and VRF.

use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use nix::errno::Errno;
use nix::sys::socket::{setsockopt, sockopt};
use socket2::{Domain, Protocol, Socket, Type};
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::bfd::{Arrival, MULTIHOP_PORT, SINGLE_HOP_PORT, Scope};

use crate::kernel::device;
use crate::kernel::sys::{Message, receive};

/// Receive buffer size: several seconds of packets from a hundred fast sessions, in case this process is not
/// scheduled.
const BUFFER: usize = 4 << 20;
/// Packet buffer size, larger than any BFD Length field. The kernel discards padding beyond it.
const MAX_PACKET: usize = 256;

/// The port, address family and VRF that a BFD receiver listens on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BfdEndpoint {
    pub port: u16,
    pub family: Family,
    /// The VRF device; `None` for the VRF of this process.
    pub vrf: Option<IfIndex>,
}

/// A socket that receives BFD packets from all neighbors on one port, address family and VRF.
pub struct BfdReceiver {
    socket: Socket,
    endpoint: BfdEndpoint,
    buffer: [u8; MAX_PACKET],
}

impl BfdReceiver {
    /// Opens a BFD receive socket. `others` are the receivers that this process already has, which may share
    /// the port.
    ///
    /// # Errors
    /// The kernel rejects the socket, for example because another program uses the port.
    pub fn open(endpoint: BfdEndpoint, others: &[Self]) -> io::Result<Self> {
        let BfdEndpoint { port, family, vrf } = endpoint;
        let address = SocketAddr::new(family.unspecified(), port);
        let socket =
            Socket::new(Domain::for_address(address), Type::DGRAM.nonblocking(), Some(Protocol::UDP))?;
        match family {
            Family::V4 => {
                setsockopt(&socket, sockopt::Ipv4RecvTtl, &true)?;
                setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?;
            }
            Family::V6 => {
                socket.set_only_v6(true)?;
                socket.set_recv_hoplimit_v6(true)?;
                setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?;
            }
        }
        // `net.core.rmem_max` limits this size until `force_buffer_size` is called.
        socket.set_recv_buffer_size(BUFFER)?;
        device::bind(&socket, vrf)?;
        // A socket in a VRF conflicts with an unbound one unless both have SO_REUSEADDR. The option is set only during the
        // bind, so that another program cannot take over the port later.
        let conflicts = |other: &&Self| {
            let other = other.endpoint;
            (other.port, other.family) == (port, family) && (other.vrf.is_none() || vrf.is_none())
        };
        let shared: Vec<&Socket> = others.iter().filter(conflicts).map(|other| &other.socket).collect();
        let set_reuse =
            |reuse| shared.iter().chain([&&socket]).try_for_each(|one| one.set_reuse_address(reuse));
        set_reuse(!shared.is_empty())?;
        let bound = socket.bind(&address.into());
        set_reuse(false)?;
        bound?;
        Ok(Self { socket, endpoint, buffer: [0; MAX_PACKET] })
    }

    /// Gives a receive socket its full buffer size, whatever `net.core.rmem_max` is.
    ///
    /// # Errors
    /// The calling process lacks `CAP_NET_ADMIN`, or the descriptor is not a socket.
    pub fn force_buffer_size(socket: &impl AsFd) -> io::Result<()> {
        Ok(setsockopt(socket, sockopt::RcvBufForce, &BUFFER)?)
    }

    /// Adopts a receive socket inherited from the previous BFD process.
    ///
    /// # Errors
    /// The socket is not a BFD receiver, or its VRF has been deleted.
    pub fn adopt(socket: OwnedFd) -> io::Result<Self> {
        let socket = Socket::from(socket);
        let address = socket.local_addr()?.as_socket();
        let address = address.filter(|address| [SINGLE_HOP_PORT, MULTIHOP_PORT].contains(&address.port()));
        let address = address.ok_or(io::ErrorKind::InvalidData)?;
        let process_vrf = device::process_vrf()?;
        let vrf = device::of(&socket)?.filter(|vrf| Some(*vrf) != process_vrf);
        let endpoint = BfdEndpoint { port: address.port(), family: Family::of(address.ip()), vrf };
        Ok(Self { socket, endpoint, buffer: [0; MAX_PACKET] })
    }

    pub fn endpoint(&self) -> BfdEndpoint {
        self.endpoint
    }

    /// Receives one packet without blocking.
    pub fn receive(&mut self) -> Option<(Arrival, &[u8])> {
        loop {
            let message = match receive(&self.socket, &mut self.buffer) {
                Ok(message) => message,
                Err(Errno::EINTR) => continue,
                // A socket error is reported only once, so the next call proceeds normally.
                Err(_) => return None,
            };
            // The socket options make the kernel supply these fields for every packet.
            let Message { length, source, destination, hop_limit, interface, .. } = message;
            let (Some(source), Some(destination), Some(ttl)) = (source, destination, hop_limit) else {
                continue;
            };
            let BfdEndpoint { port, vrf, .. } = self.endpoint;
            // Some kernels report the VRF instead of the interface.
            let scope = Scope { vrf, interface: IfIndex::new(interface).filter(|index| Some(*index) != vrf) };
            let arrival = Arrival { source, destination, ttl, multihop: port == MULTIHOP_PORT, scope };
            return Some((arrival, &self.buffer[..length]));
        }
    }
}

impl AsFd for BfdReceiver {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
