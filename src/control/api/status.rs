//! The JSON types for the status of a node and its instances. Within a schema version, fields are only ever
//! added.

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::Arc;

use chrono::Utc;
use serde::{Deserialize, Serialize};
use vrrpd_proto::engine::Tracked;
use vrrpd_proto::health::{Code, ObjectKind};

use super::codes::{ConflictKind, ReportedObjectKind};
use super::common::{AdminStatus, BfdProblem, Change, Timestamp};
use super::drain::Drain;
use super::health::{Health, Problem};
use super::hiccup::Hiccup;
use super::monitors::Monitors;
use super::moves::LastMove;
use super::outage::PastOutage;
use super::reply::{ApiError, ErrorBody, SCHEMA};
use super::services::Takeover;
use super::states::InstanceState;
use super::states::ReportedRank;
use super::vip::VipStatus;
use super::virtual_servers::{ServerExplanation, VirtualServer};

/// The reply to `vrrpd status`: a node with its instances and virtual servers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Node {
    /// Version of the JSON schema.
    pub schema: u8,
    /// The node name: `router_id`, or else the host name.
    pub node: String,
    /// The version of the running daemon.
    pub version: String,
    /// The verdict on the VIPs of each instance.
    #[serde(default)]
    pub vips: Vec<VipStatus>,
    /// The verdict and the current problems.
    pub health: Health,
    /// Why the status of the instances is unavailable. The reply's only other fields are then `schema`, `node`,
    /// `version` and `health`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ApiError>,
    /// The result of the last reload, or `None` if there has been none.
    pub reload: Option<Reload>,
    /// Whether the configuration files have been edited since they were loaded.
    #[serde(default)]
    pub config_edited: bool,
    /// The VRRP instances in configuration order.
    #[serde(default)]
    pub instances: Vec<Instance>,
    #[serde(flatten)]
    pub monitors: Monitors,
    /// The number of TCP connections that `reset_connections` or `drain_connections` has reset since the VRRP process started.
    #[serde(default)]
    pub connections_reset: u64,
    /// The virtual servers in configuration order.
    #[serde(default)]
    pub virtual_servers: Vec<VirtualServer>,
    /// Why the status of the virtual servers is unavailable.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "balancing_fault")]
    pub virtual_servers_error: Option<String>,
}

/// The reply while the VRRP process does not respond. It reads as a [`Node`] with an `error`. It has no `instances`, so that
/// it cannot be mistaken for the status of a node without any.
#[derive(Debug, Serialize)]
pub(crate) struct Unavailable {
    schema: u8,
    node: String,
    version: &'static str,
    pub(crate) health: Health,
    error: ApiError,
}

impl Unavailable {
    pub(crate) fn new(node: &str, Health { mut problems, .. }: Health) -> Self {
        // The supervisor's query may have been answered just before the process stopped responding.
        let explains = |one: &Problem| {
            one.object.kind == ReportedObjectKind::Process
                && matches!(&*one.object.name, "vrrp" | "supervisor")
        };
        if !problems.iter().any(explains) {
            let (now, cause) = (Timestamp(Utc::now()), "The VRRP process is not responding".to_owned());
            problems.push(Problem::new(Code::ProcessUnresponsive, ObjectKind::Process, "vrrp", now, cause));
        }
        Self {
            schema: SCHEMA,
            node: node.to_owned(),
            version: env!("CARGO_PKG_VERSION"),
            health: Health::new(problems),
            error: ErrorBody::vrrp_unresponsive().error,
        }
    }
}

/// The result of a configuration reload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reload {
    /// When the reload ended.
    pub at: Timestamp,
    /// Whether the new configuration was applied.
    pub applied: bool,
}

/// The status of a VRRP instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Instance {
    /// Name of the `vrrp_instance` block.
    pub name: String,
    /// The VRRP state.
    pub state: InstanceState,
    /// When the instance entered its state.
    pub since: Timestamp,
    /// The reason code for the last state change.
    pub reason: String,
    /// The configured `interface`, or `None` if the instance has none.
    pub interface: Option<String>,
    /// The `virtual_router_id`.
    pub vrid: u8,
    /// The address family: `ipv4` or `ipv6`.
    pub family: String,
    /// The sync group that the instance belongs to.
    pub group: Option<String>,
    /// The effective priority, including the weights of tracked objects.
    pub priority: u8,
    /// The `priority` in the configuration.
    pub configured_priority: u8,
    /// The node's rank. Omitted for an instance without a `probe` line, unless the node is unserving.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rank: Option<ReportedRank>,
    /// Whether the instance preempts a lower-priority master.
    pub preempt: bool,
    /// The current VRRP master, or `None` if this node is not MASTER and receives no adverts.
    pub master: Option<Master>,
    /// The VRRP master down interval in seconds. Set only on a backup that would take over when that interval expires.
    pub takes_over_after: Option<f64>,
    /// The VIPs, including those of `virtual_ipaddress_excluded`.
    pub addresses: Vec<Address>,
    /// The faults that keep the instance in the FAULT state.
    pub faults: Vec<String>,
    /// The tracked scripts, interfaces and other objects that currently change the instance's priority.
    pub weights: Vec<Weight>,
    /// Set after `vrrpd switchover`: the instance does not preempt the new master, and takes over only if
    /// that node stops advertising or resigns.
    #[serde(default)]
    pub hold: Option<Box<AdminStatus>>,
    /// Set in maintenance: the instance does not become MASTER, even if no other node does.
    #[serde(default)]
    pub maintenance: Option<Box<AdminStatus>>,
    /// Whether a client probe has verified the last `switchover`, `maintenance` or automatic switchover on this node.
    /// Omitted after a restart or upgrade, and if there was nothing to verify.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_move: Option<Arc<LastMove>>,
    /// Conflicts with other hosts, such as split brain.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conflicts: Vec<Conflict>,
    /// The service start or stop that the instance is waiting for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<Box<PendingService>>,
    /// The previous master, while this node waits for it to stop its services.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for_master: Option<IpAddr>,
    /// The instance's `vrrp_takeover` block, with its services.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub takeover: Option<Box<Takeover>>,
    /// Whether the instance needs an etcd lease to hold its VIPs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_lease: bool,
    /// Set while the instance is waiting for its lease, or is MASTER without one.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "lacks_lease")]
    pub missing_lease: Option<Box<NoLease>>,
    /// The current error in reaching etcd. Backups also test their access to etcd, and report errors here.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "store_fault")]
    pub etcd_error: Option<Box<NoLease>>,
    /// The node that must be fenced before services can start here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for_fence: Option<Box<FenceStatus>>,
    /// Why other nodes may be unable to fence this node.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "fence_fault")]
    pub fence_error: Option<Box<FenceStatus>>,
    /// Set while the instance drains or forwards TCP connections (`drain_connections`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain: Option<Box<Drain>>,
    /// Why the last move of the VIPs broke TCP connections despite `drain_connections`. The old master has this field
    /// until the time limit of `drain_connections` has passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain_warning: Option<String>,
    /// The last ten hiccups (failures of up to 3 s) since the VRRP process started, oldest first. Without
    /// `drain_connections`, only stalls of the master (kind `pause`) are recorded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hiccups: Vec<Hiccup>,
    /// Whether notify scripts of the instance are queued or running.
    #[serde(default, rename = "has_hooks")]
    pub has_notify_scripts: bool,
}

/// A service start or stop that is in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingService {
    /// Name of the `vrrp_service` block.
    pub service: String,
    /// The resource agent action in progress: `start` or `stop`.
    pub task: String,
    /// When the service start or stop began.
    pub since: Timestamp,
    /// When the service start or stop times out.
    pub until: Timestamp,
}

/// Why a node does not have its etcd lease, or would not get it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoLease {
    /// Why this node has no etcd lease. The text names the lease holder or the etcd error.
    pub detail: String,
    /// When this node first requested the etcd lease or detected the etcd error.
    pub since: Timestamp,
    /// Whether this node has won the VRRP election but lacks the etcd lease, while no other node advertises. In that
    /// case probably no node holds the VIP.
    #[serde(default)]
    pub no_master: bool,
}

/// A pending or failed fencing operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceStatus {
    /// Name of the node to be fenced.
    pub node: String,
    /// Why the node has not been fenced, or why it may be impossible to fence.
    pub detail: String,
    /// When the instance began to wait for fencing, or when the fencing error first occurred.
    pub since: Timestamp,
}

/// A conflict between an instance and another host, such as split brain or mismatched VRRP settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conflict {
    /// The kind of conflict, such as `second_master` or `no_standby`.
    pub kind: ConflictKind,
    /// IP address of the other router, or MAC address of the other host.
    pub with: String,
    /// When the conflict was first seen.
    pub since: Timestamp,
    /// A description of the conflict, for the operator.
    pub detail: String,
}

/// The current master of a virtual router.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Master {
    /// The source address of the master's adverts. `None` if this node is MASTER and has no source address.
    pub address: Option<IpAddr>,
    /// The master's effective priority.
    pub priority: u8,
    /// Whether this node is the master.
    #[serde(default, rename = "self")]
    pub is_self: bool,
}

/// A VIP of an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// The VIP with its prefix length.
    pub address: String,
    /// The interface to which the VIP is added.
    pub interface: Option<String>,
    /// Whether this node holds the VIP.
    #[serde(default, rename = "held")]
    pub is_held: bool,
    /// Whether this node holds the VIP, and knows of no client probe that gets no answer from it.
    #[serde(rename = "served")]
    pub is_served: bool,
}

/// The current effect of a tracked object on an instance's priority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Weight {
    /// The name of the tracked object, as in `"script": "nginx"`.
    #[serde(flatten)]
    pub tracked: Tracked,
    /// The signed amount that the tracked object adds to the instance's priority.
    pub weight: i64,
}

/// The reply to `vrrpd why` for an instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InstanceExplanation {
    /// Version of the JSON schema.
    pub schema: u8,
    /// The verdict on the VIPs of the instance, as the only element.
    #[serde(default)]
    pub vips: Vec<VipStatus>,
    /// The problems that affect the instance or the whole node.
    pub health: Health,
    /// The status of the instance.
    pub instance: Instance,
    /// What the instance tracks.
    #[serde(flatten)]
    pub monitors: Monitors,
    /// Recent outages and hiccups, newest first.
    #[serde(default)]
    pub outages: Vec<PastOutage>,
    /// Recent state changes, newest first.
    pub changes: Vec<Change>,
    /// Why BFD sessions that the instance tracks are not up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bfd_problems: Vec<BfdProblem>,
}

/// The reply to `vrrpd why` for the whole node, a sync group, or a VIP that several objects share.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeExplanation {
    #[serde(flatten)]
    pub node: Node,
    /// Recent outages and hiccups, newest first.
    #[serde(default)]
    pub outages: Vec<PastOutage>,
    /// The latest state changes of all instances and virtual servers, newest first.
    #[serde(default)]
    pub changes: Vec<Change>,
}

/// The reply to `vrrpd why`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Explanation {
    Instance(Box<InstanceExplanation>),
    Server(ServerExplanation),
    Node(NodeExplanation),
}

/// Iterates over the distinct `vrrp_takeover` blocks of `instances`.
pub(crate) fn takeovers(instances: &[Instance]) -> impl Iterator<Item = &Takeover> {
    let mut seen = HashSet::new();
    let all = instances.iter().filter_map(|instance| instance.takeover.as_deref());
    all.filter(move |takeover| seen.insert(&takeover.name))
}
