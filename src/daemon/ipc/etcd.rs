//! Messages between the VRRP worker and an etcd client process.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_proto::engine::EtcdQuery;
use vrrpd_proto::takeover::lease::QueryReply;
use vrrpd_sys::checker::TlsFiles;

/// Maximum number of IP addresses used for one etcd host name.
pub(crate) const MAX_ADDRESSES: usize = 16;

/// The last known IP addresses of each etcd host name.
pub(crate) type HostAddresses = BTreeMap<String, Vec<IpAddr>>;

/// An etcd query, with the data cached from earlier client processes. It does not
/// implement `Debug`, because of the password.
#[derive(Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) query: EtcdQuery,
    /// Cached addresses of etcd hosts, used until a DNS lookup succeeds, so that a resolver outage does not
    /// make the lease expire.
    pub(crate) addresses: HostAddresses,
    /// The cluster ID that responses must have, unless it has yet to be learned.
    pub(crate) cluster: Option<u64>,
    /// The etcd member that answered last. A new client process starts there, because an earlier member may hang.
    pub(crate) last_member: Option<SocketAddr>,
    /// The password that etcd accepted last. It is the fallback while etcd rejects the password file's
    /// content, so that the file can be changed before etcd is.
    pub(crate) previous_password: Option<String>,
    /// The content of the TLS files that worked last. It is the fallback while a file is missing or half-written,
    /// or does not match etcd's certificates.
    pub(crate) previous_tls_files: Option<Arc<TlsFiles>>,
}

/// A message from an etcd client process to the VRRP process.
#[derive(Serialize, Deserialize)]
pub(crate) enum FromClient {
    /// The response to a query, with the fencing token if this node holds the lease. `used_fallback` is set if the
    /// query needed the previous password or TLS files.
    Reply { reply: QueryReply, token: Option<u64>, used_fallback: bool },
    /// An etcd host name has been resolved to these addresses.
    Resolved(String, Vec<IpAddr>),
    /// The ID of the cluster that responded to a request which named none. It precedes the reply.
    Cluster(u64),
    /// This etcd member has answered a query, and is not the one that the request named. It precedes the reply.
    Member(SocketAddr),
    /// etcd has accepted this password.
    LoggedIn(String),
    /// A query has succeeded with this content of the TLS files.
    TlsAccepted(Arc<TlsFiles>),
    /// A warning for the log, about a problem that has not made an etcd query fail yet.
    Warning(String),
}
