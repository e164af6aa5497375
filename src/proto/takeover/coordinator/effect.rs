//! The changes that `vrrp_takeover` blocks request from the VRRP engine.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::LeaseStore;
use vrrpd_model::units::Instant;

use crate::takeover::fence::{ConfirmationResult, FenceCommand};
use crate::takeover::lease::{Query, QueryId, Timeouts};
use crate::takeover::services::ServiceCommand;
use crate::vrrp::{Announcement, InstanceId, Peer, Slot, TakeoverAlert};

/// A change that the VRRP engine must make for a `vrrp_takeover` block.
#[derive(Debug)]
pub(crate) enum TakeoverEffect {
    /// Start or abort a service's resource agent.
    Service(ServiceCommand),
    /// Start or abort a fence agent.
    Fence(FenceCommand),
    /// Send a request to etcd.
    Query(EtcdQuery),
    /// Set or clear the time at which the kernel removes the instance's VIPs by itself, in case vrrpd hangs
    /// or dies.
    Expire(InstanceId, Option<Instant>),
    /// Announce on the link that all services of a VIP have started.
    AnnounceReady(Announcement),
    /// Record in the instance whether its etcd lease is valid, and whether it holds its VIPs without etcd
    /// (`on_store_loss`).
    SetLease { slot: Slot, is_valid: bool, is_without_etcd: bool },
    /// Tell the VRRP instance that it no longer needs an etcd lease to be MASTER.
    ClearLease(Slot),
    /// Clear the instance's record that it received an advert from another master while it held the etcd
    /// lease.
    ClearDoubt(Slot),
    /// Run a command on the instance.
    Member(Slot, MemberCommand),
    /// Recompute the instance's priority and faults.
    Reassess(Slot),
    /// Send notifications for the instance's sync group if its state has changed.
    NotifyGroup(Slot),
    /// Send notifications for every sync group whose state has changed.
    NotifyAllGroups,
    /// Reply to the `vrrpd fenced` command with this ID.
    FenceConfirmed(u32, Vec<NodeConfirmation>),
    /// Fail the `vrrpd fenced` command with this ID, because a reload removed fencing from the named
    /// `vrrp_takeover` block.
    FenceRemoved(u32, Arc<str>),
}

/// The result of `vrrpd fenced` for one node in one `vrrp_takeover` block.
#[derive(Debug)]
pub(crate) struct NodeConfirmation {
    pub(crate) takeover: Arc<str>,
    pub(crate) node: Arc<str>,
    pub(crate) result: ConfirmationResult,
}

impl NodeConfirmation {
    /// Whether the `vrrp_takeover` block lists the node.
    pub(super) fn is_listed(&self) -> bool {
        !matches!(self.result, ConfirmationResult::Unknown(_))
    }
}

/// A command for one VRRP instance of a `vrrp_takeover` block.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MemberCommand {
    /// Become MASTER, because etcd has granted the lease.
    Claim,
    /// Keep the VRRP state, but re-evaluate any operator command that is waiting for the instance.
    Refresh,
    /// Leave MASTER, because the etcd lease has ended.
    LoseLease,
    /// Send an advert at once, so that a preempting master does not start its services.
    AnswerChallenger,
    /// Leave MASTER for the higher-priority node that is preempting this one.
    YieldTo(Peer),
    /// Leave MASTER, because the services cannot run on this node.
    Resign,
    /// Add the VIPs, because the services that must start before them are running.
    AllowVips,
    /// Remove the VIPs but keep advertising. The field is the master for which the services are stopping, if any.
    WithholdVips(Option<Peer>),
    /// Add the VIPs again, so that the kernel applies their new lifetime.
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
    pub etcd: Arc<LeaseStore>,
    /// This node's name as the lease holder in etcd: the source address of its adverts.
    pub node: String,
    /// The ID that matches etcd's response to this request.
    pub id: QueryId,
    /// The etcd operation to perform.
    pub query: Query,
    /// The node name under which etcd records that this node may need fencing. If set, the record is created
    /// and deleted together with the lease.
    pub fencing_name: Option<String>,
    /// How long etcd may take to respond.
    pub timeouts: Timeouts,
}
