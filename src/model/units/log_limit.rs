//! Which log lines are written of those that somebody else can cause: nothing may fill the log, and nothing that goes on
//! may fall silent.

use std::collections::HashMap;
use std::fmt;
use std::hash::Hash;
use std::time::Duration;

use super::Instant;

/// Lets a line of each kind through, then one after each interval for as long as the kind goes on.
#[derive(Clone, Debug)]
pub struct LogLimit<K> {
    interval: Duration,
    kinds: HashMap<K, Kind>,
    /// Until when none of the kinds makes room for another one.
    full_until: Instant,
    /// Lines of all kinds together: how many in which time.
    most: Option<(u32, Duration)>,
    window_ends: Instant,
    in_window: u32,
}

#[derive(Clone, Copy, Debug)]
struct Kind {
    next_at: Instant,
    left_out: u64,
}

/// How many lines of a kind were not written since its last one. Shown behind a line it says so, or nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeftOut(pub u64);

impl fmt::Display for LeftOut {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => Ok(()),
            count => write!(out, " ({count} more of these since the last line)"),
        }
    }
}

impl<K: Clone + Eq + Hash> LogLimit<K> {
    /// Most kinds that are told apart at a time; lines of further ones are not written.
    pub const MAX_KINDS: usize = 1024;

    /// One line of a kind in `interval`.
    #[must_use]
    pub fn new(interval: Duration) -> Self {
        Self {
            interval,
            kinds: HashMap::new(),
            full_until: Instant::ZERO,
            most: None,
            window_ends: Instant::ZERO,
            in_window: 0,
        }
    }

    /// Never more than `lines` of all kinds together within `window`, however often kinds are forgotten.
    #[must_use]
    pub fn at_most(self, lines: u32, window: Duration) -> Self {
        Self { most: Some((lines, window)), ..self }
    }

    /// Whether a line of this kind is to be written now; if so, how many were not since the last one.
    pub fn admit(&mut self, now: Instant, kind: &K) -> Option<LeftOut> {
        let known = self.kinds.get_mut(kind);
        if let Some(waits) = known.filter(|known| now < known.next_at) {
            waits.left_out += 1;
            return None;
        }
        if self.kinds.len() >= Self::MAX_KINDS && now >= self.full_until {
            self.kinds.retain(|_, known| now < known.next_at);
            self.full_until = self.kinds.values().map(|known| known.next_at).min().unwrap_or(now);
        }
        if self.kinds.len() >= Self::MAX_KINDS || !self.has_room(now) {
            self.kinds.get_mut(kind).into_iter().for_each(|known| known.left_out += 1);
            return None;
        }
        let next = Kind { next_at: now + self.interval, left_out: 0 };
        let before = self.kinds.insert(kind.clone(), next);
        Some(LeftOut(before.map_or(0, |before| before.left_out)))
    }

    /// What was said is over: each kind may be told again at once.
    pub fn forget(&mut self) {
        self.kinds.clear();
    }

    fn has_room(&mut self, now: Instant) -> bool {
        let Some((lines, window)) = self.most else { return true };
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
    fn what_goes_on_for_an_hour_is_told_in_each_interval_with_what_was_left_out() {
        let mut limit = LogLimit::new(Duration::from_secs(10));
        let told: Vec<LeftOut> = (0..3_600).filter_map(|second| limit.admit(at(second), &"send")).collect();
        assert_eq!(told.len(), 360);
        assert!(told[0] == LeftOut(0) && told[1..].iter().all(|left_out| *left_out == LeftOut(9)));
        assert!(limit.admit(at(3_599), &"other").is_some(), "kinds are independent");
        assert_eq!([LeftOut(0), LeftOut(9)].map(|left_out| left_out.to_string().is_empty()), [true, false]);
    }

    #[test]
    fn a_flood_of_kinds_takes_no_more_memory_and_old_ones_make_room() {
        let mut limit = LogLimit::new(Duration::from_secs(1));
        let admitted = (0..100_000).filter(|kind| limit.admit(at(0), kind).is_some()).count();
        assert_eq!((admitted, limit.kinds.len()), (1024, 1024));
        assert!(limit.admit(at(1), &100_000).is_some());
    }

    #[test]
    fn forgetting_often_does_not_open_the_flood_gate() {
        let mut limit = LogLimit::new(Duration::from_secs(3_600)).at_most(10, Duration::from_secs(10));
        let mut said = |second| {
            let mut each = || {
                limit.forget();
                limit.admit(at(second), &1).is_some()
            };
            (0..1_000).filter(|_| each()).count()
        };
        assert_eq!([said(0), said(9), said(10)], [10, 0, 10]);
    }
}
