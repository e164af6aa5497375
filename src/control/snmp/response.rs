//! Builds the responses to AgentX requests. All objects are read-only.

use super::message::{Kind, Message, PduIds, Range, Request};
use crate::mib::objects::{Objects, Resolver};
use crate::mib::value::{Exception, Oid};

/// Error codes from RFC 3416 and RFC 2741.
const GENERAL_ERROR: u16 = 5;
const NOT_WRITABLE: u16 = 17;
const COMMIT_FAILED: u16 = 14;
const UNSUPPORTED_CONTEXT: u16 = 262;
const PARSE_ERROR: u16 = 266;

/// A GetBulk response is cut off at this size, because the master agent forwards at most 64 KiB.
const MAX_BULK_LEN: usize = 64 * 1024;

/// Returns the response to a request, or `None` for PDUs that get no response.
pub(super) fn respond(
    ids: PduIds,
    request: &Request,
    objects: &Objects,
    resolve: Resolver<'_>,
) -> Option<Message> {
    let response = Message::response(ids, 0, 0);
    // Appends the first object in `range`, or `endOfMibView`. Also returns the OID of that object.
    let next = |response: Message, range: &Range| {
        let found = objects.next(&range.start, range.includes_start, resolve);
        match found.filter(|(name, _)| range.end.is_empty() || *name < range.end) {
            Some((name, value)) => (response.value(&name, &value), Some(name)),
            None => (response.exception(&range.start, Exception::EndOfView), None),
        }
    };
    Some(match request {
        Request::Get(ranges) => {
            ranges.iter().fold(response, |response, range| match objects.get(&range.start, resolve) {
                Ok(value) => response.value(&range.start, &value),
                Err(exception) => response.exception(&range.start, exception),
            })
        }
        Request::GetNext(ranges) => ranges.iter().fold(response, |response, range| next(response, range).0),
        Request::GetBulk { non_repeaters, repetitions, ranges } => {
            let (single, repeated) = ranges.split_at(ranges.len().min(*non_repeaters));
            let response = single.iter().fold(response, |response, range| next(response, range).0);
            repeat(response, repeated.to_vec(), *repetitions, next)
        }
        Request::Other(Kind::TEST_SET) => Message::response(ids, NOT_WRITABLE, 1),
        Request::Other(Kind::COMMIT_SET) => Message::response(ids, COMMIT_FAILED, 1),
        Request::Other(Kind::UNDO_SET | Kind::PING) => response,
        Request::Response { .. } | Request::Other(Kind::CLEANUP_SET | Kind::CLOSE) => return None,
        Request::Other(_) => Message::response(ids, PARSE_ERROR, 0),
        Request::OtherContext => Message::response(ids, UNSUPPORTED_CONTEXT, 0),
    })
}

/// Returns a `genErr` response, for when the status of the instances is unavailable.
pub(super) fn general_error(ids: PduIds) -> Message {
    Message::response(ids, GENERAL_ERROR, 1)
}

/// Appends up to `repetitions` consecutive objects for each repeated range of a GetBulk request, interleaved.
fn repeat(
    mut response: Message,
    mut repeated: Vec<Range>,
    repetitions: usize,
    next: impl Fn(Message, &Range) -> (Message, Option<Oid>),
) -> Message {
    for _ in 0..repetitions {
        let mut found_any = false;
        for range in &mut repeated {
            let found;
            (response, found) = next(response, range);
            if let Some(name) = found {
                range.start = name;
                range.includes_start = false;
                found_any = true;
            }
        }
        if !found_any || response.len() > MAX_BULK_LEN {
            break;
        }
    }
    response
}

#[cfg(test)]
mod tests;
