//! Fencing records in etcd: one key per node that may be running services.
//!
//! A record is attached to no lease, so it outlives its node. Its value is the ID of the lease under which it was written, and
//! every deletion is conditional on that value, so a delayed request cannot delete a newer record.

use super::Subject;
use super::api::{Api, Compare, KeyValue, Op, Range, RangeResponse, Relation, Txn};
use super::error::{Error, Result};
use crate::takeover::lease::{FencingRecord, LeaseId};

pub(super) fn list(api: &mut Api<'_>, subject: Subject<'_>) -> Result<Vec<FencingRecord>> {
    parse(&api.range(&Range::prefix(&subject.record_prefix()))?, subject)
}

/// Returns the etcd operation that records this node as running services, if fencing is configured.
pub(super) fn put_own(subject: Subject<'_>, id: LeaseId) -> Option<Op> {
    subject.fence_name.map(|node| Op::put(&(subject.record_prefix() + node), &id.0.to_string(), None))
}

/// Records in etcd that this node may run services, if it holds lease `id`. Returns the records of all nodes.
pub(super) fn write(api: &mut Api<'_>, subject: Subject<'_>, id: LeaseId) -> Result<Vec<FencingRecord>> {
    let Some(put) = put_own(subject, id) else { return list(api, subject) };
    let is_holder = Compare::lease(&subject.holder_key(), Relation::Equal, id);
    parse(&api.txn(&change(subject, vec![is_holder], put))?.into_range()?, subject)
}

/// Records in etcd that this node may run services although it holds no lease. Returns the records of all nodes.
pub(super) fn create(api: &mut Api<'_>, subject: Subject<'_>, id: LeaseId) -> Result<Vec<FencingRecord>> {
    let Some((node, put)) = subject.fence_name.zip(put_own(subject, id)) else { return list(api, subject) };
    // A delayed request must not replace the record of a lease that this node has acquired since.
    let is_absent = Compare::is_absent(&(subject.record_prefix() + node));
    parse(&api.txn(&change(subject, vec![is_absent], put))?.into_range()?, subject)
}

/// Deletes the fencing record that was written under lease `id`. Returns the remaining records.
pub(super) fn delete(api: &mut Api<'_>, subject: Subject<'_>, id: LeaseId) -> Result<Vec<FencingRecord>> {
    let records = list(api, subject)?;
    let Some(record) = records.iter().find(|record| record.lease == id) else { return Ok(records) };
    let mut txn = deletion(subject, &record.node, id);
    // Another node that still holds the lease is running services. This node's own lease may be left over from a crash.
    if subject.fence_name != Some(&record.node) {
        txn.compare.push(Compare::lease(&subject.holder_key(), Relation::NotEqual, id));
    }
    parse(&api.txn(&txn)?.into_range()?, subject)
}

/// Deletes the etcd record that marks this node as possibly running services under lease `id`. Called after the
/// services have stopped and before the lease is released.
pub(super) fn delete_own(api: &mut Api<'_>, subject: Subject<'_>, id: LeaseId) -> Result<()> {
    subject.fence_name.map_or(Ok(()), |node| api.txn(&deletion(subject, node, id)).map(drop))
}

fn deletion(subject: Subject<'_>, node: &str, id: LeaseId) -> Txn {
    let key = subject.record_prefix() + node;
    change(subject, vec![Compare::has_value(&key, &id.0.to_string())], Op::Delete(Range::key(&key)))
}

/// Returns a transaction that runs `op` if all of `compare` holds, and then reads the fencing records in either case.
fn change(subject: Subject<'_>, compare: Vec<Compare>, op: Op) -> Txn {
    let all = || Op::Get(Range::prefix(&subject.record_prefix()));
    Txn { compare, success: vec![op, all()], failure: vec![all()] }
}

/// Parses fencing records. A malformed record is an error rather than ignored, because its node may need
/// fencing.
fn parse(range: &RangeResponse, subject: Subject<'_>) -> Result<Vec<FencingRecord>> {
    let prefix = subject.record_prefix();
    let record = |entry: &KeyValue| {
        let node = entry.key.decode()?.strip_prefix(&prefix)?.to_owned();
        Some(FencingRecord { node, lease: LeaseId(entry.value.decode()?.parse().ok()?) })
    };
    let records: Option<Vec<FencingRecord>> = range.kvs.iter().map(record).collect();
    records.ok_or(Error::ForeignKey { prefix })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use base64::Engine as _;
    use base64::prelude::BASE64_STANDARD;
    use serde_json::Value;

    use super::*;
    use crate::takeover::lease::{Query, Response, etcd};

    const SUBJECT: Subject<'_> =
        Subject { takeover: "web", node: "10.0.0.1", ttl: Duration::from_secs(6), fence_name: Some("node1") };

    fn base64(text: &str) -> String {
        BASE64_STANDARD.encode(text)
    }

    /// Returns a range response with a fencing record for each pair of node name and value.
    fn range(nodes: &[(&str, &str)]) -> String {
        let kv = |(node, value): &(&str, &str)| {
            let key = base64(&format!("/vrrpd/web/mark/{node}"));
            format!(r#"{{"key":"{key}","value":"{}"}}"#, base64(value))
        };
        let kvs: Vec<String> = nodes.iter().map(kv).collect();
        format!(r#"{{"header":{{}},"kvs":[{}]}}"#, kvs.join(","))
    }

    fn run_with(query: Query, responses: &[(&str, String)]) -> (Response, Vec<String>) {
        let (mut responses, mut requests) = (responses.iter(), Vec::new());
        let (found, _) = etcd::run(query, SUBJECT, &mut |path, body| {
            let (expected_path, text) = responses.next().unwrap_or_else(|| panic!("{path} is asked"));
            assert_eq!(path, *expected_path);
            serde_json::from_str::<Value>(&body).unwrap_or_else(|error| panic!("{error}: {body}"));
            requests.push(body);
            Ok((200, serde_json::from_str(text).unwrap()))
        });
        assert_eq!(responses.next(), None);
        (found, requests)
    }

    #[test]
    fn records_are_read_with_their_lease_ids() {
        let long = "n".repeat(63);
        let (found, _) =
            run_with(Query::ListRecords, &[("/v3/kv/range", range(&[("node1", "7"), (&long, "8")]))]);
        let records = [("node1", 7), (&*long, 8)]
            .map(|(node, id)| FencingRecord { node: node.into(), lease: LeaseId(id) });
        assert_eq!(found, Response::Records(records.into()));
        assert_eq!(
            run_with(Query::ListRecords, &[("/v3/kv/range", range(&[]))]).0,
            Response::Records(Vec::new())
        );
        for odd in [range(&[("node1", "x")]), "{}".to_owned()] {
            let (found, _) = run_with(Query::ListRecords, &[("/v3/kv/range", odd.clone())]);
            assert!(matches!(found, Response::Failed(_)), "{odd}");
        }
    }

    #[test]
    fn a_record_without_a_lease_replaces_no_other() {
        let kept = format!(r#"{{"responses":[{{"response_range":{}}}]}}"#, range(&[("node1", "7")]));
        let (found, requests) = run_with(Query::CreateRecord(LeaseId(8)), &[("/v3/kv/txn", kept)]);
        assert_eq!(found, Response::Records(vec![FencingRecord { node: "node1".into(), lease: LeaseId(7) }]));
        let is_absent = serde_json::to_string(&Compare::is_absent("/vrrpd/web/mark/node1")).unwrap();
        let txn: Value = serde_json::from_str(&requests[0]).unwrap();
        assert_eq!(txn["compare"][0], serde_json::from_str::<Value>(&is_absent).unwrap());
    }

    #[test]
    fn a_record_is_deleted_only_if_its_lease_id_matches() {
        let both = range(&[("node1", "7"), ("node2", "8")]);
        let left = format!(r#"{{"responses":[{{}},{{"response_range":{}}}]}}"#, range(&[("node1", "7")]));
        let (found, requests) = run_with(
            Query::DeleteRecord(LeaseId(8)),
            &[("/v3/kv/range", both.clone()), ("/v3/kv/txn", left)],
        );
        assert_eq!(found, Response::Records(vec![FencingRecord { node: "node1".into(), lease: LeaseId(7) }]));
        assert!(
            requests[1].contains(&base64("/vrrpd/web/mark/node2")) && requests[1].contains("NOT_EQUAL"),
            "{requests:?}"
        );
        let left = format!(r#"{{"responses":[{{}},{{"response_range":{}}}]}}"#, range(&[("node2", "8")]));
        let (_, requests) = run_with(
            Query::DeleteRecord(LeaseId(7)),
            &[("/v3/kv/range", both.clone()), ("/v3/kv/txn", left)],
        );
        assert!(
            !requests[1].contains("NOT_EQUAL"),
            "nothing runs here, whatever became of the lease: {requests:?}"
        );
        let (found, _) = run_with(Query::DeleteRecord(LeaseId(9)), &[("/v3/kv/range", both)]);
        assert!(
            matches!(found, Response::Records(records) if records.len() == 2),
            "nothing is asked to be deleted"
        );
    }
}
