//! Copies of the engine's state for dumps and status output.

use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use vrrpd_model::config::{Model, SyncGroup, VrrpInstance};
use vrrpd_model::units::{AdvertInterval, Instant, Priority};

use super::contribution::Contribution;
use super::engine::{Engine, Router};
use super::steering::Ordered;
use super::takeover_status::TakeoverStatus;
use crate::takeover::fence::Remark;
use crate::takeover::lease::Obstacle;
use crate::takeover::services::Pending;
use crate::track::{Check, Interfaces, Quorum};
use crate::vrrp::{Conflict, Counters, Duty, Fault, Reason, State};

/// A copy of the engine's state, which another thread may read while the engine continues.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// The running configuration.
    pub model: Arc<Model>,
    /// Wall clock, since the Unix epoch, at [`Instant::ZERO`].
    pub unix_at_zero: Duration,
    /// The instances in configuration order.
    pub instances: Vec<InstanceSnapshot>,
    /// The state of each `vrrp_script`, in the order of [`Model::scripts`].
    pub checks: Vec<Check>,
    /// The state of each `vrrp_track_process`, in the order of [`Model::track_processes`].
    pub quorums: Vec<Quorum>,
    /// The value of each tracked file that has been read, by path.
    pub numbers: FxHashMap<Box<str>, i32>,
    /// Whether each `bfd_instance` that has reported is up, by name.
    pub sessions: FxHashMap<String, bool>,
    /// Interfaces and their addresses.
    pub interfaces: Interfaces,
}

/// The configuration and status of one instance.
#[derive(Clone, Debug)]
pub struct InstanceSnapshot {
    /// The instance's configuration.
    pub settings: Arc<VrrpInstance>,
    /// The instance's status.
    pub status: InstanceStatus,
}

/// The status of one instance. It is small and serializable, so it can be sent to another process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InstanceStatus {
    /// The state as notify scripts see it.
    pub state: State,
    /// The reason for the last state change.
    pub reason: Reason,
    /// When the instance entered its state.
    pub since: Instant,
    /// When the instance's next timer expires.
    pub deadline: Option<Instant>,
    /// Effective priority.
    pub priority: Priority,
    /// The source address of adverts.
    pub source: Option<IpAddr>,
    /// The reasons for the FAULT state.
    pub faults: Vec<Fault>,
    /// The address and priority of the master that the instance follows or is about to preempt.
    pub master: Option<(IpAddr, Priority)>,
    /// The priority of the last master that the instance followed, even if that master is gone.
    pub last_master: Option<Priority>,
    /// The advert interval on which the master-down timer is based.
    pub master_interval: AdvertInterval,
    /// When the instance last advertised, if it is MASTER.
    pub last_advert: Option<Instant>,
    /// The packet and transition counters.
    pub counters: Counters,
    /// The administrative state, unless it is the default.
    pub ordered: Option<Ordered>,
    /// The conflicts with other hosts, each with its start time.
    pub conflicts: Vec<(Instant, Conflict)>,
    /// The service that the instance's takeover is waiting for.
    pub pending: Option<Pending>,
    /// The status of the services of the instance's takeover.
    pub takeover: Option<Box<TakeoverStatus>>,
    /// The instance may be MASTER only while it holds an etcd lease.
    pub needs_lease: bool,
    /// Since when and why the instance does not get its lease although it won the election.
    pub lacks: Option<(Instant, Obstacle)>,
    /// The instance waits for the lease of a lower-priority master.
    pub is_preempting: bool,
    /// Why etcd does not, or would not, grant the lease, and since when.
    pub store_fault: Option<(Instant, String)>,
    /// The node that must be fenced before the services may start here.
    pub waits_for_fence: Option<Remark>,
    /// Why peers may be unable to fence this node.
    pub fence_fault: Option<Remark>,
    /// Notify scripts of the instance are queued or running. The engine does not know this; its caller sets
    /// it.
    pub has_hooks: bool,
}

impl Deref for InstanceSnapshot {
    type Target = InstanceStatus;
    fn deref(&self) -> &InstanceStatus {
        &self.status
    }
}

impl Engine {
    /// What a successor process would know of this one.
    pub fn past(&self) -> Vec<crate::vrrp::Past> {
        let past = |instance: &crate::vrrp::Instance| crate::vrrp::Past {
            key: instance.settings().key(),
            state: instance.known_state(),
            last_advert: instance.last_advert().unwrap_or(Instant::ZERO),
            hooks_wait: false,
            memory: instance.memory(),
        };
        self.instances().map(past).collect()
    }

    /// What a reader may see.
    pub fn snapshot(&self) -> Snapshot {
        Snapshot {
            model: self.model.clone(),
            unix_at_zero: self.unix_at_zero,
            instances: self.routers.iter().map(of_router).collect(),
            checks: self.checks.iter().map(|slot| slot.check.clone()).collect(),
            quorums: self.quorums.clone(),
            numbers: self.numbers.clone(),
            sessions: self.sessions.clone(),
            interfaces: self.interfaces.clone(),
        }
    }
}

impl Engine {
    /// The `vrrp_script` blocks in file order.
    pub fn checks(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().map(|slot| &slot.check)
    }

    /// The number in each tracked file, in file order; 0 for one that was not read.
    pub fn numbers(&self) -> impl Iterator<Item = i32> {
        let files = self.model.track_files.iter();
        files.map(|file| self.numbers.get(file.path.as_str()).copied().unwrap_or_default())
    }

    /// How many processes each `vrrp_track_process` found and whether they are enough, in file order.
    pub fn quorums(&self) -> impl Iterator<Item = (u32, bool)> {
        self.quorums.iter().map(|quorum| (quorum.processes(), quorum.is_met()))
    }

    /// Some instances in file order, with what moves their priorities.
    pub fn statuses(&self, first: usize, most: usize) -> Vec<(Arc<str>, InstanceStatus, Vec<Contribution>)> {
        let routers = self.routers.iter().enumerate().skip(first).take(most);
        let status = |(slot, router): (usize, &Router)| {
            let [waits_for_fence, fence_fault] = self.fence_remarks(slot);
            let name = router.instance.settings().name.as_str().into();
            let status = InstanceStatus {
                pending: self.pending(slot),
                takeover: self.takeover_status(slot),
                needs_lease: self.needs_lease(slot),
                lacks: self.lacks(slot).map(|(since, why)| (since, why.clone())),
                is_preempting: router.instance.replaces().is_some(),
                store_fault: self.store_fault(slot).cloned(),
                waits_for_fence,
                fence_fault,
                ..of_router(router).status
            };
            (name, status, self.contributions(slot))
        };
        routers.map(status).collect()
    }
}

fn of_router(router: &Router) -> InstanceSnapshot {
    let instance = &router.instance;
    let status = InstanceStatus {
        state: instance.known_state(),
        reason: instance.reason(),
        since: router.since,
        deadline: instance.deadline(),
        priority: instance.priority(),
        source: instance.source(),
        faults: instance.faults().to_vec(),
        master: instance.master().or_else(|| instance.replaces()),
        last_master: instance.last_master(),
        master_interval: instance.master_interval(),
        last_advert: instance.last_advert(),
        counters: instance.counters(),
        ordered: (router.duty.duty != Duty::Ordinary).then(|| router.duty.clone()),
        conflicts: instance.conflicts().collect(),
        pending: None,
        takeover: None,
        needs_lease: false,
        lacks: None,
        is_preempting: false,
        store_fault: None,
        waits_for_fence: None,
        fence_fault: None,
        has_hooks: false,
    };
    InstanceSnapshot { settings: instance.settings().clone(), status }
}

impl Snapshot {
    /// Converts `at` to wall-clock time since the Unix epoch.
    pub fn unix(&self, at: Instant) -> Duration {
        self.unix_at_zero + at.since(Instant::ZERO)
    }

    /// Returns the members of a sync group, in the order of the group.
    pub fn members<'s>(&'s self, group: &'s SyncGroup) -> impl Iterator<Item = &'s InstanceSnapshot> {
        group.members.iter().filter_map(|name| self.instances.iter().find(|one| one.settings.name == *name))
    }
}
