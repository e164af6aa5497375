//! Rate limit for the announcements that packets from other hosts trigger.
//!
//! The first announcement is immediate and later ones back off exponentially: the master's announcement must be the
//! last after a brief conflict, but a lasting conflict must not flood the link.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// The initial time between two announcements.
const MIN_GAP: Duration = Duration::from_millis(100);
/// The maximum time between two announcements: `DEFEND_INTERVAL` of RFC 5227 §1.1.
const MAX_GAP: Duration = Duration::from_secs(10);

/// The backoff for one cause of announcements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct AnnounceLimit {
    /// The earliest time to announce the VIPs again; `None` before the first announcement.
    free_at: Option<Instant>,
    /// The current time between two announcements; zero before the first.
    gap: Duration,
    /// How many gratuitous ARPs or neighbour advertisements per VIP the rate limit has postponed until `free_at`.
    waiting: u32,
}

impl AnnounceLimit {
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

    /// Returns the times at which a master announces its VIPs again, given the times of the requests.
    /// All times are in milliseconds.
    fn announced(requests: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let (mut limit, mut times) = (AnnounceLimit::default(), Vec::new());
        let mut until = |limit: &mut AnnounceLimit, now: u64| {
            while let Some(due) = limit.deadline().filter(|due| *due <= at(now)) {
                assert_eq!(limit.due(due), 1);
                times.push(due.since(at(0)).as_millis() as u64);
            }
        };
        let mut at_once = Vec::new();
        for requested in requests {
            until(&mut limit, requested);
            at_once.extend((limit.request(at(requested), 1) > 0).then_some(requested));
        }
        until(&mut limit, u64::MAX / 2_000_000);
        times.extend(at_once);
        times.sort_unstable();
        times
    }

    #[test]
    fn first_request_is_answered_at_once_and_a_burst_once_more() {
        assert_eq!(announced([0]), [0]);
        assert_eq!(announced([0, 1, 1, 2, 3]), [0, 100]);
    }

    #[test]
    fn lasting_conflict_backs_off_to_ten_seconds() {
        let every_millisecond = announced(0..60_000);
        assert_eq!(
            every_millisecond,
            [0, 100, 300, 700, 1_500, 3_100, 6_300, 12_700, 22_700, 32_700, 42_700, 52_700, 62_700]
        );
        let answers = announced((0..60).map(|second| second * 1_000));
        assert!(answers.len() < 15 && answers.windows(2).skip(10).all(|pair| pair[1] - pair[0] >= 10_000));
    }

    #[test]
    fn backoff_resets_after_a_quiet_period() {
        let mut limit = AnnounceLimit::default();
        for second in 0..30 {
            limit.request(at(second * 1_000), 1);
            limit.due(at(second * 1_000));
        }
        assert_eq!(limit.gap, MAX_GAP);
        assert_eq!(limit.request(at(60_000), 5), 5);
        assert_eq!(limit.gap, MIN_GAP);
    }
}
