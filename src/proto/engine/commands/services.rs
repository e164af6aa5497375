//! `vrrpd service`: applies a command to a service, waits for the result, and tracks which services are
//! unmanaged.

use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::VrrpService;
use vrrpd_model::text::nearest;
use vrrpd_model::units::Instant;

use super::message::{
    Clock, CommandInfo, OperatorCommand, ServiceAction, ServiceOutcome, ServiceReply, Unmanaged,
};
use crate::takeover::coordinator::{Coordinator, FailurePenalty};
use crate::takeover::services::{Condition, Failure, ServiceError, ServiceState, ServiceStatus, Takeover};

/// Margin added to each service's timeouts when a command's time limit is computed. It covers killing an
/// agent that timed out.
const SLACK: Duration = Duration::from_secs(5);

/// The `vrrpd service` commands in progress, and the services that are unmanaged.
#[derive(Debug, Default)]
pub(in crate::engine) struct ServiceCommands {
    waiting: Vec<Waiting>,
    unmanaged: Unmanaged,
    /// Whether the list of unmanaged services has changed since the last [`Self::take_changed`].
    has_changed: bool,
}

/// A `vrrpd service` command that has been accepted and not yet answered.
#[derive(Debug)]
struct Waiting {
    number: u32,
    service: String,
    action: ServiceAction,
    /// The services that must reach a result before this `vrrpd service` command is answered.
    affected: Vec<String>,
    /// Each service's last failure before the `vrrpd service` command began, to tell new failures from earlier ones.
    old_failures: Vec<(String, Failure)>,
    since: Instant,
    time_limit: Duration,
}

impl ServiceCommands {
    /// Returns the details of the `unmanage` command for `service`; `None` if the service is managed.
    pub(crate) fn unmanaged(&self, service: &str) -> Option<&Arc<CommandInfo>> {
        self.unmanaged.get(service)
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.has_changed
    }

    /// Returns the unmanaged services if they have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> Option<Unmanaged> {
        std::mem::take(&mut self.has_changed).then(|| self.save())
    }

    pub(crate) fn save(&self) -> Unmanaged {
        self.unmanaged.clone()
    }

    /// Restores the unmanaged services of an earlier VRRP process. [`Self::apply_unmanaged`] must follow.
    pub(crate) fn restore(&mut self, unmanaged: Unmanaged) {
        self.unmanaged = unmanaged;
    }

    /// Marks the unmanaged services as such after a start or a reload, and drops those that are no longer
    /// configured.
    pub(crate) fn apply_unmanaged(&mut self, takeovers: &mut Coordinator) {
        self.unmanaged.retain(|service, _| {
            let exists = takeovers.set_managed(service, false);
            if !exists {
                info!("unmanaged service {service} is no longer configured");
                self.has_changed = true;
            }
            exists
        });
    }

    /// Returns when the first `unmanage --for` or command in progress expires.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let expiries = self.unmanaged.values().filter_map(|info| info.expires);
        expiries.chain(self.waiting.iter().map(Waiting::deadline)).min()
    }

    /// Updates the time limits after a start, a suspend or a step of the wall clock.
    pub(crate) fn synchronize(&mut self, clock: Clock) {
        for info in self.unmanaged.values_mut() {
            if let Some(updated) = info.synchronized(clock) {
                *info = updated;
                self.has_changed = true;
            }
        }
    }

    /// Resumes the monitoring of services whose `unmanage --for` has expired.
    pub(crate) fn expire(&mut self, now: Instant, takeovers: &mut Coordinator) {
        self.unmanaged.retain(|service, info| {
            let has_expired = info.expires.is_some_and(|at| at <= now);
            if has_expired {
                info!("service {service} is managed again: `unmanage --for` has expired");
                takeovers.set_managed(service, true);
                self.has_changed = true;
            }
            !has_expired
        });
    }

    /// Begins a `vrrpd service` command. Returns its reply, or `None` if [`Self::take_replies`] will return
    /// it later.
    pub(crate) fn begin(
        &mut self,
        now: Instant,
        command: &OperatorCommand,
        action: ServiceAction,
        takeovers: &mut Coordinator,
    ) -> Option<ServiceReply> {
        let service = command.names.first().cloned().unwrap_or_default();
        let answer = |outcome| Some(ServiceReply { service: service.clone(), action, outcome });
        let Some(takeover) = takeovers.of_service_mut(&service) else {
            if action == ServiceAction::Cleanup && takeovers.forget_removed(&service) {
                return answer(ServiceOutcome::RemovedForgotten);
            }
            let all = takeovers.entries().iter().flat_map(|entry| entry.services().settings().services());
            let similar = nearest(&service, all.map(|service| service.name.as_str()));
            return answer(ServiceOutcome::Unknown(similar.map(str::to_owned)));
        };
        let affected = match action {
            ServiceAction::Cleanup => {
                takeover.cleanup(now, &service).map(|()| vec![service.clone()]).map_err(rejected)
            }
            ServiceAction::Restart => restart(now, takeover, &service),
            ServiceAction::Unmanage => {
                let is_active = takeover.is_active();
                warn!("({}) service {service} is unmanaged: it is not monitored", takeover.settings().name);
                self.unmanaged.insert(service.clone(), command.info.clone());
                self.has_changed = true;
                takeovers.set_managed(&service, false);
                return answer(ServiceOutcome::Unmanaged { is_active });
            }
            ServiceAction::Manage => {
                self.has_changed |= self.unmanaged.remove(&service).is_some();
                takeovers.set_managed(&service, true);
                return answer(ServiceOutcome::Managed);
            }
        };
        let affected = match affected {
            Ok(affected) => affected,
            Err(outcome) => return answer(outcome),
        };
        // Another service's call may be in progress, and each service may need a probe, a stop and a start.
        let longest = |service: &Arc<VrrpService>| {
            service.timeout + service.stop_timeout + service.start_timeout + SLACK
        };
        self.waiting.push(Waiting {
            number: command.id,
            service,
            action,
            affected,
            old_failures: failures(takeover).collect(),
            since: now,
            time_limit: 2 * takeover.effective_settings().services().map(longest).sum::<Duration>(),
        });
        None
    }

    /// Returns the replies to the commands that have ended, each with its command's ID. Must run after the
    /// coordinator has processed the current event.
    pub(crate) fn take_replies(&mut self, now: Instant, takeovers: &Coordinator) -> Vec<(u32, ServiceReply)> {
        let mut answers = Vec::new();
        self.waiting.retain(|command| {
            let Some(outcome) = command.outcome(now, takeovers) else { return true };
            let (service, action) = (command.service.clone(), command.action);
            answers.push((command.number, ServiceReply { service, action, outcome }));
            false
        });
        answers
    }
}

impl Waiting {
    fn deadline(&self) -> Instant {
        self.since + self.time_limit
    }

    /// Returns the outcome of the command, or `None` while it is in progress.
    fn outcome(&self, now: Instant, takeovers: &Coordinator) -> Option<ServiceOutcome> {
        let Some(takeover) = takeovers.of_service(&self.service) else {
            return Some(ServiceOutcome::Removed);
        };
        self.new_failure(takeover, |name| self.affects(name))
            .or_else(|| match self.action {
                ServiceAction::Restart => self.restart_outcome(takeover),
                _ => self.cleanup_outcome(takeover),
            })
            .or_else(|| (self.deadline() <= now).then_some(ServiceOutcome::TimedOut(self.time_limit)))
    }

    fn affects(&self, service: &str) -> bool {
        self.affected.iter().any(|name| name == service)
    }

    fn new_failure(&self, takeover: &Takeover, counts: impl Fn(&str) -> bool) -> Option<ServiceOutcome> {
        let found =
            failures(takeover).find(|failure| counts(&failure.0) && !self.old_failures.contains(failure));
        found.map(|(service, failure)| ServiceOutcome::Failed(service, failure))
    }

    fn restart_outcome(&self, takeover: &Takeover) -> Option<ServiceOutcome> {
        if !takeover.is_active() {
            return self.new_failure(takeover, |_| true).or(Some(ServiceOutcome::Interrupted));
        }
        // Unlike its `ServiceState`, a service's `Condition` is not `Running` when it is about to be stopped.
        let mut affected = takeover.conditions().filter(|(name, _)| self.affects(name));
        if takeover.permits_vips() && affected.all(|(_, condition)| condition == Condition::Running) {
            return Some(ServiceOutcome::Restarted(self.affected.clone()));
        }
        takeover.statuses().find_map(|service| blocks_restart(service, &self.affected))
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
        let also_failed = FailurePenalty::of(takeover).and_then(|gave_up| gave_up.service);
        (!is_being_checked).then_some(ServiceOutcome::CleanedUp { state: service.state, also_failed })
    }
}

/// Begins to restart the service `name`, and returns all services that the restart affects.
fn restart(now: Instant, takeover: &mut Takeover, name: &str) -> Result<Vec<String>, ServiceOutcome> {
    if !takeover.is_active() {
        return Err(ServiceOutcome::NotActive);
    }

    let affected = affected_by_restart(takeover, name);
    // The next probe of a service that failed to stop may find it running, which would be mistaken for a
    // restart.
    if let Some(service) = affected.iter().find(|service| service.state == ServiceState::StopFailed) {
        return Err(ServiceOutcome::BlockedByFailedStop(service.name.clone()));
    }

    let affected: Vec<String> = affected.into_iter().map(|service| service.name).collect();
    for service in takeover.statuses() {
        if let Some(outcome) = blocks_restart(service, &affected) {
            return Err(outcome);
        }
    }

    takeover.restart(now, name).map_err(rejected)?;
    Ok(affected)
}

/// Returns the service `name` and the dependents that are restarted with it.
fn affected_by_restart(takeover: &Takeover, name: &str) -> Vec<ServiceStatus> {
    let mut affected: Vec<ServiceStatus> =
        takeover.statuses().skip_while(|service| service.name != name).collect();

    // A service that is being retried in place does not stop its dependents, and is not restarted with other
    // services.
    let is_retrying = |service: &ServiceStatus| service.state == ServiceState::Retrying;
    if affected.first().is_some_and(is_retrying) {
        affected.truncate(1);
    } else {
        affected.retain(|service| !is_retrying(service));
    }
    affected
}

/// Returns why a restart is rejected, if `service` is unmanaged and the restart would have to stop or start
/// it.
fn blocks_restart(service: ServiceStatus, affected: &[String]) -> Option<ServiceOutcome> {
    let is_needed = !matches!(service.state, ServiceState::Running | ServiceState::Retrying);
    let blocks = !service.is_managed && (is_needed || affected.contains(&service.name));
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
