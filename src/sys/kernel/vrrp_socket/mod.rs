//! The raw sockets that send and receive VRRP adverts: one receive socket per [`Listen`], and one send socket
//! per address family.

mod control;
mod filter;
mod receive_set;
mod receive_socket;
mod send_ipv4;
mod send_ipv6;
mod unwanted;

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use receive_set::ReceiveSet;
use send_ipv4::SendIpv4;
use send_ipv6::SendIpv6;
use socket2::{SockFilter, Socket};
use tracing::debug;
use vrrpd_model::units::{Instant, Vrid};
use vrrpd_proto::engine::Listen;
use vrrpd_proto::packet::{Datagram, DecodeError, authentication_header, ipv4_datagram};
use vrrpd_proto::vrrp::Transmission;

/// IP protocol number of VRRP (RFC 9568 §5.1.1.4).
const VRRP: i32 = 112;

/// IP protocol number of the authentication header (RFC 2402 §2).
const AUTHENTICATION_HEADER: i32 = authentication_header::PROTOCOL as i32;

/// TOS and traffic class of adverts: internetwork control, as in keepalived.
const INTERNETWORK_CONTROL: u8 = 0xc0;

/// All sockets that send and receive adverts.
pub struct VrrpSockets {
    receive: ReceiveSet,
    ipv4: SendIpv4,
    ipv6: Option<SendIpv6>,
}

/// A received packet.
#[derive(Debug)]
pub struct Received<'a> {
    /// The socket that received the packet.
    pub listen: Listen,
    pub contents: Contents<'a>,
    /// How long the packet was queued in the socket.
    pub waited: Duration,
}

/// The data that a raw socket delivers, which differs between IPv4 and IPv6.
#[derive(Debug)]
pub enum Contents<'a> {
    /// The packet with its IPv4 header.
    Ipv4(&'a [u8]),
    /// The VRRP message, with the IPv6 header fields from the control messages.
    Ipv6(Datagram<'a>),
}

impl<'a> Received<'a> {
    /// Returns the VRRP message with its IP header fields.
    ///
    /// # Errors
    /// See [`ipv4_datagram`].
    #[inline]
    pub fn datagram(&self) -> Result<Datagram<'a>, DecodeError> {
        let datagram = match self.contents {
            Contents::Ipv4(packet) => ipv4_datagram(packet)?,
            Contents::Ipv6(datagram) => datagram,
        };
        Ok(Datagram { waited: self.waited, ..datagram })
    }
}

impl VrrpSockets {
    /// Opens the send sockets. Must be called within the tokio runtime.
    ///
    /// # Errors
    /// The process lacks `CAP_NET_RAW` or is out of file descriptors. A host without IPv6 is not an error.
    pub fn new() -> io::Result<Self> {
        let ipv6 = match SendIpv6::new() {
            Err(error) if error.raw_os_error() == Some(libc::EAFNOSUPPORT) => None,
            other => Some(other?),
        };
        Ok(Self { receive: ReceiveSet::new()?, ipv4: SendIpv4::new()?, ipv6 })
    }

    /// Opens the receive socket for `listen`, unless it is already open.
    ///
    /// # Errors
    /// The interface is gone, the multicast group cannot be joined, or the process is out of file
    /// descriptors.
    pub fn listen(&mut self, listen: &Listen) -> io::Result<()> {
        self.receive.listen(listen)
    }

    /// Sets the buffer size of the receive socket for `listen`, if it is open.
    ///
    /// # Errors
    /// `setsockopt` failed.
    pub fn set_receive_buffer(&self, listen: &Listen, bytes: u32) -> io::Result<()> {
        self.receive.set_buffer(listen, bytes)
    }

    /// Sets the local VRIDs, so that a flood for any other VRID can be filtered. `None` disables filtering,
    /// as during a reload.
    //=> set_local_vrids
    pub fn want(&mut self, vrids: Option<BTreeSet<Vrid>>) {
        self.receive.want(vrids.map(unwanted::Wanted::of));
    }

    /// Closes the receive socket for `listen`. Its queued packets are lost.
    pub fn unlisten(&mut self, listen: &Listen) {
        self.receive.unlisten(listen);
    }

    /// Sends one advert without blocking.
    ///
    /// # Errors
    /// The kernel's error, including [`io::ErrorKind::WouldBlock`] for a full queue.
    /// [`io::ErrorKind::InvalidInput`] for mixed address families or an oversized advert.
    #[inline]
    pub fn send(&mut self, transmission: &Transmission) -> io::Result<()> {
        match (transmission.source, transmission.destination) {
            (IpAddr::V4(source), IpAddr::V4(destination)) => {
                self.ipv4.send(transmission, source, destination)
            }
            (IpAddr::V6(source), IpAddr::V6(destination)) => match &mut self.ipv6 {
                Some(ipv6) => ipv6.send(transmission, source, destination),
                None => Err(io::Error::from_raw_os_error(libc::EAFNOSUPPORT)),
            },
            _ => Err(io::ErrorKind::InvalidInput.into()),
        }
    }

    /// Has this thread wait until there may be a packet, until `deadline`, or until the runtime has something to do, which
    /// it answers. It may end before that.
    ///
    /// # Errors
    /// The kernel's refusal, which it has no reason for.
    #[inline]
    pub fn wait(&mut self, now: Instant, deadline: Instant) -> io::Result<bool> {
        self.receive.wait(now, deadline)
    }

    /// Whether the last wait has found a socket to be read.
    pub fn has_found(&self) -> bool {
        self.receive.has_found()
    }

    /// What came before this the last wait has found. Its caller may have run again much later.
    pub fn looked(&self) -> Instant {
        self.receive.looked()
    }

    /// The next packet in the sockets that the last wait has found, one of each.
    #[inline]
    pub fn receive_found(&mut self) -> Option<Received<'_>> {
        self.receive.receive_found()
    }

    /// Reads the next queued packet without blocking. The sockets are read round-robin.
    ///
    /// `None` means that every packet that arrived before the call has been returned.
    pub fn try_receive(&mut self) -> Option<Received<'_>> {
        self.receive.try_receive()
    }

    /// Takes the next receive socket that was closed because of repeated errors.
    pub fn take_broken(&mut self) -> Option<Listen> {
        self.receive.take_broken()
    }
}

/// Attaches a filter that drops everything, so that the receive buffer of a send socket does not fill up.
fn receive_nothing(socket: &Socket) -> io::Result<()> {
    const RETURN: u16 = (libc::BPF_RET | libc::BPF_K) as u16;
    if_known("SO_ATTACH_FILTER", socket.attach_filter(&[SockFilter::new(RETURN, 0, 0, 0)]))
}

/// Ignores the error from an optional socket option that this kernel does not support.
//=> ignore_unsupported
fn if_known(option: &str, set: io::Result<()>) -> io::Result<()> {
    match set {
        Err(error) if matches!(error.raw_os_error(), Some(libc::ENOPROTOOPT | libc::EOPNOTSUPP)) => {
            debug!("this kernel has no {option}");
            Ok(())
        }
        other => other,
    }
}
