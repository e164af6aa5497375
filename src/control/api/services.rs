//! The JSON types for `vrrp_takeover` blocks and their services. The text output, status page and metrics are
//! rendered from these types too.

use serde::{Deserialize, Serialize};
use vrrpd_model::text::{Secret, visible};
use vrrpd_proto::engine::{CommandInfo, TakeoverStatus};
use vrrpd_proto::takeover::services::{self, FailureCause, ServiceState, ServiceStatus};

use super::common::{AdminStatus, Timestamp, WallClock};
use super::states::ReportedServiceState;

/// All states that a `vrrp_service` can be in.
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

/// The status of a `vrrp_takeover` block and its services. All members of a sync group report the same block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Takeover {
    /// Name of the `vrrp_takeover` block.
    pub name: String,
    /// The services in start order.
    pub services: Vec<Service>,
    /// Set while the node leaves its VIPs to other nodes because one of its services failed.
    #[serde(rename = "gave_up")]
    pub penalty: Option<ServicePenalty>,
    /// Whether the node stays out of the VRRP election, because a service has just failed or is unmanaged.
    pub abstains: bool,
    /// The service that keeps this node from adding the VIPs, although the node won the election.
    pub vip_blocked_by: Option<String>,
    /// Whether vrrpd failed to stop a service after a reload removed or changed it.
    pub removed_service_may_run: bool,
}

/// A `vrrp_service` on this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// Name of the `vrrp_service` block.
    pub name: String,
    /// The state of the service.
    pub state: ReportedServiceState,
    /// Whether the service has failed and not run since. The value stays true while vrrpd restarts the service.
    pub failed: bool,
    /// Number of failed resource agent calls since the daemon started or since the last
    /// `vrrpd service cleanup`.
    pub failure_count: u32,
    /// The most recent failed call of the service's resource agent.
    pub last_failure: Option<Failure>,
    /// When the daemon next retries a failed stop, or the start of a service with `on_fail retry`.
    pub retry_at: Option<Timestamp>,
    /// Set while an operator has suspended the monitoring of the service.
    pub unmanaged: Option<AdminStatus>,
}

/// A failed call of a resource agent. Control characters in the agent's text are escaped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// When the failed resource agent call ended.
    pub at: Timestamp,
    /// The action that the resource agent was called with, such as `start`.
    pub action: String,
    /// The agent's exit status, or `None` if it timed out, was killed or could not be executed.
    pub exit_status: Option<i32>,
    /// The exit reason that the resource agent printed. `None` for an unprivileged client.
    pub exit_reason: Option<String>,
    /// The failed resource agent call in one line: its action, result and exit reason.
    pub detail: String,
    /// `exit_reason` for trusted clients, where it differs.
    #[serde(skip)]
    pub(crate) full_exit_reason: Option<Secret>,
    /// `detail` for trusted clients, where it differs.
    #[serde(skip)]
    pub(crate) full_detail: Option<Secret>,
}

/// The penalty after a service failure, during which the node lowers its VRRP priority so that another node
/// takes the VIPs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServicePenalty {
    /// The service whose failure lowered this node's priority. `None` if a reload has removed that service.
    pub service: Option<String>,
    /// When the node regains its configured priority after the service failure. `None` while the services are still
    /// stopping.
    pub until: Option<Timestamp>,
    /// When the node rejoins the VRRP election after the service failure.
    pub backoff_until: Option<Timestamp>,
}

impl Takeover {
    pub(crate) fn of(status: &TakeoverStatus, clock: WallClock) -> Self {
        let services = status.services.iter();
        Self {
            name: status.name.clone(),
            services: services
                .map(|(one, unmanaged)| Service::of(one, unmanaged.as_deref(), clock))
                .collect(),
            penalty: status.demoted_by.as_ref().map(|gave_up| ServicePenalty {
                service: gave_up.service.clone(),
                until: gave_up.until.map(|at| clock.at(at)),
                backoff_until: gave_up.backoff_until.map(|at| clock.at(at)),
            }),
            abstains: status.abstains,
            vip_blocked_by: status.vip_blocked_by.clone(),
            removed_service_may_run: status.removed_service_may_run,
        }
    }
}

impl Service {
    fn of(status: &ServiceStatus, unmanaged: Option<&CommandInfo>, clock: WallClock) -> Self {
        Self {
            name: status.name.clone(),
            state: status.state.into(),
            failed: status.is_failed || status.state == ServiceState::StopFailed,
            failure_count: status.failure_count,
            last_failure: status.last_failure.as_ref().map(|failure| Failure::of(failure, clock)),
            retry_at: status.retry_at.map(|at| clock.at(at)),
            unmanaged: unmanaged.map(AdminStatus::from),
        }
    }

    pub(crate) fn is(&self, state: ServiceState) -> bool {
        self.state == state.into()
    }
}

impl Failure {
    fn of(failure: &services::Failure, clock: WallClock) -> Self {
        let detail = failure.describe().map(|text| visible(text).into_owned());
        Self {
            at: clock.at(failure.at),
            action: failure.task.to_string(),
            exit_status: match failure.cause {
                FailureCause::ExitStatus(status) => Some(status),
                FailureCause::Signal(_) | FailureCause::Timeout | FailureCause::NotStarted => None,
            },
            exit_reason: None,
            detail: detail.to_string(),
            full_exit_reason: failure
                .exit_reason
                .as_ref()
                .map(|reason| Secret::new(visible(reason.reveal()))),
            full_detail: detail.full(),
        }
    }
}
