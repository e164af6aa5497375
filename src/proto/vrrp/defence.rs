//! Rate limit for the announcements with which a master repairs neighbour caches after another host announced
//! its VIPs.
//!
//! The first answer is immediate and later answers back off exponentially: the master's announcement must be
//! the last after a brief conflict, but two hosts in a lasting conflict must not flood the link. The backoff
//! is capped at the interval of RFC 5227 §2.4 (c).

use std::time::Duration;

use vrrpd_model::units::Instant;

/// The initial backoff between a master's announcements of a VIP that another host claims.
const MIN_GAP: Duration = Duration::from_millis(100);
/// The maximum time between two announcements in defence of a VIP: `DEFEND_INTERVAL` of RFC 5227 §1.1.
const MAX_GAP: Duration = Duration::from_secs(10);

/// The backoff for the announcements with which a master defends its VIPs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Defence {
    /// The earliest time to announce the VIPs again in response to another host's claim; `None` before the first
    /// response.
    free_at: Option<Instant>,
    /// The current backoff between two announcements of a VIP that another host claims; zero before the first.
    gap: Duration,
    /// How many gratuitous ARPs or neighbour advertisements per VIP the rate limit has postponed until `free_at`.
    waiting: u32,
}

impl Defence {
    /// Requests `rounds` gratuitous ARPs or neighbour advertisements per VIP. Returns how many the rate limit allows
    /// now; the rest are postponed.
    pub(super) fn request(&mut self, now: Instant, rounds: u32) -> u32 {
        if rounds == 0 {
            return 0;
        }
        let rounds = rounds.max(std::mem::take(&mut self.waiting));
        match self.free_at {
            Some(free_at) if now < free_at => {
                self.waiting = rounds;
                return 0;
            }
            Some(free_at) if now < free_at + MAX_GAP => {}
            Some(_) | None => self.gap = Duration::ZERO,
        }
        self.back_off(now, rounds)
    }

    /// Returns when the VIP announcements that the rate limit has postponed are due.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.free_at.filter(|_| self.waiting > 0)
    }

    /// Returns the number of postponed announcements that may be sent now, or 0.
    pub(super) fn due(&mut self, now: Instant) -> u32 {
        if self.deadline().is_none_or(|at| at > now) {
            return 0;
        }
        let rounds = std::mem::take(&mut self.waiting);
        self.back_off(now, rounds)
    }

    /// Whether another host has kept announcing our VIPs for so long that the backoff of our responses is at its
    /// maximum.
    pub(super) fn is_persistent(&self) -> bool {
        self.gap == MAX_GAP
    }

    fn back_off(&mut self, now: Instant, rounds: u32) -> u32 {
        self.gap = (self.gap * 2).clamp(MIN_GAP, MAX_GAP);
        self.free_at = Some(now + self.gap);
        rounds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    /// Returns the times at which a master announces its VIPs again, given the times at which another host announces
    /// them. All times are in milliseconds.
    fn defended(provocations: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let (mut defence, mut times) = (Defence::default(), Vec::new());
        let mut until = |defence: &mut Defence, now: u64| {
            while let Some(due) = defence.deadline().filter(|due| *due <= at(now)) {
                assert_eq!(defence.due(due), 1);
                times.push(due.since(at(0)).as_millis() as u64);
            }
        };
        let mut at_once = Vec::new();
        for provoked in provocations {
            until(&mut defence, provoked);
            at_once.extend((defence.request(at(provoked), 1) > 0).then_some(provoked));
        }
        until(&mut defence, u64::MAX / 2_000_000);
        times.extend(at_once);
        times.sort_unstable();
        times
    }

    #[test]
    fn first_claim_is_answered_at_once_and_a_burst_once_more() {
        assert_eq!(defended([0]), [0]);
        assert_eq!(defended([0, 1, 1, 2, 3]), [0, 100]);
    }

    #[test]
    fn lasting_conflict_backs_off_to_ten_seconds() {
        let every_millisecond = defended(0..60_000);
        assert_eq!(
            every_millisecond,
            [0, 100, 300, 700, 1_500, 3_100, 6_300, 12_700, 22_700, 32_700, 42_700, 52_700, 62_700]
        );
        let answers = defended((0..60).map(|second| second * 1_000));
        assert!(answers.len() < 15 && answers.windows(2).skip(10).all(|pair| pair[1] - pair[0] >= 10_000));
    }

    #[test]
    fn backoff_resets_after_a_quiet_period() {
        let mut defence = Defence::default();
        for second in 0..30 {
            defence.request(at(second * 1_000), 1);
            defence.due(at(second * 1_000));
        }
        assert!(defence.is_persistent());
        assert_eq!(defence.request(at(60_000), 5), 5);
        assert!(!defence.is_persistent());
    }
}
