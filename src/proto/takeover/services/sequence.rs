//! The ordered services of one `vrrp_takeover` block: each runs only while all services before it do.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use thiserror::Error;
use tracing::{error, info, warn};
use vrrpd_model::config::{VrrpService, VrrpTakeover};
use vrrpd_model::units::Instant;

use super::failures::Failures;
use super::service::{Context, Effect, Service, ServiceFailures};
use super::{CallId, CallResult, Condition, Pending, RunningCall, ServiceCommand, ServiceStatus, Task};

/// The target state of the services of a `vrrp_takeover` block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// The node is MASTER: run all services.
    Run,
    /// The node is MASTER, but starts no service yet: another node may still run the services or be about to
    /// start them.
    Hold,
    /// Stop all services in reverse order while the node still advertises. A service that fails to stop
    /// blocks the switchover.
    Move,
    /// Stop all services in reverse order while the node still advertises, and continue even if one fails to stop.
    Leave,
    /// The node is not MASTER and its VIPs are gone: stop all services.
    Stop,
}

/// Why an operator's command for a service is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ServiceError {
    /// The `vrrp_takeover` block has no service of that name.
    #[error("no such service")]
    Unknown,
    /// The service is not running on this node, or is being stopped for a failover.
    #[error("the service is not active on this node")]
    NotActive,
    /// A service cannot be restarted, because that would also stop the named service, which is unmanaged.
    #[error("service {0} is unmanaged")]
    Unmanaged(String),
}

/// The service failures of a `vrrp_takeover` block and the resulting priority penalty, saved for the next
/// VRRP worker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureRecord {
    takeover: Failures,
    services: Vec<(String, ServiceFailures)>,
}

/// The services of one `vrrp_takeover` block, which start and stop in order.
#[derive(Clone, Debug)]
pub struct Takeover {
    settings: VrrpTakeover,
    services: Vec<Service>,
    /// Services that a reload removed or changed, and that may still run.
    former: Vec<Former>,
    /// The settings hash ([`VrrpService::number`]) of each service that a reload removed or changed and that
    /// then failed to stop. An entry stays until `vrrpd service NAME cleanup`, or until the service is
    /// configured again and found stopped.
    left_running: Vec<u64>,
    /// Whether the VIPs may be assigned while the node is MASTER.
    permits_vips: bool,
    failures: Failures,
    goal: Goal,
    /// Whether the services were meant to run on this node at the previous poll.
    was_active: bool,
    /// Since when [`Self::has_failed_stop`] has been true.
    failed_stop_since: Option<Instant>,
}

#[derive(Clone, Debug)]
struct Former {
    service: Service,
    /// Whether the VIPs depend on the service, because `services` listed it before the `address` keyword.
    is_above: bool,
}

impl Takeover {
    /// Creates the services of a `vrrp_takeover` block. `condition` returns the state in which a previous
    /// VRRP worker left the service of that name.
    pub fn new(settings: VrrpTakeover, permits_vips: bool, condition: impl Fn(&str) -> Condition) -> Self {
        let service = |service: &Arc<VrrpService>| Service::new(service.clone(), condition(&service.name));
        Self {
            services: settings.services().map(service).collect(),
            settings,
            former: Vec::new(),
            left_running: Vec::new(),
            permits_vips,
            failures: Failures::default(),
            goal: Goal::Stop,
            was_active: false,
            failed_stop_since: None,
        }
    }

    pub fn settings(&self) -> &VrrpTakeover {
        &self.settings
    }

    /// Returns the settings with the timeouts that apply to the next start and stop of each service on this node.
    pub fn effective_settings(&self) -> VrrpTakeover {
        let mut above: Vec<_> = self.services.iter().map(Service::effective_settings).collect();
        let below = above.split_off(self.settings.above.len());
        VrrpTakeover { above, below, ..self.settings.clone() }
    }

    /// Applies a reload. An unchanged service keeps running. A removed or changed service is stopped, and the
    /// services after it are restarted.
    pub fn reconfigure(&mut self, settings: VrrpTakeover) {
        if settings == self.settings {
            return;
        }
        let unmanaged: Vec<String> = self.unmanaged().map(str::to_owned).collect();
        let mut kept = Vec::new();
        let mut restarts = false;
        for (index, mut old) in std::mem::take(&mut self.services).into_iter().enumerate() {
            if settings.services().any(|new| new.is_same(old.settings())) {
                if restarts {
                    old.mark_for_restart();
                }
                kept.push(old);
            } else {
                restarts |= old.may_run();
                self.former.push(Former { service: old, is_above: index < self.settings.above.len() });
            }
        }
        for new in settings.services() {
            let mut service = match kept.iter().position(|old| new.is_same(old.settings())) {
                Some(index) => kept.swap_remove(index),
                None => Service::new(new.clone(), Condition::Unknown),
            };
            service.reconfigure(new.clone());
            service.set_managed(!unmanaged.contains(&new.name));
            self.services.push(service);
        }
        self.settings = settings;
    }

    pub fn permits_vips(&self) -> bool {
        self.permits_vips
    }

    /// Whether the VIPs are assigned and every service is running.
    pub fn is_complete(&self) -> bool {
        let all_run = self.former.is_empty() && self.services.iter().all(Service::is_running);
        self.permits_vips && self.is_active() && all_run
    }

    /// Whether no service is left to stop, so that the node may leave MASTER.
    pub fn is_stopped(&self) -> bool {
        let is_idle = |service: &Service| {
            // The retries of a failed stop may never end.
            (self.goal == Goal::Stop && service.is_unclean())
                || (!service.needs_stop() && service.call().is_none())
        };
        (!self.permits_vips || self.is_empty()) && self.all().all(is_idle) && !self.is_blocked()
    }

    /// Whether the daemon may exit: all services are stopped, and no agent is running, not even for a retry.
    pub fn is_idle(&self) -> bool {
        self.is_stopped() && !self.is_busy()
    }

    /// Whether all services have stopped and none of them failed to stop.
    pub fn is_clean(&self) -> bool {
        self.is_stopped() && !self.has_failed_stop()
    }

    /// Whether a service may still run here because its stop failed.
    pub fn has_failed_stop(&self) -> bool {
        !self.left_running.is_empty() || self.all().any(Service::is_unclean)
    }

    /// Returns since when a service may have been running here because its stop failed.
    pub fn failed_stop_since(&self) -> Option<Instant> {
        self.failed_stop_since
    }

    /// Returns when the latest series of failures of the named service began.
    pub fn failing_since(&self, name: &str) -> Option<Instant> {
        self.services[self.position(name).ok()?].failing_since()
    }

    /// Whether a service that failed to stop keeps the node from handing over to a peer.
    pub fn is_blocked(&self) -> bool {
        !self.ignores_failed_stops() && self.services.iter().any(Service::is_stuck)
    }

    /// Whether a handover has stopped all that it can, and a service may still run. Unlike [`Self::is_blocked`], this
    /// includes a service that a reload has removed.
    pub fn cannot_stop(&self) -> bool {
        self.is_blocked() || (self.is_stopped() && self.has_failed_stop())
    }

    /// Whether a stop has failed, and `vrrpd service NAME cleanup` has not cleared that failure.
    pub fn awaits_cleanup(&self) -> bool {
        self.has_failed_stop() || self.statuses().any(|status| status.has_stop_failure())
    }

    /// Whether the services have yet to start: none has run, or begun to start, since they were last stopped.
    pub fn is_unstarted(&self) -> bool {
        let is_unstarted =
            |service: &Service| matches!(service.condition(), Condition::Stopped | Condition::Unknown);
        self.running_call().is_none() && self.all().all(is_unstarted)
    }

    /// Whether the node leaves MASTER even if a service fails to stop. It does when it cannot stay MASTER, or when the
    /// next master will fence it.
    fn ignores_failed_stops(&self) -> bool {
        match self.goal {
            Goal::Leave | Goal::Stop => true,
            Goal::Move => false,
            Goal::Run | Goal::Hold => self.is_giving_up() && self.settings.fence.is_some(),
        }
    }

    /// Returns the settings hashes of the services that a reload removed or changed and that may still run. They are
    /// saved for the next VRRP process.
    ///
    /// Services that are still stopping are included, because that process cannot stop them if the takeover file
    /// could not be written.
    pub fn left_running(&self) -> impl Iterator<Item = u64> {
        let former = self.former.iter().map(|former| &former.service).filter(|service| service.may_run());
        self.left_running.iter().copied().chain(former.map(|service| service.settings().number()))
    }

    /// Restores the list of removed services that may still run, as saved by the previous VRRP worker.
    pub fn assume_left_running(&mut self, services: Vec<u64>) {
        self.left_running = services;
    }

    fn is_empty(&self) -> bool {
        self.services.is_empty() && self.former.is_empty()
    }

    /// Whether all services are being stopped so that another node can take over, because a service has
    /// failed.
    pub fn is_giving_up(&self) -> bool {
        self.failures.is_giving_up()
    }

    /// Lowers the node's priority and starts its backoff, once its failed services have stopped and it leaves
    /// MASTER.
    pub fn finish_giving_up(&mut self, now: Instant) {
        let delay = self.failures.finish_giving_up(now, self.settings.fail_time);
        info!(
            "({}) waiting {} s before starting the services on this node again",
            self.settings.name,
            delay.as_secs()
        );
    }

    /// Until when the node advertises the lowest priority because its services failed.
    pub fn penalty_until(&self) -> Option<Instant> {
        self.failures.unfit_until()
    }

    /// Until when the node refuses to become MASTER because its services failed.
    pub fn backoff_until(&self) -> Option<Instant> {
        self.failures.abstains_until()
    }

    /// Whether the node must not become MASTER: it is backing off after a service failure, or it has an
    /// unmanaged service, which it would be unable to start.
    pub fn abstains(&self) -> bool {
        self.backoff_until().is_some() || self.unmanaged().next().is_some()
    }

    fn unmanaged(&self) -> impl Iterator<Item = &str> {
        self.services.iter().filter(|service| !service.is_managed()).map(Service::name)
    }

    fn all(&self) -> impl Iterator<Item = &Service> {
        self.former.iter().map(|former| &former.service).chain(&self.services)
    }

    fn all_mut(&mut self) -> impl Iterator<Item = &mut Service> {
        self.former.iter_mut().map(|former| &mut former.service).chain(&mut self.services)
    }

    /// Returns the service probe, start or stop in progress, which all other services wait for.
    pub fn pending(&self) -> Option<Pending> {
        self.all().find_map(|service| {
            let call = service.exclusive_call()?;
            let service = service.name().to_owned();
            Some(Pending { service, task: call.task(), since: call.since(), until: call.deadline() })
        })
    }

    /// Returns the service start or stop in progress, to save for the next VRRP worker.
    pub fn running_call(&self) -> Option<RunningCall> {
        self.all().find_map(|service| {
            let call =
                service.exclusive_call().filter(|call| call.task() != Task::Probe && !call.is_postponed())?;
            let service = service.settings().clone();
            Some(RunningCall { id: call.id(), service, task: call.task(), since: call.since() })
        })
    }

    /// Waits for a resource agent that a previous VRRP worker started. Its result must be passed to
    /// [`Self::handle_exit`] under `call.id`. A removed service must first be restored with [`Self::add_former`].
    pub fn adopt(&mut self, call: RunningCall) {
        let RunningCall { id, service: settings, task, since } = call;
        if let Some(service) = self.all_mut().find(|other| other.settings().is_same(&settings)) {
            service.adopt(id, task, since);
        }
    }

    /// Returns the services that a reload removed or changed and that may still run, to save for the next
    /// VRRP worker. The flag is set for a service that the VIPs depend on.
    pub fn former_services(&self) -> impl Iterator<Item = (&Arc<VrrpService>, bool)> {
        let running = self.former.iter().filter(|former| former.service.may_run());
        running.map(|former| (former.service.settings(), former.is_above))
    }

    /// Restores a service that a reload had removed or changed and that the previous VRRP worker had not
    /// stopped yet. The service is probed, and stopped if it runs.
    pub fn add_former(&mut self, settings: Arc<VrrpService>, is_above: bool) {
        self.former.push(Former { service: Service::new(settings, Condition::Unknown), is_above });
    }

    /// Returns the state of each service, to save for the next VRRP worker.
    pub fn conditions(&self) -> impl Iterator<Item = (&str, Condition)> {
        self.services.iter().map(|service| {
            // The probe of a changed service may have found its old version, which is about to be stopped.
            let has_former = self.former.iter().any(|former| former.service.name() == service.name());
            let is_doubtful = has_former && service.is_running();
            (service.name(), if is_doubtful { Condition::Unknown } else { service.saved_condition() })
        })
    }

    /// Returns the service failures and the resulting priority penalty, to save for the next VRRP worker.
    pub fn failure_record(&self) -> FailureRecord {
        let services = self.services.iter().map(|one| (one.name().to_owned(), one.failures().clone()));
        FailureRecord { takeover: self.failures.clone(), services: services.collect() }
    }

    /// Restores the service failures and the priority penalty that the previous VRRP worker saved.
    pub fn restore(&mut self, record: FailureRecord) {
        self.failures = record.takeover;
        for (name, failures) in record.services {
            if let Ok(index) = self.position(&name) {
                self.services[index].restore_failures(failures);
            }
        }
    }

    /// The status of each service, in start order.
    pub fn statuses(&self) -> impl Iterator<Item = ServiceStatus> {
        self.services.iter().map(|service| service.status(self.is_active()))
    }

    fn position(&self, name: &str) -> Result<usize, ServiceError> {
        self.services.iter().position(|service| service.name() == name).ok_or(ServiceError::Unknown)
    }

    /// Whether the `vrrp_takeover` block lists a service of this name.
    pub fn has_service(&self, name: &str) -> bool {
        self.position(name).is_ok()
    }

    /// Clears the failures of a service and checks it again. The node gets its configured priority back
    /// unless another service is still failed.
    ///
    /// # Errors
    ///
    /// [`ServiceError::Unknown`].
    pub fn cleanup(&mut self, now: Instant, name: &str) -> Result<(), ServiceError> {
        let index = self.position(name)?;
        self.services[index].clean_up(now);
        self.failures.forget_service(name);
        self.forget_removed();
        Ok(())
    }

    /// Clears the failures of the services that a reload has removed. The node gets its configured priority back
    /// unless a configured service is failed.
    pub fn forget_removed(&mut self) {
        if !std::mem::take(&mut self.left_running).is_empty() {
            warn!(
                "({}) cleanup: assuming that the removed services whose stop failed are no longer running",
                self.settings.name
            );
        }
        if !self.services.iter().any(|service| service.is_failed() && !service.is_retrying()) {
            self.failures.lift_penalties();
        }
    }

    /// Returns the services that are stopped, and whose agents can report that they no longer are.
    pub fn stopped_with_monitor(&self) -> Vec<Arc<VrrpService>> {
        let mut stopped = Vec::new();
        for service in &self.services {
            if service.is_managed() && !service.may_run() && !service.settings().interval.is_zero() {
                stopped.push(service.settings().clone());
            }
        }
        stopped
    }

    /// Checks at once that each service is in its recorded state.
    pub fn verify(&mut self, now: Instant) {
        self.services.iter_mut().for_each(|service| service.verify(now));
    }

    /// Restarts a service and those after it, without counting a failure. [`Self::is_complete`] is false until they all run.
    ///
    /// # Errors
    /// Any [`ServiceError`].
    pub fn restart(&mut self, now: Instant, name: &str) -> Result<(), ServiceError> {
        let index = self.position(name)?;
        if !self.is_active() || !self.services[index].may_run() {
            return Err(ServiceError::NotActive);
        }
        if let Some(service) = self.services[index..].iter().find(|service| !service.is_managed()) {
            return Err(ServiceError::Unmanaged(service.name().to_owned()));
        }
        self.services[index].mark_for_restart();
        self.services[index].retry_now(now);
        Ok(())
    }

    /// Suspends or resumes the monitoring, starting and recovery of a service. An unmanaged service is still stopped when the
    /// VIPs leave, because the next MASTER starts it.
    ///
    /// # Errors
    /// [`ServiceError::Unknown`].
    pub fn set_managed(&mut self, name: &str, is_managed: bool) -> Result<(), ServiceError> {
        let index = self.position(name)?;
        self.services[index].set_managed(is_managed);
        Ok(())
    }

    /// Returns when [`Self::poll`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        // Services that a reload removed or changed are not monitored.
        let former = self.former.iter().filter_map(|former| former.service.deadline(false));
        let calls = former.chain(self.services.iter().filter_map(|one| one.deadline(self.is_active())));
        calls.chain(self.next_retry().map(|(at, _)| at)).chain(self.failures.deadline()).min()
    }

    /// Returns the time of the next retry of a failed service, and that service's index. Retries must not
    /// delay a node that has to leave MASTER.
    fn next_retry(&self) -> Option<(Instant, usize)> {
        let has_left = self.goal == Goal::Stop && self.is_stopped();
        if self.is_busy() || (self.ignores_failed_stops() && !has_left) {
            return None;
        }
        let services = self.services.iter().enumerate();
        let mut retries =
            services.filter_map(|(index, service)| Some((service.retry_at(self.is_active())?, index)));
        // One service at a time, in stop order, leaves a pause between retries in which the daemon can exit.
        if has_left { retries.next_back() } else { retries.min() }
    }

    fn is_busy(&self) -> bool {
        self.all().any(|service| service.exclusive_call().is_some())
    }

    /// Whether `id` identifies a resource agent call in progress for one of these services.
    pub fn has_call(&self, id: CallId) -> bool {
        self.all().filter_map(Service::call).any(|call| call.id() == id)
    }

    /// Processes the result of an agent call. The caller must call [`Self::poll`] afterwards.
    pub fn handle_exit(&mut self, now: Instant, id: CallId, result: CallResult) {
        let is_caller = |service: &Service| service.call().is_some_and(|call| call.id() == id);
        let context = Context { takeover: &self.settings.name, is_active: self.is_active() };
        if let Some(former) = self.former.iter_mut().find(|former| is_caller(&former.service)) {
            former.service.finish(now, Context { is_active: false, ..context }, result);
        } else if let Some(index) = self.services.iter().position(is_caller) {
            let effect = self.services[index].finish(now, context, result);
            self.apply(now, index, effect);
        }
    }

    /// Starts, stops or monitors services as `goal` requires. `next_id` is the counter for agent call IDs.
    pub fn poll(&mut self, now: Instant, goal: Goal, next_id: &mut u32, out: &mut Vec<ServiceCommand>) {
        self.goal = goal;
        if self.failures.expire(now) && !self.is_giving_up() {
            self.services.iter_mut().for_each(Service::expire_failure);
        }
        self.poll_calls(now, out);
        self.failed_stop_since = self.has_failed_stop().then(|| self.failed_stop_since.unwrap_or(now));
        let is_active = self.is_active();
        if std::mem::replace(&mut self.was_active, is_active) != is_active {
            self.services.iter_mut().for_each(|service| service.change_direction(now, is_active));
        }
        if goal == Goal::Stop && !self.is_empty() {
            self.permit_vips(false, out);
        }
        while let Some(step) = self.next_step(now) {
            match step {
                Step::Call(index, task) => {
                    if let Some(service) = self.all_mut().nth(index) {
                        service.begin(now, task, next_id, out);
                    }
                    if task == Task::Stop && self.is_busy() {
                        self.probe_other_versions(index);
                    }
                    break;
                }
                Step::PermitVips(is_permitted) => self.permit_vips(is_permitted, out),
                Step::DropFormer => self.drop_former(),
            }
        }
        if is_active {
            self.services.iter_mut().for_each(|service| service.monitor_if_due(now, next_id, out));
        }
    }

    /// Whether the services are to run on this node.
    pub fn is_active(&self) -> bool {
        matches!(self.goal, Goal::Run | Goal::Hold) && !self.is_giving_up()
    }

    fn poll_calls(&mut self, now: Instant, out: &mut Vec<ServiceCommand>) {
        for index in 0..self.services.len() {
            let context = Context { takeover: &self.settings.name, is_active: self.is_active() };
            let effect = self.services[index].poll(now, context, out);
            self.apply(now, index, effect);
        }
        for former in &mut self.former {
            former.service.poll(now, Context { takeover: &self.settings.name, is_active: false }, out);
        }
    }

    /// Returns the next action on the services or VIPs, or `None` if there is nothing to do or an agent must
    /// finish first.
    fn next_step(&self, now: Instant) -> Option<Step> {
        if self.is_empty() {
            return (!self.permits_vips).then_some(Step::PermitVips(true));
        }
        // Not even an unwanted start is interrupted: its agent may have delegated it to another daemon, which
        // would carry on.
        if self.is_busy() {
            return None;
        }
        let retry = self.next_retry().filter(|(at, _)| *at <= now).map(|(_, index)| index);
        if let Some(index) = self.services.iter().position(Service::is_unknown).or(retry) {
            return Some(self.call(index, Task::Probe));
        }
        let is_active = self.is_active();
        let has_unmanaged = self.unmanaged().next().is_some();
        if is_active && has_unmanaged && self.former.iter().any(|one| one.service.needs_stop()) {
            // A reload takes effect only when no service is unmanaged, and the VIPs stay until then.
            return None;
        }
        let must_stop = |service: &Service| {
            if is_active {
                !service.is_retrying() && service.condition() != Condition::Stopped
            } else {
                service.needs_stop() || (service.is_unclean() && !self.ignores_failed_stops())
            }
        };
        let first_to_stop = if is_active { self.first_to_restart() } else { 0 };
        if let Some(index) = self.services.iter().rposition(must_stop).filter(|index| *index >= first_to_stop)
        {
            let is_held = is_active && self.services[first_to_stop..].iter().any(|one| !one.is_managed());
            return if is_held { None } else { self.stop_step(index) };
        }
        if self.permits_vips && !is_active {
            return Some(Step::PermitVips(false));
        }
        if let Some(last) = self.former.last() {
            return self.former_step(last);
        }
        if is_active && self.goal == Goal::Run { self.start_step() } else { None }
    }

    /// Returns the index of the first service that must be restarted. It and all later services are stopped
    /// before any service is started.
    fn first_to_restart(&self) -> usize {
        let needs_restart = |service: &Service| match service.condition() {
            _ if service.is_retrying() => false,
            Condition::Broken | Condition::Unclean => true,
            // A service that a reload inserts starts without disturbing an active VIP.
            Condition::Stopped => !self.permits_vips,
            Condition::Unknown | Condition::Running => false,
        };
        self.services.iter().position(needs_restart).unwrap_or(self.services.len())
    }

    fn stop_step(&self, index: usize) -> Option<Step> {
        if self.services[index].is_stuck() {
            None
        } else if self.permits_vips && index < self.settings.above.len() {
            Some(Step::PermitVips(false))
        } else {
            Some(self.call(index, Task::Stop))
        }
    }

    fn former_step(&self, last: &Former) -> Option<Step> {
        let index = self.former.len() - 1;
        if !last.service.needs_stop() {
            Some(Step::DropFormer)
        } else if self.permits_vips && self.former.iter().any(|former| former.is_above) {
            Some(Step::PermitVips(false))
        } else if last.service.is_unknown() {
            Some(Step::Call(index, Task::Probe))
        } else {
            Some(Step::Call(index, Task::Stop))
        }
    }

    fn start_step(&self) -> Option<Step> {
        let first_stopped = self.services.iter().position(|one| !one.is_running() && !one.is_retrying());
        if !self.permits_vips && first_stopped.is_none_or(|index| index >= self.settings.above.len()) {
            return Some(Step::PermitVips(true));
        }
        if let Some(index) = first_stopped {
            return self.services[index].is_managed().then(|| self.call(index, Task::Start));
        }
        let mut services = self.services.iter().enumerate();
        services.find_map(|(index, service)| Some(self.call(index, service.recovery_task()?)))
    }

    fn call(&self, index: usize, task: Task) -> Step {
        Step::Call(self.former.len() + index, task)
    }

    fn permit_vips(&mut self, is_permitted: bool, out: &mut Vec<ServiceCommand>) {
        if std::mem::replace(&mut self.permits_vips, is_permitted) != is_permitted {
            out.push(if is_permitted { ServiceCommand::AssignVips } else { ServiceCommand::WithholdVips });
        }
    }

    /// The old and new versions of a changed or renamed service may be one process, which the stop of the service at
    /// `stopping` in [`Self::all`] ends. The others are then probed, because some agents fail a second stop.
    fn probe_other_versions(&mut self, stopping: usize) {
        let Some(stopped) = self.all().nth(stopping).cloned() else { return };
        let formers = self.former.len();
        for (index, other) in self.all_mut().enumerate() {
            let may_be_same = if index < stopping {
                index < formers && (stopped.is_found_running() || stopped.name() == other.name())
            } else {
                index > stopping && stopping < formers && other.is_found_running()
            };
            if may_be_same {
                other.probe_again();
            }
        }
    }

    fn drop_former(&mut self) {
        let unclean = self.former.pop().filter(|former| former.service.is_unclean());
        self.left_running.extend(unclean.map(|former| former.service.settings().number()));
    }

    fn apply(&mut self, now: Instant, index: usize, effect: Effect) {
        let service = &self.services[index];
        let VrrpTakeover { name, fail_limit, fail_time, fence, .. } = &self.settings;
        let gives_up = match effect {
            Effect::None => false,
            Effect::Stopped => {
                self.left_running.retain(|number| *number != service.settings().number());
                false
            }
            Effect::MonitorPassed => {
                if self.is_complete() {
                    self.failures.reset_backoff();
                }
                false
            }
            Effect::MonitorFailed => self.failures.add(now, service.name(), *fail_limit, *fail_time),
            Effect::CannotRun => true,
            // Without fencing, the service would run on both nodes.
            Effect::StopFailed => self.is_active() && fence.is_some(),
        };
        if gives_up && !self.is_giving_up() {
            error!(
                "({name}) the services failed on this node; failing over and lowering the priority for {} s (service {})",
                fail_time.as_secs(),
                service.name()
            );
            self.failures.begin_giving_up();
        }
    }
}

/// One action that brings the services closer to their target state.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// Run the resource agent of the service at this index of [`Takeover::all`].
    Call(usize, Task),
    PermitVips(bool),
    /// Drop the last entry from the list of services that a reload removed or changed. It no longer needs to be
    /// stopped.
    DropFormer,
}

#[cfg(test)]
mod tests;
