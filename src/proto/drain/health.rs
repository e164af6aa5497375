//! Whether a node can serve its connections, and for how long each kind of failure is tolerated.

use vrrpd_model::units::Instant;

use super::timing::{CHECK_TOLERANCE, GRACE_PERIOD, LINK_TOLERANCE};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Health {
    /// All links are up, and the latest run of each check has passed.
    #[default]
    Healthy,
    /// The failure has lasted without a break from that time on, and may end at any moment.
    Failing(Symptom, Instant),
    /// The failure is deliberate or certain: that of a tracked file or process, of BFD, or of a check for a role.
    Lost,
}

/// How a node fails. Of several symptoms, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Symptom {
    /// A script or a probe fails or times out.
    FailingCheck,
    /// A link is down, or the source address is missing.
    NoLink,
    /// Nothing listens on the port of a probe.
    RefusedProbe,
}

impl Symptom {
    /// Returns when a node that has had the symptom `since` that time resets its connections.
    pub(super) fn tolerated_until(self, since: Instant) -> Instant {
        match self {
            Self::FailingCheck => since + CHECK_TOLERANCE,
            Self::NoLink => since + LINK_TOLERANCE,
            Self::RefusedProbe => since + GRACE_PERIOD,
        }
    }
}

impl Health {
    /// Returns the health of a node that has both conditions.
    pub(crate) fn worse(self, other: Self) -> Self {
        match (self, other) {
            (Self::Lost, _) | (_, Self::Lost) => Self::Lost,
            (Self::Healthy, health) | (health, Self::Healthy) => health,
            (Self::Failing(first, since), Self::Failing(second, other_since)) => {
                let is_worse = first > second || (first == second && since <= other_since);
                if is_worse { self } else { other }
            }
        }
    }

    pub(super) fn has_failing_check(self) -> bool {
        matches!(self, Self::Failing(Symptom::FailingCheck | Symptom::RefusedProbe, _))
    }
}
