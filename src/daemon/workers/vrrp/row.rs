//! Adverts that come in a row, as those of a master with hundreds of instances do. To be woken for each costs more than to hear
//! it, so they are left to gather for a moment, as a network card does with its interrupts. No waiting time grows by that: each
//! counts from when its advert came.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// A packet that comes so soon after a wait began follows the one before.
const CLOSE: Duration = Duration::from_micros(30);
/// Wake-ups from which on it is a row: a few instances, and the answers that they get, never wait.
const LONG: u8 = 8;
/// The kernel may add as much again. That is no longer than a sleeping processor takes to wake up, which sockets have room for.
const PAUSE: Duration = Duration::from_micros(50);
/// There is no pause when something is due sooner.
const MARGIN: Duration = Duration::from_millis(1);

/// How many wake-ups have followed each other closely.
#[derive(Debug, Default)]
pub(super) struct Row(u8);

impl Row {
    /// For how long not to look at the sockets.
    #[inline]
    pub(super) fn pause(&self, now: Instant, deadline: Instant) -> Option<Duration> {
        (self.0 >= LONG && now + MARGIN < deadline).then_some(PAUSE)
    }

    /// A wait that `began` then has found a packet that `came` then, or none. Answers whether more are likely to be there.
    #[inline]
    pub(super) fn woken(&mut self, began: Instant, came: Option<Instant>) -> bool {
        self.0 = if came.is_some_and(|came| came < began + CLOSE) { self.0.saturating_add(1) } else { 0 };
        self.0 > LONG || came.is_some_and(|came| came < began)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_row_is_left_to_gather_and_never_before_a_deadline() {
        let (mut row, now) = (Row::default(), Instant::ZERO + MARGIN);
        for _ in 0..LONG {
            assert_eq!(row.pause(now, Instant::MAX), None);
            assert!(!row.woken(now, Some(now + CLOSE / 2)));
        }
        assert_eq!([Instant::MAX, now + MARGIN].map(|due| row.pause(now, due)), [Some(PAUSE), None]);
        assert!(row.woken(now, Some(now + CLOSE / 2)), "they have gathered");
        assert!(!row.woken(now, Some(now + CLOSE)));
        assert_eq!(row.pause(now, Instant::MAX), None, "it has ended");
        assert!(row.woken(now, Some(now - CLOSE)), "it was there before the wait");
    }
}
