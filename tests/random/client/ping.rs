//! Sends echo requests to a VIP, and identifies the replying node by its TTL.

use std::io::{self, IoSliceMut};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd as _;

use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg, setsockopt, sockopt};
use socket2::{Domain, Protocol, Socket, Type};

use crate::topology::Node;

const ECHO_REQUEST_V4: u8 = 8;
const ECHO_REQUEST_V6: u8 = 128;

/// Each VIP has its own socket, because requests that wait for address resolution fill the send buffer.
pub(super) struct Ping {
    vip: IpAddr,
    socket: Socket,
    sequence: u16,
}

impl Ping {
    pub(super) fn new(vip: IpAddr) -> io::Result<Self> {
        let socket;
        if vip.is_ipv4() {
            socket = Socket::new(Domain::IPV4, Type::DGRAM.nonblocking(), Some(Protocol::ICMPV4))?;
            setsockopt(&socket, sockopt::Ipv4RecvTtl, &true)?;
        } else {
            socket = Socket::new(Domain::IPV6, Type::DGRAM.nonblocking(), Some(Protocol::ICMPV6))?;
            setsockopt(&socket, sockopt::Ipv6RecvHopLimit, &true)?;
        }
        Ok(Self { vip, socket, sequence: 0 })
    }

    pub(super) fn send(&mut self) {
        self.sequence = self.sequence.wrapping_add(1);
        let kind = if self.vip.is_ipv4() { ECHO_REQUEST_V4 } else { ECHO_REQUEST_V6 };
        let [high, low] = self.sequence.to_be_bytes();
        // The kernel fills in the checksum and the identifier.
        let request = [kind, 0, 0, 0, 0, 0, high, low];
        let _counts_as_unanswered = self.socket.send_to(&request, &SocketAddr::new(self.vip, 0).into());
    }

    /// Returns the node that has replied to the latest request, and discards late replies to earlier ones.
    pub(super) fn receive(&self) -> Option<Node> {
        loop {
            let mut reply = [0; 8];
            let mut buffers = [IoSliceMut::new(&mut reply)];
            let mut control = nix::cmsg_space!(i32);
            let message =
                recvmsg::<()>(self.socket.as_raw_fd(), &mut buffers, Some(&mut control), MsgFlags::empty())
                    .ok()?;
            if let Some(ControlMessageOwned::Ipv4Ttl(ttl) | ControlMessageOwned::Ipv6HopLimit(ttl)) =
                message.cmsgs().ok()?.next()
                && reply[6..] == self.sequence.to_be_bytes()
            {
                return Node::ALL.into_iter().find(|node| node.ttl() == ttl);
            }
        }
    }
}
