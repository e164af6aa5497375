//! The expected result of a command for one instance or sync group.

use super::obstacle::Obstacle;

/// The expected result of a switchover.
pub(super) enum Forecast {
    /// A standby takes over.
    Standby,
    /// The reports do not show which node takes over, if any.
    Unknown,
    Refused {
        reason: String,
        remedy: &'static str,
    },
}

impl Forecast {
    /// Refuses a command after which `node` would have the VIPs despite `obstacle`.
    pub(super) fn unfit_successor(node: &str, obstacle: &Obstacle<'_>, remedy: &'static str) -> Self {
        Self::Refused { reason: format!("{node} would take over, but {}", obstacle.describe(node)), remedy }
    }
}
