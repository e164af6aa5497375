//! The states of a master with respect to other hosts that have one of its VIPs.

use vrrpd_model::units::Instant;

use super::suspicion::Suspicion;

/// Whether another host has one of a master's VIPs. The suspicion is boxed because most instances never have one.
#[derive(Debug, Default)]
pub(super) enum ClaimState {
    #[default]
    Quiet,
    /// Another host may have a VIP, and the master probes for it.
    Probing(Box<Suspicion>),
    /// Another host has a VIP. The master answers no release or probe, and announces the VIPs at `until`. It has no
    /// `suspicion` if only the adverts of that host reveal it.
    Claimed { until: Instant, suspicion: Option<Box<Suspicion>> },
}

impl ClaimState {
    #[inline]
    pub(super) fn suspicion(&self) -> Option<&Suspicion> {
        match self {
            Self::Quiet => None,
            Self::Probing(suspicion) => Some(suspicion),
            Self::Claimed { suspicion, .. } => suspicion.as_deref(),
        }
    }

    pub(super) fn suspicion_mut(&mut self) -> Option<&mut Suspicion> {
        match self {
            Self::Quiet => None,
            Self::Probing(suspicion) => Some(suspicion),
            Self::Claimed { suspicion, .. } => suspicion.as_deref_mut(),
        }
    }

    #[inline]
    pub(super) fn claimed_until(&self) -> Option<Instant> {
        if let Self::Claimed { until, .. } = self { Some(*until) } else { None }
    }

    /// Begins the `new` suspicion, unless an earlier one continues.
    pub(super) fn suspect(&mut self, new: Suspicion) {
        if self.suspicion().is_some_and(|earlier| earlier.is_continued_at(new.since())) {
            return;
        }
        match self {
            Self::Quiet | Self::Probing(_) => *self = Self::Probing(Box::new(new)),
            Self::Claimed { suspicion, .. } => *suspicion = Some(Box::new(new)),
        }
    }

    /// Ends the probes. A claim still lasts until its time.
    pub(super) fn end_suspicion(&mut self) {
        match self {
            Self::Quiet | Self::Probing(_) => *self = Self::Quiet,
            Self::Claimed { suspicion, .. } => *suspicion = None,
        }
    }

    /// Records that another host has a VIP at least until `until`.
    pub(super) fn claim(&mut self, until: Instant) {
        *self = match std::mem::take(self) {
            Self::Quiet => Self::Claimed { until, suspicion: None },
            Self::Probing(suspicion) => Self::Claimed { until, suspicion: Some(suspicion) },
            Self::Claimed { until: earlier, suspicion } => {
                Self::Claimed { until: earlier.max(until), suspicion }
            }
        };
    }

    /// Ends a claim. The probes continue until the suspicion expires.
    pub(super) fn end_claim(&mut self) {
        if let Self::Claimed { suspicion, .. } = self {
            *self = suspicion.take().map_or(Self::Quiet, Self::Probing);
        }
    }
}
