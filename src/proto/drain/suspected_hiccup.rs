//! Finds out whether the failure that has made an instance leave MASTER was a hiccup.

use vrrpd_model::units::Instant;

use super::health::Health;
use super::timing::GRACE_PERIOD;
use crate::vrrp::{Hiccup, HiccupCause};

/// A failure of a tracked object. It was a hiccup if it ends within the grace period.
#[derive(Debug)]
pub(super) struct SuspectedHiccup {
    since: Instant,
    cause: HiccupCause,
    grace_until: Instant,
}

/// What a [`SuspectedHiccup`] has turned out to be.
pub(super) enum Verdict {
    Open(SuspectedHiccup),
    Hiccup(Hiccup),
    Outage,
}

impl SuspectedHiccup {
    /// The instance has left MASTER `now`, because of a failure that began at `since`.
    pub(super) fn new(now: Instant, since: Instant, cause: HiccupCause) -> Self {
        Self { since, cause, grace_until: now + GRACE_PERIOD }
    }

    pub(super) fn judge(self, now: Instant, health: Health) -> Verdict {
        if self.grace_until < now {
            return Verdict::Outage;
        }
        match health {
            Health::Healthy => Verdict::Hiccup(Hiccup::new(self.since, now.since(self.since), self.cause)),
            Health::Failing(..) => Verdict::Open(self),
            Health::Lost => Verdict::Outage,
        }
    }
}
