//! Requests the runs of client probes from the checker process, and keeps their results for the status.
//!
//! This only reads the engine's state. With `failover`, the master's supervisor acts on the results.

mod client_watch;
mod destinations;
mod entry;
mod nat_check;
mod own_test;
mod schedule;

use std::net::IpAddr;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_control::moves::ServiceWatch;
use vrrpd_model::config::VipIndex;
use vrrpd_model::units::Instant;
use vrrpd_proto::drain::ProbeReport;
use vrrpd_proto::engine::{Action, Engine, InstanceId, Interruption};
use vrrpd_proto::track::{ClientProbeStatus, ClientRun, ProbeKey};
use vrrpd_proto::vrrp::{self, Instance, NoticeKind, State};
use vrrpd_sys::kernel;

use self::client_watch::ClientWatch;
use self::entry::Entry;
pub(super) use self::nat_check::CheckedRun;
use self::nat_check::NatCheck;
use self::schedule::Schedule;
use crate::daemon::ipc::probes::{ClientRunRequest, MAX_RUNS_PER_REQUEST};

/// The time from a change of master to the first run. The new master adds its VIPs after its first advert, and with
/// `fast_handover` the old one answers for up to 50 ms longer.
const FIRST_RUN_DELAY: Duration = Duration::from_millis(100);
/// The time between the first runs of instances whose masters have changed together. They may share a listen queue.
const FIRST_RUN_SPACING: Duration = Duration::from_millis(1);

/// The client probes of all instances. Without any, it has no timer.
#[derive(Default)]
pub(super) struct ClientProbes {
    entries: FxHashMap<InstanceId, Entry>,
    /// The instance of each client probe and own test.
    instances: FxHashMap<ProbeKey, InstanceId>,
    schedule: Schedule,
    own_tests: Schedule,
    vips: FxHashSet<IpAddr>,
    clients: ClientWatch,
    /// The instances whose master has changed. They are not in the schedule.
    with_new_master: Vec<InstanceId>,
    nat_check: NatCheck,
    last_reports: Vec<ProbeReport>,
    /// The instances whose probe may have seen the end of an outage.
    updated: FxHashSet<InstanceId>,
}

impl ClientProbes {
    /// Applies the engine's configuration. An unchanged probe keeps its state.
    pub(super) fn configure(&mut self, now: Instant, engine: &Engine) {
        let mut previous = std::mem::take(&mut self.entries);
        self.instances.clear();
        self.schedule = Schedule::default();
        self.own_tests = Schedule::default();
        let model = engine.model();
        self.clients.configure(model);
        if model.client_probes.is_empty() {
            return;
        }

        let vips = VipIndex::new(model);
        let addresses = model.instances.iter().flat_map(|instance| instance.all_addresses());
        self.vips = addresses.map(|vip| vip.prefix.address()).collect();
        let configured: FxHashMap<_, _> =
            model.client_probes.iter().map(|one| (&one.instance, one)).collect();
        let acting = model.instances_that_act_on_master();
        let count = u32::try_from(configured.len()).unwrap_or(u32::MAX);

        let mut scheduled = 0;
        for (position, (id, instance)) in engine.ids().zip(engine.instances()).enumerate() {
            let Some(client_probe) = configured.get(&model.instances[position].name) else { continue };
            let acts_on_master = acting.contains(&client_probe.instance);
            let mut entry =
                Entry::new(now, client_probe, position, engine, &vips, acts_on_master, previous.remove(&id));
            if instance.is_master() {
                entry.record_own_vips(now);
            }
            self.instances.insert(entry.key(), id);
            self.instances.insert(entry.key().of_own_test(), id);

            // The runs are spread over the interval, so that they do not overflow the listen queue of a shared server.
            let first_run = now + client_probe.timing.period() / count * scheduled;
            scheduled += 1;
            if !self.with_new_master.contains(&id) {
                self.schedule.set(id, first_run);
            }
            if let Some(at) = entry.next_own_test() {
                self.own_tests.set(id, at.max(first_run));
            }
            self.entries.insert(id, entry);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the state of all probes, if it has changed since the last call.
    pub(super) fn take_changed_reports(&mut self) -> Option<Vec<ProbeReport>> {
        let reports = self.entries.iter().map(|(id, entry)| entry.report(*id));
        if reports.clone().eq(self.last_reports.iter().copied()) {
            return None;
        }
        self.last_reports = reports.collect();
        Some(self.last_reports.clone())
    }

    /// Records that this process continues with the instances of an earlier one.
    pub(super) fn resume(&mut self, now: Instant) {
        for entry in self.entries.values_mut() {
            entry.resume(now);
        }
    }

    /// Notices that an instance becomes MASTER, or that another node does.
    pub(super) fn record_action(&mut self, action: &Action) {
        let (Action::Vrrp(id, _) | Action::MasterChanged(id)) = action else { return };
        let Some(entry) = self.entries.get_mut(id) else { return };
        self.updated.insert(*id);
        if let Action::Vrrp(_, action) = action {
            if matches!(action, vrrp::Action::Notify(notice) if notice.kind == NoticeKind::Stopped) {
                entry.record_stop(kernel::now());
            }
            match action.transition() {
                Some((State::Master, _)) => return entry.record_own_vips(kernel::now()),
                Some((_, notice)) if entry.holds_vip() => {
                    entry.record_departure(kernel::now(), notice.reason)
                }
                _ => return,
            }
        }

        entry.record_new_master(kernel::now());
        if self.schedule.remove(*id) {
            self.with_new_master.push(*id);
        }
    }

    /// Schedules the first runs against the masters that have changed. Call it when no address change is queued.
    pub(super) fn schedule_new_masters(&mut self, now: Instant) {
        let mut at = now + FIRST_RUN_DELAY;
        for id in std::mem::take(&mut self.with_new_master) {
            self.schedule.set(id, at);
            at = at + FIRST_RUN_SPACING;
        }
    }

    /// Brings the next runs of the named instances forward.
    pub(super) fn run_now(&mut self, now: Instant, engine: &Engine, names: &[String]) {
        let names: FxHashSet<&String> = names.iter().collect();
        let mut at = now;
        for (id, instance) in engine.ids().zip(engine.instances()) {
            if names.contains(&instance.settings().name) && self.schedule.remove(id) {
                self.schedule.set(id, at);
                at = at + FIRST_RUN_SPACING;
            }
        }
    }

    /// Keeps the own tests of these instances current, and counts their clients, for [`ServiceWatch::DURATION`].
    pub(super) fn watch(&mut self, now: Instant, engine: &Engine, watches: &[ServiceWatch]) {
        let until = now + ServiceWatch::DURATION;
        let counts_clients = watches.iter().any(|watch| !watch.failed.is_empty());
        let packets = if counts_clients { self.clients.read(until) } else { Vec::new() };

        let watches: FxHashMap<&String, &ServiceWatch> =
            watches.iter().map(|watch| (&watch.instance, watch)).collect();
        for (id, instance) in engine.ids().zip(engine.instances()) {
            if let Some(watch) = watches.get(&instance.settings().name)
                && let Some(entry) = self.entries.get_mut(&id)
            {
                entry.watch(now, until, &watch.failed, &packets, engine);
                self.schedule_own_test(id);
            }
        }
    }

    fn schedule_own_test(&mut self, id: InstanceId) {
        if let Some(at) = self.entries.get(&id).and_then(Entry::next_own_test) {
            self.own_tests.set(id, at);
        }
    }

    /// Returns when to call [`Self::take_due`].
    pub(super) fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[self.schedule.deadline(), self.own_tests.deadline(), self.clients.deadline()])
    }

    /// Returns the runs that the checker process must start now.
    pub(super) fn take_due(&mut self, now: Instant, engine: &Engine) -> Vec<ClientRunRequest> {
        if self.clients.deadline().is_some_and(|until| until <= now) {
            self.clients.close();
        }

        let mut requests = Vec::new();
        for _ in 0..MAX_RUNS_PER_REQUEST {
            let Some(id) = self.schedule.take_due(now) else { break };
            let Some(entry) = self.entries.get_mut(&id) else { continue };
            requests.extend(entry.request_run(now, engine));
            self.updated.insert(id);
            self.schedule.set(id, now + entry.time_to_next_run());
        }
        for _ in requests.len()..MAX_RUNS_PER_REQUEST {
            let Some(id) = self.own_tests.take_due(now) else { break };
            let Some(entry) = self.entries.get_mut(&id) else { continue };
            requests.extend(entry.request_own_test(now, engine, &self.vips));
            self.schedule_own_test(id);
        }
        requests
    }

    /// Takes the runs that the checker process has reported. [`Self::next_runs`] returns them after their check.
    pub(super) fn add_runs(&mut self, runs: Vec<(ProbeKey, ClientRun)>) {
        self.nat_check.add(runs);
    }

    /// Waits for runs that must be passed to [`Self::record_runs`]. Cancel-safe.
    pub(super) async fn next_runs(&mut self) -> Vec<CheckedRun> {
        self.nat_check.next().await
    }

    pub(super) fn record_runs(&mut self, now: Instant, engine: &Engine, runs: Vec<CheckedRun>) {
        for checked in runs {
            // A reload may have removed the probe.
            let Some(&id) = self.instances.get(&checked.key) else { continue };
            if let Some(entry) = self.entries.get_mut(&id) {
                entry.record_run(now, engine, &checked);
                self.updated.insert(id);
                self.schedule_own_test(id);
            }
        }
    }

    /// Returns the outages that have ended since the last call.
    pub(super) fn take_outages(&mut self) -> Vec<(InstanceId, Interruption)> {
        let mut outages = Vec::new();
        for id in self.updated.drain() {
            let ended = self.entries.get_mut(&id).map(Entry::take_outages).unwrap_or_default();
            outages.extend(ended.into_iter().map(|outage| (id, Interruption::Outage(outage))));
        }
        outages
    }

    pub(super) fn status(
        &self,
        now: Instant,
        id: InstanceId,
        instance: &Instance,
    ) -> Option<ClientProbeStatus> {
        Some(self.entries.get(&id)?.status(now, instance))
    }
}
