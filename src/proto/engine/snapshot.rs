//! Copies of the engine's state for dumps and status output.

use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use vrrpd_model::config::{Model, SyncGroup, VrrpInstance};
use vrrpd_model::units::{AdvertInterval, Instant, Priority, Rank};

use super::assess::Tracked;
use super::commands::AdminOverride;
use super::takeover_status::TakeoverStatus;
use crate::drain::{DrainStatus, DrainWarning};
use crate::takeover::coordinator::TakeoverEntry;
use crate::takeover::fence::{FenceProblem, Fencing};
use crate::takeover::lease::BlockedBy;
use crate::takeover::services::Pending;
use crate::track::{ClientProbeStatus, Interfaces, Quorum, ScriptMonitor};
use crate::vrrp::{AdminState, AdvertStatus, Conflict, Counters, Fault, Hiccup, Instance, Reason, State};

/// A copy of the engine's state, which another thread may read while the engine continues.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    pub model: Arc<Model>,
    /// Wall clock, since the Unix epoch, at [`Instant::ZERO`].
    pub unix_at_zero: Duration,
    /// The instances in configuration order.
    pub instances: Vec<InstanceSnapshot>,
    /// The state of each `vrrp_script`, in the order of [`Model::scripts`].
    pub checks: Vec<ScriptMonitor>,
    /// The state of each `vrrp_track_process`, in the order of [`Model::track_processes`].
    pub quorums: Vec<Quorum>,
    /// The value of each tracked file that has been read, by path.
    pub file_values: FxHashMap<Box<str>, i32>,
    /// Whether each `bfd_instance` that has reported is up, by name.
    pub sessions: FxHashMap<String, bool>,
    pub interfaces: Interfaces,
}

/// The configuration and status of one instance.
#[derive(Clone, Debug)]
pub struct InstanceSnapshot {
    pub settings: Arc<VrrpInstance>,
    pub status: InstanceStatus,
}

/// The status of one instance. It is small and serializable, so it can be sent to another process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InstanceStatus {
    /// The instance's state as it is reported to notify scripts.
    pub state: State,
    /// The reason for the last state change.
    pub reason: Reason,
    /// When the instance entered its state.
    pub since: Instant,
    /// When the instance's next timer expires.
    pub deadline: Option<Instant>,
    pub priority: Priority,
    /// `None` for a healthy instance without a `probe` line.
    pub rank: Option<Rank>,
    /// The source address of adverts.
    pub source: Option<IpAddr>,
    /// The reasons for the FAULT state.
    pub faults: Vec<Fault>,
    /// The tracked objects that lower the priority.
    pub penalties: Vec<Tracked>,
    /// The address and priority of the master that the instance accepts or is about to preempt.
    pub master: Option<(IpAddr, Priority)>,
    /// The priority of the last master that the instance accepted, even if that master is gone.
    pub last_master: Option<Priority>,
    /// The advert interval on which the master-down timer is based.
    pub master_interval: AdvertInterval,
    /// When the instance last advertised, if it is MASTER.
    pub last_advert: Option<Instant>,
    pub counters: Counters,
    /// The maintenance or switchover command in effect for the instance, if any.
    pub admin_override: Option<AdminOverride>,
    /// Whether the instance has received no advert since it became unserving.
    pub is_master_unheard: bool,
    /// The master that polls show meanwhile. The instance then stays out of the election.
    pub reported_master: Option<IpAddr>,
    /// Whether `unicast_peer` does not list `master`.
    pub is_master_not_in_peers: bool,
    /// The VIPs of `master` that the instance did not have when the last advert arrived.
    pub foreign_vips: Vec<IpAddr>,
    /// The conflicts with other hosts, each with its start time.
    pub conflicts: Vec<(Instant, Conflict)>,
    /// The service that the instance is waiting for, because it is still starting or stopping.
    pub pending: Option<Pending>,
    /// The preempted master that must stop its services before they start on this node.
    pub awaited_master: Option<IpAddr>,
    /// The status of the services in the instance's `vrrp_takeover` block.
    pub takeover: Option<Box<TakeoverStatus>>,
    /// Whether the instance may be MASTER only while it holds an etcd lease.
    pub needs_lease: bool,
    /// Since when and why the instance cannot acquire its etcd lease although it won the election.
    pub lease_blocker: Option<(Instant, BlockedBy)>,
    /// Whether the instance is waiting for a lower-priority master to give up the etcd lease.
    pub is_preempting: bool,
    /// The etcd error that prevents this node from acquiring the lease, and since when. Also reported on a
    /// backup, which does not need the lease yet.
    pub etcd_error: Option<(Instant, String)>,
    /// The node that must be fenced before the services may start on this node.
    pub waits_for_fence: Option<FenceProblem>,
    /// Why peers may be unable to fence this node.
    pub fence_error: Option<FenceProblem>,
    /// Whether notify scripts of the instance are queued or running. Set by the engine's caller, which runs
    /// the scripts.
    pub is_notifying: bool,
    /// When the notify scripts of the instance and its sync group had all ended; `None` while any is queued or running.
    /// Set by the engine's caller.
    pub notified_at: Option<Instant>,
    /// Whether the kernel has rejected a VIP that has no `no_track`. Set by the engine's caller, which adds the VIPs.
    pub lacks_vip: bool,
    /// See [`Instance::adverts`]. Set by the engine's caller, which has the current time.
    pub adverts: AdvertStatus,
    /// See [`EngineView::group_master`](super::EngineView::group_master). Set by the engine's caller, like `adverts`.
    pub group_master: Option<IpAddr>,
    /// The state of the instance's `client_probe`. Set by the engine's caller, because no election reads it.
    pub client_probe: Option<Box<ClientProbeStatus>>,
    /// Set while the instance drains or forwards TCP connections.
    pub drain: Option<Box<DrainStatus>>,
    /// Why connections break in the last move, although the instance has `drain_connections`.
    pub drain_warning: Option<Box<DrainWarning>>,
    /// The latest hiccups since this VRRP process started, the oldest first.
    pub hiccups: Vec<Hiccup>,
}

impl Deref for InstanceSnapshot {
    type Target = InstanceStatus;
    fn deref(&self) -> &InstanceStatus {
        &self.status
    }
}

impl InstanceStatus {
    /// Returns the status of an instance that entered its state at `since`, without service, lease and
    /// fencing details.
    pub(super) fn of(instance: &Instance, since: Instant, admin: Option<&AdminOverride>) -> Self {
        let election = instance.election();
        let rank = election.conditions().rank;
        let awaited_master = election.conditions().awaited_master.map(|awaited| awaited.peer);
        Self {
            state: election.reported_state(),
            reason: election.reason(),
            since,
            deadline: instance.deadline(),
            priority: election.priority(),
            rank: (instance.settings().is_ranked || rank != Rank::Healthy).then_some(rank),
            source: election.source(),
            faults: election.conditions().faults.clone(),
            penalties: Vec::new(),
            master: election
                .master()
                .or_else(|| election.backup().preempted_master())
                .or(awaited_master)
                .map(Into::into),
            last_master: election.known_master().last_priority(),
            master_interval: election.known_master().interval(),
            last_advert: election.last_advert(),
            counters: instance.counters(),
            admin_override: admin.filter(|admin| admin.state != AdminState::Ordinary).cloned(),
            is_master_unheard: false,
            reported_master: election.conditions().reported_master,
            is_master_not_in_peers: false,
            foreign_vips: instance.foreign_vips().to_vec(),
            conflicts: instance.conflicts().collect(),
            pending: None,
            awaited_master: awaited_master.map(|peer| peer.address),
            takeover: None,
            needs_lease: false,
            lease_blocker: None,
            is_preempting: false,
            etcd_error: None,
            waits_for_fence: None,
            fence_error: None,
            is_notifying: false,
            notified_at: Some(since),
            lacks_vip: false,
            adverts: AdvertStatus::Unknown,
            group_master: None,
            client_probe: None,
            drain: None,
            drain_warning: None,
            hiccups: Vec::new(),
        }
    }

    /// Whether the instance stays out of the election because of its services, or for a master that it does not hear.
    pub fn abstains(&self) -> bool {
        self.reported_master.is_some() || self.takeover.as_ref().is_some_and(|takeover| takeover.abstains)
    }

    pub(super) fn add_takeover(&mut self, entry: &TakeoverEntry, services: Option<Box<TakeoverStatus>>) {
        self.pending = entry.services().pending();
        self.takeover = services;
        self.needs_lease = entry.needs_lease();
        self.lease_blocker = entry.lease_blocker().map(|(since, blocker)| (since, blocker.clone()));
        self.etcd_error = entry.etcd_error().cloned();
        self.waits_for_fence = entry.fencing().and_then(Fencing::blocker).cloned();
        self.fence_error = entry.fencing().and_then(Fencing::self_check_problem).cloned();
    }
}

impl Snapshot {
    /// Converts `at` to wall-clock time since the Unix epoch.
    pub fn unix(&self, at: Instant) -> Duration {
        self.unix_at_zero + at.since(Instant::ZERO)
    }

    /// Returns the members of a sync group, in the order in which the group lists them.
    pub fn members<'s>(&'s self, group: &'s SyncGroup) -> impl Iterator<Item = &'s InstanceSnapshot> {
        group
            .members
            .iter()
            .filter_map(|name| self.instances.iter().find(|member| member.settings.name == *name))
    }
}
