//! Reads and interprets the etcd key that names the lease holder.

use super::Subject;
use super::api::{Api, KeyValue, Range, RangeResponse};
use super::error::{Kind, Result, sanitize};
use crate::takeover::lease::Response;

/// Maximum length of the lease holder's name in characters. The name is untrusted: any etcd client may have
/// written it.
const MAX_NAME_LENGTH: usize = 64;

/// Reads the lease holder and all preemption requests from etcd. If the etcd user may not read the requests,
/// reads only the lease holder, which suffices for nodes that never preempt.
pub(super) fn read(api: &mut Api<'_>, subject: Subject<'_>) -> Result<RangeResponse> {
    let key = subject.holder_key();
    match api.range(&Range::through_prefix(&key, &subject.challenge_prefix())) {
        Err(error) if error.is(Kind::PermissionDenied) => api.range(&Range::key(&key)),
        result => result,
    }
}

pub(super) fn is_challenge(entry: &KeyValue, subject: Subject<'_>) -> bool {
    entry.key.decode().is_some_and(|key| key.starts_with(&subject.challenge_prefix()))
}

/// Returns the etcd key that names the lease holder, from a range that may also contain preemption requests.
pub(super) fn entry<'r>(range: &'r RangeResponse, subject: Subject<'_>) -> Option<&'r KeyValue> {
    range.kvs.iter().find(|entry| !is_challenge(entry, subject))
}

/// Returns which node holds the lease according to the etcd response `range`, or that the lease is free.
pub(super) fn response(range: &RangeResponse, subject: Subject<'_>) -> Response {
    let Some(entry) = entry(range, subject) else { return Response::Free };
    let name = entry.value.decode().filter(|name| !name.is_empty());
    Response::HeldBy(name.map_or("an unknown node".to_owned(), |name| sanitize(&name, MAX_NAME_LENGTH)))
}
