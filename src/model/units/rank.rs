//! How well a node serves its clients, as its priority shows it to the other nodes.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Priority;

/// The ranks, from the worst to the best. Each but the best is a fixed priority, so equal ranks move no VIP.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Rank {
    /// The instance's `probe` is refused, or gets a wrong response.
    Dead,
    /// The node has given way because of a client probe, or has failed the verification of a move.
    Unserving,
    /// The instance's `probe` times out.
    Slow,
    /// The instance's `probe` has failed, and has not passed for long since.
    Recovering,
    /// The configured priority applies.
    #[default]
    Healthy,
}

impl Rank {
    /// The lowest priority that is no rank's.
    pub const MIN_HEALTHY: u8 = 6;

    /// Returns the rank's priority. Priority 1 is left to a switchover, in which any backup must win.
    pub fn priority(self) -> Option<Priority> {
        let number = match self {
            Self::Dead => 2,
            Self::Unserving => 3,
            Self::Slow => 4,
            Self::Recovering => 5,
            Self::Healthy => return None,
        };
        Some(Priority::clamped(number))
    }

    /// Returns the rank that a node with ranks shows by advertising `priority`.
    pub fn of_priority(priority: Priority) -> Self {
        let lower = [Self::Dead, Self::Unserving, Self::Slow, Self::Recovering];
        lower.into_iter().find(|rank| rank.priority() == Some(priority)).unwrap_or(Self::Healthy)
    }

    /// Whether clients probably get no answer from the node.
    pub fn is_failing(self) -> bool {
        self < Self::Recovering
    }
}

impl fmt::Display for Rank {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Dead => "dead",
            Self::Unserving => "unserving",
            Self::Slow => "slow",
            Self::Recovering => "recovering",
            Self::Healthy => "healthy",
        })
    }
}
