//! Saves the state from which a replacement VRRP process resumes, and reads what the previous process saved.
//!
//! Everything is saved before the action that depends on it, so the saved state is valid whenever the process is killed.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use tracing::warn;
use vrrpd_model::config::{Authentication, InstanceKey, NotifyScripts};
use vrrpd_proto::bfd::SessionUpdate;
use vrrpd_proto::drain::{DrainProgress, NoticeProgress};
use vrrpd_proto::engine::{Action, AdminOverride, Engine, Event, InstanceId, InstanceRef, Resume, Unmanaged};
use vrrpd_proto::takeover::services::CallId;
use vrrpd_proto::track::{SavedCheck, ScriptMonitor};
use vrrpd_proto::vrrp::{NoticeKind, ResumeState, State};
use vrrpd_sys::kernel;
use vrrpd_sys::notify::{NotifyRunner, RunningScript};

use super::etcd_clients::EtcdClients;
use super::executor::Executor;
use super::orphans;
use super::takeover_file::TakeoverFile;
use crate::daemon::ipc::probes::key_of;
use crate::daemon::ipc::state_file::{Layout, StateWriter};
use crate::daemon::ipc::state_records::{MAX_SCRIPTS, Records, SavedScript, name_hash};
use crate::daemon::process::procfs::Stat;
use crate::daemon::process::run_files::RunFile;

/// The parts of a [`Resume`] that the supervisor provides.
pub(super) struct Kept {
    pub(super) instances: Vec<ResumeState>,
    pub(super) admin_states: Vec<(InstanceRef, AdminOverride)>,
    pub(super) unmanaged: Unmanaged,
    pub(super) is_stopping: bool,
}

/// The two files from which a replacement VRRP process resumes: the shared state file and the file with the
/// `vrrp_takeover` state.
pub(super) struct SavedState {
    states: StateWriter,
    takeover_file: TakeoverFile,
    /// The sync group of each member with `drain_connections`.
    group_of: FxHashMap<InstanceId, InstanceId>,
}

impl SavedState {
    pub(super) fn new(states: StateWriter, takeover_file: Option<RunFile>) -> Self {
        let takeover_file = TakeoverFile::open(takeover_file, states.predecessor_saved_takeovers());
        Self { states, takeover_file, group_of: FxHashMap::default() }
    }

    pub(super) fn states(&self) -> &StateWriter {
        &self.states
    }

    /// Combines what the supervisor has `kept` with what the previous VRRP process saved, and lays out the state file.
    /// `executor` receives the running agents and notify scripts, and the cached addresses and cluster IDs of etcd.
    pub(super) fn resume(&mut self, engine: &Engine, kept: Kept, executor: &mut Executor) -> Resume {
        let Kept { instances, admin_states, unmanaged, is_stopping } = kept;
        let records = self.states.records();
        let takeovers = &engine.model().takeovers;
        let names = takeovers.iter().map(|takeover| takeover.name.as_str());
        let left_running = self.states.left_by_predecessor(names);
        self.lay_out(engine, &left_running, |check| saved_check(&records, check));

        let mut checks = Vec::new();
        for (_, check) in engine.view().probed_checks() {
            if let Some(saved) = saved_check(&records, check) {
                checks.push((check.settings().clone(), saved));
            }
        }

        orphans::adopt_scripts(self.states.scripts(&records), executor.notify_scripts());
        let file = &mut self.takeover_file;
        executor.etcd().cache().restore(file.etcd_addresses().clone(), file.etcd_clusters().clone());

        Resume {
            instances,
            groups: notified_groups(engine, &records),
            admin_states,
            unmanaged,
            checks,
            services: self.states.services().map(|(name, condition)| (name.to_owned(), condition)).collect(),
            left_running,
            takeovers: orphans::adopt(takeovers, file, executor.agents()),
            leases: self.states.leases().collect(),
            drains: super::drains::find_saved(engine.model()),
            drain_progress: drain_progress(engine, &records),
            delayed_drain_scripts: self.states.take_delayed_drain_scripts(),
            is_stopping,
        }
    }

    /// The saved BFD session states. They apply until the BFD process sends current ones, so that a restart moves no VIP.
    pub(super) fn resume_sessions(&self) -> Vec<Event<'static>> {
        let sent = kernel::now();
        let mut events = Vec::new();
        for (name, up) in self.states.sessions() {
            events.push(Event::Bfd(SessionUpdate { name: name.to_owned(), up, sent }));
        }
        events
    }

    /// Lays out the state file for the engine's configuration. A failure is logged and does not stop VRRP.
    pub(super) fn arrange(&mut self, engine: &Engine) {
        self.lay_out(engine, &left_running(engine), ScriptMonitor::saved);
    }

    fn lay_out(
        &mut self,
        engine: &Engine,
        left: &[(String, u64)],
        check_state: impl Fn(&ScriptMonitor) -> Option<SavedCheck>,
    ) {
        let view = engine.view();
        let keys = engine.instances().map(|instance| instance.settings().key());
        let instances: Vec<_> = engine.ids().zip(keys).collect();
        let groups: Vec<_> = view.groups().map(|(id, name, _)| (id, &**name)).collect();
        let services: Vec<_> = view.services().map(|(name, _)| name).collect();
        let leases: Vec<_> = view.leased_takeovers().map(str::to_owned).collect();
        let mut checks = Vec::new();
        for (id, check) in view.probed_checks() {
            checks.push((id, key_of(check.settings()), check_state(check)));
        }

        self.group_of = view.groups_of_draining_instances().collect();

        let layout = Layout {
            instances: &instances,
            groups: &groups,
            scripts: &with_notify_scripts(engine),
            with_ah: &with_ah(engine),
            drains: &current_drains(engine),
            sessions: &session_names(engine),
            services: &services,
            leases: &leases,
            left,
            checks: &checks,
        };
        if let Err(error) = self.states.arrange(layout) {
            warn!(
                "cannot extend the state file, so states will be lost if this process is replaced: {error}"
            );
        }
    }

    /// Saves the state of every instance and sync group. This is needed after a reload, because new ones start before
    /// the state file has room for their records.
    pub(super) fn save_instances(&self, engine: &Engine, notify_pending: impl Fn(InstanceId) -> bool) {
        for (id, _, state) in engine.view().groups() {
            self.states.record_state(id, state.unwrap_or(State::Init), notify_pending(id));
        }

        for (id, instance) in engine.ids().zip(engine.instances()) {
            let is_pending = instance.notifier().must_renotify() || notify_pending(id);
            self.states.record_state(id, instance.notifier().notified_state(), is_pending);
            if let Some(at) = instance.election().last_advert() {
                self.states.record_advert(id, at);
            }
        }
    }

    /// Saves the new state of an instance, sync group or check to the state file, if `action` reports one.
    pub(super) fn record(&self, action: &Action) {
        if let Action::SaveCheck(id, state) = action {
            self.states.record_check(*id, state);
        }
        if let Action::SaveDrain(id, progress) = action {
            self.record_drain(*id, *progress);
        }

        // A master that has notified BACKUP or STOP for a `fast_handover` must not be resumed as MASTER.
        let Action::Vrrp(id, action) = action else { return };
        let Some(notice) = action.script_notice() else { return };
        match notice.kind {
            NoticeKind::Entered(state) => self.states.record_state(*id, state, true),
            NoticeKind::Stopped => self.states.record_state(*id, State::Init, false),
            _ => {}
        }
    }

    fn record_drain(&self, id: InstanceId, progress: Option<DrainProgress>) {
        self.states.record_drain(id, progress);

        // A rollback to 2.0.0 needs these records.
        let is_delayed = progress.is_some_and(|progress| progress.notice == NoticeProgress::AwaitingProbe);
        for owner in std::iter::once(&id).chain(self.group_of.get(&id)) {
            self.states.record_delayed_drain_script(*owner, is_delayed);
        }
    }

    /// Saves the PID of a resource agent that starts or stops a service. A replacement VRRP process could not
    /// find the agent by its command line once the agent has called `exec`.
    pub(super) fn record_agent(&mut self, id: CallId, pid: i32) {
        if let Some(stat) = Stat::running(pid) {
            self.takeover_file.record_process(id, stat.id);
        }
    }

    /// Saves the running notify scripts, so that a replacement VRRP process keeps them in order.
    pub(super) fn save_scripts(&self, runner: &mut NotifyRunner) {
        for id in runner.take_changed() {
            let mut running: Vec<_> = runner.running(id).collect();
            let latest = running.split_off(running.len().saturating_sub(MAX_SCRIPTS));

            let mut scripts = Vec::new();
            for RunningScript { pid, is_overtaken } in latest {
                if let Some(stat) = Stat::running(pid) {
                    scripts.push(SavedScript { process: stat.id, is_overtaken });
                }
            }
            self.states.record_scripts(id, &scripts);
        }
    }

    /// Saves the service states, agent calls and etcd leases for a replacement VRRP process. Must be called before an
    /// agent is started or a lease is used.
    pub(super) fn save_takeovers(&mut self, engine: &mut Engine, etcd: &mut EtcdClients) {
        if let Some(services) = engine.take_services() {
            for (name, condition) in services {
                self.states.record_service(&name, condition);
            }
            if left_running(engine) != self.states.left_running() {
                self.arrange(engine);
            }
        }

        if let Some((addresses, clusters)) = etcd.cache().take_unsaved(&engine.model().takeovers) {
            self.takeover_file.record_etcd(addresses, clusters);
        }
        if let Some(takeovers) = engine.view().saved_takeovers() {
            self.takeover_file.save(takeovers);
        }

        for lease in engine.view().leases() {
            self.states.record_lease(&lease.takeover, lease.id, lease.until);
        }
    }
}

fn saved_check(records: &Records, check: &ScriptMonitor) -> Option<SavedCheck> {
    records.checks.get(&key_of(check.settings())).copied()
}

/// Returns the name and state of each sync group whose state the previous VRRP process has notified.
fn notified_groups(engine: &Engine, records: &Records) -> Vec<(Arc<str>, State)> {
    let mut groups = Vec::new();
    for (_, name, _) in engine.view().groups() {
        if let Some(record) = records.groups.get(&name_hash(name))
            && record.state != State::Init
            && !record.notify_pending
        {
            groups.push((name.clone(), record.state));
        }
    }
    groups
}

/// Returns the progress of each drain that the previous VRRP process has recorded.
fn drain_progress(engine: &Engine, records: &Records) -> Vec<(InstanceKey, DrainProgress)> {
    let mut drains = Vec::new();
    for instance in &engine.model().instances {
        if instance.drain_connections.is_some()
            && let Some(progress) = records.drain(&instance.key())
        {
            drains.push((instance.key(), progress));
        }
    }
    drains
}

/// Returns the instances with `drain_connections`, each with the progress of its drain.
fn current_drains(engine: &Engine) -> Vec<(InstanceId, Option<DrainProgress>)> {
    let mut drains = Vec::new();
    for (id, instance) in engine.ids().zip(&engine.model().instances) {
        if instance.drain_connections.is_some() {
            drains.push((id, engine.view().drain_progress(id)));
        }
    }
    drains
}

/// Returns the names of the BFD sessions that report to the VRRP process.
fn session_names(engine: &Engine) -> Vec<String> {
    let sessions = engine.model().bfd_instances.iter().filter(|session| session.for_vrrp);
    sessions.map(|session| session.name.clone()).collect()
}

fn left_running(engine: &Engine) -> Vec<(String, u64)> {
    engine.view().left_running().map(|(takeover, service)| (takeover.to_owned(), service)).collect()
}

fn with_ah(engine: &Engine) -> Vec<InstanceId> {
    let mut ids = Vec::new();
    for (id, instance) in engine.ids().zip(&engine.model().instances) {
        if matches!(instance.authentication, Authentication::Ah(_)) {
            ids.push(id);
        }
    }
    ids
}

/// Returns the instances and sync groups that have notify settings.
fn with_notify_scripts(engine: &Engine) -> Vec<InstanceId> {
    let model = engine.model();
    let no_scripts = NotifyScripts::default();

    let mut ids = Vec::new();
    for (id, instance) in engine.ids().zip(&model.instances) {
        if *instance.notify != no_scripts {
            ids.push(id);
        }
    }
    for ((id, ..), group) in engine.view().groups().zip(&model.sync_groups) {
        if *group.notify != no_scripts {
            ids.push(id);
        }
    }
    ids
}
