//! Errors in the responses of etcd's JSON gateway, whose shape depends on the version and on the request.
//!
//! | Request | 3.4 and early 3.5 | Later |
//! |--|--|--|
//! | Unary | `{"error":"…","code":3}` | `{"message":"…","code":3}` |
//! | Streaming (keepalive) | `{"error":{"message":"…","grpc_code":3}}` | `{"error":{"message":"…","code":3}}` |

use serde_json::Value;

/// gRPC status codes that etcd uses for one cause only.
const PERMISSION_DENIED: u64 = 7;
const UNAUTHENTICATED: u64 = 16;

/// Maximum length of an error message from etcd, in characters.
const MAX_MESSAGE_LENGTH: usize = 200;

/// Why a request to etcd failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request did not reach etcd or got no usable HTTP response, or the login failed.
    #[error(transparent)]
    Transport(Box<dyn std::error::Error + Send + Sync>),
    /// etcd responded with an error.
    #[error("{text}")]
    Response { kind: Option<Kind>, text: String },
    #[error("the response is not from etcd")]
    NotEtcd,
    #[error(
        "the endpoint belongs to a different etcd cluster (ID {found:x}, expected {expected:x}); if etcd was rebuilt, \
         run `vrrpd reload` on every node, starting with the master if there is one"
    )]
    OtherCluster { expected: u64, found: u64 },
    #[error("etcd granted a lease without a TTL")]
    NoTtl,
    #[error("the lease has just expired")]
    LeaseExpired,
    #[error("etcd's keepalive response has no result")]
    NoKeepAliveResult,
    #[error("a key below {prefix} was not written by vrrpd")]
    ForeignKey { prefix: String },
}

pub(super) type Result<T> = std::result::Result<T, Error>;

/// Returns etcd's error message, followed by an explanation if its kind has one.
fn explain(message: &str, kind: Option<Kind>) -> String {
    let message = sanitize(message, MAX_MESSAGE_LENGTH);
    match kind.and_then(Kind::explanation) {
        Some(explanation) => format!("{message}: {explanation}"),
        None => message,
    }
}

/// Describes a response without an error message. Some errors are plain text, whose first line is included.
fn describe_status(status: u16, body: &Value) -> String {
    let text = body.as_str().unwrap_or_default();
    let line = text.lines().next().unwrap_or_default().trim();
    if line.is_empty() {
        format!("HTTP status {status}")
    } else {
        format!("HTTP status {status}: {}", sanitize(line, MAX_MESSAGE_LENGTH))
    }
}

impl Error {
    pub(super) fn from_response(status: u16, body: &Value) -> Self {
        let kind = kind(body);
        let text = match message(body) {
            Some(message) => explain(message, kind),
            None => describe_status(status, body),
        };
        Self::Response { kind, text }
    }

    pub(super) fn is(&self, expected: Kind) -> bool {
        matches!(self, Self::Response { kind, .. } if *kind == Some(expected))
    }
}

/// Makes untrusted text fit for a log line: removes control characters and limits its length.
pub(super) fn sanitize(text: &str, max_length: usize) -> String {
    text.chars().filter(|c| !c.is_control()).take(max_length).collect()
}

/// The etcd error responses that vrrpd distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The lease has expired or was revoked.
    LeaseNotFound,
    /// A lease with this ID has been granted before.
    LeaseExists,
    /// The request has no authentication token, or its token has expired or was invalidated.
    LoginRequired,
    /// The user name or the password is wrong.
    LoginRejected,
    /// Authentication is disabled in the etcd cluster, so it refuses logins.
    AuthDisabled,
    /// The etcd user has no permission for the requested keys.
    PermissionDenied,
    /// The NOSPACE alarm is active: etcd renews and revokes leases, but grants none.
    NoSpace,
    /// Any other etcd error. It may concern only the endpoint that responded.
    Other,
}

const MESSAGES: [(&str, Kind); 9] = [
    ("requested lease not found", Kind::LeaseNotFound),
    ("lease already exists", Kind::LeaseExists),
    ("user name is empty", Kind::LoginRequired),
    ("invalid auth token", Kind::LoginRequired),
    ("revision of auth store is old", Kind::LoginRequired),
    ("authentication failed", Kind::LoginRejected),
    ("authentication is not enabled", Kind::AuthDisabled),
    ("permission denied", Kind::PermissionDenied),
    ("database space exceeded", Kind::NoSpace),
];

fn status(body: &Value) -> &Value {
    if body["error"].is_object() { &body["error"] } else { body }
}

/// Returns etcd's error message, if `body` has one.
fn message(body: &Value) -> Option<&str> {
    let status = status(body);
    status["error"].as_str().or_else(|| status["message"].as_str())
}

/// Returns the kind of error that an etcd response body reports, if it reports one.
pub(super) fn kind(body: &Value) -> Option<Kind> {
    let (status, message) = (status(body), message(body));
    let entry = MESSAGES.iter().find(|(text, _)| message.is_some_and(|message| message.contains(text)));
    match (entry, status["code"].as_u64().or_else(|| status["grpc_code"].as_u64())) {
        (Some((_, kind)), _) => Some(*kind),
        (None, Some(UNAUTHENTICATED)) => Some(Kind::LoginRequired),
        (None, Some(PERMISSION_DENIED)) => Some(Kind::PermissionDenied),
        (None, _) => message.map(|_| Kind::Other),
    }
}

impl Kind {
    /// Returns the cause and the remedy, where etcd's message does not make them clear.
    fn explanation(self) -> Option<&'static str> {
        match self {
            Self::NoSpace => Some(
                "etcd is full (alarm NOSPACE) and grants no lease; compact and defragment it, then run `etcdctl alarm disarm`",
            ),
            Self::PermissionDenied => Some("the etcd user needs readwrite permission on the prefix /vrrpd/"),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_error_shape_is_classified() {
        for (code, text, expected) in [
            (3, "etcdserver: user name is empty", Kind::LoginRequired),
            (16, "etcdserver: invalid auth token", Kind::LoginRequired),
            (3, "etcdserver: revision of auth store is old", Kind::LoginRequired),
            (16, "a future wording", Kind::LoginRequired),
            (7, "a future wording", Kind::PermissionDenied),
            (3, "etcdserver: authentication failed, invalid user ID or password", Kind::LoginRejected),
            (8, "etcdserver: mvcc: database space exceeded", Kind::NoSpace),
            (8, "etcdserver: too many requests", Kind::Other),
        ] {
            for body in [
                json!({"error": text, "code": code}),
                json!({"message": text, "code": code}),
                json!({"error": {"message": text, "code": code}}),
                json!({"error": {"message": text, "grpc_code": code, "http_code": 400}}),
            ] {
                assert_eq!((kind(&body), message(&body)), (Some(expected), Some(text)), "{body}");
            }
        }
        for body in [json!({"header": {}}), json!({"error": null}), json!("text"), json!([1])] {
            assert_eq!(kind(&body), None, "{body}");
        }
    }
}
