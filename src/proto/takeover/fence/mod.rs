//! Nodes that may still run services of ours and are switched off before these start here (`fence`).
//!
//! In: whether this node has the lease and whether anything runs here, what the store says of marks, what agents came to, the
//! time. Out: questions to the store and [`Order`]s to call agents, and whether services may start.
//! Never here: the election, processes, clocks, sockets.

mod call;
mod fencing;
mod own;
mod shared;
mod shot;

use std::fmt;
use std::sync::Arc;

pub use fencing::{Confirmed, Fencing, Situation};
use serde::{Deserialize, Serialize};
pub use shared::SharedCalls;
use vrrpd_model::config::{FenceAction, FenceNode};
use vrrpd_model::units::Instant;

use crate::takeover::services::{CallId, How};

/// What an agent is asked to do with a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Task {
    /// To switch it off, and on again.
    Reboot,
    /// To switch it off.
    Off,
    /// To say whether it is on.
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

/// The word by which agents know it.
impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reboot => "reboot",
            Self::Off => "off",
            Self::Status => "status",
        })
    }
}

/// What is ordered of agents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Order {
    /// Call that of this node.
    Call(CallId, Arc<FenceNode>, Task),
    /// End a call that is under way, politely or by force.
    End(CallId, How),
    /// End one that has taken too long, politely. Nobody else would hear of it in time either.
    Late(CallId),
}

/// Something that people are to know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remark {
    /// Since when.
    pub since: Instant,
    /// Which node it is about.
    pub node: String,
    /// In words.
    pub detail: String,
}
