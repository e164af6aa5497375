//! An operator's override of one real server: drain it, or change its weight.

use std::fmt;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

/// An operator override for one real server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RealServerOverride {
    /// The display name of the virtual server.
    pub server: String,
    /// The display name of the real server.
    pub real: String,
    pub task: OverrideKind,
    /// The user who set the override.
    pub by: String,
    /// The reason that the operator gave for the override, if any.
    pub reason: Option<String>,
    /// When the override was set.
    pub since: Instant,
    /// When the override expires.
    pub until: Option<Instant>,
}

/// The effect of an override on a real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OverrideKind {
    /// Send no new connections to the server, and keep the existing ones.
    Drain,
    /// Use this weight for the real server instead of the configured weight.
    Weight(u32),
}

impl OverrideKind {
    /// Returns the weight that the real server has under this override.
    pub fn weight(self) -> u32 {
        match self {
            Self::Drain => 0,
            Self::Weight(weight) => weight,
        }
    }
}

impl fmt::Display for OverrideKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Drain => f.write_str("drain"),
            Self::Weight(weight) => write!(f, "weight {weight}"),
        }
    }
}

impl fmt::Display for RealServerOverride {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} by {}", self.task, self.by)?;
        self.reason.as_ref().map_or(Ok(()), |reason| write!(f, ": {reason}"))
    }
}
