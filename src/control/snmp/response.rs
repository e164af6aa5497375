//! Builds the responses to AgentX requests. All objects are read-only.

use super::message::{Exception, Message, PduIds, Range, Request};
use super::objects::{Objects, Resolver};
use super::value::{Oid, Value};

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
    label: PduIds,
    request: &Request,
    objects: &Objects,
    facts: Resolver<'_>,
) -> Option<Message> {
    let answer = Message::response(label, 0, 0);
    Some(match request {
        Request::Get(ranges) => {
            ranges.iter().fold(answer, |answer, range| match objects.get(&range.start, facts) {
                Ok(value) => answer.value(&range.start, &value),
                Err(exception) => answer.exception(&range.start, exception),
            })
        }
        Request::GetNext(ranges) => {
            ranges.iter().fold(answer, |answer, range| next(answer, range, objects, facts).0)
        }
        Request::GetBulk { once, times, ranges } => bulk(answer, (*once, *times), ranges, objects, facts),
        Request::Test => Message::response(label, NOT_WRITABLE, 1),
        Request::Commit => Message::response(label, COMMIT_FAILED, 1),
        Request::Undo | Request::Ping => answer,
        Request::OtherContext => Message::response(label, UNSUPPORTED_CONTEXT, 0),
        Request::Unknown => Message::response(label, PARSE_ERROR, 0),
        Request::Response { .. } | Request::Cleanup | Request::Close => return None,
    })
}

/// Returns a `genErr` response, for when the status of the instances is unavailable.
pub(super) fn general_error(label: PduIds) -> Message {
    Message::response(label, GENERAL_ERROR, 1)
}

/// Appends the first object in `range`, or `endOfMibView`. Also returns the OID of that object.
fn next(answer: Message, range: &Range, objects: &Objects, facts: Resolver<'_>) -> (Message, Option<Oid>) {
    let found: Option<(Oid, Value)> = objects.next(&range.start, range.includes_start, facts);
    match found.filter(|(name, _)| range.end.is_empty() || *name < range.end) {
        Some((name, value)) => (answer.value(&name, &value), Some(name)),
        None => (answer.exception(&range.start, Exception::EndOfView), None),
    }
}

/// Answers GetBulk: the first `once` ranges yield one object each, and the others up to `times` objects each,
/// interleaved.
fn bulk(
    mut answer: Message,
    (once, times): (usize, usize),
    ranges: &[Range],
    objects: &Objects,
    facts: Resolver<'_>,
) -> Message {
    let (single, repeated) = ranges.split_at(once.min(ranges.len()));
    for range in single {
        answer = next(answer, range, objects, facts).0;
    }
    let mut repeated = repeated.to_vec();
    for _ in 0..times {
        let mut found_any = false;
        for range in &mut repeated {
            let found;
            (answer, found) = next(answer, range, objects, facts);
            if let Some(name) = found {
                range.start = name;
                range.includes_start = false;
                found_any = true;
            }
        }
        if !found_any || answer.len() > MAX_BULK_LEN {
            break;
        }
    }
    answer
}

#[cfg(test)]
#[path = "response_tests.rs"]
mod tests;
