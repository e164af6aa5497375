//! What readers see of the engine: dumps, tests, a successor process.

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

/// The state of everything at one moment: a value that another thread may read while the engine goes on.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// The configuration that runs.
    pub model: Arc<Model>,
    /// Wall clock, since the Unix epoch, at [`Instant::ZERO`].
    pub unix_at_zero: Duration,
    /// Instances in file order.
    pub instances: Vec<InstanceSnapshot>,
    /// The `vrrp_script` blocks, as [`Model::scripts`] has them.
    pub checks: Vec<Check>,
    /// The `vrrp_track_process` blocks, as [`Model::track_processes`] has them.
    pub quorums: Vec<Quorum>,
    /// Number in each tracked file that was read, by its path.
    pub numbers: FxHashMap<Box<str>, i32>,
    /// Whether each `bfd_instance` that was told is up, by its name.
    pub sessions: FxHashMap<String, bool>,
    /// Interfaces and their addresses.
    pub interfaces: Interfaces,
}

/// An instance with its state.
#[derive(Clone, Debug)]
pub struct InstanceSnapshot {
    /// Its part of the configuration.
    pub settings: Arc<VrrpInstance>,
    /// Its state.
    pub status: InstanceStatus,
}

/// What is known of an instance at one moment: small, and as good for another process as for a thread.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InstanceStatus {
    /// State.
    pub state: State,
    /// Why it is in that state.
    pub reason: Reason,
    /// When it entered that state.
    pub since: Instant,
    /// When it acts next by itself.
    pub deadline: Option<Instant>,
    /// Effective priority.
    pub priority: Priority,
    /// Address that its adverts leave from.
    pub source: Option<IpAddr>,
    /// What keeps it in FAULT.
    pub faults: Vec<Fault>,
    /// The master that it follows or would replace, and that one's priority.
    pub master: Option<(IpAddr, Priority)>,
    /// The priority of the master that it followed last, also when it follows none.
    pub last_master: Option<Priority>,
    /// Interval by which it waits for a master.
    pub master_interval: AdvertInterval,
    /// When it advertised last, if it is master.
    pub last_advert: Option<Instant>,
    /// What was counted.
    pub counters: Counters,
    /// What an operator has ordered of it, if anything.
    pub ordered: Option<Ordered>,
    /// Who does not agree with it, and since when.
    pub conflicts: Vec<(Instant, Conflict)>,
    /// The service that its takeover waits for.
    pub pending: Option<Pending>,
    /// The services of its takeover.
    pub takeover: Option<Box<TakeoverStatus>>,
    /// It is master only while a store permits it.
    pub needs_lease: bool,
    /// Why it is not permitted though it is elected, and since when.
    pub lacks: Option<(Instant, Obstacle)>,
    /// While it waits for the lease, a lower-priority node is MASTER.
    pub is_preempting: bool,
    /// Why etcd does not, or would not, grant the lease, and since when.
    pub store_fault: Option<(Instant, String)>,
    /// The node that may still run its services, so that none starts here.
    pub waits_for_fence: Option<Remark>,
    /// Why others may not be able to switch this node off.
    pub fence_fault: Option<Remark>,
    /// Hooks of it wait or run, which only those know who start them.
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
    /// The time of the wall clock, since the Unix epoch.
    pub fn unix(&self, at: Instant) -> Duration {
        self.unix_at_zero + at.since(Instant::ZERO)
    }

    /// The members of a group, in their order.
    pub fn members<'s>(&'s self, group: &'s SyncGroup) -> impl Iterator<Item = &'s InstanceSnapshot> {
        group.members.iter().filter_map(|name| self.instances.iter().find(|one| one.settings.name == *name))
    }
}
