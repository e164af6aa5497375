//! Synchronous netlink requests: batched changes with one result each, queries and dumps.

use std::io;

use netlink_packet_core::{ErrorMessage, NLM_F_ACK, NetlinkPayload};
use nix::errno::Errno;
use vrrpd_host::netlink::{
    HEADER, Message, RequestSocket, RouteNetlinkMessage, request_addresses, request_links,
};
use vrrpd_model::config::ReceiveBuffer;
use vrrpd_proto::track::{Link, LinkAddress};

use super::attributes::attribute;
use super::buffer::set_receive_buffer;
use super::convert::{address_of, link_of};

/// Maximum number of messages per datagram. Larger batches are no faster, and the replies must fit the
/// receive buffer.
pub(crate) const BATCH: usize = 100;

/// `NLMSGERR_ATTR_MSG`: the attribute with the kernel's error text.
const ERROR_TEXT: u16 = 1;

/// Why a netlink request failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NetlinkError {
    /// The kernel rejected the netlink request with this errno. `text` is its explanation (extended ACK), if any.
    #[error("{}{}", io::Error::from_raw_os_error(*errno), text.as_ref().map(|text| format!(": {text}")).unwrap_or_default())]
    Errno { errno: i32, text: Option<String> },
    /// The kernel's reply was lost, so the outcome of the netlink request is unknown.
    #[error("no reply from the kernel")]
    NoAnswer,
}

impl NetlinkError {
    /// Whether the kernel rejected the request with this errno.
    pub(crate) fn is(&self, expected: Errno) -> bool {
        matches!(self, Self::Errno { errno, .. } if *errno == expected as i32)
    }
}

/// A netlink socket for synchronous requests.
pub(crate) struct Requests<M = RouteNetlinkMessage>(RequestSocket<M>);

impl<M: Message> Requests<M> {
    pub(crate) fn new() -> io::Result<Self> {
        RequestSocket::open().map(Self)
    }

    /// A socket on which every request fails.
    #[cfg(test)]
    pub(crate) fn refused() -> io::Result<Self> {
        RequestSocket::refused().map(Self)
    }

    pub(crate) fn port(&self) -> u32 {
        self.0.port()
    }

    pub(crate) fn set_receive_buffer(&self, wanted: ReceiveBuffer) {
        set_receive_buffer(&self.0, wanted);
    }

    /// Makes the kernel filter dumps by the fields of the request; see [`RequestSocket::filter_dumps`].
    pub(crate) fn filter_dumps(&mut self) {
        self.0.filter_dumps();
    }

    /// Dumps a whole kernel table.
    pub(crate) fn dump(&mut self, request: &M) -> io::Result<Vec<M>> {
        self.0.dump(request)
    }

    /// Sends the requests in batches, and returns their results in the same order.
    pub(crate) fn perform(
        &mut self,
        requests: impl Iterator<Item = M>,
        flags: u16,
    ) -> Vec<Result<(), NetlinkError>> {
        self.perform_each(requests.map(|request| (request, flags)))
    }

    /// Sends one netlink request and returns its result.
    pub(crate) fn perform_one(&mut self, request: M, flags: u16) -> Result<(), NetlinkError> {
        self.perform(std::iter::once(request), flags).pop().unwrap_or(Err(NetlinkError::NoAnswer))
    }

    /// Sends netlink requests in batches, each with its own flags, and returns their results in the same order.
    pub(crate) fn perform_each(
        &mut self,
        requests: impl Iterator<Item = (M, u16)>,
    ) -> Vec<Result<(), NetlinkError>> {
        let (mut requests, mut results) = (requests.peekable(), Vec::new());
        loop {
            let (mut first, mut count) = (None, 0);
            while count < BATCH
                && let Some((request, flags)) = requests.next()
            {
                count += 1;
                // The kernel processes requests in order and reports errors even without `NLM_F_ACK`.
                let is_last = count == BATCH || requests.peek().is_none();
                let sequence = self.0.append(request, flags | if is_last { NLM_F_ACK } else { 0 });
                first.get_or_insert(sequence);
            }
            let Some(first) = first else { return results };
            results.extend(self.exchange(first, count));
        }
    }

    /// Sends a query that has a single reply.
    ///
    /// # Errors
    /// The kernel's error, such as ENODEV for an interface that does not exist.
    pub(crate) fn get(&mut self, request: M) -> io::Result<M> {
        let sequence = self.0.append(request, 0);
        self.0.send()?;
        loop {
            for message in self.0.receive()? {
                match message.payload {
                    _ if message.header.sequence_number != sequence => {}
                    NetlinkPayload::InnerMessage(found) => return Ok(found),
                    NetlinkPayload::Error(error) => return Err(error.to_io()),
                    _ => {}
                }
            }
        }
    }

    /// Sends `count` buffered netlink requests, whose sequence numbers start at `first`, and returns their results.
    fn exchange(&mut self, first: u32, count: usize) -> Vec<Result<(), NetlinkError>> {
        if let Err(error) = self.0.send() {
            return vec![Err(send_error(&error)); count];
        }
        let mut results = vec![None; count];
        while results.last().is_some_and(Option::is_none) {
            let Ok(received) = self.0.receive() else { break };
            for message in received {
                let index = message.header.sequence_number.wrapping_sub(first) as usize;
                if let (NetlinkPayload::Error(error), Some(result)) =
                    (message.payload, results.get_mut(index))
                {
                    *result = Some(ack_result(&error));
                }
            }
        }
        let is_whole = !self.0.has_lost() && results.last().is_some_and(Option::is_some);
        let unacknowledged = if is_whole { Ok(()) } else { Err(NetlinkError::NoAnswer) };
        results.into_iter().map(|result| result.unwrap_or_else(|| unacknowledged.clone())).collect()
    }
}

impl Requests {
    /// Dumps all interfaces of this network namespace.
    pub(crate) fn links(&mut self) -> io::Result<Vec<Link>> {
        let link = |entry: &_| match entry {
            RouteNetlinkMessage::NewLink(message) => link_of(message),
            _ => None,
        };
        Ok(self.dump(&request_links())?.iter().filter_map(link).collect())
    }

    /// Dumps all IP addresses of this network namespace, in the kernel's order.
    pub(crate) fn addresses(&mut self) -> io::Result<Vec<LinkAddress>> {
        let address = |entry: &_| match entry {
            RouteNetlinkMessage::NewAddress(message) => address_of(message),
            _ => None,
        };
        Ok(self.dump(&request_addresses())?.iter().filter_map(address).collect())
    }
}

/// Converts the I/O error from sending a netlink request to a [`NetlinkError`].
pub(crate) fn send_error(error: &io::Error) -> NetlinkError {
    error.raw_os_error().map_or(NetlinkError::NoAnswer, |errno| NetlinkError::Errno { errno, text: None })
}

/// Converts a netlink acknowledgement to a result.
pub(crate) fn ack_result(message: &ErrorMessage) -> Result<(), NetlinkError> {
    match message.raw_code() {
        0 => Ok(()),
        code => Err(NetlinkError::Errno { errno: code.saturating_abs(), text: error_text(&message.header) }),
    }
}

/// Extracts the kernel's error text from the attributes that follow the header of the rejected request.
fn error_text(request: &[u8]) -> Option<String> {
    let text = attribute(request.get(HEADER..)?, ERROR_TEXT)?;
    Some(String::from_utf8_lossy(text).trim_end_matches('\0').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_message_includes_the_kernel_text() {
        let text = Some("ipv4: Invalid scope value".to_owned());
        let cases = [
            (
                NetlinkError::Errno { errno: 22, text },
                "Invalid argument (os error 22): ipv4: Invalid scope value",
            ),
            (NetlinkError::Errno { errno: 1, text: None }, "Operation not permitted (os error 1)"),
            (NetlinkError::NoAnswer, "no reply from the kernel"),
        ];
        for (refusal, want) in cases {
            assert_eq!(refusal.to_string(), want);
        }
    }

    #[test]
    fn attributes_that_are_cut_off_give_no_text() {
        let mut request = vec![0; HEADER];
        request.extend([9, 0, 1, 0, b'n', b'o', b'p', b'e', 0, 0, 0, 0]);
        assert_eq!(error_text(&request).as_deref(), Some("nope"));
        for cut in 0..request.len() - 3 {
            assert_eq!(error_text(&request[..cut]), None, "{cut} bytes");
        }
    }
}
