//! Splits netlink datagrams into messages and parses them.

use netlink_packet_core::NetlinkMessage;
use tracing::debug;

use super::message::{HEADER, RouteNetlinkMessage};
use super::salvage;

/// Parses the messages in a datagram, skipping those that cannot be parsed.
pub fn messages(datagram: &[u8]) -> impl Iterator<Item = NetlinkMessage<RouteNetlinkMessage>> {
    raw_messages(datagram).filter_map(parse)
}

/// Splits a datagram into the bytes of its messages.
pub fn raw_messages(datagram: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = datagram;
    std::iter::from_fn(move || {
        let (message, after) = split_message(rest)?;
        rest = after;
        Some(message)
    })
}

/// Parses one message, dropping attributes that cannot be parsed. Returns `None` if the message itself is
/// invalid.
pub fn parse(message: &[u8]) -> Option<NetlinkMessage<RouteNetlinkMessage>> {
    NetlinkMessage::deserialize(message).ok().or_else(|| {
        let rest = salvage::salvage(message);
        if rest.is_none() {
            debug!("Skipped a netlink message that cannot be decoded");
        }
        rest
    })
}

/// Splits the first message off a datagram. Returns `None` at the end or if the header's length is invalid.
fn split_message(datagram: &[u8]) -> Option<(&[u8], &[u8])> {
    let length = usize::try_from(u32::from_ne_bytes(*datagram.first_chunk()?)).ok()?;
    if length < HEADER {
        return None;
    }
    let message = datagram.get(..length)?;
    Some((message, datagram.get(length.next_multiple_of(4)..).unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_lengths_end_the_datagram_without_a_panic() {
        let header = |length: u32| [&length.to_ne_bytes()[..], &[0; 12]].concat();
        for length in [0, 15, 17, u32::MAX] {
            assert_eq!(messages(&header(length)).count(), 0, "{length}");
        }
        for cut in 0..HEADER {
            assert_eq!(messages(&vec![0xff; cut]).count(), 0, "{cut} bytes");
        }
    }

    #[test]
    fn an_unknown_message_does_not_hide_the_next() {
        let message = |kind: u16| [&16u32.to_ne_bytes()[..], &kind.to_ne_bytes(), &[0; 10]].concat();
        let noop = 1;
        assert_eq!(messages(&[message(9999), message(noop)].concat()).count(), 1);
    }
}
