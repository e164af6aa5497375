//! A packet as a raw VRRP socket delivers it.

use std::time::Duration;

use vrrpd_proto::engine::Listen;
use vrrpd_proto::packet::{Datagram, DecodeError, ipv4_datagram};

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
    /// Returns the received VRRP message with the fields of its IP header.
    ///
    /// # Errors
    /// The IPv4 header is invalid; see [`ipv4_datagram`].
    #[inline]
    pub fn datagram(&self) -> Result<Datagram<'a>, DecodeError> {
        let datagram = match self.contents {
            Contents::Ipv4(packet) => ipv4_datagram(packet)?,
            Contents::Ipv6(datagram) => datagram,
        };
        Ok(Datagram { waited: self.waited, ..datagram })
    }
}
