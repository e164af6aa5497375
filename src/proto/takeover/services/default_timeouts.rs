//! The time limits of starts and stops for which the configuration sets none.
//!
//! A fixed default would interrupt a slow start, such as the crash recovery of a database, on every node and in every
//! attempt. The limit of an agent therefore doubles after each timeout. A systemd unit always gets the longest limit,
//! because systemd ends the job itself, by rules that its unit file alone does not show.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{Agent, VrrpService};

use super::Task;

/// How far the default timeouts of one service have been raised. Stored as JSON for the next VRRP process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DefaultTimeouts {
    start: RaisedLimit,
    stop: RaisedLimit,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct RaisedLimit {
    /// Zero while the default applies.
    limit: Duration,
    /// Whether the action has not succeeded since it last timed out.
    has_timed_out: bool,
}

impl DefaultTimeouts {
    /// Returns `service` with the timeouts that apply to its next start and stop.
    pub(super) fn apply(&self, service: &Arc<VrrpService>) -> Arc<VrrpService> {
        let start_timeout = self.limit(Task::Start, service);
        let stop_timeout = self.limit(Task::Stop, service);
        if start_timeout == service.start_timeout && stop_timeout == service.stop_timeout {
            return service.clone();
        }
        Arc::new(VrrpService { start_timeout, stop_timeout, ..VrrpService::clone(service) })
    }

    /// Returns the time limit for the next call of `task`.
    pub(super) fn limit(&self, task: Task, service: &VrrpService) -> Duration {
        let raised = match task {
            Task::Start if service.has_default_start_timeout => &self.start,
            Task::Stop if service.has_default_stop_timeout => &self.stop,
            Task::Start | Task::Stop | Task::Monitor | Task::Probe => return task.timeout(service),
        };
        match service.agent {
            Agent::Systemd(_) => VrrpService::MAX_DEFAULT_TIMEOUT,
            Agent::Ocf { .. } | Agent::Program(_) => raised.limit.max(task.timeout(service)),
        }
    }

    /// Doubles the limit of an action that has timed out. Returns the new limit if it is longer.
    pub(super) fn record_timeout(&mut self, task: Task, service: &VrrpService) -> Option<Duration> {
        let old = self.limit(task, service);
        let raised = self.raised_mut(task, service)?;

        raised.has_timed_out = true;
        raised.limit = old.saturating_mul(2).min(VrrpService::MAX_DEFAULT_TIMEOUT);
        (raised.limit > old).then_some(raised.limit)
    }

    /// Returns to the default once that is sufficient again, so that a later hang is detected as early as before.
    pub(super) fn record_success(&mut self, task: Task, service: &VrrpService, duration: Duration) {
        let Some(raised) = self.raised_mut(task, service) else { return };

        // The attempt after a timeout may be quick only because it completes the interrupted one.
        if !raised.has_timed_out && duration < task.timeout(service) {
            raised.limit = Duration::ZERO;
        }
        raised.has_timed_out = false;
    }

    /// Returns `None` if the limit of `task` is fixed. A slow `monitor` is a failure, so its limit is always fixed.
    fn raised_mut(&mut self, task: Task, service: &VrrpService) -> Option<&mut RaisedLimit> {
        match task {
            Task::Start if service.has_default_start_timeout => Some(&mut self.start),
            Task::Stop if service.has_default_stop_timeout => Some(&mut self.stop),
            Task::Start | Task::Stop | Task::Monitor | Task::Probe => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::OnFail;

    use super::*;

    fn service(default_seconds: u64) -> VrrpService {
        let timeout = Duration::from_secs(default_seconds);
        VrrpService {
            name: "db".to_owned(),
            agent: Agent::Program("/agent".to_owned()),
            params: Vec::new(),
            start_timeout: timeout,
            stop_timeout: timeout,
            timeout,
            interval: timeout,
            on_fail: OnFail::Failover,
            has_default_start_timeout: true,
            has_default_stop_timeout: true,
        }
    }

    #[test]
    fn a_limit_doubles_up_to_the_maximum_and_never_shrinks() {
        for (default, expected) in [(20, [40, 80, 160]), (300, [600, 910, 910]), (3_600, [3_600; 3])] {
            let (service, mut timeouts) = (service(default), DefaultTimeouts::default());
            for seconds in expected {
                timeouts.record_timeout(Task::Start, &service);
                timeouts.record_timeout(Task::Monitor, &service);

                let limits =
                    [Task::Start, Task::Stop, Task::Monitor].map(|task| timeouts.limit(task, &service));
                assert_eq!(limits.map(|limit| limit.as_secs()), [seconds, default, default]);
            }
        }
    }

    #[test]
    fn the_default_returns_after_a_quick_success_that_follows_no_timeout() {
        let (service, mut timeouts) = (service(20), DefaultTimeouts::default());
        timeouts.record_timeout(Task::Stop, &service);

        for (duration, expected) in [(3, 40), (23, 40), (3, 20)] {
            timeouts.record_success(Task::Stop, &service, Duration::from_secs(duration));
            assert_eq!(timeouts.limit(Task::Stop, &service).as_secs(), expected);
        }
    }

    #[test]
    fn a_timeout_that_a_reload_configures_replaces_a_raised_one() {
        let mut timeouts = DefaultTimeouts::default();
        timeouts.record_timeout(Task::Start, &service(20));

        let configured = VrrpService { has_default_start_timeout: false, ..service(20) };
        assert_eq!(timeouts.limit(Task::Start, &configured).as_secs(), 20);
    }
}
