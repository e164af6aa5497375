//! Describes the root cause of an instance's state change, at the time of the change.
//!
//! A [`Reason`] says how the election went. The cause says why: which check, link, service or command was behind it.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::text::Redacted;
use vrrpd_model::units::{Instant, Rank, Weight};
use vrrpd_model::weights::{Effect, effect_of_file};

use super::assess::{self, HostView};
use super::commands::CommandInfo;
use crate::takeover::coordinator::{FailurePenalty, TakeoverEntry};
use crate::takeover::fence::Fencing;
use crate::track::{ScriptMonitor, ScriptState};
use crate::vrrp::{Fault, Instance, InstanceId, Reason, State};

/// Limit on the length of a cause, in bytes.
pub const MAX_CAUSE_LEN: usize = 600;

/// The state from which the cause of one instance's change is derived.
pub(super) struct Circumstances<'a> {
    pub(super) id: InstanceId,
    pub(super) instance: &'a Instance,
    /// When the instance entered its state. While it makes a change, this is the time of the previous one.
    pub(super) since: Instant,
    /// The instance's newest settings, which match `host`.
    pub(super) settings: &'a VrrpInstance,
    pub(super) host: HostView<'a>,
    pub(super) group: Option<Arc<str>>,
    /// A member of the instance's sync group that has faults of its own.
    pub(super) failed_member: Option<(&'a VrrpInstance, HostView<'a>)>,
    /// The maintenance or switchover command in effect for the instance or its sync group.
    pub(super) command: Option<&'a CommandInfo>,
    pub(super) takeover: Option<&'a TakeoverEntry>,
}

/// What must be remembered from one state change to explain a later one.
#[derive(Debug, Default)]
pub(super) struct CauseMemory {
    /// The failures for which each instance is in FAULT, or has lost the election.
    failures: FxHashMap<InstanceId, Box<[Fault]>>,
    /// The last change of a sync group member that the other members follow: its time, group and description.
    leader: Option<(Instant, Arc<str>, Redacted)>,
    /// The previous cause, before and after escaping. Thousands of instances may change for the same one, and then
    /// share it.
    previous: Option<(Redacted, Redacted)>,
}

impl CauseMemory {
    /// Records the current faults of an instance in FAULT, so that its recovery can name them.
    pub(super) fn record_faults(&mut self, id: InstanceId, faults: &[Fault]) {
        if !faults.is_empty() && self.failures.get(&id).is_none_or(|known| **known != *faults) {
            self.failures.insert(id, faults.into());
        }
    }

    /// Forgets an instance that a reload has removed.
    pub(super) fn remove(&mut self, id: InstanceId) {
        self.failures.remove(&id);
    }

    /// Returns the cause of the state change that an instance has just made, as one bounded and escaped line. Returns
    /// `None` if the [`Reason`] says all that this node knows.
    pub(super) fn describe(&mut self, now: Instant, of: &Circumstances<'_>) -> Option<Redacted> {
        let reason = of.instance.election().reason();
        let before = self.failures.remove(&of.id).unwrap_or_default();
        let follows_group = reason == Reason::Group
            || reason == Reason::Recovered && matches!(*before, [Fault::SyncGroup(_)]);
        let text = if follows_group { self.leader_of(now, of) } else { self.own_cause(of, &before) };
        if let Some(group) = of.group.clone().filter(|_| !follows_group && reason != Reason::Fault) {
            self.leader = Some((now, group, describe_leader(of.instance, &text)));
        }
        if text.is_empty() {
            return None;
        }
        self.previous.take_if(|(previous, _)| *previous != text);
        let (_, cause) = self.previous.get_or_insert_with(|| {
            let cause = text.visible_within(MAX_CAUSE_LEN);
            (text, cause)
        });
        Some(cause.clone())
    }

    fn leader_of(&self, now: Instant, of: &Circumstances<'_>) -> Redacted {
        let leader =
            self.leader.as_ref().filter(|(at, group, _)| *at == now && of.group.as_ref() == Some(group));
        leader.map(|(.., text)| text.clone()).unwrap_or_default()
    }

    /// `before` are the failures that were recorded for the instance's previous state.
    fn own_cause(&mut self, of: &Circumstances<'_>, before: &[Fault]) -> Redacted {
        match of.instance.election().reason() {
            Reason::Fault => describe_faults(of),
            Reason::Recovered => join(before.iter().map(|fault| describe_recovery(fault, &of.host))),
            Reason::HigherPriority(..) => {
                let lowering = weighted_failures(of.settings, &of.host);
                let text = describe_lowered_priority(of, &lowering);
                if !lowering.is_empty() {
                    self.failures.insert(of.id, lowering.into_iter().map(|(fault, _)| fault).collect());
                }
                text
            }
            Reason::Preempted(..) if !before.is_empty() => {
                let remaining = weighted_failures(of.settings, &of.host);
                let recovered =
                    before.iter().filter(|fault| !remaining.iter().any(|(other, _)| other == *fault));
                join(recovered.map(|fault| describe_recovery(fault, &of.host)))
            }
            Reason::Maintenance | Reason::MaintenanceMove(..) | Reason::Switchover(_) => {
                let service_failure = || of.takeover.and_then(describe_service_failure);
                of.command.map(describe_command).or_else(service_failure).unwrap_or_default()
            }
            Reason::ClientProbe(_) => {
                of.command.map(|command| command.reason.clone().into()).unwrap_or_default()
            }
            Reason::Services if of.instance.election().reported_state() == State::Master => {
                "the services are running again".into()
            }
            Reason::Stalled => {
                let pause = of.instance.election().last_pause();
                pause.map(|pause| pause.hiccup().to_string().into()).unwrap_or_default()
            }
            Reason::Services => describe_service_stop(of),
            Reason::Lease => match of.takeover.and_then(TakeoverEntry::etcd_error) {
                Some((_, error)) => format!("the etcd lease could not be renewed: {error}").into(),
                None => "the etcd lease was not renewed in time, or etcd revoked it".into(),
            },
            Reason::Start
            | Reason::Stop
            | Reason::MasterDown(..)
            | Reason::Preempted(..)
            | Reason::Release(_)
            | Reason::Group
            | Reason::AddressRemoved => Redacted::default(),
        }
    }
}

/// Describes the change of a sync group member for the members that follow it.
fn describe_leader(leader: &Instance, cause: &Redacted) -> Redacted {
    let (name, state) = (&leader.settings().name, leader.election().reported_state());
    let summary = format!("sync group member {name} entered {state}");
    if !cause.is_empty() {
        return Redacted::with_detail(summary, cause);
    }

    let detail = leader.election().reason().to_string();
    let detail = if detail.is_empty() { leader.election().reason().code() } else { &detail };
    format!("{summary}: {detail}").into()
}

fn describe_faults(of: &Circumstances<'_>) -> Redacted {
    let own = &of.instance.election().conditions().faults[..];
    if let ([Fault::SyncGroup(_)], Some((member, host))) = (own, &of.failed_member) {
        let faults = assess::assess(member, false, host).faults;
        if !faults.is_empty() {
            let cause = join(faults.iter().map(|fault| describe_failure(fault, host)));
            let summary = format!("sync group member {} entered {}", member.name, State::Fault);
            return Redacted::with_detail(summary, &cause);
        }
    }
    join(own.iter().map(|fault| describe_failure(fault, &of.host)))
}

/// Describes why a master has stopped its services. It does so before it enters FAULT or yields to another node.
fn describe_service_stop(of: &Circumstances<'_>) -> Redacted {
    let (settings, host) =
        of.failed_member.as_ref().map_or((of.settings, &of.host), |(member, host)| (*member, host));
    let faults = assess::assess(settings, false, host).faults;
    if !faults.is_empty() {
        return join(faults.iter().map(|fault| describe_failure(fault, host)));
    }
    let failure = of.takeover.and_then(describe_service_failure);
    failure.unwrap_or_else(|| describe_lowered_priority(of, &weighted_failures(of.settings, &of.host)))
}

fn describe_lowered_priority(of: &Circumstances<'_>, lowering: &[(Fault, i64)]) -> Redacted {
    let weights = lowering.iter().map(|(fault, weight)| {
        let rank = if let Fault::Probes(name) = fault {
            of.host.check(name).and_then(ScriptMonitor::rank)
        } else {
            None
        };
        let effect = rank.map_or(format!("weight {weight}"), |rank| format!("rank {rank}"));
        describe_failure(fault, &of.host).map(|text| format!("{text} ({effect})"))
    });
    let penalized = of.takeover.filter(|takeover| FailurePenalty::of(takeover.services()).is_some());
    let causes = join(weights.chain(penalized.and_then(describe_service_failure)));
    if causes.is_empty() {
        causes
    } else {
        Redacted::with_detail(format!("priority lowered to {}", of.instance.election().priority()), &causes)
    }
}

/// Returns the tracked objects that keep an instance's priority below its maximum, each with its configured weight. This
/// includes a failed object with a positive weight, which contributes nothing to the priority.
fn weighted_failures(settings: &VrrpInstance, host: &HostView<'_>) -> Vec<(Fault, i64)> {
    let mut failures = Vec::new();
    let mut add = |is_healthy: bool, weight: Weight, reverse: bool, fault: &dyn Fn() -> Fault| {
        if is_healthy == reverse && !weight.is_fault() {
            failures.push((fault(), i64::from(weight.get())));
        }
    };
    for tracked in &settings.track_interfaces {
        let is_up = host.interfaces.by_name(&tracked.name).is_some_and(|link| link.up);
        add(is_up, tracked.weight, tracked.reverse, &|| Fault::InterfaceDown(tracked.name.clone()));
    }
    for script in &host.tracks.scripts {
        if let Some(rank) = host.tracking.check(script.key).rank() {
            add(rank == Rank::Healthy, script.weight, false, &|| host.tracking.check_fault(script.key));
            continue;
        }
        let state = host.tracking.script_state(script.key, script.weight);
        if matches!(state, ScriptState::Up | ScriptState::Down) {
            add(state == ScriptState::Up, script.weight, script.reverse, &|| {
                host.tracking.check_fault(script.key)
            });
        }
    }
    for process in &host.tracks.processes {
        let is_met = host.tracking.quorums()[process.key].is_met();
        add(is_met, process.weight, process.reverse, &|| Fault::Process(process.name.clone()));
    }
    for session in &settings.track_bfds {
        let up = host.tracking.is_session_up(&session.name);
        add(up, session.weight, session.reverse, &|| Fault::Bfd { name: session.name.clone(), up });
    }
    for file in &host.tracks.files {
        let effect = effect_of_file(host.tracking.file_value(&file.key), file.weight, file.reverse);
        if let Effect::Adds(weight @ ..0) = effect {
            failures.push((Fault::File(file.name.clone()), weight));
        }
    }
    failures
}

/// Describes a fault with the details that only the current state of the host has.
pub(super) fn describe_failure(fault: &Fault, host: &HostView<'_>) -> Redacted {
    let described = match fault {
        Fault::Script(name) | Fault::Probes(name) => match host.check(name) {
            Some(check) => return describe_check(name, check),
            None => None,
        },
        Fault::InterfaceDown(name) => match host.interfaces.by_name(name) {
            None => Some(Fault::InterfaceMissing(name.clone()).to_string()),
            Some(link) => link.up.then(|| format!("interface {name} is up and is tracked with `reverse`")),
        },
        Fault::File(name) => describe_file(name, host),
        Fault::Process(name) => describe_process(name, host),
        _ => None,
    };
    described.unwrap_or_else(|| fault.to_string()).into()
}

fn describe_check(name: &str, check: &ScriptMonitor) -> Redacted {
    match (check.state(), check.last_failure()) {
        (ScriptState::Up, _) if check.rank().is_some() => format!("check {name} has failed recently").into(),
        (ScriptState::Up, _) => format!("check {name} passes and is tracked with `reverse`").into(),
        (_, Some(failure)) => Redacted::with_detail(format_args!("check {name} failed"), &failure.describe()),
        (_, None) => format!("check {name} has not passed yet").into(),
    }
}

/// Describes the end of a fault. A reload can also end one, by removing the tracked object.
fn describe_recovery(fault: &Fault, host: &HostView<'_>) -> Redacted {
    let described = match fault {
        Fault::Script(name) | Fault::Probes(name) => host
            .check(name)
            .filter(|check| check.state() == ScriptState::Up)
            .map(|_| format!("check {name} passes again")),
        Fault::InterfaceDown(name) | Fault::InterfaceMissing(name) => host
            .interfaces
            .by_name(name)
            .filter(|link| link.up)
            .map(|_| format!("interface {name} is up again")),
        Fault::Bfd { name, up: false } => {
            host.tracking.is_session_up(name).then(|| format!("BFD session {name} is up again"))
        }
        Fault::File(name) => describe_file(name, host),
        Fault::Process(name) => describe_process(name, host),
        _ => None,
    };
    described.unwrap_or_else(|| format!("cleared: {fault}")).into()
}

fn describe_file(name: &str, host: &HostView<'_>) -> Option<String> {
    let file = host.tracks.files.iter().find(|file| file.name == name)?;
    Some(format!("tracked file {name} has the value {}", host.tracking.file_value(&file.key)))
}

fn describe_process(name: &str, host: &HostView<'_>) -> Option<String> {
    let process = host.tracks.processes.iter().find(|process| process.name == name)?;
    Some(format!("tracked process {name}: {} running", host.tracking.quorums()[process.key].processes()))
}

/// The history stores this text. The status page hides all that follows "requested by" from remote clients.
fn describe_command(command: &CommandInfo) -> Redacted {
    match command.reason.as_str() {
        "" => format!("requested by {}", command.by).into(),
        reason => format!("requested by {}: {reason}", command.by).into(),
    }
}

/// Describes why the services of a `vrrp_takeover` block cannot run on this node.
fn describe_service_failure(takeover: &TakeoverEntry) -> Option<Redacted> {
    if let Some(problem) = takeover.fencing().and_then(Fencing::blocker) {
        return Some(format!("cannot fence node {}: {}", problem.node, problem.detail).into());
    }
    let failed = takeover.services().statuses().filter(|service| service.is_failed);
    let failures = failed.filter_map(|service| Some((service.name, service.last_failure?)));
    let (name, failure) = failures.max_by_key(|(_, failure)| failure.at)?;
    Some(Redacted::with_detail(format_args!("service {name} failed"), &failure.describe()))
}

/// Joins descriptions with semicolons. Stops once the text is too long to be shown in full.
fn join(parts: impl Iterator<Item = Redacted>) -> Redacted {
    let mut shown = Vec::new();
    let mut length = 0;
    for part in parts {
        length += part.reveal().len();
        shown.push(part);
        if length > MAX_CAUSE_LEN {
            break;
        }
    }
    Redacted::join(&shown, "; ")
}
