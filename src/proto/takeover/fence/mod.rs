//! Fencing: before services start on this node, any node that may still run them is powered off or rebooted.

mod attempt;
mod call;
mod fencing;
mod self_check;
mod shared;

use std::fmt;
use std::sync::Arc;

pub use fencing::{Confirmed, Fencing, Situation};
use serde::{Deserialize, Serialize};
pub use shared::SharedCalls;
use vrrpd_model::config::{FenceAction, FenceNode};
use vrrpd_model::units::Instant;

use crate::takeover::services::{CallId, How};

/// An action of a fence agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
//=> AgentAction
pub enum Task {
    /// Power-cycle the node.
    Reboot,
    /// Power the node off.
    Off,
    /// Report whether the node is powered on.
    Status,
}

impl From<FenceAction> for Task {
    fn from(action: FenceAction) -> Self {
        match action {
            FenceAction::Reboot => Self::Reboot,
            FenceAction::Off => Self::Off,
        }
    }
}

/// Formats the action as fence agents expect it.
impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reboot => "reboot",
            Self::Off => "off",
            Self::Status => "status",
        })
    }
}

/// A request to start or stop a fence agent.
#[derive(Clone, Debug, PartialEq, Eq)]
//=> FenceCommand
pub enum Order {
    /// Start the fence agent for this node with this action.
    Call(CallId, Arc<FenceNode>, Task),
    /// Send a signal to a running fence agent.
    //=> Signal
    End(CallId, How),
    /// Terminate a fence agent that has exceeded its timeout, even if other takeovers are waiting for it too.
    //=> TimedOut
    Late(CallId),
}

/// A fencing problem that is shown to operators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> FenceProblem
pub struct Remark {
    /// When the problem began.
    pub since: Instant,
    /// The name of the affected node.
    pub node: String,
    /// A human-readable description of the problem.
    pub detail: String,
}
