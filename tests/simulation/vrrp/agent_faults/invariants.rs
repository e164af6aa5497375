//! Checks the invariants after every event, against what really runs on the hosts, and records the trace.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_control::{Outcome, outcome_of};
use vrrpd_model::config::{Model, Preemption};
use vrrpd_model::units::Instant;
use vrrpd_plan::Plan;
use vrrpd_proto::engine::{Action, Engine, OperatorAction as Command, OperatorReply, TargetOutcome};
use vrrpd_proto::takeover::fence::{AgentAction, FenceCommand};
use vrrpd_proto::takeover::services::{ServiceCommand, Task};
use vrrpd_proto::vrrp::{self, NoticeKind, State, TakeoverAlert};
use vrrpd_simulate::lan::{AgentBehavior, Cause, Host, HostState, Observer, Step};

use super::events::Change;
use super::layout::{AGENT_TIMEOUT, Layout};
use super::log;
use super::notifications::Notifications;
use super::preview::Predicted;
use super::settings::{Edit, Revision, SECOND};
use crate::vrrp::harness::action_trace;
use crate::vrrp::harness::conf::{ms, secs};
use crate::vrrp::harness::models::address;

/// Time limit for the alert about a failed service stop, which is due after 3 s.
const ALERT_LIMIT: Duration = secs(5);
/// Time by which a fault or command has begun to take effect, if it has any.
const REACTION_LIMIT: Duration = secs(2);
/// Longest time that a packet takes.
const TRANSIT_LIMIT: Duration = ms(2);
/// More engine steps than this at one simulated instant count as a busy loop.
const MAX_BURST: u32 = 1_000;
/// How many lines of the trace are printed.
const TRACE_LINES: usize = 150;

/// The invariants that a simulated cluster with services must keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rule {
    /// Invariant: a service runs on at most one node, except after a failed stop that [`StopFault::is_forgotten`], or
    /// one without fencing on a node that had to leave MASTER.
    RunsOnce,
    /// Invariant: if a failed stop leaves a service running on two nodes, an alert is raised.
    FailedStopIsReported,
    /// Invariant: a node never starts or stops a service while another start or stop of it is in progress there.
    OneActionAtATime,
    /// Invariant: a command that moves the VIP, or reports its holder, succeeds only if some node holds the VIP.
    SuccessMeansVip,
    /// Invariant: without fencing or `--force`, a command that moves the VIP succeeds only if the services have stopped
    /// on the old node.
    SuccessMeansStopped,
    /// Invariant: every operator command gets a response, unless the VRRP process exits first.
    CommandsAreAnswered,
    /// Invariant: a node is fenced only after it has lost power or all its processes, or if an agent is faulty.
    NoNeedlessFencing,
    /// Invariant: the VRRP engine does not busy-loop on a deadline that has passed.
    NoBusyLoop,
    NoPanic,
    /// Invariant: operator commands, reloads and vrrpd crashes never make a service fail its health check.
    NoNeedlessFailure,
    /// Invariant: after the injected faults have ended, exactly one node has the VIPs and all services.
    Recovers,
    /// Invariant: the last notification of every instance and sync group matches its state.
    LastNotificationMatches,
    /// Invariant: an edit of a settled cluster interrupts only the VIPs and services that its plan names.
    PlanNamesInterruptions,
    /// Invariant: the procedure in a plan gets the edit accepted on every node.
    ProcedureCompletes,
}

#[derive(Debug)]
pub(super) struct Violation {
    pub(super) rule: Rule,
    pub(super) detail: String,
    pub(super) trace: Vec<String>,
}

/// The record of one service's failed stops on one node.
#[derive(Default)]
struct StopFault {
    count: u32,
    /// A stop has failed, and the service has been neither stopped nor put back into service since.
    has_failed: bool,
    /// The daemon has restarted without the service in its configuration, so the operator must stop it.
    is_forgotten: bool,
    /// Deadline by which the current VRRP process must raise an alert about the failed stop.
    alert_due: Option<Instant>,
}

struct OpenCommand {
    number: u32,
    node: usize,
    task: Command,
    /// Until when the node may report a peer as the holder of the VIPs, although that peer has lost them again.
    peer_credible_until: Instant,
}

#[derive(Default)]
pub(super) struct Invariants {
    services: &'static [&'static str],
    last_master: usize,
    stop_faults: BTreeMap<(usize, &'static str), StopFault>,
    /// Whether each node has an active alert about a failed stop.
    alerts: Vec<bool>,
    /// Whether some resource agent returns an error when it is asked to stop a service that is not running.
    has_strict_stop: bool,
    /// Whether a service has exited or a resource agent has been made to fail during this run.
    has_service_faults: bool,
    is_fencing_justified: bool,
    /// The nodes that may leave MASTER despite a failed stop: after a shutdown, `--force` or the removal of a service.
    forced_out: BTreeSet<usize>,
    /// The nodes that have lost power or all their processes, and have not started a service since.
    crashed: BTreeSet<usize>,
    notifications: Vec<Notifications>,
    /// The time of the last fault or command that may interrupt a VIP or service.
    disturbed_at: Option<Instant>,
    /// What the edits since the cluster was last settled may interrupt. `None` if there may be another cause.
    predicted: Option<Predicted>,
    commands: Vec<OpenCommand>,
    last_command: u32,
    /// The trace, which is recorded only when a failed run is repeated.
    trace: Option<Vec<String>>,
    /// The most recent summary of all hosts' states in the trace, kept to avoid repeating it.
    summary: String,
    /// The time of the last simulation step and the number of steps at that time, to detect a busy loop.
    burst: (Option<Instant>, u32),
}

impl Invariants {
    pub(super) fn new(layout: &Layout, is_traced: bool) -> Self {
        Self {
            services: layout.services(),
            notifications: vec![Notifications::default(); layout.nodes()],
            has_strict_stop: layout.has_strict_stop(),
            alerts: vec![false; layout.nodes()],
            trace: is_traced.then(Vec::new),
            ..Self::default()
        }
    }

    pub(super) fn last_master(&self) -> usize {
        self.last_master
    }

    pub(super) fn has_open_command(&self, node: usize) -> bool {
        self.commands.iter().any(|command| command.node == node)
    }

    pub(super) fn record_change(&mut self, at: Instant, node: usize, change: Change) {
        self.note(at, node, || format!(">>> {change:?}"));
        match change {
            Change::Agent(service, task, behavior) if is_faulty(behavior) => {
                self.has_service_faults = true;
                if task == Task::Stop {
                    self.stop_faults.entry((node, service)).or_default();
                    self.is_fencing_justified = true;
                }
            }
            Change::ServiceExits(_) => self.has_service_faults = true,
            Change::PowerLoss | Change::KillDaemon => {
                self.crashed.insert(node);
            }
            Change::Shutdown
            | Change::KillSupervisor
            | Change::Command(
                Command::ForceSwitchOver { .. } | Command::EnterMaintenance { force: true, .. },
            ) => {
                self.forced_out.insert(node);
            }
            Change::Edit(Edit::Services(Revision::Without(_) | Revision::Params(_)), ..) => {
                self.forced_out.insert(node);
                return;
            }
            // These must not interrupt anything by themselves.
            Change::Edit(..) | Change::Upgrade | Change::KillWorker(_) | Change::KillStoreProcess => return,
            _ => {}
        }
        self.record_disturbance(at);
        // Recovery begins with a stop, as in Pacemaker, which then fails.
        self.is_fencing_justified |= self.has_service_faults && self.has_strict_stop;
    }

    fn record_disturbance(&mut self, at: Instant) {
        self.disturbed_at = Some(at);
        self.predicted = None;
    }

    /// Records the plan of an edit that is about to replace the configuration `running`.
    pub(super) fn record_plan(&mut self, node: usize, plan: &Plan, running: &Model, is_settled: bool) {
        if is_settled {
            self.predicted = Some(Predicted::default());
        } else if node == self.last_master {
            // A plan does not know how far the restarts for an earlier edit have got.
            self.predicted = None;
        }
        if let Some(predicted) = &mut self.predicted {
            predicted.add(plan, running);
        }
    }

    /// Whether one node runs everything, and no earlier event is still taking effect.
    pub(super) fn is_settled(&self, now: Instant, hosts: &[Host]) -> bool {
        let is_quiet = |host: &Host| {
            host.state() != HostState::WorkerDead
                && !host.engine().is_some_and(Engine::is_reloading)
                && host.agent_actions().all(|(_, task)| task == Task::Monitor || is_standby_probe(host, task))
        };
        !self.has_service_faults
            && self.commands.is_empty()
            && self.disturbed_at.is_none_or(|at| now.since(at) > REACTION_LIMIT)
            && hosts.iter().all(is_quiet)
            && sole_active_node(hosts).is_some_and(|active| !may_be_preempted(&hosts[active], hosts))
    }

    pub(super) fn check_notifications(&self, hosts: &[Host]) {
        for (node, host) in hosts.iter().enumerate() {
            if let Some(engine) =
                host.engine().filter(|engine| !engine.is_finished() && !engine.is_reloading())
                && let Some(mismatch) = self.notifications[node].mismatch(engine)
            {
                self.fail(Rule::LastNotificationMatches, format!("node {node}: {mismatch}"));
            }
        }
    }

    /// Records an operator command that awaits a response, and returns its sequence number.
    pub(super) fn record_command(&mut self, at: Instant, node: usize, task: Command, is_master: bool) -> u32 {
        if is_master {
            self.record_disturbance(at);
        }
        self.last_command += 1;
        self.commands.push(OpenCommand {
            number: self.last_command,
            node,
            task,
            peer_credible_until: Instant::ZERO,
        });
        self.last_command
    }

    /// Aborts the simulation by unwinding with a [`Violation`]. Unwinding also ends a busy loop in the engine.
    pub(super) fn fail(&self, rule: Rule, detail: String) -> ! {
        let mut trace = self.trace.clone().unwrap_or_default();
        let recent = trace.split_off(trace.len().saturating_sub(TRACE_LINES));
        trace.retain(|line| line.contains(">>>"));
        trace.extend(recent);
        std::panic::resume_unwind(Box::new(Violation { rule, detail, trace }))
    }

    /// Checks the invariants that apply at the end of a run.
    pub(super) fn finish(&self) {
        if let Some(OpenCommand { node, task, .. }) = self.commands.first() {
            self.fail(Rule::CommandsAreAnswered, format!("node {node} has not answered {task:?}"));
        }
    }

    pub(super) fn note(&mut self, at: Instant, node: usize, line: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            trace.push(format!("{at} node {node}: {}", line()));
        }
    }

    fn trace_step(&mut self, step: &Step<'_>) {
        for message in log::take() {
            self.note(step.at, step.host, || message);
        }
        for action in step.actions {
            let line = match action {
                Action::Service(ServiceCommand::Call(_, _, Task::Monitor)) => continue,
                Action::Service(ServiceCommand::Call(_, service, task)) => {
                    format!("calls {task:?} of {}", service.name)
                }
                Action::Service(ServiceCommand::Signal(_, how)) => format!("terminates an agent: {how:?}"),
                _ => continue,
            };
            self.note(step.at, step.host, || line);
        }
        let describe = |host: &Host| {
            let state = state(host).map_or_else(|| format!("{:?}", host.state()), |state| state.to_string());
            let vip = if has_vips(host) { " VIP" } else { "" };
            format!("{state}{vip} [{}]", host.services().collect::<Vec<_>>().join(" "))
        };
        let summary = step.hosts.iter().map(describe).collect::<Vec<_>>().join(" | ");
        if summary != self.summary {
            self.note(step.at, step.host, || format!("    == {summary}"));
            self.summary = summary;
        }
    }

    fn follow_failed_stops(&mut self, step: &Step<'_>) {
        if matches!(step.cause, Cause::Start | Cause::Resume) {
            self.alerts[step.host] = false;
        }
        for action in step.actions {
            if let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action
                && let NoticeKind::Alert { what: TakeoverAlert::Unclean, is_over, .. } = notice.kind
            {
                self.alerts[step.host] = !is_over;
            }
        }
        let mut unreported = None;
        for (&(node, service), fault) in &mut self.stop_faults {
            let host = &step.hosts[node];
            let count = host.failed_stops(service);
            if std::mem::replace(&mut fault.count, count) < count {
                fault.has_failed = true;
                fault.alert_due.get_or_insert(step.at + ALERT_LIMIT);
            }
            let is_shared = step.hosts.iter().filter(|host| is_active(host, service)).count() > 1;
            let is_monitored = step.host == node && calls(step).any(|call| call == (service, Task::Monitor));
            fault.has_failed &= is_active(host, service) && (is_shared || !is_monitored);
            let is_replaced = step.host == node && matches!(step.cause, Cause::Start | Cause::Resume);
            // A worker that exits earlier can only log the failure.
            if self.alerts[node] || !fault.has_failed || is_replaced || host.state() != HostState::Running {
                fault.alert_due = None;
            }
            // The master is the node on which the service may run.
            if let Some(due) = fault.alert_due.as_mut().filter(|_| state(host) == Some(State::Master)) {
                *due = step.at + ALERT_LIMIT;
            }
            let is_configured = || host.model().takeovers[0].services().any(|one| one.name == service);
            fault.is_forgotten |= step.host == node && matches!(step.cause, Cause::Start) && !is_configured();
            fault.is_forgotten &= fault.has_failed;
            if fault.alert_due.take_if(|due| *due < step.at).is_some() && is_shared {
                unreported = Some((node, service));
            }
        }
        if let Some((node, service)) = unreported {
            self.fail(Rule::FailedStopIsReported, format!("node {node} has no alert about {service}"));
        }
    }

    fn check_services(&mut self, step: &Step<'_>) {
        for (service, task) in calls(step) {
            if task == Task::Monitor && !self.has_service_faults && !step.hosts[step.host].is_running(service)
            {
                self.fail(Rule::NoNeedlessFailure, format!("node {} assumes that {service} runs", step.host));
            }
        }
        for &service in self.services {
            let is_excused = |node: usize| {
                let fault = self.stop_faults.get(&(node, service)).filter(|fault| fault.has_failed);
                let may_abandon = self.forced_out.contains(&node) && !has_fence(&step.hosts[node]);
                fault.is_some_and(|fault| fault.is_forgotten || may_abandon)
            };
            let nodes = (0..step.hosts.len()).filter(|node| is_active(&step.hosts[*node], service));
            if nodes.filter(|node| !is_excused(*node)).count() > 1 {
                self.fail(Rule::RunsOnce, format!("{service} runs on two nodes"));
            }
            let changes =
                |(name, task): &(&str, Task)| *name == service && matches!(task, Task::Start | Task::Stop);
            if step.hosts[step.host].agent_actions().filter(changes).count() > 1 {
                self.fail(Rule::OneActionAtATime, format!("two actions on {service} on node {}", step.host));
            }
        }
    }

    fn check_fencing(&mut self, step: &Step<'_>) {
        if calls(step).any(|(_, task)| task == Task::Start) {
            self.crashed.remove(&step.host);
        }
        for action in step.actions {
            if let Action::Fence(FenceCommand::Call(_, target, task)) = action
                && *task != AgentAction::Status
                && !self.is_fencing_justified
                && !self.crashed.iter().any(|node| target.name == format!("node{node}"))
            {
                self.fail(
                    Rule::NoNeedlessFencing,
                    format!("{} is healthy, but is being fenced", target.name),
                );
            }
        }
    }

    fn check_commands(&mut self, step: &Step<'_>) {
        for mut command in std::mem::take(&mut self.commands) {
            let host = &step.hosts[command.node];
            if !has_vips(host) && step.hosts.iter().any(has_vips) {
                // A node in FAULT ignores adverts, and responds only after it has recovered.
                let until =
                    if state(host) == Some(State::Fault) { Instant::MAX } else { step.at + TRANSIT_LIMIT };
                command.peer_credible_until = command.peer_credible_until.max(until);
            }
            let is_replaced = step.host == command.node && matches!(step.cause, Cause::Start | Cause::Resume);
            match host.replies().iter().find(|(number, _)| *number == command.number) {
                Some((_, answer)) => self.check_answer(step, &command, answer),
                None if is_replaced || host.engine().is_none() => {}
                None => self.commands.push(command),
            }
        }
    }

    fn check_answer(&mut self, step: &Step<'_>, command: &OpenCommand, answer: &OperatorReply) {
        let OpenCommand { node, task, .. } = *command;
        let outcome = outcome_of(answer);
        self.note(step.at, node, || format!("answers {task:?}: {outcome:?}"));
        let (Outcome::Done(text), OperatorReply::Ended(endings)) = (outcome, answer) else { return };
        // `maintenance --force` means to leave even if no node takes over.
        if matches!(task, Command::EnterMaintenance { force: true, .. }) {
            return;
        }
        let is_forced = matches!(task, Command::ForceSwitchOver { .. });
        let endings = || endings.iter().filter(|(name, _)| &**name != SECOND).map(|(_, ending)| ending);
        let is_moved = endings().any(moves_vip);
        let is_here = endings().any(|ending| *ending == TargetOutcome::IsMaster);
        if is_moved
            && !is_forced
            && !has_fence(&step.hosts[node])
            && step.hosts[node].services().next().is_some()
        {
            self.fail(
                Rule::SuccessMeansStopped,
                format!("node {node} still runs a service, but reports: {text}"),
            );
        }
        if ((is_moved && step.at > command.peer_credible_until) || is_here)
            && !step.hosts.iter().any(has_vips)
        {
            self.fail(Rule::SuccessMeansVip, format!("no node has the VIP, but node {node} reports: {text}"));
        }
    }
}

impl Observer for Invariants {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        if matches!(step.cause, Cause::Setup) {
            return;
        }
        if state(&step.hosts[step.host]) == Some(State::Master) {
            self.last_master = step.host;
        }
        if self.trace.is_some() {
            self.trace_step(step);
        }
        self.burst = (Some(step.at), if self.burst.0 == Some(step.at) { self.burst.1 + 1 } else { 0 });
        if self.burst.1 > MAX_BURST {
            self.fail(Rule::NoBusyLoop, format!("node {} never sleeps at {}", step.host, step.at));
        }
        self.follow_failed_stops(step);
        self.check_services(step);
        self.check_fencing(step);
        self.check_commands(step);
        self.notifications[step.host].record(step);
        if let Some(object) = self.predicted.as_ref().and_then(|predicted| predicted.omission(step)) {
            self.fail(Rule::PlanNamesInterruptions, format!("node {} interrupts {object}", step.host));
        }
    }
}

/// Returns the node that has the VIPs and all its services, if no other node has any of them.
pub(super) fn sole_active_node(hosts: &[Host]) -> Option<usize> {
    let has_any = |host: &&Host| {
        host.services().next().is_some() || vips(host).any(|vip| host.holds_since(vip).is_some())
    };
    let has_all = |host: &Host| {
        has_vips(host) && host.model().takeovers[0].services().all(|one| host.is_running(&one.name))
    };
    hosts.iter().position(has_all).filter(|_| hosts.iter().filter(has_any).count() == 1)
}

fn is_standby_probe(host: &Host, task: Task) -> bool {
    task == Task::Probe && state(host) != Some(State::Master)
}

/// Whether another node with preemption has a higher priority than `master`.
fn may_be_preempted(master: &Host, hosts: &[Host]) -> bool {
    let priority = |host: &Host| Some(host.engine()?.instances().next()?.election().priority());
    master.model().instances[0].preemption != Preemption::Never
        && hosts.iter().any(|host| priority(host) > priority(master))
}

/// Returns the VIPs that belong to the services.
fn vips(host: &Host) -> impl Iterator<Item = IpAddr> {
    [51, 52].into_iter().take(host.model().takeovers[0].members.len()).map(address)
}

fn has_vips(host: &Host) -> bool {
    vips(host).all(|vip| host.holds_since(vip).is_some())
}

fn has_fence(host: &Host) -> bool {
    host.model().takeovers[0].fence.is_some()
}

/// Whether a successful command with this outcome has moved the VIP to another node.
fn moves_vip(ending: &TargetOutcome) -> bool {
    matches!(
        ending,
        TargetOutcome::Moved(..) | TargetOutcome::Unconfirmed { .. } | TargetOutcome::LeftRunning { .. }
    )
}

/// Returns the resource agent calls of a simulation step, as service name and action.
pub(super) fn calls<'a>(step: &Step<'a>) -> impl Iterator<Item = (&'a str, Task)> {
    step.actions.iter().filter_map(|action| match action {
        Action::Service(ServiceCommand::Call(_, service, task)) => Some((service.name.as_str(), *task)),
        _ => None,
    })
}

fn is_faulty(behavior: AgentBehavior) -> bool {
    matches!(behavior, AgentBehavior::Fails | AgentBehavior::Hangs)
        || matches!(behavior, AgentBehavior::Slow(time) if time > AGENT_TIMEOUT)
}

fn is_active(host: &Host, service: &str) -> bool {
    host.services().any(|name| name == service)
}

/// Returns the VRRP state of the host's first instance, which is MASTER as soon as it advertises.
fn state(host: &Host) -> Option<State> {
    Some(host.engine()?.instances().next()?.state())
}
