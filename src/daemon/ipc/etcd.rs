//! Messages between the VRRP worker and an etcd client process.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_proto::engine::EtcdQuery;
use vrrpd_proto::takeover::lease::QueryReply;

/// Limit on the addresses used for one host name.
pub(in crate::daemon) const MAX_ADDRESSES: usize = 16;

/// The last known addresses of each host name.
pub(in crate::daemon) type HostAddresses = BTreeMap<String, Vec<IpAddr>>;

/// A query, with what earlier client processes have reported. It has no `Debug`, because it contains a password.
#[derive(Serialize, Deserialize)]
pub(in crate::daemon) struct Request {
    pub(in crate::daemon) query: EtcdQuery,
    /// Used until a lookup succeeds, so that a resolver outage does not cost the lease.
    pub(in crate::daemon) addresses: HostAddresses,
    /// The password that etcd accepted last. Used while it rejects the one in the file, so that the file can be changed first.
    pub(in crate::daemon) previous_password: Option<String>,
}

/// A message from an etcd client process to the VRRP process.
#[derive(Serialize, Deserialize)]
pub(in crate::daemon) enum Report {
    /// The response to a query, with the fencing token if this node holds the lease.
    Answer(QueryReply, Option<u64>),
    /// A host name has these addresses now.
    Resolved(String, Vec<IpAddr>),
    /// etcd has accepted this password.
    LoggedIn(String),
    /// A problem that has not made a query fail yet, for the log.
    Warning(String),
}
