//! Does for each node what the supervisor and the control process do: executes the steps of `Moves`, and polls.

use std::io::ErrorKind;
use std::time::Duration;

use vrrpd_control::Outcome;
use vrrpd_control::moves::Step;
use vrrpd_control::nodes::{GroupObservation, SwitchoverAnswer};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Engine, OperatorAction, OperatorCommand};
use vrrpd_proto::track::FailureKind;
use vrrpd_simulate::lan::HostState;

use super::{Cluster, TICK};
use crate::moves::harness::daemon::Daemon;
use crate::moves::harness::site::PollResult;
use crate::vrrp::harness::conf::{ms, secs};

const POLL_INTERVAL: Duration = secs(5);
const POLL_TIMEOUT: Duration = secs(2);
/// How long an observation waits for a silent node.
const BRIEF_POLL_TIMEOUT: Duration = ms(500);
pub(super) const RESTART_TIME: Duration = ms(300);
const RESPAWN_TIME: Duration = ms(20);

/// What a node does at a later time.
pub(super) enum Task {
    Start,
    Upgrade,
    Respawn,
    Wake,
    Poll,
    /// The poll of this node times out.
    GiveUpPoll(usize),
    /// The observation with this number stops waiting for a silent node.
    Observe(u32, Vec<String>),
}

impl Cluster {
    pub(super) fn tick(&mut self) {
        self.lan.run_for(TICK);
        let now = self.lan.now();
        for (node, event) in self.lan.observer.take_events() {
            self.note(&format!("node {node}: {event:?}"));
            self.daemons[node].record_event(now, event);
        }

        while let Some(index) = self.tasks.iter().position(|task| self.is_due(task)) {
            let (_, node, task) = self.tasks.remove(index);
            self.perform(node, task);
        }
        for node in 0..self.daemons.len() {
            self.advance_probe(node);
            let host = &self.lan.hosts()[node];
            if !host.is_stopping()
                && !matches!(host.state(), HostState::Off | HostState::Stopped | HostState::Suspended)
            {
                self.advance_moves(node);
            }
        }
        self.note_log();
    }

    fn is_due(&self, (at, node, task): &(Instant, usize, Task)) -> bool {
        let is_frozen = self.lan.hosts()[*node].state() == HostState::Suspended;
        *at <= self.lan.now() && (!is_frozen || matches!(task, Task::Wake))
    }

    pub(super) fn schedule(&mut self, delay: Duration, node: usize, task: Task) {
        self.tasks.push((self.lan.now() + delay, node, task));
    }

    /// Returns the engine of a node whose VRRP process runs.
    pub(super) fn engine(&self, node: usize) -> Option<&Engine> {
        let host = &self.lan.hosts()[node];
        host.engine().filter(|_| host.state() == HostState::Running)
    }

    pub(super) fn start_daemon(&mut self, node: usize) {
        self.daemons[node] = Daemon::start(self.lan.now(), node, self.lan.hosts()[node].model());
        self.lan.start(node).unwrap();
        self.schedule(Duration::ZERO, node, Task::Poll);
    }

    pub(super) fn kill_vrrp_process(&mut self, node: usize) {
        self.lan.kill_worker(node).unwrap();
        for id in std::mem::take(&mut self.daemons[node].awaiting_vrrp) {
            self.fail(node, id);
        }
        self.schedule(RESPAWN_TIME, node, Task::Respawn);
    }

    fn perform(&mut self, node: usize, task: Task) {
        let now = self.lan.now();
        match task {
            Task::Start if self.lan.hosts()[node].is_stopping() => {
                self.schedule(RESTART_TIME, node, Task::Start)
            }
            Task::Start => self.start_daemon(node),
            Task::Upgrade if self.daemons[node].is_busy() => self.schedule(TICK, node, Task::Upgrade),
            Task::Upgrade => {
                self.daemons[node].replace_supervisor(self.lan.hosts()[node].model());
                self.tasks.retain(|(_, of, task)| *of != node || !matches!(task, Task::Observe(..)));
                self.kill_vrrp_process(node);
            }
            Task::Wake => self.lan.wake(node).unwrap(),
            Task::Respawn => {
                self.lan.respawn_worker(node).unwrap();
                let is_master = self.engine(node).unwrap().instances().next().unwrap().is_master();
                self.daemons[node].replace_vrrp_process(now, self.lan.hosts()[node].model(), is_master);
            }
            Task::Poll => {
                self.poll(node);
                if self.refresh(node) {
                    self.daemons[node].control.review_verdicts();
                }
                self.schedule(POLL_INTERVAL, node, Task::Poll);
            }
            Task::GiveUpPoll(peer) => {
                self.daemons[node].control.record(now, peer, Err(ErrorKind::TimedOut.to_string()));
            }
            Task::Observe(number, names) => {
                let groups = self.observation(node, &names);
                self.daemons[node].moves.record_observation(now, number, groups.as_deref());
            }
        }
    }

    fn advance_probe(&mut self, node: usize) {
        if self.engine(node).is_none() {
            return;
        }

        // Clients follow the latest announcement.
        let now = self.lan.now();
        let holder = self.lan.holders(self.layout.vips()[0]).into_iter().max_by_key(|holder| holder.since);
        let failure = match holder.map(|holder| holder.host) {
            None => Some(FailureKind::Silent),
            Some(holder) if self.daemons[holder].runs_script(now) => Some(FailureKind::Refused),
            Some(holder) if self.site.answers(holder, node) => None,
            Some(holder)
                if self.site.broken.contains(&holder) || self.site.faulty_observers.contains(&node) =>
            {
                Some(if self.layout.is_failure_silent { FailureKind::Silent } else { FailureKind::Refused })
            }
            Some(_) => Some(self.service_failure()),
        };
        let own_failure = if self.layout.has_own_tests {
            self.site.failing.contains(&node).then(|| self.service_failure())
        } else {
            Some(FailureKind::Refused)
        };
        self.daemons[node].probe.advance_own_test(now, own_failure);
        self.daemons[node].probe.answers_clients =
            self.layout.has_clients && !self.site.broken.contains(&node);

        let engine = self.lan.hosts()[node].engine().unwrap();
        self.daemons[node].probe.advance(now, engine.instances().next().unwrap(), failure);

        if engine.view().needs_probe_reports() {
            let report = self.daemons[node].probe.report(engine.ids().next().unwrap());
            self.lan.report_client_probes(node, vec![report]).unwrap();
        }
    }

    fn service_failure(&self) -> FailureKind {
        if self.layout.is_failure_silent { FailureKind::Slow } else { FailureKind::Response }
    }

    fn advance_moves(&mut self, node: usize) {
        let now = self.lan.now();
        loop {
            for (id, reply) in self.lan.take_replies(node) {
                self.daemons[node].awaiting_vrrp.retain(|awaited| *awaited != id);
                self.daemons[node].moves.record_reply(now, id, reply);
            }
            let Some(step) = self.daemons[node].moves.next_step(now) else { break };
            self.take_step(node, step);
        }
    }

    fn take_step(&mut self, node: usize, step: Step) {
        match step {
            Step::Ask(id, query) => {
                self.poll(node);
                let answer = if self.refresh(node) {
                    query.answer(&self.daemons[node].control.views())
                } else {
                    SwitchoverAnswer::Unverified
                };
                self.daemons[node].moves.record_answer(id, answer);
            }
            Step::Observe(number, names) => self.observe(node, number, names),
            Step::Execute(command) => self.execute(node, command),
            Step::ReportMaster(instance, master) => {
                if self.engine(node).is_some() {
                    self.lan.report_master(node, &instance, master).unwrap();
                }
            }
            Step::RunProbes(_) => self.daemons[node].probe.run_now(self.lan.now()),
            Step::Watch(_) => self.daemons[node].probe.watch(self.lan.now()),
            // No client awaits the reply to a change of rank.
            Step::Refuse(0, _) | Step::Reply(0, _) => {}
            Step::Publish(moves) => self.daemons[node].control.set_moves(moves),
            Step::Refuse(id, outcome) | Step::Reply(id, outcome) => {
                self.note(&format!("node {node} replies {outcome:?}"));
                assert!(self.outcomes.insert(id, outcome).is_none(), "command {id} has two replies");
            }
        }
    }

    fn execute(&mut self, node: usize, command: OperatorCommand) {
        self.note(&format!("node {node} executes {:?}", command.action));
        if command.action == OperatorAction::Failover {
            self.failovers.push(node);
            self.last_failover = self.lan.now();
        }
        if self.engine(node).is_none() {
            return self.fail(node, command.id);
        }
        self.daemons[node].awaiting_vrrp.push(command.id);
        self.lan.send_command(node, command).unwrap();
    }

    fn fail(&mut self, node: usize, id: u32) {
        let error = Outcome::Failed("The VRRP process is not running".to_owned());
        self.daemons[node].moves.record_error(self.lan.now(), id, error);
    }

    /// Polls the other nodes first, unless the node's own probe suffices.
    fn observe(&mut self, node: usize, number: u32, names: Vec<String>) {
        let groups = self.observation(node, &names);
        if !groups.iter().flatten().any(GroupObservation::needs_reports) {
            return self.daemons[node].moves.record_observation(self.lan.now(), number, groups.as_deref());
        }

        if self.poll(node) {
            self.perform(node, Task::Observe(number, names));
        } else {
            self.schedule(BRIEF_POLL_TIMEOUT, node, Task::Observe(number, names));
        }
    }

    fn observation(&self, node: usize, names: &[String]) -> Option<Vec<GroupObservation>> {
        self.refresh(node).then(|| self.daemons[node].control.observe(names))
    }

    /// Returns whether the node's VRRP process has responded.
    fn refresh(&self, node: usize) -> bool {
        let Some(engine) = self.engine(node) else { return false };
        self.daemons[node].refresh(self.lan.now(), engine);
        true
    }

    /// Polls the other nodes. Returns whether none is silent.
    fn poll(&mut self, node: usize) -> bool {
        let mut is_complete = true;
        for peer in (0..self.daemons.len()).filter(|peer| *peer != node) {
            let awaits_peer = |task: &Task| matches!(task, Task::GiveUpPoll(silent) if *silent == peer);
            if self.tasks.iter().any(|(_, of, task)| *of == node && awaits_peer(task)) {
                is_complete = false;
                continue;
            }

            let reply = match self.request_report(node, peer) {
                PollResult::Report(report) => Ok(*report),
                PollResult::Refused => Err(ErrorKind::ConnectionRefused.to_string()),
                PollResult::Silent => {
                    self.schedule(POLL_TIMEOUT, node, Task::GiveUpPoll(peer));
                    is_complete = false;
                    continue;
                }
            };
            self.daemons[node].control.record(self.lan.now(), peer, reply);
        }
        is_complete
    }

    fn request_report(&mut self, node: usize, peer: usize) -> PollResult {
        match self.site.intercept(node, peer, &mut self.lan.random) {
            Some(result) => result,
            None if self.lan.hosts()[peer].state() == HostState::Suspended => PollResult::Silent,
            None if self.engine(peer).is_none() => PollResult::Refused,
            None => PollResult::Report(self.report(peer).into()),
        }
    }
}
