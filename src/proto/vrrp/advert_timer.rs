//! Decides when a master sends its adverts: periodically, and in answer to other routers.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::Instant;

use super::state::Peer;
use super::timing::{lead, next_period};

/// The time in which a master has been advertising without a stall or a handover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Term {
    pub since: Instant,
    /// The master that it has preempted at the beginning.
    pub preempted: Option<Peer>,
}

/// The Adver_Timer of RFC 9568, with a rate limit for answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AdvertTimer {
    /// When the instance became MASTER, or resumed its adverts.
    since: Instant,
    last_advert: Instant,
    /// When to send the next advert or, after a stall, when to stop listening for another master.
    next_advert: Instant,
    /// When the master last responded to a lower-priority or priority 0 advert. A time in the future means
    /// that a response is scheduled.
    answered: Option<Instant>,
    /// Until when neither a periodic advert nor an answer is sent. An advert is overdue meanwhile.
    postponed_until: Option<Instant>,
    /// The master that the instance has preempted at `since`.
    preempted: Option<Peer>,
}

impl AdvertTimer {
    pub(super) fn start(last_advert: Instant, interval: Duration, preempted: Option<Peer>) -> Self {
        Self {
            since: last_advert,
            last_advert,
            next_advert: last_advert + interval,
            answered: None,
            postponed_until: None,
            preempted,
        }
    }

    pub(super) fn term(&self) -> Term {
        Term { since: self.since, preempted: self.preempted }
    }

    /// Whether the instance has preempted `address` less than `time` ago.
    pub(super) fn has_just_preempted(&self, now: Instant, address: IpAddr, time: Duration) -> bool {
        self.preempted.is_some_and(|peer| peer.address == address) && now < self.since + time
    }

    pub(super) fn last_advert(&self) -> Instant {
        self.last_advert
    }

    pub(super) fn deadline(&self) -> Instant {
        self.postponed_until.map_or(self.next_advert, |until| until.max(self.next_advert))
    }

    pub(super) fn set_deadline(&mut self, at: Instant) {
        self.next_advert = at;
    }

    /// Sends neither a periodic advert nor an answer before `at`.
    pub(super) fn postpone(&mut self, at: Instant) {
        self.postponed_until = Some(at);
    }

    pub(super) fn end_postponement(&mut self) {
        self.postponed_until = None;
    }

    /// Returns the deadline that follows the advert which is due. Periodic adverts count from their planned time, so
    /// that delays do not accumulate.
    pub(super) fn following_deadline(&self, now: Instant, interval: Duration) -> Instant {
        next_period(self.next_advert, interval, now)
    }

    /// Like [`Self::following_deadline`], but returns `None` unless an advert is due and on time. A master that is late
    /// by a whole interval may have been stalled.
    ///
    /// `ahead` counts the batches of adverts that other instances must send at the same time. If there are any, the
    /// result is slightly early, so that they do not delay each other.
    #[inline]
    pub(super) fn deadline_if_on_time(
        &self,
        now: Instant,
        interval: Duration,
        ahead: usize,
    ) -> Option<Instant> {
        let period = if ahead == 0 { interval } else { interval - lead(ahead, interval) };
        let next = self.next_advert + period;
        (self.next_advert <= now && now < next).then_some(next)
    }

    /// Records an advert, which answers every packet received so far, and schedules the `next` one.
    #[inline]
    pub(super) fn record_advert(&mut self, now: Instant, next: Instant) {
        self.last_advert = now;
        self.answered = self.answered.map(|answered| answered.min(now));
        self.next_advert = next;
        self.postponed_until = None;
    }

    /// Returns whether a master may respond now to a lower-priority or priority 0 advert. Responses are at
    /// least `gap` apart, so that a flood does not cause another flood. If it is too early and `by_advert` is
    /// set, one advert is scheduled for the end of the gap.
    pub(super) fn take_answer_slot(&mut self, now: Instant, gap: Duration, by_advert: bool) -> bool {
        if self.postponed_until.is_some_and(|until| now < until) {
            return false;
        }
        match self.answered {
            // The advert that answers this packet is already scheduled.
            Some(answered) if now < answered => false,
            Some(answered) if now < answered + gap => {
                if by_advert {
                    let planned = answered + gap;
                    self.answered = Some(planned);
                    self.next_advert = self.next_advert.min(planned);
                }
                false
            }
            Some(_) | None => {
                self.answered = Some(now);
                true
            }
        }
    }
}
