//! One service: its state, its failures, and the resource agent call in progress.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tracing::{error, info, warn};
use vrrpd_model::config::{OnFail, VrrpService};
use vrrpd_model::units::Instant;

use super::backoff::Backoff;
use super::call::{Call, CallOutcome};
use super::default_timeouts::DefaultTimeouts;
use super::{CallId, CallResult, Failure, FailureCause, ServiceCommand, ServiceState, ServiceStatus, Task};

/// The last known state of a service on this node. Stored in the state file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// The service must be probed: an earlier run of the daemon may have left it in any state.
    #[default]
    Unknown,
    /// The service is not running.
    Stopped,
    /// The service was started or found running, and no `monitor` action has failed since.
    Running,
    /// The service failed, started only in part, or is to be restarted. It must be stopped before it can
    /// start.
    Broken,
    /// The service's stop failed, so it may still be running.
    Unclean,
}

/// The failures of one service, which the next VRRP worker inherits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ServiceFailures {
    count: u32,
    last: Option<Failure>,
    /// The service has not run since its last failed `start` or `monitor` action.
    is_failed: bool,
    backoff: Backoff,
    #[serde(default)]
    timeouts: DefaultTimeouts,
}

/// What the result of one service's resource agent means for its whole `vrrp_takeover` block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    None,
    Stopped,
    MonitorPassed,
    /// A `monitor` action failed, which counts toward `fail_limit`.
    MonitorFailed,
    /// The service cannot run on this node: `start` failed, or `monitor` reported a hard error.
    CannotRun,
    StopFailed,
}

/// The next step in retrying a service that failed to stop, or that failed with `on_fail retry`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Retry {
    /// The failed service is probed at this time, before it is retried, because the cause of the failure may
    /// have gone away.
    ProbeAt(Instant),
    /// Another attempt is due to stop a service that failed to stop.
    Stop,
}

/// One service of a `vrrp_takeover` block.
#[derive(Clone, Debug)]
pub(super) struct Service {
    settings: Arc<VrrpService>,
    condition: Condition,
    call: Option<Call>,
    monitor_at: Option<Instant>,
    retry: Option<Retry>,
    /// Whether a restart is pending: the service must be stopped even if a start or probe in progress succeeds.
    needs_restart: bool,
    /// Whether a probe found the service already running, as opposed to vrrpd having started it.
    is_found_running: bool,
    /// The service is treated as stopped only so that it gets started. Its real state is unknown, because its
    /// resource agent may not implement `monitor`.
    is_assumed_stopped: bool,
    is_managed: bool,
    failures: ServiceFailures,
    /// When the first failure since the service last worked occurred, unless a previous VRRP process saw it.
    failing_since: Option<Instant>,
}

impl Service {
    pub(super) fn new(settings: Arc<VrrpService>, condition: Condition) -> Self {
        Self {
            settings,
            condition,
            call: None,
            monitor_at: None,
            retry: (condition == Condition::Unclean).then_some(Retry::ProbeAt(Instant::ZERO)),
            needs_restart: false,
            is_found_running: false,
            is_assumed_stopped: false,
            is_managed: true,
            failures: ServiceFailures::default(),
            failing_since: None,
        }
    }

    pub(super) fn settings(&self) -> &Arc<VrrpService> {
        &self.settings
    }

    /// Returns the settings with the timeouts that apply to the next start and stop.
    pub(super) fn effective_settings(&self) -> Arc<VrrpService> {
        self.failures.timeouts.apply(&self.settings)
    }

    pub(super) fn name(&self) -> &str {
        &self.settings.name
    }

    /// Applies a service's reloaded timeouts, `interval` and `on_fail`.
    pub(super) fn reconfigure(&mut self, settings: Arc<VrrpService>) {
        self.settings = settings;
        self.monitor_at = None;
    }

    pub(super) fn condition(&self) -> Condition {
        self.condition
    }

    /// Returns the service's state to save for the next VRRP worker, which cannot know how a start or stop in
    /// progress will end.
    pub(super) fn saved_condition(&self) -> Condition {
        match self.call.as_ref().map(Call::task) {
            Some(Task::Start | Task::Stop) if !self.is_unclean() => Condition::Unknown,
            _ if self.is_assumed_stopped => Condition::Unknown,
            _ => self.condition,
        }
    }

    pub(super) fn call(&self) -> Option<&Call> {
        self.call.as_ref()
    }

    /// Returns the service's start, stop or probe in progress. A `vrrp_takeover` block runs only one of these
    /// at a time, unlike recurring `monitor` actions.
    pub(super) fn exclusive_call(&self) -> Option<&Call> {
        self.call.as_ref().filter(|call| call.task() != Task::Monitor)
    }

    pub(super) fn is_running(&self) -> bool {
        self.condition == Condition::Running
    }

    pub(super) fn is_unclean(&self) -> bool {
        self.condition == Condition::Unclean
    }

    pub(super) fn is_managed(&self) -> bool {
        self.is_managed
    }

    pub(super) fn is_failed(&self) -> bool {
        self.failures.is_failed
    }

    /// Whether the service has failed and is being recovered in place, without affecting the VIP or other
    /// services.
    pub(super) fn is_retrying(&self) -> bool {
        self.failures.is_failed && self.settings.on_fail == OnFail::Retry
    }

    /// Whether the service must still be probed or stopped before it counts as stopped on this node.
    pub(super) fn needs_stop(&self) -> bool {
        match self.condition {
            Condition::Unknown | Condition::Running | Condition::Broken => true,
            Condition::Unclean => self.retry == Some(Retry::Stop),
            Condition::Stopped => self.is_assumed_stopped,
        }
    }

    /// Whether the service's stop has failed and no new attempt is in progress.
    pub(super) fn is_stuck(&self) -> bool {
        self.is_unclean() && !self.needs_stop() && self.call.is_none()
    }

    /// Whether the service is running, might be, or is being started.
    pub(super) fn may_run(&self) -> bool {
        self.condition != Condition::Stopped || self.is_assumed_stopped || self.call.is_some()
    }

    /// Returns when the failed service is retried next. While the services are not meant to run here
    /// (`is_active` is false), only a failed stop is retried.
    pub(super) fn retry_at(&self, is_active: bool) -> Option<Instant> {
        let Some(Retry::ProbeAt(at)) = self.retry else { return None };
        let applies = if is_active { self.is_managed } else { self.is_unclean() };
        applies.then_some(at)
    }

    pub(super) fn is_unknown(&self) -> bool {
        self.condition == Condition::Unknown
    }

    /// Returns the next action, stop or start, that recovers a failed service with `on_fail retry`, if one is
    /// due.
    pub(super) fn recovery_task(&self) -> Option<Task> {
        if !self.is_retrying() || !self.is_managed || matches!(self.retry, Some(Retry::ProbeAt(_))) {
            return None;
        }
        Some(if self.needs_stop() { Task::Stop } else { Task::Start })
    }

    /// Returns when the service's resource agent times out, or its next `monitor` action is due.
    pub(super) fn deadline(&self, is_active: bool) -> Option<Instant> {
        let monitor_at = self.monitor_at.filter(|_| is_active && self.is_monitored());
        self.call.as_ref().map(Call::deadline).or(monitor_at)
    }

    fn is_monitored(&self) -> bool {
        self.is_running() && self.is_managed && !self.settings.interval.is_zero()
    }

    /// Starts the service's resource agent. If a `monitor` action is in progress, cancels that instead, and
    /// the caller must try again when it has ended.
    pub(super) fn begin(&mut self, now: Instant, task: Task, next: &mut u32, out: &mut Vec<ServiceCommand>) {
        self.call.take_if(|call| call.is_postponed());
        if let Some(call) = &mut self.call {
            return call.cancel_monitor(now, out);
        }
        let id = CallId::allocate(next);
        self.adopt(id, task, now);
        out.push(ServiceCommand::Call(id, self.effective_settings(), task));
    }

    /// Waits for a resource agent that has been running since `since`.
    pub(super) fn adopt(&mut self, id: CallId, task: Task, since: Instant) {
        self.monitor_at = None;
        self.call = Some(Call::new(id, task, since, &self.effective_settings()));
    }

    pub(super) fn monitor_if_due(&mut self, now: Instant, next_id: &mut u32, out: &mut Vec<ServiceCommand>) {
        if !self.is_monitored() || self.call.is_some() {
            return;
        }
        if *self.monitor_at.get_or_insert(now + self.settings.interval) <= now {
            self.begin(now, Task::Monitor, next_id, out);
        }
    }

    /// Resets the service's retries when the services are about to start (`is_active`) or stop on this node.
    pub(super) fn change_direction(&mut self, now: Instant, is_active: bool) {
        self.call.take_if(|call| call.is_postponed() && matches!(call.task(), Task::Start | Task::Monitor));
        if self.is_unclean() {
            self.retry = Some(if is_active { Retry::ProbeAt(now) } else { Retry::Stop });
        } else if !is_active && !self.is_managed && self.condition == Condition::Stopped {
            // The operator may have started the unmanaged service.
            self.condition = Condition::Unknown;
        } else if self.is_retrying() && self.condition == Condition::Stopped {
            // When this node next becomes MASTER, the service starts in its configured order again.
            self.failures.is_failed = false;
        }
    }

    /// Schedules a stop and start of the service, without counting a failure.
    pub(super) fn mark_for_restart(&mut self) {
        self.needs_restart = self.may_run();
        if self.is_running() {
            self.condition = Condition::Broken;
        }
    }

    /// Whether only a probe has found the service running, which may have seen the process of an older version.
    pub(super) fn is_found_running(&self) -> bool {
        self.is_found_running
    }

    /// Marks the state of a service that was running as unknown, so that it is probed again.
    pub(super) fn probe_again(&mut self) {
        if matches!(self.condition, Condition::Running | Condition::Broken) {
            self.set_condition(Condition::Unknown);
        }
    }

    pub(super) fn set_managed(&mut self, is_managed: bool) {
        if is_managed && !self.is_managed && matches!(self.condition, Condition::Running | Condition::Stopped)
        {
            // The operator may have started or stopped the service while it was unmanaged.
            self.condition = Condition::Unknown;
        }
        self.is_managed = is_managed;
    }

    /// Makes a pending retry of the service due now, skipping its backoff.
    pub(super) fn retry_now(&mut self, now: Instant) {
        if let Some(Retry::ProbeAt(at)) = &mut self.retry {
            *at = now;
        }
    }

    /// Forgets all failures of the service and checks it again. Raised timeouts stay, or the next attempt would fail too.
    pub(super) fn clean_up(&mut self, now: Instant) {
        // Without this flag, the recovery of a retrying service would take the VIP down.
        let is_failed = self.is_retrying() && self.may_run();
        let timeouts = self.failures.timeouts.clone();
        self.failures = ServiceFailures { is_failed, timeouts, ..ServiceFailures::default() };
        self.retry_now(now);
        self.verify(now);
    }

    /// Schedules a `monitor` call at once, to confirm that a running service still runs, or that a stopped one has not
    /// been started by someone else.
    pub(super) fn verify(&mut self, now: Instant) {
        match self.condition {
            Condition::Stopped if self.is_managed && self.call.is_none() => {
                self.condition = Condition::Unknown
            }
            Condition::Running => self.monitor_at = Some(now),
            _ => {}
        }
    }

    /// Clears the failed flag of a stopped service. Its failure count stays.
    pub(super) fn expire_failure(&mut self) {
        self.failures.is_failed &= self.may_run();
    }

    /// Returns when the service's latest series of failures began.
    pub(super) fn failing_since(&self) -> Option<Instant> {
        self.failing_since.or(self.failures.last.as_ref().map(|failure| failure.at))
    }

    pub(super) fn failures(&self) -> &ServiceFailures {
        &self.failures
    }

    pub(super) fn restore_failures(&mut self, failures: ServiceFailures) {
        self.failures = failures;
        if self.is_retrying() && self.condition == Condition::Broken {
            self.retry = Some(Retry::ProbeAt(Instant::ZERO));
        }
    }

    pub(super) fn status(&self, is_active: bool) -> ServiceStatus {
        let state = match (self.condition, self.call.as_ref().map(Call::task)) {
            (Condition::Unclean, _) => ServiceState::StopFailed,
            _ if is_active && self.is_retrying() => ServiceState::Retrying,
            (_, Some(Task::Start)) => ServiceState::Starting,
            (_, Some(Task::Stop)) => ServiceState::Stopping,
            _ if self.failures.is_failed => ServiceState::Failed,
            (Condition::Unknown, _) => ServiceState::Unknown,
            (Condition::Stopped, _) => ServiceState::Stopped,
            (Condition::Running | Condition::Broken, _) => ServiceState::Running,
        };
        ServiceStatus {
            name: self.settings.name.clone(),
            state,
            is_managed: self.is_managed,
            is_failed: self.failures.is_failed,
            failure_count: self.failures.count,
            last_failure: self.failures.last.clone(),
            retry_at: self.retry_at(is_active),
        }
    }

    /// Enforces the timeout of the service's running resource agent.
    pub(super) fn poll(&mut self, now: Instant, cx: Context<'_>, out: &mut Vec<ServiceCommand>) -> Effect {
        let Some(call) = &mut self.call else { return Effect::None };
        let outcome = call.poll(now, &self.failures.timeouts.apply(&self.settings), cx.is_active, out);
        outcome.map_or(Effect::None, |outcome| self.apply(now, cx, outcome))
    }

    /// Processes the result of the service's running resource agent.
    pub(super) fn finish(&mut self, now: Instant, context: Context<'_>, result: CallResult) -> Effect {
        let outcome = self.call.as_mut().and_then(|call| call.finish(now, &self.settings.agent, result));
        outcome.map_or(Effect::None, |outcome| self.apply(now, context, outcome))
    }

    fn apply(&mut self, now: Instant, context: Context<'_>, outcome: CallOutcome) -> Effect {
        let Some(call) = self.call.take() else { return Effect::None };
        self.adjust_timeout(now, context, &call, &outcome);

        let (takeover, name) = (context.takeover, &self.settings.name);
        match (call.task(), outcome) {
            (_, CallOutcome::Cancelled) | (Task::Monitor, CallOutcome::Unknown) => {}
            // The operator has taken control, or the service is about to be stopped or probed anyway.
            (Task::Monitor, _) if !self.is_monitored() => {}
            (Task::Probe, outcome) => return self.apply_probe(context, outcome),
            (_, CallOutcome::Unknown | CallOutcome::NotRunning) => self.set_condition(Condition::Unknown),
            (Task::Start, CallOutcome::Success) => {
                info!("({takeover}) service {name} has started");
                self.set_condition(Condition::Running);
            }
            (Task::Stop, CallOutcome::Success) => {
                info!("({takeover}) service {name} has stopped");
                self.set_condition(Condition::Stopped);
                return Effect::Stopped;
            }
            (Task::Monitor, CallOutcome::Success) => {
                self.failures.backoff.reset();
                return Effect::MonitorPassed;
            }
            (Task::Stop, CallOutcome::Failed(failure) | CallOutcome::FailedHard(failure)) => {
                error!(
                    "({takeover}) service {name} failed to stop and may still be running ({})",
                    failure.describe().reveal()
                );
                self.record(failure);
                self.condition = Condition::Unclean;
                self.needs_restart = false;
                self.is_assumed_stopped = false;
                self.retry = Some(Retry::ProbeAt(self.failures.backoff.record_failure(now)));
                self.failures.is_failed |= context.is_active && self.settings.on_fail == OnFail::Retry;
                return if self.is_retrying() { Effect::None } else { Effect::StopFailed };
            }
            (Task::Start, CallOutcome::Failed(failure) | CallOutcome::FailedHard(failure)) => {
                error!("({takeover}) service {name} failed to start ({})", failure.describe().reveal());
                return self.fail(now, failure, Effect::CannotRun);
            }
            (Task::Monitor, CallOutcome::FailedHard(failure)) => {
                error!(
                    "({takeover}) service {name} has failed and cannot run on this node ({})",
                    failure.describe().reveal()
                );
                return self.fail(now, failure, Effect::CannotRun);
            }
            (Task::Monitor, CallOutcome::Failed(failure)) => {
                warn!("({takeover}) service {name} has failed ({})", failure.describe().reveal());
                return self.fail(now, failure, Effect::MonitorFailed);
            }
        }
        Effect::None
    }

    fn adjust_timeout(&mut self, now: Instant, context: Context<'_>, call: &Call, outcome: &CallOutcome) {
        let (task, timeouts) = (call.task(), &mut self.failures.timeouts);
        if *outcome == CallOutcome::Success {
            timeouts.record_success(task, &self.settings, now.since(call.since()));
        } else if let CallOutcome::Failed(Failure { cause: FailureCause::Timeout, .. }) = outcome
            && let Some(limit) = timeouts.record_timeout(task, &self.settings)
        {
            warn!(
                "({}) service {} exceeded the default `{task}_timeout`; its next {task} may take {} s",
                context.takeover,
                self.settings.name,
                limit.as_secs()
            );
        }
    }

    fn apply_probe(&mut self, context: Context<'_>, outcome: CallOutcome) -> Effect {
        let (takeover, name) = (context.takeover, &self.settings.name);
        // With `interval 0` the agent need not implement `monitor`: it may fail, or succeed whatever the state.
        let has_monitor = !self.settings.interval.is_zero();
        match outcome {
            CallOutcome::NotRunning => {
                self.set_condition(Condition::Stopped);
                return Effect::Stopped;
            }
            CallOutcome::Success if has_monitor && (context.is_active || !self.is_unclean()) => {
                info!("({takeover}) service {name} is already running");
                self.set_condition(Condition::Running);
                self.is_found_running = true;
            }
            _ if self.is_unclean() => self.retry = Some(Retry::Stop),
            // `start` is idempotent.
            _ if !has_monitor && context.is_active => {
                self.set_condition(Condition::Stopped);
                self.is_assumed_stopped = true;
            }
            CallOutcome::Failed(failure) | CallOutcome::FailedHard(failure) if has_monitor => {
                warn!(
                    "({takeover}) the probe of service {name} failed, so it will be stopped ({})",
                    failure.describe().reveal()
                );
                self.record(failure);
                self.set_condition(Condition::Broken);
                self.failures.is_failed |= context.is_active;
            }
            _ => self.set_condition(Condition::Broken),
        }
        Effect::None
    }

    fn set_condition(&mut self, condition: Condition) {
        self.needs_restart &= condition != Condition::Stopped;
        let must_restart = condition == Condition::Running && self.needs_restart;
        self.condition = if must_restart { Condition::Broken } else { condition };
        self.is_found_running = false;
        self.is_assumed_stopped = false;
        self.retry = None;
        self.failures.is_failed &= self.condition != Condition::Running;
    }

    /// Records a failed `start` or `monitor` action. With `on_fail retry` it does not affect the VIPs or
    /// other services.
    fn fail(&mut self, now: Instant, failure: Failure, effect: Effect) -> Effect {
        self.record(failure);
        self.set_condition(Condition::Broken);
        self.failures.is_failed = true;
        if !self.is_retrying() {
            return effect;
        }
        self.retry = Some(Retry::ProbeAt(self.failures.backoff.record_failure(now)));
        Effect::None
    }

    fn record(&mut self, failure: Failure) {
        let is_continued = self.failures.is_failed || self.is_unclean();
        self.failing_since = self.failing_since().filter(|_| is_continued).or(Some(failure.at));
        self.failures.count = self.failures.count.saturating_add(1);
        self.failures.last = Some(failure);
    }
}

/// The state of a `vrrp_takeover` block that a service needs to interpret its agent's result.
#[derive(Clone, Copy, Debug)]
pub(super) struct Context<'a> {
    /// Name of the `vrrp_takeover` block, for log messages.
    pub(super) takeover: &'a str,
    /// Whether the services are to run on this node.
    pub(super) is_active: bool,
}
