//! Coalesces wake-ups during a burst of adverts, such as a MASTER with hundreds of instances sends.
//!
//! A wake-up costs more than handling an advert, so the process pauses briefly and lets packets queue up, like a network card
//! that coalesces interrupts. Timers are not affected, because they count from each advert's kernel timestamp.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// An advert that arrives within this time after the event loop began to wait belongs to the same burst as
/// the previous one.
const MAX_GAP: Duration = Duration::from_micros(30);
/// Number of closely spaced wake-ups after which received adverts count as a burst and are read in batches.
/// The adverts of only a few instances are never delayed.
const MIN_WAKE_UPS: u8 = 4;
/// How long the VRRP process sleeps during a burst of adverts so that packets queue up. Timer slack may
/// double it. An idle CPU takes as long to wake up, so the socket buffers do not overflow.
const PAUSE: Duration = Duration::from_micros(50);
/// The VRRP process does not sleep during a burst of adverts if a timer is due within this time.
const MARGIN: Duration = Duration::from_millis(1);

/// Detects a burst of adverts by counting the event loop's wake-ups for packets in quick succession.
#[derive(Debug, Default)]
pub(super) struct Burst(u8);

impl Burst {
    /// Returns how long to sleep during a burst of adverts; `None` if there is no burst or the next timer is too close.
    pub(super) fn pause(&self, now: Instant, deadline: Instant) -> Option<Duration> {
        (self.0 >= MIN_WAKE_UPS && now + MARGIN < deadline).then_some(PAUSE)
    }

    /// Extends or ends the burst of adverts, depending on how soon a packet arrived after the event loop began to wait.
    pub(super) fn record(&mut self, started: Instant, arrival: Option<Instant>) {
        let continues = arrival.is_some_and(|arrival| arrival < started + MAX_GAP);
        self.0 = if continues { self.0.saturating_add(1) } else { 0 };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_burst_is_coalesced_and_never_before_a_deadline() {
        let (mut burst, now) = (Burst::default(), Instant::ZERO + MARGIN);
        for _ in 0..MIN_WAKE_UPS {
            assert_eq!(burst.pause(now, Instant::MAX), None);
            burst.record(now, Some(now + MAX_GAP / 2));
        }
        assert_eq!([Instant::MAX, now + MARGIN].map(|due| burst.pause(now, due)), [Some(PAUSE), None]);
        burst.record(now, Some(now - MAX_GAP));
        assert_eq!(burst.pause(now, Instant::MAX), Some(PAUSE), "a packet that was already queued");
        burst.record(now, Some(now + MAX_GAP));
        assert_eq!(burst.pause(now, Instant::MAX), None, "the burst has ended");
    }
}
