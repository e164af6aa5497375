//! Derives a node's rank from the runs of the `probe` lines of an instance.

use std::time::Duration;

use vrrpd_model::units::{Instant, Rank};

use super::RunResult;

/// For how long all runs must pass before a recovering node is healthy.
pub const RECOVERY_TIME: Duration = Duration::from_secs(30);
/// For how long timeouts do not lower the rank of a master that may have inherited an overload. The VIPs then move at
/// most 12 times a minute.
pub const MIN_TERM: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Ranking {
    /// The rank that the runs show.
    measured: Rank,
    /// When the first run has ended of those that have passed since the last failure.
    passing_since: Option<Instant>,
    kept: Option<KeptRank>,
}

/// A rank that timeouts do not lower for a while.
#[derive(Clone, Copy, Debug)]
struct KeptRank {
    rank: Rank,
    until: Instant,
}

impl Ranking {
    pub(super) fn rank(self) -> Rank {
        self.kept.map_or(self.measured, |kept| kept.rank.max(self.measured))
    }

    /// Sets the rank without a recovery: at the start, or as a previous VRRP process has left it.
    pub(super) fn reset(&mut self, is_up: bool) {
        *self = Self { measured: if is_up { Rank::Healthy } else { Rank::Dead }, ..Self::default() };
    }

    /// Records a run. `is_up` is the state of the check after it, which a single failure does not change.
    pub(super) fn record(&mut self, result: &RunResult, is_up: bool) {
        if !result.is_success() {
            self.passing_since = None;
        } else if self.measured != Rank::Healthy {
            let has_recovered =
                result.at.since(*self.passing_since.get_or_insert(result.at)) >= RECOVERY_TIME;
            self.measured = if has_recovered { Rank::Healthy } else { Rank::Recovering };
        }

        if !is_up {
            self.measured = if result.is_late() { Rank::Slow } else { Rank::Dead };
        }
        if self.measured == Rank::Dead {
            self.kept = None;
        }
    }

    /// Keeps the current rank `until` that time, unless the service turns out to be dead.
    pub(super) fn keep(&mut self, until: Instant) {
        self.kept = Some(KeptRank { rank: self.rank(), until });
    }

    /// Returns when to call [`Self::stop_keeping`].
    pub(super) fn deadline(self) -> Option<Instant> {
        self.kept.map(|kept| kept.until)
    }

    pub(super) fn stop_keeping(&mut self) {
        self.kept = None;
    }
}
