//! Requests of the worker: changes in batches, each with the kernel's answer, and questions.

use std::io;

use nix::errno::Errno;
use rtnetlink::packet_core::{ErrorMessage, NLM_F_ACK, NetlinkPayload, NlasIterator};
use vrrpd_host::netlink::{Message, RequestSocket, RouteNetlinkMessage};
use vrrpd_model::config::ReceiveBuffer;

use super::{HEADER, set_receive_buffer};

/// Messages in one datagram: beyond about 100 there is no gain, and their answers must fit the receive buffer.
pub(in super::super) const BATCH: usize = 100;

/// Attribute of an error message that holds the kernel's text (`NLMSGERR_ATTR_MSG`).
const ERROR_TEXT: u16 = 1;

/// Why the kernel did not do what a message asked for.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The kernel's error number and, when it gave one, its explanation.
    #[error("{}{}", io::Error::from_raw_os_error(*errno), text.as_ref().map(|text| format!(": {text}")).unwrap_or_default())]
    Errno {
        /// As in errno(3).
        errno: i32,
        /// The kernel's own words.
        text: Option<String>,
    },
    /// The answer was lost, so the outcome is unknown.
    #[error("the kernel gave no answer")]
    NoAnswer,
}

impl Refusal {
    /// Whether the kernel refused with this number.
    pub(in super::super) fn is(&self, expected: Errno) -> bool {
        matches!(self, Self::Errno { errno, .. } if *errno == expected as i32)
    }
}

/// One request socket, and what the worker asks of it beside dumps.
pub(in super::super) struct Requests<M = RouteNetlinkMessage>(RequestSocket<M>);

impl<M: Message> Requests<M> {
    /// # Errors
    /// The kernel's refusal of a socket.
    pub(in super::super) fn new() -> io::Result<Self> {
        RequestSocket::open().map(Self)
    }

    /// One that the kernel answers with a refusal, whatever it is asked.
    #[cfg(test)]
    pub(in super::super) fn refused() -> io::Result<Self> {
        RequestSocket::refused().map(Self)
    }

    /// See [`RequestSocket::port`].
    pub(in super::super) fn port(&self) -> u32 {
        self.0.port()
    }

    /// Room for answers.
    pub(in super::super) fn set_receive_buffer(&self, wanted: ReceiveBuffer) {
        set_receive_buffer(&self.0, wanted);
    }

    /// See [`RequestSocket::filter_dumps`].
    pub(in super::super) fn filter_dumps(&mut self) {
        self.0.filter_dumps();
    }

    /// Asks for a whole table; see [`RequestSocket::dump`].
    ///
    /// # Errors
    /// The kernel's refusal.
    pub(in super::super) fn dump(&mut self, request: &M) -> io::Result<Vec<M>> {
        self.0.dump(request)
    }

    /// Sends the messages in batches and returns the kernel's answer to each, in their order.
    pub(in super::super) fn perform(
        &mut self,
        requests: impl Iterator<Item = M>,
        flags: u16,
    ) -> Vec<Result<(), Refusal>> {
        self.perform_each(requests.map(|request| (request, flags)))
    }

    /// As [`Self::perform`], each message with flags of its own.
    pub(in super::super) fn perform_each(
        &mut self,
        requests: impl Iterator<Item = (M, u16)>,
    ) -> Vec<Result<(), Refusal>> {
        let (mut requests, mut answers) = (requests.peekable(), Vec::new());
        loop {
            let (mut first, mut count) = (None, 0);
            while count < BATCH
                && let Some((request, flags)) = requests.next()
            {
                count += 1;
                // The kernel works them off in order, and says what it refuses whether asked or not.
                let is_last = count == BATCH || requests.peek().is_none();
                let sequence = self.0.append(request, flags | if is_last { NLM_F_ACK } else { 0 });
                first.get_or_insert(sequence);
            }
            let Some(first) = first else { return answers };
            answers.extend(self.exchange(first, count));
        }
    }

    /// Asks for one thing.
    ///
    /// # Errors
    /// The kernel's refusal: ENODEV for an interface that does not exist.
    pub(in super::super) fn get(&mut self, request: M) -> io::Result<M> {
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

    /// Sends what waits, `count` messages from sequence number `first`, and collects the answers.
    fn exchange(&mut self, first: u32, count: usize) -> Vec<Result<(), Refusal>> {
        if let Err(error) = self.0.send() {
            return vec![Err(refusal(&error)); count];
        }
        let mut answers = vec![None; count];
        while answers.last().is_some_and(Option::is_none) {
            let Ok(received) = self.0.receive() else { break };
            for message in received {
                let place = message.header.sequence_number.wrapping_sub(first) as usize;
                if let (NetlinkPayload::Error(error), Some(answer)) =
                    (message.payload, answers.get_mut(place))
                {
                    *answer = Some(outcome(&error));
                }
            }
        }
        let is_whole = !self.0.has_lost() && answers.last().is_some_and(Option::is_some);
        let silence = if is_whole { Ok(()) } else { Err(Refusal::NoAnswer) };
        answers.into_iter().map(|answer| answer.unwrap_or_else(|| silence.clone())).collect()
    }
}

/// What a socket that refuses a message means.
pub(in super::super) fn refusal(error: &io::Error) -> Refusal {
    error.raw_os_error().map_or(Refusal::NoAnswer, |errno| Refusal::Errno { errno, text: None })
}

/// What an acknowledgement says.
///
/// # Errors
/// The kernel's refusal.
pub(in super::super) fn outcome(message: &ErrorMessage) -> Result<(), Refusal> {
    match message.raw_code() {
        0 => Ok(()),
        code => Err(Refusal::Errno { errno: code.saturating_abs(), text: error_text(&message.header) }),
    }
}

/// The kernel's words among the attributes behind the header of the refused request.
fn error_text(request: &[u8]) -> Option<String> {
    let text = NlasIterator::new(request.get(HEADER..)?)
        .map_while(Result::ok)
        .find(|attribute| attribute.kind() == ERROR_TEXT)?;
    Some(String::from_utf8_lossy(text.value()).trim_end_matches('\0').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_reads_as_the_kernel_said_it() {
        let text = Some("ipv4: Invalid scope value".to_owned());
        let cases = [
            (Refusal::Errno { errno: 22, text }, "Invalid argument (os error 22): ipv4: Invalid scope value"),
            (Refusal::Errno { errno: 1, text: None }, "Operation not permitted (os error 1)"),
            (Refusal::NoAnswer, "the kernel gave no answer"),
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
