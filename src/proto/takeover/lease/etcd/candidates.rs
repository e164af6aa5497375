//! The etcd keys with which backups announce that they compete for the lease.
//!
//! The keys are below the prefix of the preemption requests, so that the same request reads them, and the node that
//! acquires the lease deletes them. Their values are no valid preemption requests.

use std::net::IpAddr;

use vrrpd_model::units::Priority;

use super::api::{Api, KeyValue, Op, RangeResponse, Txn};
use super::error::{Kind, Result};
use super::{Subject, challenges};
use crate::takeover::lease::LeaseId;

const VALUE_PREFIX: &str = "candidate ";

/// A backup that competes for the lease. The greater one wins a VRRP election.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    priority: Priority,
    address: IpAddr,
}

impl Candidate {
    fn parse(entry: &KeyValue) -> Option<Self> {
        let value = entry.value.decode()?;
        let (priority, address) = value.strip_prefix(VALUE_PREFIX)?.split_once(' ')?;
        Some(Self { priority: Priority::new(priority.parse().ok()?)?, address: address.parse().ok()? })
    }
}

/// Writes this node's announcement.
pub(super) fn write(api: &mut Api<'_>, subject: Subject<'_>, id: LeaseId, priority: Priority) -> Result<()> {
    api.grant(id, subject.ttl)?;
    let key = format!("{}candidate/{}", subject.challenge_prefix(), subject.node);
    let put = Op::put(&key, &format!("{VALUE_PREFIX}{priority} {}", subject.node), Some(id));
    match api.txn(&Txn { compare: Vec::new(), success: vec![put], failure: Vec::new() }) {
        // The etcd user may have permission only for the lease holder's key, and then competes by its skew time alone.
        Err(error) if error.is(Kind::PermissionDenied) => Ok(()),
        result => result.map(drop),
    }
}

/// Whether `range` has an announcement of this node, and one of a node that would win against it.
pub(super) fn is_outranked(range: &RangeResponse, subject: Subject<'_>) -> bool {
    let mut candidates: Vec<Candidate> = range.kvs.iter().filter_map(Candidate::parse).collect();
    let challengers: Vec<IpAddr> =
        challenges::parse(range, subject).map(|challenger| challenger.address).collect();
    if !challengers.is_empty() {
        // The lease is reserved for these nodes.
        candidates.retain(|candidate| challengers.contains(&candidate.address));
    }

    let own = candidates.iter().find(|candidate| candidate.address.to_string() == subject.node);
    own.is_some_and(|own| candidates.iter().any(|other| other > own))
}
