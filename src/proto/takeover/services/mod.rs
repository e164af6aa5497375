//! Services that start before an address comes and stop when it goes: their order, their deadlines, their failures.
//!
//! In: whether the node is to serve, what came of each call of an agent, the time. Out: [`Order`]s: to call an agent, to end
//! such a call, to let the addresses come or to take them away.
//! Never here: the election, processes, clocks.

mod backoff;
mod call;
mod failures;
mod service;
mod status;
#[expect(clippy::module_inception, reason = "the room is named after its one owner")]
mod takeover;
mod timeout;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
pub use service::Condition;
pub use status::{Failure, FailureCause, ServiceState, ServiceStatus};
pub use takeover::{Aim, FailureRecord, ServiceError, Takeover};
pub(crate) use timeout::CallTimeout;
use vrrpd_model::config::VrrpService;
use vrrpd_model::units::Instant;

use crate::track::Outcome;

/// Number of a call of an agent; never used again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId(pub u32);

impl CallId {
    /// The number of the next call.
    pub fn fresh(next: &mut u32) -> Self {
        let id = Self(*next);
        *next = next.wrapping_add(1);
        id
    }
}

/// An action of an agent.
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

/// The name of the OCF action.
impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Monitor | Self::Probe => "monitor",
        })
    }
}

/// The result of an [`Order::Call`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallResult {
    /// The agent ended, with the exit reason that it wrote to its standard error.
    Ended(Outcome, Option<String>),
    /// The host lacks the processes, threads or descriptors to start the agent. The call is ordered again a second later.
    Postponed,
    /// An adopted agent ended, and its exit status is lost.
    Unknown,
}

impl From<Outcome> for CallResult {
    fn from(outcome: Outcome) -> Self {
        Self::Ended(outcome, None)
    }
}

/// A start or stop in progress, which a successor process adopts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningCall {
    /// The number under which its result is reported.
    pub id: CallId,
    /// The settings with which the agent was called.
    pub service: Arc<VrrpService>,
    /// The action.
    pub task: Task,
    /// When the agent was called; its timeout counts from then.
    pub since: Instant,
}

/// What a takeover orders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Order {
    /// Call the agent of this service.
    Call(CallId, Arc<VrrpService>, Task),
    /// End a call that is under way, politely or by force.
    End(CallId, How),
    /// What stands above the addresses runs: they may come.
    Release,
    /// They go, or do not come until they are released.
    Withhold,
}

/// How a call is ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum How {
    /// `SIGTERM`.
    Politely,
    /// `SIGKILL`.
    ByForce,
}

/// What is waited for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    /// The service.
    pub service: String,
    /// What its agent does.
    pub task: Task,
    /// Since when.
    pub since: Instant,
    /// When that has failed.
    pub until: Instant,
}
