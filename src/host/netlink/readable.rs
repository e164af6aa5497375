//! What can be read of a message in which something cannot.
//!
//! Users write into some attributes whatever they like (the name of an interface need not be UTF-8), and newer kernels
//! may write others in another way. None of that may hide that a link went down.

use rtnetlink::packet_core::{NetlinkMessage, NlaBuffer, NlasIterator};

use super::{HEADER, RouteNetlinkMessage};

type Message = NetlinkMessage<RouteNetlinkMessage>;

/// How deep lists of attributes lie in each other where it matters: the mode of a macvlan.
const DEPTH: u8 = 2;
/// Longer lists within a list are left out as a whole: to try each attribute with those before it takes its time.
const LONGEST: usize = 1024;

/// The message without the attributes that cannot be read; `None` when that is no help.
pub(super) fn readable(message: &[u8]) -> Option<Message> {
    let kind = u16::from_ne_bytes(*message.get(4..)?.first_chunk()?);
    let (head, attributes) = message.split_at_checked(HEADER + family_header(kind)?)?;
    let is_readable = |attributes: &[u8]| parse(head, attributes).is_some();
    // Of the first list each attribute can be read without the others.
    let kept = attributes_of(attributes)
        .flat_map(|attribute| readable_part(&attribute, &is_readable, DEPTH).unwrap_or_default());
    parse(head, &kept.collect::<Vec<u8>>())
}

/// Bytes between the header and the attributes, which depend on the kind of message: links, addresses, routes, rules.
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

/// One attribute, if need be without some of those within it.
fn readable_part(
    attribute: &NlaBuffer<&[u8]>,
    is_readable: &dyn Fn(&[u8]) -> bool,
    depth: u8,
) -> Option<Vec<u8>> {
    let whole = bytes(attribute, attribute.value());
    if is_readable(&whole) {
        return Some(whole);
    }
    if depth == 0 || attribute.value().len() > LONGEST {
        return None;
    }
    let mut inner = Vec::new();
    for part in attributes_of(attribute.value()) {
        // Here one may tell how another one is to be read.
        let with = |part: &[u8]| is_readable(&bytes(attribute, &[&inner, part].concat()));
        let kept = readable_part(&part, &with, depth - 1);
        inner.extend(kept.unwrap_or_default());
    }
    (!inner.is_empty()).then(|| bytes(attribute, &inner))
}

/// An attribute of the same kind with this value.
fn bytes(attribute: &NlaBuffer<&[u8]>, value: &[u8]) -> Vec<u8> {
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
    fn what_is_cut_off_or_nonsense_is_no_message() {
        let head =
            |length: u32| [&length.to_ne_bytes()[..], &libc::RTM_NEWLINK.to_ne_bytes(), &[0; 10]].concat();
        let name_that_is_no_text = [6, 0, 3, 0, 0xe9, 0, 0, 0];
        let whole = [&head(40)[..], &[0; 16], &name_that_is_no_text].concat();
        assert!(Message::deserialize(&whole).is_err() && readable(&whole).is_some());
        for end in 0..HEADER + 16 {
            assert!(readable(&whole[..end]).is_none(), "{end} bytes");
        }
        for attribute in [[0xff; 8], [0; 8]] {
            let _no_panic = readable(&[&head(40)[..], &[0xff; 16], &attribute].concat());
        }
    }
}
