//! Salvages a netlink message that contains an unparsable attribute.
//!
//! Users control some attributes (an interface name need not be UTF-8), and newer kernels may encode others
//! differently. Neither may hide that a link went down.

use netlink_packet_core::{NetlinkMessage, NlaBuffer, NlasIterator};

use super::{HEADER, RouteNetlinkMessage};

type Message = NetlinkMessage<RouteNetlinkMessage>;

/// Deepest attribute nesting that vrrpd needs, which is the mode of a macvlan.
const MAX_DEPTH: u8 = 2;
/// Nested attribute lists above this size in bytes are dropped entirely, because salvaging takes quadratic
/// time.
const MAX_NESTED_BYTES: usize = 1024;

/// Parses a netlink message, skipping its unparsable attributes. Returns `None` if it still cannot be parsed.
pub(super) fn salvage(message: &[u8]) -> Option<Message> {
    let kind = u16::from_ne_bytes(*message.get(4..)?.first_chunk()?);
    let (head, attributes) = message.split_at_checked(HEADER + family_header(kind)?)?;
    let is_readable = |attributes: &[u8]| parse(head, attributes).is_some();
    // Top-level attributes can be parsed independently of each other.
    let kept = attributes_of(attributes)
        .flat_map(|attribute| salvage_attribute(&attribute, &is_readable, MAX_DEPTH).unwrap_or_default());
    parse(head, &kept.collect::<Vec<u8>>())
}

/// Size of the fixed header between the netlink header and the attributes, for this message type.
fn family_header(kind: u16) -> Option<usize> {
    match kind {
        libc::RTM_NEWLINK | libc::RTM_DELLINK => Some(16),
        libc::RTM_NEWADDR | libc::RTM_DELADDR => Some(8),
        libc::RTM_NEWROUTE | libc::RTM_DELROUTE | libc::RTM_NEWRULE | libc::RTM_DELRULE => Some(12),
        _ => None,
    }
}

fn parse(head: &[u8], attributes: &[u8]) -> Option<Message> {
    let mut message = [head, attributes].concat();
    let length = u32::try_from(message.len()).ok()?;
    message.get_mut(..4)?.copy_from_slice(&length.to_ne_bytes());
    Message::deserialize(&message).ok()
}

/// Returns the bytes of one attribute, without any nested attributes that cannot be parsed.
fn salvage_attribute(
    attribute: &NlaBuffer<&[u8]>,
    is_readable: &dyn Fn(&[u8]) -> bool,
    depth: u8,
) -> Option<Vec<u8>> {
    let whole = encode_attribute(attribute, attribute.value());
    if is_readable(&whole) {
        return Some(whole);
    }
    if depth == 0 || attribute.value().len() > MAX_NESTED_BYTES {
        return None;
    }
    let mut inner = Vec::new();
    for part in attributes_of(attribute.value()) {
        // A nested attribute may determine how a later one is parsed.
        let with = |part: &[u8]| is_readable(&encode_attribute(attribute, &[&inner, part].concat()));
        let kept = salvage_attribute(&part, &with, depth - 1);
        inner.extend(kept.unwrap_or_default());
    }
    (!inner.is_empty()).then(|| encode_attribute(attribute, &inner))
}

/// Encodes an attribute with the type of `attribute` and the given value.
fn encode_attribute(attribute: &NlaBuffer<&[u8]>, value: &[u8]) -> Vec<u8> {
    const HEAD: usize = 4;
    let kind = attribute.into_inner().get(2..HEAD).unwrap_or_default();
    let length = u16::try_from(HEAD + value.len()).unwrap_or(u16::MAX);
    let mut bytes = [&length.to_ne_bytes(), kind, value].concat();
    bytes.resize(bytes.len().next_multiple_of(HEAD), 0);
    bytes
}

fn attributes_of(list: &[u8]) -> impl Iterator<Item = NlaBuffer<&[u8]>> {
    NlasIterator::new(list).map_while(Result::ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncated_or_invalid_messages_are_rejected() {
        let head =
            |length: u32| [&length.to_ne_bytes()[..], &libc::RTM_NEWLINK.to_ne_bytes(), &[0; 10]].concat();
        let name_that_is_no_text = [6, 0, 3, 0, 0xe9, 0, 0, 0];
        let whole = [&head(40)[..], &[0; 16], &name_that_is_no_text].concat();
        assert!(Message::deserialize(&whole).is_err() && salvage(&whole).is_some());
        for end in 0..HEADER + 16 {
            assert!(salvage(&whole[..end]).is_none(), "{end} bytes");
        }
        for attribute in [[0xff; 8], [0; 8]] {
            let _no_panic = salvage(&[&head(40)[..], &[0xff; 16], &attribute].concat());
        }
    }
}
