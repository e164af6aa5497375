//! Whether the worker hangs: it says at least every [`INTERVAL`] that it runs, in memory that costs nobody a wake-up.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// The longest time that a worker sleeps: no longer, whatever it waits for.
pub(in crate::daemon) const INTERVAL: Duration = Duration::from_secs(2);
/// A worker that is silent for so long hangs. Its peers have taken over by then, at the usual interval; what matters is
/// that two nodes answer for the addresses no longer than this.
pub(in crate::daemon) const PATIENCE: Duration = Duration::from_secs(5);
/// A worker that begins reads its configuration and asks the kernel for everything that is there.
pub(in crate::daemon) const PATIENCE_AT_START: Duration = Duration::from_secs(60);
/// Who wakes up so much later than planned was not alone in that: the whole machine stood still.
const FROZEN: Duration = Duration::from_millis(250);

/// What the supervisor makes of the signs of one worker.
#[derive(Debug)]
pub(in crate::daemon) struct Heartbeat {
    /// Silence counts from here at the earliest.
    from: Instant,
    /// When to judge next.
    next: Instant,
    /// It has run.
    begun: bool,
}

impl Heartbeat {
    /// For a worker that was started at `now`.
    pub(in crate::daemon) fn new(now: Instant) -> Self {
        Self { from: now, next: now + PATIENCE, begun: false }
    }

    /// When to call [`Self::hangs`].
    pub(in crate::daemon) fn next(&self) -> Instant {
        self.next
    }

    /// Whether the worker, which ran last at `sign`, hangs at `now`.
    pub(in crate::daemon) fn hangs(&mut self, now: Instant, sign: Option<Instant>) -> bool {
        // Who gives signs may put off the look at them.
        let planned = sign.map_or(self.next, |sign| self.next.max(sign + PATIENCE));
        if now.since(planned) > FROZEN {
            // We did not run either; it gets the time to say something.
            self.from = now;
        }
        self.begun |= sign.is_some();
        let patience = if self.begun { PATIENCE } else { PATIENCE_AT_START };
        let heard = sign.unwrap_or(Instant::ZERO).max(self.from);
        let hangs = now.since(heard) >= patience;
        // One that has been given up and does not go is looked at again as well.
        self.next = if hangs { now + PATIENCE } else { heard + patience };
        hangs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    #[test]
    fn a_worker_that_gives_signs_is_looked_at_once_in_a_while() {
        let mut heartbeat = Heartbeat::new(at(0));
        let (mut now, mut looks) = (heartbeat.next(), 0);
        while now < at(60_000) {
            // The last sign may be as old as the worker's longest sleep.
            assert!(!heartbeat.hangs(now, Some(now - INTERVAL)));
            (now, looks) = (heartbeat.next(), looks + 1);
        }
        assert!(looks <= 20, "{looks}");
    }

    #[test]
    fn silence_is_noticed_in_time() {
        let mut heartbeat = Heartbeat::new(at(0));
        assert!(!heartbeat.hangs(at(5_000), Some(at(4_900))));
        assert_eq!(heartbeat.next(), at(9_900));
        assert!(heartbeat.hangs(at(9_900), Some(at(4_900))));
    }

    #[test]
    fn silence_is_noticed_in_time_after_looks_that_were_put_off() {
        let mut heartbeat = Heartbeat::new(at(0));
        assert!(!heartbeat.hangs(at(5_000), Some(at(4_900))));
        // The last sign but one has put this one off.
        assert!(!heartbeat.hangs(at(65_000), Some(at(61_000))));
        assert!(heartbeat.hangs(heartbeat.next(), Some(at(61_000))));
        assert_eq!(heartbeat.next(), at(71_000));
    }

    #[test]
    fn a_machine_that_stood_still_has_no_hung_worker() {
        let mut heartbeat = Heartbeat::new(at(0));
        assert!(!heartbeat.hangs(at(5_000), Some(at(4_900))));
        // Both slept for a minute, and the supervisor is the first to run again.
        assert!(!heartbeat.hangs(at(70_000), Some(at(4_900))));
        // The worker does not come back, though.
        assert!(heartbeat.hangs(at(75_000), Some(at(4_900))));
    }

    #[test]
    fn a_start_may_take_its_time_but_not_for_ever() {
        let mut heartbeat = Heartbeat::new(at(0));
        let mut now = heartbeat.next();
        while !heartbeat.hangs(now, None) {
            now = heartbeat.next();
        }
        assert_eq!(now, at(60_000));
    }

    #[test]
    fn a_worker_may_say_how_long_it_will_be_silent() {
        let mut heartbeat = Heartbeat::new(at(0));
        assert!(!heartbeat.hangs(at(5_000), Some(at(14_000))));
        assert_eq!(heartbeat.next(), at(19_000));
    }
}
