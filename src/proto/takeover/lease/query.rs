//! Queries to etcd and their responses, independent of etcd's wire format.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{Instant, Priority};

/// The ID of an etcd lease. IDs are never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LeaseId(pub u64);

/// The ID that matches an etcd reply to its query. Unique within one VRRP worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QueryId(pub u32);

impl QueryId {
    /// Returns an unused query ID and advances the counter `next`.
    pub(crate) fn allocate(next: &mut u32) -> Self {
        Self(std::mem::replace(next, next.wrapping_add(1)))
    }
}

/// A record in etcd that a node may still be running services: it acquired the lease and has not released it cleanly,
/// or it failed to stop a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencingRecord {
    pub node: String,
    /// The etcd lease that the node held when it was recorded as running services.
    pub lease: LeaseId,
}

/// A request by a higher-priority node that the holder of the etcd lease step down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Challenge {
    /// The VRRP priority of the node that requests the etcd lease.
    pub priority: Priority,
    /// Whether an operator command (`switchover --back`) is waiting for the preemption.
    pub is_manual: bool,
}

/// A higher-priority node that has requested the lease holder to step down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Challenger {
    /// The source address of the preempting node's adverts.
    pub address: IpAddr,
    pub challenge: Challenge,
}

/// One operation on etcd. It can take several HTTP requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Query {
    /// Reads from etcd which node holds the lease.
    ReadHolder,
    /// Creates an etcd lease with this ID and makes this node the lease holder, unless another node already
    /// is.
    Acquire(LeaseId),
    /// Renews the etcd lease and verifies that this node still holds it.
    Renew(LeaseId),
    /// Revokes the etcd lease. The VIP must have been removed before.
    Release(LeaseId),
    /// Requests that the lease holder step down. The request is attached to a short etcd lease with this ID,
    /// so it expires by itself.
    Challenge(LeaseId, Challenge),
    /// Announces that this node competes for the lease with this priority. The announcement is attached to an etcd lease
    /// with this ID, so it expires by itself.
    Announce(LeaseId, Priority),
    /// Lists the nodes that etcd records as possibly running services.
    ListRecords,
    /// Records in etcd that this node may be running services, if it holds this lease.
    WriteRecord(LeaseId),
    /// Records in etcd that this node may be running services without holding the lease, unless it has a record
    /// already. The ID belongs to no lease.
    CreateRecord(LeaseId),
    /// Deletes the etcd record that marks the holder of this lease as possibly running services.
    DeleteRecord(LeaseId),
    /// Reads which node holds the lease, and tests that it could be acquired by creating and revoking an etcd
    /// lease with this ID.
    Probe(LeaseId),
}

impl Query {
    /// Whether the etcd query reads or changes fencing records. Such queries never delay a lease renewal.
    pub fn is_about_records(self) -> bool {
        matches!(
            self,
            Self::ListRecords | Self::WriteRecord(_) | Self::CreateRecord(_) | Self::DeleteRecord(_)
        )
    }
}

/// The result of an etcd query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// No node holds the etcd lease.
    Free,
    /// No node holds the etcd lease, but another one competes for it and would win a VRRP election against this node.
    Outranked,
    /// etcd has stored this node's announcement, or never will because the etcd role does not permit it.
    Announced,
    /// The named node holds the etcd lease, and its lease ID is not the one in the query.
    HeldBy(String),
    /// This node holds the etcd lease for this long, counted from when the query was sent.
    Granted(Duration),
    /// etcd has renewed this node's lease for the given time, but a higher-priority node has requested a handover.
    Challenged(Duration, Challenger),
    /// The nodes that may be running the services of the `vrrp_takeover` block.
    Records(Vec<FencingRecord>),
    /// The etcd query failed with this error. It may have taken effect nevertheless, or may still do so.
    Failed(String),
}

/// The result of an etcd query, with the query's ID and send time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueryReply {
    pub query_id: QueryId,
    /// When the etcd query was sent, or slightly earlier. Lease expiry is counted from this time.
    pub sent: Instant,
    pub response: Response,
}
