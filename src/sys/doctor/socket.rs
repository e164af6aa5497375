//! A raw or packet socket that can tell whether it has lost packets.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use nix::errno::Errno;
use nix::sys::socket::{LinkAddr, recvfrom, setsockopt, sockopt};
use socket2::{Domain, Protocol, SockFilter, Socket, Type};
use vrrpd_model::units::{Family, IfIndex};

use crate::kernel::bpf::DROP;
use crate::kernel::sys::{Message, capture_address, enlarge_receive_buffer, get_option, receive};

/// Size of the kernel's receive buffer, enough for an advert from each of several thousand instances.
const RECEIVE_BUFFER: usize = 8 << 20;
/// Size of the read buffer, enough for an IPv6 advert with 255 addresses and an HMAC trailer.
const PACKET_SIZE: usize = 4352;
/// Maximum number of packets in one read, so that a flood on one socket does not starve the others.
const BATCH: usize = 256;

/// A packet from a packet socket.
pub(super) struct Frame<'a> {
    pub(super) interface: IfIndex,
    /// The direction and kind of destination (`PACKET_*`).
    pub(super) packet_type: u8,
    pub(super) ether_type: u16,
    /// The bytes after the link-layer header.
    pub(super) bytes: &'a [u8],
}

/// A nonblocking socket that receives on all interfaces.
pub(super) struct Receiver(Socket);

impl Receiver {
    /// Opens a packet socket for the frames that `filter` passes, in both directions.
    ///
    /// One socket serves all interfaces, because closing a packet socket takes milliseconds.
    pub(super) fn packet(filter: &[SockFilter]) -> io::Result<Self> {
        // With protocol 0 the socket receives nothing until it is bound.
        let socket = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), None)?;
        socket.attach_filter(filter)?;
        socket.bind(&capture_address(None))?;
        Self::with_large_buffer(socket)
    }

    /// Opens a raw socket for an IP protocol. It receives unicast, and every group that any socket has joined.
    pub(super) fn raw(family: Family, protocol: i32) -> io::Result<Self> {
        let domain = if family == Family::V4 { Domain::IPV4 } else { Domain::IPV6 };
        let socket = Socket::new(domain, Type::RAW.nonblocking(), Some(Protocol::from(protocol)))?;
        match family {
            Family::V4 => setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?,
            Family::V6 => setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?,
        }
        Self::with_large_buffer(socket)
    }

    fn with_large_buffer(socket: Socket) -> io::Result<Self> {
        enlarge_receive_buffer(&socket, RECEIVE_BUFFER)?;
        Ok(Self(socket))
    }

    /// Reads a batch from a packet socket. Returns whether more packets may be queued.
    pub(super) fn read_frames(&self, mut on_frame: impl FnMut(&Frame<'_>)) -> bool {
        read_batch(|buffer| {
            let (length, from) = recvfrom::<LinkAddr>(self.0.as_raw_fd(), buffer)?;
            if let Some(frame) = from.and_then(|from| frame(&from, buffer.get(..length)?)) {
                on_frame(&frame);
            }
            Ok(())
        })
    }

    /// Reads a batch from a raw socket. Returns whether more packets may be queued.
    pub(super) fn read_packets(&self, mut on_packet: impl FnMut(&Message, &[u8])) -> bool {
        read_batch(|buffer| {
            let message = receive(&self.0, buffer)?;
            on_packet(&message, buffer.get(..message.length).unwrap_or_default());
            Ok(())
        })
    }

    /// Stops receiving, and keeps the queued packets. Returns whether it succeeded, so that reading them all will end.
    pub(super) fn stop(&self) -> bool {
        self.0.attach_filter(&[DROP]).is_ok()
    }

    /// Whether the kernel has dropped a packet because the receive buffer was full. Needs Linux 4.12.
    pub(super) fn has_overflowed(&self) -> bool {
        const DROPS: usize = libc::SK_MEMINFO_DROPS as usize;
        let mut counters = [[0; size_of::<u32>()]; DROPS + 1];
        get_option(&self.0, libc::SOL_SOCKET, libc::SO_MEMINFO, counters.as_flattened_mut()).is_ok()
            && u32::from_ne_bytes(counters[DROPS]) > 0
    }
}

impl AsFd for Receiver {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

fn read_batch(mut read_one: impl FnMut(&mut [u8]) -> nix::Result<()>) -> bool {
    let mut buffer = [0; PACKET_SIZE];
    let mut has_received = false;
    for _ in 0..BATCH {
        match read_one(&mut buffer) {
            Ok(()) => has_received = true,
            Err(Errno::EAGAIN) => return false,
            // For example, a link went down; the error is reported only once.
            Err(_) => {}
        }
    }
    has_received
}

fn frame<'a>(from: &LinkAddr, bytes: &'a [u8]) -> Option<Frame<'a>> {
    let interface = IfIndex::new(u32::try_from(from.ifindex()).ok()?)?;
    Some(Frame { interface, packet_type: from.pkttype(), ether_type: u16::from_be(from.protocol()), bytes })
}
