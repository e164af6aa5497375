//! What operators see of a service: its state and its failures.

use serde::{Deserialize, Serialize};
use vrrpd_model::text::{Redacted, Secret};
use vrrpd_model::units::Instant;

use super::Task;

/// The status of one service on this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceStatus {
    /// Name of the `vrrp_service` block.
    pub name: String,
    /// The service's current state; for an unmanaged service, the last known state.
    pub state: ServiceState,
    /// False while an operator has suspended monitoring and recovery of the service.
    pub is_managed: bool,
    /// Whether a `start` or `monitor` action has failed and the service has not run since.
    pub is_failed: bool,
    /// Number of failed resource agent calls since the daemon started or since the last
    /// `vrrpd service NAME cleanup`.
    pub failure_count: u32,
    pub last_failure: Option<Failure>,
    /// When the next attempt is due to stop the service after a failed stop, or to start it under `on_fail retry`.
    pub retry_at: Option<Instant>,
}

impl ServiceStatus {
    /// Whether the service's latest failure was a failed stop, which `vrrpd service NAME cleanup` has not cleared.
    pub fn has_stop_failure(&self) -> bool {
        self.last_failure.as_ref().is_some_and(|failure| failure.task == Task::Stop)
    }
}

/// The state of a service on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceState {
    /// The service has not been probed yet.
    Unknown,
    Stopped,
    /// The agent's `start` action is in progress.
    Starting,
    Running,
    /// The agent's `stop` action is in progress.
    Stopping,
    /// The service has failed and has not been restarted since.
    Failed,
    /// The service has failed and is being retried with backoff while the VIP stays (`on_fail retry`).
    Retrying,
    /// The `stop` action failed, so the service may still be running.
    StopFailed,
}

/// A failed call of a service's resource agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub task: Task,
    pub cause: FailureCause,
    /// The reason for the failure that the resource agent wrote to its standard error.
    pub exit_reason: Option<Secret>,
    /// When the resource agent call ended.
    pub at: Instant,
}

/// How a resource agent call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum FailureCause {
    #[error("exited with status {0}")]
    ExitStatus(i32),
    #[error("was killed by signal {0}")]
    Signal(i32),
    #[error("timed out")]
    Timeout,
    #[error("could not be executed")]
    NotStarted,
}

impl Failure {
    /// Describes the failure, for example as "start exited with status 1: the disk is missing".
    pub fn describe(&self) -> Redacted {
        let summary = format!("{} {}", self.task, self.cause);
        match self.exit_reason.clone() {
            Some(reason) => Redacted::with_detail(summary, &reason.into()),
            None => summary.into(),
        }
    }
}
