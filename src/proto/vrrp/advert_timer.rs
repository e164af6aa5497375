//! Decides when a master sends its adverts: periodically, and in answer to other routers.

use std::time::Duration;

use vrrpd_model::units::Instant;

use super::timing::{lead, next_period};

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
}

impl AdvertTimer {
    pub(super) fn start(last_advert: Instant, interval: Duration) -> Self {
        Self { since: last_advert, last_advert, next_advert: last_advert + interval, answered: None }
    }

    pub(super) fn since(&self) -> Instant {
        self.since
    }

    pub(super) fn last_advert(&self) -> Instant {
        self.last_advert
    }

    pub(super) fn deadline(&self) -> Instant {
        self.next_advert
    }

    pub(super) fn set_deadline(&mut self, at: Instant) {
        self.next_advert = at;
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
    }

    /// Returns whether a master may respond now to a lower-priority or priority 0 advert. Responses are at
    /// least `gap` apart, so that a flood does not cause another flood. If it is too early and `by_advert` is
    /// set, one advert is scheduled for the end of the gap.
    pub(super) fn take_answer_slot(&mut self, now: Instant, gap: Duration, by_advert: bool) -> bool {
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
