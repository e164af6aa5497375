//! Runs one lease query as a sequence of etcd requests.

use std::time::Duration;

use super::api::{Api, Compare, Op, Post, Range, RangeResponse, Relation, Txn};
use super::error::{Kind, Result};
use super::{Subject, candidates, challenges, fencing_records, holder};
use crate::takeover::lease::{LeaseId, Query, Response};

/// The response to an etcd query, with the fencing token if this node holds the lease.
type Outcome = (Response, Option<u64>);

/// Runs an etcd query, using `post` to send each HTTP request. If this node holds the lease, also returns the
/// fencing token: the etcd revision at which the lease was acquired, which increases with every change of
/// lease holder.
pub fn run(query: Query, subject: Subject<'_>, post: Post<'_>) -> Outcome {
    try_run(query, subject, &mut Api(post))
        .unwrap_or_else(|error| (Response::Failed(error.to_string()), None))
}

fn try_run(query: Query, subject: Subject<'_>, api: &mut Api<'_>) -> Result<Outcome> {
    let response = match query {
        Query::Acquire(id) => return acquire(api, subject, id),
        Query::Renew(id) => return renew(api, subject, id),
        Query::ReadHolder => read_holder(api, subject)?,
        Query::Challenge(id, challenge) => challenges::write(api, subject, id, challenge)?,
        Query::Announce(id, priority) => {
            candidates::write(api, subject, id, priority)?;
            Response::Announced
        }
        Query::ListRecords => Response::Records(fencing_records::list(api, subject)?),
        Query::WriteRecord(id) => Response::Records(fencing_records::write(api, subject, id)?),
        Query::CreateRecord(id) => Response::Records(fencing_records::create(api, subject, id)?),
        Query::DeleteRecord(id) => Response::Records(fencing_records::delete(api, subject, id)?),
        Query::Probe(id) => probe(api, subject, id)?,
        Query::Release(id) => {
            fencing_records::delete_own(api, subject, id)?;
            api.revoke(id)?;
            Response::Free
        }
    };
    Ok((response, None))
}

fn read_holder(api: &mut Api<'_>, subject: Subject<'_>) -> Result<Response> {
    let range = holder::read(api, subject)?;
    Ok(match (holder::response(&range, subject), challenges::reservation(&range, subject)) {
        (Response::Free, Some(challenger)) => Response::HeldBy(challenger.address.to_string()),
        (Response::Free, None) if candidates::is_outranked(&range, subject) => Response::Outranked,
        (response, _) => response,
    })
}

fn acquire(api: &mut Api<'_>, subject: Subject<'_>, id: LeaseId) -> Result<Outcome> {
    let ttl = api.grant(id, subject.ttl)?;
    let key = subject.holder_key();
    let mut txn = Txn {
        compare: vec![Compare::is_absent(&key)],
        success: holder_writes(subject, id),
        failure: vec![Op::Get(Range::key(&key))],
    };
    txn.success.push(Op::Delete(Range::prefix(&subject.challenge_prefix())));
    let result = match api.txn(&txn) {
        // The etcd user may have permission only for the lease holder's key.
        Err(error) if error.is(Kind::PermissionDenied) => {
            txn.success.pop();
            api.txn(&txn)?
        }
        result => result?,
    };
    if result.succeeded {
        return Ok((Response::Granted(ttl), result.header.revision.get()));
    }
    // A transaction that is repeated after a lost response finds its own key.
    Ok(confirm(&result.into_range()?, subject, id, Some(ttl)))
}

fn renew(api: &mut Api<'_>, subject: Subject<'_>, id: LeaseId) -> Result<Outcome> {
    let ttl = api.keep_alive(id)?;
    // The key can be gone while the lease lives, and only a read, which needs a quorum, shows that.
    let range = holder::read(api, subject)?;
    Ok(match (confirm(&range, subject, id, ttl), challenges::strongest(&range, subject)) {
        ((Response::Granted(ttl), token), Some(challenger)) => (Response::Challenged(ttl, challenger), token),
        (outcome, _) => outcome,
    })
}

/// Determines who holds the etcd lease from the keys in `range`. Returns [`Response::Granted`] if the holder's key is
/// attached to our lease `id` and that lease has not expired.
fn confirm(range: &RangeResponse, subject: Subject<'_>, id: LeaseId, ttl: Option<Duration>) -> Outcome {
    match (holder::entry(range, subject), ttl) {
        (Some(entry), Some(ttl)) if entry.lease.get() == Some(id.0) => {
            (Response::Granted(ttl), entry.create_revision.get())
        }
        _ => (holder::response(range, subject), None),
    }
}

/// Tests that the etcd lease could be acquired, without changing any key. Returns the current lease holder.
fn probe(api: &mut Api<'_>, subject: Subject<'_>, id: LeaseId) -> Result<Response> {
    let holder = read_holder(api, subject)?;
    api.grant(id, subject.ttl)?;
    // The comparison never succeeds, but etcd checks permissions and free space for the writes first.
    let never = Compare::lease(&subject.holder_key(), Relation::Equal, id);
    let written =
        api.txn(&Txn { compare: vec![never], success: holder_writes(subject, id), failure: Vec::new() });
    // If this fails, the lease expires by itself, and no key is attached to it.
    drop(api.revoke(id));
    written.map(|_| holder)
}

/// Returns the etcd operations that make this node the lease holder and write its fencing record.
fn holder_writes(subject: Subject<'_>, id: LeaseId) -> Vec<Op> {
    let holder = Op::put(&subject.holder_key(), subject.node, Some(id));
    [holder].into_iter().chain(fencing_records::put_own(subject, id)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::api::Base64;
    use super::super::{Error, check_response, login};
    use super::*;

    const SUBJECT: Subject<'_> =
        Subject { takeover: "web", node: "10.0.0.1", ttl: Duration::from_secs(6), fence_name: None };
    const SIX: Duration = Duration::from_secs(6);

    /// Runs a query against canned responses, each with the request path that it expects.
    fn run_with(query: Query, responses: &[(&str, u16, &str)]) -> Response {
        let mut responses = responses.iter();
        let (response, _) = run(query, SUBJECT, &mut |path, _| {
            let (expected_path, status, text) = responses.next().unwrap_or_else(|| panic!("{path} is asked"));
            assert_eq!(path, *expected_path);
            serde_json::from_str(text)
                .map(|value| (*status, value))
                .map_err(|_| Error::Transport("cut off".into()))
        });
        assert_eq!(responses.next(), None);
        response
    }

    #[test]
    fn responses_of_a_real_etcd_are_interpreted_correctly() {
        const GRANT: (&str, u16, &str) = ("/v3/lease/grant", 200, r#"{"header":{},"ID":"77","TTL":"6"}"#);
        const ALIVE: (&str, u16, &str) =
            ("/v3/lease/keepalive", 200, r#"{"result":{"header":{},"ID":"77","TTL":"6"}}"#);
        const EXPIRED: (&str, u16, &str) =
            ("/v3/lease/keepalive", 200, r#"{"result":{"header":{},"ID":"77"}}"#);
        const EXISTS: (&str, u16, &str) =
            ("/v3/lease/grant", 412, r#"{"error":"etcdserver: lease already exists"}"#);
        const HELD: &str = r#"{"header":{},"kvs":[{"value":"MTAuMC4wLjE=","lease":"77"}],"count":"1"}"#;
        let range = |text| ("/v3/kv/range", 200, text);
        let held_by = |node: &str| Response::HeldBy(node.to_owned());
        let failed = |why: &str| Response::Failed(why.to_owned());
        let taken = format!(r#"{{"header":{{}},"responses":[{{"response_range":{HELD}}}]}}"#);
        let (ours, other) = (LeaseId(77), LeaseId(78));
        let no_lease = r#"{"error":"etcdserver: requested lease not found","code":5}"#;
        for (query, responses, want) in [
            (Query::ReadHolder, vec![range(r#"{"header":{}}"#)], Response::Free),
            (Query::ReadHolder, vec![range(HELD)], held_by("10.0.0.1")),
            (Query::ReadHolder, vec![range("{}")], failed("the response is not from etcd")),
            (Query::ReadHolder, vec![range("{")], failed("cut off")),
            (Query::ReadHolder, vec![("/v3/kv/range", 503, "{}")], failed("HTTP status 503")),
            (
                Query::Acquire(ours),
                vec![GRANT, ("/v3/kv/txn", 200, r#"{"succeeded":true}"#)],
                Response::Granted(SIX),
            ),
            (Query::Acquire(other), vec![GRANT, ("/v3/kv/txn", 200, &taken)], held_by("10.0.0.1")),
            (Query::Acquire(ours), vec![GRANT, ("/v3/kv/txn", 200, &taken)], Response::Granted(SIX)),
            (
                Query::Acquire(ours),
                vec![GRANT, ("/v3/kv/txn", 404, no_lease)],
                failed("etcdserver: requested lease not found"),
            ),
            (
                Query::Acquire(ours),
                vec![
                    EXISTS,
                    ("/v3/lease/keepalive", 200, r#"{"result":{"header":{},"ID":"77","TTL":"4"}}"#),
                    ("/v3/kv/txn", 200, r#"{"succeeded":true}"#),
                ],
                Response::Granted(Duration::from_secs(4)),
            ),
            (Query::Acquire(ours), vec![EXISTS, EXPIRED], failed("the lease has just expired")),
            (
                Query::ReadHolder,
                vec![("/v3/kv/range", 500, "{\"error\":\"a\u{9b}2J\\u001b\\nb\"}")],
                failed("a2Jb"),
            ),
            (Query::Renew(ours), vec![ALIVE, range(HELD)], Response::Granted(SIX)),
            (Query::Renew(ours), vec![EXPIRED, range(r#"{"header":{}}"#)], Response::Free),
            (Query::Renew(ours), vec![EXPIRED, range(HELD)], held_by("10.0.0.1")),
            (Query::Renew(other), vec![ALIVE, range(HELD)], held_by("10.0.0.1")),
            (Query::Renew(ours), vec![ALIVE, ("/v3/kv/range", 504, "{}")], failed("HTTP status 504")),
            (Query::Release(ours), vec![("/v3/lease/revoke", 200, "{}")], Response::Free),
            (Query::Release(ours), vec![("/v3/lease/revoke", 404, no_lease)], Response::Free),
            (Query::Release(ours), vec![("/v3/lease/revoke", 500, "{}")], failed("HTTP status 500")),
            (Query::Release(ours), vec![("/v3/lease/revoke", 404, "{}")], failed("HTTP status 404")),
        ] {
            assert_eq!(run_with(query, &responses), want, "{query:?} {responses:?}");
        }
    }

    #[test]
    fn a_probe_succeeds_only_if_a_grant_and_a_write_do_and_revokes_its_lease() {
        let range = ("/v3/kv/range", 200, r#"{"header":{}}"#);
        let granted = ("/v3/lease/grant", 200, r#"{"TTL":"6"}"#);
        let written = ("/v3/kv/txn", 200, "{}");
        let revoked = ("/v3/lease/revoke", 200, "{}");
        let probe = |responses: &[_]| run_with(Query::Probe(LeaseId(77)), responses);
        assert_eq!(probe(&[range, granted, written, revoked]), Response::Free);
        assert_eq!(probe(&[range, granted, written, ("/v3/lease/revoke", 504, "{}")]), Response::Free);

        let full = ("/v3/lease/grant", 429, r#"{"message":"etcdserver: mvcc: database space exceeded"}"#);
        let denied = ("/v3/kv/txn", 403, r#"{"message":"etcdserver: permission denied"}"#);
        for (responses, cause) in
            [(&[range, full][..], "NOSPACE"), (&[range, granted, denied, revoked], "readwrite")]
        {
            let response = probe(responses);
            assert!(matches!(&response, Response::Failed(reason) if reason.contains(cause)), "{response:?}");
        }
    }

    #[test]
    fn an_error_in_a_stream_with_status_200_is_an_error() {
        let body = json!({"error": {"grpc_code": 16, "message": "etcdserver: invalid auth token"}});
        let reply = check_response((200, body), &mut None).unwrap();
        assert!(reply.0 != 200 && login::is_needed(&reply), "{reply:?}");
    }

    #[test]
    fn only_the_holder_gets_the_key_s_revision_as_its_token() {
        let range = r#"{"header":{"revision":"90"},"kvs":[{"lease":"77","create_revision":"41"}]}"#;
        let found = format!(r#"{{"header":{{"revision":"90"}},"responses":[{{"response_range":{range}}}]}}"#);
        let (granted, alive) = (r#"{"TTL":"6"}"#, r#"{"result":{"TTL":"6"}}"#);
        for (query, responses, want) in [
            (
                Query::Acquire(LeaseId(77)),
                [granted, r#"{"header":{"revision":"41"},"succeeded":true}"#],
                Some(41),
            ),
            (Query::Acquire(LeaseId(77)), [granted, &found], Some(41)),
            (Query::Acquire(LeaseId(78)), [granted, &found], None),
            (Query::Renew(LeaseId(77)), [alive, range], Some(41)),
            (Query::Renew(LeaseId(78)), [alive, range], None),
        ] {
            let mut texts = responses.iter();
            let mut post = |_: &str, _| Ok((200, serde_json::from_str(texts.next().unwrap()).unwrap()));
            assert_eq!(run(query, SUBJECT, &mut post).1, want, "{query:?} {responses:?}");
        }
    }

    #[test]
    fn only_responses_from_the_same_etcd_cluster_are_accepted() {
        let mut cluster = None;
        for (status, text, why) in [
            (200, r#"{"header":{"cluster_id":"7"}}"#, None),
            (200, r#"{"result":{"header":{"cluster_id":"7"}}}"#, None),
            (
                200,
                r#"{"header":{"cluster_id":"8"}}"#,
                Some(
                    "the endpoint belongs to a different etcd cluster (ID 8, expected 7); if etcd was rebuilt, run \
                     `vrrpd reload` on every node, starting with the master if there is one",
                ),
            ),
            (200, r#"{"header":{}}"#, Some("the response is not from etcd")),
            (404, r#"{"error":"etcdserver: requested lease not found","code":5}"#, None),
            (404, r#"{"message":"etcdserver: requested lease not found","code":5}"#, None),
            (200, "{}", Some("the response is not from etcd")),
            (200, "null", Some("the response is not from etcd")),
            (302, "null", Some("HTTP status 302")),
            (404, "null", Some("HTTP status 404")),
            (503, r#"{"error":"etcdserver: no leader","code":14}"#, Some("etcdserver: no leader")),
        ] {
            let checked = check_response((status, serde_json::from_str(text).unwrap()), &mut cluster);
            assert_eq!(checked.err().map(|error| error.to_string()).as_deref(), why, "{status} {text}");
        }
    }

    #[test]
    fn base64_survives_a_round_trip() {
        for (plain, coded) in
            [("", ""), ("a", "YQ=="), ("ab", "YWI="), ("abc", "YWJj"), ("10.0.0.1", "MTAuMC4wLjE=")]
        {
            assert_eq!(json!(Base64::encode(plain)), coded);
            assert_eq!(Base64::encode(plain).decode().as_deref(), Some(plain));
        }
        assert_eq!(serde_json::from_value::<Base64>(json!("a*")).unwrap().decode(), None);
    }
}
