//! The packet socket that shows forwarded segments: to the new master as it sends them, and to a draining node ahead of its
//! own firewall.

use std::io::{self, IoSliceMut};
use std::os::fd::AsRawFd;
use std::time::Duration;

use nix::cmsg_space;
use nix::sys::socket::{ControlMessageOwned, LinkAddr, MsgFlags, recvmsg, setsockopt, sockopt};
use nix::sys::time::TimeSpec;
use socket2::{Domain, SockFilter, Socket, Type};
use tracing::debug;
use vrrpd_model::units::{Family, IfIndex, MacAddr};

use super::ruleset::FORWARDED_TTL;
use super::segment::Segment;
use crate::kernel::bpf::{DROP, IF_EQUAL, LOAD_BYTE, load_metadata, operation, pass_first, step};
use crate::kernel::sys::{
    capture_address, enlarge_receive_buffer, ether_type, ignore_outgoing, packet_address,
};

const IPV4_TTL: u32 = 8;
const IPV6_HOP_LIMIT: u32 = 7;
/// Enough for an IPv4 header with options, and a TCP header without.
const CAPTURE_LENGTH: usize = 80;
/// These limit the cost on a busy host, where the kernel drops the excess without copying it.
const RECEIVE_BUFFER: usize = 2 << 20;
const MAX_PACKETS_PER_READ: usize = 5000;

/// Returns the filter for the IP packets of `packet_type` that have the TTL of a forwarded segment.
fn filter(packet_type: u8) -> [SockFilter; 11] {
    [
        load_metadata(libc::SKF_AD_PKTTYPE),
        operation(IF_EQUAL, 0, 8, packet_type.into()),
        load_metadata(libc::SKF_AD_PROTOCOL),
        operation(IF_EQUAL, 0, 2, libc::ETH_P_IP as u32),
        step(LOAD_BYTE, IPV4_TTL),
        operation(IF_EQUAL, 3, 4, FORWARDED_TTL as u32),
        operation(IF_EQUAL, 0, 3, libc::ETH_P_IPV6 as u32),
        step(LOAD_BYTE, IPV6_HOP_LIMIT),
        operation(IF_EQUAL, 0, 1, FORWARDED_TTL as u32),
        pass_first(CAPTURE_LENGTH as u32),
        DROP,
    ]
}

/// A segment, with where and when it has arrived.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrival {
    pub(super) segment: Segment,
    pub(super) interface: IfIndex,
    pub(super) sender: MacAddr,
    /// The time since the Unix epoch.
    pub(super) at: Duration,
}

/// Dropping it blocks for milliseconds.
pub(super) struct SegmentTap(Socket);

impl SegmentTap {
    /// Shows the segments that arrive for this host.
    pub(super) fn open_incoming() -> io::Result<Self> {
        Self::open(libc::PACKET_HOST)
    }

    /// Shows the segments that this host forwards.
    pub(super) fn open_outgoing() -> io::Result<Self> {
        Self::open(libc::PACKET_OUTGOING)
    }

    fn open(packet_type: u8) -> io::Result<Self> {
        let socket = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), None)?;
        if packet_type != libc::PACKET_OUTGOING {
            ignore_outgoing(&socket)?;
        }
        socket.attach_filter(&filter(packet_type))?;
        setsockopt(&socket, sockopt::ReceiveTimestampns, &true)?;
        enlarge_receive_buffer(&socket, RECEIVE_BUFFER)?;
        socket.bind(&capture_address(None))?;
        Ok(Self(socket))
    }

    /// Returns the segments that have arrived since the last call. On a busy host, they are only a sample.
    pub(super) fn read(&self) -> Vec<Arrival> {
        let mut arrivals = Vec::new();
        for _ in 0..MAX_PACKETS_PER_READ {
            let Ok(arrival) = self.receive() else { break };
            arrivals.extend(arrival);
        }
        arrivals
    }

    fn receive(&self) -> nix::Result<Option<Arrival>> {
        let mut packet = [0; CAPTURE_LENGTH];
        let mut control = cmsg_space!(TimeSpec);
        let mut parts = [IoSliceMut::new(&mut packet)];
        let message =
            recvmsg::<LinkAddr>(self.0.as_raw_fd(), &mut parts, Some(&mut control), MsgFlags::empty())?;

        let Some(ControlMessageOwned::ScmTimestampns(at)) = message.cmsgs()?.next() else { return Ok(None) };
        let Some(from) = message.address else { return Ok(None) };
        let length = message.bytes;
        Ok(packet.get(..length).and_then(|packet| Arrival::parse(packet, from, at.into())))
    }

    /// Sends a segment back to the new master. That node forwards no segment twice, so it answers with a reset, over a
    /// route that works.
    pub(super) fn send_back(&self, arrival: &Arrival) {
        let Some(packet) = arrival.segment.to_packet() else { return };
        let family = Family::of(arrival.segment.connection.local.ip());
        let to = packet_address(arrival.interface, ether_type(family), arrival.sender);
        if let Err(error) = self.0.send_to(&packet, &to) {
            debug!(to = %arrival.sender, %error, "cannot return a segment to the new master");
        }
    }
}

impl Arrival {
    fn parse(packet: &[u8], from: LinkAddr, at: Duration) -> Option<Self> {
        Some(Self {
            segment: Segment::parse(packet)?,
            interface: IfIndex::new(u32::try_from(from.ifindex()).ok()?)?,
            sender: MacAddr(from.addr()?),
            at,
        })
    }
}
