//! A monotonic timestamp that can be printed, stored and passed to another process.

use std::fmt;
use std::ops::{Add, Sub};
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Monotonic time: since boot in the daemon (`CLOCK_MONOTONIC`), and since the start of the run in a
/// simulation.
///
/// Only the event loops read a clock. Protocol code receives the time of each event as an argument.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Instant(u64);

impl Instant {
    /// The origin of the clock.
    pub const ZERO: Self = Self(0);
    /// The latest instant that can be expressed: some 584 years after the origin.
    pub const MAX: Self = Self(u64::MAX);

    /// Creates the instant that is `nanoseconds` after the clock's origin.
    pub const fn from_nanos(nanoseconds: u64) -> Self {
        Self(nanoseconds)
    }

    /// Returns the number of nanoseconds since the clock's origin.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// Returns the earliest of `times`, ignoring `None`.
    #[inline]
    pub fn earliest(times: &[Option<Self>]) -> Option<Self> {
        let mut first: Option<Self> = None;
        // This runs for every advert, and the equivalent iterator chain takes four times as many
        // instructions.
        for &time in times {
            let Some(time) = time else { continue };
            first = Some(first.map_or(time, |first| first.min(time)));
        }
        first
    }

    /// Returns the time from `earlier` to `self`, or zero if `earlier` is later.
    #[inline]
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

/// Adds a duration, saturating at [`Instant::MAX`]. A deadline that far away is never reached.
impl Add<Duration> for Instant {
    type Output = Self;
    #[inline]
    fn add(self, after: Duration) -> Self {
        Self(self.0.saturating_add(u64::try_from(after.as_nanos()).unwrap_or(u64::MAX)))
    }
}

/// Subtracts a duration, saturating at [`Instant::ZERO`].
impl Sub<Duration> for Instant {
    type Output = Self;
    #[inline]
    fn sub(self, before: Duration) -> Self {
        Self(self.0.saturating_sub(u64::try_from(before.as_nanos()).unwrap_or(u64::MAX)))
    }
}

impl fmt::Display for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:06}", self.0 / 1_000_000_000, self.0 % 1_000_000_000 / 1_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arithmetic_saturates_at_both_ends() {
        assert_eq!(Instant::MAX + Duration::from_secs(1), Instant::MAX);
        assert_eq!(Instant::ZERO - Duration::from_secs(1), Instant::ZERO);
        assert_eq!(Instant::ZERO.since(Instant::MAX), Duration::ZERO);
        assert_eq!(Instant::from_nanos(5).since(Instant::from_nanos(2)), Duration::from_nanos(3));
    }

    #[test]
    fn earliest_ignores_none() {
        let [one, two] = [1, 2].map(|nanos| Some(Instant::from_nanos(nanos)));
        assert_eq!(Instant::earliest(&[None, two, None, one, two]), one);
        assert_eq!([Instant::earliest(&[]), Instant::earliest(&[None])], [None, None]);
    }

    #[test]
    fn prints_seconds_with_microseconds() {
        assert_eq!(Instant::from_nanos(3_414_062_500).to_string(), "3.414062");
    }
}
