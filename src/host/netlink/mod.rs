//! Questions to the kernel by netlink, for everybody who asks it.
//!
//! In: requests, datagrams that were received. Out: whole tables, messages as far as each can be read, and what
//! they say of a link or an address.
//! Never here: subscriptions, changes, which links or addresses matter, waiting.

mod facts;
mod message;
mod readable;
mod socket;

use rtnetlink::packet_core::NetlinkMessage;
use tracing::debug;

pub use self::facts::{Kind, infos, name_of, own_address, parent_of, request_addresses, request_links};
pub use self::message::RouteNetlinkMessage;
pub use self::socket::{Message, RequestSocket};

/// Bytes of a netlink message header.
pub const HEADER: usize = 16;

/// The messages of one datagram; what is none is left out.
pub fn messages(datagram: &[u8]) -> impl Iterator<Item = NetlinkMessage<RouteNetlinkMessage>> {
    raw_messages(datagram).filter_map(parse)
}

/// The bytes of each message of one datagram.
pub fn raw_messages(datagram: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = datagram;
    std::iter::from_fn(move || {
        let (message, after) = split_message(rest)?;
        rest = after;
        Some(message)
    })
}

/// One message, without the attributes that cannot be read; `None` for what is none.
pub fn parse(message: &[u8]) -> Option<NetlinkMessage<RouteNetlinkMessage>> {
    NetlinkMessage::deserialize(message).ok().or_else(|| {
        let rest = readable::readable(message);
        if rest.is_none() {
            debug!("netlink message skipped");
        }
        rest
    })
}

/// The first message and what follows it, by the length in its header; `None` at the end or when that is nonsense.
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
    fn nonsense_lengths_end_the_datagram_and_nothing_panics() {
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
