//! Saves the state from which a replacement VRRP process resumes, and reads what the previous process saved.
//!
//! Everything is saved before the action that depends on it, so the saved state is valid whenever the process is killed.

use tracing::warn;
use vrrpd_proto::bfd::SessionUpdate;
use vrrpd_proto::engine::{Action, Engine, Event, InstanceId};
use vrrpd_proto::takeover::services::CallId;
use vrrpd_proto::vrrp::{self, NoticeKind, State, Subject};
use vrrpd_sys::kernel;
use vrrpd_sys::script::Agents;

use super::etcd_clients::EtcdClients;
use super::orphans;
use super::takeover_file::TakeoverFile;
use crate::daemon::ipc::probes::key_of;
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::process::procfs::Stat;
use crate::daemon::process::run_files::RunFile;

/// The two files from which a replacement VRRP process resumes: the shared state file and the file with the
/// `vrrp_takeover` state.
pub(super) struct SavedState {
    states: StateWriter,
    takeover_file: TakeoverFile,
}

impl SavedState {
    pub(super) fn new(states: StateWriter, takeover_file: Option<RunFile>) -> Self {
        let takeover_file = TakeoverFile::open(takeover_file, states.predecessor_saved_takeovers());
        Self { states, takeover_file }
    }

    pub(super) fn states(&self) -> &StateWriter {
        &self.states
    }

    /// Returns an event that lists the services which a reload removed but the previous VRRP process could not stop.
    /// Must be called before [`Self::arrange`] rewrites the state file.
    pub(super) fn resume_left_running(&self, engine: &Engine) -> Option<Event<'static>> {
        let takeovers = engine.model().takeovers.iter().map(|takeover| takeover.name.as_str());
        let services = self.states.left_by_predecessor(takeovers);
        (!services.is_empty()).then_some(Event::LeftRunning(services))
    }

    /// Returns the saved states of the unchanged checks with probes. Must be called before [`Self::arrange`] rewrites the
    /// state file.
    pub(super) fn resume_checks(&self, engine: &Engine) -> Event<'static> {
        let saved = self.states.checks_of_predecessor();
        let checks = engine.probed_checks();
        Event::SavedChecks(
            checks.filter_map(|(id, check)| Some((id, *saved.get(&key_of(check.settings()))?))).collect(),
        )
    }

    /// The saved BFD session states. They apply until the BFD process sends current ones, so that a restart moves no VIP.
    pub(super) fn resume_sessions(&self) -> Vec<Event<'static>> {
        let sent = kernel::now();
        let event = |(name, up): (&str, _)| Event::Bfd(SessionUpdate { name: name.to_owned(), up, sent });
        self.states.sessions().map(event).collect()
    }

    /// Returns the saved state of the `vrrp_takeover` blocks. The agents that the previous process left
    /// running are handed to `agents`.
    pub(super) fn resume_takeovers(&mut self, engine: &Engine, agents: &mut Agents) -> Event<'static> {
        Event::Takeovers(orphans::adopt(&engine.model().takeovers, &mut self.takeover_file, agents))
    }

    /// Returns the saved state of each `vrrp_service`, as an event for the engine.
    pub(super) fn resume_services(&self) -> Option<Event<'static>> {
        let services: Vec<_> =
            self.states.services().map(|(name, condition)| (name.to_owned(), condition)).collect();
        (!services.is_empty()).then_some(Event::Services(services))
    }

    /// Returns an event with the etcd leases that the previous VRRP process saved, so that their VIPs stay until the
    /// leases expire. Also restores the cached IP addresses and cluster IDs of etcd.
    pub(super) fn resume_leases(&self, etcd: &mut EtcdClients) -> Option<Event<'static>> {
        let file = &self.takeover_file;
        etcd.cache().restore(file.etcd_addresses().clone(), file.etcd_clusters().clone());
        let leases: Vec<_> = self.states.leases().collect();
        (!leases.is_empty()).then_some(Event::Leases(leases))
    }

    /// Lays out the state file for the engine's configuration. A failure is logged and does not stop VRRP.
    pub(super) fn arrange(&mut self, engine: &Engine) {
        let keys = engine.instances().map(|instance| instance.settings().key());
        let keys: Vec<_> = engine.ids().zip(keys).collect();
        let sessions = engine.model().bfd_instances.iter().filter(|session| session.for_vrrp);
        let sessions: Vec<String> = sessions.map(|session| session.name.clone()).collect();
        let services: Vec<String> = engine.services().map(|(name, _)| name).collect();
        let leases: Vec<String> = engine.leased_takeovers().map(str::to_owned).collect();
        let checks = engine.probed_checks().map(|(id, check)| (id, key_of(check.settings()), check.saved()));
        let (left, checks): (_, Vec<_>) = (left_running(engine), checks.collect());
        if let Err(error) = self.states.arrange(&keys, &sessions, &services, &leases, &left, &checks) {
            warn!(
                "cannot extend the state file, so states will be lost if this process is replaced: {error}"
            );
        }
    }

    /// Saves the VRRP state of every instance. This is needed after a reload, because new instances start before the
    /// state file has room for their records.
    pub(super) fn save_instances(&self, engine: &Engine, notify_pending: impl Fn(InstanceId) -> bool) {
        for (id, instance) in engine.ids().zip(engine.instances()) {
            self.states.record_state(id, instance.reported_state(), notify_pending(id));
            if let Some(at) = instance.last_advert() {
                self.states.record_advert(id, at);
            }
        }
    }

    /// Saves the new state of an instance or a check to the state file, if `action` reports one.
    pub(super) fn record(&self, action: &Action) {
        if let Action::SaveCheck(id, state) = action {
            self.states.record_check(*id, state);
        }
        let Action::Vrrp(id, vrrp::Action::Notify(notice)) = action else { return };
        match (&notice.subject, &notice.kind) {
            (Subject::Instance(_), NoticeKind::Entered(state)) => self.states.record_state(*id, *state, true),
            (Subject::Instance(_), NoticeKind::Stopped) => self.states.record_state(*id, State::Init, false),
            _ => {}
        }
    }

    /// Saves the PID of a resource agent that starts or stops a service. A replacement VRRP process could not
    /// find the agent by its command line once the agent has called `exec`.
    pub(super) fn record_agent(&mut self, id: CallId, pid: i32) {
        if let Some(stat) = Stat::running(pid) {
            self.takeover_file.record_process(id, stat.id);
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
        if let Some(takeovers) = engine.saved_takeovers() {
            self.takeover_file.save(takeovers);
        }
        for (name, id, until) in engine.leases() {
            self.states.record_lease(&name, id, until);
        }
    }
}

fn left_running(engine: &Engine) -> Vec<(String, u64)> {
    engine.left_running().map(|(takeover, service)| (takeover.to_owned(), service)).collect()
}
