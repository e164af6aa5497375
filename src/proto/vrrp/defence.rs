//! Rate limit for the announcements with which a master repairs neighbour caches after another host announced
//! its VIPs.
//!
//! The first answer is immediate and later answers back off exponentially: the master's announcement must be
//! the last after a brief conflict, but two hosts in a lasting conflict must not flood the link. The backoff
//! is capped at the interval of RFC 5227 §2.4 (c).
//!
//! If two masters kept answering each other, clients would alternate between them and lose their connections each time.
//! One of them therefore concedes the [`Contest`].

use std::time::Duration;

use vrrpd_model::units::Instant;

/// The initial backoff between a master's announcements of a VIP that another host claims.
const MIN_GAP: Duration = Duration::from_millis(100);
/// The maximum time between two announcements in defence of a VIP: `DEFEND_INTERVAL` of RFC 5227 §1.1.
const MAX_GAP: Duration = Duration::from_secs(10);
/// A master concedes when another host has overridden this many of its answers. The three announcements with which a
/// host may configure a duplicate address override only two.
const MAX_OVERRIDDEN: u8 = 3;
/// A host that has not announced a VIP for this long does not defend it, so a master can win its clients back for good.
const RIVAL_SILENCE: Duration = MAX_GAP.saturating_add(Duration::from_secs(2));
/// The time without claims after which a contest ends. The reply to one probe may be lost.
const CONTEST_TIMEOUT: Duration = Duration::from_millis(2_500);

/// What this node sees of the adverts of another host that has its VIPs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RivalAdverts {
    /// This node receives them, so the fault is probably on the other host, which should have yielded.
    Received,
    /// This host drops them, and may drop the clients' packets too.
    Dropped,
    /// They do not arrive or are rejected, so either host may be the working one.
    Unknown,
}

/// A period in which another host claims a master's VIPs. A master that has conceded answers no claim or probe, and
/// announces its VIPs when the period ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Contest {
    ends_at: Instant,
    /// How many of this node's answers the other host has followed with an announcement.
    overridden: u8,
    /// Whether this node has answered since the other host's last announcement.
    is_answered: bool,
    /// When the other host last announced a VIP, or the contest began.
    announced_at: Instant,
}

impl Contest {
    pub(super) fn new(now: Instant) -> Self {
        Self { ends_at: now + CONTEST_TIMEOUT, overridden: 0, is_answered: false, announced_at: now }
    }

    pub(super) fn ends_at(self) -> Instant {
        self.ends_at
    }

    pub(super) fn is_conceded(self) -> bool {
        self.overridden >= MAX_OVERRIDDEN
    }

    pub(super) fn extend_to(&mut self, at: Instant) {
        self.ends_at = self.ends_at.max(at);
    }

    pub(super) fn record_claim(&mut self, now: Instant, is_announcement: bool) {
        self.extend_to(now + CONTEST_TIMEOUT);
        if is_announcement {
            self.announced_at = now;
            self.overridden += u8::from(std::mem::take(&mut self.is_answered));
        }
    }

    /// Returns whether the master may send an answer now, and if so records it.
    pub(super) fn admit_answer(&mut self, now: Instant, adverts: RivalAdverts) -> bool {
        match adverts {
            RivalAdverts::Received => self.overridden = 0,
            RivalAdverts::Dropped => self.overridden = MAX_OVERRIDDEN,
            RivalAdverts::Unknown if now.since(self.announced_at) >= RIVAL_SILENCE => self.overridden = 0,
            RivalAdverts::Unknown => {}
        }
        self.is_answered = !self.is_conceded();
        self.is_answered
    }
}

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
