//! Fencing: before services start on this node, any node that may still run them is powered off or rebooted.

mod abandoned;
mod attempt;
mod call;
mod fencing;
mod peer_checks;
mod self_check;
mod shared;

use std::fmt;
use std::sync::Arc;

pub use fencing::{ConfirmationResult, Fencing, NodeState};
use serde::{Deserialize, Serialize};
pub use shared::SharedCalls;
use vrrpd_model::config::{FenceAction, FenceNode};
use vrrpd_model::units::Instant;

use crate::takeover::services::{AgentSignal, CallId};

/// The [`FenceProblem::node`] when services wait for etcd instead of for a node.
pub const ETCD: &str = "etcd";

/// Completes the phrase "waiting for" for a [`FenceProblem::node`].
pub fn describe_wait(node: &str) -> String {
    if node == ETCD { "the fencing records in etcd".to_owned() } else { format!("{node} to be fenced") }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AgentAction {
    /// Power-cycle the node.
    Reboot,
    /// Power the node off.
    Off,
    /// Power the node on, after an interrupted reboot.
    On,
    /// Report whether the node is powered on.
    Status,
}

impl From<FenceAction> for AgentAction {
    fn from(action: FenceAction) -> Self {
        match action {
            FenceAction::Reboot => Self::Reboot,
            FenceAction::Off => Self::Off,
        }
    }
}

/// Formats the action as fence agents expect it.
impl fmt::Display for AgentAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reboot => "reboot",
            Self::Off => "off",
            Self::On => "on",
            Self::Status => "status",
        })
    }
}

/// A request to start or stop a fence agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FenceCommand {
    /// Start the fence agent for this node with this action.
    Call(CallId, Arc<FenceNode>, AgentAction),
    /// Send a signal to a running fence agent.
    Signal(CallId, AgentSignal),
    /// Terminate a fence agent that has exceeded its timeout, even if other `vrrp_takeover` blocks are
    /// waiting for it too.
    TimedOut(CallId),
}

/// A fencing problem that is shown to operators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceProblem {
    /// When the fencing problem began.
    pub since: Instant,
    /// The name of the node that cannot be fenced, or has not been yet.
    pub node: String,
    /// A description of the fencing problem for operators.
    pub detail: String,
}
