//! When a master announces its addresses again because somebody else spoke for them: caches may point elsewhere now.
//!
//! At once, and then ever more seldom: a blip is over in a moment and the last word must be ours, but two who both
//! insist must not fill the link. In the end it is what RFC 5227 §2.4 (c) has for a host that never gives way.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// From the first defence to the second.
const SHORTEST: Duration = Duration::from_millis(100);
/// `DEFEND_INTERVAL` of RFC 5227 §1.1.
const LONGEST: Duration = Duration::from_secs(10);

/// The answers of one mastership to what others say of its addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Defence {
    /// When the next answer may leave; `None` before the first.
    free_at: Option<Instant>,
    /// The time after the last answer; zero before the first.
    gap: Duration,
    /// Rounds of announcements that wait until then.
    waiting: u32,
}

impl Defence {
    /// Nobody has said anything.
    pub(super) const fn new() -> Self {
        Self { free_at: None, gap: Duration::ZERO, waiting: 0 }
    }

    /// Somebody spoke for our addresses; answers how many of the `rounds` are to be announced now.
    pub(super) fn provoked(&mut self, now: Instant, rounds: u32) -> u32 {
        if rounds == 0 {
            return 0;
        }
        let rounds = rounds.max(std::mem::take(&mut self.waiting));
        match self.free_at {
            Some(free_at) if now < free_at => {
                self.waiting = rounds;
                return 0;
            }
            Some(free_at) if now < free_at + LONGEST => {}
            Some(_) | None => self.gap = Duration::ZERO,
        }
        self.speak(now, rounds)
    }

    /// When [`Self::due`] has something to announce.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.free_at.filter(|_| self.waiting > 0)
    }

    /// Rounds to announce now; 0 when nothing is due.
    pub(super) fn due(&mut self, now: Instant) -> u32 {
        match self.deadline() {
            Some(at) if at <= now => {
                let rounds = std::mem::take(&mut self.waiting);
                self.speak(now, rounds)
            }
            Some(_) | None => 0,
        }
    }

    /// Whether the other one has insisted for so long that no blip can be the reason.
    pub(super) fn is_a_fight(&self) -> bool {
        self.gap == LONGEST
    }

    fn speak(&mut self, now: Instant, rounds: u32) -> u32 {
        self.gap = (self.gap * 2).clamp(SHORTEST, LONGEST);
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

    /// When it announces, in milliseconds, if others speak at these times.
    fn defended(provocations: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let (mut defence, mut times) = (Defence::new(), Vec::new());
        let mut until = |defence: &mut Defence, now: u64| {
            while let Some(due) = defence.deadline().filter(|due| *due <= at(now)) {
                assert_eq!(defence.due(due), 1);
                times.push(due.since(at(0)).as_millis() as u64);
            }
        };
        let mut at_once = Vec::new();
        for provoked in provocations {
            until(&mut defence, provoked);
            at_once.extend((defence.provoked(at(provoked), 1) > 0).then_some(provoked));
        }
        until(&mut defence, u64::MAX / 2_000_000);
        times.extend(at_once);
        times.sort_unstable();
        times
    }

    #[test]
    fn one_announcement_is_answered_at_once_and_a_burst_once_more_when_it_is_over() {
        assert_eq!(defended([0]), [0]);
        assert_eq!(defended([0, 1, 1, 2, 3]), [0, 100]);
    }

    #[test]
    fn a_fight_of_a_minute_comes_to_one_answer_in_ten_seconds() {
        let every_millisecond = defended(0..60_000);
        assert_eq!(
            every_millisecond,
            [0, 100, 300, 700, 1_500, 3_100, 6_300, 12_700, 22_700, 32_700, 42_700, 52_700, 62_700]
        );
        let answers = defended((0..60).map(|second| second * 1_000));
        assert!(answers.len() < 15 && answers.windows(2).skip(10).all(|pair| pair[1] - pair[0] >= 10_000));
    }

    #[test]
    fn after_a_quiet_time_it_begins_anew() {
        let mut defence = Defence::new();
        for second in 0..30 {
            defence.provoked(at(second * 1_000), 1);
            defence.due(at(second * 1_000));
        }
        assert!(defence.is_a_fight());
        assert_eq!(defence.provoked(at(60_000), 5), 5);
        assert!(!defence.is_a_fight());
    }
}
