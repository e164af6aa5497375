//! Counts the consecutive crashes and failed starts of a worker process, for its health problem.

use std::fmt;
use std::time::Duration;

use vrrpd_model::units::Instant;

/// A failure continues a streak if it occurs within this time after the restart that followed the previous one.
const STREAK_WINDOW: Duration = Duration::from_secs(30);
/// Time after its restart from which a process counts as stable again.
const STABLE_TIME: Duration = Duration::from_secs(6);

/// The latest run of consecutive failures of a worker process.
#[derive(Debug)]
pub(crate) struct FailureStreak {
    since: Instant,
    count: u32,
    /// When the process is restarted after the last failure.
    restart_at: Instant,
    /// The exit status or start error of the last failure.
    reason: String,
}

impl FailureStreak {
    /// Returns the streak after a failure at `now`, which either continues the `previous` streak or begins a new one.
    pub(crate) fn after(previous: Option<Self>, now: Instant, restart_at: Instant, reason: String) -> Self {
        let previous = previous.filter(|previous| previous.is_continued_at(now));
        let (since, count) = previous.map_or((now, 0), |previous| (previous.since, previous.count));
        Self { since, count: count.saturating_add(1), restart_at, reason }
    }

    /// Whether a failure at `now` belongs to this streak.
    pub(crate) fn is_continued_at(&self, now: Instant) -> bool {
        now < self.restart_at + STREAK_WINDOW
    }

    /// Returns the time of the first failure.
    pub(crate) fn since(&self) -> Instant {
        self.since
    }

    /// Whether the process has failed repeatedly, and has not been stable since.
    pub(crate) fn is_loop(&self, now: Instant) -> bool {
        self.count > 1 && now < self.restart_at + STABLE_TIME
    }
}

impl fmt::Display for FailureStreak {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.count {
            1 => f.write_str(&self.reason),
            count => write!(f, "{count} failures in a row, the last with {}", self.reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    /// Returns the streak after failures, each given with its time and that of its restart.
    fn streak(failures: &[(u64, u64)]) -> FailureStreak {
        let add = |streak, (now, restart): &(u64, u64)| {
            Some(FailureStreak::after(streak, at(*now), at(*restart), String::new()))
        };
        failures.iter().fold(None, add).unwrap()
    }

    #[test]
    fn only_repeated_and_recent_failures_are_a_loop() {
        assert!(!streak(&[(1, 1)]).is_loop(at(1)));
        assert!(!streak(&[(1, 1), (40, 40)]).is_loop(at(40)), "the process was stable in between");
        let delayed = streak(&[(1, 61), (62, 122)]);
        assert_eq!(
            (delayed.since(), delayed.is_loop(at(127)), delayed.is_loop(at(128))),
            (at(1), true, false)
        );
    }
}
