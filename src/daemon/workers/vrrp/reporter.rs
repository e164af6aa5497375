//! Sends the VRRP process's state changes, status and command results to the supervisor, without blocking.

use std::collections::HashMap;

use rustc_hash::{FxHashMap, FxHashSet};
use tracing::debug;
use vrrpd_control::{
    GlobalStatus, Identity, InstanceRecord, InstanceTransition, StatusBatch, TrackScriptStatus,
};
use vrrpd_model::config::{OmittedScript, Probe};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Action, Engine, InstanceId};
use vrrpd_proto::track::{ScriptMonitor, ScriptState};
use vrrpd_proto::vrrp::{self, Instance, RejectedAdvert, ReplayState};
use vrrpd_sys::kernel;

use super::client_probes::ClientProbes;
use super::driver::Driver;
use super::executor::Executor;
use super::outages::OutageRecorder;
use super::outbox::Outbox;
use crate::daemon::ipc::channel::Sender;
use crate::daemon::ipc::vrrp::FromVrrp;
use crate::daemon::process::packed::Packed;

/// The VRRP process's side of the channel to the supervisor.
pub(super) struct Reporter {
    sender: Sender<FromVrrp>,
    outbox: Outbox,
    /// An identifier for each VRRP instance that stays the same across reloads. Reports to the control process carry
    /// it, because that process may still know the instances by their old names.
    identities: FxHashMap<InstanceId, Identity>,
    /// The state changes of the current event loop iteration.
    changes: Vec<(InstanceId, InstanceTransition)>,
    outages: OutageRecorder,
    /// The packets rejected in the current event loop iteration, for SNMP traps.
    rejections: Vec<RejectedAdvert>,
    /// The instances whose replay protection state must be sent to the supervisor.
    replay_changed: FxHashSet<InstanceId>,
}

impl Reporter {
    pub(super) fn new(sender: Sender<FromVrrp>) -> Self {
        Self {
            sender,
            outbox: Outbox::default(),
            identities: FxHashMap::default(),
            changes: Vec::new(),
            outages: OutageRecorder::default(),
            rejections: Vec::new(),
            replay_changed: FxHashSet::default(),
        }
    }

    /// Records each instance's reload-stable identifier. `identities` is in configuration order.
    pub(super) fn set_identities(&mut self, engine: &Engine, identities: Vec<Identity>) {
        self.identities = engine.ids().zip(identities).collect();
    }

    pub(super) fn identity(&self, id: InstanceId) -> Option<Identity> {
        self.identities.get(&id).copied()
    }

    /// Records the state change, rejected packet or replay protection update in `action`, if there is one.
    pub(super) fn record(&mut self, action: &Action, engine: &Engine) {
        let Action::Vrrp(id, action) = action else { return };
        match action {
            vrrp::Action::SaveReplayState(..) => drop(self.replay_changed.insert(*id)),
            vrrp::Action::Reject(rejection) if engine.model().global.snmp.traps => {
                self.rejections.push(rejection.clone());
            }
            vrrp::Action::Notify(notice) if notice.kind == vrrp::NoticeKind::Stopped => {
                self.queue(FromVrrp::InstancesStopped);
            }
            _ => {}
        }

        if let Some((state, notice)) = action.transition() {
            let change = InstanceTransition::new(notice.name.clone(), kernel::now(), state, notice.reason);
            self.changes.push((*id, InstanceTransition { cause: notice.cause.clone(), ..change }));
            self.replay_changed.insert(*id);
            if state == vrrp::State::Master {
                self.outages.forget(*id);
            }
        }
    }

    pub(super) fn outages(&mut self) -> &mut OutageRecorder {
        &mut self.outages
    }

    pub(super) fn queue(&mut self, message: FromVrrp) {
        self.outbox.put(message);
    }

    /// Queues the confirmation of a reload, with the replay protection state of all instances.
    pub(super) fn queue_reloaded(&mut self, engine: &Engine) {
        self.replay_changed.extend(engine.ids());
        self.queue(FromVrrp::Reloaded);
    }

    /// Queues for the supervisor the recorded state changes and packet rejections, and the engine's updates
    /// and command results.
    pub(super) fn queue_updates(&mut self, engine: &mut Engine) {
        self.queue_replay_states(engine);
        let proven = engine.take_first_successes();
        if !proven.is_empty() {
            self.queue(FromVrrp::Proven(proven));
        }
        if let Some(admin_states) = engine.take_admin_states() {
            self.queue(FromVrrp::AdminStates(admin_states));
        }
        if let Some(services) = engine.take_unmanaged() {
            self.queue(FromVrrp::Unmanaged(services));
        }
        let replies = engine.take_replies();
        if !replies.is_empty() {
            self.queue(FromVrrp::CommandResults(replies));
        }
        if !self.changes.is_empty() {
            // Identified only now: a reload starts new instances before their identities are set.
            let identify = |(id, changed)| {
                Some(InstanceTransition { identity: Some(*self.identities.get(&id)?), ..changed })
            };
            let changes = std::mem::take(&mut self.changes).into_iter().filter_map(identify).collect();
            self.queue(FromVrrp::Changes(changes));
        }
        self.queue_outages();
        if !self.rejections.is_empty() {
            self.outbox.put(FromVrrp::Rejections(std::mem::take(&mut self.rejections)));
        }
    }

    fn queue_outages(&mut self) {
        let identify = |(id, record)| Some(InstanceRecord { instance: *self.identities.get(&id)?, record });
        let records: Vec<_> = self.outages.take_unsent().into_iter().filter_map(identify).collect();
        if !records.is_empty() {
            self.queue(FromVrrp::Outages(records));
        }
    }

    fn queue_replay_states(&mut self, engine: &Engine) {
        if self.replay_changed.is_empty() {
            return;
        }
        let changed = |(id, instance): (InstanceId, &Instance)| {
            let state = self.replay_changed.contains(&id).then(|| instance.replay_state())?;
            (state != ReplayState::default()).then(|| (instance.settings().key(), state))
        };
        let states: HashMap<_, _> = engine.ids().zip(engine.instances()).filter_map(changed).collect();
        self.replay_changed = FxHashSet::default();
        if !states.is_empty() {
            self.queue(FromVrrp::ReplayStates(states));
        }
    }

    /// Queues the status of the batch of instances that starts at index `first`.
    pub(super) fn queue_statuses(
        &mut self,
        first: usize,
        driver: &Driver,
        executor: &Executor,
        client_probes: &ClientProbes,
    ) {
        let engine = driver.engine();
        let mut instances = engine.view().statuses(first, StatusBatch::MAX_INSTANCES);
        let running = engine.ids().zip(engine.instances()).enumerate().skip(first);
        for ((position, (id, instance)), (_, status, _)) in running.zip(&mut instances) {
            status.lacks_vip = executor.lacks_vip(instance);
            let now = kernel::now();
            status.adverts = instance.adverts(now);
            if !instance.is_master() {
                status.group_master = engine.view().group_master(now, position);
            }
            status.client_probe = client_probes.status(now, id, instance).map(Box::new);
            status.is_notifying = executor.has_notify_scripts(id);
            let notifying = engine.view().group_id(position).into_iter().chain([id]);
            status.notified_at = executor.notified_at(notifying, status.since);
        }
        let is_last = instances.len() < StatusBatch::MAX_INSTANCES;
        let global = is_last.then(|| GlobalStatus {
            scripts: engine
                .view()
                .checks()
                .zip(0..)
                .map(|(check, at)| check_status(check, engine.view().check_trackers(at)))
                .collect(),
            omitted_scripts: engine.view().omitted_checks().iter().map(omitted_status).collect(),
            delays: driver.delays(),
            connections_reset: self.outages.connections_reset(),
            file_values: engine.view().file_values().collect(),
            processes: engine.view().quorums().collect(),
        });
        let ids = engine.ids().skip(first).take(instances.len());
        let identities = ids.filter_map(|id| self.identities.get(&id).copied()).collect();
        let batch = Packed::of(&StatusBatch { first, instances, identities, global });
        self.queue(FromVrrp::Instances { first, batch });
    }

    /// Sends queued messages until the socket is full.
    pub(super) fn send(&mut self) {
        while !self.sender.is_waiting()
            && let Some(message) = self.outbox.take()
        {
            // If the supervisor has exited, the receiving half of the channel reports that.
            if let Err(error) = self.sender.send(&message) {
                debug!("cannot send a message to the supervisor: {error}");
            }
        }
    }

    /// Whether the socket is full, so that [`Self::flush`] has work to do.
    pub(super) fn is_blocked(&self) -> bool {
        self.sender.is_waiting()
    }

    /// Waits until all queued messages are sent or the supervisor has exited. Cancel-safe.
    pub(super) async fn flush(&mut self) {
        self.send();
        while self.sender.is_waiting() && self.sender.flush().await.is_ok() {
            self.send();
        }
    }
}

fn check_status<'a>(check: &ScriptMonitor, trackers: impl Iterator<Item = &'a str>) -> TrackScriptStatus {
    TrackScriptStatus {
        name: check.settings().name.clone(),
        passes: check.has_result().then(|| check.state() == ScriptState::Up),
        probes: check.settings().probes().iter().map(Probe::name).collect(),
        is_effective: !check.ignores_failures(),
        kills: check.kills(),
        since: Some(check.since()),
        last_result: check.last_result().cloned(),
        last_failure: check.last_failure().cloned(),
        disabled: check.disabled_reason(),
        instances: trackers.map(str::to_owned).collect(),
    }
}

fn omitted_status((since, script): &(Instant, OmittedScript)) -> TrackScriptStatus {
    TrackScriptStatus {
        name: script.name.clone(),
        since: Some(*since),
        disabled: Some(script.reason.as_str().into()),
        instances: script.instances.clone(),
        ..TrackScriptStatus::default()
    }
}
