//! A netlink socket that asks the kernel. It answers a request within `send`, so nothing here ever waits.

use std::io;
use std::marker::PhantomData;
use std::os::fd::{AsFd, BorrowedFd};

use rtnetlink::packet_core::{
    NLM_F_DUMP, NLM_F_DUMP_INTR, NLM_F_REQUEST, NetlinkDeserializable, NetlinkHeader, NetlinkMessage,
    NetlinkPayload, NetlinkSerializable,
};
use rtnetlink::sys::Socket;
use rtnetlink::sys::protocols::NETLINK_ROUTE;
use tracing::debug;

use super::{RouteNetlinkMessage, raw_messages};

/// The kernel makes no datagram of a dump larger than the buffer it is offered, nor than 32 KiB.
const BUFFER: usize = 64 * 1024;
/// How often a dump during which the kernel's tables changed is started again before it is taken as it is.
const DUMP_ATTEMPTS: u32 = 4;

/// What a socket asks and hears: the messages of one protocol.
pub trait Message: NetlinkSerializable + NetlinkDeserializable + Clone {
    /// Its number (`NETLINK_*`).
    const PROTOCOL: isize;

    /// One message, as far as it can be read; `None` for what is none.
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

/// One socket for requests.
pub struct RequestSocket<M = RouteNetlinkMessage> {
    socket: Socket,
    /// By which the kernel knows this socket.
    port: u32,
    sequence: u32,
    outgoing: Vec<u8>,
    incoming: Box<[u8]>,
    has_lost: bool,
    carries: PhantomData<M>,
}

impl<M: Message> RequestSocket<M> {
    /// # Errors
    /// The kernel's refusal of a socket.
    pub fn open() -> io::Result<Self> {
        Self::of(M::PROTOCOL)
    }

    /// One that the kernel answers with a refusal, whatever it is asked.
    #[cfg(feature = "test-support")]
    pub fn refused() -> io::Result<Self> {
        Self::of(rtnetlink::sys::protocols::NETLINK_USERSOCK)
    }

    fn of(protocol: isize) -> io::Result<Self> {
        let mut socket = Socket::new(protocol)?;
        let port = socket.bind_auto()?.port_number();
        // Kernels before 4.12 have no texts and older ones echo the request: both only cost the explanation.
        if let Err(error) = socket.set_cap_ack(true).and_then(|()| socket.set_ext_ack(true)) {
            debug!(%error, "no error texts from netlink");
        }
        let (outgoing, incoming) = (Vec::new(), vec![0; BUFFER].into());
        Ok(Self { socket, port, sequence: 0, outgoing, incoming, has_lost: false, carries: PhantomData })
    }

    /// The port from which requests come: it stands in the header of every notice of what they changed.
    pub fn port(&self) -> u32 {
        self.port
    }

    /// Has the kernel take the headers of dumps for filters. An old one does not, and tells everything.
    pub fn filter_dumps(&mut self) {
        if let Err(error) = self.socket.set_netlink_get_strict_chk(true) {
            debug!(%error, "dumps are not filtered");
        }
    }

    /// Puts a message behind those that wait to be sent; answers its sequence number, which follows that of the last one.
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

    /// Sends what waits, as one datagram.
    ///
    /// # Errors
    /// The kernel's refusal of the whole.
    pub fn send(&mut self) -> io::Result<()> {
        self.has_lost = false;
        let sent = self.socket.send(&self.outgoing, 0);
        self.outgoing.clear();
        sent.map(drop)
    }

    /// Whether answers to what was sent last were lost.
    pub fn has_lost(&self) -> bool {
        self.has_lost
    }

    /// The messages of one datagram that is there already.
    ///
    /// # Errors
    /// When there is none.
    pub fn receive(&mut self) -> io::Result<impl Iterator<Item = NetlinkMessage<M>>> {
        let received = loop {
            let mut space: &mut [u8] = &mut self.incoming;
            match self.socket.recv(&mut space, libc::MSG_DONTWAIT) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                // Some answers were lost for want of memory; those that are left still count.
                Err(error) if error.raw_os_error() == Some(libc::ENOBUFS) => self.has_lost = true,
                other => break other?,
            }
        };
        Ok(raw_messages(self.incoming.get(..received).unwrap_or_default()).filter_map(M::parse))
    }

    /// Asks for a whole table; one that this kernel does not have, as that of IPv6 rules with `ipv6.disable=1`, is empty.
    ///
    /// # Errors
    /// The kernel's refusal.
    pub fn dump(&mut self, request: &M) -> io::Result<Vec<M>> {
        let mut attempt = 1;
        loop {
            let (entries, consistent) = match self.dump_once(request.clone()) {
                Err(error) if is_for_want_of_support(&error) => (Vec::new(), true),
                other => other?,
            };
            if consistent || attempt == DUMP_ATTEMPTS {
                return Ok(entries);
            }
            attempt += 1;
        }
    }

    /// One dump, and whether the table stayed the same while it was read.
    fn dump_once(&mut self, request: M) -> io::Result<(Vec<M>, bool)> {
        let sequence = self.append(request, NLM_F_DUMP);
        self.send()?;
        let (mut entries, mut consistent) = (Vec::new(), true);
        loop {
            for message in self.receive()? {
                if message.header.sequence_number != sequence {
                    continue;
                }
                consistent &= message.header.flags & NLM_F_DUMP_INTR == 0;
                match message.payload {
                    NetlinkPayload::InnerMessage(entry) => entries.push(entry),
                    NetlinkPayload::Error(error) if error.code.is_some() => return Err(error.to_io()),
                    NetlinkPayload::Done(done) if done.code < 0 => {
                        return Err(io::Error::from_raw_os_error(-done.code));
                    }
                    NetlinkPayload::Done(_) => return Ok((entries, consistent)),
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

/// The kernel was built without it, or started without the family.
fn is_for_want_of_support(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EAFNOSUPPORT | libc::EOPNOTSUPP))
}

#[cfg(test)]
mod tests {
    use rtnetlink::packet_route::AddressFamily;
    use rtnetlink::packet_route::rule::RuleMessage;

    use super::*;

    #[test]
    fn a_table_that_the_kernel_does_not_have_is_empty() {
        let mut rules = RuleMessage::default();
        // No Linux of today has this family.
        rules.header.family = AddressFamily::Decnet;
        let request = RouteNetlinkMessage::GetRule(rules);
        let mut socket = RequestSocket::open().unwrap();
        let refused = socket.dump_once(request.clone()).unwrap_err();
        assert_eq!(refused.raw_os_error(), Some(libc::EAFNOSUPPORT));
        assert_eq!(socket.dump(&request).unwrap(), []);
    }
}
