//! A netlink socket for requests. The kernel replies during `send`, so no call blocks.

use std::io;
use std::marker::PhantomData;
use std::os::fd::{AsFd, BorrowedFd};

use netlink_packet_core::{
    NLM_F_DUMP, NLM_F_DUMP_INTR, NLM_F_REQUEST, NetlinkDeserializable, NetlinkHeader, NetlinkMessage,
    NetlinkPayload, NetlinkSerializable,
};
use netlink_sys::Socket;
use netlink_sys::protocols::NETLINK_ROUTE;
use tracing::debug;

use super::{RouteNetlinkMessage, raw_messages};

/// Receive buffer size. The kernel limits a dump datagram to the size of the reader's buffer and to 32 KiB.
const BUFFER: usize = 64 * 1024;
/// Maximum attempts at a netlink dump that concurrent changes interrupt. After the last, the inconsistent
/// result is used.
const DUMP_ATTEMPTS: u32 = 4;

/// The message type of one netlink protocol.
pub trait Message: NetlinkSerializable + NetlinkDeserializable + Clone {
    /// The protocol number (`NETLINK_*`).
    const PROTOCOL: isize;

    /// Parses one netlink message. Returns `None` if it is invalid.
    fn parse(message: &[u8]) -> Option<NetlinkMessage<Self>> {
        NetlinkMessage::deserialize(message).ok()
    }
}

impl Message for RouteNetlinkMessage {
    const PROTOCOL: isize = NETLINK_ROUTE;

    fn parse(message: &[u8]) -> Option<NetlinkMessage<Self>> {
        super::parse(message)
    }
}

/// A netlink socket for requests and dumps.
pub struct RequestSocket<M = RouteNetlinkMessage> {
    socket: Socket,
    /// The netlink port ID of this socket.
    port: u32,
    sequence: u32,
    outgoing: Vec<u8>,
    /// The last datagram. The buffer is not initialized, so pages that no datagram has reached are not resident.
    incoming: Vec<u8>,
    has_lost: bool,
    message_type: PhantomData<M>,
}

impl<M: Message> RequestSocket<M> {
    /// Opens a socket for the protocol of `M`.
    ///
    /// # Errors
    /// The socket cannot be created or bound.
    pub fn open() -> io::Result<Self> {
        Self::with_protocol(M::PROTOCOL)
    }

    /// Opens a socket on which every request fails, for tests.
    #[doc(hidden)]
    pub fn refused() -> io::Result<Self> {
        Self::with_protocol(netlink_sys::protocols::NETLINK_USERSOCK)
    }

    fn with_protocol(protocol: isize) -> io::Result<Self> {
        let mut socket = Socket::new(protocol)?;
        let port = socket.bind_auto()?.port_number();
        // Kernels before 4.12 lack extended ACKs, and older ones echo the request. Only the error text is
        // lost.
        if let Err(error) = socket.set_cap_ack(true).and_then(|()| socket.set_ext_ack(true)) {
            debug!(%error, "Cannot enable extended netlink error messages");
        }
        let (outgoing, incoming) = (Vec::new(), Vec::with_capacity(BUFFER));
        Ok(Self { socket, port, sequence: 0, outgoing, incoming, has_lost: false, message_type: PhantomData })
    }

    /// The socket's port ID. It appears in the header of each notification about a change that this socket
    /// requested.
    pub fn port(&self) -> u32 {
        self.port
    }

    /// Enables strict checking, so that the kernel filters dumps by the request header. Old kernels return
    /// everything.
    pub fn filter_dumps(&mut self) {
        if let Err(error) = self.socket.set_netlink_get_strict_chk(true) {
            debug!(%error, "Cannot enable strict checking on the netlink socket; dumps are not filtered");
        }
    }

    /// Queues a message for the next [`Self::send`] and returns its sequence number. Sequence numbers are
    /// consecutive.
    pub fn append(&mut self, request: M, flags: u16) -> u32 {
        self.sequence = self.sequence.wrapping_add(1);
        let mut header = NetlinkHeader::default();
        header.flags = NLM_F_REQUEST | flags;
        header.sequence_number = self.sequence;
        let mut message = NetlinkMessage::new(header, NetlinkPayload::InnerMessage(request));
        message.finalize();
        let start = self.outgoing.len();
        self.outgoing.resize(start + message.buffer_len().next_multiple_of(4), 0);
        message.serialize(&mut self.outgoing[start..]);
        self.sequence
    }

    /// Sends the queued messages as one datagram.
    ///
    /// # Errors
    /// The kernel rejects the datagram.
    pub fn send(&mut self) -> io::Result<()> {
        self.has_lost = false;
        let sent = self.socket.send(&self.outgoing, 0);
        self.outgoing.clear();
        sent.map(drop)
    }

    /// Whether replies to the last [`Self::send`] were dropped because the receive buffer overflowed.
    pub fn has_lost(&self) -> bool {
        self.has_lost
    }

    /// Receives one datagram without blocking and returns its messages.
    ///
    /// # Errors
    /// No datagram is pending.
    pub fn receive(&mut self) -> io::Result<impl Iterator<Item = NetlinkMessage<M>>> {
        self.incoming.clear();
        let received = loop {
            match self.socket.recv(&mut self.incoming, libc::MSG_DONTWAIT) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                // Some replies were dropped for lack of buffer space. The remaining ones are still valid.
                Err(error) if error.raw_os_error() == Some(libc::ENOBUFS) => self.has_lost = true,
                other => break other?,
            }
        };
        Ok(raw_messages(self.incoming.get(..received).unwrap_or_default()).filter_map(M::parse))
    }

    /// Dumps a table. A table that the kernel does not support, such as IPv6 rules with `ipv6.disable=1`, is
    /// returned as empty.
    ///
    /// # Errors
    /// The kernel rejects the request.
    pub fn dump(&mut self, request: &M) -> io::Result<Vec<M>> {
        let mut attempt = 1;
        loop {
            let mut entries = Vec::new();
            let consistent = self.visit(request.clone(), |entry| entries.push(entry))?;
            if consistent || attempt == DUMP_ATTEMPTS {
                return Ok(entries);
            }
            attempt += 1;
        }
    }

    /// Like [`Self::dump`], but passes each entry to `visit` instead of collecting them, and makes one attempt. Returns
    /// false if the table changed while it was being read.
    ///
    /// # Errors
    /// The kernel rejects the request.
    pub fn visit(&mut self, request: M, visit: impl FnMut(M)) -> io::Result<bool> {
        match self.dump_once(request, visit) {
            Err(error) if is_unsupported(&error) => Ok(true),
            other => other,
        }
    }

    fn dump_once(&mut self, request: M, mut visit: impl FnMut(M)) -> io::Result<bool> {
        let sequence = self.append(request, NLM_F_DUMP);
        self.send()?;
        let mut consistent = true;
        loop {
            for message in self.receive()? {
                if message.header.sequence_number != sequence {
                    continue;
                }
                consistent &= message.header.flags & NLM_F_DUMP_INTR == 0;
                match message.payload {
                    NetlinkPayload::InnerMessage(entry) => visit(entry),
                    NetlinkPayload::Error(error) if error.code.is_some() => return Err(error.to_io()),
                    NetlinkPayload::Done(done) if done.code < 0 => {
                        return Err(io::Error::from_raw_os_error(-done.code));
                    }
                    NetlinkPayload::Done(_) => return Ok(consistent),
                    _ => {}
                }
            }
        }
    }
}

impl<M> AsFd for RequestSocket<M> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// Whether the error means that the kernel was built or booted without the feature or address family.
fn is_unsupported(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EAFNOSUPPORT | libc::EOPNOTSUPP))
}

#[cfg(test)]
mod tests {
    use netlink_packet_route::AddressFamily;
    use netlink_packet_route::rule::RuleMessage;

    use super::*;

    #[test]
    fn a_table_that_the_kernel_does_not_have_is_empty() {
        let mut rules = RuleMessage::default();
        // No current kernel supports DECnet.
        rules.header.family = AddressFamily::Decnet;
        let request = RouteNetlinkMessage::GetRule(rules);
        let mut socket = RequestSocket::open().unwrap();
        let refused = socket.dump_once(request.clone(), drop).unwrap_err();
        assert_eq!(refused.raw_os_error(), Some(libc::EAFNOSUPPORT));
        assert_eq!(socket.dump(&request).unwrap(), []);
    }
}
