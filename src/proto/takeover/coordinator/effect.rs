//! The changes that the coordinator requests from the engine.

use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::LeaseStore;
use vrrpd_model::units::{Instant, Priority};

use crate::takeover::fence::{self, ConfirmationResult};
use crate::takeover::lease::{Query, QueryId, Timeouts};
use crate::takeover::services;
use crate::vrrp::{Announcement, InstanceId, TakeoverAlert};

/// A change that the engine must make on behalf of a takeover. A `usize` is the slot of an instance.
#[derive(Debug)]
pub(crate) enum TakeoverEffect {
    /// Start or abort a call of a service agent.
    Service(services::ServiceCommand),
    /// Start or abort a call of a fence agent.
    Fence(fence::FenceCommand),
    /// Send a request to etcd.
    Query(EtcdQuery),
    /// Set or clear the time by which the kernel must have removed the instance's VIPs.
    Expire(InstanceId, Option<Instant>),
    /// Announce on the link that all services of a VIP have started.
    AnnounceReady(Announcement),
    /// Record in the instance whether its lease is valid, and whether it runs without etcd (`on_store_loss`).
    SetLease { slot: usize, is_valid: bool, is_alone: bool },
    /// Record in the instance that it no longer needs a lease.
    ClearLease(usize),
    /// Reset the instance's flag that it received an advert from another master.
    ClearDoubt(usize),
    /// Run a command on the instance.
    Member(usize, MemberCommand),
    /// Recompute the instance's priority and faults.
    Reassess(usize),
    /// Notify the state of the instance's sync group if it has changed.
    NotifyGroup(usize),
    /// Notify the state of every sync group whose state has changed.
    NotifyAllGroups,
    /// Reply to the manual fence confirmation with this number: takeover name, node name and result.
    FenceConfirmed(u32, Vec<(Arc<str>, Arc<str>, ConfirmationResult)>),
    /// Reply to the manual fence confirmation with this number that a reload removed this takeover's fencing.
    FenceRemoved(u32, Arc<str>),
}

/// A command for one member of a takeover.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MemberCommand {
    /// Become MASTER, because the lease has been granted.
    Claim,
    /// Keep the state, but let a pending operator command check the member again.
    Refresh,
    /// Leave MASTER, because the lease has ended.
    LoseLease,
    /// Leave MASTER for the higher-priority node that has requested the lease.
    YieldTo(IpAddr, Priority),
    /// Leave MASTER, because the services cannot run on this node.
    Resign,
    /// Add the VIPs, because the services listed before them have started.
    AllowVips,
    /// Remove the VIPs but keep advertising.
    WithholdVips,
    /// Add the VIPs again, so that a new expiry time applies to them.
    ReapplyVips,
    /// Run `notify_alert` for an alert that was raised or cleared.
    Alert { alert: TakeoverAlert, is_over: bool },
}

/// A request for etcd, with everything that the etcd process needs to send it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EtcdQuery {
    /// Name of the `vrrp_takeover` block.
    pub takeover: String,
    /// The etcd endpoints and the lease TTL.
    pub store: Arc<LeaseStore>,
    /// The name under which this node holds the lease: the source address of its adverts.
    pub node: String,
    /// Matches the response to this request.
    pub id: QueryId,
    /// The operation to perform.
    pub question: Query,
    /// This node's fencing name, if its fencing record is to be created and deleted together with the lease.
    pub mark: Option<String>,
    /// How long etcd may take to respond.
    pub timeouts: Timeouts,
}
