//! The socket that sends the packets of one BFD session, from a fixed source port as RFC 5881 §4 requires.

use std::io;
use std::net::{IpAddr, SocketAddr};

use socket2::{Domain, Protocol, SockAddr, Socket, Type};
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::bfd::{MULTIHOP_PORT, SINGLE_HOP_PORT};

use crate::kernel::device;
use crate::kernel::send_priority::prioritize;

/// The range of allowed source ports (RFC 5881 §4).
const FIRST_PORT: u16 = 49_152;
const PORT_COUNT: u16 = u16::MAX - FIRST_PORT;
/// Number of UDP source ports that a BFD socket tries to bind before it fails.
const ATTEMPTS: u16 = 1024;

/// A UDP socket that sends to one BFD neighbor.
pub struct BfdSender {
    socket: Socket,
    neighbor: SockAddr,
    port: u16,
}

impl BfdSender {
    /// Opens the socket on `port`, or on the next free port, and binds it to the interface or VRF `device`.
    pub fn open(session: &BfdInstance, device: Option<IfIndex>, port: u16) -> io::Result<Self> {
        let neighbor =
            SocketAddr::new(session.neighbor, if session.multihop { MULTIHOP_PORT } else { SINGLE_HOP_PORT });
        let socket =
            Socket::new(Domain::for_address(neighbor), Type::DGRAM.nonblocking(), Some(Protocol::UDP))?;
        device::bind(&socket, device)?;
        prioritize(&socket);
        let ttl = session.ttl.get().into();
        // The source address may not be configured yet.
        if session.neighbor.is_ipv4() {
            socket.set_freebind_v4(true)?;
            socket.set_ttl_v4(ttl)?;
        } else {
            socket.set_freebind_v6(true)?;
            socket.set_unicast_hops_v6(ttl)?;
            socket.set_only_v6(true)?;
        }
        let port = bind(&socket, session.source.unwrap_or(Family::of(session.neighbor).unspecified()), port)?;
        Ok(Self { socket, neighbor: neighbor.into(), port })
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// Sends a packet without blocking.
    ///
    /// # Errors
    /// There is no route, the source address is missing, or a firewall rejects the packet.
    pub fn send(&self, packet: &[u8]) -> io::Result<()> {
        self.socket.send_to(packet, &self.neighbor).map(drop)
    }
}

fn bind(socket: &Socket, address: IpAddr, port: u16) -> io::Result<u16> {
    let wanted = port.saturating_sub(FIRST_PORT);
    for attempt in 0..ATTEMPTS {
        let port = FIRST_PORT + (wanted.wrapping_add(attempt)) % PORT_COUNT;
        match socket.bind(&SocketAddr::new(address, port).into()) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
            bound => return bound.map(|()| port),
        }
    }
    Err(io::ErrorKind::AddrInUse.into())
}
