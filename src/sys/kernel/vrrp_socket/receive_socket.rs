//! One raw socket that receives VRRP packets, with its options, group membership and flood filter.

use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, recv, setsockopt, sockopt};
use socket2::{Domain, InterfaceIndexOrAddress, Protocol, Socket, Type};
use tracing::debug;
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::engine::{Listen, ListenTo};
use vrrpd_proto::packet::Datagram;

use super::filter::filter;
use super::options::{AUTHENTICATION_HEADER, VRRP, ignore_unsupported};
use super::received::{Contents, Received};
use super::send_ipv6::scope;
use super::unwanted::{self, FloodDetector, Wanted};
use crate::kernel::sys::{Message, receive};
use crate::kernel::{clock, device};

/// Maximum number of packets to discard that a new socket received before it was bound.
const MAX_STRAYS: usize = 1000;

/// A raw socket that receives the packets described by one [`Listen`].
pub(super) struct ReceiveSocket {
    socket: Socket,
    pub(super) listen: Listen,
    /// Number of consecutive receive errors. The socket is closed after too many.
    pub(super) errors: u32,
    flood: FloodDetector,
    /// Whether the BPF filter that drops a flood of unwanted packets is attached.
    is_filtered: bool,
}

/// The metadata of a received packet.
#[derive(Clone, Copy)]
pub(super) struct Arrival {
    pub(super) length: usize,
    /// Time between the kernel's receive timestamp and the read.
    pub(super) waited: Duration,
    pub(super) header: Header,
}

/// Where the IP header fields of a received packet are found.
#[derive(Clone, Copy)]
pub(super) enum Header {
    /// The packet is IPv4, so its IP header is at the start of the received bytes.
    Ipv4,
    /// The IPv6 header fields, taken from control messages.
    Ipv6 { source: Ipv6Addr, destination: Ipv6Addr, hop_limit: Option<u8> },
}

impl Arrival {
    #[inline]
    pub(super) fn with_bytes(self, listen: Listen, bytes: &[u8]) -> Received<'_> {
        let contents = match self.header {
            Header::Ipv4 => Contents::Ipv4(bytes),
            Header::Ipv6 { source, destination, hop_limit } => Contents::Ipv6(Datagram {
                hop_limit,
                ..Datagram::new(source.into(), destination.into(), bytes)
            }),
        };
        Received { listen, contents, waited: self.waited }
    }
}

impl ReceiveSocket {
    pub(super) fn open(listen: Listen) -> io::Result<Self> {
        let address = match listen.to {
            ListenTo::Group(group) => group,
            ListenTo::Unicast => listen.family.unspecified(),
        };
        let protocol = Protocol::from(if listen.uses_ah { AUTHENTICATION_HEADER } else { VRRP });
        let domain = if address.is_ipv4() { Domain::IPV4 } else { Domain::IPV6 };
        let socket = Socket::new(domain, Type::RAW.nonblocking(), Some(protocol))?;

        match address {
            IpAddr::V4(_) => prepare_v4(&socket)?,
            IpAddr::V6(_) => prepare_v6(&socket)?,
        }
        if listen.to == ListenTo::Unicast && listen.family == Family::V6 {
            socket.attach_filter(&filter(listen, None))?;
        }
        // Without kernel timestamps, a packet counts as having arrived when it is read.
        let stamped = setsockopt(&socket, sockopt::ReceiveTimestampns, &true);
        ignore_unsupported("SO_TIMESTAMPNS", stamped.map_err(io::Error::from))?;

        bind(&socket, address, listen.interface)?;
        let socket = Self { socket, listen, errors: 0, flood: FloodDetector::NONE, is_filtered: false };
        socket.discard_strays();
        if let ListenTo::Group(group) = listen.to {
            join_group(&socket.socket, listen.interface, group)?;
        }
        Ok(socket)
    }

    /// Reads one packet into `buffer` without blocking.
    #[inline]
    pub(super) fn receive(&self, buffer: &mut [u8]) -> nix::Result<Arrival> {
        let Message { length, source, destination, hop_limit, timestamp, .. } =
            receive(&self.socket, buffer)?;
        let waited = match timestamp {
            Some(timestamp) => clock::unix_time().saturating_sub(timestamp),
            None => Duration::ZERO,
        };

        let header = match self.listen.family {
            Family::V4 => Header::Ipv4,
            Family::V6 => Header::Ipv6 {
                source: ipv6_or_unspecified(source),
                destination: ipv6_or_unspecified(destination),
                hop_limit,
            },
        };
        Ok(Arrival { length, waited, header })
    }

    /// Counts a received packet that has an unknown VRID or a wrong checksum, and attaches a BPF filter to
    /// the socket if there are too many. Returns whether this call attached the filter.
    #[inline]
    pub(super) fn detect_flood(&mut self, packet: &[u8], arrival: &Arrival, wanted: &Wanted) -> bool {
        if self.is_filtered {
            return false;
        }
        let Some(vrid) = unwanted::vrid(self.listen, packet) else { return false };

        let unwanted_packets = if wanted.has(vrid) {
            self.flood.sample_checksum(|| arrival.with_bytes(self.listen, packet))
        } else {
            1
        };
        if unwanted_packets > 0 && self.flood.record(clock::now(), unwanted_packets) {
            self.is_filtered = self.set_filter(Some(wanted));
        }
        self.is_filtered
    }

    pub(super) fn remove_flood_filter(&mut self) {
        if self.is_filtered {
            self.is_filtered = !self.set_filter(None);
        }
    }

    fn set_filter(&self, only: Option<&Wanted>) -> bool {
        if let Err(error) = self.socket.attach_filter(&filter(self.listen, only)) {
            debug!(listen = ?self.listen, %error, "cannot replace the socket filter");
            return false;
        }
        true
    }

    /// Sets `SO_RCVBUF`. The kernel enforces a minimum and doubles the value for its bookkeeping.
    pub(super) fn set_buffer(&self, bytes: u32) -> io::Result<()> {
        self.socket.set_recv_buffer_size(usize::try_from(bytes).unwrap_or(usize::MAX))
    }

    /// Discards the packets that arrived before the socket was bound, which may be from any interface.
    fn discard_strays(&self) {
        for _ in 0..MAX_STRAYS {
            if recv(self.socket.as_raw_fd(), &mut [0; 1], MsgFlags::MSG_DONTWAIT) == Err(Errno::EAGAIN) {
                break;
            }
        }
    }
}

impl AsFd for ReceiveSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

#[inline]
fn ipv6_or_unspecified(address: Option<IpAddr>) -> Ipv6Addr {
    match address {
        Some(IpAddr::V6(address)) => address,
        Some(IpAddr::V4(_)) | None => Ipv6Addr::UNSPECIFIED,
    }
}

pub(crate) fn join_group(socket: &Socket, interface: Option<IfIndex>, group: IpAddr) -> io::Result<()> {
    let index = interface.map_or(0, IfIndex::get);
    match group {
        IpAddr::V4(group) => socket.join_multicast_v4_n(&group, &InterfaceIndexOrAddress::Index(index)),
        IpAddr::V6(group) => socket.join_multicast_v6(&group, index),
    }
}

fn prepare_v4(socket: &Socket) -> io::Result<()> {
    // Otherwise an unbound socket would receive the groups that other sockets have joined.
    ignore_unsupported("IP_MULTICAST_ALL", socket.set_multicast_all_v4(false))?;
    ignore_unsupported("IP_FREEBIND", socket.set_freebind_v4(true))
}

fn prepare_v6(socket: &Socket) -> io::Result<()> {
    // These options need Linux 4.20 and 4.15.
    ignore_unsupported("IPV6_MULTICAST_ALL", socket.set_multicast_all_v6(false))?;
    ignore_unsupported("IPV6_FREEBIND", socket.set_freebind_v6(true))?;
    // The hop limit and the destination address are needed to validate adverts.
    socket.set_recv_hoplimit_v6(true)?;
    setsockopt(socket, sockopt::Ipv6RecvPacketInfo, &true)?;
    Ok(())
}

fn bind(socket: &Socket, address: IpAddr, interface: Option<IfIndex>) -> io::Result<()> {
    if let Some(interface) = interface {
        bind_device(socket, interface)?;
    }
    let address = match address {
        IpAddr::V4(_) => SocketAddr::new(address, 0),
        IpAddr::V6(address) => SocketAddrV6::new(address, 0, 0, scope(address, interface)).into(),
    };
    socket.bind(&address.into())
}

/// Binds the socket to an interface. `SO_BINDTODEVICE` takes a name, so this repeats if the interface was
/// renamed meanwhile.
fn bind_device(socket: &Socket, interface: IfIndex) -> io::Result<()> {
    let mut name = device::name(interface)?;
    loop {
        socket.bind_device(Some(name.as_bytes()))?;
        let after = device::name(interface)?;
        if after == name {
            return Ok(());
        }
        name = after;
    }
}
