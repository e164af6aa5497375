//! `vrrpd service`: applies a command to its takeover, waits for the result, and tracks which services are unmanaged.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_model::config::VrrpService;
use vrrpd_model::text::nearest;
use vrrpd_model::units::Instant;

use super::GaveUp;
use super::engine::Engine;
use super::steering::{Remark, Steer, Steered};
use super::takeovers::Takeovers;
use crate::takeover::services::{Condition, Failure, ServiceError, ServiceState, ServiceStatus, Takeover};

/// Added to the timeouts of each service when a command's time limit is computed. It covers killing a late agent.
const SLACK: Duration = Duration::from_secs(5);

/// The unmanaged services by name, each with the command that made it so.
pub type Unmanaged = BTreeMap<String, Arc<Remark>>;

/// The subcommands of `vrrpd service NAME`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServiceAction {
    /// Clear its failures and backoff, and probe it again.
    Cleanup,
    /// Stop and start it and the services that depend on it, without counting a failure.
    Restart,
    /// Suspend its monitoring and recovery.
    Unmanage,
    /// Resume them.
    Manage,
}

impl ServiceAction {
    /// Every action.
    pub const ALL: [Self; 4] = [Self::Cleanup, Self::Restart, Self::Unmanage, Self::Manage];

    /// The word on the command line.
    pub fn word(self) -> &'static str {
        match self {
            Self::Cleanup => "cleanup",
            Self::Restart => "restart",
            Self::Unmanage => "unmanage",
            Self::Manage => "manage",
        }
    }
}

impl fmt::Display for ServiceAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

/// The result of a command for one service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceAnswer {
    /// The service that the command named.
    pub service: String,
    /// The command.
    pub action: ServiceAction,
    /// Its result.
    pub outcome: ServiceOutcome,
}

/// How a command for a service ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceOutcome {
    /// There is no such service; this similar name exists.
    Unknown(Option<String>),
    /// The failures are cleared.
    CleanedUp {
        /// The state after the probe.
        state: ServiceState,
        /// Another failed service that keeps the node's priority low.
        also_failed: Option<String>,
    },
    /// These services are running again.
    Restarted(Vec<String>),
    /// Monitoring is suspended.
    Unmanaged {
        /// Whether the services are to run on this node.
        is_active: bool,
    },
    /// Monitoring has resumed.
    Managed,
    /// The service is not active on this node, so nothing was done.
    NotActive,
    /// This unmanaged service prevents the restart.
    BlockedByUnmanaged(String),
    /// The failed stop of this service prevents the restart.
    BlockedByFailedStop(String),
    /// An agent call for this service failed while the command was in progress.
    Failed(String, Failure),
    /// The node began to release its VIPs during the restart.
    Interrupted,
    /// A reload removed the service while the command was in progress.
    Removed,
    /// There was no result within this time.
    TimedOut(Duration),
}

/// The commands in progress, and the lasting effect of `unmanage`.
#[derive(Debug, Default)]
pub(super) struct ServiceCommands {
    waiting: Vec<Waiting>,
    unmanaged: Unmanaged,
    /// `unmanaged` has changed since [`Engine::take_unmanaged`].
    has_changed: bool,
}

/// A command that has been accepted and not yet answered.
#[derive(Debug)]
struct Waiting {
    number: u32,
    service: String,
    action: ServiceAction,
    /// The services whose result the command waits for.
    affected: Vec<String>,
    /// The last failure of each service when the command was accepted.
    old_failures: Vec<(String, Failure)>,
    since: Instant,
    time_limit: Duration,
}

impl Engine {
    /// The unmanaged services, if they have changed since the last call. A successor receives them as
    /// [`super::Event::Unmanaged`].
    pub fn take_unmanaged(&mut self) -> Option<Unmanaged> {
        let commands = &mut self.service_commands;
        std::mem::take(&mut commands.has_changed).then(|| commands.unmanaged.clone())
    }

    pub(super) fn begin_service_command(&mut self, now: Instant, command: &Steer, action: ServiceAction) {
        if let Some(answer) = self.service_commands.begin(now, command, action, &mut self.takeovers) {
            self.answer_now(command.number, Steered::Service(answer));
        }
    }

    /// Must run after the takeovers have acted on an event.
    pub(super) fn answer_service_commands(&mut self, now: Instant) {
        for (number, answer) in self.service_commands.take_answers(now, &self.takeovers) {
            self.answer_now(number, Steered::Service(answer));
        }
    }
}

impl ServiceCommands {
    /// The command that made a service unmanaged, if it is.
    pub(super) fn unmanaged(&self, service: &str) -> Option<&Arc<Remark>> {
        self.unmanaged.get(service)
    }

    pub(super) fn has_changed(&self) -> bool {
        self.has_changed
    }

    /// Takes over the unmanaged services from a predecessor process. [`Self::apply_unmanaged`] must follow.
    pub(super) fn restore(&mut self, unmanaged: Unmanaged) {
        self.unmanaged = unmanaged;
    }

    /// Marks the unmanaged services in takeovers that a start or a reload has created, and forgets those that are gone.
    pub(super) fn apply_unmanaged(&mut self, takeovers: &mut Takeovers) {
        self.unmanaged.retain(|service, _| {
            let exists = set_managed(takeovers, service, false);
            if !exists {
                info!("unmanaged service {service} is no longer configured");
                self.has_changed = true;
            }
            exists
        });
    }

    /// When an `unmanage --for` or a command in progress expires. `unix_at_zero` is the wall clock at [`Instant::ZERO`].
    pub(super) fn deadline(&self, unix_at_zero: Duration) -> Option<Instant> {
        let expiries = self.unmanaged.values().filter_map(|remark| expiry(remark, unix_at_zero));
        expiries.chain(self.waiting.iter().map(Waiting::deadline)).min()
    }

    /// Resumes the monitoring of services whose `unmanage --for` has expired.
    pub(super) fn expire(&mut self, now: Instant, unix_at_zero: Duration, takeovers: &mut Takeovers) {
        self.unmanaged.retain(|service, remark| {
            let has_expired = expiry(remark, unix_at_zero).is_some_and(|at| at <= now);
            if has_expired {
                info!("service {service} is managed again: `unmanage --for` has expired");
                set_managed(takeovers, service, true);
                self.has_changed = true;
            }
            !has_expired
        });
    }

    /// Applies a command. Returns its answer, unless [`Self::take_answers`] will.
    fn begin(
        &mut self,
        now: Instant,
        command: &Steer,
        action: ServiceAction,
        takeovers: &mut Takeovers,
    ) -> Option<ServiceAnswer> {
        let service = command.names.first().cloned().unwrap_or_default();
        let answer = |outcome| Some(ServiceAnswer { service: service.clone(), action, outcome });
        let Some(index) = position(takeovers, &service) else {
            let all = takeovers.list.iter().flat_map(|one| one.takeover.settings().services());
            let similar = nearest(&service, all.map(|one| one.name.as_str()));
            return answer(ServiceOutcome::Unknown(similar.map(str::to_owned)));
        };
        takeovers.has_news = true;
        let takeover = &mut takeovers.list[index].takeover;
        let affected = match action {
            ServiceAction::Cleanup => {
                takeover.cleanup(now, &service).map(|()| vec![service.clone()]).map_err(rejected)
            }
            ServiceAction::Restart => restart(now, takeover, &service),
            ServiceAction::Unmanage => {
                let is_active = takeover.is_active();
                warn!("({}) service {service} is unmanaged: it is not monitored", takeover.settings().name);
                self.unmanaged.insert(service.clone(), command.remark.clone());
                self.has_changed = true;
                set_managed(takeovers, &service, false);
                return answer(ServiceOutcome::Unmanaged { is_active });
            }
            ServiceAction::Manage => {
                self.has_changed |= self.unmanaged.remove(&service).is_some();
                set_managed(takeovers, &service, true);
                return answer(ServiceOutcome::Managed);
            }
        };
        let affected = match affected {
            Ok(affected) => affected,
            Err(outcome) => return answer(outcome),
        };
        // Another service's call may be in progress, and each service may need a probe, a stop and a start.
        let longest = |one: &Arc<VrrpService>| one.timeout + one.stop_timeout + one.start_timeout + SLACK;
        self.waiting.push(Waiting {
            number: command.number,
            service,
            action,
            affected,
            old_failures: failures(takeover).collect(),
            since: now,
            time_limit: 2 * takeover.settings().services().map(longest).sum::<Duration>(),
        });
        None
    }

    /// The answers of the commands that have ended, with their numbers.
    fn take_answers(&mut self, now: Instant, takeovers: &Takeovers) -> Vec<(u32, ServiceAnswer)> {
        let mut answers = Vec::new();
        self.waiting.retain(|command| {
            let Some(outcome) = command.outcome(now, takeovers) else { return true };
            let (service, action) = (command.service.clone(), command.action);
            answers.push((command.number, ServiceAnswer { service, action, outcome }));
            false
        });
        answers
    }
}

impl Waiting {
    fn deadline(&self) -> Instant {
        self.since + self.time_limit
    }

    /// `None` while the command is still in progress.
    fn outcome(&self, now: Instant, takeovers: &Takeovers) -> Option<ServiceOutcome> {
        let Some(index) = position(takeovers, &self.service) else { return Some(ServiceOutcome::Removed) };
        let takeover = &takeovers.list[index].takeover;
        let outcome = if let Some(failed) = self.new_failure(takeover, |name| self.affects(name)) {
            Some(failed)
        } else if self.action == ServiceAction::Restart {
            self.restart_outcome(takeover)
        } else {
            self.cleanup_outcome(takeover)
        };
        outcome.or_else(|| (self.deadline() <= now).then_some(ServiceOutcome::TimedOut(self.time_limit)))
    }

    fn affects(&self, service: &str) -> bool {
        self.affected.iter().any(|name| name == service)
    }

    fn new_failure(&self, takeover: &Takeover, counts: impl Fn(&str) -> bool) -> Option<ServiceOutcome> {
        let found = failures(takeover).find(|one| counts(&one.0) && !self.old_failures.contains(one));
        found.map(|(service, failure)| ServiceOutcome::Failed(service, failure))
    }

    fn restart_outcome(&self, takeover: &Takeover) -> Option<ServiceOutcome> {
        if !takeover.is_active() {
            return self.new_failure(takeover, |_| true).or(Some(ServiceOutcome::Interrupted));
        }
        // Unlike the state, the condition is not `Running` for a service that is about to be stopped.
        let mut affected = takeover.conditions().filter(|(name, _)| self.affects(name));
        if takeover.is_open() && affected.all(|(_, condition)| condition == Condition::Running) {
            return Some(ServiceOutcome::Restarted(self.affected.clone()));
        }
        takeover.statuses().find_map(|service| blocks_restart(service, |name| self.affects(name)))
    }

    fn cleanup_outcome(&self, takeover: &Takeover) -> Option<ServiceOutcome> {
        let service = takeover.statuses().find(|service| service.name == self.service)?;
        let is_being_checked = match service.state {
            ServiceState::Unknown => true,
            ServiceState::Retrying => service.is_managed,
            ServiceState::StopFailed if !service.is_managed && takeover.is_active() => {
                return Some(ServiceOutcome::BlockedByUnmanaged(service.name));
            }
            ServiceState::StopFailed => true,
            _ => false,
        };
        let also_failed = GaveUp::of(takeover).and_then(|gave_up| gave_up.service);
        (!is_being_checked).then_some(ServiceOutcome::CleanedUp { state: service.state, also_failed })
    }
}

/// Begins a restart, and returns the services that it covers.
fn restart(now: Instant, takeover: &mut Takeover, name: &str) -> Result<Vec<String>, ServiceOutcome> {
    if !takeover.is_active() {
        return Err(ServiceOutcome::NotActive);
    }
    let mut affected: Vec<ServiceStatus> = takeover.statuses().skip_while(|one| one.name != name).collect();
    // A service that is being retried in place neither takes its dependents down nor follows another one's restart.
    let is_retrying = |service: &ServiceStatus| service.state == ServiceState::Retrying;
    if affected.first().is_some_and(is_retrying) {
        affected.truncate(1);
    } else {
        affected.retain(|service| !is_retrying(service));
    }
    // Its next probe may find it running, which would pass for a restart.
    if let Some(service) = affected.iter().find(|service| service.state == ServiceState::StopFailed) {
        return Err(ServiceOutcome::BlockedByFailedStop(service.name.clone()));
    }
    let affected: Vec<String> = affected.into_iter().map(|service| service.name).collect();
    let affects = |name: &str| affected.iter().any(|known| known == name);
    if let Some(outcome) = takeover.statuses().find_map(|service| blocks_restart(service, affects)) {
        return Err(outcome);
    }
    takeover.restart(now, name).map_err(rejected)?;
    Ok(affected)
}

/// An unmanaged service is neither restarted nor started for those that depend on it.
fn blocks_restart(service: ServiceStatus, is_affected: impl Fn(&str) -> bool) -> Option<ServiceOutcome> {
    let is_needed = !matches!(service.state, ServiceState::Running | ServiceState::Retrying);
    let blocks = !service.is_managed && (is_needed || is_affected(&service.name));
    blocks.then_some(ServiceOutcome::BlockedByUnmanaged(service.name))
}

fn rejected(error: ServiceError) -> ServiceOutcome {
    match error {
        ServiceError::Unknown => ServiceOutcome::Unknown(None),
        ServiceError::NotActive => ServiceOutcome::NotActive,
        ServiceError::Unmanaged(service) => ServiceOutcome::BlockedByUnmanaged(service),
    }
}

fn failures(takeover: &Takeover) -> impl Iterator<Item = (String, Failure)> {
    takeover.statuses().filter_map(|service| Some((service.name, service.last_failure?)))
}

/// The index of the takeover that lists `service`.
fn position(takeovers: &Takeovers, service: &str) -> Option<usize> {
    takeovers.list.iter().position(|one| one.takeover.settings().services().any(|one| one.name == service))
}

/// Returns whether the service exists.
fn set_managed(takeovers: &mut Takeovers, service: &str, is_managed: bool) -> bool {
    let exists = takeovers.list.iter_mut().any(|one| one.takeover.set_managed(service, is_managed).is_ok());
    takeovers.has_news |= exists;
    exists
}

fn expiry(remark: &Remark, unix_at_zero: Duration) -> Option<Instant> {
    remark.until.map(|until| Instant::ZERO + Duration::from_secs(until).saturating_sub(unix_at_zero))
}
