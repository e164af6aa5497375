//! The grace period in which a master that has lost its VIPs through a failure keeps its connections, because the failure
//! may be a hiccup.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::timing::GRACE_PERIOD;

/// Whether a node can serve its connections. A greater value is worse.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Health {
    /// All links are up, and the latest run of each check has passed.
    #[default]
    Healthy,
    /// A link is down, a check fails or the source address is missing, which may end at any moment.
    Failing,
    /// The failure is deliberate or certain, like that of a tracked file or process.
    Lost,
}

/// The health of a draining node that has failed. Each further failure gets its own grace period.
#[derive(Clone, Copy, Debug)]
pub(super) struct Grace {
    until: Instant,
    health: Health,
    /// When `health` last changed.
    since: Instant,
}

impl Grace {
    pub(super) fn begin(now: Instant, health: Health) -> Self {
        Self { until: now + GRACE_PERIOD, health, since: now }
    }

    /// For a drain that a previous VRRP process has begun after a failure. Until the tracked objects have
    /// reported, any of them may seem to have failed.
    pub(super) fn resume(now: Instant) -> Self {
        Self { until: now, health: Health::Healthy, since: now }
    }

    /// Returns whether the node has recovered, or has failed again.
    pub(super) fn record(&mut self, now: Instant, health: Health) -> bool {
        if health == self.health {
            return false;
        }

        // A certain failure ends a running grace period. Otherwise it gets one like any other, because the tracked
        // objects of a resumed drain may not have reported yet.
        let was_healthy = self.is_healthy();
        if health == Health::Lost && self.is_running(now) {
            self.until = now;
        } else if was_healthy {
            self.until = now + GRACE_PERIOD;
        }
        self.health = health;
        self.since = now;
        was_healthy != self.is_healthy()
    }

    pub(super) fn is_healthy(&self) -> bool {
        self.health == Health::Healthy
    }

    pub(super) fn is_running(&self, now: Instant) -> bool {
        now < self.until
    }

    /// Returns when the connections are reset, unless the node recovers.
    pub(super) fn deadline(&self) -> Option<Instant> {
        (!self.is_healthy()).then_some(self.until)
    }

    /// Returns from when the VIPs have stayed away from a healthy node, which needs `return_time` to preempt.
    pub(super) fn stayed_away_at(&self, return_time: Duration) -> Option<Instant> {
        self.is_healthy().then(|| self.until.max(self.since + return_time))
    }
}
