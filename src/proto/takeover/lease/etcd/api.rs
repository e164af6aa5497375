//! The messages of etcd's JSON gateway. Keys and values are base64, and 64-bit integers are decimal strings.

use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::error::{self, Error, Kind, Result};
use crate::takeover::lease::LeaseId;

const RANGE: &str = "/v3/kv/range";
const KEEP_ALIVE: &str = "/v3/lease/keepalive";

/// The status and body of an HTTP response from etcd. A body that is not JSON is stored as a JSON string.
pub type Reply = (u16, Value);

/// Accepts a response that comes from the etcd cluster with the ID `cluster`, or that contains an error that
/// every endpoint would return. If `cluster` is `None`, it is set from the response.
///
/// # Errors
/// The endpoint has no leader or no JSON gateway, or belongs to another cluster. The caller should try the
/// next endpoint.
pub fn check_response((status, body): Reply, cluster: &mut Option<u64>) -> Result<Reply> {
    match error::kind(&body) {
        None if status == 200 => {}
        None | Some(Kind::Other) => return Err(Error::from_response(status, &body)),
        // A streaming response can have status 200 and still contain an error.
        Some(_) => return Ok((status.max(400), body)),
    }
    let found = &body.get("result").unwrap_or(&body)["header"]["cluster_id"];
    let found =
        found.as_str().map_or(found.as_u64(), |decimal| decimal.parse().ok()).ok_or(Error::NotEtcd)?;
    let expected = *cluster.get_or_insert(found);
    // Two clusters would grant the same VIP to two nodes.
    if found == expected { Ok((status, body)) } else { Err(Error::OtherCluster { expected, found }) }
}

/// Whether an etcd request to `path` must be committed to disk by a quorum, which takes longer than a read.
pub fn is_write(path: &str) -> bool {
    !matches!(path, RANGE | KEEP_ALIVE)
}

/// Sends a JSON body to a path of etcd's gateway and returns the response.
pub(super) type Post<'p> = &'p mut dyn FnMut(&str, String) -> Result<Reply>;

/// Typed calls to etcd's KV and lease services.
pub(super) struct Api<'p>(pub(super) Post<'p>);

impl Api<'_> {
    fn call<T: DeserializeOwned>(&mut self, path: &str, request: &impl Serialize) -> Result<T> {
        match (self.0)(path, json!(request).to_string())? {
            (200, body) => serde_json::from_value(body).map_err(|_| Error::NotEtcd),
            (status, body) => Err(Error::from_response(status, &body)),
        }
    }

    pub(super) fn range(&mut self, range: &Range) -> Result<RangeResponse> {
        self.call(RANGE, range)
    }

    pub(super) fn txn(&mut self, txn: &Txn) -> Result<TxnResponse> {
        self.call("/v3/kv/txn", txn)
    }

    /// Creates a lease and returns its remaining TTL.
    pub(super) fn grant(&mut self, id: LeaseId, ttl: Duration) -> Result<Duration> {
        let request = LeaseMessage { id: Some(id.into()), ttl: Some(Decimal(ttl.as_secs().to_string())) };
        match self.call::<LeaseMessage>("/v3/lease/grant", &request) {
            // An earlier attempt took effect, so the lease may be about to expire. That attempt may also have reached a
            // different cluster, which only the renewal reveals: an error response has no cluster ID.
            Err(error) if error.is(Kind::LeaseExists) => self.keep_alive(id)?.ok_or(Error::LeaseExpired),
            result => result?.ttl().ok_or(Error::NoTtl),
        }
    }

    /// Renews a lease and returns its new TTL, or `None` if it has expired.
    pub(super) fn keep_alive(&mut self, id: LeaseId) -> Result<Option<Duration>> {
        #[derive(Deserialize)]
        struct Stream {
            result: Option<LeaseMessage>,
        }
        let stream: Stream = self.call(KEEP_ALIVE, &LeaseMessage { id: Some(id.into()), ttl: None })?;
        Ok(stream.result.ok_or(Error::NoKeepAliveResult)?.ttl())
    }

    /// Revokes an etcd lease. Also succeeds if the lease has already expired.
    pub(super) fn revoke(&mut self, id: LeaseId) -> Result<()> {
        match self.call::<Value>("/v3/lease/revoke", &LeaseMessage { id: Some(id.into()), ttl: None }) {
            Err(error) if !error.is(Kind::LeaseNotFound) => Err(error),
            _ => Ok(()),
        }
    }
}

/// An etcd key or value in base64.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Base64(String);

impl Base64 {
    pub(super) fn encode(text: &str) -> Self {
        Self(BASE64_STANDARD.encode(text))
    }

    /// Returns the decoded text, or `None` if it is not base64 or not UTF-8.
    pub(super) fn decode(&self) -> Option<String> {
        String::from_utf8(BASE64_STANDARD.decode(&self.0).ok()?).ok()
    }
}

/// A 64-bit integer as a decimal string. It is empty if etcd omitted the field.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Decimal(String);

impl Decimal {
    pub(super) fn get(&self) -> Option<u64> {
        self.0.parse().ok()
    }
}

impl From<LeaseId> for Decimal {
    fn from(id: LeaseId) -> Self {
        Self(id.0.to_string())
    }
}

/// The JSON body of etcd's lease requests and responses.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
struct LeaseMessage {
    id: Option<Decimal>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<Decimal>,
}

impl LeaseMessage {
    fn ttl(self) -> Option<Duration> {
        self.ttl?.get().map(Duration::from_secs)
    }
}

/// An etcd key range: one key, or the keys from `key` up to but excluding `range_end`.
#[derive(Clone, Serialize)]
pub(super) struct Range {
    key: Base64,
    #[serde(skip_serializing_if = "Option::is_none")]
    range_end: Option<Base64>,
}

impl Range {
    pub(super) fn key(key: &str) -> Self {
        Self { key: Base64::encode(key), range_end: None }
    }

    /// Returns the etcd key range from `first` to the last key that begins with `prefix`, which must end in
    /// `/`.
    pub(super) fn through_prefix(first: &str, prefix: &str) -> Self {
        // `0` follows `/` in ASCII.
        let end = prefix.strip_suffix('/').unwrap_or(prefix).to_owned() + "0";
        Self { key: Base64::encode(first), range_end: Some(Base64::encode(&end)) }
    }

    pub(super) fn prefix(prefix: &str) -> Self {
        Self::through_prefix(prefix, prefix)
    }
}

/// A transaction: etcd runs `success` if every comparison holds, and `failure` otherwise.
#[derive(Serialize)]
pub(super) struct Txn {
    pub(super) compare: Vec<Compare>,
    pub(super) success: Vec<Op>,
    pub(super) failure: Vec<Op>,
}

/// A comparison in an etcd transaction.
#[derive(Serialize)]
pub(super) struct Compare {
    key: Base64,
    result: Relation,
    #[serde(flatten)]
    target: Target,
}

#[derive(Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(super) enum Relation {
    Equal,
    NotEqual,
    Greater,
}

#[derive(Serialize)]
#[serde(tag = "target", rename_all = "UPPERCASE")]
enum Target {
    Create { create_revision: &'static str },
    Lease { lease: Decimal },
    Value { value: Base64 },
}

impl Compare {
    fn new(key: &str, result: Relation, target: Target) -> Self {
        Self { key: Base64::encode(key), result, target }
    }

    pub(super) fn exists(key: &str) -> Self {
        Self::new(key, Relation::Greater, Target::Create { create_revision: "0" })
    }

    pub(super) fn is_absent(key: &str) -> Self {
        Self::new(key, Relation::Equal, Target::Create { create_revision: "0" })
    }

    pub(super) fn lease(key: &str, relation: Relation, id: LeaseId) -> Self {
        Self::new(key, relation, Target::Lease { lease: id.into() })
    }

    pub(super) fn has_value(key: &str, value: &str) -> Self {
        Self::new(key, Relation::Equal, Target::Value { value: Base64::encode(value) })
    }
}

/// An operation in an etcd transaction.
#[derive(Serialize)]
pub(super) enum Op {
    #[serde(rename = "request_range")]
    Get(Range),
    #[serde(rename = "request_delete_range")]
    Delete(Range),
    #[serde(rename = "request_put")]
    Put {
        key: Base64,
        value: Base64,
        #[serde(skip_serializing_if = "Option::is_none")]
        lease: Option<Decimal>,
    },
}

impl Op {
    /// Writes a key, which expires with `lease` if one is given.
    pub(super) fn put(key: &str, value: &str, lease: Option<LeaseId>) -> Self {
        Self::Put { key: Base64::encode(key), value: Base64::encode(value), lease: lease.map(Into::into) }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Header {
    pub(super) revision: Decimal,
}

#[derive(Deserialize)]
pub(super) struct RangeResponse {
    /// The header of etcd's response. It is required, so that an arbitrary JSON object is not read as "no such key",
    /// which would mean that the lease is free.
    #[serde(rename = "header")]
    _header: Header,
    #[serde(default)]
    pub(super) kvs: Vec<KeyValue>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct KeyValue {
    pub(super) key: Base64,
    pub(super) value: Base64,
    pub(super) lease: Decimal,
    pub(super) create_revision: Decimal,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct TxnResponse {
    pub(super) header: Header,
    pub(super) succeeded: bool,
    responses: Vec<OpResponse>,
}

#[derive(Deserialize)]
struct OpResponse {
    response_range: Option<RangeResponse>,
}

impl TxnResponse {
    /// Returns the result of the transaction's last operation, which must have been a read.
    pub(super) fn into_range(mut self) -> Result<RangeResponse> {
        self.responses.pop().and_then(|last| last.response_range).ok_or(Error::NotEtcd)
    }
}
