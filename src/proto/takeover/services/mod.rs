//! The services that start and stop with a VIP: their order, timeouts and failure handling.

mod backoff;
mod call;
mod default_timeouts;
mod failures;
pub mod ocf;
mod sequence;
mod service;
mod standby;
mod status;
mod timeout;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

pub use sequence::{FailureRecord, Goal, ServiceError, Takeover};
use serde::{Deserialize, Serialize};
pub use service::Condition;
pub use standby::StandbyProbes;
pub use status::{Failure, FailureCause, ServiceState, ServiceStatus};
pub(crate) use timeout::CallTimeout;
use vrrpd_model::config::VrrpService;
use vrrpd_model::text::Secret;
use vrrpd_model::units::Instant;

use crate::track::Outcome;

/// Identifies one invocation of a resource agent or fence agent. IDs are not reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId(pub u32);

impl CallId {
    /// Returns an unused call ID and advances the counter `next`.
    pub fn allocate(next: &mut u32) -> Self {
        Self(std::mem::replace(next, next.wrapping_add(1)))
    }
}

/// An action of a resource agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Task {
    /// Start the service. Succeeds if it is already running.
    Start,
    /// Stop the service. Succeeds if it is not running.
    Stop,
    /// Check that the service is still running.
    Monitor,
    /// Find out whether a service in an unknown state is running: `monitor` with an interval of 0.
    Probe,
}

impl Task {
    /// How long the agent of `service` may take for this action.
    pub fn timeout(self, service: &VrrpService) -> Duration {
        match self {
            Self::Start => service.start_timeout,
            Self::Stop => service.stop_timeout,
            Self::Monitor | Self::Probe => service.timeout,
        }
    }
}

/// Formats the name of the OCF action.
impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Monitor | Self::Probe => "monitor",
        })
    }
}

/// The result of a resource agent invocation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallResult {
    /// The agent's process ended. The text is the exit reason that it wrote to standard error, if any.
    Ended(Outcome, Option<Secret>),
    /// The host lacks the processes, threads or descriptors to start the agent. The start is retried a second
    /// later.
    Postponed,
    /// An agent that a previous VRRP worker had started has ended, and its exit status is lost.
    Unknown,
}

impl From<Outcome> for CallResult {
    fn from(outcome: Outcome) -> Self {
        Self::Ended(outcome, None)
    }
}

/// A service start or stop in progress, saved so that the next VRRP worker can wait for its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningCall {
    /// The ID under which the resource agent's result is reported.
    pub id: CallId,
    /// The service settings with which the resource agent was started.
    pub service: Arc<VrrpService>,
    pub task: Task,
    /// When the resource agent was started; its timeout counts from then.
    pub since: Instant,
}

/// A request to run or signal a resource agent, or to add or remove the VIPs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServiceCommand {
    /// Start the service's resource agent with this action.
    Call(CallId, Arc<VrrpService>, Task),
    /// Send a signal to a running resource agent.
    Signal(CallId, AgentSignal),
    /// Assign the VIPs, because all services that must start before them are running.
    AssignVips,
    /// Remove the VIPs, or do not assign them yet.
    WithholdVips,
}

/// The signal that terminates a resource or fence agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentSignal {
    /// `SIGTERM`, which lets the agent clean up.
    Term,
    /// `SIGKILL`, for an agent that ignores `SIGTERM` or has nothing to clean up.
    Kill,
}

/// The resource agent call that the services of a `vrrp_takeover` block are waiting for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    pub service: String,
    pub task: Task,
    /// When the resource agent was started.
    pub since: Instant,
    /// When the resource agent times out.
    pub until: Instant,
}
