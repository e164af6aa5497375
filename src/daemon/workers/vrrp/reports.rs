//! What the worker tells others of itself: its successors by shared memory, the supervisor by messages.

use tracing::{debug, warn};
use vrrpd_control::{Changed, CheckStatus, Identity, Overall, Slice};
use vrrpd_proto::bfd::News;
use vrrpd_proto::engine::{Action, Event, InstanceId};
use vrrpd_proto::takeover::services::CallId;
use vrrpd_proto::track::{Check, Verdict};
use vrrpd_proto::vrrp;
use vrrpd_proto::vrrp::{Instance, Memory, Notice, NoticeKind, State, Subject};
use vrrpd_sys::kernel;

use super::orphans;
use super::worker::Worker;
use crate::daemon::ipc::vrrp::Report;
use crate::daemon::process::procfs::Stat;

impl Worker {
    /// Writes down what a successor must know, before it is done: so no kill comes between.
    pub(super) fn note(&mut self, action: &Action) {
        let Action::Vrrp(id, action) = action else { return };
        match action {
            vrrp::Action::Send(_) => {
                let now = kernel::now();
                self.executor.states.advertised(*id, now);
                self.due.into_iter().for_each(|due| self.delays.count(now.since(due), 1));
            }
            vrrp::Action::Remember(..) => drop(self.remembered.insert(*id)),
            vrrp::Action::Reject(rejection) if self.engine.model().global.snmp.traps => {
                self.rejections.push(rejection.clone());
            }
            vrrp::Action::Notify(Notice { name, kind, subject: Subject::Instance(_), reason, .. }) => {
                match kind {
                    NoticeKind::Entered(state) => {
                        let (name, at) = (name.clone(), kernel::now());
                        self.spare_memory.state_changed(at);
                        let changed = Changed { name, identity: None, at, state: *state, reason: *reason };
                        self.changes.push((*id, changed));
                        self.executor.states.entered(*id, *state, true);
                        self.remembered.insert(*id);
                    }
                    NoticeKind::Stopped => self.executor.states.entered(*id, State::Init, false),
                    _ => {}
                }
            }
            _ => {}
        }
    }

    /// Who cannot write to a successor serves all the same.
    pub(super) fn arrange_states(&mut self) {
        let keys: Vec<_> = self.instances().map(|(id, instance)| (id, instance.settings().key())).collect();
        let sessions = self.engine.model().bfd_instances.iter().filter(|session| session.for_vrrp);
        let sessions: Vec<String> = sessions.map(|session| session.name.clone()).collect();
        let services: Vec<String> = self.engine.services().map(|(name, _)| name).collect();
        let leases: Vec<String> = self.engine.leased().map(str::to_owned).collect();
        let left = self.left_running();
        if let Err(error) = self.executor.states.arrange(&keys, &sessions, &services, &leases, &left) {
            warn!(
                "no room for the file of states, whoever takes over from this process will begin anew: {error}"
            );
        }
    }

    fn left_running(&self) -> Vec<(String, u64)> {
        self.engine.left_running().map(|(takeover, service)| (takeover.to_owned(), service)).collect()
    }

    /// What a predecessor could not stop may still run.
    pub(super) fn assume_left_running(&mut self) {
        let takeovers = self.engine.model().takeovers.iter().map(|takeover| takeover.name.as_str());
        let known = self.executor.states.left_by_predecessor(takeovers);
        if !known.is_empty() {
            self.handle(Event::LeftRunning(known));
        }
    }

    /// What a predecessor heard of sessions, until the process that speaks BFD tells it anew: no address is to move because
    /// this process was replaced.
    pub(super) fn assume_sessions(&mut self) {
        let sent = kernel::now();
        let news = |(name, up): (&str, bool)| News { name: name.to_owned(), up, sent };
        let known: Vec<News> = self.executor.states.sessions().map(news).collect();
        known.into_iter().for_each(|news| self.handle(Event::Bfd(news)));
    }

    /// Resumes the services of a predecessor, and adopts the agents that it left running.
    pub(super) fn assume_services(&mut self) {
        let takeovers = &self.engine.model().takeovers;
        let saved = orphans::adopt(takeovers, &mut self.takeover_file, &mut self.executor.agents);
        self.handle(Event::Takeovers(saved));
        let known = self.executor.states.services().map(|(name, condition)| (name.to_owned(), condition));
        let known: Vec<_> = known.collect();
        if !known.is_empty() {
            self.handle(Event::Services(known));
        }
    }

    /// The addresses that a predecessor had by a lease stay until its end.
    pub(super) fn assume_leases(&mut self) {
        self.executor.stores.cache.restore(self.takeover_file.etcd_addresses().clone());
        let known: Vec<_> = self.executor.states.leases().collect();
        if !known.is_empty() {
            self.handle(Event::Leases(known));
        }
    }

    /// Before anything follows from it.
    pub(super) fn write_leases(&self) {
        for (name, id, until) in self.engine.leases() {
            self.executor.states.lease_told(&name, id, until);
        }
    }

    /// Saves the process of a start or stop, which a successor could not identify once it has executed another program.
    pub(super) fn agent_started(&mut self, id: CallId, pid: i32) {
        if let Some(stat) = Stat::running(pid) {
            self.takeover_file.record_process(id, stat.id);
            self.write_services();
        }
    }

    /// Saves the state of takeovers. Called before an agent is started, so that a successor knows of every call.
    pub(super) fn write_services(&mut self) {
        self.write_conditions();
        if let Some(addresses) = self.executor.stores.cache.take_unsaved(&self.engine.model().takeovers) {
            self.takeover_file.record_etcd_addresses(addresses);
        }
        if let Some(takeovers) = self.engine.saved_takeovers() {
            self.takeover_file.save(takeovers);
        }
    }

    fn write_conditions(&mut self) {
        let Some(services) = self.engine.take_services() else { return };
        for (name, condition) in services {
            self.executor.states.service_told(&name, condition);
        }
        if self.left_running() != self.executor.states.left() {
            self.arrange_states();
        }
    }

    /// The process that speaks BFD tells how a session is. Written down first, so that no kill comes between.
    pub(super) fn session_told(&mut self, news: News) {
        self.executor.states.session_told(&news.name, news.up);
        self.handle(Event::Bfd(news));
    }

    /// What was ordered of new instances came before there was a place for them.
    pub(super) fn write_states(&self) {
        let states = &self.executor.states;
        for (id, instance) in self.instances() {
            states.entered(id, instance.known_state(), self.executor.hooks_wait(id));
            instance.last_advert().into_iter().for_each(|at| states.advertised(id, at));
        }
    }

    pub(super) fn instances(&self) -> impl Iterator<Item = (InstanceId, &Instance)> {
        self.engine.ids().zip(self.engine.instances())
    }

    /// The supervisor keeps what a successor must know of the packets.
    pub(super) fn report_memories(&mut self) {
        if self.remembered.is_empty() {
            return;
        }
        let of = |(id, instance): (InstanceId, &Instance)| {
            let memory = self.remembered.contains(&id).then(|| instance.memory())?;
            (memory != Memory::default()).then(|| (instance.settings().key(), memory))
        };
        let memories: Vec<_> = self.instances().filter_map(of).collect();
        self.remembered.clear();
        if !memories.is_empty() {
            self.report(Report::Memories(memories));
        }
    }

    /// The supervisor keeps for a successor and for the next configuration which checks work.
    pub(super) fn report_proven(&mut self) {
        let proven = self.engine.take_proven();
        if !proven.is_empty() {
            self.report(Report::Proven(proven));
        }
    }

    /// Who has ordered something waits to hear what came of it.
    pub(super) fn report_answers(&mut self) {
        if let Some(duties) = self.engine.take_duties() {
            self.report(Report::Duties(duties));
        }
        if let Some(services) = self.engine.take_unmanaged() {
            self.report(Report::Unmanaged(services));
        }
        let answers = self.engine.take_answers();
        if !answers.is_empty() {
            self.report(Report::Steered(answers));
        }
    }

    /// The supervisor keeps for a successor what has to be put back in the end.
    pub(super) fn report_settings(&mut self) {
        let changed = self.executor.own_interfaces.changed_settings();
        changed.into_iter().for_each(|changed| self.report(Report::Settings(changed)));
    }

    /// Assigns `identities`, which are in file order, to the instances of the engine.
    pub(super) fn set_identities(&mut self, identities: Vec<Identity>) {
        self.identities = self.engine.ids().zip(identities).collect();
    }

    pub(super) fn report_notices(&mut self) {
        if !self.changes.is_empty() {
            // Identified only now: a reload starts new instances before their identities are set.
            let identify =
                |(id, changed)| Some(Changed { identity: Some(*self.identities.get(&id)?), ..changed });
            let changes = std::mem::take(&mut self.changes).into_iter().filter_map(identify).collect();
            self.report(Report::Changes(changes));
        }
        if !self.rejections.is_empty() {
            let rejections = std::mem::take(&mut self.rejections);
            self.report(Report::Rejections(rejections));
        }
        let notices = self.executor.take_notices();
        if !notices.is_empty() {
            self.report(Report::Notices(notices));
        }
    }

    pub(super) fn report_statuses(&mut self, first: usize) {
        let mut instances = self.engine.statuses(first, Slice::MOST);
        for (id, (_, status, _)) in self.engine.ids().skip(first).zip(&mut instances) {
            status.has_hooks = self.executor.has_hooks(id);
        }
        let is_last = instances.len() < Slice::MOST;
        let overall = is_last.then(|| Overall {
            checks: self.engine.checks().map(status_of).collect(),
            delays: self.delays,
            numbers: self.engine.numbers().collect(),
            quorums: self.engine.quorums().collect(),
        });
        let ids = self.engine.ids().skip(first).take(instances.len());
        let identities = ids.filter_map(|id| self.identities.get(&id).copied()).collect();
        self.report(Report::Instances(Slice { first, instances, identities, overall }));
    }

    pub(super) fn report(&mut self, report: Report) {
        self.outbox.put(report);
    }

    /// Tells the supervisor as much as it has room for.
    pub(super) fn tell(&mut self) {
        while !self.reports.is_waiting()
            && let Some(report) = self.outbox.take()
        {
            // One that is gone is noticed by its silence.
            if let Err(error) = self.reports.send(&report) {
                debug!("the supervisor does not hear us: {error}");
            }
        }
    }

    pub(super) async fn tell_all(&mut self) {
        self.tell();
        while self.reports.is_waiting() && self.reports.flush().await.is_ok() {
            self.tell();
        }
    }
}

fn status_of(check: &Check) -> CheckStatus {
    let passes = check.is_judged().then(|| check.verdict() == Verdict::Up);
    CheckStatus {
        name: check.settings().name.clone(),
        passes,
        counts: check.verdict() != Verdict::Unproven,
        kills: check.kills(),
    }
}
