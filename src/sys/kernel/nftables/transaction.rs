//! Atomic nftables transactions.

use std::io;

use netlink_packet_core::{NLM_F_ACK, NLM_F_REQUEST, NetlinkPayload};
use netlink_sys::Socket;
use netlink_sys::protocols::NETLINK_NETFILTER;
use nix::sys::socket::{setsockopt, sockopt::SndBufForce};
use tracing::debug;

use super::message::Message;
use crate::kernel::netlink::{
    HEADER, NetlinkError, ack_result, message_type, parse, raw_messages, send_error,
};

/// `NFNL_SUBSYS_NFTABLES`: the netfilter subsystem ID of nftables.
pub(crate) const NFTABLES: u16 = 10;
/// `NFNL_MSG_BATCH_BEGIN` and `NFNL_MSG_BATCH_END`.
const BEGIN: u16 = 16;
const END: u16 = 17;
/// Length of `struct nfgenmsg`, which follows the netlink header.
pub(crate) const FAMILY_HEADER: usize = 4;
/// Send buffer size. A transaction is one datagram, which takes 400 kB for 10,000 addresses.
const SEND_BUFFER: usize = 8 << 20;
/// Size of the buffer for nftables replies, each of which has only a header, an errno and an error text.
const BUFFER: usize = 64 * 1024;

/// A netlink socket for nftables transactions.
pub(crate) struct Transactions {
    socket: Socket,
    port: u32,
    sequence: u32,
    outgoing: Vec<u8>,
    incoming: Vec<u8>,
}

impl Transactions {
    /// Opens a netlink socket for nftables transactions. Fails if the kernel has no netfilter.
    pub(crate) fn new() -> io::Result<Self> {
        let mut socket = Socket::new(NETLINK_NETFILTER)?;
        let port = socket.bind_auto()?.port_number();
        if let Err(error) = socket.set_cap_ack(true).and_then(|()| socket.set_ext_ack(true)) {
            debug!(%error, "cannot enable extended netlink error messages");
        }
        if let Err(error) = setsockopt(&socket, SndBufForce, &SEND_BUFFER) {
            debug!(%error, "cannot enlarge the send buffer, so large nftables transactions will fail");
        }
        Ok(Self { socket, port, sequence: 0, outgoing: Vec::new(), incoming: Vec::with_capacity(BUFFER) })
    }

    /// The netlink port ID, which appears in the notifications of this socket's changes.
    pub(crate) fn port(&self) -> u32 {
        self.port
    }

    /// Applies `changes` in order, as one atomic nftables transaction.
    ///
    /// # Errors
    /// The first error that the kernel reports.
    pub(crate) fn commit(&mut self, changes: &[Message]) -> Result<(), NetlinkError> {
        self.send_batch(changes, true)
    }

    /// Lets the kernel validate `changes` without applying them, as `nft --check` does.
    ///
    /// # Errors
    /// The first error that the kernel reports.
    pub(crate) fn check(&mut self, changes: &[Message]) -> Result<(), NetlinkError> {
        self.send_batch(changes, false)
    }

    /// The kernel aborts a batch that has no end.
    fn send_batch(&mut self, changes: &[Message], has_end: bool) -> Result<(), NetlinkError> {
        let Some((last, others)) = changes.split_last() else { return Ok(()) };
        self.outgoing.clear();
        self.append(BEGIN, 0, 0, NFTABLES, &[]);
        for change in others {
            self.change(change, 0);
        }
        // The kernel reports every failure, but success only on request.
        self.change(last, NLM_F_ACK);
        let acknowledged = self.sequence;
        if has_end {
            self.append(END, 0, 0, NFTABLES, &[]);
        }
        self.socket.send(&self.outgoing, 0).map_err(|error| send_error(&error))?;
        self.read_result(acknowledged)
    }

    /// Sends a query, which takes microseconds where a transaction takes milliseconds.
    ///
    /// # Errors
    /// The queried object does not exist.
    pub(crate) fn query(&mut self, request: &Message) -> Result<(), NetlinkError> {
        self.outgoing.clear();
        self.change(request, NLM_F_ACK);
        self.socket.send(&self.outgoing, 0).map_err(|error| send_error(&error))?;
        self.read_result(self.sequence)
    }

    fn change(&mut self, change: &Message, flags: u16) {
        let kind = NFTABLES << 8 | change.kind;
        self.append(kind, change.flags | flags, change.family, 0, change.attributes.as_bytes());
    }

    fn append(&mut self, kind: u16, flags: u16, family: u8, resource: u16, attributes: &[u8]) {
        self.sequence = self.sequence.wrapping_add(1);
        let length = u32::try_from(HEADER + FAMILY_HEADER + attributes.len()).unwrap_or(u32::MAX);
        let sender = 0_u32;
        let version = 0;
        self.outgoing.extend(length.to_ne_bytes());
        self.outgoing.extend(kind.to_ne_bytes());
        self.outgoing.extend((flags | NLM_F_REQUEST).to_ne_bytes());
        self.outgoing.extend(self.sequence.to_ne_bytes());
        self.outgoing.extend(sender.to_ne_bytes());
        self.outgoing.extend([family, version]);
        self.outgoing.extend(resource.to_be_bytes());
        self.outgoing.extend(attributes);
    }

    /// Reads the replies that the kernel queued while it processed an nftables request, and returns the first
    /// error, if any.
    fn read_result(&mut self, acknowledged: u32) -> Result<(), NetlinkError> {
        let (mut failure, mut is_acknowledged) = (None, false);
        while let Some(received) = self.receive() {
            // The object that a query returns is not needed, and is no rtnetlink message.
            let is_ack = |message: &&[u8]| message_type(message) == Some(libc::NLMSG_ERROR as u16);
            for message in raw_messages(&self.incoming[..received]).filter(is_ack).filter_map(parse) {
                let NetlinkPayload::Error(ack) = message.payload else { continue };
                failure = failure.or(ack_result(&ack).err());
                is_acknowledged |= message.header.sequence_number == acknowledged;
            }
        }
        failure.map_or(if is_acknowledged { Ok(()) } else { Err(NetlinkError::NoAnswer) }, Err)
    }

    /// Reads one datagram without blocking.
    fn receive(&mut self) -> Option<usize> {
        loop {
            self.incoming.clear();
            match self.socket.recv(&mut self.incoming, libc::MSG_DONTWAIT) {
                Ok(received) => return Some(received),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.raw_os_error() == Some(libc::ENOBUFS) => {}
                Err(_) => return None,
            }
        }
    }
}
