//! Queries to etcd and their responses, independent of etcd's wire format.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{Instant, Priority};

/// The ID of an etcd lease. No node reuses one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LeaseId(pub u64);

/// Matches a reply to its query. Unique within one VRRP process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
//=> QueryId
pub struct QuestionId(pub u32);

impl QuestionId {
    /// Returns an unused query ID and advances the counter `next`.
    //=> allocate
    pub(crate) fn fresh(next: &mut u32) -> Self {
        Self(std::mem::replace(next, next.wrapping_add(1)))
    }
}

/// A record in etcd that a node may still be running services: it acquired the lease and has not released it cleanly.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> FencingRecord
pub struct Mark {
    pub node: String,
    /// The lease that the node held when it wrote the fencing record.
    pub lease: LeaseId,
}

/// A request by a higher-priority node that the lease holder step down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> Challenge
pub struct Claim {
    /// The challenger's VRRP priority.
    pub priority: Priority,
    /// Whether an operator command is waiting for the takeover.
    //=> is_manual
    pub is_ordered: bool,
}

/// A higher-priority node that has requested the lease holder to step down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> Challenger
pub struct Asker {
    /// The source address of the challenger's adverts.
    pub address: IpAddr,
    //=> challenge
    pub claim: Claim,
}

/// One operation on etcd. It can take several HTTP requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> Query
pub enum Question {
    /// Reads which node holds the lease.
    //=> ReadHolder
    Look,
    /// Creates an etcd lease with this ID and makes this node the holder, unless another node is.
    //=> Acquire
    Take(LeaseId),
    /// Extends the lease and verifies that this node is still its holder.
    Renew(LeaseId),
    /// Revokes the lease. The VIP must have been removed before.
    //=> Release
    Return(LeaseId),
    /// Requests the holder to step down. The request is attached to a short etcd lease with this ID, so it expires by itself.
    //=> Challenge
    Request(LeaseId, Claim),
    /// Lists the fencing records.
    //=> ListRecords
    Marks,
    /// Writes this node's fencing record, if the node holds this lease.
    //=> WriteRecord
    Mark(LeaseId),
    /// Deletes the fencing record that was written under this lease.
    //=> DeleteRecord
    Unmark(LeaseId),
    /// Reads the holder and tests that the lease could be acquired: grants a lease with this ID and revokes it again.
    Probe(LeaseId),
}

impl Question {
    /// Whether the query concerns fencing records. Lease renewals never wait behind such a query.
    //=> is_about_records
    pub fn is_about_marks(self) -> bool {
        matches!(self, Self::Marks | Self::Mark(_) | Self::Unmark(_))
    }
}

/// The result of an etcd query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> Response
pub enum Finding {
    /// No node holds the lease.
    Free,
    /// The named node holds the lease, under a lease ID other than the queried one.
    HeldBy(String),
    /// This node holds the lease for this long, counted from when the query was sent.
    //=> Granted
    Ours(Duration),
    /// This node holds the lease for this long, and a higher-priority node requests it.
    //=> Challenged
    Wanted(Duration, Asker),
    /// All fencing records of the takeover.
    //=> Records
    Marked(Vec<Mark>),
    /// The query failed with this error. It may have taken effect in etcd nevertheless, or may still do so.
    //=> Failed
    Unknown(String),
}

/// The result of an etcd query, with the query's ID and send time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> QueryReply
pub struct Answer {
    //=> query_id
    pub to: QuestionId,
    /// A time no later than the moment at which the query was sent. Lease expiry is counted from it.
    pub sent: Instant,
    //=> response
    pub finding: Finding,
}
