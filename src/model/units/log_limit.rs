//! Rate limiting for log messages that outside events can trigger. The log cannot be flooded, and a
//! persistent condition is still logged periodically.

use std::collections::HashMap;
use std::fmt;
use std::hash::Hash;
use std::time::Duration;

use super::Instant;

/// A log rate limiter. It admits the first message of each kind, and then one per interval while that kind
/// recurs.
#[derive(Clone, Debug)]
pub struct LogLimit<K> {
    interval: Duration,
    kinds: HashMap<K, Kind>,
    /// While the table of message kinds is full, the earliest time at which an entry can be evicted.
    full_until: Instant,
    /// Limit on log messages of all kinds together: a number of messages per time window.
    overall_limit: Option<(u32, Duration)>,
    window_ends: Instant,
    in_window: u32,
}

#[derive(Clone, Copy, Debug)]
struct Kind {
    next_at: Instant,
    suppressed: u64,
}

/// The number of suppressed log messages of one kind. It displays as a suffix for the next message, or as
/// nothing if it is 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeftOut(pub u64);

impl fmt::Display for LeftOut {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => Ok(()),
            count => write!(out, " ({count} similar messages suppressed)"),
        }
    }
}

impl<K: Clone + Eq + Hash> LogLimit<K> {
    /// Maximum number of distinct kinds of log message that the rate limiter tracks. Further kinds are suppressed.
    pub const MAX_KINDS: usize = 1024;

    /// Creates a limiter that admits one message of each kind per `interval`.
    #[must_use]
    pub fn new(interval: Duration) -> Self {
        Self {
            interval,
            kinds: HashMap::new(),
            full_until: Instant::ZERO,
            overall_limit: None,
            window_ends: Instant::ZERO,
            in_window: 0,
        }
    }

    /// Adds an overall limit of `lines` messages per `window`, which [`Self::forget`] does not reset.
    #[must_use]
    pub fn at_most(self, lines: u32, window: Duration) -> Self {
        Self { overall_limit: Some((lines, window)), ..self }
    }

    /// Returns `None` if a message of this kind must be suppressed, or else the number suppressed since the
    /// last one.
    pub fn admit(&mut self, now: Instant, kind: &K) -> Option<LeftOut> {
        let known = self.kinds.get_mut(kind);
        if let Some(throttled) = known.filter(|known| now < known.next_at) {
            throttled.suppressed += 1;
            return None;
        }
        if self.kinds.len() >= Self::MAX_KINDS && now >= self.full_until {
            self.kinds.retain(|_, known| now < known.next_at);
            self.full_until = self.kinds.values().map(|known| known.next_at).min().unwrap_or(now);
        }
        if self.kinds.len() >= Self::MAX_KINDS || !self.take_overall_slot(now) {
            if let Some(known) = self.kinds.get_mut(kind) {
                known.suppressed += 1;
            }
            return None;
        }
        let next = Kind { next_at: now + self.interval, suppressed: 0 };
        let before = self.kinds.insert(kind.clone(), next);
        Some(LeftOut(before.map_or(0, |before| before.suppressed)))
    }

    /// Resets the per-kind limits, so that the next message of each kind is admitted immediately.
    pub fn forget(&mut self) {
        self.kinds.clear();
    }

    fn take_overall_slot(&mut self, now: Instant) -> bool {
        let Some((lines, window)) = self.overall_limit else { return true };
        if now >= self.window_ends {
            self.window_ends = now + window;
            self.in_window = 0;
        }
        let fits = self.in_window < lines;
        self.in_window += u32::from(fits);
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(1_000 + seconds)
    }

    #[test]
    fn a_recurring_message_is_logged_once_per_interval_with_a_count() {
        let mut limit = LogLimit::new(Duration::from_secs(10));
        let logged: Vec<LeftOut> = (0..3_600).filter_map(|second| limit.admit(at(second), &"send")).collect();
        assert_eq!(logged.len(), 360);
        assert!(logged[0] == LeftOut(0) && logged[1..].iter().all(|left_out| *left_out == LeftOut(9)));
        assert!(limit.admit(at(3_599), &"other").is_some(), "kinds are independent");
        assert_eq!([LeftOut(0), LeftOut(9)].map(|left_out| left_out.to_string().is_empty()), [true, false]);
    }

    #[test]
    fn the_number_of_kinds_is_bounded_and_expired_ones_are_evicted() {
        let mut limit = LogLimit::new(Duration::from_secs(1));
        let admitted = (0..100_000).filter(|kind| limit.admit(at(0), kind).is_some()).count();
        assert_eq!((admitted, limit.kinds.len()), (1024, 1024));
        assert!(limit.admit(at(1), &100_000).is_some());
    }

    #[test]
    fn forget_does_not_reset_the_overall_limit() {
        let mut limit = LogLimit::new(Duration::from_secs(3_600)).at_most(10, Duration::from_secs(10));
        let mut admitted_at = |second| {
            let mut each = || {
                limit.forget();
                limit.admit(at(second), &1).is_some()
            };
            (0..1_000).filter(|_| each()).count()
        };
        assert_eq!([admitted_at(0), admitted_at(9), admitted_at(10)], [10, 0, 10]);
    }
}
