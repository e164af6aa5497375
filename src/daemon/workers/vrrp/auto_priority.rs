//! Raises the real-time priority of the VRRP process when its timers fire late (`max_auto_priority`,
//! `min_auto_priority_delay`).

use std::time::Duration;

use vrrpd_model::config::ProcessOptions;
use vrrpd_model::units::Instant;

/// Minimum time between two increases of the real-time priority, so that the first can take effect.
const RAISE_INTERVAL: Duration = Duration::from_secs(60);

/// Decides when to raise the `SCHED_RR` priority of the VRRP process.
#[derive(Debug)]
pub(super) struct AutoPriority {
    /// `max_auto_priority`; `None` disables increases.
    max: Option<u8>,
    delay: Duration,
    /// The current `SCHED_RR` priority; 0 under normal scheduling.
    current: u8,
    not_before: Instant,
}

impl AutoPriority {
    pub(super) fn new(options: &ProcessOptions) -> Self {
        Self {
            max: options.max_auto_priority,
            delay: options.min_auto_priority_delay.unwrap_or(ProcessOptions::MIN_AUTO_PRIORITY_DELAY),
            current: options.rt_priority.unwrap_or(0),
            not_before: Instant::ZERO,
        }
    }

    /// Records that a timer due at `due` was handled at `now`. Returns the new priority if it must be raised.
    pub(super) fn record_timer(&mut self, due: Instant, now: Instant) -> Option<u8> {
        let higher = self.current + 1;
        let rises = self.max.is_some_and(|most| higher <= most);
        if !rises || now < self.not_before || now.since(due) < self.delay {
            return None;
        }
        self.current = higher;
        self.not_before = now + RAISE_INTERVAL;
        Some(higher)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    fn options(rt_priority: Option<u8>, most: Option<u8>) -> ProcessOptions {
        let min_auto_priority_delay = Some(Duration::from_millis(500));
        ProcessOptions { rt_priority, max_auto_priority: most, min_auto_priority_delay, ..Default::default() }
    }

    #[test]
    fn a_late_timer_raises_the_priority_by_one_at_most_once_a_minute() {
        let mut priority = AutoPriority::new(&options(None, Some(2)));
        assert_eq!(priority.record_timer(at(1_000), at(1_499)), None);
        assert_eq!(priority.record_timer(at(1_000), at(1_500)), Some(1));
        assert_eq!(priority.record_timer(at(2_000), at(9_000)), None);
        assert_eq!(priority.record_timer(at(60_000), at(62_000)), Some(2));
        assert_eq!(priority.record_timer(at(200_000), at(300_000)), None, "2 is the maximum");
    }

    #[test]
    fn the_priority_rises_from_its_configured_value_and_only_if_enabled() {
        assert_eq!(AutoPriority::new(&options(Some(20), Some(25))).record_timer(at(0), at(9_000)), Some(21));
        assert_eq!(AutoPriority::new(&options(Some(20), Some(20))).record_timer(at(0), at(9_000)), None);
        assert_eq!(AutoPriority::new(&options(None, None)).record_timer(at(0), at(9_000)), None);
    }
}
