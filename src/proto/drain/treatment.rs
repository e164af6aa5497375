//! What a master does with the segments of unknown connections, instead of answering them with a reset.

use vrrpd_model::units::Instant;

use super::forwarding::Forwarding;
use super::rivals::Withholding;

/// The rules that one instance has requested.
#[derive(Debug)]
pub(super) enum Treatment {
    Forward(Forwarding),
    Withhold(Withholding),
}

impl Treatment {
    pub(super) fn forwarding(&self) -> Option<&Forwarding> {
        if let Self::Forward(forwarding) = self { Some(forwarding) } else { None }
    }

    pub(super) fn forwarding_mut(&mut self) -> Option<&mut Forwarding> {
        if let Self::Forward(forwarding) = self { Some(forwarding) } else { None }
    }

    pub(super) fn withholding(&self) -> Option<&Withholding> {
        if let Self::Withhold(withholding) = self { Some(withholding) } else { None }
    }

    /// Returns the time limit of the rules, which also identifies their request.
    pub(super) fn until(&self) -> Instant {
        match self {
            Self::Forward(forwarding) => forwarding.until(),
            Self::Withhold(withholding) => withholding.until(),
        }
    }

    pub(super) fn has_rules(&self) -> bool {
        match self {
            Self::Forward(forwarding) => forwarding.has_rules(),
            Self::Withhold(withholding) => withholding.has_rules(),
        }
    }

    pub(super) fn deadline(&self) -> Instant {
        match self {
            Self::Forward(forwarding) => forwarding.deadline(),
            Self::Withhold(withholding) => withholding.until(),
        }
    }
}
