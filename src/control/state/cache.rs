//! The control process's cache of the node's state: its configuration, the status of each instance, and
//! recent state changes.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use chrono::Utc;
use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_model::units::{Family, Instant};
use vrrpd_proto::bfd::SessionStatus;
use vrrpd_proto::engine::{Contribution, InstanceStatus};
use vrrpd_proto::health::Problem;
use vrrpd_proto::vrrp::{AdminState, Reason, State};

use super::description::{Description, InstanceDescription};
use super::earlier_runs::EarlierRuns;
use super::history::MAX_CHANGES;
use super::identity::Identity;
use super::node_alerts::RaisedAlerts;
use super::nodes::PolledNodes;
use super::outages::{self, InstanceRecord, OutageLog};
use super::resolved_outages::ResolvedOutages;
use super::servers::ServerCache;
use super::status_view::{StatusView, weight};
use super::updates::{DaemonStatus, GlobalStatus, InstanceTransition, Status, StatusBatch};
use super::verdict_problems::VerdictProblems;
use crate::api::{
    self, BfdProblem, BfdSession, Change, Drain, Hiccup, HistoryState, Instance, InstanceState, Selector,
    Takeover, Timestamp, VipStatus, WallClock,
};
use crate::mib::Links;
use crate::mib::objects::Objects;
use crate::mib::value::Oid;
use crate::moves::MoveStatus;
use crate::nodes::{NodeReport, OverviewCache};

pub(crate) const STATES: [State; 4] = [State::Init, State::Backup, State::Master, State::Fault];
/// Limit on the state changes that are buffered during a reload, until the new configuration arrives. It
/// allows a few changes for each of thousands of new instances.
const MAX_DEFERRED: usize = 16 * 1024;

/// The latest known state of the node. Status replies, metrics, SNMP and D-Bus are all served from it.
#[derive(Debug, Default)]
pub struct StateCache {
    description: Description,
    /// Maps each instance's reload-stable identity to its index in the configuration.
    by_identity: FxHashMap<Identity, usize>,
    /// State changes of instances that a reload has added in the VRRP process. They wait here until the
    /// control process receives the new configuration.
    deferred: Vec<InstanceTransition>,
    /// The node's current health problems, as merged by the supervisor.
    problems: Vec<Problem>,
    daemon: DaemonStatus,
    global: GlobalStatus,
    statuses: FxHashMap<Arc<str>, (InstanceStatus, Vec<Contribution>)>,
    /// Recent state changes of each instance, oldest first.
    changes: FxHashMap<Arc<str>, VecDeque<Change>>,
    earlier_runs: EarlierRuns,
    pub outages: OutageLog,
    /// The records of other nodes that the supervisor has yet to save.
    unsaved_outages: Vec<InstanceRecord>,
    pub virtual_servers: ServerCache,
    pub nodes: PolledNodes,
    pub(super) overview: OverviewCache,
    pub node_alerts: RaisedAlerts,
    /// The supervisor's verifications, by the names of their instances.
    moves: FxHashMap<String, Arc<MoveStatus>>,
    verdict_problems: VerdictProblems,
    pub(super) resolved_outages: ResolvedOutages,
    bfd_sessions: Vec<SessionStatus>,
    /// Interfaces of this host, for SNMP.
    pub(crate) links: Links,
    /// Number of state changes, keyed by instance name, new state and reason.
    transitions: BTreeMap<(Arc<str>, InstanceState, &'static str), u64>,
    clock: WallClock,
    /// The time that replaces the system clock in a simulation.
    simulated_now: Option<Timestamp>,
}

impl StateCache {
    /// Switches to another configuration and returns the instances that it removes. An instance that stays keeps its status,
    /// history and counters under its new name.
    pub(crate) fn set_description(&mut self, description: Description) -> Vec<InstanceDescription> {
        let previous = std::mem::replace(&mut self.description, description).instances;
        let instances = &self.description.instances;
        self.by_identity = instances.iter().enumerate().map(|(index, one)| (one.identity, index)).collect();
        self.outages.configure(self.by_identity.keys().copied());
        let mut new_names: FxHashMap<String, Arc<str>> = FxHashMap::default();
        let mut removed = Vec::new();
        for one in previous {
            match self.by_identity.get(&one.identity) {
                Some(index) => drop(new_names.insert(one.name, instances[*index].name.as_str().into())),
                None => removed.push(one),
            }
        }

        let added = added_names(instances, &new_names);
        for instance in &removed {
            self.resolved_outages.remove(instance);
            // An edit such as a new VRID recreates the instance under its name.
            if added.contains(instance.name.as_str())
                && let Some(changes) = self.changes.remove(instance.name.as_str())
            {
                self.earlier_runs.end_run(&instance.name, changes);
            }
        }
        self.earlier_runs.rename(|name| new_names.get(name).or(added.get(name)).cloned());
        self.rename_instances(&new_names);

        // The new SNMP rows have no ifIndex yet. Emptying the cache makes `update_if_indexes` assign them.
        self.links = Links::default();
        if !self.has_virtual_servers() {
            self.virtual_servers = ServerCache::default();
        }
        self.nodes.configure(&self.description.settings.nodes, &self.description.listeners);
        if !self.nodes.is_enabled() {
            self.node_alerts = RaisedAlerts::default();
        }
        removed
    }

    /// Moves the status, history and counters of each instance to its new name, and drops those of the others.
    fn rename_instances(&mut self, new_names: &FxHashMap<String, Arc<str>>) {
        for (old_name, status) in std::mem::take(&mut self.statuses) {
            if let Some(name) = new_names.get(&*old_name) {
                self.statuses.insert(name.clone(), status);
            }
        }

        for (old_name, mut changes) in std::mem::take(&mut self.changes) {
            let Some(name) = new_names.get(&*old_name) else { continue };
            for change in changes.iter_mut().filter(|change| *change.name != **name) {
                change.name = name.to_string();
            }
            self.changes.insert(name.clone(), changes);
        }

        for ((old_name, to, reason), count) in std::mem::take(&mut self.transitions) {
            if let Some(name) = new_names.get(&*old_name) {
                self.transitions.insert((name.clone(), to, reason), count);
            }
        }
    }

    /// Removes the state changes that were deferred during a reload, and returns those of instances in the
    /// current configuration, oldest first.
    pub(crate) fn take_deferred(&mut self) -> Vec<InstanceTransition> {
        let mut deferred = std::mem::take(&mut self.deferred);
        deferred.retain(|transition| self.instance_of(transition).is_some());
        deferred
    }

    /// Returns the instance whose state changed, with its position in the configuration.
    pub(crate) fn instance_of(
        &self,
        transition: &InstanceTransition,
    ) -> Option<(usize, &InstanceDescription)> {
        let instances = &self.description.instances;
        let index = match transition.identity {
            Some(identity) => *self.by_identity.get(&identity)?,
            None => instances.iter().position(|one| *one.name == *transition.name)?,
        };
        Some((index, instances.get(index)?))
    }

    /// Renames the instances in a status report to match the cached configuration, and drops unknown ones. The names
    /// can differ during a reload, which reaches the VRRP process before the control process.
    pub fn use_described_names(&self, batch: &mut StatusBatch) {
        let mut identities = std::mem::take(&mut batch.identities).into_iter();
        batch.instances.retain_mut(|(name, ..)| {
            let Some(index) = identities.next().and_then(|identity| self.by_identity.get(&identity)) else {
                return false;
            };
            let described = self.description.instances[*index].name.as_str();
            if **name != *described {
                *name = described.into();
            }
            true
        });
    }

    pub fn has_virtual_servers(&self) -> bool {
        self.description.has_virtual_servers
    }

    /// Whether the control process must keep running while no client is connected, as it must for SNMP, D-Bus
    /// and alerts.
    pub fn is_always_needed(&self) -> bool {
        self.description.is_always_needed
    }

    /// Whether the verdicts on the VIPs must be reported to the supervisor periodically.
    pub fn monitors_verdicts(&self) -> bool {
        self.description.monitors_verdicts
    }

    pub fn instance_count(&self) -> usize {
        self.description.instances.len()
    }

    /// Returns the index and name of each instance that `name` selects by its name, sync group or VIP. Returns `None`
    /// for no match or more than 16, in which case it is as cheap to query the status of all instances.
    pub(crate) fn find_instances(&self, name: &str) -> Option<Vec<(usize, String)>> {
        const MAX_MATCHES: usize = 16;
        let all = self.description.instances.iter().enumerate();
        let selector = Selector::new(name);
        let matching = all.filter(|(_, one)| one.matches(&selector));
        let found: Vec<_> =
            matching.map(|(index, one)| (index, one.name.clone())).take(MAX_MATCHES + 1).collect();
        (1..=MAX_MATCHES).contains(&found.len()).then_some(found)
    }

    /// Records the result of a poll of the node at `address`, and adds the outages that it has observed.
    pub fn record_poll(&mut self, address: SocketAddr, mut result: Result<NodeReport, String>) {
        if let Ok(report) = &mut result
            && report.daemon_id != self.nodes.daemon_id()
        {
            // Nodes often share a `router_id`.
            let is_ambiguous = report.node == self.description.node;
            let observer = if is_ambiguous { address.ip().to_string() } else { report.node.clone() };
            let shared = std::mem::take(&mut report.outages);
            for record in
                outages::import(shared, &observer, report.at, self.now(), &self.description.instances)
            {
                if self.outages.add(&record) {
                    self.unsaved_outages.push(record);
                }
            }
        }
        self.nodes.record(address, result);
    }

    pub fn take_unsaved_outages(&mut self) -> Vec<InstanceRecord> {
        std::mem::take(&mut self.unsaved_outages)
    }

    /// Replaces the list of the node's health problems.
    pub fn set_problems(&mut self, problems: Vec<Problem>) {
        self.problems = problems;
    }

    pub fn set_moves(&mut self, moves: Vec<MoveStatus>) {
        self.moves.clear();
        for status in moves.into_iter().map(Arc::new) {
            self.moves.extend(status.instances.iter().map(|name| (name.clone(), status.clone())));
        }
    }

    pub(super) fn moves_of(&self, instance: &str) -> Option<&MoveStatus> {
        self.moves.get(instance).map(Arc::as_ref)
    }

    pub fn set_daemon_status(&mut self, daemon: DaemonStatus) {
        self.daemon = daemon;
    }

    /// Stores the status that is not specific to an instance, such as the results of track scripts.
    pub fn set_global_status(&mut self, global: GlobalStatus) {
        self.global = global;
    }

    pub fn set_bfd_sessions(&mut self, sessions: Vec<SessionStatus>) {
        self.bfd_sessions = sessions;
    }

    /// Returns the BFD sessions in configuration order.
    pub fn bfd_sessions(&self) -> Vec<BfdSession> {
        self.bfd_sessions.iter().map(|session| BfdSession::of(session, self.clock)).collect()
    }

    /// Sets the offset used to convert monotonic times to wall-clock times.
    pub fn set_clock(&mut self, unix_at_zero: Duration) {
        self.clock = WallClock(unix_at_zero);
    }

    /// Makes reports and observations use `now` instead of the system clock, for a simulation.
    pub fn simulate_time(&mut self, now: Instant) {
        self.simulated_now = Some(self.clock.at(now));
    }

    pub fn now(&self) -> Timestamp {
        self.simulated_now.unwrap_or_else(|| Timestamp(Utc::now()))
    }

    pub fn set_statuses(&mut self, statuses: Vec<Status>) {
        for (name, status, contributions) in statuses {
            self.statuses.insert(name, (status, contributions));
        }
    }

    /// Records an instance's state change and returns its JSON form. Returns `None` if the state is
    /// unchanged, if the instance is unknown until a reload completes, or if the change is from an earlier run.
    pub fn record_change(&mut self, transition: &InstanceTransition) -> Option<Change> {
        if transition.earlier_run.is_some() {
            self.earlier_runs.add(transition);
            return None;
        }
        let Some((_, instance)) = self.instance_of(transition) else {
            if self.deferred.len() < MAX_DEFERRED {
                self.deferred.push(transition.clone());
            }
            return None;
        };
        let name = instance.name.clone();
        let to = HistoryState::from(transition.state);
        let from = self.last_change(&name).map(|last| last.to.clone());
        if from.as_ref() == Some(&to) {
            // A restarted VRRP process reports the state in which it resumes.
            return None;
        }
        self.count_changes(transition, 1);
        let change = Change { from, ..transition.to_change(&name, self.clock.at(transition.at)) };
        let history = self.changes.entry(change.name.as_str().into()).or_default();
        history.push_back(change.clone());
        if history.len() > MAX_CHANGES {
            history.pop_front();
        }
        Some(change)
    }

    /// Adds `times` to the Prometheus counter of state changes for this instance, new state and reason. The
    /// history is not updated.
    pub fn count_changes(&mut self, transition: &InstanceTransition, times: u64) {
        let Some((_, instance)) = self.instance_of(transition) else { return };
        let key = (instance.name.as_str().into(), transition.state.into(), transition.reason.code());
        *self.transitions.entry(key).or_default() += times;
    }

    /// Returns why packets of `sessions` are dropped.
    pub(super) fn bfd_problems(&self, sessions: &[BfdSession]) -> Vec<BfdProblem> {
        let is_tracked = |name: &str| sessions.iter().any(|session| session.name == name);
        let mut problems = Vec::new();
        for session in self.bfd_sessions.iter().filter(|session| is_tracked(&session.name)) {
            problems.extend(session.errors.iter().map(|error| BfdProblem {
                session: session.name.clone(),
                reason: error.code.clone(),
                detail: error.detail.clone(),
                at: self.clock.at(error.at),
            }));
        }
        problems
    }

    /// Builds the API form of an instance with the verdict `vip`. Returns `None` until the VRRP process has reported its
    /// status.
    pub(super) fn instance(&self, described: &InstanceDescription, vip: &VipStatus) -> Option<Instance> {
        let (status, contributions) = self.statuses.get(described.name.as_str())?;
        let view = StatusView::new(described, status, self.clock);
        let (since, reason) = self.entered(&described.name, status);
        let mut conflicts = view.conflicts();
        conflicts.extend(self.node_alerts.conflicts(described.identity, self.clock));

        Some(Instance {
            name: described.name.clone(),
            state: status.state.into(),
            since,
            reason: reason.to_owned(),
            interface: described.interface.clone(),
            vrid: described.vrid,
            family: family_name(described.family).to_owned(),
            group: described.group.clone(),
            priority: status.priority.get(),
            configured_priority: described.priority,
            rank: status.rank.map(Into::into),
            preempt: described.preempt,
            master: view.master(),
            takes_over_after: view.takes_over_after(),
            addresses: view.addresses(vip.is_unanswered),
            faults: status.faults.iter().map(ToString::to_string).collect(),
            weights: contributions.iter().map(weight).collect(),
            hold: view.admin_status(AdminState::Hold),
            maintenance: view.admin_status(AdminState::Maintenance),
            last_move: self.moves_of(&described.name).and_then(|moves| moves.last_move.clone()),
            conflicts,
            waits_for: view.pending_service(),
            waits_for_master: status.awaited_master,
            takeover: status.takeover.as_ref().map(|takeover| Box::new(Takeover::of(takeover, self.clock))),
            needs_lease: status.needs_lease,
            missing_lease: view.missing_lease(),
            etcd_error: view.etcd_error(),
            waits_for_fence: view.fence(status.waits_for_fence.as_ref()),
            fence_error: view.fence(status.fence_error.as_ref()),
            drain: status.drain.as_ref().map(|drain| Box::new(Drain::of(**drain, self.clock))),
            drain_warning: status.drain_warning.as_ref().map(ToString::to_string),
            hiccups: status.hiccups.iter().map(|hiccup| Hiccup::of(hiccup, self.clock)).collect(),
            has_notify_scripts: status.is_notifying,
        })
    }

    /// Returns when and why an instance entered its VRRP state. After a restart, the VRRP process reports
    /// only its own start time, so the recorded history is used instead.
    pub(crate) fn entered(&self, name: &str, status: &InstanceStatus) -> (Timestamp, &str) {
        let is_resumed = |last: &&Change| status.reason == Reason::Start && last.to == status.state.into();
        let before = self.last_change(name).filter(is_resumed);
        before.map_or((self.clock.at(status.since), status.reason.code()), |last| (last.at, &last.reason))
    }

    /// Returns when the instance `name` entered its VRRP state.
    pub(super) fn state_entered(&self, name: &str) -> Option<Timestamp> {
        let (status, _) = self.statuses.get(name)?;
        Some(self.entered(name, status).0)
    }

    /// Returns the problems of the verdicts on `vips` that `reported` lacks, and records when each began.
    pub(super) fn verdict_problems(
        &self,
        vips: &[VipStatus],
        reported: &[api::Problem],
    ) -> Vec<api::Problem> {
        self.verdict_problems.list(vips, reported, |name, others| self.estimate_start(name, others))
    }

    /// Estimates when a problem of the instance `name` began that this process sees for the first time. `others` are
    /// the instance's other problems.
    fn estimate_start(&self, name: &str, others: &[&api::Problem]) -> Timestamp {
        let now = self.now();
        if self.monitors_verdicts() {
            return now;
        }
        // This process may have just been started for the request, so the latest change on this node is a better guess.
        others.iter().map(|other| other.since).chain(self.state_entered(name)).max().unwrap_or(now)
    }

    /// Iterates over the instances in configuration order, skipping those whose status has not been reported
    /// yet.
    pub(crate) fn instances(&self) -> impl Iterator<Item = (&InstanceDescription, &InstanceStatus)> {
        let instances = self.description.instances.iter();
        instances.filter_map(|one| Some((one, self.status_of(one)?)))
    }

    /// Returns the status of the instance at this index in the configuration.
    pub(crate) fn status_at(&self, index: usize) -> Option<&InstanceStatus> {
        self.status_of(self.description.instances.get(index)?)
    }

    pub(super) fn status_of(&self, instance: &InstanceDescription) -> Option<&InstanceStatus> {
        self.statuses.get(instance.name.as_str()).map(|(status, _)| status)
    }

    pub fn has_snmp(&self) -> bool {
        self.description.objects.is_some()
    }

    /// Returns the SNMP tables, or `None` if SNMP is disabled.
    pub(crate) fn snmp_objects(&self) -> Option<&Objects> {
        self.description.objects.as_ref()
    }

    /// Sorts the SNMP rows that are indexed by ifIndex again if the host's interfaces have changed.
    pub(crate) fn update_if_indexes(&mut self) {
        if self.links.refresh()
            && let Some(objects) = &mut self.description.objects
        {
            objects.update_if_indexes(|name| self.links.if_index(name));
        }
    }

    /// Returns the VRRP state of the instance at this index. State changes are pushed to the cache, so the
    /// result needs no status poll.
    pub(crate) fn state_at(&self, index: usize) -> Option<State> {
        self.reported_state(&self.description.instances.get(index)?.name)
    }

    /// Returns since when an instance has been BACKUP or MASTER without interruption, or `None` if it is
    /// neither.
    pub(crate) fn participating_since(&self, index: usize) -> Option<Timestamp> {
        let name = &self.description.instances.get(index)?.name;
        let changes = self.changes.get(name.as_str())?.iter().rev();
        changes
            .take_while(|change| matches!(change.to, HistoryState::Backup | HistoryState::Master))
            .last()
            .map(|change| change.at)
    }

    /// Returns the OID subtrees to register with the SNMP master agent.
    pub(crate) fn subtrees(&self) -> Vec<Oid> {
        self.snmp_objects().map(Objects::subtrees).unwrap_or_default()
    }

    pub(crate) fn last_change(&self, name: &str) -> Option<&Change> {
        self.changes.get(name)?.back()
    }

    /// Returns the last reported state of an instance, or INIT if none has been reported.
    pub(crate) fn state(&self, name: &str) -> State {
        self.reported_state(name).unwrap_or(State::Init)
    }

    /// Returns an instance's VRRP state from its last recorded state change, or else from the last status
    /// poll, which may be older.
    fn reported_state(&self, name: &str) -> Option<State> {
        let parse = |change: &Change| STATES.into_iter().find(|state| change.to == (*state).into());
        self.last_change(name).and_then(parse).or_else(|| Some(self.statuses.get(name)?.0.state))
    }

    pub(crate) fn description(&self) -> &Description {
        &self.description
    }

    /// Iterates over the recent state changes of an instance, oldest first.
    pub(super) fn changes_of(
        &self,
        name: &str,
    ) -> impl DoubleEndedIterator<Item = &Change> + Clone + use<'_> {
        self.changes.get(name).into_iter().flatten()
    }

    /// Iterates over the state changes of an instance in earlier runs of the daemon, newest first.
    pub(super) fn earlier_changes_of(&self, name: &str) -> impl Iterator<Item = Change> + use<> {
        self.earlier_runs.changes(name)
    }

    pub(super) fn problems(&self) -> &[Problem] {
        &self.problems
    }

    pub(crate) fn daemon(&self) -> &DaemonStatus {
        &self.daemon
    }

    pub(crate) fn global(&self) -> &GlobalStatus {
        &self.global
    }

    /// Iterates over the state change counters as (instance name, new state, reason, count).
    pub(crate) fn transitions(&self) -> impl Iterator<Item = (&str, &str, &'static str, u64)> {
        self.transitions.iter().map(|((name, to, reason), count)| (&**name, to.as_str(), *reason, *count))
    }

    pub(crate) fn clock(&self) -> WallClock {
        self.clock
    }
}

/// Returns the names of the `instances` that a reload adds. `new_names` has the old and new names of those that stay.
fn added_names(
    instances: &[InstanceDescription],
    new_names: &FxHashMap<String, Arc<str>>,
) -> FxHashSet<Arc<str>> {
    let kept: FxHashSet<&str> = new_names.values().map(Arc::as_ref).collect();
    let names = instances.iter().map(|instance| instance.name.as_str());
    names.filter(|name| !kept.contains(name)).map(Arc::from).collect()
}

/// Returns keepalived's number for a VRRP state, as used in SNMP, in `keepalived.json` and by Prometheus exporters.
pub fn state_number(state: State) -> i32 {
    match state {
        State::Init => 0,
        State::Backup => 1,
        State::Master => 2,
        State::Fault => 3,
    }
}

/// Returns the name of an address family in JSON and in metric labels.
pub(crate) fn family_name(family: Family) -> &'static str {
    if family == Family::V4 { "ipv4" } else { "ipv6" }
}

#[cfg(test)]
mod tests;
