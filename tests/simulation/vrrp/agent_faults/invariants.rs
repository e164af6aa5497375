//! Checks the invariants after every event, against what really runs on the hosts, and records the trace.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_control::{Outcome, outcome_of};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Action, OperatorAction as Command, OperatorReply, TargetOutcome};
use vrrpd_proto::takeover::services::{ServiceCommand, Task};
use vrrpd_proto::vrrp::{self, NoticeKind, State, TakeoverAlert};
use vrrpd_simulate::lan::{AgentBehavior, Cause, Host, HostState, Observer, Step};

use super::cluster::{AGENT_TIMEOUT, Layout};
use super::events::Change;
use super::log;
use crate::vrrp::harness::conf::secs;

/// Time limit for the alert about a failed service stop, which is due after 3 s.
const ALERT_LIMIT: Duration = secs(5);
/// More engine steps than this at one simulated instant count as a busy loop.
const MAX_BURST: u32 = 1_000;
/// How many lines of the trace are printed.
const TRACE_LINES: usize = 150;

/// The invariants that a simulated cluster with services must keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rule {
    /// Invariant: a service runs on at most one node, except after a failed stop without fencing.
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
    /// Invariant: a node is fenced only if the run includes a power loss or a faulty agent.
    NoNeedlessFencing,
    /// Invariant: the VRRP engine does not busy-loop on a deadline that has passed.
    NoBusyLoop,
    NoPanic,
    /// Invariant: operator commands, reloads and vrrpd crashes never make a service fail its health check.
    NoNeedlessFailure,
    /// Invariant: after the injected faults have ended, exactly one node has the VIPs and all services.
    Recovers,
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
    /// Deadline by which the current VRRP process must raise an alert about the failed stop.
    alert_due: Option<Instant>,
}

struct OpenCommand {
    number: u32,
    node: usize,
    task: Command,
}

#[derive(Default)]
pub(super) struct Invariants {
    services: &'static [&'static str],
    vips: Vec<IpAddr>,
    has_fence: bool,
    last_master: usize,
    stop_faults: BTreeMap<(usize, &'static str), StopFault>,
    /// Whether each node has an active alert about a failed stop.
    alerts: Vec<bool>,
    /// Whether some resource agent returns an error when it is asked to stop a service that is not running.
    has_strict_stop: bool,
    /// Whether a service has exited or a resource agent has been made to fail during this run.
    has_service_faults: bool,
    is_fencing_justified: bool,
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
            vips: layout.vips(),
            has_fence: layout.has_fence(),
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
            Change::PowerLoss => self.is_fencing_justified = true,
            _ => {}
        }
        // Recovery begins with a stop, as in Pacemaker, which then fails.
        self.is_fencing_justified |= self.has_service_faults && self.has_strict_stop;
    }

    /// Records an operator command that awaits a response, and returns its sequence number.
    pub(super) fn record_command(&mut self, node: usize, task: Command) -> u32 {
        self.last_command += 1;
        self.commands.push(OpenCommand { number: self.last_command, node, task });
        self.last_command
    }

    /// Returns the node that has the VIPs and all services, if no other node has any of them.
    pub(super) fn sole_active_node(&self, hosts: &[Host]) -> Option<usize> {
        let has_any = |host: &Host| host.services().next().is_some() || host.addresses().next().is_some();
        let has_all =
            |host: &Host| self.has_vips(host) && self.services.iter().all(|name| host.is_running(name));
        hosts.iter().position(has_all).filter(|_| hosts.iter().filter(|host| has_any(host)).count() == 1)
    }

    /// Aborts the simulation by unwinding with a [`Violation`]. Unwinding also ends a busy loop in the engine.
    pub(super) fn fail(&self, rule: Rule, detail: String) -> ! {
        let mut trace = self.trace.clone().unwrap_or_default();
        let recent = trace.split_off(trace.len().saturating_sub(TRACE_LINES));
        trace.retain(|line| line.contains(">>>"));
        trace.extend(recent);
        std::panic::resume_unwind(Box::new(Violation { rule, detail, trace }))
    }

    /// Checks the invariants that apply at the end of a run. `fencings` is how often nodes were fenced.
    pub(super) fn finish(&self, fencings: u32) {
        if let Some(OpenCommand { node, task, .. }) = self.commands.first() {
            self.fail(Rule::CommandsAreAnswered, format!("node {node} has not answered {task:?}"));
        }
        if fencings > 0 && !self.is_fencing_justified {
            self.fail(Rule::NoNeedlessFencing, format!("healthy nodes were fenced {fencings} times"));
        }
    }

    fn has_vips(&self, host: &Host) -> bool {
        self.vips.iter().all(|vip| host.holds_since(*vip).is_some())
    }

    fn note(&mut self, at: Instant, node: usize, line: impl FnOnce() -> String) {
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
            let vip = if self.has_vips(host) { " VIP" } else { "" };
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
                !self.has_fence
                    && self.stop_faults.get(&(node, service)).is_some_and(|fault| fault.has_failed)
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

    fn check_commands(&mut self, step: &Step<'_>) {
        for command in std::mem::take(&mut self.commands) {
            let host = &step.hosts[command.node];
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
        let is_moved = endings.iter().any(|(_, ending)| moves_vip(ending));
        let is_here = endings.iter().any(|(_, ending)| *ending == TargetOutcome::IsMaster);
        if is_moved && !is_forced && !self.has_fence && step.hosts[node].services().next().is_some() {
            self.fail(
                Rule::SuccessMeansStopped,
                format!("node {node} still runs a service, but reports: {text}"),
            );
        }
        if (is_moved || is_here) && !step.hosts.iter().any(|host| self.has_vips(host)) {
            self.fail(Rule::SuccessMeansVip, format!("no node has the VIP, but node {node} reports: {text}"));
        }
    }
}

impl Observer for Invariants {
    fn observe(&mut self, step: &Step<'_>) {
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
        self.check_commands(step);
    }
}

/// Whether a successful command with this outcome has moved the VIP to another node.
fn moves_vip(ending: &TargetOutcome) -> bool {
    matches!(
        ending,
        TargetOutcome::HandedOver(..) | TargetOutcome::Unconfirmed { .. } | TargetOutcome::LeftRunning { .. }
    )
}

/// Returns the resource agent calls of a simulation step, as service name and action.
fn calls<'a>(step: &Step<'a>) -> impl Iterator<Item = (&'a str, Task)> {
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
