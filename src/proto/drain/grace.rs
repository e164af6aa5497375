//! Decides when a draining node has failed for so long that it resets its connections.

use std::mem::discriminant;
use std::time::Duration;

use vrrpd_model::units::Instant;

use super::health::{Health, Symptom};
use super::timing::{GRACE_PERIOD, LINK_TOLERANCE};

/// The health of a draining node over time. Each failure is tolerated for its own grace period.
#[derive(Clone, Copy, Debug)]
pub(super) struct Grace {
    health: Health,
    /// When the node last became healthy, failing or lost.
    since: Instant,
    /// When its latest failure has begun, or has made it leave MASTER.
    failed_at: Option<Instant>,
    /// A failure that is older than the drain is tolerated until this time.
    earliest_end: Instant,
    /// Whether that also holds for a certain failure.
    is_resumed: bool,
    /// When the master has last reported that its own check fails.
    master_failed_at: Option<Instant>,
}

impl Grace {
    /// For a healthy node that another one has preempted.
    pub(super) fn healthy(now: Instant) -> Self {
        Self {
            health: Health::Healthy,
            since: now,
            failed_at: None,
            earliest_end: now + GRACE_PERIOD,
            is_resumed: false,
            master_failed_at: None,
        }
    }

    /// For a node that has left MASTER because of a failure or a stall, which may be over.
    pub(super) fn after_failure(now: Instant, health: Health) -> Self {
        Self { health, failed_at: Some(now), ..Self::healthy(now) }
    }

    /// For a drain that a previous VRRP process has begun. Until the tracked objects have reported, any of them may
    /// seem to have failed.
    pub(super) fn resume(now: Instant) -> Self {
        Self { is_resumed: true, ..Self::healthy(now) }
    }

    /// Returns whether the node has recovered, or has failed again.
    pub(super) fn record(&mut self, now: Instant, health: Health) -> bool {
        let was_healthy = self.is_healthy();
        if discriminant(&health) != discriminant(&self.health) {
            self.since = now;
        }
        self.health = health;

        if was_healthy && !self.is_healthy() {
            self.failed_at = Some(now);
        }
        was_healthy != self.is_healthy()
    }

    pub(super) fn record_failing_master(&mut self, now: Instant) {
        self.master_failed_at = Some(now);
    }

    pub(super) fn is_healthy(&self) -> bool {
        self.health == Health::Healthy
    }

    /// Whether a failure is so recent that a link and its routes may still come back.
    pub(super) fn awaits_link(&self, now: Instant) -> bool {
        self.failed_at.is_some_and(|at| now < at + LINK_TOLERANCE)
    }

    /// Returns when the connections are reset, unless the node recovers.
    pub(super) fn deadline(&self) -> Option<Instant> {
        let (symptom, since) = match self.health {
            Health::Healthy => return None,
            Health::Lost if self.is_resumed => return Some(self.since.max(self.earliest_end)),
            Health::Lost => return Some(self.since),
            Health::Failing(symptom, since) => (symptom, since),
        };

        let mut deadline = symptom.tolerated_until(since).max(self.earliest_end);
        // The cause is then probably a backend of both nodes, so the clients would gain nothing from a reset. This
        // node's check may notice the recovery a little later than the master's.
        if symptom == Symptom::FailingCheck
            && let Some(at) = self.master_failed_at
        {
            deadline = deadline.max(at + GRACE_PERIOD);
        }
        Some(deadline)
    }

    /// Returns from when the VIPs have stayed away from a healthy node, which needs `return_time` to preempt.
    pub(super) fn stayed_away_at(&self, return_time: Duration) -> Option<Instant> {
        let after_failure = self.failed_at.map_or(Instant::ZERO, |at| at + GRACE_PERIOD);
        self.is_healthy().then(|| after_failure.max(self.since + return_time))
    }
}
