//! Counts service failures on this node against `fail_limit`, and tracks the election penalties that follow a
//! failover caused by failed services.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use super::backoff::Backoff;

/// The recent service failures on this node, and the resulting penalties in the VRRP election: the lowest
/// priority, and a backoff before it may be MASTER again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Failures {
    /// Time and service name of each failure that counts toward `fail_limit`.
    recent: VecDeque<(Instant, String)>,
    /// The services are being stopped so that another node can take over.
    is_giving_up: bool,
    /// Until when the node advertises the lowest priority because its services failed.
    unfit_until: Option<Instant>,
    /// Until when the node refuses to become MASTER, so that a service that fails on every node is not
    /// retried in a tight loop.
    abstains_until: Option<Instant>,
    backoff: Backoff,
}

impl Failures {
    /// Records a service failure, and returns whether there have been `limit` failures within `time`.
    pub(super) fn add(&mut self, now: Instant, service: &str, limit: u32, time: Duration) -> bool {
        self.recent.push_back((now, service.to_owned()));
        self.recent.retain(|(at, _)| now.since(*at) < time);
        self.recent.len() >= limit as usize
    }

    pub(super) fn begin_giving_up(&mut self) {
        self.recent.clear();
        self.is_giving_up = true;
    }

    /// Lowers the node's priority after its failed services have stopped. Returns for how long the node
    /// refuses to become MASTER.
    pub(super) fn finish_giving_up(&mut self, now: Instant, time: Duration) -> Duration {
        let until = self.backoff.record_failure(now);
        self.is_giving_up = false;
        self.unfit_until = Some(now + time);
        self.abstains_until = Some(until);
        until.since(now)
    }

    pub(super) fn reset_backoff(&mut self) {
        self.backoff.reset();
    }

    pub(super) fn forget_service(&mut self, service: &str) {
        self.recent.retain(|(_, name)| name != service);
    }

    pub(super) fn lift_penalties(&mut self) {
        *self = Self { recent: std::mem::take(&mut self.recent), ..Self::default() };
    }

    /// Ends the lowered priority and the backoff after service failures, if they have expired. Returns
    /// whether the configured priority has just been restored.
    pub(super) fn expire(&mut self, now: Instant) -> bool {
        self.abstains_until.take_if(|until| *until <= now);
        self.unfit_until.take_if(|until| *until <= now).is_some()
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        Instant::earliest(&[self.unfit_until, self.abstains_until])
    }

    pub(super) fn is_giving_up(&self) -> bool {
        self.is_giving_up
    }

    pub(super) fn unfit_until(&self) -> Option<Instant> {
        self.unfit_until
    }

    pub(super) fn abstains_until(&self) -> Option<Instant> {
        self.abstains_until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_failures_within_fail_time_reach_the_limit() {
        let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
        let time = Duration::from_secs(600);
        for (failures, want) in [
            (&[0, 1, 2][..], true),
            (&[0, 300, 599], true),
            (&[0, 300, 600], false),
            (&[0, 300, 600, 800], true),
            (&[0], false),
        ] {
            let mut seen = Failures::default();
            let last = failures.iter().fold(None, |_, second| Some(seen.add(at(*second), "db", 3, time)));
            assert_eq!(last, Some(want), "{failures:?}");
        }
    }
}
