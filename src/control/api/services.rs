//! The JSON types for takeovers and their services. The text output, status page and metrics are rendered
//! from them too.

use serde::{Deserialize, Serialize};
use vrrpd_model::text::visible;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{CommandInfo, TakeoverStatus};
use vrrpd_proto::takeover::services as takeover;
use vrrpd_proto::takeover::services::{FailureCause, ServiceState, ServiceStatus};

use super::admin::AdminStatus;
use super::timestamp::Timestamp;

/// Every state of a service.
pub(crate) const SERVICE_STATES: [ServiceState; 8] = [
    ServiceState::Unknown,
    ServiceState::Stopped,
    ServiceState::Starting,
    ServiceState::Running,
    ServiceState::Stopping,
    ServiceState::Failed,
    ServiceState::Retrying,
    ServiceState::StopFailed,
];

/// A `vrrp_takeover` with services. Every member of a sync group shows the same one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Takeover {
    /// The name in the configuration.
    pub name: String,
    /// The services in start order.
    pub services: Vec<Service>,
    /// Set while the node is penalized because its services failed.
    pub gave_up: Option<GaveUp>,
    /// The node stays out of the election because of a backoff or an unmanaged service.
    pub abstains: bool,
    /// The service that keeps the VIPs down although this node won the election.
    pub vip_blocked_by: Option<String>,
    /// A service that a reload removed or changed could not be stopped.
    pub removed_service_may_run: bool,
}

/// A `vrrp_service` on this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// The name in the configuration.
    pub name: String,
    /// The state, such as `running` or `stop_failed`.
    pub state: String,
    /// Whether the service has failed and not run since. This stays true during the stop and start of its
    /// recovery.
    pub failed: bool,
    /// Failed agent calls since the daemon started or since the last cleanup.
    pub failure_count: u32,
    /// The most recent failed agent call.
    pub last_failure: Option<Failure>,
    /// When a failed stop, or a service with `on_fail retry`, is attempted again.
    pub retry_at: Option<Timestamp>,
    /// Set while an operator has suspended the monitoring of the service.
    pub unmanaged: Option<AdminStatus>,
}

/// A failed agent call. Control characters in the agent's text are escaped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// When the call ended.
    pub at: Timestamp,
    /// The agent's action.
    pub action: String,
    /// `None` if the agent timed out, was killed or could not be executed.
    pub exit_status: Option<i32>,
    /// The agent's own explanation.
    pub exit_reason: Option<String>,
    /// Action, result and exit reason in one line.
    pub detail: String,
}

/// Why and for how long a node leaves its VIPs to other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GaveUp {
    /// The service whose failure caused the penalty, unless a reload has removed that service.
    pub service: Option<String>,
    /// When the configured priority is restored; `None` while the services are still stopping.
    pub until: Option<Timestamp>,
    /// End of the backoff, during which the node stays out of the election.
    pub backoff_until: Option<Timestamp>,
}

impl Takeover {
    /// Converts the engine's status of a takeover. `time` converts monotonic times to wall-clock times.
    pub(crate) fn of(status: &TakeoverStatus, time: impl Fn(Instant) -> Timestamp) -> Self {
        let services = status.services.iter();
        Self {
            name: status.name.clone(),
            services: services
                .map(|(one, unmanaged)| Service::of(one, unmanaged.as_deref(), &time))
                .collect(),
            gave_up: status.gave_up.as_ref().map(|gave_up| GaveUp {
                service: gave_up.service.clone(),
                until: gave_up.until.map(&time),
                backoff_until: gave_up.backoff_until.map(&time),
            }),
            abstains: status.abstains,
            vip_blocked_by: status.vip_blocked_by.clone(),
            removed_service_may_run: status.removed_service_may_run,
        }
    }
}

impl Service {
    fn of(
        status: &ServiceStatus,
        unmanaged: Option<&CommandInfo>,
        time: impl Fn(Instant) -> Timestamp,
    ) -> Self {
        Self {
            name: status.name.clone(),
            state: service_state_name(status.state).to_owned(),
            failed: status.is_failed || status.state == ServiceState::StopFailed,
            failure_count: status.failure_count,
            last_failure: status.last_failure.as_ref().map(|failure| Failure::of(failure, time(failure.at))),
            retry_at: status.retry_at.map(&time),
            unmanaged: unmanaged.map(AdminStatus::from),
        }
    }

    pub(crate) fn is(&self, state: ServiceState) -> bool {
        self.state == service_state_name(state)
    }
}

impl Failure {
    fn of(failure: &takeover::Failure, at: Timestamp) -> Self {
        Self {
            at,
            action: failure.task.to_string(),
            exit_status: match failure.cause {
                FailureCause::ExitStatus(status) => Some(status),
                FailureCause::Signal(_) | FailureCause::Timeout | FailureCause::NotStarted => None,
            },
            exit_reason: failure.exit_reason.as_deref().map(|reason| visible(reason).into_owned()),
            detail: visible(&failure.to_string()).into_owned(),
        }
    }
}

/// The name of a state in JSON and in metric labels.
pub(crate) fn service_state_name(state: ServiceState) -> &'static str {
    match state {
        ServiceState::Unknown => "unknown",
        ServiceState::Stopped => "stopped",
        ServiceState::Starting => "starting",
        ServiceState::Running => "running",
        ServiceState::Stopping => "stopping",
        ServiceState::Failed => "failed",
        ServiceState::Retrying => "retrying",
        ServiceState::StopFailed => "stop_failed",
    }
}
